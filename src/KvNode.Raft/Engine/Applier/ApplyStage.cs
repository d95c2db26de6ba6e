using System.Runtime.InteropServices;
using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Takes committed entries through the state machine and answers this node's proposals, in order. One dedicated thread, so that
/// the next entries' way through the log overlaps; or whoever has the turn, when it is soon done.
/// </summary>
/// <remarks>Only one thread applies at a time, and in order.</remarks>
internal sealed class ApplyStage
{
    // The first of the entries that are warmed together waits for all of them.
    private const int WarmBytes = 64 << 10;

    private readonly IReplicatedStateMachine _machine;
    private readonly PendingProposals _pending;
    private readonly ulong _node;
    private readonly ulong _incarnation;
    private readonly int _level;
    private readonly Action<ulong> _applied;
    private readonly Worker _worker;
    private readonly Lock _gate = new();
    private List<LogEntry> _entries = [];
    private List<LogEntry> _taken = [];
    private readonly List<CommittedEntry> _items = [];
    private readonly List<Answer> _answers = [];
    private readonly List<Proposal> _proposals = [];
    private readonly List<ReadOnlyMemory<byte>> _payloads = [];
    private EngineState _state;
    private bool _poked;
    private bool _mustFreeReads;
    private int _answered;

    // The waiting work takes too long for other threads than the stage's own.
    private bool _isLong;
    private volatile bool _isClosed;
    private volatile bool _isAbandoned;
    private ulong _appliedIndex;
    private long _clockMs;
    private volatile ClockSteps _steps;
    private volatile IReadOnlyList<TermName> _names;

    /// <param name="applied">Told the index that is applied, by the thread that applied it; not for <see cref="TryRunHere(ReadOnlySpan{LogEntry})"/>.</param>
    public ApplyStage(
        IReplicatedStateMachine machine,
        PendingProposals pending,
        EngineState state,
        ulong appliedIndex,
        NodeStart start,
        Action<ulong> applied)
    {
        _machine = machine;
        _pending = pending;
        _state = state;
        _appliedIndex = appliedIndex;
        _clockMs = state.ClockMs;
        _steps = state.Steps;
        _names = state.Names;
        _node = start.NodeId;
        _incarnation = start.Incarnation;
        _level = start.Level;
        _applied = applied;
        _worker = new Worker(() => _isClosed || _isAbandoned || HasWork);
    }

    public ulong AppliedIndex => Volatile.Read(ref _appliedIndex);

    /// <summary>The state's clock as of what is applied. Any thread.</summary>
    public long ClockMs => Volatile.Read(ref _clockMs);

    /// <summary>They include the step of an entry before that entry counts as applied. Any thread.</summary>
    public ClockSteps Steps => _steps;

    /// <summary>They include the name in an entry before that entry counts as applied. Any thread.</summary>
    public IReadOnlyList<TermName> Names => _names;

    /// <summary>Hands committed entries over, for <see cref="TryRunHere()"/> or <see cref="Wake"/>; their payloads stay until they are
    /// reported applied.</summary>
    public void HandOver(ReadOnlySpan<LogEntry> entries)
    {
        lock (_gate)
        {
            _entries.AddRange(entries);
        }
    }

    /// <summary>As <see cref="HandOver"/>: something among the outstanding proposals can be answered that needs no entry.</summary>
    public void HandOverAnswers()
    {
        lock (_gate)
        {
            _poked = true;
        }
    }

    /// <summary>After the next work that is handed over, the state machine gets <see cref="IReplicatedStateMachine.FreeReads"/>.</summary>
    public void RequestFreeReads() => Volatile.Write(ref _mustFreeReads, true);

    /// <summary>The stage's own thread shall do what was handed over, and nobody else.</summary>
    public void Wake()
    {
        lock (_gate)
        {
            _isLong = true;
        }

        _worker.Wake();
    }

    /// <summary>Does what was handed over on the caller's thread, if the other one has nothing to do.</summary>
    /// <returns>False: it has.</returns>
    public bool TryRunHere() => RunOnce(isOwn: false);

    /// <summary>Applies on the caller's thread, and answers what can be answered, if the other one is idle. Of several entries it may leave
    /// some to the other one.</summary>
    /// <returns>False: it is not, hand over.</returns>
    public bool TryRunHere(ReadOnlySpan<LogEntry> entries)
    {
        if (!_worker.TryBegin())
        {
            return false;
        }

        var isIdle = !HasWork && !_isAbandoned;
        if (isIdle)
        {
            _taken.AddRange(entries);
            Process(isOwn: false);
        }

        _worker.EndAndWake();
        return isIdle;
    }

    /// <summary>Runs an action that replaces the state, while nothing is applied. Waits for what was handed over before.</summary>
    /// <exception cref="LevelTooLowException">This program cannot go on from that state.</exception>
    public void Replace(ulong index, EngineState state, Action action)
    {
        LevelTooLowException.ThrowIfBelow(state.Membership.Level, _level);
        while (!TryBeginIdle())
        {
            Thread.Sleep(1);
        }

        action();
#if PLANTED_BUGS
        if (Planted.Is(Bug.SnapshotDropsSessions))
        {
            var membership = state.Membership;
            state = new EngineState();
            state.SetMembership(membership);
        }
#endif
        _state = state;
        _steps = state.Steps;
        _names = state.Names;
        Volatile.Write(ref _clockMs, state.ClockMs);
        Volatile.Write(ref _appliedIndex, index);
        GiveUpExecuted();
        HandOverAnswers();
        _worker.EndAndWake();
    }

    /// <summary>Something was handed over, or can be answered.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return _entries.Count > 0 || _poked;
            }
        }
    }

    /// <summary>The thread's work, until <see cref="Close"/> and all is applied, or <see cref="Abandon"/>.</summary>
    public void Run()
    {
        while (!_isAbandoned && (!_isClosed || HasWork || _worker.IsTaken))
        {
            if (!RunOnce())
            {
                _worker.Sleep(static () => -1);
            }
        }
    }

    /// <summary>Applies and answers what is there, without waiting for it. The thread's work in one step, for whoever has no
    /// thread for it.</summary>
    /// <returns>False: there is nothing to do, or it is being done.</returns>
    public bool RunOnce() => RunOnce(isOwn: true);

    private bool RunOnce(bool isOwn)
    {
        if (!_worker.TryBegin())
        {
            return false;
        }

        if (!TryTake(isOwn))
        {
            _worker.EndAndWake();
            return false;
        }

        var any = _taken.Count > 0;
        Process(isOwn);
        _worker.EndAndWake();
        if (any)
        {
            _applied(AppliedIndex);
        }

        return true;
    }

    private bool TryTake(bool isOwn)
    {
        lock (_gate)
        {
            if (_isAbandoned || (_entries.Count == 0 && !_poked) || (_isLong && !isOwn))
            {
                return false;
            }

            (_entries, _taken) = (_taken, _entries);
            _isLong = _poked = false;
            return true;
        }
    }

    /// <summary>Begins when all that was handed over is applied.</summary>
    private bool TryBeginIdle()
    {
        if (_isAbandoned)
        {
            // Not as if it were done: the log would go on from a state that is not there.
            throw new InvalidOperationException("the node is ending: the state was not replaced");
        }

        if (!_worker.TryBegin())
        {
            return false;
        }

        lock (_gate)
        {
            if (_entries.Count == 0)
            {
                return true;
            }
        }

        _worker.EndAndWake();
        return false;
    }

    public void Close()
    {
        _isClosed = true;
        _worker.Wake();
    }

    /// <summary>Stops at once, without answering anything more. Any thread.</summary>
    public void Abandon()
    {
        _isAbandoned = true;
        _worker.Abandon();
    }

    /// <summary>After <see cref="Abandon"/>, when nobody applies any more: the proposals that an exception has left without an answer.</summary>
    public List<Proposal> ListUnanswered() => _answers[_answered..].ConvertAll(static answer => answer.Proposal);

    /// <summary>Proposals inside an installed state were executed elsewhere, so they have no results here.</summary>
    private void GiveUpExecuted() =>
        _pending.VisitWrites(_state.Executed(_node, _incarnation), static (executed, ref write) =>
        {
            if (write.Sequence <= executed && !write.IsFailed)
            {
                write.Fail(new ProposalOutcome(ProposalStatus.Unknown));
            }

            return true;
        });

    /// <summary>Applies one entry after the other: a short one can copy a large value, so the state machine may have to wait for room after
    /// each. A guest leaves the rest then.</summary>
    private void Process(bool isOwn)
    {
        var (done, warm) = (0, 0);
        while (done < _taken.Count && (isOwn || done == 0 || !_machine.ApplyMayWait))
        {
            if (isOwn && done > 0 && _machine.ApplyMayWait)
            {
                // Reads, and a follower's room for more entries, must not wait for all that was taken.
                ServeReady();
                _applied(AppliedIndex);
            }

            warm = isOwn && done >= warm && _machine.IsCold ? WarmFrom(done) : warm;
            var entry = _taken[done++];
            Add(entry);
            _machine.Apply(CollectionsMarshal.AsSpan(_items), _state.Encode());
            _items.Clear();
            Volatile.Write(ref _clockMs, _state.ClockMs);
            Volatile.Write(ref _appliedIndex, entry.Id.Index);
            AnswerAll();
        }

        if (done < _taken.Count)
        {
            lock (_gate)
            {
                _entries.InsertRange(0, _taken[done..]);
                _isLong = true;
            }
        }

        _taken.Clear();
        ServeReady();
        if (Volatile.Read(ref _mustFreeReads))
        {
            Volatile.Write(ref _mustFreeReads, false);
            _pending.List(_proposals);
            _machine.FreeReads(CollectionsMarshal.AsSpan(_proposals));
            _proposals.Clear();
        }
    }

    /// <summary>Lets the state machine read what the next entries need, all at once.</summary>
    /// <returns>The first entry that it left out.</returns>
    private int WarmFrom(int next)
    {
        for (var bytes = 0; next < _taken.Count && bytes < WarmBytes; next++)
        {
            var payload = _taken[next].Payload;
            bytes += payload.Length;
            if (_taken[next].Kind == EntryKind.Normal)
            {
                _ = EntryStamp.Read(ref payload);
                while (EntryPart.TryRead(ref payload, out var part))
                {
                    _payloads.Add(part.Payload);
                }
            }
        }

        _machine.Warm(CollectionsMarshal.AsSpan(_payloads));
        _payloads.Clear();
        return next;
    }

    private void Add(in LogEntry entry)
    {
        var before = _items.Count;
        if (entry.Kind == EntryKind.Normal)
        {
            var payload = entry.Payload;
            var stamp = EntryStamp.Read(ref payload);
            _state.MoveClock(stamp);
            stamp = stamp with { TimeMs = _state.ClockMs };
            if (stamp.OffsetMs is not null)
            {
                _steps = _state.Steps;
                _items.Add(new CommittedEntry(entry.Id, EntryKind.Empty, default, Proposal: null, stamp));
            }

            for (var number = 0; EntryPart.TryRead(ref payload, out var part); number++)
            {
                if (_state.TryExecute(part, entry.Id.Index))
                {
                    _items.Add(new CommittedEntry(entry.Id, EntryKind.Normal, part.Payload, TakeOwn(part, entry.Id, stamp), stamp) { Part = number });
                }
            }
        }
        else if (entry.Kind == EntryKind.Configuration
            && _state.Membership.TryApply(ConfigurationChange.Decode(entry.Payload.Span), out _) is { } membership)
        {
            if (membership.Contains(_node))
            {
                // The level may rise because this node has left: then nothing of the new level comes here.
                LevelTooLowException.ThrowIfBelow(membership.Level, _level);
            }

            _state.SetMembership(membership);
        }
        else if (TermName.In(entry) is { } name)
        {
            _state.AddName(name);
            _names = _state.Names;
        }

        if (_items.Count == before)
        {
            _items.Add(new CommittedEntry(entry.Id, EntryKind.Empty, default, Proposal: null, new EntryStamp(_state.Membership.Level, _state.ClockMs)));
        }
    }

    /// <summary>
    /// The part that waits for this execution, if it is this node's. Reads proposed before it run right before it: what
    /// was acknowledged when they came is in earlier entries. Writes before it that are not in the log by now never
    /// will be executed.
    /// </summary>
    private Proposal? TakeOwn(in EntryPart part, EntryId id, EntryStamp stamp)
    {
        if (part.Origin != _node || part.Incarnation != _incarnation)
        {
            return null;
        }

        while (_pending.TryTakeBefore(part.Sequence, out var answer))
        {
            _answers.Add(answer);
            if (answer.MustRead)
            {
                _items.Add(new CommittedEntry(id, EntryKind.Normal, default, answer.Proposal, stamp));
            }
        }

        if (_pending.TakeExecuted(part.Sequence) is not { } own)
        {
            return null;
        }

        _answers.Add(new Answer(own, new ProposalOutcome(ProposalStatus.Committed)));
        return own;
    }

    private void AnswerAll()
    {
        while (_answered < _answers.Count)
        {
            var answer = _answers[_answered++];
            answer.Proposal.Complete(answer.Outcome);
        }

        _answers.Clear();
        _answered = 0;
    }

    private void ServeReady()
    {
        var index = AppliedIndex;
        while (_pending.TryTakeReady(index, out var answer))
        {
            _answers.Add(answer);
        }

        if (_pending.IsCommitLate)
        {
            _pending.TakeIndependent(index, _answers);
        }

        foreach (var answer in _answers)
        {
            if (answer.MustRead)
            {
                _proposals.Add(answer.Proposal);
            }
        }

        if (_proposals.Count > 0)
        {
            _machine.Read(CollectionsMarshal.AsSpan(_proposals));
            _proposals.Clear();
        }

        AnswerAll();
    }
}

/// <summary>This node's id, the number of its start, and the cluster level of its program. The driver gets the level that the node reports.</summary>
internal readonly record struct NodeStart(ulong NodeId, ulong Incarnation, int Level = 1);
