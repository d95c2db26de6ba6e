using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// The time that a leader writes into its entries, and its offset to wall time. Both follow the clocks of a majority, so no single wrong clock
/// moves them. The time never goes back.
/// </summary>
/// <remarks>
/// <para>Each message tells its sender's clock, but a leader's appends and heartbeats tell this time. The cluster has an error only as far as a
/// majority of the voters is heard on the same side of it. An old answer may be from a time when that clock was wrong, so it stops counting.</para>
/// <para>The time runs with the monotonic clock, a tenth faster or slower while the error is small. A large error is a step of the
/// clocks, in which no time has passed. So only the offset changes, and each TTL keeps its length. The next leader goes on from this time.
/// Only a leader that has heard no other one since its start takes the time from the clocks: that is how downtime counts.</para>
/// <para>A large error may also be an illusion. A message that has waited 15 s in a socket tells a clock that seems 15 s behind, and a member may
/// have gone down with a wrong clock before another one's went wrong. So the leader polls the members, and takes the step only from the answers to
/// that poll. Writes wait meanwhile: by the old offset, <c>PEXPIREAT</c> with a time in the near future would delete its key.</para>
/// <para>Raft thread. Times are milliseconds since 1970, or monotonic nanoseconds where a name says so.</para>
/// </remarks>
internal sealed class LeaderClock
{
    /// <summary>An error of this size is a step.</summary>
    public const long StepMs = 10_000;

    /// <summary>A node's clock counts for so long after it was heard.</summary>
    public const long HeardMsMax = 30_000;

    /// <summary>Writes wait for a poll at most for so long, because the member whose clock raised the doubt may be down.</summary>
    public const long HoldMsMax = 1000;

    /// <summary>An answer that takes less than this cannot make a right clock look like a step. A poll ends after this time.</summary>
    private const long FreshMsMax = StepMs / 2;

    private const long NsPerMs = 1_000_000;

    /// <summary>The time runs faster or slower by one part in this many.</summary>
    private const long CorrectionParts = 10;

    /// <summary>A smaller offset is the inexact rest of two steps that cancel each other.</summary>
    private const long OffsetMsMin = 250;

    // Each node's clock as it was heard last: in any message, and in an answer to the open poll.
    private readonly Dictionary<ulong, Reading> _heard = [];
    private readonly Dictionary<ulong, Reading> _answers = [];
    private (ulong Round, long SinceNs)? _poll;
    private long[] _sorted = [];
    private long _timeNs;
    private long _atNs;

    // The sign of an error of at least StepMs, and since when it has had this sign; 0: the error is small.
    private (int Sign, long SinceNs) _far;

    /// <summary>The time minus wall time, as the log shall have it.</summary>
    public long OffsetMs { get; private set; }

    /// <summary>The clocks seem to have stepped, and the offset may be about to change. The leader proposes no writes.</summary>
    public bool HoldsWrites { get; private set; }

    /// <summary>The leader must begin a round of heartbeats, and call <see cref="BeginPoll"/>.</summary>
    public bool WantsPoll { get; private set; }

    /// <summary>A node told its clock.</summary>
    /// <param name="round">The node read its clock after it had got this round of this leader. 0: the message may have any age.</param>
    /// <param name="lateNs">The clock was read up to so long after <paramref name="nowNs"/>.</param>
    public void Hear(ulong node, long clockMs, long nowNs, ulong round = 0, long lateNs = 0)
    {
        if (clockMs <= 0)
        {
            return;
        }

        var reading = new Reading((Math.Min(clockMs, long.MaxValue / NsPerMs) * NsPerMs) - nowNs - lateNs, nowNs);
        _heard[node] = reading;

        // A pause within a turn makes each clock of that turn seem ahead. So only a later turn can confirm the doubt.
        if (_poll is { } poll && round >= poll.Round && nowNs > poll.SinceNs)
        {
            _answers[node] = reading;
        }
    }

    /// <param name="round">A round that has not been sent yet.</param>
    public void BeginPoll(ulong round, long nowNs)
    {
        _answers.Clear();
        _poll = (round, nowNs);
        WantsPoll = false;
    }

    /// <summary>This node begins to lead.</summary>
    /// <param name="knownMs">The latest time of which the node knows.</param>
    /// <param name="isRunning">That time has run on since a leader told it. False: it is from the log, and the cluster may have been down since.</param>
    /// <param name="steps">As of the end of the log.</param>
    public void Begin(long knownMs, bool isRunning, ClockSteps steps, Membership members, long nowNs)
    {
        OffsetMs = steps.OffsetMs;
        var gapMs = Math.Max(0, ErrorNs(_heard, knownMs * NsPerMs, members, nowNs, HeardMsMax) / NsPerMs);
        if (gapMs >= StepMs)
        {
            var correctionMs = steps.CorrectionIn(gapMs);
            OffsetMs -= isRunning ? 0 : correctionMs;
            gapMs = isRunning ? 0 : gapMs - correctionMs;
        }

        (_timeNs, _atNs, _far) = ((knownMs + gapMs) * NsPerMs, nowNs, default);
        _poll = null;
        NoteError(members, nowNs);
        NoteDoubt(nowNs);
    }

    /// <summary>The time now.</summary>
    public long Read(long nowNs) => TimeNs(nowNs) / NsPerMs;

    /// <summary>A pause of this process earns no correction and no step: the clocks in the messages that have waited seem to be behind by all of it.</summary>
    public void SkipPause(long nowNs)
    {
        _far.SinceNs += nowNs - _atNs;
        (_timeNs, _atNs) = (_timeNs + (nowNs - _atNs), nowNs);
    }

    /// <summary>Corrects the time a little, or follows a step; at each tick while this node leads.</summary>
    public void Correct(Membership members, long nowNs)
    {
        var elapsedNs = nowNs - _atNs;
        (_timeNs, _atNs) = (_timeNs + elapsedNs, nowNs);
        var errorNs = NoteError(members, nowNs);
        var stepMs = PolledStep(members, nowNs);
        if (stepMs != 0)
        {
            OffsetMs = Math.Abs(OffsetMs - stepMs) < OffsetMsMin ? 0 : OffsetMs - stepMs;
            _far = default;
            _poll = null;
        }
        else if (_far.Sign == 0 && errorNs is > 0 or <= -NsPerMs)
        {
            // A clock tells whole milliseconds, so it may be up to one later than it says. The time approaches it from below. A time that
            // is ahead by a fraction would give stream IDs from the future, and a Redis replica would replace such a time of delivery.
            _timeNs += Math.Clamp(errorNs, -elapsedNs / CorrectionParts, elapsedNs / CorrectionParts);
        }

        NoteDoubt(nowNs);
    }

    private static int FarSign(long errorMs) => Math.Abs(errorMs) < StepMs ? 0 : Math.Sign(errorMs);

    private long TimeNs(long nowNs) => _timeNs + (nowNs - _atNs);

    /// <summary>Measures the error by all that was heard, and ends a poll that is too old or was about another error.</summary>
    /// <returns>The error in nanoseconds.</returns>
    private long NoteError(Membership members, long nowNs)
    {
        var errorNs = ErrorNs(_heard, TimeNs(nowNs), members, nowNs, HeardMsMax);
        var sign = FarSign(errorNs / NsPerMs);
        if (sign != _far.Sign)
        {
            _far = (sign, nowNs);
            _poll = null;
        }

        if (_poll is { } poll && nowNs - poll.SinceNs > FreshMsMax * NsPerMs)
        {
            _poll = null;
        }

        return errorNs;
    }

    private void NoteDoubt(long nowNs)
    {
        var isInDoubt = _far.Sign != 0;
        WantsPoll = isInDoubt && _poll is null;
        HoldsWrites = isInDoubt && nowNs - _far.SinceNs < HoldMsMax * NsPerMs;
    }

    /// <summary>Only fresh readings count: a member that went down with a wrong clock must not make a majority with one whose clock goes wrong later.</summary>
    /// <returns>The error, once a majority has answered the poll with it; else 0.</returns>
    private long PolledStep(Membership members, long nowNs)
    {
        if (_poll is null)
        {
            return 0;
        }

        var errorMs = ErrorNs(_answers, TimeNs(nowNs), members, nowNs, FreshMsMax) / NsPerMs;
        return FarSign(errorMs) == _far.Sign ? errorMs : 0;
    }

    /// <summary>How far the clocks of a majority of the voters are ahead of a time's wall time; negative: behind. 0: no majority is on one side.</summary>
    private long ErrorNs(Dictionary<ulong, Reading> readings, long timeNs, Membership members, long nowNs, long heardMsMax)
    {
        var voters = members.VoterSpan;
        if (_sorted.Length != voters.Length)
        {
            _sorted = new long[voters.Length];
        }

        // A clock that was not heard counts as one that agrees.
        var leadNs = timeNs - (OffsetMs * NsPerMs) - nowNs;
        for (var i = 0; i < voters.Length; i++)
        {
            _sorted[i] = readings.TryGetValue(voters[i], out var heard) && nowNs - heard.HeardAtNs <= heardMsMax * NsPerMs ? heard.LeadNs - leadNs : 0;
        }

        Array.Sort(_sorted);
        return voters.Length == 0 ? 0 : Math.Clamp(0, _sorted[(voters.Length - 1) / 2], _sorted[voters.Length / 2]);
    }

    /// <param name="LeadNs">A node's clock minus the monotonic clock.</param>
    private readonly record struct Reading(long LeadNs, long HeardAtNs);
}
