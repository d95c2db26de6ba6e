namespace KvNode.Storage;

/// <summary>Estimates how long the flush in progress will take. All times are seconds since its beginning. One thread at a time.</summary>
/// <remarks>Progress is not even: the sort and the commit report none, and an item may cost far more than a key. So the forecast learns from
/// earlier flushes which share of the time has passed at each mark of progress.</remarks>
internal sealed class FlushForecast
{
    private const int Marks = 32;

    // The expected duration counts as much as this share of the flush itself.
    private const double ExpectationWeight = 0.05;
    private const double LearningRate = 0.75;

    // One for each mark from no progress to all, and one for the end of the commit.
    private static readonly double[] EvenShares = MakeEvenShares();

    private readonly double[] _learnedShares = [.. EvenShares];
    private readonly double[] _reachedAt = new double[Marks + 1];
    private double[] _shares = EvenShares;
    private int _nextMark;
    private double _reportedAt;
    private double _expectedSeconds;
    private long _bytes;
    private (long Bytes, double Seconds) _last = (1, 0);

    /// <summary>The share of the flush's time that had passed at the last report.</summary>
    public double Share { get; private set; }

    /// <param name="bytes">The size of a well-filled buffer. 0: other work, which has nothing in common with earlier flushes.</param>
    public void Begin(long bytes)
    {
        const double GrowthMax = 2;
        _bytes = bytes;
        _shares = bytes > 0 ? _learnedShares : EvenShares;
        _expectedSeconds = _last.Seconds * Math.Min(GrowthMax, (double)bytes / _last.Bytes);
        _nextMark = 0;
        _reportedAt = 0;
        Share = 0;
    }

    /// <param name="progress">0 to 1; it never goes back.</param>
    public void Report(double progress, double now)
    {
        var position = Math.Clamp(progress, 0, 1) * Marks;
        var mark = (int)position;
        for (; _nextMark <= mark; _nextMark++)
        {
            _reachedAt[_nextMark] = now;
        }

        Share = double.Lerp(_shares[mark], _shares[mark + 1], position - mark);
        _reportedAt = now;
    }

    /// <summary>The longer a report is overdue, the longer the rest is expected to take.</summary>
    public (double Total, double Left) Estimate(double now)
    {
        var silence = now - _reportedAt;
        var usualSilence = Math.Min(silence, TotalAfter(_reportedAt) * (_shares[_nextMark] - Share));
        var overdue = silence - usualSilence;
        var total = TotalAfter(_reportedAt + overdue);
        return (total, (total * (1 - Share)) - usualSilence + overdue);
    }

    /// <summary>The flush has committed.</summary>
    public void Learn(double now)
    {
        if (_bytes == 0 || _nextMark <= Marks || now <= 0)
        {
            return;
        }

        _last = (_bytes, now);
        for (var mark = 0; mark <= Marks; mark++)
        {
            _learnedShares[mark] = double.Lerp(_learnedShares[mark], _reachedAt[mark] / now, LearningRate);
        }
    }

    private double TotalAfter(double seconds) => (seconds + (ExpectationWeight * _expectedSeconds)) / (Share + ExpectationWeight);

    private static double[] MakeEvenShares()
    {
        var shares = new double[Marks + 2];
        for (var mark = 0; mark <= Marks; mark++)
        {
            shares[mark] = double.Lerp(0.02, 0.9, (double)mark / Marks);
        }

        shares[^1] = 1;
        return shares;
    }
}
