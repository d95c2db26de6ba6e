using System.Runtime.InteropServices;
using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Gives committed entries to the state machine, and answers this node's proposals, both in order. It also keeps the engine's own replicated
/// state: the members, the clock, and the last executed proposal of each node.
/// </summary>
/// <remarks>
/// <para>The <see cref="Worker"/> lets only one thread be the applier at a time. Three kinds of thread can be:</para>
/// <list type="bullet">
/// <item>The apply thread (<see cref="Run"/>) is the default, so that the next entries reach the log meanwhile. It may wait for the store's disk,
/// or for room in the write buffer.</item>
/// <item>The thread with the turn applies short work itself (<see cref="TryRunHere()"/>), which saves two switches of threads. It must not wait.
/// <see cref="ApplyScheduler"/> decides what is short.</item>
/// <item>The thread that writes the log takes the role to install a snapshot (<see cref="Replace"/>).</item>
/// </list>
/// </remarks>
internal sealed class ApplyStage
{
    // The cold pages for so many bytes of entries are read together. More would delay the first entry, which waits for all of them.
    private const int WarmBytes = 64 << 10;

    private readonly IReplicatedStateMachine _machine;
    private readonly PendingProposals _pending;
    private readonly ulong _node;
    private readonly ulong _incarnation;
    private readonly int _level;
    private readonly Action<ulong> _applied;
    private readonly Worker _worker;

    // The work that no applier has taken. Under the gate. With _isLong, only the apply thread may take it.
    private readonly Lock _gate = new();
    private List<LogEntry> _entries = [];
    private bool _hasAnswers;
    private bool _isLong;

    // Only the applier. The first _answered of the answers are given.
    private List<LogEntry> _taken = [];
    private readonly List<CommittedEntry> _items = [];
    private readonly List<Answer> _answers = [];
    private readonly List<Proposal> _proposals = [];
    private readonly List<ReadOnlyMemory<byte>> _payloads = [];
    private EngineState _state;
    private int _answered;

    // Shared between threads, without the gate.
    private bool _mustFreeReads;
    private volatile bool _isClosed;
    private volatile bool _isAbandoned;
    private ulong _appliedIndex;
    private ulong _lostIncarnation;
    private long _clockMs;
    private volatile ClockSteps _steps;
    private volatile IReadOnlyList<TermName> _names;

    /// <param name="applied">Gets the applied index, on the applier's thread. <see cref="TryRunHere(ReadOnlySpan{LogEntry})"/> does not call it.</param>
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
        NoteIfLost(state);
        _worker = new Worker(() => _isClosed || _isAbandoned || HasWork);
    }

    public ulong AppliedIndex => Volatile.Read(ref _appliedIndex);

    /// <summary>The incarnation of a start that this node's directory has forgotten, and that is not below the present one; 0: none is known.
    /// Every node takes the present start's writes for copies then, and skips them. Any thread.</summary>
    public ulong LostIncarnation => Volatile.Read(ref _lostIncarnation);

    /// <summary>The state's clock as of what is applied. Any thread.</summary>
    public long ClockMs => Volatile.Read(ref _clockMs);

    /// <summary>They include the step of an entry before that entry counts as applied. Any thread.</summary>
    public ClockSteps Steps => _steps;

    /// <summary>They include the name in an entry before that entry counts as applied. Any thread.</summary>
    public IReadOnlyList<TermName> Names => _names;

    /// <summary>Queues committed entries. Their payloads must not change until they are applied. Within a turn, which then calls
    /// <see cref="TryRunHere()"/> or <see cref="Wake"/>.</summary>
    public void HandOver(ReadOnlySpan<LogEntry> entries)
    {
        lock (_gate)
        {
            _entries.AddRange(entries);
        }
    }

    /// <summary>As <see cref="HandOver"/>, for proposals that can be answered without an entry: confirmed reads, and refused writes.</summary>
    public void HandOverAnswers()
    {
        lock (_gate)
        {
            _hasAnswers = true;
        }
    }

    /// <summary>After the next work that is handed over, the state machine gets <see cref="IReplicatedStateMachine.FreeReads"/>.</summary>
    public void RequestFreeReads() => Volatile.Write(ref _mustFreeReads, true);

    /// <summary>Wakes the apply thread, and reserves the queued work for it. Later turns cannot take that work back.</summary>
    public void Wake()
    {
        lock (_gate)
        {
            _isLong = true;
        }

        _worker.Wake();
    }

    /// <summary>Does the queued work on the caller's thread. At the end of a turn.</summary>
    /// <returns>False: another thread is the applier, the work is reserved for the apply thread, or there is none.</returns>
    public bool TryRunHere() => RunOnce(isApplyThread: false);

    /// <summary>Applies these entries at once, and answers the proposals that are ready. Within a turn. If the state machine may have to wait after
    /// an entry, the rest goes to the apply thread.</summary>
    /// <returns>False: earlier work is unfinished, so the caller must <see cref="HandOver"/> the entries.</returns>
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
            Process(isApplyThread: false);
        }

        _worker.EndAndWake();
        return isIdle;
    }

    /// <summary>Waits until the queued entries are applied, and then runs an action that replaces the state. The log's writer.</summary>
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
        NoteIfLost(state);
        GiveUpExecuted();
        HandOverAnswers();
        _worker.EndAndWake();
    }

    /// <summary>Entries or answers wait for an applier. Any thread.</summary>
    public bool HasWork
    {
        get
        {
            lock (_gate)
            {
                return _entries.Count > 0 || _hasAnswers;
            }
        }
    }

    /// <summary>The apply thread's loop. It returns when all is applied after <see cref="Close"/>, or at once after <see cref="Abandon"/>.</summary>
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

    /// <summary>One round of the apply thread. The simulation, which has no threads, calls it as a step.</summary>
    /// <returns>False: no work waits, or another thread is the applier.</returns>
    public bool RunOnce() => RunOnce(isApplyThread: true);

    private bool RunOnce(bool isApplyThread)
    {
        if (!_worker.TryBegin())
        {
            return false;
        }

        if (!TryTake(isApplyThread))
        {
            _worker.EndAndWake();
            return false;
        }

        var any = _taken.Count > 0;
        Process(isApplyThread);
        _worker.EndAndWake();
        if (any)
        {
            _applied(AppliedIndex);
        }

        return true;
    }

    private bool TryTake(bool isApplyThread)
    {
        lock (_gate)
        {
            if (_isAbandoned || (_entries.Count == 0 && !_hasAnswers) || (_isLong && !isApplyThread))
            {
                return false;
            }

            (_entries, _taken) = (_taken, _entries);
            _isLong = _hasAnswers = false;
            return true;
        }
    }

    /// <summary>Makes the caller the applier, if no entry waits.</summary>
    private bool TryBeginIdle()
    {
        if (_isAbandoned)
        {
            // A plain return would let the log write its marker for a state that was never installed.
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
        _worker.WakeForFlag();
    }

    /// <summary>Stops at once, without answering anything more. Any thread.</summary>
    public void Abandon()
    {
        _isAbandoned = true;
        _worker.Abandon();
    }

    /// <summary>After <see cref="Abandon"/>, when nobody applies any more: the proposals that an exception has left without an answer.</summary>
    public List<Proposal> ListUnanswered() => _answers[_answered..].FindAll(static answer => !answer.IsInterim).ConvertAll(static answer => answer.Proposal);

    /// <summary>Looks at an executed part of this node. A lost start may have had the same incarnation, and so the same sequences.</summary>
    /// <param name="precedesOwnWrites">The part was in the log before this start gave a write to a leader.</param>
    /// <returns>True: the part is of such a start, or of a higher one.</returns>
    private bool NoteIfLost(ulong incarnation, bool precedesOwnWrites)
    {
        var isLost = incarnation > _incarnation || (incarnation == _incarnation && precedesOwnWrites);
        if (isLost)
        {
            Volatile.Write(ref _lostIncarnation, incarnation);
        }

        return isLost;
    }

    private void NoteIfLost(EngineState state) => _ = NoteIfLost(state.IncarnationOf(_node), _pending.FirstGivenTerm == ulong.MaxValue);

    /// <summary>Proposals inside an installed state were executed elsewhere, so they have no results here.</summary>
    private void GiveUpExecuted() => _pending.GiveUpThrough(_state.Executed(_node, _incarnation), _answers);

    /// <summary>Applies the taken entries one by one. Even a short entry can fill the write buffer, for example with a COPY, so the next one may have to
    /// wait for a flush. A turn must not wait, and gives the rest to the apply thread.</summary>
    private void Process(bool isApplyThread)
    {
        var (done, warm) = (0, 0);
        while (done < _taken.Count && (isApplyThread || done == 0 || !_machine.ApplyMayWait))
        {
            if (isApplyThread && done > 0 && _machine.ApplyMayWait)
            {
                // Report the progress before the wait: reads depend on it, and so does a follower's room for more entries.
                ServeReady();
                _applied(AppliedIndex);
            }

            if (isApplyThread && done >= warm && _machine.IsCold)
            {
                warm = WarmFrom(done);
            }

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
        _pending.TakeOutlived(entry.Id.Term, _answers);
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
                    _items.Add(new CommittedEntry(entry.Id, EntryKind.Normal, part.Payload, TakeOwn(part, entry.Id, stamp), stamp) { Part = number, Origin = part.Origin });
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
    /// Finds the proposal that waits for this part, if the part is this node's, and first settles all of this node's earlier proposals.
    /// Earlier reads run right before the part. That is linearizable, because each write that was acknowledged when they came is in an earlier
    /// entry. Earlier writes that the log lacks are superseded: every node would skip them from now on, by their sequence.
    /// </summary>
    private Proposal? TakeOwn(in EntryPart part, EntryId id, EntryStamp stamp)
    {
        if (part.Origin != _node || NoteIfLost(part.Incarnation, id.Term < _pending.FirstGivenTerm) || part.Incarnation != _incarnation)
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
            if (answer.IsInterim)
            {
                answer.Proposal.OnDoubt(answer.Outcome);
            }
            else
            {
                answer.Proposal.Complete(answer.Outcome);
            }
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
