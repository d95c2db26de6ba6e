using System.Net;
using KvNode.Commands;
using KvNode.Server.Http;

namespace KvNode.Server.Hosting;

/// <summary>A node in another program. It is to the library what <see cref="KvNodeHost"/> is to the program.</summary>
internal sealed class LibraryNode : IAsyncDisposable
{
    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly NodeRunner _runner;

    private LibraryNode(PortChoice port, ILogger target)
    {
        var log = new LogRelay(target, port.Options.LogLevel);
        _runner = new NodeRunner(port.Options, log);
        EndPoint = port.EndPoint;
        Completion = Task.Run(() => RunAsync(port, log));
    }

    public IPEndPoint EndPoint { get; }

    public Task Completion { get; }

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
        if (_runner.IsStopping || Completion.IsCompleted)
        {
            return "the node has stopped";
        }

        return _runner.Node is { } node ? Health.Problem(node.Control) : "the node is starting";
    }

    /// <summary>Any thread, any number of times. Only <see cref="Completion"/> tells of a failure.</summary>
    public async ValueTask DisposeAsync()
    {
        _runner.Stop("asked by the application");
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static NodeOptions OptionsOf(string[] flags)
    {
        var options = NodeFlags.Parse(flags);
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
                port.Save(log);
                _ = _listening.TrySetResult();
            });
        }
        catch (Exception e) when (ForHost(e) is not null)
        {
            throw ForHost(e)!;
        }
        finally
        {
            port.Dispose();
            await log.DisposeAsync();
        }
    }
}
