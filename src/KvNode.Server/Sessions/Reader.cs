using System.Diagnostics;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>How one client sees the store: its read level, its views, and the clock by which its keys expire.</summary>
/// <remarks>Only an entry of the log moves the state's clock. A read that finds a key whose time has come is old: it runs again behind such an
/// entry.</remarks>
internal sealed class Reader(SessionServices services, ClientConnection connection)
{
    // The leader, whose disk is full, has just said so to the command that runs.
    private bool _isClockRefused;

    // The wait for a round, and the loop's rounds. Made when they are first needed.
    private Readiness? _roundEnded;
    private ReadRounds? _rounds;

    // A batch would copy each read of a long pipeline, parse it again, and look up its keys twice if any key has a TTL.
    private bool _pipelinesReads;
    private bool _hasEverMixed;

    public SharedBarrier Shared { get; } = new(connection.Replies, services.Options.ReadLevel);

    /// <summary>The outcome of the loop's round for which the received commands have waited; null: there was none. The session clears it
    /// before it takes more bytes, or waits for anything else.</summary>
    public ProposalOutcome? Round { get; set; }

    /// <summary>The client's last pipeline had reads and writes. A round would only delay such writes, and the reads behind them ride in their batch anyway.</summary>
    public bool MixesWrites { get; set; }

    /// <summary>A read that needs a barrier waits for <see cref="WhenRoundEndsAsync"/>. False: it rides in a batch, which costs a single loop
    /// less for a few reads: that loop applies the batch itself, and touches each session only once more.</summary>
    /// <param name="mayRide">False: a round is cheaper for this read with one loop too.</param>
    public bool WaitsForRounds(bool mayRide) => connection.Socket is not null && (!mayRide || ((services.Options.Loops > 1 || _pipelinesReads) && !MixesWrites));

    /// <summary>The client has said READONLY.</summary>
    public bool IsReadOnly { get; set; }

    // Proxies of a Redis Cluster send READONLY to masters too, where Redis ignores it. They take a leader that is cut off for the master
    // until they learn of the next one.
    public ReadLevel Level =>
        IsReadOnly && !(services.Node.IsClusterMode && services.Engine.IsLastLeader) ? ReadLevel.Local : services.Options.ReadLevel;

    /// <summary>This node's state is new enough for the client without a read barrier.</summary>
    public bool CanReadLocally => Round is { Status: ProposalStatus.Committed } || NeedsNoBarrier(Level);

    /// <summary>No entry can move the state's clock for this client: a full disk takes none, or there is no leader and its reads need none. So
    /// its views show no key whose time has come. An entry must move it while one can: a renewal that is not applied here yet comes before it.</summary>
    public bool HasOwnClock => _isClockRefused || (Level == ReadLevel.Local ? !services.Engine.CanMoveClock : services.Engine.WriteRefusal is not null);

    /// <summary>An entry that moves the clock would take other commands with it when it is refused.</summary>
    public bool MovesClockAlone => HasOwnClock || services.Proposer.ExpectsRefusal;

    /// <summary>A pass with reads has ended. The client's next pipeline is likely to be alike.</summary>
    public void NotePipeline(int commands, bool hasWrites)
    {
        MixesWrites = hasWrites;
        _hasEverMixed |= hasWrites;
        _pipelinesReads = commands >= Limits.RoundPipelineCommandsMin && !_hasEverMixed;
    }

    public StoreReadView OpenView()
    {
        var view = services.Store.OpenView();
        view.Database = connection.Info.Database;
        if (HasOwnClock)
        {
            view.ShowTime(services.Engine.TimeMs);
        }

        return view;
    }

    /// <summary>A key that was found in the view has expired since.</summary>
    public bool IsOld(StoreReadView view) => view.EarliestExpiryMs != long.MaxValue && view.EarliestExpiryMs <= services.Engine.TimeMs;

    /// <summary>For a read that cannot run again: it may find a key that has expired, so the clock must move before it.</summary>
    public bool MayBeOld(PendingCommand command)
    {
        using var view = OpenView();
        return DueReads.MayFind(command.Spec, command.Args, view, services.Engine.TimeMs);
    }

    /// <summary>The read barrier of all clients of this one's loop. The caller goes on there, and <see cref="Round"/> has the outcome.</summary>
    public ValueTask WhenRoundEndsAsync()
    {
        connection.Timer.NoteRound();
        _roundEnded ??= new Readiness();
        (_rounds ??= RoundsOf(connection.Socket!.Loop)).Join(this);
        return _roundEnded.WaitAsync(CancellationToken.None);
    }

    /// <summary>For <see cref="ReadRounds"/>.</summary>
    public void EndRound(ProposalOutcome outcome, long committedAt)
    {
        Round = outcome;
        if (outcome.Status == ProposalStatus.Committed)
        {
            Shared.NotePassed(Shared.Epoch);
            connection.Timer.NoteRoundCommitted(committedAt);
        }

        _roundEnded!.Set();
    }

    /// <summary>The read barrier, whose time counts for the command.</summary>
    public async ValueTask<ReadBarrier> BarrierAsync(ReadLevel level)
    {
        var began = Stopwatch.GetTimestamp();
        var epoch = Shared.Epoch;
        var barrier = HasPassed(level)
            ? new ReadBarrier(new ProposalOutcome(ProposalStatus.Committed), services.Store.AppliedIndex)
            : await services.Engine.ReadBarrierAsync(level);
        connection.Timer.EndBarrier(began, barrier.CommittedAt);
        if (barrier.Ok && level != ReadLevel.Local)
        {
            Shared.NotePassed(epoch, level);
            connection.Login.ConfirmIfValid();
        }

        return barrier;
    }

    /// <inheritdoc cref="IConsensusEngine.TryCatchUpAsync"/>
    public async ValueTask<bool> TryCatchUpAsync(ReadLevel level)
    {
        var epoch = Shared.Epoch;
        if (!Shared.Covers(level) && !await services.Engine.TryCatchUpAsync(level))
        {
            return false;
        }

        Shared.NotePassed(epoch, level);
        return true;
    }

    /// <summary>For an admitted command that has waited: the entries since then may have taken its right away.</summary>
    /// <returns>False after the reply says so.</returns>
    public bool IsStillPermitted(CommandSpec spec, CommandArgs args, RespWriter reply) =>
        connection.Login.UsersRevision == services.Executor.State.Users.Revision
        || services.Executor.Rights.Admits(connection.Login, spec, args, connection.Info.Database, reply);

    /// <summary>Waits until this node has the writes that a read of this level must see.</summary>
    /// <returns>False after the reply says why it cannot get them, or that they forbid the command.</returns>
    public async ValueTask<bool> TryPassBarrierAsync(ReadLevel level, PendingCommand command, RespWriter reply) =>
        MayRunAfter((await BarrierAsync(level)).Outcome, command, reply);

    /// <summary>Judges a command by the outcome of its read barrier.</summary>
    /// <inheritdoc cref="TryPassBarrierAsync" path="/returns"/>
    public bool MayRunAfter(ProposalOutcome barrier, PendingCommand command, RespWriter reply)
    {
        if (barrier.Status != ProposalStatus.Committed)
        {
            services.Proposer.Failures.Answer(reply, barrier, command.Spec, command.Args);
            connection.SendAwayAfter(barrier, command.Spec);
            return false;
        }

        return IsStillPermitted(command.Spec, command.Args, reply);
    }

    /// <summary>Reads, and reads again after an entry has moved the clock if it has found an expired key.</summary>
    /// <param name="read">May run several times. It has no effect but on the reply.</param>
    /// <param name="accept">Runs once, after the read that counts, with its view and on its thread.</param>
    /// <param name="isSlow">It needs a thread that keeps nobody waiting.</param>
    /// <returns>Null: the command is answered. Otherwise the read needs a later state, and the reply is empty.</returns>
    public async ValueTask<ReadNotReadyException?> ReadAsync(
        Action<StoreReadView> read, Action<StoreReadView>? accept, RespWriter reply, bool isSlow, SlowQueue first = SlowQueue.Short)
    {
        var result = await AttemptAsync(clock: this);
        if (result.Outcome == ReadOutcome.Expired && await TryMoveClockAsync(reply))
        {
            result = await AttemptAsync(clock: null);
        }

        return result.Cause as ReadNotReadyException;

        ValueTask<AttemptResult> AttemptAsync(Reader? clock) =>
            isSlow ? connection.ReadAsync(() => Attempt(read, accept, reply, clock), reply, first) : new(Attempt(read, accept, reply, clock));
    }

    /// <summary>The same, and sends the reply from the thread that has made it, because it may be long.</summary>
    public ValueTask<ReadNotReadyException?> ReadAndSendAsync(Action<StoreReadView> read, RespWriter reply, bool isSlow, SlowQueue first = SlowQueue.Short)
    {
        return ReadAsync(read, Send, reply, isSlow, first);

        void Send(StoreReadView view)
        {
            connection.Replies.Stream(reply.Written);
            reply.Reset();
        }
    }

    /// <summary>A key has expired, and the state's clock is not there yet: an entry moves it.</summary>
    /// <returns>False after the reply says why there is no such entry.</returns>
    public async ValueTask<bool> TryMoveClockAsync(RespWriter reply)
    {
        if (HasOwnClock)
        {
            return true;
        }

        var began = Stopwatch.GetTimestamp();
        var inner = new InnerReply(services, connection, this);
        services.Proposer.MoveClock(inner);
        var moved = await inner.WaitAsync();
        connection.Timer.EndBarrier(began);

        // If this node's own disk is full, another node may have renewed the key, and this one does not know it.
        _isClockRefused = moved.AsSpan().StartsWith("-MISCONF"u8) && services.Engine.CanMoveClock;
        if (moved[0] != (byte)'-' || HasOwnClock)
        {
            return true;
        }

        reply.Raw(moved);
        return false;
    }

    /// <summary>A leader's refusal to move the clock holds for one command.</summary>
    public void EndCommand() => _isClockRefused = false;

    /// <summary>The node or an earlier command of the same input has made sure that the state is new enough.</summary>
    public bool NeedsNoBarrier(ReadLevel level) => services.Engine.CanReadLocally(level) || HasPassed(level);

    // A follower that redirects catches up for AUTH, and must still redirect the GET behind it.
    private bool HasPassed(ReadLevel level) => Shared.Covers(level) && !services.Engine.Redirects;

    private ReadRounds RoundsOf(SocketLoop loop) =>
        LazyInitializer.EnsureInitialized(ref services.Rounds[loop.Index], () => new ReadRounds(services.Engine, loop));

    private AttemptResult Attempt(Action<StoreReadView> run, Action<StoreReadView>? accept, RespWriter reply, Reader? clock)
    {
        using var view = OpenView();
        var read = new DeferredRead(run);
        var result = ReadAttempt.Run(ref read, view, reply, clock);
        if (result.Outcome == ReadOutcome.Done)
        {
            using var uninterrupted = ReadQuota.Enter(null);
            accept?.Invoke(view);
            return result;
        }

        if (result.Outcome == ReadOutcome.Damaged)
        {
            reply.Error(DamageReply.Unnamed);
            return result;
        }

        Invariant.Check(result.Outcome != ReadOutcome.Cold, "the view of a deferred read waits for the disk");
        if (result.Outcome == ReadOutcome.TooLong)
        {
            // No other place allows a longer reply.
            connection.CutOff(result.Cause!.Message);
        }

        // A read that waits keeps no large buffer.
        reply.Reset();
        return result;
    }

    private readonly struct DeferredRead(Action<StoreReadView> run) : IRead
    {
        public void Run(StoreReadView view, RespWriter reply) => run(view);
    }
}
