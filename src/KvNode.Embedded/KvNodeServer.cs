using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Running = (System.Net.IPEndPoint EndPoint, System.Threading.Tasks.Task Completion, System.Func<string?> Problem, System.Func<System.Threading.Tasks.ValueTask> Stop);

namespace KvNode.Embedded;

/// <summary>A node of KvNode in this process. Any Redis client can connect to its <see cref="EndPoint"/>. All members are thread-safe.</summary>
public sealed class KvNodeServer : IAsyncDisposable, IDisposable
{
    private readonly Running _node;

    private KvNodeServer(Running node) => _node = node;

    /// <summary>The address for clients, with the real port. It is on loopback if the node listens on all addresses.</summary>
    public IPEndPoint EndPoint => new(_node.EndPoint.Address, _node.EndPoint.Port);

    /// <summary>Completes when the node has stopped, by disposal or by <c>SHUTDOWN</c>, and has released its ports and directories.
    /// It faults after a fatal error, such as a failed fsync.</summary>
    public Task Completion => _node.Completion;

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
    /// <exception cref="PlatformNotSupportedException">The system is not Linux.</exception>
    public static async Task<KvNodeServer> StartAsync(KvNodeOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        var flags = KvNodeOptions.ToArguments(options);
        var log = options.LoggerFactory?.CreateLogger("KvNode") ?? NullLogger.Instance;
        var start = ProgramContext.Method<Func<string[], ILogger, CancellationToken, Task<Running>>>("StartAsync");
        Task<Running> starting;

        // The node must not inherit the caller's synchronization context, activity or log scopes.
        using (ExecutionContext.SuppressFlow())
        {
            starting = Task.Run(() => start(flags, log, cancellationToken), cancellationToken);
        }

        return new KvNodeServer(await starting.ConfigureAwait(false));
    }

    /// <summary>Stops the node, and waits for that. A leader hands over first. It may be called again, and leaves a failure to <see cref="Completion"/>.</summary>
    /// <returns>A task that never faults.</returns>
    public ValueTask DisposeAsync() => _node.Stop();

    /// <summary>Does the same as <see cref="DisposeAsync"/>, and blocks meanwhile.</summary>
    public void Dispose() => _node.Stop().AsTask().GetAwaiter().GetResult();
}
