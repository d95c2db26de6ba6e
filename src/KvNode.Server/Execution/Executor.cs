using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>
/// Runs commands against a view of the store and keeps their counters.
/// </summary>
/// <remarks>Reads may run on any thread, each with its own view and reply buffer; writes run on the apply thread.</remarks>
/// <param name="clusterMs">The cluster's time as this node knows it, for any thread; null: only the state's clock is known.</param>
internal sealed partial class Executor(CommandTable table, ServerStats stats, Func<long>? clusterMs = null)
{
    // The apply thread's.
    private readonly CommandsAhead _writes = new(table);
    private readonly CommandsAhead _reads = new(table);
    private readonly EntryUsers _users = new();

    // The present batch begins no write at this load.
    private long _loadMax;

    /// <summary>The <see cref="WorkMeter.Load"/> of all writes so far. Apply thread.</summary>
    public long Load { get; private set; }

    /// <summary>For a restore. Before each write of a paced batch, it hears whether the load has reached its bound, and decides whether the batch stops.</summary>
    public Func<bool, bool>? StopRule { get; set; }

    public ServerStats Stats { get; } = stats.Counting(table.Stats);

    public CommandTable Table => table;

    /// <summary>The cluster's time as this node knows it.</summary>
    public Func<long>? ClusterMs => clusterMs;

    public ScanCursors Cursors { get; } = new();

    /// <summary>Takes all that is published. The state machine releases it when clients can see the effect of the entry.</summary>
    public Channels Channels { get; } = new() { Events = { IsHidden = HiddenKeys.Hides } };

    public SlotWatch Slots { get; } = new();

    public WatchTracker Watches { get; } = new();

    public EntryOrigins Origins { get; } = new();

    public WorkerCredit Credit { get; } = new(table);

    public RightsRecheck Rights => field ??= new RightsRecheck(table, State.Users);

    public SlowWrites SlowWrites
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => field ??= new SlowWrites(table, Stats, State, _users);
    }

    /// <summary>Given to all commands.</summary>
    public ClusterState State { get; } = new(table);

    /// <summary>Hears of what entries write; null until the node has clients.</summary>
    public IAppliedKeys? AppliedKeys { get; set; }

    /// <summary>Hears of each write that damage has undone. Apply thread.</summary>
    public Action<RefusedWrite>? WriteRefused { get; set; }

    /// <summary>Told of the rest of a paced payload that was not executed. Apply thread.</summary>
    public Action<Omission>? WritesPostponed { get; set; }

    /// <summary>Damage has undone a write since the start. Any thread may read it.</summary>
    public bool HasRefusedWrites { get; set; }

    private EntryVerdicts Verdicts => field ??= new EntryVerdicts(State.Space, Credit);

    /// <summary>Runs a read. The gate has found it and checked its arity.</summary>
    public void Read(ReadCommand command, CommandArgs args, KeyspaceView view, RespWriter reply, SharedScriptBudget? scriptBudget = null, long? waitedMs = null)
    {
        if (!LoggedSlots.Admits(command, args, view, reply))
        {
            return;
        }

        var began = command.Stats.IsTimed ? Stopwatch.GetTimestamp() : 0;
        var errors = reply.Errors;
        var replyAt = reply.Length;
        var cx = new ReadContext(args, view, reply, Cursors, State, clusterMs, scriptBudget, waitedMs);
        Stats.HotKeys?.BeginCall();
        ReadStep.Run(command, ref cx);
        Stats.HotKeys?.EndRead(command, cx, reply.Length - replyAt);

        // A read whose reply is too long for here runs again elsewhere: that one counts.
        ReadObservers.Tell(command, cx, Stats, Channels);
        Stats.NoteSizes(command, args, reply, reply.Length - replyAt);
        if (began != 0 || errors != reply.Errors)
        {
            var sent = RunAsCommands.SentBy(command, ref args);
            Account(sent, args, sent == command || sent.Stats.IsTimed ? began : 0, reply, errors, isInTimedStep: view is WriteView && SlowWrites.IsTiming);
        }
    }

    /// <summary>Runs a read only to see which pages it needs. Nothing counts it, and nobody hears of it.</summary>
    public void Rehearse(ReadCommand command, CommandArgs args, KeyspaceView view, RespWriter dropped)
    {
        var cx = new ReadContext(args, view, dropped, Cursors, State, clusterMs);
        command.Run(ref cx);
    }

    /// <summary>Begins a reply that the caller goes on to write in pieces.</summary>
    /// <returns>The rest; null: the reply is complete.</returns>
    public IEnumerator<Pause>? Begin(ReadCommand command, CommandArgs args, KeyspaceView view, RespWriter reply)
    {
        var cx = new ReadContext(args, view, reply, Cursors, State, clusterMs);
        var rest = command.Long!(ref cx);
        ReadObservers.Tell(command, cx, Stats, Channels);
        return rest;
    }

    /// <summary>A thread has run commands for so long. If a command among them may have been slow and was not timed, the next ones are
    /// timed. Any thread.</summary>
    public void EndStretch(long milliseconds)
    {
        if (milliseconds > 0 && Stats.SlowLog.Threshold is >= 0 and var slow && milliseconds * 1000 >= slow)
        {
            Stats.LookCloser();
        }
    }

    /// <summary>Counts a call that was timed or failed. Any thread.</summary>
    /// <param name="began">Stopwatch's time before the call; 0: it was not timed.</param>
    /// <param name="errors">The reply's errors before the call.</param>
    /// <param name="isInTimedStep"><see cref="SlowWrites"/> counts the call for its user, and logs it if it is a write.</param>
    public void Account(CommandSpec command, CommandArgs args, long began, RespWriter reply, int errors, bool isInTimedStep = false)
    {
        if (errors != reply.Errors && reply.Client is not null)
        {
            _ = Interlocked.Increment(ref command.Stats.Failed);
        }

        if (began == 0)
        {
            return;
        }

        var calls = command.Stats.UntimedMask + 1;
        var time = command.Stats.AddTime(Stopwatch.GetTimestamp() - began, Stats.Settings.TracksLatency);
        if (reply.Client is not ClientInfo client || (isInTimedStep && command is WriteCommand))
        {
            return;
        }

        NoteTime(command, args, time, client);
        if (!isInTimedStep)
        {
            client.Load?.OfUser?.AddTime(time < Limits.SampledCallMax ? time * calls : time);
        }
    }

    /// <summary>
    /// Applies one entry: its writes and, when it was proposed here, the reads that ride on it, in the order the
    /// clients sent them. Apply thread only.
    /// </summary>
    /// <param name="stamp">The entry's cluster level, and the state's clock.</param>
    public void Apply(ReadOnlySpan<byte> payload, CommandBatch? batch, WriteView view, RespWriter discard, EntryStamp stamp)
    {
        var header = EntryHeader.Read(payload);
        (State.EntryTimeMs, State.EntryLevel, State.EntryMemory) = (stamp.TimeMs, stamp.Level, new MemoryBound(stamp.Memory.MiB));
        view.Forms = ClusterLevel.FormsAt(stamp.Level);
        MoveClock(view, stamp.TimeMs);
        State.Indexes.TakeExpired(view);
        view.BeginCommands(header.HasNoRevisions);
        view.Meter.BeginBatch();
        _writes.Begin();
        _users.Begin(payload, header, State.Users.StoredRevision);
        State.FindSender ??= _users.FindSender;
        Verdicts.Begin(payload, header);
        Origins.Begin(payload, header);
        batch?.HasVerdicts = header.HasVerdicts;
        _loadMax = header.IsPaced ? Load + CommandLimits.BatchLoadMax : long.MaxValue;
        var rest = EntryHeader.CommandsOf(payload);
        int postponed;
        if (batch is null)
        {
            var nobody = new Replies(discard);
            for (postponed = header.Count; postponed > 0 && !(header.IsPaced && Stops()); postponed--)
            {
                discard.Reset();
                ApplyNext(ref rest, view, nobody, stamp.Level);
            }
        }
        else
        {
            postponed = RunBatch(ref rest, batch, view, view, stamp.Level);
        }

        if (postponed > 0)
        {
            Stats.Entries.PostponedWrites += postponed;
            WritesPostponed?.Invoke(new Omission(rest.Length, BytesBehind: 0));
        }

        Invariant.Check(rest.IsEmpty || postponed > 0, "an entry holds the commands it counts and nothing more", (ulong)rest.Length, 0);
        using var paused = view.Meter.Pause();
        State.Users.EndEntry(view, stamp.Level);
        State.Sink?.EndEntry(view);
    }

    /// <summary>Moves the state's clock, and tells who wants to know of the keys that have expired. Apply thread.</summary>
    public void MoveClock(WriteView view, long timeMs)
    {
        if (!State.IsClockHeld)
        {
            // Slots that came from another shard may have raised the state's clock above the log's.
            view.AdvanceClock(Math.Max(view.ClockMs, timeMs));
        }

        var sink = State.Sink;
        if (sink?.TakesExpired ?? view.KeyWatcher is not null)
        {
            var expired = Channels.Events.TakeExpired(view);
            sink?.AddExpired(expired);
        }
    }

    /// <summary>Applies an entry that sets the offset to wall time. No stored time changes. Apply thread.</summary>
    public void StepClock(WriteView view, EntryStamp stamp, ClockOffset offset)
    {
        (State.EntryTimeMs, State.EntryLevel) = (stamp.TimeMs, stamp.Level);
        using var paused = view.Meter.Pause();
        view.SetClockOffset(offset);
        foreach (var feature in State.Features)
        {
            feature.StepClock(view);
        }

        // Replicas and the target of a move have deadlines in wall time, and all of these are different now.
        view.ValueWatcher?.Replace();
        State.Sink?.EndEntry(view);
    }

    /// <summary>Answers a batch that holds only reads. Apply thread.</summary>
    public void Read(CommandBatch batch, KeyspaceView view)
    {
        var noWrites = ReadOnlySpan<byte>.Empty;
        view.ResetEarliestExpiry();
        _ = RunBatch(ref noWrites, batch, view, writes: null, level: 0);
    }

    private bool Stops() => StopRule?.Invoke(Load >= _loadMax) ?? (Load >= _loadMax);

    /// <summary>Notes a timed command if it took long.</summary>
    private void NoteTime(CommandSpec command, CommandArgs args, TimeSpan time, ClientInfo client)
    {
        if (!command.Flags.HasFlag(CommandFlags.SkipSlowLog))
        {
            Stats.SlowLog.Offer(args, command.IsSecret, (long)time.TotalMicroseconds, client.Source);
        }

        Stats.Latency.OfferCommand(command.Flags.HasFlag(CommandFlags.Fast), time);
    }

    /// <param name="view">The state for the reads.</param>
    /// <param name="writes">The same, to write to; null for a batch without writes.</param>
    /// <returns>The number of writes that it has postponed.</returns>
    private int RunBatch(ref ReadOnlySpan<byte> rest, CommandBatch batch, KeyspaceView view, WriteView? writes, int level)
    {
        _reads.Begin();
        var reads = batch.Reads;
        var replies = batch.Replies;
        var operation = 0;
        var postponed = 0;
        var haveUsersChanged = batch.UsersRevision < State.Users.Revision;
        for (var r = 0; r < batch.Runs.Length; r++)
        {
            var sink = batch.Runs[r].Sink;
            var login = batch.Runs[r].Login;
            login?.ConfirmIfValid();
            var takesFiles = batch.BeginRun(sink);
            var open = sink is not NoSink;
            var replyTo = new Replies(replies, batch, r);
            var firstDatabase = _reads.Database;
            var ofRun = reads;
            var load = Load;
            var (restBytes, changes) = (rest.Length, writes?.KeyChanges);
            var began = batch.Backlogs.Count > 0 ? Stopwatch.GetTimestamp() : 0;
            for (var i = 0; i < batch.Runs[r].Operations; i++)
            {
                if (Load >= _loadMax && !batch.IsRead(operation))
                {
                    postponed = batch.Postpone(operation, r, done: i);
                    break;
                }

                if (replyTo.IsFull)
                {
                    open = batch.HandOver(r);
                }

                var isWrite = !batch.IsRead(operation++);
                replies.AllowSpill(isWrite && takesFiles);
                if (isWrite)
                {
                    ApplyNext(ref rest, writes!, replyTo, level);
                }
                else if (open)
                {
                    RunRead(ref reads, view, replyTo, haveUsersChanged ? login : null);
                }
                else
                {
                    // The client is gone or was cut off, or another batch has these reads: they are not worth running.
                    SkipRead(ref reads, view);
                }
            }

            if (writes is not null && (batch.CreditBytes | Credit.EarnedBytes) != 0)
            {
                Credit.Settle(sink.Waiter, spentBytes: writes.KeyChanges == changes ? 0 : restBytes - rest.Length);
            }

            batch.EndRun(r, Load - load, began == 0 ? default : Stopwatch.GetElapsedTime(began));
            if (batch.IsOld(r, view.EarliestExpiryMs))
            {
                batch.NoteOld(new OldReads(r, ofRun[..^reads.Length].ToArray(), batch.Runs[r].Operations, firstDatabase, _reads.Database), view.EarliestExpiryMs);
            }

            view.ResetEarliestExpiry();
        }

        return postponed;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void ApplyNext(ref ReadOnlySpan<byte> rest, WriteView view, in Replies replies, int level)
    {
        if (!Origins.HasMore)
        {
            ApplyWrite(ref rest, view, replies, level);
            return;
        }

        var kept = Origins.BeginStep(view, replies);
        ApplyWrite(ref rest, view, kept, level);
        Origins.EndStep(kept);
    }

    private void ApplyWrite(ref ReadOnlySpan<byte> rest, WriteView view, in Replies replies, int level)
    {
        var start = new StepStart(rest, _writes.Database);
        var spec = _writes.Next(ref rest, view, out var args);
        if (view.KeyWatcher is not null && State.Indexes.Ignores(view, spec, args))
        {
            view.KeyWatcher = null;
            ApplyStep(spec, args, ref rest, view, replies, level);
            view.KeyWatcher = State.Indexes;
            return;
        }

        if (!WriteStep.IsNeeded(view, spec, args))
        {
            ApplyStep(spec, args, ref rest, view, replies, level);
            return;
        }

        using var step = new WriteStep(this, view, replies);
        try
        {
            ApplyStep(spec, args, ref rest, view, replies, level);
        }
        catch (IOException e) when (view.Survives(e))
        {
            step.Refuse(e, _writes, start, ref rest);
        }
    }

    private void ApplyStep(CommandSpec? spec, scoped CommandArgs args, ref ReadOnlySpan<byte> rest, WriteView view, in Replies replies, int level)
    {
        var load = Load;
        var following = rest;
        var slowWrites = SlowWrites;
        slowWrites.BeginStep(spec, args);
        _users.Advance();
        var refusal = Verdicts.TryBeginStep() ? Origins.Refusal : OutcomeError.OnReserve;
        if (_users.AreStale && spec is not null && !IsStillPermitted(spec, args, rest, replies, level))
        {
            _writes.SkipInner(spec, args, ref rest, view);
        }
        else if (refusal is not null)
        {
            replies.Writer.Error(refusal);
            _writes.SkipInner(spec, args, ref rest, view);
        }
        else if (spec is TransactionCommand)
        {
            RunTransaction(_writes, args, ref rest, view, replies, level);
        }
        else if (EntryCheck.WriteOf(spec, args) is var command && !LoggedSlots.Admits(command, args, view, replies.Writer, level))
        {
            // Nothing is executed, and no revision is taken.
        }
        else if (State.Space.IsLimited || (level >= Since.MeteredWrites && command.Budget.AppliesTo(args)))
        {
            WriteWithinBudget(command, args, view, replies, level);
        }
        else
        {
            Write(command, args, view, replies, level);
        }

        if (view.KeyWatcher == State.Indexes)
        {
            var exempt = view.Meter.ExemptWork;
            State.Indexes.EndStep(view);
            Load += view.Meter.ExemptWork - exempt;
        }

        _loadMax -= view.Meter.TakeCountLoad();
        Stats.Entries.NoteStep(Load - load);
        if (slowWrites.IsTiming)
        {
            slowWrites.EndStep(spec!, args, following, view, replies);
        }
    }

    private bool IsStillPermitted(CommandSpec spec, CommandArgs args, ReadOnlySpan<byte> rest, in Replies replies, int level) =>
        Rights.Admits(_users.Current, replies.Batch?.Runs[replies.Run].Login, spec, args, replies.Writer, rest, State.Users.ScopeOf(_writes.Database, level));

    private void WriteWithinBudget(WriteCommand command, CommandArgs args, WriteView view, in Replies replies, int level)
    {
        var replyAt = replies.Writer.Length;
        var before = new UndoPoint(view, State, Channels, level, CommandUser.BudgetMsOfSender(State));
        var refusal = OutcomeError.OnReserve;
        try
        {
            Write(command, args, view, replies, level);
            if (!State.Space.IsExceeded)
            {
                before.Keep();
                return;
            }
        }
        catch (OverBudgetException e)
        {
            refusal = RefusalOf(command, args, replies, before.Budget, e, BudgetStep.Write);
        }

        Undo(before, view);
        _ = replies.Writer.TryEndWrite();
        replies.Writer.Truncate(replyAt);
        replies.Writer.Error(refusal);
    }

    /// <summary>A refused step is the last of a paced batch, wherever within a command the meter has ended it.</summary>
    private void Undo(in UndoPoint before, WriteView view)
    {
        Load += Math.Max(view.Meter.Work, CommandLimits.BatchLoadMax);
        before.Undo(Stats);
        Credit.UndoStep();
        State.HasRolledBack = SlowWrites.IsTiming;
    }

    /// <summary>Counts the command as failed.</summary>
    private byte[] RefusalOf(CommandSpec command, CommandArgs args, in Replies replies, WorkBudget budget, OverBudgetException cause, BudgetStep step)
    {
        Stats.HotKeys?.EndWrite(command, args, replies, replyBytes: 0);
        var sent = RunAsCommands.SentBy(command, ref args);
        _ = Interlocked.Add(ref sent.Stats.Failed, replies.Writer.Client is null ? 0 : 1);
        return budget.Refusal(sent, cause, step, replies.Batch?.Runs[replies.Run].Sink.Waiter ?? ClientInfo.Behind(replies.Writer));
    }

    private void Write(
        WriteCommand command, CommandArgs args, WriteView view, in Replies replies, int level, SharedScriptBudget? scriptBudget = null)
    {
        var reply = replies.Writer;

        // A client of this node that waits counts its call itself.
        if (command.Wait is null || reply.Client is not null || replies.Batch is null)
        {
            _ = command.Stats.Calls.Add();
        }

        var began = command.Stats.IsTimed ? Stopwatch.GetTimestamp() : 0;
        var errors = reply.Errors;
        view.BeginCommand();
        if (State.Refuses(command))
        {
            reply.Error(RespError.ReadOnlyReplica);
            Account(command, args, began: 0, reply, errors);
            return;
        }

        var cx = new WriteContext(args, view, reply, State, Channels, Stats, level, scriptBudget);
        if (view.KeyWatcher is not null)
        {
            Channels.Tracking.Writer = (reply.Client as ClientInfo)?.Tracking;
        }

        // The bytes that a client has sent are in memory anyway, and a sorted set stores each member twice.
        view.Meter.Allow(2L * args.Raw.Length);
        var replyAt = reply.Length;
        reply.BeginWrite();
        var messages = Channels.Mark();
        (view.IsWriting, reply.FollowsRedis70) = (true, level < Since.Redis74Replies);
        Stats.HotKeys?.BeginCall();
        Load += RunAndMeasure(command, ref cx);
        State.Journal?.Add(view, command, args, reply, replyAt);
        Stats.HotKeys?.EndWrite(command, args, replies, reply.Length - replyAt);
        (view.IsWriting, reply.FollowsRedis70) = (false, false);
        if (Channels.Mark() != messages)
        {
            (reply.Client as ClientInfo)?.Subscriptions?.Subscriber.AnswerFirst();
        }

        view.Meter.EndCommand();
        if (Stats.KeyUses is { } uses)
        {
            using var paused = view.Meter.Pause();
            var sentArgs = args;
            var sent = RunAsCommands.SentBy(command, ref sentArgs);
            uses.NoteWrite(sent, sentArgs, view);
        }

        Stats.NoteSizes(command, args, reply, reply.Length - replyAt);
        if (!reply.TryEndWrite())
        {
            replies.CutOff($"a reply is longer than {Math.Min(reply.BytesMax, reply.WriteBytesMax)} bytes");
        }

        if (began != 0 || errors != reply.Errors)
        {
            var sent = RunAsCommands.SentBy(command, ref args);
            Account(sent, args, sent.Stats.IsTimed ? began : 0, reply, errors, SlowWrites.IsTiming);
        }
    }

    private static long RunAndMeasure(WriteCommand command, ref WriteContext cx)
    {
        var before = cx.Db.Meter.Load;
        cx.State.Space.Run(command, ref cx);

        // A change of the settings or the users makes each node read what it has in memory of them.
        return command.Flags.HasFlag(CommandFlags.Admin) && command.Budget.IsExempt ? 0 : cx.Db.Meter.Load - before;
    }

    /// <param name="rechecked">Null: no user has changed since the read was admitted.</param>
    private void RunRead(ref ReadOnlySpan<byte> reads, KeyspaceView view, in Replies replies, ClientLogin? rechecked)
    {
        var spec = _reads.Next(ref reads, view, out var args);
        if (rechecked is not null && !Rights.Admits(rechecked, spec!, args, view.Database, replies.Writer, reads))
        {
            _reads.SkipInner(spec, args, ref reads, view);
            return;
        }

        if (spec is TransactionCommand)
        {
            RunTransaction(_reads, args, ref reads, view, replies, level: 0);
            return;
        }

        Invariant.Check(spec is ReadCommand, "a read that was accepted is still known");
        _ = TryRead(spec, args, view, replies);
    }

    /// <summary>Runs a read for a client that is cut off if the reply is too long.</summary>
    private bool TryRead(CommandSpec spec, CommandArgs args, KeyspaceView view, in Replies replies, SharedScriptBudget? scriptBudget = null)
    {
        var (mark, bytesMax) = (replies.Writer.Length, replies.Writer.BytesMax);
        replies.Writer.BytesMax = Math.Min(bytesMax, replies.Writer.WriteBytesMax);
        try
        {
            if (spec is ReadCommand read)
            {
                Read(read, args, view, replies.Writer, scriptBudget);
            }
            else
            {
                _ = spec.Stats.Calls.Add();
                ReadStep.Run((ChunkedCommand)spec, args, view, replies.Writer, State);
            }

            return true;
        }
        catch (ReplyTooLargeException e) when (replies.HasReceiver)
        {
            replies.Writer.Truncate(mark);
            replies.CutOff(e.Message);
            return false;
        }
        finally
        {
            replies.Writer.BytesMax = bytesMax;
        }
    }

    private void SkipRead(ref ReadOnlySpan<byte> reads, KeyspaceView view)
    {
        var spec = _reads.Next(ref reads, view, out var args);
        _reads.SkipInner(spec, args, ref reads, view);
    }
}
