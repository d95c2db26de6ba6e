using System.Diagnostics;
using System.Net;
using System.Net.Security;

namespace KvNode.Testing;

/// <summary>How to start a node.</summary>
public sealed record NodeOptions
{
    public required string DataDirectory { get; init; }

    /// <summary>Path of the program.</summary>
    public string Program { get; init; } = Repository.NodeBinary;

    /// <summary>Where it listens. Another than loopback only in a network of the test's own.</summary>
    public IPAddress Address { get; init; } = IPAddress.Loopback;

    /// <summary>Further arguments, after <c>--addr</c> and <c>--data</c>.</summary>
    public string[] Arguments { get; init; } = [];

    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>(StringComparer.Ordinal);

    /// <summary>A command the node is run by, such as <c>sh -c 'ulimit -n 64; exec "$@"' sh</c>; it must exec.</summary>
    public string[] Launcher { get; init; } = [];

    /// <summary>Its socket loops, on any machine. <c>KVNODE_THREADS</c> goes before it, in <see cref="Environment"/> or for a whole run.</summary>
    public int Threads { get; init; } = 3;

    /// <summary>For its clients; null: they use no TLS.</summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>How long it may take until it answers.</summary>
    public TimeSpan StartTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>Sets the node's memory by its variable, which the limit of the rehearsal follows.</summary>
    public NodeOptions WithMemory(int mebibytes) =>
        this with { Environment = new Dictionary<string, string>(Environment, StringComparer.Ordinal) { ["KVNODE_MEMORY"] = $"{mebibytes}mb" } };
}

/// <summary>A KvNode running as its own process on loopback. Killed on dispose.</summary>
public sealed class NodeProcess : IDisposable
{
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(60);

    private bool _isUnderWine;

    private NodeProcess(ChildProcess process, NodeOptions options, int port)
    {
        Process = process;
        Options = options;
        Port = port;
    }

    public ChildProcess Process { get; }

    public NodeOptions Options { get; }

    public int Port { get; }

    public string ErrorText => Process.ErrorText;

    /// <summary>Starts a node and waits until it answers, and is the one that answers.</summary>
    /// <exception cref="NodeStartException">It ended instead.</exception>
    public static NodeProcess Start(NodeOptions options)
    {
        for (var attempt = 0; ; attempt++)
        {
            var node = Spawn(options, Ports.Free());
            try
            {
                node.WaitUntilReady(options.StartTimeout);
                return node;
            }
            catch (NodeStartException failure) when (attempt < 5 && failure.Message.Contains("in use", StringComparison.OrdinalIgnoreCase))
            {
                node.Dispose();
            }
            catch
            {
                node.Dispose();
                throw;
            }
        }
    }

    public static NodeProcess Start(string dataDirectory, params string[] arguments) =>
        Start(new NodeOptions { DataDirectory = dataDirectory, Arguments = arguments });

    /// <summary>Starts a node on this port and does not wait for it.</summary>
    public static NodeProcess Spawn(NodeOptions options, int port)
    {
        string[] open = IPAddress.IsLoopback(options.Address) || options.Arguments.Contains("--protected-mode") ? [] : ["--protected-mode", "false"];
        string[] command =
        [
            .. options.Launcher, options.Program, "--addr", $"{new IPEndPoint(options.Address, port)}", "--data", options.DataDirectory,
            .. open, .. options.Arguments,
        ];

        // Not the flag, which earlier releases refuse.
        var environment = new Dictionary<string, string>(options.Environment, StringComparer.Ordinal);
        _ = environment.TryAdd("KVNODE_THREADS", Environment.GetEnvironmentVariable("KVNODE_THREADS") ?? $"{options.Threads}");

        // Small segments take less space and roll more often. The soaks, the services of the rehearsal and the transcripts keep the default.
        if (!Soak.IsOn)
        {
            _ = environment.TryAdd("KVNODE_WAL_SEGMENT_SIZE", "4mb");

            // The first pass would write entries and read the store in the middle of a test that counts these, but only on a slow machine.
            _ = environment.TryAdd("KVNODE_SCRUB_INTERVAL", Environment.GetEnvironmentVariable("KVNODE_SCRUB_INTERVAL") ?? "0");

            // A node of a test lives too briefly to repay the JIT's profiling, which takes a third of its CPU time.
            _ = environment.TryAdd("DOTNET_TieredPGO", "0");
            _ = environment.TryAdd("DOTNET_TC_CallCountThreshold", "0x400");
        }

        var start = new ChildStart { Program = command[0], Arguments = command[1..], Environment = environment, IsNode = true };
        return new NodeProcess(new ChildProcess(start), options, port);
    }

    /// <summary>The same node again, after it ended.</summary>
    public NodeProcess Restart() => Start(Options);

    public RespClient Connect(TimeSpan? timeout = null) => RespClient.Open(new IPEndPoint(Options.Address, Port), timeout, Options.Tls);

    /// <summary>kill -9 and wait until it is gone.</summary>
    public void Kill9() => Process.Kill9();

    /// <summary>SIGSTOP, then kill -9: no system call is cut in the middle, as a kill alone would cut a long write.</summary>
    public void FreezeAndKill9()
    {
        Freeze();
        Process.Kill9();
    }

    /// <summary>SIGSTOP, and wait until every thread stands still.</summary>
    public void Freeze()
    {
        Process.Signal(Posix.SignalStop);
        var clock = Stopwatch.StartNew();
        while (!Process.HasExited && !Process.IsStopped)
        {
            if (clock.Elapsed > StopTimeout)
            {
                throw new TimeoutException($"process {Process.Pid} does not stop");
            }

            Thread.Sleep(2);
        }
    }

    /// <summary>SIGTERM, and the exit code.</summary>
    public int Terminate()
    {
        // Wine turns SIGINT into Ctrl+C, and SIGTERM into nothing that a program could handle.
        Process.Signal(_isUnderWine ? Posix.SignalInterrupt : Posix.SignalTerminate);
        return Process.WaitForExit(StopTimeout);
    }

    public int WaitForExit() => Process.WaitForExit(StopTimeout);

    public void WaitUntilReady(TimeSpan timeout)
    {
        var clock = Stopwatch.StartNew();
        while (!Answers())
        {
            if (Process.HasExited)
            {
                var code = Process.WaitForExit(StopTimeout);
                throw new NodeStartException(code, $"the node ended with exit code {code}:\n{Process.ErrorText}{Process.OutputText}");
            }

            if (clock.Elapsed > timeout)
            {
                throw new TimeoutException($"the node does not answer after {timeout.TotalSeconds} s:\n{Process.ErrorText}");
            }

            Thread.Sleep(20);
        }
    }

    /// <inheritdoc cref="ChildProcess.LogWith"/>
    public string LogWith(string text) => Process.LogWith(text);

    public void Dispose() => Process.Dispose();

    private bool Answers()
    {
        try
        {
            using var client = Connect(TimeSpan.FromSeconds(5));
            var lines = client.Call("INFO", "server").Text.Split("\r\n");
            if (lines.Contains("loading:1"))
            {
                return false;
            }

            // Wine numbers its processes by itself.
            _isUnderWine = lines.Any(static line => line.StartsWith("os:Microsoft Windows", StringComparison.Ordinal));
            var process = lines.Single(static line => line.StartsWith("process_id:", StringComparison.Ordinal));
            return _isUnderWine || process == $"process_id:{Process.Pid}" ? true : throw new NodeStartException(
                0, $"port {Port} is in use: another node, {process}, answers there");
        }
        catch (Exception failure) when (failure is IOException or TimeoutException or System.Net.Sockets.SocketException)
        {
            return false;
        }
    }
}

/// <summary>The node ended instead of serving.</summary>
public sealed class NodeStartException(int exitCode, string message) : Exception(message)
{
    public int ExitCode { get; } = exitCode;
}
