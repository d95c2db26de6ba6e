using System.Buffers;
using System.Diagnostics;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>The session's next step after a command, or after a pass.</summary>
internal enum Turn
{
    /// <summary>Go on with the next command. No pass ends so.</summary>
    Next,

    /// <summary>Everything received has been dealt with.</summary>
    NeedMore,

    /// <summary>The pending command is to be run when nothing is outstanding.</summary>
    Deferred,

    /// <summary>Too much is outstanding, or a command is held: no further command is read before all is answered.</summary>
    Full,

    /// <summary>The held command waits for its pages.</summary>
    Cold,

    /// <summary>The pass has taken long enough: others get their turn.</summary>
    Pause,

    /// <summary>The connection is to be closed once the replies are out.</summary>
    Close,
}

/// <summary>
/// One pass over the received bytes: runs reads and local commands at once, and from the first write on adds to the
/// proposer's batch, whose lock it then holds until the pass ends. It never waits.
/// </summary>
internal ref struct Dispatcher(Session session, ref ReadOnlySequence<byte> received)
{
    private const int TimedCommands = 16;

    // A stored key takes about so much more than the command that sets it.
    private const int StoredKeyBytes = 40;

    // A read that meets a cold page within a pass runs again on a thread that may wait. So nobody fetches these pages.
    [ThreadStatic]
    private static ColdPages? t_unwanted;

    private readonly ref ReadOnlySequence<byte> _received = ref received;
    private readonly Session _session = session;
    private readonly SessionServices _services = session.Services;
    private readonly ClientConnection _connection = session.Connection;
    private readonly ReplyQueue _replies = session.Connection.Replies;
    private readonly ClientState _client = session.Client;
    private readonly RespWriter _reply = session.Connection.BeginThreadReply(CommandLimits.PromptBytesMax, Limits.PromptItemsMax);

    // As it was before the pass opened a view.
    private readonly long _pendingVersion = session.Services.Proposer.Pending.Version;
    private StoreReadView? _view;

    // The store's state when the pass began to add: good enough for estimates, too old for answers.
    private StoreReadView? _estimates;
    private bool _adding;

    // A monitor sees the commands, the node holds up or refuses some, a BLMOVE waits, or the client does not want or caches replies.
    // Other clients do not pay for it: a pass asks once whether there is any of this.
    private bool _isSupervised;

    // The present command may need pages that are not in memory.
    private bool _mayBeCold;
    private long _beganMs;
    private int _commands;

    // The commands that were answered from the pass's view.
    private int _reads;

    // The keys of the commands up to this number have been fetched.
    private int _fetchedUntil;

    // Replies that the apply thread will make, before those in _reply, and that the queue does not know of yet.
    private int _owed;

    /// <summary>The command that has ended the pass with <see cref="Turn.Deferred"/>.</summary>
    public PendingCommand? Pending { get; private set; }

    // Looking at the clock for every command would cost as much as a fast command.
    private readonly bool IsOver => _commands % TimedCommands == TimedCommands - 1 && _connection.IsTurnOver;

    // No operation of the client is before the present command, so it may be answered here.
    private readonly bool Direct => !_adding && _replies.Outstanding == 0;

    public Turn Run()
    {
        _client.Info.LastActiveMs = _beganMs = Environment.TickCount64;
        _client.BeginPass();
        _isSupervised = !_client.WantsReplies || _client.IsTracking || _session.Gate.IsNodeRestricted || _services.Node.Monitors.Any
            || _services.Waiting.HasMoves;
        _services.Node.Monitors.ShowLate(_client.Info);
        if (_replies.Outstanding == 0)
        {
            _session.Sink.LongestWriteBytes = 0;
            _session.Sink.AddedBytes = _session.Sink.WrittenBytes = 0;
        }

        if (_session.Held.Reason != HoldReason.None && DispatchHeld() is not Turn.Next and var held)
        {
            return held;
        }

        var isCold = _services.Store.HasColdPages;
        var roomBytes = _services.Node.RoomBytes;
        var parser = _connection.Parser;
        var renames = _services.IsSentinelPort ? null : _services.Executor.State.ClientRenames;
        while (true)
        {
            if (IsOver)
            {
                return Turn.Pause;
            }

            if (_replies.Outstanding + _owed > Limits.OutstandingOperationsMax || _connection.IsOverloaded || _replies.KeptBytes > CommandLimits.ReplyChunkBytes
                || _session.Sink.WrittenBytes > roomBytes)
            {
                return Turn.Full;
            }

            var status = parser.TryRead(ref _received, out var args);
            if (status == ReadStatus.NeedMore)
            {
                return Turn.NeedMore;
            }

            _commands++;
            var turn = status != ReadStatus.Command ? RefuseBytes(status)
                : renames is not null && !renames.TryTranslate(ref args) ? RefuseGone(args)
                : isCold ? DispatchIfWarm(args)
                : _isSupervised ? DispatchSupervised(args) : Dispatch(args);
            if (turn == Turn.Next && _reply.Length > CommandLimits.ReplyChunkBytes)
            {
                turn = SendChunk();
            }

            if (turn != Turn.Next)
            {
                return turn;
            }
        }
    }

    /// <summary>Sends what was answered here and lets go of everything the pass held.</summary>
    public void End()
    {
        _view?.Dispose();
        _view = null;
        _estimates?.Dispose();
        _estimates = null;
        Settle();
        if (_adding)
        {
            EndAdding();
        }

        _client.EndPass();
        _connection.Timer.EndReads(_reads);
        if (_commands > 0)
        {
            Interlocked.Add(ref _services.Stats.CommandsProcessed, _commands);
            _client.Info.Commands += _commands;
            _services.Executor.EndStretch(Environment.TickCount64 - _beganMs);
        }
    }

    private Turn DispatchHeld()
    {
        var reason = _session.Held.Reason;
        var args = _session.Held.Release();
        return reason == HoldReason.ColdPages ? DispatchIfWarm(args) : DispatchSupervised(args, isBehindMoves: reason == HoldReason.Moves);
    }

    private Turn DispatchIfWarm(CommandArgs args)
    {
        var warmth = _client.IsLoggedIn && _services.Table.TryFindForClients(args, out var spec) && MayNeedPages(spec, args)
            && (_client.Login.IsUnrestricted || _client.Login.Rights.Check(spec, args, out _) == Denial.None)
            ? _session.ColdGate.Poll(spec, args, _received.FirstSpan, Estimates())
            : Warmth.Warm;
        if (warmth == Warmth.Cold)
        {
            _session.Held.Hold(args, HoldReason.ColdPages);
            return Turn.Cold;
        }

        _mayBeCold = warmth == Warmth.Unknown;
        var turn = _isSupervised ? DispatchSupervised(args) : Dispatch(args);
        _mayBeCold = false;
        return turn;
    }

    // A long command gets a thread of its own anyway. The estimate of a blind write looks at the old value if that may be long.
    private readonly bool MayNeedPages(CommandSpec spec, CommandArgs args) =>
        (spec.HasKeys || spec is ReadCommand) && spec.ArityFits(args.Count) && !CommandCost.IsLong(args)
        && (spec.IsBlind?.Invoke(args) != true || _services.Store.Size.CountsWrites || (_services.Store.HoldsLongValues && CommandCost.ReadsValues(spec, args)));

    private Turn DispatchSupervised(CommandArgs args, bool isBehindMoves = false)
    {
        if (_services.Table.TryFindForClients(args, out var spec) && !spec.ArityFits(args.Count))
        {
            // It is refused anyway.
            spec = null;
        }

        if (spec is not null && _session.Gate.IsPaused(spec, args))
        {
            _session.Held.Hold(args, HoldReason.Pause);
            return Turn.Full;
        }

        var replyAt = _reply.Length;
        if (spec is not null && !_session.Gate.AdmitsInNodeState(spec, args, _reply, hasOutstanding: !Direct))
        {
            return EndRefused(args[0], replyAt);
        }

        if (spec is not null && !isBehindMoves && _client.WantsReplies && _client.IsLoggedIn && _services.Waiting.HasMoves
            && _services.Waiting.MustFollowMoves(spec, args, _client.Info.Database, isCurrent: Direct && _session.Reader.CanReadLocally))
        {
            _session.Held.Hold(args, HoldReason.Moves);
            return Turn.Full;
        }

        var confirms = !_client.WantsReplies && spec is { IsForSubscribers: true } && spec.Flags.HasFlag(CommandFlags.PubSub);
        if (confirms)
        {
            if (_reply.Length > 0 || !Direct)
            {
                // The replies before this one are dropped first.
                _session.Held.Hold(args, HoldReason.Pause);
                return Turn.Full;
            }

            _client.UnmuteForConfirmation();
        }

        var skips = _client.BeginCommand();
        var turn = spec is not null && _services.Node.Monitors.WordsOf(spec, args) is { } words ? DispatchMonitored(spec, args, words) : Dispatch(args);
        var waits = skips || confirms || (_client.IsTracking && !Direct && spec is not null && MayRead(spec));
        return waits && turn is not (Turn.Deferred or Turn.Close) ? Turn.Full : turn;
    }

    /// <summary>A queued command is shown when it runs. The client's next command waits for a script or a transaction, so the lines keep
    /// their order.</summary>
    /// <param name="words">Made beforehand: the buffer that the arguments lie in may be gone after the command.</param>
    private Turn DispatchMonitored(CommandSpec spec, CommandArgs args, byte[] words)
    {
        var wasOpen = _client.Queued.IsOpen;
        var isScript = !wasOpen && spec.Acl.HasFlag(AclCategories.Scripting) && spec.KeyCountAt > 0;
        var isLate = isScript || (wasOpen && spec is TransactionCommand { Step: TransactionStep.Execute });
        _client.Info.Unshown = isLate ? new UnshownCommand(words, isScript) : null;
        var turn = Dispatch(args);
        if (_session.Held.Reason == HoldReason.CatchUp)
        {
            _client.Info.Unshown = null;
        }
        else if (!isLate && (spec is TransactionCommand || !wasOpen || !_client.Queued.IsOpen))
        {
            _services.Node.Monitors.Show(_client.Info, words);
        }

        return isLate && turn is not (Turn.Deferred or Turn.Close) ? Turn.Full : turn;
    }

    /// <summary>The apply thread may run reads of this command: the next one of a client that caches waits for them.</summary>
    private static bool MayRead(CommandSpec spec) => spec is not WriteCommand || spec.Acl.HasFlag(AclCategories.Scripting);

    private Turn Dispatch(CommandArgs args)
    {
        var replyAt = _reply.Length;
        var spec = _session.Gate.Admit(args, _reply);
        if (spec is null)
        {
            return EndRefused(args[0], replyAt);
        }

        _client.Info.LastCommand = spec.DisplayName;
        if (spec.ReachesUnnamedKeys && _session.Gate.MayMeetHandOver(spec))
        {
            return Defer(spec, args, isSlow: true);
        }

        if (Router.IsPlain(spec, args) && !_client.Queued.IsOpen)
        {
            if (spec is ReadCommand plain)
            {
                return Direct ? ReadNow(plain, args) : EnqueueRead(plain, args);
            }

            if (!_services.Store.HoldsLongValues)
            {
                return Write(spec, args, cost: default);
            }
        }

        return DispatchByRoute(spec, args);
    }

    private Turn DispatchByRoute(CommandSpec spec, CommandArgs args)
    {
        if (!_session.Gate.AdmitsDatabase(spec, args, _reply))
        {
            _client.Queued.Refuse();
            return Turn.Next;
        }

        var facts = new RouteFacts(
            IsInTransaction: _client.Queued.IsOpen,
            HasOutstanding: !Direct,
            HasManySubscriptions: _client.Info.Subscriptions is { Total: > CommandLimits.PromptArgumentsMax },
            HoldsLongValues: _services.Store.HoldsLongValues,
            AreSubscribersBehind: spec.Flags.HasFlag(CommandFlags.PubSub) && _services.Node.Channels.IsBehind);
        return Router.Of(spec, args, facts) switch
        {
            Route.TransactionStep => RunStep((TransactionCommand)spec, args),
            Route.Queue => Enqueue(spec, args),
            Route.Write => Write(spec, args, WriteCost.Of(spec, estimate: 0, untouched: 0)),
            Route.EstimatedWrite => WriteWithinCost(spec, args),
            Route.Script => RunScript(spec, args),
            Route.ReadForm => DispatchByRoute(ReadRowOf(spec), CommandReader.Parse(ReadForm.Rename(spec, args))),
            Route.Read => Read((ReadCommand)spec, args),
            Route.Local => RunLocal((LocalCommand)spec, args),
            Route.Alone => Defer(spec, args),
            Route.Slow => Defer(spec, args, isSlow: true),
            _ => throw new UnreachableException(),
        };
    }

    private readonly Turn RefuseBytes(ReadStatus status)
    {
        _client.Queued.Refuse();
        _reply.Error(_connection.Parser.Error);

        // After a protocol error nobody knows where the next command begins.
        return status == ReadStatus.ProtocolError ? Turn.Close : Turn.Next;
    }

    /// <summary><c>rename-command</c> has taken this name away.</summary>
    private readonly Turn RefuseGone(CommandArgs args)
    {
        var skips = _client.BeginCommand();
        RespError.UnknownCommand(_reply, args);
        _session.Transaction.Refuse();
        return skips ? Turn.Full : Turn.Next;
    }

    /// <param name="replyAt">Start of the error that the gate has written.</param>
    private readonly Turn EndRefused(ReadOnlySpan<byte> name, int replyAt)
    {
        if (_session.Held.Reason == HoldReason.CatchUp)
        {
            return Turn.Full;
        }

        if (Ascii.EqualsIgnoreCase(name, "POST"u8) || Ascii.EqualsIgnoreCase(name, "Host:"u8))
        {
            // A web page can make a browser send a request here, its body full of commands. As Redis does, the
            // connection ends before the body is read.
            _connection.CutOff("an HTTP request");
            return Turn.Close;
        }

        if (Ascii.EqualsIgnoreCase(name, "EXEC"u8))
        {
            _session.Transaction.RefuseExecute(_reply, replyAt);
        }
        else
        {
            _session.Transaction.Refuse();
        }

        return Turn.Next;
    }

    private Turn Defer(CommandSpec spec, CommandArgs args, bool isSlow = false)
    {
        Pending = new PendingCommand(spec, args.Raw.ToArray(), isSlow);
        return Turn.Deferred;
    }

    private Turn RunLocal(LocalCommand command, CommandArgs args)
    {
        var mark = _reply.Length;
        try
        {
            _session.Invoker.RunLocal(command, args, _reply);
        }
        catch (ReplyTooLargeException)
        {
            _reply.Truncate(mark);
            return Defer(command, args, isSlow: true);
        }

        return _connection.ClosesAfterReply ? Turn.Close
            : _connection.IsTurnOver ? Turn.Pause
            : Turn.Next;
    }

    // The bytes of a large one take a way of their own, on which it could pass the writes before it.
    private Turn Write(CommandSpec spec, CommandArgs args, in WriteCost cost) =>
        _services.Proposer.ExpectsRefusal || (args.Raw.Length >= CommandLimits.LargeCommandBytes && !Direct) ? Defer(spec, args) : Add(spec, args.Raw, cost);

    private Turn Add(CommandSpec spec, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        Owe();
        var sink = _session.Sink;
        sink.WrittenBytes += raw.Length + StoredKeyBytes;
        sink.LongestWriteBytes = Math.Max(sink.LongestWriteBytes, raw.Length);
        sink.AddedBytes += !cost.IsLong && (spec.Group.Values == GroupValues.Collections || spec.GrownLength is not null) ? raw.Length : 0;
        if (raw.Length < CommandLimits.LargeCommandBytes)
        {
            _services.Proposer.AddWrite(sink, raw, cost);
            return Turn.Next;
        }

        Settle();
        EndAdding();
        _services.Proposer.AddLargeWrite(sink, raw, cost);
        return Turn.Full;
    }

    /// <summary>A script that is known to read only needs no log entry.</summary>
    private Turn RunScript(CommandSpec spec, CommandArgs args)
    {
        var scripts = _services.Executor.State.Scripts;
        if (scripts.KnowsReaders && ScriptCommands.AsRead(spec, args, scripts, Estimates()) is { } read)
        {
            Pending = new PendingCommand(ReadRowOf(spec), read, isSlow: CommandCost.IsLong(args));
            return Turn.Deferred;
        }

        if (_replies.Outstanding + _owed >= Limits.UntriedScriptsMax && !CommandCost.IsLong(args) && ScriptCosts.TryBeginTrial(spec, args, Estimates()))
        {
            return Defer(spec, args);
        }

        if (!CommandCost.IsPlain(spec, args, _services.Store.HoldsLongValues))
        {
            return WriteWithinCost(spec, args);
        }

        var cost = BehindPending(WriteCost.Of(spec.Work is null ? 0 : ScriptCosts.Estimate(args), isLong: true), spec, args);
        return HasRoomFor(cost) ? WriteLogForm(spec, args, cost) : Defer(spec, args);
    }

    /// <summary>A write whose work its own length does not bound; one that costs too much for now waits by itself.</summary>
    private Turn WriteWithinCost(CommandSpec spec, CommandArgs args)
    {
        if ((CommandCost.ReadsValues(spec, args) || spec.Work is not null) && CommandCost.IsLong(args))
        {
            return Defer(spec, args, isSlow: true);
        }

        // The copied value may be one that the same pipeline has just written.
        var view = Estimates();
        var estimate = CommandCost.EstimateAtOnce(spec, args, view, _session.Gate.Level) + (spec.CopiesValue ? _session.Sink.LongestWriteBytes : 0);
        var cost = BehindPending(WriteCost.Of(spec, estimate, CommandCost.OfUntouched(spec, args, view)), spec, args)
            .WithCopies(CommandCost.CopiesKeys(spec) ? 1 : 0, _session.Sink.AddedBytes);
        return HasRoomFor(cost) ? WriteLogForm(spec, args, cost)
            : Defer(spec, args, isSlow: cost.Work > CommandLimits.CostInFlightMax && !spec.AppliesSlowly);
    }

    private readonly WriteCost BehindPending(in WriteCost cost, CommandSpec spec, CommandArgs args) =>
        cost.Behind(_services.Proposer.Pending.SizeFor(spec, args, _pendingVersion), spec);

    private readonly bool HasRoomFor(in WriteCost cost) => _services.Proposer.InFlight.HasRoomFor(cost.Work);

    /// <summary>Adds a write that may stand in the log otherwise than the client sent it.</summary>
    private Turn WriteLogForm(CommandSpec spec, CommandArgs args, in WriteCost cost)
    {
        if (_client.LogFormOf(spec, args) is not { } raw)
        {
            return Write(spec, args, cost);
        }

        return raw.Length >= CommandLimits.LargeCommandBytes || _services.Proposer.ExpectsRefusal ? Defer(spec, args) : Add(spec, raw, cost);
    }

    private readonly CommandSpec ReadRowOf(CommandSpec write)
    {
        var isKnown = _services.Table.TryFind(ReadForm.NameOf(write), out var read);
        Invariant.Check(isKnown, "a write that may only read has a row for that");
        return read!;
    }

    private Turn Read(ReadCommand command, CommandArgs args) =>
        command.Work is { } work && IsLong(work, args) ? Defer(command, args, isSlow: true)
        : command.CursorAt > 0 && _services.Executor.Cursors.IsElsewhere(args[command.CursorAt], out _) ? Defer(command, args)
        : Direct ? ReadNow(command, args)
        : EnqueueRead(command, args);

    private bool IsLong(CommandWork work, CommandArgs args)
    {
        try
        {
            return work(args, Estimates()) > CommandLimits.PromptCostMax;
        }
        catch (LongWalkException)
        {
            return true;
        }
    }

    private Turn ReadNow(ReadCommand command, CommandArgs args)
    {
        if (_view is null && !_session.Reader.CanReadLocally)
        {
            // It waits its turn until a leader has confirmed what is newest.
            return EnqueueRead(command, args);
        }

        var view = View();
        if (_commands > _fetchedUntil)
        {
            _fetchedUntil = _commands + ReadAhead.Fetch(args, _received.FirstSpan, view);
        }

        var mark = _reply.Length;
        try
        {
            _services.Executor.Read(command, args, view, _reply);
            if (!_session.Reader.IsOld(view))
            {
                _reads++;
                return Turn.Next;
            }

            _reply.Truncate(mark);
            return EnqueueRead(command, args, isOld: true);
        }
        catch (Exception e) when (e is ReplyTooLargeException or LongWalkException)
        {
            _reply.Truncate(mark);
            return Defer(command, args, isSlow: true);
        }
    }

    /// <param name="isOld">The state's clock is known to be behind a key that the command found.</param>
    private Turn EnqueueRead(ReadCommand command, CommandArgs args, bool isOld = false)
    {
        if (_mayBeCold || IsTooLongAmongWrites(command, args))
        {
            return Defer(command, args, isSlow: true);
        }

        var needsClock = isOld || (_services.Store.HoldsExpiring && DueReads.MayFind(command, args, Estimates(), _services.Engine.TimeMs));
        return TryAddRead(args.Raw, needsClock) ? Turn.Next : Defer(command, args);
    }

    /// <summary>The thread that would run it applies everybody's writes: it has no time to copy long values.</summary>
    private bool IsTooLongAmongWrites(ReadCommand command, CommandArgs args) =>
        (_services.Store.HoldsLongValues || !command.Flags.HasFlag(CommandFlags.Fast) || command.Work is not null)
        && CommandCost.ReadsValues(command, args)
        && CommandCost.EstimateAtOnce(command, args, Estimates()) > CommandLimits.PromptCostMax;

    private bool TryAddRead(ReadOnlySpan<byte> raw, bool needsClock)
    {
        if (needsClock && _session.Reader.MovesClockAlone)
        {
            return false;
        }

        Owe();
        _services.Proposer.AddRead(_session.Sink, raw, needsClock);
        return true;
    }

    private readonly Turn Enqueue(CommandSpec spec, CommandArgs args)
    {
        _session.Transaction.Enqueue(spec, args, _reply);
        return Turn.Next;
    }

    private Turn RunStep(TransactionCommand command, CommandArgs args)
    {
        if (_session.Transaction.TryAnswer(command, _reply))
        {
            return Turn.Next;
        }

        if (command.Step == TransactionStep.Watch)
        {
            return Watch(command, args);
        }

        if (_session.Gate.MayMeetHandOver(command) || !TryExecute(_client.Queued))
        {
            return Defer(command, args);
        }

        _client.DiscardTransaction();
        return Turn.Next;
    }

    private Turn Watch(TransactionCommand command, CommandArgs args)
    {
        if (!Direct || CommandCost.IsLong(args) || !_session.Reader.CanReadLocally)
        {
            return Defer(command, args, isSlow: CommandCost.IsLong(args));
        }

        var view = View();
        try
        {
            Transaction.FindKeys(args, view);
            if (_session.Reader.IsOld(view))
            {
                return Defer(command, args);
            }

            _session.Transaction.Watch(args, view, _reply);
            return Turn.Next;
        }
        catch (ColdPageException)
        {
            return Defer(command, args, isSlow: true);
        }
    }

    /// <summary>Most transactions enter the log, or are read, within the pass.</summary>
    /// <returns>False: it is long, costs much, or holds commands about the node or the connection.</returns>
    private bool TryExecute(QueuedTransaction transaction)
    {
        var isPlain = transaction.IsPlain(_services.Store.HoldsLongValues);
        if (transaction.Locals.Count > 0 || transaction.Length >= CommandLimits.LargeCommandBytes || (!isPlain && transaction.IsLong))
        {
            return false;
        }

        var cost = isPlain ? transaction.CostOfArguments
            : TransactionCost.Estimate(_services.Table, transaction.Commands, Estimates(), CommandLimits.CostInFlightMax, _session.Gate.Level);
        return transaction.HasWrites ? TryWrite(transaction, cost) : cost <= CommandLimits.PromptCostMax && TryRead(transaction);
    }

    private bool TryWrite(QueuedTransaction transaction, long estimate)
    {
        var cost = _session.Transaction.CostOf(estimate, _pendingVersion, _session.Sink.AddedBytes);
        if ((cost.Work > 0 && !HasRoomFor(cost)) || _services.Proposer.ExpectsRefusal)
        {
            return false;
        }

        Owe();
        _session.Sink.WrittenBytes += transaction.Length + StoredKeyBytes;
        _session.Sink.AddedBytes += cost.IsLong ? 0 : transaction.Length;
        _services.Proposer.AddWrite(_session.Sink, transaction.Bytes, cost);
        return true;
    }

    private bool TryRead(QueuedTransaction transaction)
    {
        if (!Direct || !_session.Reader.CanReadLocally)
        {
            var needsClock = _services.Store.HoldsExpiring && DueReads.MayFind(_services.Table, transaction.Bytes, Estimates(), _services.Engine.TimeMs);
            return TryAddRead(transaction.Bytes, needsClock);
        }

        var mark = _reply.Length;
        try
        {
            var view = View();
            _services.Executor.ReadTransaction(transaction.Bytes, view, _reply);
            if (!_session.Reader.IsOld(view))
            {
                _reads++;
                return true;
            }
        }
        catch (Exception e) when (e is ReplyTooLargeException or LongWalkException)
        {
            // It is read again where it keeps nobody waiting.
        }

        _reply.Truncate(mark);
        return false;
    }

    /// <summary>The view for answers. The caller has made sure that the client may read locally.</summary>
    private StoreReadView View()
    {
        _view ??= OpenView();
        _view.Database = _client.Info.Database;
        return _view;
    }

    private readonly StoreReadView OpenView()
    {
        var view = _session.Reader.OpenView();
        view.DeletedItemsMax = Limits.PromptItemsMax;
        (view.Cold = t_unwanted ??= new ColdPages()).Clear();
        return view;
    }

    private StoreReadView Estimates()
    {
        if (_estimates is null)
        {
            // By the state's own clock: it tells which keys are due.
            _estimates = _services.Store.OpenView();
            _estimates.DeletedItemsMax = Limits.PromptItemsMax;
        }

        _estimates.Database = _client.Info.Database;
        return _estimates;
    }

    /// <summary>The apply thread answers the next command, which is about to be added to the proposer's batch.</summary>
    private void Owe()
    {
        if (_reply.Length > 0)
        {
            Settle();
        }

        _owed++;
        if (!_adding)
        {
            _view?.Dispose();
            _view = null;
            _services.Proposer.BeginTurn();
            _adding = true;
        }
    }

    /// <summary>From here on the apply thread may answer what was added.</summary>
    private void EndAdding()
    {
        _adding = false;
        _services.Proposer.EndTurn();
    }

    /// <summary>Tells the queue what is owed, and gives it what was answered here after that.</summary>
    private void Settle()
    {
        if (_owed > 0)
        {
            _replies.Expect(_owed);
            _owed = 0;
        }

        _replies.Answer(_reply.Written);
        _reply.Reset();
    }

    // Sends replies of every kind, errors too: a few bytes can ask for thousands, and one pass may read a megabyte
    // of them.
    private Turn SendChunk()
    {
        Settle();
        return _connection.Output.Behind ? Turn.Full
            : _connection.Output.Closed ? Turn.Close
            : Turn.Next;
    }
}
