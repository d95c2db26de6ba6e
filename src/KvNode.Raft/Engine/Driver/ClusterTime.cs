using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Carries the cluster's time between the members and into the log. Every node must expire a key at the same entry, so the time comes from the
/// leader's stamps, and from no node's own clock. <see cref="LeaderClock"/> computes it. This class feeds it the clocks that messages tell, and
/// proposes the entries that hold only a stamp. Without them, a key with a TTL of one second would stay for as long as nobody writes, and the
/// followers would never learn of a step of the clocks.
/// </summary>
/// <remarks>Within a turn.</remarks>
/// <param name="clockMs">See <see cref="DriverParts.ClockMs"/>.</param>
/// <param name="now">See <see cref="DriverParts.Now"/>.</param>
/// <param name="warn">Gets a warning for the log.</param>
internal sealed class ClusterTime(
    RaftCore core,
    OwnCluster cluster,
    TurnTime time,
    DriverView view,
    EntryArena arena,
    PersistStage persist,
    ApplyStage apply,
    IReplicatedStateMachine machine,
    Func<long> clockMs,
    Func<long>? now,
    Action<string> warn)
{
    /// <summary>The leader moves the time of an idle log at most this often.</summary>
    public const int ClockEntryIntervalMs = 1000;

    private readonly LeaderClock _clock = new();
    private long _nextClockEntry;

    // The leader's: the offset at the end of its log, and the entry that sets it. That entry may still be withdrawn; default: there is none.
    private long _loggedOffsetMs;
    private (ulong Index, long OffsetBeforeMs) _lastStep;

    /// <inheritdoc cref="LeaderClock.HoldsWrites"/>
    public bool HoldsWrites => _clock.HoldsWrites;

    /// <summary>The <see cref="Message.ClockMs"/> of a message that this node sends.</summary>
    public long ClockMsFor(in Message message) => core.IsLeader && TellsClusterTime(message) ? _clock.Read(time.Now) : clockMs();

    /// <summary>Leader: the stamp of an entry with proposals.</summary>
    public EntryStamp Stamp(WriteMemory memory)
    {
        var timeMs = _clock.Read(time.Now);
#if PLANTED_BUGS
        timeMs = Planted.Is(Bug.TrustsItsClock) ? clockMs() : timeMs;
#endif
        return new EntryStamp(cluster.Membership.Level, timeMs, memory);
    }

    /// <inheritdoc cref="LeaderClock.SkipPause"/>
    public void SkipPause() => _clock.SkipPause(time.Now);

    public void Hear(in Message message)
    {
        if (!TellsClusterTime(message))
        {
            var isAnswer = message.Type is MessageType.AppendResponse or MessageType.HeartbeatResponse && message.Term == core.Term;
            _clock.Hear(message.From, message.ClockMs, time.Now, isAnswer ? message.ReadRound : 0);
        }
        else if (message.Term >= core.Term && message.ClockMs > 0)
        {
            view.ClockOffsetMs = message.ClockMs - (time.Now / 1_000_000);
        }
    }

    public void OnElected()
    {
        // An earlier leader's step may not be applied yet.
        var steps = apply.Steps;
        var loggedMs = apply.ClockMs;
        foreach (ref readonly var entry in core.Log.Slice(Math.Max(core.Applied + 1, core.Log.FirstInMemory), core.Log.Last.Index, long.MaxValue).Span)
        {
            if (entry.Kind == EntryKind.Normal)
            {
                var payload = entry.Payload;
                var stamp = EntryStamp.Read(ref payload);
                loggedMs = Math.Max(loggedMs, stamp.TimeMs);
                steps = stamp.OffsetMs is { } offsetMs ? steps.With(new ClockStep(loggedMs, offsetMs)) : steps;
            }
        }

        // Nobody may have written for long: then the log is behind the time that the last leader told.
        var isRunning = view.ClockOffsetMs != 0;
        var toldMs = isRunning ? view.ClockOffsetMs + (time.Now / 1_000_000) : 0;
        HearOwnClock(round: 0);
        _clock.Begin(Math.Max(loggedMs, toldMs), isRunning, steps, cluster.Membership, time.Now);
        (_loggedOffsetMs, _lastStep) = (steps.OffsetMs, default);
        PollClocks();

        // The first read of the term already goes by it.
        ShowClock();
    }

    /// <summary>At each tick.</summary>
    public void Correct()
    {
        HearOwnClock(round: ulong.MaxValue);
        if (!core.IsLeader)
        {
            return;
        }

        _clock.Correct(cluster.Membership, time.Now);
        PollClocks();
        ShowClock();
    }

    /// <summary>Keys expire by the clock of the log. When nobody writes, the leader moves it with an entry that holds nothing else.</summary>
    public void MoveIdleLog()
    {
        if (!core.IsLeader || !machine.ChangesWithTime || time.Now < _nextClockEntry || core.Log.Last.Index != core.Applied)
        {
            return;
        }

        _nextClockEntry = time.Now + (ClockEntryIntervalMs * 1_000_000L);
        if (machine.IsDue(_clock.Read(time.Now)))
        {
            _ = TryProposeStamp(offsetMs: null);
        }
    }

    /// <summary>Runs before the leader proposes writes, so that their absolute times are read by the new offset.</summary>
    public void ProposeStep()
    {
        if (_clock.OffsetMs == _loggedOffsetMs || persist.Refusal is not null || !TryProposeStamp(_clock.OffsetMs))
        {
            return;
        }

        var stepMs = _loggedOffsetMs - _clock.OffsetMs;
        (_lastStep, _loggedOffsetMs) = ((core.Log.Last.Index, _loggedOffsetMs), _clock.OffsetMs);
        warn($"the clocks of most members have stepped {Math.Abs(stepMs)} ms {(stepMs > 0 ? "ahead" : "back")}. TIME and "
            + $"absolute times follow them, and each TTL keeps its length. The clock offset is now {_clock.OffsetMs} ms");
    }

    /// <summary>The disk was full, and the entries from this index on are taken back.</summary>
    public void WithdrawStep(ulong first)
    {
        if (_lastStep.Index >= first)
        {
            (_loggedOffsetMs, _lastStep) = (_lastStep.OffsetBeforeMs, default);
        }
    }

    /// <summary>Only a leader sends these. All other messages tell the sender's own clock.</summary>
    private static bool TellsClusterTime(in Message message) => message.Type is MessageType.Append or MessageType.Heartbeat;

    private void PollClocks()
    {
        if (_clock.WantsPoll)
        {
            _clock.BeginPoll(core.AskPeers(), time.Now);
        }
    }

    /// <summary>The turn may have begun a while ago. By that moment the clock would seem ahead, and draw the time beyond itself.</summary>
    private void HearOwnClock(ulong round)
    {
        var wallMs = clockMs();
        _clock.Hear(core.NodeId, wallMs, time.Now, round, lateNs: (now?.Invoke() ?? time.Now) - time.Now);
    }

    private void ShowClock() => view.ClockOffsetMs = _clock.Read(time.Now) - (time.Now / 1_000_000);

    private bool TryProposeStamp(long? offsetMs)
    {
        if (core.MayPropose(EntryKind.Normal) != ProposeResult.Accepted)
        {
            return false;
        }

        var stamp = new EntryStamp(cluster.Membership.Level, _clock.Read(time.Now)) { OffsetMs = offsetMs };
        var payload = arena.Rent(stamp.EncodedBytes, core.Log.Last.Index + 1);
        stamp.Encode(payload.Span);
        Invariant.Check(core.Propose(EntryKind.Normal, payload, out _) == ProposeResult.Accepted);
        return true;
    }
}
