using System.Runtime.InteropServices;
using KvNode.Native;

namespace KvNode.Server.Hosting;

/// <summary>Tells the operator what to do about a file that the system has refused.</summary>
/// <remarks>It reads the message, because .NET's exceptions have the path nowhere else.</remarks>
internal static class Remedy
{
    /// <returns>Empty, or the sentences that follow the message.</returns>
    public static string For(string message)
    {
        // systemd sets this variable.
        if (Environment.GetEnvironmentVariable("INVOCATION_ID") is not null && Names(message, Linux.EROFS))
        {
            return ". The service may write only where its unit allows it: add the directory to ReadWritePaths= with 'systemctl edit kvnode'";
        }

        var isDenied = Names(message, Linux.EACCES) || message.Contains("' is denied", StringComparison.Ordinal);
        if (!isDenied || message.Split('\'') is not [.., { Length: > 0 } path, _] || NearestOwner(path) is not var (owned, owner))
        {
            return "";
        }

        var user = Libc.UserId;
        var facts = $"{(message.EndsWith('.') ? "" : ".")} This process runs as user {user}, and '{owned}' belongs to user {owner}. ";
        if (owner == user)
        {
            return facts + "Check its mode, and with SELinux its label";
        }

        return facts + $"Give the node's files to its user (chown -R {user} PATH, on the host for a container's volume), or run it as their owner";
    }

    private static bool Names(string message, int error) => message.Contains(Marshal.GetPInvokeErrorMessage(error), StringComparison.OrdinalIgnoreCase);

    /// <summary>A directory decides about a file that is missing or hidden in it.</summary>
    private static (string Path, uint Owner)? NearestOwner(string path)
    {
        for (var at = Path.GetFullPath(path); at is not null; at = Path.GetDirectoryName(at))
        {
            if (FileStatus.Of(at) is { } status)
            {
                return (at, status.User);
            }
        }

        return null;
    }
}
