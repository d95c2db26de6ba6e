using System.Diagnostics;
using System.Text;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

// Commands that could not run within a pass: they had to wait for outstanding operations, or they take long. While they
// run the session's loop waits and nothing is outstanding, so the output is theirs.
internal sealed partial class RespSession
{
    private long _deferredCost;

    // The leader, whose disk is full, has just said so to the command that runs.
    private bool _isClockRefused;

    private async ValueTask RunDeferredAsync()
    {
        if (_isExecDeferred)
        {
            _isExecDeferred = false;
            await ExecuteAsync();
            return;
        }

        var raw = _deferred!;
        var spec = _isDeferredLong ? await RunAsideAsync(() => RunNow(raw)) : RunNow(raw);
        if (spec is { Wait: not null } && await TryWaitAsync(spec, raw))
        {
            return;
        }

        if (spec is WriteCommand)
        {
            await WriteAloneAsync(spec, raw);
        }
        else if (spec is TransactionCommand)
        {
            await WatchAsync(spec, raw);
        }
        else if (spec is not null)
        {
            await RunLongAsync(spec, raw);
        }
    }

    /// <summary>The row that runs for a command, or null after the reply says why it cannot run.</summary>
    /// <param name="isPermitted">The user's rights were asked for before it was deferred. Some commands are another one now.</param>
    private CommandSpec? Admit(CommandArgs args, RespWriter reply, bool isPermitted = false)
    {
        var spec = _user.IsUnrestricted || isPermitted ? _services.Table.Admit(args, reply, _services.RespLimits.ValueBytesMax)
            : AdmitWithinRights(args, reply);
        if (spec is { IsForSubscribers: false } && Protocol == 2 && IsSubscriber)
        {
            Interlocked.Increment(ref spec.Stats.Rejected);
            RespError.NotForSubscribers(reply, spec.DisplayName);
            return null;
        }

        return IsKnownToAll(spec, reply) ? spec : null;
    }

    /// <summary>False after the error has been written: a member's program is too old for the command.</summary>
    private bool IsKnownToAll(CommandSpec? spec, RespWriter reply)
    {
        if (spec is not { Level: > 1 } || spec.Level <= _services.Engine.ClusterLevel)
        {
            return true;
        }

        Interlocked.Increment(ref spec.Stats.Rejected);
        var status = _services.Engine.Status;
        reply.Error(Encoding.UTF8.GetBytes(
            $"ERR '{spec.DisplayName}' needs cluster level {spec.Level}; {MemberCommands.OldestOf(status)} is at {status.Level}"));
        return false;
    }

    // Runs the command if it is of the kind that answers at once; otherwise returns its row. Of a write it takes the cost.
    private CommandSpec? RunNow(byte[] raw)
    {
        var reply = Reply;
        reply.Reset();
        reply.Client = Info;
        reply.Protocol = Protocol;
        reply.BytesMax = Limits.ReplyBytesMax;
        reply.ItemsMax = int.MaxValue;
        var args = CommandReader.Parse(raw);
        var spec = Admit(args, reply, isPermitted: true);
        if (_isDeferredLong && spec is not null && spec.IsBlind?.Invoke(args) != true)
        {
            WarmHere(spec, args);
        }

        if (spec is LocalCommand { IsAfterWrites: false, CatchesUp: null } local)
        {
            RunLocal(local, args, reply);
        }
        else if (spec is not null && (spec is not WriteCommand || IsCostAdmitted(spec, args, reply)))
        {
            return spec;
        }

        SendReply();
        return null;
    }

    /// <summary>Reads the cold pages of all the command's keys together. Not on a thread that others wait for.</summary>
    private void WarmHere(CommandSpec spec, CommandArgs args)
    {
        if (KeyWarmer.NamesKeys(spec) && _services.Store.HasColdPages)
        {
            using var view = OpenView();
            ColdGate.WarmHere(spec, args, view);
        }
    }

    private void RunLocal(LocalCommand command, CommandArgs args, RespWriter reply)
    {
        var calls = Interlocked.Increment(ref command.Stats.Calls);
        var began = (calls & command.Stats.UntimedMask) == 0 ? Stopwatch.GetTimestamp() : 0;
        var errors = reply.Errors;
        var cx = new LocalContext(args, reply, _services.Node, this);
        command.Run(ref cx);
        if (began != 0 || errors != reply.Errors)
        {
            _services.Executor.Account(command, args, began, reply, errors);
        }
    }

    // Once it is in the log every node must apply it: this is the last place that can refuse it.
    private bool IsCostAdmitted(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        using var view = OpenView();
        _deferredCost = CommandCost.Estimate(spec, args, view);
        if (IsCostAdmitted(_deferredCost, CommandCost.OfArguments(args), "ERR "u8, reply))
        {
            return true;
        }

        Interlocked.Increment(ref spec.Stats.Rejected);
        return false;
    }

    /// <param name="errorCode">The beginning of the error.</param>
    private bool IsCostAdmitted(long cost, long costOfArguments, ReadOnlySpan<byte> errorCode, RespWriter reply) =>
        cost <= CostMax + costOfArguments || reply.Refuse(RespError.Compose(
            [.. errorCode, .. "the values of these keys are too long together: one write may go through "u8], CostMax, " bytes"u8));

    /// <summary>A write may cost so much, beside its arguments.</summary>
    private long CostMax => Math.Max(Limits.WriteCostMax, _services.RespLimits.ValueBytesMax);

    private bool MustWaitForSubscribers(CommandSpec spec) =>
        spec.Flags.HasFlag(CommandFlags.PubSub) && _services.Node.Channels.IsBehind;

    // A write that costs much enters the log when those in flight leave room, and its client's next command waits for it.
    private async ValueTask WriteAloneAsync(CommandSpec spec, byte[] raw)
    {
        if (await WaitForRoomAsync(MustWaitForSubscribers(spec)))
        {
            _replies.Expect(1);
            AddLoneWrite(this, spec, LogFormOf(spec, raw));
        }
    }

    /// <returns>False when the client went away meanwhile.</returns>
    private async ValueTask<bool> WaitForRoomAsync(bool forSubscribers = false)
    {
        while (!_output.Closed && (!_services.Proposer.HasRoomForCost || (forSubscribers && _services.Node.Channels.IsBehind)))
        {
            await Task.Delay(1);
        }

        return !_output.Closed;
    }

    private async ValueTask RunLongAsync(CommandSpec spec, byte[] raw)
    {
        if (spec is not (ReadCommand or LocalCommand))
        {
            Interlocked.Increment(ref spec.Stats.Calls);
        }

        using var reply = NewReply();
        _replies.Expect(1);
        try
        {
            await CatchUpAsync(spec, raw);
            if (spec is AsyncCommand command)
            {
                await RunWhileWantedAsync(command, raw, reply);
            }
            else if (spec is LocalCommand local)
            {
                await RunLocalLaterAsync(local, raw, reply);
            }
            else if (await _services.Engine.ReadBarrierAsync(ReadLevel) is { Ok: false } barrier)
            {
                AnswerFailure(reply, barrier.Outcome, spec, raw);
            }
            else if (spec is ReadCommand { Long: not null } whole)
            {
                await StreamReplyAsync(whole, raw, reply);
            }
            else if (spec is ReadCommand read)
            {
                await FetchCursorAsync(read, raw);

                // A plain one that is not long is here because no entry can move the clock for it. It needs no thread of its own.
                await ReadPresentAsync(view => Read(read, raw, view, reply), reply, isPart: false, isLong: !read.IsPlain || _isDeferredLong);
            }
            else
            {
                await StreamAsync((ChunkedCommand)spec, raw, reply);
            }

            _replies.Deliver(reply.Written, 1);
        }
        catch (OperationCanceledException)
        {
            // The client went away, or was cut off, in the middle of its reply.
            _closeAfterReply = true;
            _replies.Deliver([], 1);
        }
    }

    private Task CatchUpAsync(CommandSpec spec, byte[] raw) =>
        spec.CatchesUp?.Invoke(CommandReader.Parse(raw)) == true ? _services.Engine.CatchUpAsync(ReadLevel) : Task.CompletedTask;

    private async ValueTask RunWhileWantedAsync(AsyncCommand command, byte[] raw, RespWriter reply, bool isWithinTransaction = false) =>
        _ = await WithPatienceAsync(async patience =>
        {
            // A move of keys that has begun must not stop half way.
            var gone = command.ShownFlags.HasFlag(CommandFlags.Write) ? _gone.Token : patience;
            await command.Run(new AsyncContext(CommandReader.Parse(raw).CopyFrom(0), reply, _services.Node, RunInnerAsync, gone)
            {
                Client = Info,
                Connection = this,
                IsWithinTransaction = isWithinTransaction,
            });
            return true;
        });

    // A longer reply would cut the client off all the same, after it has cost its memory.
    private RespWriter NewReply() => new(Protocol)
    {
        Client = Info,
        BytesMax = (int)Math.Min(Limits.ReplyBytesMax, _services.Options.OutputBufferBytesMax),
    };

    /// <summary>Asks the node that gave out the command's cursor where the walk stands. If nobody knows, the walk begins anew.</summary>
    private async ValueTask FetchCursorAsync(ReadCommand command, byte[] raw)
    {
        var cursors = _services.Executor.Cursors;
        if (command.CursorAt == 0 || !cursors.IsElsewhere(CommandReader.Parse(raw)[command.CursorAt], out var cursor))
        {
            return;
        }

        foreach (var member in _services.Node.Status.Members)
        {
            if (member.Id != cursors.Node && ScanCursors.IsOf(cursor, member.Id)
                && await _services.Engine.AskHostAsync(member.Id, ScanCursors.Ask(cursor)) is { } answer
                && cursors.TryAdopt(cursor, answer))
            {
                return;
            }
        }
    }

    /// <summary>Runs a local command that comes after the writes of others.</summary>
    private async ValueTask RunLocalLaterAsync(LocalCommand command, byte[] raw, RespWriter reply)
    {
        // Redis never refuses SUBSCRIBE, and some clients do not try again after an error: they would hear nothing for ever.
        if (command.IsAfterWrites && await _services.Engine.ReadBarrierAsync(ReadLevel) is { Outcome.Status: ProposalStatus.Behind })
        {
            CutOff("this node catches up, and would send old messages");
            return;
        }

        // A message may come as soon as the client has subscribed. It is kept until the reply has left.
        _replies.Stream([]);
        _ = _isDeferredLong ? await RunAsideAsync(Run) : Run();

        bool Run()
        {
            RunLocal(command, CommandReader.Parse(raw), reply);
            return true;
        }
    }

    /// <summary>Any of the commands that may end all of them takes long then.</summary>
    private bool EndsManySubscriptions(CommandSpec spec) =>
        spec.IsForSubscribers && Info.Subscriptions is { Total: > Limits.PromptArgumentsMax } && spec is not LocalCommand { IsIndependent: true };

    /// <summary>Runs a command for one of this connection's that waits, which gets the reply.</summary>
    private async ValueTask<byte[]> RunInnerAsync(byte[][] words)
    {
        var inner = new InnerReply(this);
        Propose(CommandArgs.Encode(words), inner);
        return await inner.Reply.WaitAsync(_gone.Token);
    }

    private void Propose(byte[] raw, InnerReply inner)
    {
        var args = CommandReader.Parse(raw);
        using var refusal = new RespWriter(Protocol);
        var spec = _services.Table.AdmitInner(args, refusal, _services.RespLimits.ValueBytesMax);
        if (spec is null || !IsKnownToAll(spec, refusal) || (spec is WriteCommand && !IsCostAdmitted(spec, args, refusal)))
        {
            inner.Deliver(refusal.Written, 1, isPart: false);
        }
        else if (spec is WriteCommand)
        {
            AddLoneWrite(inner, spec, LogFormOf(spec, raw));
        }
        else
        {
            Invariant.Check(spec is ReadCommand, "a waiting command runs reads and writes only");
            using var view = OpenView();
            var needsClock = _services.Store.HoldsExpiring && !MovesClockAlone && DueReads.MayFind(spec!, args, view, _services.Engine.TimeMs);
            _services.Proposer.AddLoneRead(inner, raw, needsClock);
        }
    }

    private void AddLoneWrite(IReplySink sink, CommandSpec spec, ReadOnlySpan<byte> raw) => _services.Proposer.AddLoneWrite(
        sink, raw, spec.AppliesSlowly || spec.Flags.HasFlag(CommandFlags.Slow) || _deferredCost > Limits.PromptCostMax, _deferredCost);

    /// <summary>The reply to one such command.</summary>
    private class InnerReply(RespSession session) : OwnReplies
    {
        private readonly TaskCompletionSource<byte[]> _reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private long _heldBytes;

        public Task<byte[]> Reply => _reply.Task;

        public override int Protocol => session.Protocol;

        public override int Database => session.Database;

        public override void CutOff(string reason) => session.CutOff(reason);

        public override void HangUp() => session.HangUp();

        public override bool MayRepeat(int reads) => !session.HasOwnClock;

        public override bool Hold(int bytes)
        {
            _heldBytes += bytes;
            if (_heldBytes > session._services.Options.OutputBufferBytesMax)
            {
                CutOff("output buffer limit reached");
            }

            return !session._output.Closed;
        }

        protected override void Take(ReadOnlySpan<byte> replies, int operations) => _reply.SetResult(replies.ToArray());
    }

    private void Read(ReadCommand command, byte[] raw, StoreReadView view, RespWriter reply)
    {
        var args = CommandReader.Parse(LogFormOf(command, raw));
        _ = _services.Table.TryFindRow(args, out var spec);
        _services.Executor.Read((ReadCommand)spec!, args, view, reply);
    }

    /// <summary>Reads, and reads again after an entry has moved the clock if it has found an expired key.</summary>
    /// <param name="read">Writes the reply.</param>
    /// <param name="isPart">The reply stays in the writer, and is not sent.</param>
    /// <param name="isLong">It needs a thread that keeps nobody waiting.</param>
    private async ValueTask ReadPresentAsync(Action<StoreReadView> read, RespWriter reply, bool isPart, bool isLong)
    {
        if (await TryAsync(mayBeOld: false))
        {
            return;
        }

        if (await MoveClockAsync() is { } failure)
        {
            reply.Raw(failure);
            return;
        }

        _ = await TryAsync(mayBeOld: true);

        ValueTask<bool> TryAsync(bool mayBeOld) =>
            isLong ? RunAsideAsync(() => TryRead(read, reply, isPart, mayBeOld)) : new(TryRead(read, reply, isPart, mayBeOld));
    }

    /// <summary>A key has expired, and the state's clock is not there yet: an entry moves it.</summary>
    /// <returns>The reply to a client if there is no such entry.</returns>
    private async ValueTask<byte[]?> MoveClockAsync()
    {
        if (HasOwnClock)
        {
            return null;
        }

        var inner = new InnerReply(this);
        _services.Proposer.MoveClock(inner);
        var moved = await inner.Reply.WaitAsync(_gone.Token);

        // If this node's own disk is full, another node may have renewed the key, and this one does not know it.
        _isClockRefused = moved.AsSpan().StartsWith("-MISCONF"u8) && _services.Engine.CanMoveClock;
        return moved[0] == (byte)'-' && !HasOwnClock ? moved : null;
    }

    // The reply is copied here too, because it may be long. False: there is none, for it would be old.
    private bool TryRead(Action<StoreReadView> read, RespWriter reply, bool isPart, bool mayBeOld)
    {
        using var view = OpenView();
        try
        {
            read(view);
            if (!mayBeOld && view.EarliestExpiryMs <= _services.Engine.TimeMs)
            {
                reply.Reset();
                return false;
            }

            if (isPart)
            {
                return true;
            }

            _replies.Stream(reply.Written);
        }
        catch (ReplyTooLargeException e)
        {
            CutOff(e.Message);
        }

        reply.Reset();
        return true;
    }

    /// <summary>No entry can move the state's clock for this client: a full disk takes none, or there is no leader and its reads need none. So
    /// its views show no key whose time has come. An entry must move it while one can: a renewal that is not applied here yet comes before it.</summary>
    private bool HasOwnClock => _isClockRefused
        || (ReadLevel == ReadLevel.Local ? !_services.Engine.CanMoveClock : _services.Engine.WriteRefusal is not null);

    /// <summary>An entry that moves the clock would take other commands with it when it is refused.</summary>
    private bool MovesClockAlone => HasOwnClock || _services.Proposer.ExpectsRefusal;

    private StoreReadView OpenView()
    {
        var view = _services.Store.OpenView();
        view.Database = Database;
        if (HasOwnClock)
        {
            view.ShowTime(_services.Engine.TimeMs);
        }

        return view;
    }

    private void AnswerFailure(RespWriter reply, ProposalOutcome outcome, CommandSpec spec, byte[] raw)
    {
        var args = CommandReader.Parse(raw);
        _services.Proposer.Failures.Answer(reply, outcome, spec, args);
        SendAwayAfter(outcome, spec);
    }

    private void SendAwayAfter(ProposalOutcome outcome, CommandSpec? spec = null)
    {
        if (FailureReplies.SendsAway(outcome, spec))
        {
            _closeAfterReply = true;
            HangUp();
        }
    }

    private Turn AnswerRefusal(ReadStatus status, RespWriter reply)
    {
        reply.Error(_reader.Error);

        // After a protocol error nobody knows where the next command begins.
        return status == ReadStatus.ProtocolError ? Turn.Close : Turn.Next;
    }

    private void SendReply()
    {
        _replies.Answer(Reply.Written);
        Reply.Reset();
    }
}
