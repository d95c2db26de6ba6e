using System.Buffers;
using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Connects the core with the world: turns events and proposals into the core's inputs, and the core's outputs into
/// writes, messages and work for the state machine. One turn at a time; whoever owns the driver calls <see cref="Turn"/>
/// again and again: a thread in a server, a scheduler in a simulation.
/// </summary>
/// <remarks>One thread at a time. Time comes in as a monotonic number of nanoseconds; the driver has no clock of its own.</remarks>
internal sealed partial class RaftDriver
{
    // Linux's greatest.
    private const long ResendPauseMaxNs = 120_000_000_000;

    private readonly DriverOptions _options;
    private readonly DriverParts _parts;
    private readonly RaftCore _core;
    private readonly Mailbox _mailbox;
    private readonly IPeerTransport _links;
    private readonly PersistStage _persist;
    private readonly ApplyStage _apply;
    private readonly ProposalSteps _steps;
    private readonly MemberMemories _memories;
    private readonly EntryArena _arena = new();
    private readonly Queue<(ulong Sequence, Message Message)> _held = new();
    private readonly long _tickNs;
    private List<Event> _events = new(64);
    private int _eventsLeft;
    private long _now;
    private long _nextTick;
    private long _pausedNs;
    private bool _heardLeader;
    private ulong _persisted;
    private Membership _membership;
    private bool _alone;

    // The end of the log when this node became the whole cluster: up to there, those who left may have acknowledged.
    private ulong _aloneFrom;
    private ulong _lastLeader;
    private ulong _lastTerm;

    // The last turn that began with a leader. Each turn notes it first, so that a leader lost in the turn has just been there.
    private long _noLeaderSince;
    private LogWriter _writer;
    private bool _isApplyDue;
    private bool _isApplyLong;
    private long _applyBytes;

    public RaftDriver(DriverOptions options, DriverParts parts, long now)
    {
        _options = options;
        _parts = parts;
        _core = parts.Core;
        _mailbox = parts.Mailbox;
        _links = parts.Links;
        _persist = parts.Persist;
        _apply = parts.Apply;
        _steps = new ProposalSteps(parts.Pending, parts.Start);
        _memories = new MemberMemories(_core.NodeId, options.Memory, _links);
        _tickNs = (long)options.Tick.TotalNanoseconds;
        _now = now;
        _nextTick = now + _tickNs;
        _noLeaderSince = now;
        CatchUp = new CatchUp(options, parts.Inform);
        Lag = new LagWatch(options);
        Commits = new CommitWatch(options, parts.Pending);
        View.TickedAt = View.AwayAt = now;
        _levels[_core.NodeId] = parts.Start.Level;
        _membership = _core.Membership;
        Configure();
    }

    /// <summary>The configuration in force. Any thread.</summary>
    public Membership Membership => Volatile.Read(ref _membership);

    /// <inheritdoc cref="IConsensusEngine.WriteMemory"/>
    public WriteMemory WriteMemory => _memories.Least;

    /// <summary>Does everything that is there to be done now; never blocks but, in a cluster of one, on the log.</summary>
    public void Turn(long now, LogWriter writer = LogWriter.Turn)
    {
        _now = now;
        _noLeaderSince = _core.Leader != 0 ? now : _noLeaderSince;
        _writer = writer;
        _core.SetClock(now);
        // Before the ticks: what arrived during a pause of this process is older than the pause's end.
        TakeEvents();
        RunTicks();
        Drain();
        if (!CatchUp.IsDone && _core.Leader != 0)
        {
            CatchUp.Look(_core.Applied, IsLeader, now);
            _readsWaiting |= CatchUp.WantsGoal && _readRounds == 0;
        }

        SealProposals();
        OrderAhead();
        DispatchWrites();
        StartReads();
        Drain();
        Publish();
        _links.Flush();
        RunApply();
    }

    /// <summary>How long the next turn may wait when nothing happens, in milliseconds.</summary>
    /// <param name="isUnderWay">A turn is, and it may bring members.</param>
    public int WaitMilliseconds(long now, bool isUnderWay = false) => !isUnderWay && _alone && _core.Role == CoreRole.Leader && IsQuiet
        ? ClockEntryIntervalMs
        : (int)Math.Clamp((_nextTick - now + 999_999) / 1_000_000, 0, 1000);

    /// <summary>The state that other threads may read.</summary>
    public DriverView View { get; } = new();

    public CatchUp CatchUp { get; }

    public LagWatch Lag { get; }

    public CommitWatch Commits { get; }

    /// <summary>This node is the whole cluster. Any thread.</summary>
    public bool IsAlone => Volatile.Read(ref _alone);

    /// <summary>Whether a proposal could be taken now: if not, arriving ones need no turn.</summary>
    public bool WantsProposals => MaySeal();

    /// <summary>Nothing else waits for this thread.</summary>
    private bool IsIdle => _eventsLeft == 0 && !_mailbox.HasWork(wantsProposals: true);

    private bool IsQuiet => _persist.Refusal is null && _parts.Pending.Count == 0 && _mailbox.ProposalCount == 0 && !HasNewLevel && !_parts.Pending.IsCommitLate
        && !_clock.HoldsWrites;

    /// <summary>The configuration does not know yet which build this node runs.</summary>
    private bool HasNewLevel => _membership.Levels.TryGetValue(_core.NodeId, out var known) && known != _parts.Start.Level && _parts.Start.Level >= _membership.Level;

    private void TakeEvents()
    {
        _mailbox.TakeEvents(ref _events);
        _eventsLeft = _events.Count;
        foreach (ref var item in CollectionsMarshal.AsSpan(_events))
        {
            _eventsLeft--;
            Handle(ref item);
        }

        _events.Clear();
    }

    private void Send(in Message message)
    {
        var clockMs = IsLeader && TellsClusterTime(message) ? _clock.Read(_now) : _parts.ClockMs();
        _links.Send(HeldEntries.Tell(message, _core) with { ClockMs = clockMs, IsServing = _parts.Machine.HasClients });
    }

    private void Handle(ref Event item)
    {
        switch (item.Kind)
        {
            case EventKind.Message:
                Receive(ref item);
                break;
            case EventKind.Forward:
                AcceptForward(item);
                break;
            case EventKind.ForwardRefused when item.Incarnation == _parts.Start.Incarnation:
                OnForwardRefused(item.Sequence, item.Reason, (string)item.State!);
                break;
            case EventKind.ForwardRefused when item.Sequence == 0 && item.Peer == _core.Leader:
                ResendAll();
                break;
            case EventKind.ForwardRefused:
                // Said to an earlier start of this node, of a proposal that had the same number.
                break;
            case EventKind.Unreachable:
                _core.ReportUnreachable(item.Peer);
                break;
            case EventKind.Gone:
                _core.ReportGone(item.Peer);
                break;
            case EventKind.Connected:
                OnConnected(item.Peer, item.Level);
                break;
            case EventKind.Memory:
                _memories.OnTold(item.Peer, new WriteMemory((uint)item.Index), _membership);
                break;
            case EventKind.Large:
                AddAhead((Proposal)item.State!, item.Payload);
                break;
            case EventKind.PayloadHeld:
                // The turn looks at the proposals that wait for it.
                break;
            case EventKind.Persisted:
                OnPersisted(item.Sequence);
                break;
            case EventKind.Applied:
                OnApplied(item.Index);
                break;
            case EventKind.Fetched:
                _core.OnFetched(item.Peer, (LogEntry[])item.State!);
                break;
            default:
                ((Action)item.State!)();
                break;
        }
    }

    /// <summary>The frame's bytes are copied once, next to those of the other entries, and the frame is free again.</summary>
    private void Receive(ref Event item)
    {
        _parts.Held.Hear(item.Message);
        HearClock(item.Message);
        if (item.Message.Type == MessageType.ReadIndex && ReadQuestion.Of(item.Message).TrustsLease && _parts.Now is { } now)
        {
            // The lease must hold after the question came. The process may have been paused since this turn read the clock.
            _core.SetClock(now());
        }

        if (item.Rented is { } entries)
        {
            var count = item.Message.Entries.Length;
            // A log that cannot be applied must not grow without end: the leader sends again. But where nothing waits to be
            // applied, only more entries can bring the agreement that lets go of those that are there.
            if (_core.Log.BytesInMemory <= MemoryBytesMax || item.Message.Entry.Index < _core.Log.Last.Index
                || _core.Applied == _core.Commit)
            {
                // The core keeps nothing of entries that begin behind the log's end. Room for them could be used again only when they
                // are applied, and with it all room after them.
                for (var i = 0; i < count && item.Message.Entry.Index <= _core.Log.Last.Index; i++)
                {
                    var payload = entries[i].Payload;
                    if (LargePayload.TryGet(payload, out _))
                    {
                        continue;
                    }

                    var copy = _arena.Rent(payload.Length, entries[i].Id.Index);
                    payload.CopyTo(copy);
                    entries[i] = entries[i] with { Payload = copy };
                }

                _core.Step(item.Message);
            }

            entries.AsSpan(0, count).Clear();
            ArrayPool<LogEntry>.Shared.Return(entries);
        }
        else
        {
            _core.Step(item.Message);
        }

        if (item.Message.From == _core.Leader)
        {
            View.LastContact = _now;
            _heardLeader = true;
            Lag.Hear(item.Message.Type is MessageType.Append or MessageType.Ping or MessageType.Pong ? item.Message.Commit : 0);
        }

        item.Buffer?.Release();
    }

    private long MemoryBytesMax => 8 * _options.CacheBytesMax;

    /// <summary>The time without the pauses of this process, which say nothing about its disk or its port. Not for leases.</summary>
    private long RunningNs => _now - _pausedNs;

    private bool IsPause(long silence) => silence > _options.ElectionTimeout.TotalNanoseconds / 2;

    /// <inheritdoc cref="IConsensusEngine.SinceAway"/>
    public TimeSpan SinceAway(long now) => IsPause(now - View.TickedAt) ? TimeSpan.Zero
        : now > View.LateUntil ? TimeSpan.MaxValue
        : TimeSpan.FromMicroseconds((now - View.AwayAt) / 1000);

    /// <summary>Others may have gone on without this node until now.</summary>
    private void NoteAway()
    {
        // TCP sends again after pauses that double, so what was lost comes up to as much later as the absence lasted.
        var absence = Math.Min(_now - Math.Min(_nextTick, _noLeaderSince), ResendPauseMaxNs);
        View.AwayAt = _now;
        View.LateUntil = Math.Max(View.LateUntil, _now + absence + (long)(2 * _options.ElectionTimeout.TotalNanoseconds));
    }

    private void RunTicks()
    {
        if (_now < _nextTick)
        {
            _heardLeader = false;
            return;
        }

        // After a pause (of the process, of the machine) the others' messages of that time are still on their way in:
        // the pause counts as one tick, not as silence of the leader's. A leader that has just been heard and answered
        // is not silent either: it counts on all the time from then on.
        var missed = (_now - _nextTick) / _tickNs;
        var isPause = IsPause(_now - _nextTick);
        // A cluster of one sleeps while it is idle, and its time must still follow its clock.
        if (isPause && !_alone)
        {
            _pausedNs += _now - _nextTick;
            _clock.SkipPause(_now);
        }

        var ticks = isPause || _heardLeader ? 1 : missed + 1;
        _heardLeader = false;
        for (var i = 0L; i < ticks; i++)
        {
            _core.Tick();
            MoveToBetterLeader();
        }

        if (isPause || _core.Leader == 0)
        {
            NoteAway();
        }

        _nextTick += (missed + 1) * _tickNs;
        View.TickedAt = _now;
        View.Peers = IsLeader && !_alone ? _core.Peers : [];
        View.Pairs = _core.PairCounts;
        CorrectClock();
        MoveClock();
        NoteLevels();
        NoteMemories();
        RetryReads();
        Lag.Tick(_core.Commit, RunningNs);
        WatchCommits();
        FailExpired();
        WatchDisk();
        WatchPort();
        Promote();
        TrimLog();
        _retryForwards = true;
    }

    private void PublishView() => View.Publish(_core, _alone && _core.Applied >= _aloneFrom);

    /// <summary>Does what the core wants, until it wants nothing more. Raft thread; from outside after an input that came as an
    /// action and must be dealt with before the next one.</summary>
    public void Drain()
    {
        while (true)
        {
            var ready = _core.TakeReady();
            _steps.Advance(_core.Durable, _core.Commit);
            if (ready.IsEmpty)
            {
                return;
            }

            // Before anything leaves: a peer that learns of a commit or may take over must not be ahead of this node's own reads,
            // and what is sent may leave at once.
            PublishView();
            foreach (ref readonly var message in CollectionsMarshal.AsSpan(ready.Messages))
            {
                Send(message);
            }

            var written = Persist(ready.Persist);
            foreach (ref readonly var message in CollectionsMarshal.AsSpan(ready.MessagesAfterPersist))
            {
#if PLANTED_BUGS
                if (Planted.Is(Bug.VoteBeforeDurable))
                {
                    Send(message);
                    continue;
                }
#endif
                _held.Enqueue((ready.AfterPersistSequence, message));
            }

            foreach (ref readonly var read in CollectionsMarshal.AsSpan(ready.Reads))
            {
                OnReadState(read);
            }

            foreach (ref readonly var fetch in CollectionsMarshal.AsSpan(ready.Fetches))
            {
                _parts.Fetcher.Fetch(fetch);
            }

            foreach (var peer in ready.SnapshotsWanted)
            {
                _parts.Snapshots.Send(peer, _core.Term);
            }

            if (ready.SoftStateChanged)
            {
                OnSoftState();
            }

            var committed = ready.Committed;
            var applied = Apply(committed);
            if (written != 0)
            {
                OnPersisted(written);
            }
            else
            {
                ReleaseHeld();
            }

            if (applied)
            {
                OnApplied(_apply.AppliedIndex);
            }
        }
    }

    /// <returns>The sequence, when it was written at once.</returns>
    private ulong Persist(in PersistRequest request)
    {
        if (request.Sequence == 0)
        {
            return 0;
        }

        _steps.OnLogged(request.Entries.Span);
        if (!_alone)
        {
            EntryPreview.Show(request.Entries.Span, _parts.Machine, _core.NodeId);
        }

        // A cluster of one waits for nobody but its disk, and what the disk refuses was never seen by anybody.
        if (_alone && _writer == LogWriter.Turn && _core.Role == CoreRole.Leader && request.HardState is null && !request.Entries.IsEmpty
            && _persist.TryRunHere(request, out var refusal))
        {
            if (refusal is null)
            {
                return request.Sequence;
            }

            Withdraw(request, refusal);
            return 0;
        }

        _persist.Submit(
            request, request.Snapshot is null ? null : _parts.Snapshots.TakeInstall(), wakes: _writer != LogWriter.Caller);
        return 0;
    }

    private void OnPersisted(ulong sequence)
    {
        _persisted = Math.Max(_persisted, sequence);
        _core.OnPersisted(sequence);
        // A snapshot that was taken over brings its configuration.
        ConfigureIfChanged();
        ReleaseHeld();
    }

    private void ReleaseHeld()
    {
        while (_held.TryPeek(out var first) && first.Sequence <= _persisted)
        {
            Send(_held.Dequeue().Message);
        }
    }

    /// <returns>True when it was done at once.</returns>
    private bool Apply(ReadOnlyMemory<LogEntry> committed)
    {
        if (committed.IsEmpty)
        {
            return false;
        }

        foreach (ref readonly var entry in committed.Span)
        {
            EstimateApplyCost(entry);
        }

        // Alone, with nothing else to do here, a hop less.
        if (_alone && MayApplyHere && _apply.TryRunHere(committed.Span))
        {
            _applyBytes = 0;
            return true;
        }

        _apply.HandOver(committed.Span);
        _isApplyDue = true;
        return false;
    }

    /// <summary>Proposals have become ready that need no entry.</summary>
    private void AnswerSoon()
    {
        _apply.HandOverAnswers();
        _isApplyDue = true;
    }

    // Applying here spares a hop. Not while something else waits for the turn, and not when it would take long or wait for a
    // disk: the thread that has the turn may be the one that serves the clients.
    private bool MayApplyHere => _options.ApplyInline && !_isApplyLong && IsIdle && _parts.Pending.LongReads == 0
        && !_parts.Machine.ApplyMayWait;

    /// <summary>Applies entries after the messages to the others have left: on this thread if it is soon done, else on
    /// the applier's.</summary>
    private void RunApply()
    {
        if (!_isApplyDue)
        {
            return;
        }

        _isApplyDue = false;
        if (!MayApplyHere || !_apply.TryRunHere())
        {
            _apply.Wake();
        }

        _isApplyLong = false;
        _applyBytes = 0;
    }

    private void EstimateApplyCost(in LogEntry entry)
    {
        _applyBytes += entry.Payload.Length;
        _isApplyLong |= _applyBytes > _options.ApplyHereBytesMax;
        if (entry.Kind != EntryKind.Normal)
        {
            return;
        }

        var payload = entry.Payload;
        _ = EntryStamp.Read(ref payload);
        while (!_isApplyLong && EntryPart.TryRead(ref payload, out var part))
        {
            _isApplyLong = _parts.Machine.IsLong(part.Payload.Span);
        }
    }

    private void OnApplied(ulong index)
    {
        if (index <= _core.Applied)
        {
            return;
        }

        _core.OnApplied(index);
        ConfigureIfChanged();
        CompleteChanges(index);
        if (_alone)
        {
            TrimLog();
        }
    }

    private void ConfigureIfChanged()
    {
        if (!ReferenceEquals(_core.Membership, _membership))
        {
            Configure();
        }
    }

    private void Configure()
    {
        var wasAlone = _alone;
        var before = _membership.Addresses;
        _memories.Update(_core.Membership);
        Volatile.Write(ref _membership, _core.Membership);
        _alone = _membership.Voters.Count == 1 && _membership.Voters[0] == _core.NodeId && !_membership.IsJoint
            && _membership.Learners.Count == 0;
        _aloneFrom = _alone && !wasAlone ? _core.Log.Last.Index : _aloneFrom;
        if (_excluded is null)
        {
            _links.SetPeers(_membership.Addresses);
        }

        foreach (var member in _membership.Addresses.Keys)
        {
            // A new member may have been connected for long, and then it has none of them.
            if (!before.ContainsKey(member))
            {
                ResendAhead(member);
            }
        }

        ForgetPromotions();
    }

    private void OnConnected(ulong peer, int level)
    {
        _levels[peer] = level;
        _memories.OnConnected(peer, level);
        // Messages on the earlier connection may be lost, and the peer may have lost entries too.
        _core.ReportConnected(peer);
        _core.Probe(peer);
#if PLANTED_BUGS
        if (Planted.Is(Bug.NeverSendsAgain))
        {
            return;
        }
#endif
        ResendAhead(peer);
        if (peer == _core.Leader)
        {
            ResendAll();
        }
        else if (IsLeader)
        {
            // A refusal may be lost with the connection before, and the peer does not notice while its own way out is the same.
            _links.SendForwardRefused(peer, incarnation: 0, sequence: 0, RefusedNow, text: null);
        }
    }

    private void OnSoftState()
    {
        var leader = _core.Leader;
        if (leader == _lastLeader && _core.Term == _lastTerm)
        {
            return;
        }

        if (IsLeader)
        {
            _leaderSince = _now;
            BeginClock();
        }

        if (leader != _lastLeader || leader != 0)
        {
            _parts.LeaderChanged(_core.Term, leader);
        }

        (_lastLeader, _lastTerm) = (leader, _core.Term);
        CatchUp.ForgetGoal();
        Lag.ForgetLeader();
        ForgetUncommittedIndexes();
        ResendAll();
    }
}
