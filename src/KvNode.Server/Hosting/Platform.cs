using KvNode.Commands;

namespace KvNode.Server.Hosting;

/// <summary>The sockets, the log and the store make Linux's system calls, so the program runs nowhere else.</summary>
internal static class Platform
{
    /// <returns>The exit code.</returns>
    public static int Refuse()
    {
        Console.Error.WriteLine("kvnode: this program needs Linux; on macOS or Windows, use the dev container (.devcontainer) or the image (deploy/Dockerfile)");
        return ExitCodes.System;
    }
}
