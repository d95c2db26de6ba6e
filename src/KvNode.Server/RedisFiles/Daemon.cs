using System.Diagnostics;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Server.Options;

namespace KvNode.Server.RedisFiles;

/// <summary><c>daemonize yes</c>. A .NET process cannot fork, so the program starts itself a second time, and the first process ends.</summary>
/// <remarks>Redis listens a few milliseconds after its command has returned, and scripts rely on that. So the first process stays until the daemon
/// writes a line to its standard output. If the daemon ends instead, the first process has its message and its exit code.</remarks>
internal static class Daemon
{
    private const string Variable = "__KVNODE_DAEMON";

    public static bool IsThisProcess => Environment.GetEnvironmentVariable(Variable) is not null;

    /// <summary>False where the end of the first process would end the node too: in a container, and under a supervisor that waits for its notice.</summary>
    public static bool IsWanted(RedisProcessOptions options)
    {
        var isMainProcess = Environment.GetEnvironmentVariable("SYSTEMD_EXEC_PID") == $"{Environment.ProcessId}";
        var isSupervised = Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is { Length: > 0 } && (isMainProcess || options.Supervised is "systemd" or "auto");
        return options.Daemonizes && !IsThisProcess && !isSupervised && Environment.ProcessId != 1;
    }

    /// <returns>The exit code of the first process.</returns>
    /// <exception cref="TextFileException">The daemon could not read the settings.</exception>
    public static async Task<int> StartAsync(StartLine line)
    {
        if (line.Files.Pipes.FirstOrDefault(static path => path != RedisArguments.StandardInput) is { } pipe)
        {
            throw new TextFileException($"daemonize: the daemon cannot read '{pipe}' again. Give the settings in a file, or on standard input");
        }

        using var daemon = Process.Start(Describe(line.Arguments))!;
        var errors = daemon.StandardError.ReadToEndAsync();
        await using (var input = daemon.StandardInput.BaseStream)
        {
            await input.WriteAsync(line.Files.Has(RedisArguments.StandardInput) ? line.Files.ReadBytes(RedisArguments.StandardInput) : []);
        }

        if (await daemon.StandardOutput.ReadLineAsync() is not null)
        {
            return ExitCodes.Ok;
        }

        await Console.Error.WriteAsync(await errors);
        await daemon.WaitForExitAsync();
        return daemon.ExitCode;
    }

    /// <summary>The daemon lets the first process end. Nobody reads its standard streams afterwards.</summary>
    public static void Release() => Console.Out.WriteLine();

    /// <summary>The daemon calls it first.</summary>
    public static void Detach() => OwnProgram.LeaveSession();

    private static ProcessStartInfo Describe(string[] arguments)
    {
        // The .NET tool is an assembly that the program dotnet runs.
        var program = Environment.ProcessPath!;
        string[] assembly = Path.GetFileNameWithoutExtension(program) == "dotnet" ? [Environment.GetCommandLineArgs()[0]] : [];
        return new ProcessStartInfo(program, [.. assembly, .. arguments])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { [Variable] = "1" },
        };
    }
}
