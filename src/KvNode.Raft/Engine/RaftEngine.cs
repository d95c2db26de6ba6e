using KvNode.Native;
using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Snapshots;
using KvNode.Raft.Transport;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>
/// Raft as real threads: one for the core, one for the log, one for the state machine; see the README for the way of a write.
/// </summary>
/// <remarks>
/// A failed sync, a failed write other than "disk full", an exception out of the state machine and a broken invariant are
/// fatal: the callback is called once, and nothing is acknowledged any more. The engine of a guest then ends its threads and all waits.
/// </remarks>
public sealed partial class RaftEngine : IConsensusEngine, IPeerNotes
{
    private readonly RaftOptions _options;
    private readonly ISnapshotStore _snapshots;
    private readonly Action<Exception> _fatal;
    private readonly Func<PeerIdentity, IPeerTransport> _connect;
    private readonly EngineDisks? _disks;
    private readonly NodeScope _scope = NodeScope.Current;
    private readonly Mailbox _mailbox;
    private readonly HostQuestions _questions = new();
    private readonly PendingProposals _pending = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly SemaphoreSlim _admin = new(1);
    private readonly CancellationTokenSource _ending = new();

    // Outlives its source: what waits for the end may look at it after that.
    private readonly CancellationToken _end;
    private Task _keeping = Task.CompletedTask;
    private IReplicatedStateMachine? _machine;
    private NodeIdentity? _identity;
    private WriteAheadLog? _log;
    private OldLog? _oldLog;
    private PersistStage? _persist;
    private ApplyStage? _apply;
    private RaftDriver? _driver;
    private CoreMailbox? _core;
    private IPeerTransport? _links;
    private SnapshotTransfers? _transfers;
    private Joiner? _joiner;
    private Seats? _seats;
    private bool _isNewcomer;
    private volatile bool _stopping;
    private int _failed;
    private int _disposed;
    private long _proposals;

    /// <param name="security">How peers prove that they belong.</param>
    /// <param name="notice">News of the connections between nodes, for the log. Any thread.</param>
    /// <param name="fatal">Told why the engine cannot go on; must end the process, or fail the <see cref="NodeScope"/>. Any thread; called once.</param>
    public RaftEngine(
        RaftOptions options,
        ISnapshotStore snapshots,
        TransportSecurity security,
        Action<PeerNotice> notice,
        Action<Exception> fatal)
        : this(
            options with { Security = security },
            snapshots,
            identity => new PeerTransport(new TransportOptions
            {
                Identity = identity,
                Security = security,
                Notice = notice,
                Compression = options.Compression,
                IsInOtherZone = options.IsInOtherZone,
                PingTime = new ThreadTime("pings"),
            }),
            fatal,
            disks: null)
    {
    }

    /// <param name="connect">Makes the way to the other members.</param>
    /// <param name="disks">Null: the directories of the options.</param>
    internal RaftEngine(
        RaftOptions options,
        ISnapshotStore snapshots,
        Func<PeerIdentity, IPeerTransport> connect,
        Action<Exception> fatal,
        EngineDisks? disks)
    {
        _disks = disks;
        _options = options;
        _snapshots = snapshots;
        _connect = connect;
        _fatal = fatal;
        _end = _ending.Token;
        _turnsAfterPass = SeeToTurnAfterPass;
        _isStopping = () => _stopping;
        _mailbox = new Mailbox(WakeForTurn);
        _turns = new Worker(() => _stopping || _mailbox.HasWork(_wantsProposals()));

        // The first turn is the raft thread's.
        _ = _turns.TryBegin();
    }

    /// <summary>Raised off the hot path.</summary>
    public event Action<LeaderChange>? LeaderChanged;

    /// <summary>Raised on the thread pool, when <see cref="Status"/> shows another configuration.</summary>
    public event Action? MembersChanged;

    /// <summary>Describes the torn end that the start cut off the log; null if there was none. Nothing acknowledged is
    /// lost by it at the durability the log was written with.</summary>
    public string? TornTail => _log?.Image.TornTail;

    /// <summary>Takes connections of other nodes; there once the engine has recovered.</summary>
    public IPeerAcceptor? Acceptor => _links as IPeerAcceptor;

    /// <summary>Hears what other nodes' hosts tell. Set before the start.</summary>
    public IPeerNotesReader? NotesReader { get; set; }

    bool IPeerNotes.Send(ulong node, ReadOnlySpan<byte> note)
    {
        Invariant.Check(note.Length <= IPeerNotes.BytesMax);
        if (_links?.SendNote(node, new NoteTag(NoteKind.News), note) != true)
        {
            return false;
        }

        _links.Flush();
        return true;
    }

    bool IPeerNotes.IsConnected(ulong node) => _links?.IsConnected(node) == true;

    /// <summary>Recovers the log, replays what the machine has not applied, then starts serving. Called once.</summary>
    /// <exception cref="LogCorruptException">The log is damaged in a way that may have lost acknowledged entries.</exception>
    public ValueTask StartAsync(IReplicatedStateMachine machine, CancellationToken cancellationToken)
    {
        Invariant.Check(_machine is null);
        _machine = machine;
        NodeWork.NewThread("raft", () => Run(machine, cancellationToken), ThreadStacks.ApplyingBytes).Start();
        return new ValueTask(_started.Task);
    }

    /// <inheritdoc/>
    public void Propose(Proposal proposal)
    {
        _ = Interlocked.Increment(ref _proposals);
        // After a fatal error the program answers nothing: it is about to end.
        if (!_mailbox.TryPropose(proposal) && (Volatile.Read(ref _failed) == 0 || _scope.IsGuest))
        {
            // Not on the caller's stack: it may hold what Complete needs.
            NodeWork.Queue(
                static proposal =>
                {
                    _ = proposal.Seal();
                    proposal.Complete(new ProposalOutcome(ProposalStatus.Dropped, Reason: "the node is shutting down"));
                },
                proposal);
        }
    }

    /// <summary>
    /// Makes every entry up to <paramref name="index"/> durable in this node's log, at once when it already is. The
    /// state machine calls it before it makes applied state durable, so that the store is never ahead of the log.
    /// Blocks the caller. Not for the engine's own threads.
    /// </summary>
    public void EnsureLogDurable(ulong index)
    {
        try
        {
            Volatile.Read(ref _log)?.EnsureDurable(index);
        }
        catch (SyncFailedException e)
        {
            Fail(e);
            throw;
        }
    }

    /// <summary>Stops answering at once and reports the cause to the owner: the engine, or something beside it (the store),
    /// cannot go on. Any thread.</summary>
    public void Fail(Exception e)
    {
        if (_scope.IsGuest)
        {
            // First, so that no client hears of the waits that end now.
            _scope.Fail(e);
        }

        _stopping = true;
        var first = Interlocked.Exchange(ref _failed, 1) == 0;
        _apply?.Abandon();
        _persist?.Abandon();
        _mailbox.Close();
        _turns.Abandon();
        if (first)
        {
            _fatal(e);
        }
    }

    /// <summary>Hands leadership over, completes what was proposed, syncs, closes. Later proposals are dropped.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 1)
        {
            return;
        }

        _mailbox.Close();
        if (_machine is not null)
        {
            await FinishAsync();
            _stopping = true;
            await _ending.CancelAsync();
            _mailbox.Post(static () => { });
            await _stopped.Task;
            await _keeping;
            if (Volatile.Read(ref _failed) == 0)
            {
                _seats?.Keeper.Close();
            }
        }

        await _admin.WaitAsync();
        _links?.Dispose();
        if (_transfers is not null)
        {
            await _transfers.DisposeAsync();
        }

        _log?.Dispose();
        _admin.Dispose();
        _ending.Dispose();
    }

    private void Run(IReplicatedStateMachine machine, CancellationToken cancellationToken)
    {
        try
        {
            if (TryStart(machine, cancellationToken))
            {
                Loop();
            }
        }
        catch (Exception e)
        {
            _isTurnOver = true;
            Fail(e);
        }

        try
        {
            if (_scope.IsGuest && Volatile.Read(ref _failed) != 0)
            {
                EndAfterFailure();
            }
        }
        finally
        {
            _stopped.SetResult();
        }
    }

    private bool TryStart(IReplicatedStateMachine machine, CancellationToken cancellationToken)
    {
        try
        {
            Recover(machine, cancellationToken);
            return true;
        }
        catch (Exception e)
        {
            _isTurnOver = true;
            _mailbox.Close();
            _apply?.Abandon();
            if (e is SyncFailedException)
            {
                Fail(e);
            }

            _started.SetException(e);
            return false;
        }
    }

    private void Recover(IReplicatedStateMachine machine, CancellationToken cancellationToken)
    {
        var data = _disks?.Data ?? FileDisk.OpenOrCreate(_options.DataDirectory);
        var log = OpenFiles(data, machine, out var identity);
        var state = EngineState.Decode(machine.EngineState.Span);
        var start = new NodeStart(identity.NodeId, identity.Incarnation, _options.Level);
        LevelTooLowException.ThrowIfBelow(state.Membership.Level, _options.Level);
        var apply = new ApplyStage(
            machine, _pending, state, machine.Durable.Index, start, index => _mailbox.Post(Event.Applied(index)));
        _apply = apply;
        if (log.Last.Index == 0 && machine.Durable.Index == 0 && identity.ClusterId == 0)
        {
            BeginCluster(log, identity);
        }

        EngineStart.Replay(log, machine.Durable, log.Commit, apply, cancellationToken);
        if (state.Membership.Voters.Count > 0 && identity.ClusterId == 0)
        {
            // The log begins a cluster. Its id comes last, so that a crash before it repeats nothing.
            identity.SetCluster(NodeIdentity.RandomId());
        }

        if (state.Membership.IsOnlyVoter(start.NodeId) && !EngineStart.HasConfiguration(log, apply.AppliedIndex))
        {
            // The only voter there is or is to be: what is on its disk is on the disks of a majority.
            EngineStart.Replay(log, EngineStart.At(log, apply.AppliedIndex), ulong.MaxValue, apply, cancellationToken);
        }

        if ((_options.Join is not null || _options.JoinList.Count > 1) && !machine.HasData
            && state.Membership.Addresses.Count == 1 && state.Membership.Contains(start.NodeId))
        {
            throw new UnusedClusterException(identity.ClusterId);
        }

        _isNewcomer = !state.Membership.Contains(start.NodeId);
        Build(machine, log, apply, start with { Level = _options.ReportedLevel(state.Membership.Level) }, state, new SeatFiles(data, identity));
    }

    private WriteAheadLog OpenFiles(IDisk data, IReplicatedStateMachine machine, out NodeIdentity identity)
    {
        var known = NodeIdentity.TryRead(data);
        CheckNotRemoved(known);
        Seats.CheckNotRefused(data, known);
        var disk = _disks?.Log ?? FileDisk.OpenOrCreate(WalFormat.Folder(_options.LogDirectory));
        var wal = _disks?.Wal ?? new WalOptions { SegmentBytes = _options.SegmentBytes };
        var log = EngineStart.OpenOwnLog(disk, wal, machine, known, _disks?.NewNodeId ?? _options.NewNodeId ?? NodeIdentity.RandomId());
        Volatile.Write(ref _log, log);
        identity = _identity = NodeIdentity.OpenOrCreate(data, log.LogId, (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        MendedDamage.Report(known, log.Image, Note);
        return log;
    }

    private void Build(
        IReplicatedStateMachine machine, WriteAheadLog log, ApplyStage apply, NodeStart start, EngineState state, SeatFiles seatFiles)
    {
        var identity = _identity!;
        _links = _connect(new PeerIdentity(identity.ClusterId, start.NodeId, start.Incarnation, _options.Address, start.Level) { LevelMin = _options.LevelMin });
        UpgradeCheck.Run(_options, _links, start.NodeId, state.Membership, _end);
        var core = new RaftCore(EngineOptions.OfCore(_options, start.NodeId), EngineStart.State(log, apply.AppliedIndex, state.Membership) with { IsBootstrapping = IsFounding });
        _core = new CoreMailbox(_mailbox, core);
        _persist = new PersistStage(log, PersistOptions.Of(_options, machine), OnPersisted);
        _oldLog = new OldLog(log, machine, apply, Note, Fail, _isStopping);
        _transfers = new SnapshotTransfers(
            _options.DataDirectory, machine, _core, apply, _links, DiskRoom.Of(_options.DataDirectory),
            Note, Fail, TimeProvider.System, () => _log!.FirstIndex);
        var seatHost = HostOfSeats(seatFiles, state.Membership);
        _seats = new Seats(_options, seatFiles, seatHost, core, () => apply.Names);

        // Before the driver, which names the peers: what comes from them waits in the mailbox.
        _links.Start(new Sink(this, _options.Access is { } access ? new CallerRules(_options, access, seatHost, _seats.Book, () => _joiner?.Inviter) : null));
        var driver = new RaftDriver(
            EngineOptions.OfDriver(_options),
            new DriverParts
            {
                Start = start,
                Core = core,
                Log = log,
                Machine = machine,
                Mailbox = _mailbox,
                Pending = _pending,
                Persist = _persist,
                Apply = apply,
                Links = _links,
                Fetcher = new LogFetcher(log, _oldLog, _mailbox, Fail),
                Snapshots = _transfers,
                Held = seatHost.Held,
                History = _seats.History,
                SharedPool = _scope.IsGuest ? _questions.Pool : null,
                Seat = _seats.Book,
                ClockMs = static () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(),
                Now = Now,
                Warn = text => Noted?.Invoke(true, text),
                Inform = text => Note(isWarning: false, text),
                LeaderChanged = OnLeader,
                MembersChanged = OnMembers,
            },
            Now());
        _transfers.Attach(driver.View, driver.Drain);
        _joiner = new Joiner(
            _options with { Level = start.Level }, identity, driver, _core, _links, new JoinerHost(Note, Fail, AnswerAsync, () => Stranded?.Invoke(), _seats.Book), _end);
        if (driver.IsAlone)
        {
            core.Campaign();
        }

        _turn = () => driver.Turn(Now());
        _turnHere = () => driver.Turn(Now(), LogWriter.Thread);
        _turnBeforeWrite = () => driver.Turn(Now(), LogWriter.Caller);
        _wantsProposals = () => driver.WantsProposals;
        _waitMilliseconds = WaitMilliseconds;
        _mustWrite = () => _stopping || _persist.HasWork;
        // Last: who sees it may use the rest.
        Volatile.Write(ref _driver, driver);
    }

    private SeatHost HostOfSeats(SeatFiles files, Membership atStart) => new()
    {
        Identity = _identity!,
        Links = _links!,
        Core = _core!,
        Held = files.ReadHeld(),
        Members = () => Volatile.Read(ref _driver)?.Membership ?? atStart,
        LacksLeader = () => Volatile.Read(ref _driver) is { View.Leader: 0 } driver && driver.Membership.Contains(_identity!.NodeId) && !IsRemoved && !IsFounding,
        Note = Note,
        Fail = Fail,
        End = _end,
    };

    private void Note(bool isWarning, string text) => Noted?.Invoke(isWarning, text);

    private void OnLeader(ulong term, ulong leader)
    {
        _seats!.Keeper.Wake();
        if (LeaderChanged is { } changed)
        {
            var address = AddressOf(leader);
            var change = new LeaderChange(term, address, IsSelf: leader == _identity!.NodeId);
            NodeWork.Queue(changed, change);
        }
    }

    /// <summary>A node that has got its first peer stores its seat now. After a crash without that file, it would have to claim the seat like a copy.</summary>
    private void OnMembers()
    {
        _seats!.Keeper.Wake();
        NodeWork.Queue(static engine => engine.MembersChanged?.Invoke(), this);
    }

    private string? AddressOf(ulong node) => _driver is { } driver ? _seats!.Book.AddressOf(node, driver.Membership) : null;

    /// <summary>A lease must also run out while the machine is suspended.</summary>
    private static long Now() => BootClock.Nanoseconds();
}

/// <summary>The disks of an engine that does not keep its files in directories.</summary>
internal sealed record EngineDisks(IDisk Log, IDisk Data, WalOptions Wal, ulong NewNodeId);
