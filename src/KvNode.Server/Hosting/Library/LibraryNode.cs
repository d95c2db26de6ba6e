using System.Net;
using System.Threading.Channels;
using KvNode.Commands;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Http;
using KvNode.Server.Options;

namespace KvNode.Server.Hosting;

/// <summary>A node in another program. It is to the library what <see cref="KvNodeHost"/> is to the program.</summary>
internal sealed class LibraryNode : IAsyncDisposable
{
    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Channel<bool> _roleNews = Channel.CreateBounded<bool>(1);
    private readonly NodeRunner _runner;

    // The running node's scope, which has the counters of its commands. A repair begins a new one.
    private volatile ExecutionContext? _scope;

    private LibraryNode(PortChoice port, ILogger target)
    {
        var log = new LogRelay(target);
        _runner = new NodeRunner(port.Options, log);
        EndPoint = port.EndPoint;
        ConnectionString = ConnectionStringOf(port);
        Completion = Task.Run(() => RunAsync(port, log));
    }

    public IPEndPoint EndPoint { get; }

    /// <summary>In the syntax of StackExchange.Redis.</summary>
    public string ConnectionString { get; }

    public Task Completion { get; }

    /// <summary>Has an item whenever <see cref="IsLeader"/> may have changed, and ends when the node has stopped.</summary>
    public ChannelReader<bool> RoleNews => _roleNews.Reader;

    /// <summary>Returns as <see cref="StartWait"/> says. After an exception nothing of the node is left.</summary>
    public static async Task<LibraryNode> StartAsync(string[] flags, ILogger log, CancellationToken cancellation)
    {
        var port = await PortChoice.MakeAsync(OptionsOf(flags));
        var node = new LibraryNode(port, log);
        try
        {
            await await Task.WhenAny(node.Completion, node._listening.Task).WaitAsync(cancellation);
            await StartWait.RunAsync(port.Options, node._runner, node.Completion, cancellation);
            cancellation.ThrowIfCancellationRequested();
            return node;
        }
        catch
        {
            await node.DisposeAsync();
            throw;
        }
    }

    /// <summary>As <c>/readyz</c>; null when the node is ready. Any thread.</summary>
    public string? Problem()
    {
        if (IsStopping())
        {
            return "the node has stopped";
        }

        return _runner.Node is { } node ? HealthCheck.Problem(node.Control) : "the node is starting";
    }

    /// <summary>Stays true after the stop. Any thread.</summary>
    public bool IsStopping() => _runner.IsStopping || Completion.IsCompleted;

    /// <summary>Any thread.</summary>
    public bool IsLeader() => _runner.Node?.Control.Status.Role == RaftRole.Leader;

    /// <summary>The text of <c>/metrics</c>, without the metrics of the process. It is empty while the node restarts or stops. Any thread.</summary>
    public string ReadMetrics()
    {
        var text = "";
        if (IsStopping() || _runner.Node is not { } node || _scope is not { } scope)
        {
            return text;
        }

        try
        {
            ExecutionContext.Run(scope, _ => text = Metrics.Write(node.Control, includesProcess: false), state: null);
        }
        catch (Exception e) when (e is ObjectDisposedException or IOException)
        {
            // The node has closed its store meanwhile, or reports the damage itself.
        }

        return text;
    }

    /// <summary>Any thread, any number of times. Only <see cref="Completion"/> tells of a failure.</summary>
    public async ValueTask DisposeAsync()
    {
        _runner.Stop("asked by the application");
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <exception cref="ArgumentException">A flag is unknown or wrong.</exception>
    public static NodeOptions OptionsOf(string[] flags)
    {
        var options = NodeFlags.Parse(flags);
        if (options.Memory.Limit is { Source: not MemoryLimit.OfFlag } ofProcess)
        {
            // The application needs the rest. The flag may be there with an empty value, and may stand only once.
            var others = Array.IndexOf(flags, "--memory") is >= 0 and var at ? [.. flags[..at], .. flags[(at + 2)..]] : flags;
            var bytes = Math.Max(ofProcess.Bytes / Limits.GuestMemoryParts, Limits.MemoryBytesMin);
            options = NodeFlags.Parse([.. others, $"--memory={bytes >> 20}mb"]);
        }

        if (!options.HasTcp)
        {
            throw NodeFlags.Refusal("a node in a library needs a TCP port; the address 127.0.0.1:0 takes a free one");
        }

        // The host may change its working directory later.
        return options with
        {
            IsGuest = true,
            AppearsAsMaster = options is { Follower: FollowerReply.Forward, IsClusterMode: false, Balancer: null, Sentinel.Listen: null },
            DataDirectory = Path.GetFullPath(options.DataDirectory),
            LogDirectory = Path.GetFullPath(options.LogDirectory),
        };
    }

    /// <summary>A member may start before its quorum, so the client has to keep trying.</summary>
    private static string ConnectionStringOf(PortChoice port)
    {
        var text = $"{port.EndPoint},abortConnect=false";
        var security = port.Options.Security;
        if (security.HasTls)
        {
            // The certificate has the name by which the members know this node.
            text += $",ssl=true,sslHost={ClusterCommands.Split(port.Options.Advertise).Host}";
        }

        // The syntax has no escapes: the client splits the text at each comma, and trims the values.
        var password = security.Password;
        var canBeWritten = password.Length > 0 && !password.Contains(',', StringComparison.Ordinal) && password.AsSpan().Trim().Length == password.Length;
        return canBeWritten ? $"{text},password={password}" : text;
    }

    /// <summary>The host cannot name the program's exceptions in a catch.</summary>
    /// <returns>Null: the exception can stay as it is.</returns>
    private static Exception? ForHost(Exception cause) => Failure.Of(cause) switch
    {
        { ExitCode: ExitCodes.Usage } failure => NodeFlags.Refusal(failure.Message, cause),
        { ExitCode: not ExitCodes.Internal } failure when cause is not IOException => new IOException(failure.Message, cause),
        _ => null,
    };

    private async Task RunAsync(PortChoice port, LogRelay log)
    {
        try
        {
            _ = await _runner.RunAsync(() =>
            {
                port.Save(_runner.Log);
                _scope = ExecutionContext.Capture();
                _runner.Node!.LeaderChanged += change => _roleNews.Writer.TryWrite(true);
                _ = _roleNews.Writer.TryWrite(true);
                _ = _listening.TrySetResult();
            });
        }
        catch (Exception e) when (ForHost(e) is not null)
        {
            throw ForHost(e)!;
        }
        finally
        {
            _scope = null;
            _roleNews.Writer.Complete();
            port.Dispose();
            await log.DisposeAsync();
        }
    }
}
