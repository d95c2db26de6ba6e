using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>
/// The streamed replies of all clients. Each holds a view of the store, and a view keeps memory and disk that newer writes have
/// replaced. So a client that takes its answer too slowly is cut off.
/// </summary>
/// <remarks>
/// <para>Time: a client may fall behind <see cref="Limits.StreamBytesPerSecondMin"/> by
/// <see cref="Limits.StreamLagMillisecondsMax"/>.</para>
/// <para>Bytes: all views together keep no more than was replaced since the oldest began. So a limit on the age of each,
/// counted in replaced bytes, limits them all, however many there are. It is the size of the store, and the floor where the
/// store is smaller. When the views hold more memory than the floor, the floor is the limit.</para>
/// <para>Number: when <see cref="Limits.StreamsMax"/> are under way, a new one takes the place of the slowest.</para>
/// </remarks>
/// <param name="keptBytesFloor">Bytes that the views may always keep.</param>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class ChunkedReplies(Store store, long keptBytesFloor, ServerStats stats, ILogger log, TimeProvider time)
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _places = new(Limits.StreamsMax);
    private readonly HashSet<ChunkedReply> _answers = [];

    // Clients can cause these lines as often as they like.
    private readonly LogRateLimiter _lines = new(TimeSpan.FromSeconds(1), time);
    private int _waiting;

    /// <summary>Waits for a place. The caller opens its view afterwards, and calls <see cref="End"/> once.</summary>
    public async ValueTask<ChunkedReply> BeginAsync(string address, Action<string> cutOff, CancellationToken gone)
    {
        if (!_places.Wait(0, gone))
        {
            await WaitForPlaceAsync(gone);
        }

        var answer = new ChunkedReply(address, cutOff, store.ReplacedBytes, time);
        lock (_answers)
        {
            _ = _answers.Add(answer);
        }

        return answer;
    }

    /// <summary>The view is closed.</summary>
    public void End(ChunkedReply answer)
    {
        lock (_answers)
        {
            _ = _answers.Remove(answer);
        }

        _ = _places.Release();
    }

    /// <summary>Cuts off the clients that are past a limit. Once a second.</summary>
    public void Sweep()
    {
        var answers = Snapshot();
        if (answers.Length == 0)
        {
            return;
        }

        var keptMax = store.KeptBufferBytes > keptBytesFloor ? keptBytesFloor : Math.Max(keptBytesFloor, store.LiveBytes);
        foreach (var answer in answers)
        {
            var kept = store.ReplacedBytes - answer.BeganAt;
            if (answer.Lag.TotalMilliseconds > Limits.StreamLagMillisecondsMax)
            {
                CutOff(answer, $"it took less than {Limits.StreamBytesPerSecondMin} bytes a second");
            }
            else if (kept > keptMax && answer.Waited.TotalMilliseconds > Limits.StreamWaitMilliseconds)
            {
                CutOff(answer, $"too slow, for writes have replaced {kept} bytes since it began, and {keptMax} may be kept for it");
            }
        }

        for (var i = Volatile.Read(ref _waiting); i > 0; i--)
        {
            CutOffSlowest();
        }
    }

    private async ValueTask WaitForPlaceAsync(CancellationToken gone)
    {
        _ = Interlocked.Increment(ref _waiting);
        try
        {
            CutOffSlowest();
            await _places.WaitAsync(gone);
        }
        finally
        {
            _ = Interlocked.Decrement(ref _waiting);
        }
    }

    /// <summary>Makes room for another answer, unless every client keeps up.</summary>
    private void CutOffSlowest()
    {
        ChunkedReply? slowest = null;
        var lag = TimeSpan.Zero;
        foreach (var answer in Snapshot())
        {
            if (!answer.IsCutOff && answer.Lag > lag)
            {
                (slowest, lag) = (answer, answer.Lag);
            }
        }

        if (slowest is not null)
        {
            CutOff(slowest, $"it is the slowest of {Limits.StreamsMax}, and another client waits for its place");
        }
    }

    private ChunkedReply[] Snapshot()
    {
        lock (_answers)
        {
            return [.. _answers];
        }
    }

    private void CutOff(ChunkedReply answer, string reason)
    {
        if (answer.IsCutOff)
        {
            return;
        }

        _ = Interlocked.Increment(ref stats.ClientsClosedByLimit);
        answer.CutOff($"cut off in the middle of a long answer: {reason}");
        if (_lines.TryLog(out var suppressed))
        {
            Log.LongAnswerCutOff(log, answer.Address, reason, suppressed);
        }
    }
}
