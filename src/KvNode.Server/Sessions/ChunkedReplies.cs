using KvNode.Commands.Stats;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>
/// The chunked replies of all clients. Each holds a view of the store, and a view keeps memory and disk that newer writes have
/// replaced. So a client that takes its reply too slowly is cut off.
/// </summary>
/// <remarks>
/// <para>Time: a client may fall behind <see cref="Limits.StreamBytesPerSecondMin"/> by
/// <see cref="Limits.StreamLagMillisecondsMax"/>.</para>
/// <para>Bytes: all views together keep no more than was replaced since the oldest began. So a limit on the age of each,
/// counted in replaced bytes, limits them all, however many there are. It is the size of the store, and the floor where the
/// store is smaller. When the views hold more memory than the floor, the floor is the limit.</para>
/// <para>Number: when <paramref name="repliesMax"/> are under way, a new one takes the place of the slowest.</para>
/// </remarks>
/// <param name="keptBytesFloor">Bytes that the views may always keep.</param>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class ChunkedReplies(Store store, Func<long> keptBytesFloor, ServerStats stats, ILogger log, TimeProvider time, int repliesMax = Limits.StreamsMax)
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _slots = new(repliesMax);
    private readonly HashSet<ChunkedReply> _replies = [];

    // Clients can cause these lines as often as they like.
    private readonly LogRateLimiter _lines = new(TimeSpan.FromSeconds(1), time);
    private int _waiting;

    /// <summary>Waits for a slot. The caller opens its view afterwards, and calls <see cref="End"/> once.</summary>
    public async ValueTask<ChunkedReply> BeginAsync(string address, Action<string> cutOff, CancellationToken gone)
    {
        if (!_slots.Wait(0, gone))
        {
            await WaitForSlotAsync(gone);
        }

        var reply = new ChunkedReply(address, cutOff, store.ReplacedBytes, time);
        lock (_replies)
        {
            _ = _replies.Add(reply);
        }

        return reply;
    }

    /// <summary>The view is closed.</summary>
    public void End(ChunkedReply reply)
    {
        lock (_replies)
        {
            _ = _replies.Remove(reply);
        }

        _ = _slots.Release();
    }

    /// <summary>Cuts off the clients that are past a limit. Once a second.</summary>
    public void Sweep()
    {
        var replies = Snapshot();
        if (replies.Length == 0)
        {
            return;
        }

        var floor = keptBytesFloor();
        var keptMax = store.KeptBufferBytes > floor ? floor : Math.Max(floor, store.LiveBytes);
        foreach (var reply in replies)
        {
            var kept = store.ReplacedBytes - reply.BeganAt;
            if (reply.Lag.TotalMilliseconds > Limits.StreamLagMillisecondsMax)
            {
                CutOff(reply, $"it took less than {Limits.StreamBytesPerSecondMin} bytes a second");
            }
            else if (kept > keptMax && reply.Waited.TotalMilliseconds > Limits.StreamWaitMilliseconds)
            {
                CutOff(reply, $"too slow, for writes have replaced {kept} bytes since it began, and {keptMax} may be kept for it");
            }
        }

        for (var i = Volatile.Read(ref _waiting); i > 0; i--)
        {
            CutOffSlowest();
        }
    }

    private async ValueTask WaitForSlotAsync(CancellationToken gone)
    {
        _ = Interlocked.Increment(ref _waiting);
        try
        {
            CutOffSlowest();
            await _slots.WaitAsync(gone);
        }
        finally
        {
            _ = Interlocked.Decrement(ref _waiting);
        }
    }

    /// <summary>Makes room for another reply, unless every client keeps up.</summary>
    private void CutOffSlowest()
    {
        ChunkedReply? slowest = null;
        var lag = TimeSpan.Zero;
        foreach (var reply in Snapshot())
        {
            if (!reply.IsCutOff && reply.Lag > lag)
            {
                (slowest, lag) = (reply, reply.Lag);
            }
        }

        if (slowest is not null)
        {
            CutOff(slowest, $"it is the slowest of {repliesMax}, and another client waits for its place");
        }
    }

    private ChunkedReply[] Snapshot()
    {
        lock (_replies)
        {
            return [.. _replies];
        }
    }

    private void CutOff(ChunkedReply reply, string reason)
    {
        if (reply.IsCutOff)
        {
            return;
        }

        _ = Interlocked.Increment(ref stats.ClientsClosedByLimit);
        reply.CutOff($"cut off in the middle of a long answer: {reason}");
        if (_lines.TryLog(out var suppressed))
        {
            Log.LongAnswerCutOff(log, reply.Address, reason, suppressed);
        }
    }
}
