using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

// The cluster's time: what the members tell each other, and the entries that move it or set its offset to wall time.
internal sealed partial class RaftDriver
{
    // A cluster of one also looks at its clock this often while it is idle.
    private const int ClockEntryIntervalMs = 1000;

    private readonly LeaderClock _clock = new();
    private long _nextClockEntry;

    // The leader's: the offset at the end of its log, and the entry that sets it. That entry may still be withdrawn; default: there is none.
    private long _loggedOffsetMs;
    private (ulong Index, long OffsetBeforeMs) _lastStep;

    /// <summary>Only a leader sends these. All other messages tell the sender's own clock.</summary>
    private static bool TellsClusterTime(in Message message) => message.Type is MessageType.Append or MessageType.Heartbeat;

    private void HearClock(in Message message)
    {
        if (!TellsClusterTime(message))
        {
            var isAnswer = message.Type is MessageType.AppendResponse or MessageType.HeartbeatResponse && message.Term == _core.Term;
            _clock.Hear(message.From, message.ClockMs, _now, isAnswer ? message.ReadRound : 0);
        }
        else if (message.Term >= _core.Term && message.ClockMs > 0)
        {
            View.ClockOffsetMs = message.ClockMs - (_now / 1_000_000);
        }
    }

    private void BeginClock()
    {
        // An earlier leader's step may not be applied yet.
        var steps = _apply.Steps;
        var loggedMs = _apply.ClockMs;
        foreach (ref readonly var entry in _core.Log.Slice(Math.Max(_core.Applied + 1, _core.Log.FirstInMemory), _core.Log.Last.Index, long.MaxValue).Span)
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
        var isRunning = View.ClockOffsetMs != 0;
        var toldMs = isRunning ? View.ClockOffsetMs + (_now / 1_000_000) : 0;
        _clock.Hear(_core.NodeId, _parts.ClockMs(), _now);
        _clock.Begin(Math.Max(loggedMs, toldMs), isRunning, steps, _membership, _now);
        (_loggedOffsetMs, _lastStep) = (steps.OffsetMs, default);
        PollClocks();

        // The first read of the term already goes by it.
        ShowClock();
    }

    private void CorrectClock()
    {
        _clock.Hear(_core.NodeId, _parts.ClockMs(), _now, round: ulong.MaxValue);
        if (!IsLeader)
        {
            return;
        }

        var wasLeftAhead = _clock.IsLeftAhead;
        if (_clock.Correct(_membership, _now) is not 0 and var jumpMs)
        {
            _parts.Warn($"the cluster's time jumped {jumpMs} ms ahead, to where the clocks of most members are");
        }

        if (_clock.IsLeftAhead && !wasLeftAhead)
        {
            _parts.Warn($"the clocks of most members are far behind the cluster's time. TIME follows them only from cluster level {ClockSteps.Level} on");
        }

        PollClocks();
        ShowClock();
    }

    private void PollClocks()
    {
        if (_clock.WantsPoll)
        {
            _clock.BeginPoll(_core.AskPeers(), _now);
        }
    }

    private void ShowClock() => View.ClockOffsetMs = _clock.Read(_now) - (_now / 1_000_000);

    /// <summary>Keys expire by the clock of the log. When nobody writes, the leader moves it with an entry that holds nothing else.</summary>
    private void MoveClock()
    {
        if (!IsLeader || !_parts.Machine.ChangesWithTime || _now < _nextClockEntry || _core.Log.Last.Index != _core.Applied)
        {
            return;
        }

        _nextClockEntry = _now + (ClockEntryIntervalMs * 1_000_000L);
        if (_parts.Machine.IsDue(_clock.Read(_now)))
        {
            _ = TryProposeStamp(offsetMs: null);
        }
    }

    /// <summary>Runs before the leader proposes writes, so that their absolute times are read by the new offset.</summary>
    private void ProposeClockStep()
    {
        if (_clock.OffsetMs == _loggedOffsetMs || _persist.Refusal is not null || !TryProposeStamp(_clock.OffsetMs))
        {
            return;
        }

        var stepMs = _loggedOffsetMs - _clock.OffsetMs;
        (_lastStep, _loggedOffsetMs) = ((_core.Log.Last.Index, _loggedOffsetMs), _clock.OffsetMs);
        _parts.Warn($"the clocks of most members have stepped {Math.Abs(stepMs)} ms {(stepMs > 0 ? "ahead" : "back")}. TIME and "
            + $"absolute times follow them, and each TTL keeps its length. The clock offset is now {_clock.OffsetMs} ms");
    }

    /// <summary>The disk was full, and the entries from this index on are taken back.</summary>
    private void WithdrawClockStep(ulong first)
    {
        if (_lastStep.Index >= first)
        {
            (_loggedOffsetMs, _lastStep) = (_lastStep.OffsetBeforeMs, default);
        }
    }

    private bool TryProposeStamp(long? offsetMs)
    {
        if (_core.MayPropose(EntryKind.Normal) != ProposeResult.Accepted)
        {
            return false;
        }

        var stamp = new EntryStamp(_membership.Level, _clock.Read(_now)) { OffsetMs = offsetMs };
        var payload = _arena.Rent(stamp.EncodedBytes, _core.Log.Last.Index + 1);
        stamp.Encode(payload.Span);
        Invariant.Check(_core.Propose(EntryKind.Normal, payload, out _) == ProposeResult.Accepted);
        return true;
    }
}
