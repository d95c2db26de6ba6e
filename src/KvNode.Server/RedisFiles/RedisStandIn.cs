using System.Globalization;
using System.Text;
using KvNode.Native;
using KvNode.Server.Options;

namespace KvNode.Server.RedisFiles;

/// <summary>Shows launchers and supervisors the signs by which they know a Redis: its pid file, its log file, and its line "Ready to accept connections".</summary>
internal sealed class RedisStandIn : IDisposable
{
    private const UnixFileMode ReadByAll = PrivateFiles.OwnerOnly | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly NodeOptions _options;
    private readonly RedisProcessOptions _redis;
    private readonly DirectoryOwner _owner;
    private readonly LogFile? _logFile;
    private readonly string? _logProblem;
    private string? _pidFile;

    /// <exception cref="IOException">A daemon cannot write its log file.</exception>
    /// <exception cref="Commands.TextFileException">The directory has the data of another server.</exception>
    public RedisStandIn(NodeOptions options, RedisProcessOptions redis)
    {
        (_options, _redis) = (options, redis);
        if (Daemon.IsThisProcess)
        {
            Daemon.Detach();
        }

        try
        {
            _logFile = redis.HasLogFile ? OpenLogFile() : null;
        }
        catch (IOException e) when (!Daemon.IsThisProcess)
        {
            _logProblem = e.Message;
        }

        _owner = new DirectoryOwner(options, redis);
    }

    /// <summary>Takes the lines of the node's log; null: standard error does.</summary>
    public Action<byte[]>? WriteLog
    {
        get
        {
            if (_logFile is { } file)
            {
                return lines => file.Append(lines);
            }

            return Daemon.IsThisProcess ? Discard : null;

            static void Discard(byte[] lines)
            {
                // As in Redis, a daemon without a log file has no log.
            }
        }
    }

    /// <summary>Launchers take the path of a program, and no further word. So a link with one of Redis's names stands for that word.</summary>
    public static string[] ArgumentsOf(string[] arguments) => RedisArguments.IsServerName(OwnProgram.CalledName) && !RedisArguments.IsServerName(arguments.FirstOrDefault())
        ? [OwnProgram.CalledName!, .. arguments]
        : arguments;

    /// <summary>The answer of such a link to <c>--version</c>, from which launchers read Redis's version. Null for any other call.</summary>
    public static string? VersionFor(string[] arguments) => RedisArguments.IsServerName(OwnProgram.CalledName) && arguments is ["--version" or "-v"]
        ? $"Redis server v={RedisVersion.Current} sha=00000000:0 malloc=libc bits=64 build=0 ({CommandLine.VersionText})"
        : null;

    /// <summary>The node has its directory and its ports.</summary>
    public void OnListening()
    {
        _owner.Claim();
        _ = _listening.TrySetResult();
    }

    /// <summary>Runs beside the node, and ends with the ready line or with the node.</summary>
    /// <param name="running">Ends with the node.</param>
    /// <param name="awaitHealth">Gives false if the node stops before it is healthy.</param>
    public async Task AnnounceAsync(ILogger log, Task running, Func<Task<bool>> awaitHealth)
    {
        if (_logProblem is not null)
        {
            Log.SettingWarning(log, $"The node logs to standard error: {_logProblem}");
        }

        if (_owner.HiddenNode is { } hidden)
        {
            Log.SettingWarning(log, $"This node is new, and '{hidden}' has the data of a node that ran without dir. To serve that data, name it as dir");
        }

        // A start that fails must leave the pid file of a running server alone. A long load has passed those checks, and must not hold up a supervisor.
        if (await Task.WhenAny(running, _listening.Task, Task.Delay(Limits.UnannouncedStartTimeMax)) == running)
        {
            return;
        }

        WritePidFile(log);
        if (Daemon.IsThisProcess)
        {
            Daemon.Release();
        }

        // Redis logs it at the level notice.
        if (await awaitHealth() && log.IsEnabled(LogLevel.Information))
        {
            WriteReadyLines();
        }
    }

    public void Dispose()
    {
        try
        {
            // A successor may have written its own.
            if (_pidFile is not null && File.ReadAllText(_pidFile).Trim() == $"{Environment.ProcessId}")
            {
                File.Delete(_pidFile);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Somebody else has cleaned up, or must do so.
        }
    }

    private LogFile OpenLogFile()
    {
        // The file is often in that directory.
        NodeOptions.CreateDirectories(_options.DataDirectory);
        var file = new LogFile(_redis.LogFile);
        try
        {
            file.Append([]);
        }
        catch (IOException e)
        {
            throw new CannotCreateException($"Can't open the log file: {e.Message}", e);
        }

        file.CopyErrors();
        return file;
    }

    private void WritePidFile(ILogger log)
    {
        if (_redis.PidFileOf(Daemon.IsThisProcess) is not { } path)
        {
            return;
        }

        try
        {
            using var file = PrivateFiles.Create(path);
            file.Write(Encoding.ASCII.GetBytes($"{Environment.ProcessId}\n"));

            // A path such as /dev/null stays as it is.
            _pidFile = FileStatus.Of(path) is { IsRegular: false } ? null : path;
            if (PrivateFiles.HasModes && _pidFile is not null)
            {
                File.SetUnixFileMode(file.SafeFileHandle, ReadByAll);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.SettingWarning(log, $"Failed to write PID file: {e.Message}");
        }
    }

    /// <summary>Redis writes one line for each kind of listener.</summary>
    private void WriteReadyLines()
    {
        var hasTls = _options.Security.HasTls;
        (string Name, bool IsOpen)[] kinds = [("tcp", _options.HasTcp && (!hasTls || _options.PlainPort > 0)), ("unix", _options.UnixSocket.Length > 0), ("tls", hasTls)];
        var start = string.Create(CultureInfo.InvariantCulture, $"{Environment.ProcessId}:M {DateTimeOffset.Now:dd MMM yyyy HH:mm:ss.fff} *");
        var lines = string.Concat(kinds.Where(static kind => kind.IsOpen).Select(kind => $"{start} Ready to accept connections {kind.Name}\n"));
        try
        {
            if (WriteLog is { } write)
            {
                write(Encoding.ASCII.GetBytes(lines));
            }
            else
            {
                (_redis.LogFile == RedisProcessOptions.StandardError ? Console.Error : Console.Out).Write(lines);
            }
        }
        catch (IOException)
        {
            // As any line of the log, it is not worth ending a node for.
        }
    }
}
