using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The time that a leader writes into its entries. It follows the clocks of a majority, so no single wrong clock moves the
/// cluster's time, and it never goes back.
/// </summary>
/// <remarks>
/// <para>Each message tells its sender's clock, and a leader's tells this time. The goal is the median over all voters, where a clock that was not
/// heard lately counts as the earliest: the median is ahead only if a majority is. An old answer may be from a time when that clock was wrong.</para>
/// <para>When a term begins, the time is the goal, or the state's clock if that is later. Within the term the time runs with
/// the monotonic clock, a tenth faster or slower while it differs from the goal. When the goal has been far ahead for long,
/// the time jumps.</para>
/// <para>Raft thread. Times are milliseconds since 1970, or monotonic nanoseconds where a name says so.</para>
/// </remarks>
internal sealed class LeaderClock
{
    /// <summary>The time jumps when the goal has been this far ahead, for as long as this.</summary>
    public const long JumpMs = 10_000;

    /// <summary>A node's clock counts for so long after it was heard.</summary>
    public const long HeardMsMax = 30_000;

    private const long NsPerMs = 1_000_000;

    /// <summary>The time runs faster or slower by one part in this many.</summary>
    private const long CorrectionParts = 10;

    // Each node's clock minus the monotonic clock, in milliseconds, as it was heard last.
    private readonly Dictionary<ulong, (long Offset, long HeardAtNs)> _offsets = [];
    private long[] _sorted = [];
    private long _timeNs;
    private long _atNs;
    private long _aheadSinceNs;

    /// <summary>A node told its clock.</summary>
    public void Hear(ulong node, long clockMs, long nowNs)
    {
        if (clockMs > 0)
        {
            _offsets[node] = (clockMs - (nowNs / NsPerMs), nowNs);
        }
    }

    /// <summary>This node begins to lead.</summary>
    /// <param name="stateMs">The state's clock: the greatest time applied.</param>
    public void Begin(long stateMs, Membership members, long nowNs)
    {
        var goal = Goal(members, nowNs) ?? stateMs;
        (_timeNs, _atNs, _aheadSinceNs) = (Math.Max(stateMs, goal) * NsPerMs, nowNs, 0);
    }

    /// <summary>The time now.</summary>
    public long Read(long nowNs) => (_timeNs + (nowNs - _atNs)) / NsPerMs;

    /// <summary>A pause of this process earns no correction: the clocks in the messages that have waited seem to be behind by all of it.</summary>
    public void SkipPause(long nowNs) => (_timeNs, _atNs) = (_timeNs + (nowNs - _atNs), nowNs);

    /// <summary>Corrects the time a little; at each tick while this node leads.</summary>
    /// <returns>Milliseconds that the time jumped ahead; 0 nearly always.</returns>
    public long Correct(Membership members, long nowNs)
    {
        var elapsed = nowNs - _atNs;
        var error = ((Goal(members, nowNs) * NsPerMs) - (_timeNs + elapsed)) ?? 0;
        var correction = Math.Clamp(error, -elapsed / CorrectionParts, elapsed / CorrectionParts);
        if (error < JumpMs * NsPerMs)
        {
            _aheadSinceNs = 0;
        }
        else if (_aheadSinceNs == 0)
        {
            _aheadSinceNs = nowNs;
        }
        else if (nowNs - _aheadSinceNs >= JumpMs * NsPerMs)
        {
            correction = error;
            _aheadSinceNs = 0;
        }

        _timeNs += elapsed + correction;
        _atNs = nowNs;
        return correction > elapsed ? correction / NsPerMs : 0;
    }

    /// <summary>The median over the voters; null while too few have been heard.</summary>
    private long? Goal(Membership members, long nowNs)
    {
        var voters = members.VoterSpan;
        if (_sorted.Length != voters.Length)
        {
            _sorted = new long[voters.Length];
        }

        for (var i = 0; i < voters.Length; i++)
        {
            _sorted[i] = _offsets.TryGetValue(voters[i], out var heard) && nowNs - heard.HeardAtNs <= HeardMsMax * NsPerMs
                ? heard.Offset
                : long.MinValue;
        }

        Array.Sort(_sorted);
        var median = voters.Length == 0 ? long.MinValue : _sorted[(voters.Length - 1) / 2];
        return median == long.MinValue ? null : median + (nowNs / NsPerMs);
    }
}
