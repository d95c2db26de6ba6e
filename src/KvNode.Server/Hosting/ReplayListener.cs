using System.Net.Sockets;
using KvNode.Raft.Engine;
using KvNode.Raft.Transport;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;

namespace KvNode.Server.Hosting;

/// <summary>Answers <c>-LOADING</c> at the node's addresses during a long replay of the log, as a Redis does while it loads. A closed port would
/// not tell clients and operators a node that recovers from one that is dead.</summary>
/// <remarks>A short replay opens no port. Its clients would lose their connections a moment later, when the node's own listeners take over.</remarks>
internal sealed class ReplayListener(NodeOptions options, TlsMaterial? tls, RaftEngine engine, ILogger log) : IAsyncDisposable
{
    private LoadingListener? _listener;

    /// <summary>Completes as the replay does. The port stays open until this object is disposed.</summary>
    /// <param name="storedIndex">The replay begins behind this entry.</param>
    public Task AnswerDuringAsync(Task replay, ulong storedIndex) => AnswerAsync(replay, () => ProgressSince(storedIndex), opened: () => Log.Replaying(log));

    /// <summary>The same for a later step of the start, whose progress is not known.</summary>
    public Task AnswerMeanwhileAsync(Task step) => AnswerAsync(step, static () => new LoadProgress(Bytes: 0, BytesInAll: 0), opened: null);

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _listener, null) is { } listener)
        {
            await listener.DisposeAsync();
        }
    }

    private async Task AnswerAsync(Task step, Func<LoadProgress> progress, Action? opened)
    {
        try
        {
            if (_listener is null && await Task.WhenAny(step, Task.Delay(Limits.SilentReplayMilliseconds)) != step)
            {
                _listener = await LoadingListener.StartAsync(options, tls, progress, log);
                opened?.Invoke();
            }
        }
        catch (Exception e) when (e is IOException or SocketException or ListenException)
        {
            // The node's own listeners will meet the same error, and they name the address.
        }
        finally
        {
            await step;
        }
    }

    /// <summary>The share of the entries that are applied, in bytes of the log's files.</summary>
    private LoadProgress ProgressSince(ulong storedIndex)
    {
        var status = engine.Status;
        var entries = (double)status.DurableIndex - storedIndex;
        var share = entries > 0 ? Math.Clamp(((double)status.AppliedIndex - storedIndex) / entries, 0, 1) : 0;
        return new LoadProgress((long)(share * status.LogBytes), status.LogBytes);
    }
}
