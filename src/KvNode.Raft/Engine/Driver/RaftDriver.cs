using System.Buffers;
using System.Runtime.InteropServices;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>
/// Connects the core with the world. The core only decides, so somebody must turn events and proposals into its inputs, and its outputs into
/// writes, messages and work for the state machine. An Append from the leader, for example, becomes a write to the log, and its ack leaves only
/// when that write is durable. The driver does this in turns: its owner calls <see cref="Turn"/> again and again, a thread in a server and a
/// scheduler in a simulation. Each policy is a class of its own, and the driver fixes their order: see <see cref="Turn"/> and <see cref="Tick"/>.
/// </summary>
/// <remarks>One thread at a time. Time comes in as a monotonic number of nanoseconds; the driver has no clock of its own. The policies give
/// the core inputs, but only <see cref="Drain"/> takes its output, so no policy is called again in the middle of its work.</remarks>
internal sealed class RaftDriver
{
    private readonly DriverOptions _options;
    private readonly DriverParts _parts;
    private readonly RaftCore _core;
    private readonly Mailbox _mailbox;
    private readonly IPeerTransport _links;
    private readonly PersistStage _persist;
    private readonly EntryArena _arena = new();

    private readonly TurnTime _time;
    private readonly OwnCluster _cluster;
    private readonly ClusterTime _clock;
    private readonly ApplyScheduler _applier;
    private readonly LogRetention _retention;
    private readonly LeaderHandover _handover;
    private readonly MemberMemories _memories;
    private readonly MemberChanges _changes;
    private readonly EntryBuilder _entry;
    private readonly ReadRequests _reads;
    private readonly WriteRequests _writes;
    private readonly ProposalIntake _intake;
    private readonly LargeWrites _largeWrites;
    private readonly ProposalExpiry _expiry;
    private readonly ProposalSteps _steps;

    // Messages that may leave only when the persist with their sequence is done, and the highest sequence that is.
    private readonly Queue<(ulong Sequence, Message Message)> _held = new();
    private ulong _persisted;

    private List<Event> _events = new(64);
    private int _eventsLeft;
    private LogWriter _writer;
    private ulong _lastLeader;
    private ulong _lastTerm;
    private ulong _ledTerm;

    public RaftDriver(DriverOptions options, DriverParts parts, long now)
    {
        _options = options;
        _parts = parts;
        _core = parts.Core;
        _mailbox = parts.Mailbox;
        _links = parts.Links;
        _persist = parts.Persist;
        var machine = parts.Machine;
        var pending = parts.Pending;

        CatchUp = new CatchUp(options, parts.Inform, () => parts.Seat?.HasLostEntries == true);
        Lag = new LagWatch(options);
        Commits = new CommitWatch(options, pending);
        _time = new TurnTime(options, View, now);
        _cluster = new OwnCluster(_core, _links, parts.AddressOf, options.LevelMin);
        _clock = new ClusterTime(_core, _cluster, _time, View, _arena, _persist, parts.Apply, machine, parts.ClockMs, parts.Now, parts.Warn);
        _applier = new ApplyScheduler(options, parts.Apply, machine, _mailbox, pending);
        _retention = new LogRetention(options, _core, _cluster, _time, View, parts.Log, _arena, _persist, machine, _links, parts.Snapshots);
        _handover = new LeaderHandover(options, _core, _cluster, _time, _persist, machine, _links, parts.Warn, parts.Inform);
        _memories = new MemberMemories(_core.NodeId, options.Memory, _links);
        _changes = new MemberChanges(options, _core, _cluster, _time, Commits, _memories, parts.Start.Level);

        _entry = new EntryBuilder(options, _core, _cluster, _arena, machine, _links);
        _reads = new ReadRequests(options, _core, _time, pending, CatchUp, _applier);
        _writes = new WriteRequests(options, parts.Start, _core, _time, pending, Commits, _entry, _links, _applier);
        _intake = new ProposalIntake(options, _core, _cluster, _time, _mailbox, pending, _persist, machine, _entry, CatchUp, _reads, _writes);
        _largeWrites = new LargeWrites(options, parts.Start, _core, _cluster, _time, pending, _links, CatchUp, _intake);
        _expiry = new ProposalExpiry(options, _core, _cluster, _time, pending, _persist, Commits, Lag, _reads, _applier);
        _steps = new ProposalSteps(pending, parts.Start);
        Configure();

        // A member's start completes before its first turn, and the host then reads the end of the log.
        if (!IsAlone)
        {
            PublishView();
        }
    }

    /// <summary>The state that other threads may read.</summary>
    public DriverView View { get; } = new();

    public TimeSpan TickTime => _options.Tick;

    public CatchUp CatchUp { get; }

    public LagWatch Lag { get; }

    public CommitWatch Commits { get; }

    /// <summary>The configuration in force. Any thread.</summary>
    public Membership Membership => _cluster.Membership;

    /// <summary>This node is the whole cluster. Any thread.</summary>
    public bool IsAlone => _cluster.IsAlone;

    /// <inheritdoc cref="OwnCluster.WaitForLevel"/>
    public string? WaitForLevel => _cluster.WaitForLevel;

    /// <inheritdoc cref="IConsensusEngine.WriteMemory"/>
    public WriteMemory WriteMemory => _memories.Least;

    /// <inheritdoc cref="ApplyStage.LostIncarnation"/>
    public ulong LostIncarnation => _parts.Apply.LostIncarnation;

    /// <summary>Large proposals that have no place in the log yet. Any thread.</summary>
    public int AheadCount => _largeWrites.Count;

    /// <summary>Whether a proposal could be taken now: if not, arriving ones need no turn.</summary>
    public bool WantsProposals => _intake.MaySeal();

    /// <summary>Nothing waits for a tick.</summary>
    private bool IsQuiet => _persist.Refusal is null && _parts.Pending is { Count: 0, IsCommitLate: false } && _mailbox.ProposalCount == 0
        && !_changes.HasNewLevel && !_clock.HoldsWrites;

    /// <summary>Does everything that is there to be done now; never blocks but, in a cluster of one, on the log.</summary>
    public void Turn(long now, LogWriter writer = LogWriter.Turn)
    {
        _time.BeginTurn(now, hasLeader: _core.Leader != 0);
        _writer = writer;
        _core.SetClock(now);
        // Before the ticks: what arrived during a pause of this process is older than the pause's end.
        TakeEvents();
        if (_time.BeginTicks() is > 0 and var ticks)
        {
            TickCore(ticks);
            BeginLeadIfElected();
            Tick();
        }
        else if (_retention.HasRolled)
        {
            PublishPeers();
            _retention.Trim();
        }

        Drain();
        if (!CatchUp.IsDone && _core.Leader != 0)
        {
            CatchUp.Look(_core.Applied, _core.IsLeader, now);
            _reads.AskForGoal();
        }

        _intake.SealProposals();
        _largeWrites.OrderArrived();
        if (_core.IsLeader)
        {
            ProposeEntries();
        }
        else
        {
            _writes.Forward();
        }

        _reads.StartRound();
        Drain();
        _changes.FailIfDeposed();
        PublishView();
        _links.Flush();
        _applier.Run();
    }

    /// <summary>How long the next turn may wait when nothing happens, in milliseconds. An idle cluster of one only looks at its clock.</summary>
    /// <param name="isUnderWay">A turn is, and it may bring members.</param>
    public int WaitMilliseconds(long now, bool isUnderWay = false) =>
        !isUnderWay && IsAlone && _core.IsLeader && IsQuiet ? ClusterTime.ClockEntryIntervalMs : _time.MillisecondsToTick(now);

    /// <inheritdoc cref="IConsensusEngine.SinceAway"/>
    public TimeSpan SinceAway(long now) => _time.SinceAway(now);

    /// <summary>Raft thread, through <see cref="Mailbox.Post(Action)"/>. See <see cref="MemberChanges"/>.</summary>
    public void Change(ConfigurationChange change, TaskCompletionSource<AdminOutcome> done) => DrainIf(_changes.TryPropose(change, done));

    /// <inheritdoc cref="MemberChanges.PromoteWhenReady"/>
    /// <remarks>Raft thread.</remarks>
    public void PromoteWhenReady(ulong learner) => _changes.PromoteWhenReady(learner);

    /// <inheritdoc cref="LeaderHandover.TryTransferTo"/>
    /// <remarks>Raft thread.</remarks>
    public bool TransferTo(ulong? target, bool isChosen = false)
    {
        var hasBegun = _handover.TryTransferTo(target, isChosen);
        DrainIf(hasBegun);
        return hasBegun;
    }

    /// <inheritdoc cref="LogRetention.RetireAll"/>
    /// <remarks>Raft thread.</remarks>
    public int RetireAll(ulong indexMax = ulong.MaxValue) => _retention.RetireAll(indexMax);

    /// <summary>The cluster has removed this node. It talks with no member any more, and its proposals are answered at once. Raft thread.</summary>
    public void Exclude(string reason)
    {
        _cluster.Exclude(reason);
        _expiry.GiveUp(_time.Now, new ProposalOutcome(ProposalStatus.NoLeader, Reason: reason));
    }

    /// <summary>The node stops: answers the proposals that have no place in the log yet. Nobody else has the turn any more.</summary>
    public void DropAhead(ProposalOutcome outcome) => _largeWrites.Drop(outcome);

    /// <summary>Does what the core wants, until it wants nothing more. Raft thread; from outside after an input that came as an
    /// action and must be dealt with before the next one.</summary>
    public void Drain()
    {
        while (true)
        {
            BeginLeadIfElected();
            var ready = _core.TakeReady();
            _steps.Advance(_core.Durable, _core.Commit);
            if (ready.IsEmpty)
            {
                return;
            }

            // Before anything leaves: a peer that learns of a commit or may take over must not be ahead of this node's own reads,
            // and what is sent may leave at once.
            PublishView();
            GreetIfElected(ready);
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
                _reads.OnAnswer(read);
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

            // Alone, with nothing else to do here, a hop less.
            var applied = !ready.Committed.IsEmpty && _applier.Add(ready.Committed.Span, mayApplyAtOnce: IsAlone && _eventsLeft == 0);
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
                OnApplied(_applier.AppliedIndex);
            }
        }
    }

    /// <summary>Runs before a new leader ticks or sends anything, because both read its clock. A clock that has not begun tells a time near 0.
    /// This leader or the next one would go on from the time of the last entry, and take the idle time since then for a step of the clocks.</summary>
    private void BeginLeadIfElected()
    {
        if (_core.IsLeader && _ledTerm != _core.Term)
        {
            _ledTerm = _core.Term;
            _handover.OnElected();
            _clock.OnElected();
        }
    }

    /// <summary>The peers must know the name of the new term before its first entry.</summary>
    private void GreetIfElected(Ready ready)
    {
        if (ready.SoftStateChanged && _core.IsLeader)
        {
            _links.GreetAll();
        }
    }

    private void DrainIf(bool hasOutput)
    {
        if (hasOutput)
        {
            Drain();
        }
    }

    private void TickCore(long ticks)
    {
        // A cluster of one sleeps while it is idle, and its time must still follow its clock.
        if (_time.IsAfterPause && !IsAlone)
        {
            _time.SkipPause();
            _clock.SkipPause();
        }

        for (var i = 0L; i < ticks; i++)
        {
            _core.Tick();
            if (_largeWrites.Count > 0)
            {
                _core.ReportCongested();
            }

            _handover.MoveToBetterLeader();
        }

        _time.EndTicks(hasLeader: _core.Leader != 0);
    }

    /// <summary>The periodic work, once in each turn that has ticks.</summary>
    private void Tick()
    {
        PublishPeers();
        View.Pairs = _core.PairCounts;
        _clock.Correct();
        if (!_cluster.IsBelowLevelMin)
        {
            _clock.MoveIdleLog();
        }

        DrainIf(_changes.TryNoteLevel());
        DrainIf(_changes.TryNoteMemories());
        _reads.Retry();
        Lag.Tick(_core.Commit, _time.RunningNs);
        Commits.Tick(_core, View.Peers, Lag.HeardCommit, IsAlone, _time.RunningNs);
        if (_parts.Pending is { IsCommitLate: true, Writes: > 0 })
        {
            _applier.FreeReadsSoon();
        }

        _changes.FailIfStalled();
        _expiry.FailExpired();
        if (IsAlone)
        {
            ResumeAfterFullDisk();
        }
        else
        {
            DrainIf(_handover.WatchDisk());
        }

        _handover.WatchPort();
        if (_parts.SharedPool?.Tick(_options.Tick) == true)
        {
            _handover.OnPoolBlocked();
        }

        DrainIf(_changes.TryPromote(View.Peers));
        _retention.Trim();
        _writes.Retry();
    }

    /// <summary>A cluster of one has nobody to hand over to, so it tries its disk again.</summary>
    private void ResumeAfterFullDisk()
    {
        if (_persist.Refusal is not null)
        {
            _persist.TryResume();
        }

        if (_persist.Refusal is null && _core.IsLeader && _core.Log.Last.Term < _core.Term)
        {
            // The term's first entry was among what the full disk refused.
            _ = _core.Propose(EntryKind.Empty, default, out _);
        }
    }

    /// <summary>Leader: makes entries of the proposals that wait, for as long as the core takes them.</summary>
    private void ProposeEntries()
    {
        if (_cluster.IsBelowLevelMin)
        {
            return;
        }

        _clock.ProposeStep();
        while (!_clock.HoldsWrites && !_retention.HoldsWrites && _writes.TryGather())
        {
            var isTaken = _writes.TryPropose(_clock.Stamp(_memories.Least));
            Drain();
            if (!isTaken || !_core.IsLeader || !_writes.HasMore)
            {
                return;
            }
        }
    }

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

    private void Handle(ref Event item)
    {
        switch (item.Kind)
        {
            case EventKind.Message when _parts.History?.Accepts(item.Message, _time.RunningNs) != false:
                Receive(ref item);
                Release(ref item);
                break;
            case EventKind.Message:
                Release(ref item);
                break;
            case EventKind.Forward:
                _entry.AcceptForward(item);
                break;
            case EventKind.ForwardRefused when item.Incarnation == _parts.Start.Incarnation:
                _writes.OnRefused(item.Sequence, (ForwardRefusal)item.Reason, (string)item.State!);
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
                _memories.OnTold(item.Peer, new WriteMemory((uint)item.Index), Membership);
                break;
            case EventKind.Greeting:
                _parts.History?.OnGreeting(item.Peer, (Greeting)item.State!);
                break;
            case EventKind.Large:
                _largeWrites.Add((Proposal)item.State!, item.Payload);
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
        _clock.Hear(item.Message);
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
            if (_core.Log.BytesInMemory <= _retention.UnappliedBytesMax || item.Message.Entry.Index < _core.Log.Last.Index
                || _core.Applied == _core.Commit)
            {
                // The core keeps nothing of entries that begin behind the log's end. Room for them could be used again only when they
                // are applied, and with it all room after them.
                for (var i = 0; i < count && item.Message.Entry.Index <= _core.Log.Last.Index; i++)
                {
                    var payload = entries[i].Payload;
                    if (LargePayload.TryGet(payload, out var large))
                    {
                        _arena.Hold(large, entries[i].Id.Index);
                        continue;
                    }

                    var copy = _arena.Rent(payload.Length, entries[i].Id.Index);
                    payload.CopyTo(copy);
                    entries[i] = entries[i] with { Payload = copy };
                }

                _core.Step(item.Message);
            }
        }
        else
        {
            _core.Step(item.Message);
        }

        if (item.Message.From == _core.Leader)
        {
            _time.HearLeader();
            Lag.Hear(item.Message.Type is MessageType.Append or MessageType.Ping or MessageType.Pong ? item.Message.Commit : 0);
        }
    }

    private static void Release(ref Event message)
    {
        if (message.Rented is { } entries)
        {
            entries.AsSpan(0, message.Message.Entries.Length).Clear();
            ArrayPool<LogEntry>.Shared.Return(entries);
        }

        message.Buffer?.Release();
    }

    private void PublishPeers() => View.Peers = _core.IsLeader && !IsAlone ? _core.Peers : [];

    private void PublishView() => View.Publish(_core, _cluster.IsAloneAndCaughtUp);

    private void Send(in Message message)
    {
        var clockMs = _clock.ClockMsFor(message);
        _links.Send(HeldEntries.Tell(message, _core) with { ClockMs = clockMs, IsServing = _parts.Machine.HasClients });
    }

    /// <returns>The sequence, when it was written at once.</returns>
    private ulong Persist(in PersistRequest request)
    {
        if (request.Sequence == 0)
        {
            return 0;
        }

        _steps.OnLogged(request.Entries.Span);
        if (!IsAlone)
        {
            EntryPreview.Show(request.Entries.Span, _parts.Machine, _core.NodeId);
        }

        // A cluster of one waits for nobody but its disk, and what the disk refuses was never seen by anybody.
        if (IsAlone && _writer == LogWriter.Turn && _core.IsLeader && request.HardState is null && !request.Entries.IsEmpty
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

    /// <summary>The disk was full, and nobody has seen these entries: they are taken back and their proposals refused.</summary>
    private void Withdraw(in PersistRequest request, string refusal)
    {
        var firstIndex = request.Entries.Span[0].Id.Index;
        var firstWrite = _writes.FirstSequenceIn(request.Entries.Span);
        _core.Withdraw(firstIndex, request.Sequence);
        _clock.WithdrawStep(firstIndex);
        _changes.FailAll(refusal);
        _writes.Withdraw(firstWrite, refusal);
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

    private void OnApplied(ulong index)
    {
        if (index <= _core.Applied)
        {
            return;
        }

        _core.OnApplied(index);
        ConfigureIfChanged();
        _changes.OnApplied(index);
        if (IsAlone)
        {
            _retention.Trim();
        }
    }

    private void ConfigureIfChanged()
    {
        if (_cluster.IsOutdated)
        {
            Configure();
            _parts.MembersChanged();
        }
    }

    private void Configure()
    {
        var before = Membership;
        _memories.Update(_core.Membership);
        _cluster.Update();
        foreach (var member in Membership.Addresses.Keys)
        {
            // A new member may have been connected for long, and then it has none of the large payloads.
            if (!before.Contains(member))
            {
                _largeWrites.Resend(member);
            }
        }

        _changes.ForgetPromotions();
        if (Membership.Level > before.Level && before.Contains(_core.NodeId))
        {
            _parts.Inform($"the cluster level has risen from {before.Level} to {Membership.Level}, so releases of a lower level cannot run this cluster any more");
        }
    }

    private void OnConnected(ulong peer, int level)
    {
        _links.Greet(peer);
        _changes.OnConnected(peer, level);
        _memories.OnConnected(peer);
        // Messages on the earlier connection may be lost, and the peer may have lost entries too.
        _core.ReportConnected(peer);
        _core.Probe(peer);
#if PLANTED_BUGS
        if (Planted.Is(Bug.NeverSendsAgain))
        {
            return;
        }
#endif
        _largeWrites.Resend(peer);
        if (peer == _core.Leader)
        {
            ResendAll();
        }
        else if (_core.IsLeader)
        {
            // A refusal may be lost with the connection before, and the peer does not notice while its own way out is the same.
            _links.SendForwardRefused(peer, incarnation: 0, sequence: 0, (byte)ForwardRefusal.ForNow, text: null);
        }
    }

    private void OnSoftState()
    {
        var leader = _core.Leader;
        if (leader == _lastLeader && _core.Term == _lastTerm)
        {
            return;
        }

        if (leader != _lastLeader || leader != 0)
        {
            _parts.LeaderChanged(_core.Term, leader);
        }

        (_lastLeader, _lastTerm) = (leader, _core.Term);
        CatchUp.ForgetGoal();
        Lag.ForgetLeader();
        _reads.ForgetUncommittedIndexes();
        ResendAll();
    }

    /// <summary>Another leader, another term or another way: every proposal without an answer is given again, in order.</summary>
    private void ResendAll()
    {
        _entry.DropForwards();
        _writes.GiveAllAgain();
        _reads.AskAllAgain();
    }
}
