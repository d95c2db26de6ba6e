namespace KvNode.Commands.Stats;

/// <summary>The times of all calls of one command, estimated from the timed ones. No count ever falls: Prometheus would take that for a restart.</summary>
/// <remarks>Each look shares out only the calls since the last look, in the proportions of the timed ones among them. Any thread.</remarks>
internal sealed class CallHistogram
{
    private readonly Lock _lock = new();

    // By powers of two in microseconds, at the last look: the timed calls, and the estimate for all.
    private long[] _timed = [];
    private long[] _estimated = [];
    private long _calls;

    /// <summary>For each power of two in microseconds, the calls that took at most so long. Powers without calls of their own are left out.</summary>
    /// <param name="calls">All calls, timed or not.</param>
    public List<(long Microseconds, long Calls)> Cumulate(CommandStats stats, out long calls)
    {
        lock (_lock)
        {
            // Two threads that count a call at once may set the counter back by one.
            calls = Math.Max(_calls, stats.Calls.Value);
            if (stats.Times is { } times)
            {
                ShareOut(times, calls);
            }

            var (result, sum) = (new List<(long, long)>(), 0L);
            for (var i = 0; i < _estimated.Length; i++)
            {
                if (_estimated[i] > 0)
                {
                    result.Add((1L << i, sum += _estimated[i]));
                }
            }

            _calls = calls;
            return result;
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            (_timed, _estimated, _calls) = ([], [], 0);
        }
    }

    private void ShareOut(CallTimes times, long calls)
    {
        if (_timed.Length == 0)
        {
            (_timed, _estimated) = (new long[CallTimes.Powers], new long[CallTimes.Powers]);
        }

        var timed = new long[CallTimes.Powers];
        times.AddByPowers(timed);
        var (shares, total, fresh) = (new long[CallTimes.Powers], 0L, calls);
        var hasNewTimes = !timed.AsSpan().SequenceEqual(_timed);
        for (var i = 0; i < timed.Length; i++)
        {
            total += shares[i] = Math.Max(0, timed[i] - (hasNewTimes ? _timed[i] : 0));
            fresh -= _estimated[i];
        }

        var (sum, given) = (0L, 0L);
        for (var i = 0; i < shares.Length && total > 0; i++)
        {
            sum += shares[i];
            var due = (long)((Int128)fresh * sum / total);
            _estimated[i] += due - given;
            given = due;
        }

        _timed = timed;
    }
}
