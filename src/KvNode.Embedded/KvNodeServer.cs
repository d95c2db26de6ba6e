using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Running = (
    System.Net.IPEndPoint EndPoint, string ConnectionString, System.Threading.Tasks.Task Completion, System.Func<string?> Problem,
    System.Func<System.Threading.Tasks.ValueTask> Stop, System.Func<bool> IsStopping, System.Func<bool> IsLeader,
    System.Threading.Channels.ChannelReader<bool> RoleNews, System.Func<string> ReadMetrics);

namespace KvNode.Embedded;

/// <summary>A node of KvNode in this process. Any Redis client can connect to its <see cref="EndPoint"/>. All members are thread-safe.</summary>
public sealed class KvNodeServer : IAsyncDisposable, IDisposable
{
    /// <summary>The name of the <see cref="System.Diagnostics.Metrics.Meter"/> that has the metrics of all nodes in this process, for OpenTelemetry's <c>AddMeter</c>.</summary>
    public const string MeterName = "KvNode";

    private readonly Running _node;
    private readonly ILogger _log;

    private KvNodeServer(Running node, ILogger log, TemporaryDirectory? temporary)
    {
        _node = node;
        _log = log;
        Completion = temporary?.DeleteAfterAsync(node.Completion, node.Stop) ?? node.Completion;
        NodeMeter.Add(node.ReadMetrics, node.EndPoint.ToString());
        _ = WatchRoleAsync(Role);
    }

    /// <summary>Tells of each new <see cref="Role"/>, and at last of <see cref="KvNodeRole.Stopped"/>. Subscribe first, and then read the present role.</summary>
    /// <remarks>The handlers run on the thread pool, one at a time and in the order of the changes. A role that is over before they can run is skipped.
    /// The node does not wait for a handler, not even at its stop, and logs its exception.</remarks>
    public event EventHandler<KvNodeRoleChangedEventArgs>? RoleChanged;

    /// <summary>The address for clients, with the real port. It is on loopback if the node listens on all addresses.</summary>
    public IPEndPoint EndPoint => new(_node.EndPoint.Address, _node.EndPoint.Port);

    /// <summary>The configuration of StackExchange.Redis for this node, such as <c>127.0.0.1:4920,abortConnect=false</c>.</summary>
    /// <remarks>It has the options for TLS, and the password of the flag <c>requirepass</c>, so do not log it.
    /// The syntax cannot hold a password with a comma or with blanks at its ends, which is therefore left out.</remarks>
    public string ConnectionString => _node.ConnectionString;

    /// <summary>The node's role at this moment.</summary>
    public KvNodeRole Role
    {
        get
        {
            var running = _node.IsLeader() ? KvNodeRole.Leader : KvNodeRole.Follower;
            return _node.IsStopping() ? KvNodeRole.Stopped : running;
        }
    }

    /// <summary>Completes when the node has stopped, by disposal or by <c>SHUTDOWN</c>, and has released its ports and directories.
    /// It faults after a fatal error, such as a failed fsync.</summary>
    public Task Completion { get; }

    /// <summary>The reason why clients should go elsewhere; null when the node is ready.</summary>
    internal string? Problem => _node.Problem();

    /// <summary>Starts a node, and waits up to a minute until it serves clients.</summary>
    /// <remarks>A member returns earlier if the others that it needs do not listen yet. So a caller can start the members of a cluster one after another.</remarks>
    /// <param name="options">The node's settings.</param>
    /// <param name="cancellationToken">Cancels the start, and stops the node again. It has no effect once the start has returned.</param>
    /// <returns>The running node, which the caller must dispose.</returns>
    /// <exception cref="ArgumentException">A setting is unknown or wrong.</exception>
    /// <exception cref="IOException">The port or a directory is in use, the files are damaged or cannot be opened, or the cluster refuses the node.</exception>
    /// <exception cref="TimeoutException">A new node could not join through the one member of <see cref="KvNodeOptions.Join"/>.</exception>
    public static async Task<KvNodeServer> StartAsync(KvNodeOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        return await StartAsync(options, temporary: null, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Starts an empty node on a free port of loopback, for a test. Its data is in a new directory among the system's temporary files.</summary>
    /// <remarks>The directory is deleted when the node stops, when its start fails, and when the process exits. If that fails, <see cref="Completion"/> faults.
    /// The other exceptions are those of <see cref="StartAsync(KvNodeOptions, CancellationToken)"/>.</remarks>
    /// <param name="configure">Changes the other settings, such as <see cref="KvNodeOptions.Join"/> or <see cref="KvNodeOptions.Flags"/>.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The running node, which the caller should dispose.</returns>
    /// <exception cref="ArgumentException">A setting is unknown or wrong, or names a directory for the data or the log.</exception>
    public static async Task<KvNodeServer> StartTemporaryAsync(Action<KvNodeOptions>? configure = null, CancellationToken cancellationToken = default)
    {
        var options = new KvNodeOptions { Address = "127.0.0.1:0" };
        configure?.Invoke(options);
        if (options.DataDirectory is not null || options.LogDirectory is not null)
        {
            throw new ArgumentException("a temporary node chooses its own directory; StartAsync takes yours", nameof(configure));
        }

        var temporary = new TemporaryDirectory();
        options.DataDirectory = temporary.Path;
        options.LogDirectory = temporary.Path;
        try
        {
            return await StartAsync(options, temporary, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            await temporary.DeleteAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    /// <summary>Stops the node, and waits for that. A leader hands over first. It may be called again, and leaves a failure to <see cref="Completion"/>.</summary>
    /// <returns>A task that never faults.</returns>
    public async ValueTask DisposeAsync()
    {
        await _node.Stop().ConfigureAwait(false);
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Does the same as <see cref="DisposeAsync"/>, and blocks meanwhile.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private static Task<KvNodeServer> StartAsync(KvNodeOptions options, TemporaryDirectory? temporary, CancellationToken cancellation)
    {
        var flags = KvNodeOptions.ToArguments(options);
        var log = options.LoggerFactory?.CreateLogger("KvNode") ?? NullLogger.Instance;
        var start = ProgramContext.Method<Func<string[], ILogger, CancellationToken, Task<Running>>>("StartAsync");

        // The node must not inherit the caller's synchronization context, activity or log scopes.
        using (ExecutionContext.SuppressFlow())
        {
            return Task.Run(async () => new KvNodeServer(await start(flags, log, cancellation).ConfigureAwait(false), log, temporary), cancellation);
        }
    }

    private async Task WatchRoleAsync(KvNodeRole told)
    {
        await foreach (var _ in _node.RoleNews.ReadAllAsync(CancellationToken.None).ConfigureAwait(false))
        {
            told = Tell(told, Role);
        }

        NodeMeter.Remove(_node.ReadMetrics);
        _ = Tell(told, KvNodeRole.Stopped);
    }

    /// <returns>The role that the handlers now know.</returns>
    private KvNodeRole Tell(KvNodeRole previous, KvNodeRole role)
    {
        if (role == previous)
        {
            return role;
        }

        var change = new KvNodeRoleChangedEventArgs(previous, role);
        foreach (var handler in Delegate.EnumerateInvocationList(RoleChanged))
        {
            try
            {
                handler(this, change);
            }
            catch (Exception e)
            {
                Log.RoleHandlerFailed(_log, e, role);
            }
        }

        return role;
    }
}
