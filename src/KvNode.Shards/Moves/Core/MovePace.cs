namespace KvNode.Shards.Moves.Core;

/// <summary>Limits the rate of a copy, and says when its backlog is small enough for the hand-over.</summary>
internal sealed class MovePace(long startMs)
{
    private const double BurstSeconds = 0.2;

    private long _refilledMs = startMs;
    private long _rate;

    // Bytes that may be sent. A piece is sent whole, and leaves a debt.
    private double _credit;

    private long _backlogMin = long.MaxValue;
    private long _backlogMinAtMs;

    public bool HasCredit => _credit >= 0;

    /// <summary>The bytes that were sent ahead of the rate.</summary>
    public long DebtBytes => (long)Math.Ceiling(Math.Max(0, -_credit));

    /// <param name="rate">Bytes a second; 0: no limit.</param>
    public void Refill(long nowMs, long rate)
    {
        _credit = rate == 0 ? 0 : Math.Min(rate * BurstSeconds, _credit + ((nowMs - _refilledMs) * (rate / 1000.0)));
        (_refilledMs, _rate) = (nowMs, rate);
    }

    public void Spend(int bytes) => _credit -= _rate == 0 ? 0 : bytes;

    /// <summary>Clients wait for the backlog during the hand-over. A steady load keeps it from shrinking, so the bound doubles each second in which
    /// it has not shrunk.</summary>
    public bool IsCaughtUp(long nowMs, long backlog)
    {
        if (backlog < _backlogMin)
        {
            (_backlogMin, _backlogMinAtMs) = (backlog, nowMs);
        }

        var seconds = (int)Math.Min((nowMs - _backlogMinAtMs) / 1000, ShardLimits.MoveCatchUpSeconds);
        return backlog < Math.Min(ShardLimits.HandOverBytes * Math.Pow(2, seconds), ShardLimits.HandOverBytesMax);
    }

    public bool IsHopeless(long nowMs, long backlog) => backlog > _backlogMin && nowMs - _backlogMinAtMs > ShardLimits.MoveCatchUpSeconds * 1000L;
}
