using System.Text;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

// A transaction enters the log, or is read, as one command. Most do so within a pass. One that is long, costs much, or holds
// commands about the node or the connection waits until nothing is outstanding.
internal sealed partial class RespSession
{
    private readonly QueuedTransaction _transaction;
    private bool _isExecDeferred;

    public void Unwatch() => _transaction.Unwatch();

    public void DiscardTransaction()
    {
        _transaction.End();
        ShowTransaction();
    }

    private ref partial struct Pass
    {
        private Turn RunStep(TransactionCommand command, CommandArgs args)
        {
            var step = command.Step;
            Interlocked.Increment(ref command.Stats.Calls);
            var transaction = _session._transaction;
            switch (step)
            {
                case TransactionStep.Watch when !transaction.IsOpen:
                    return Watch(args);
                case TransactionStep.Execute when transaction.IsOpen:
                    return Execute(transaction);
                case TransactionStep.Begin when !transaction.IsOpen:
                    transaction.Begin(_session.Database);
                    _session._rightsAtMulti = _session._user.Rights;
                    _reply.Ok();
                    break;
                case TransactionStep.Discard when transaction.IsOpen:
                    transaction.End();
                    _reply.Ok();
                    break;
                default:
                    _reply.Error(step switch
                    {
                        TransactionStep.Begin => RespError.MultiNested,
                        TransactionStep.Watch => RespError.WatchInsideMulti,
                        TransactionStep.Execute => RespError.ExecWithoutMulti,
                        _ => RespError.DiscardWithoutMulti,
                    });
                    break;
            }

            _session.ShowTransaction();
            return Turn.Next;
        }

        private readonly Turn Enqueue(CommandSpec spec, CommandArgs args)
        {
            var transaction = _session._transaction;
            var isAllowed = !spec.Flags.HasFlag(CommandFlags.NoMulti);
            if (!SentinelOrders.MayQueue(spec, args, _session.Info, _services.Node, _reply))
            {
                transaction.Refuse();
            }
            else if (isAllowed && (transaction.IsRefused || transaction.TryAdd(spec, args, _session.LogFormOf(spec, args), _services.Node.IsClusterMode)))
            {
                _reply.Raw("+QUEUED\r\n"u8);
            }
            else
            {
                _reply.Error(isAllowed ? RespError.TransactionTooLong : RespError.NotInsideMulti);
                transaction.Refuse();
            }

            _session.ShowTransaction();
            return Turn.Next;
        }

        private Turn Watch(CommandArgs args)
        {
            if (!Direct || CommandCost.IsLong(args) || !_services.Engine.CanReadLocally(_session.ReadLevel))
            {
                return Defer(args, CommandCost.IsLong(args));
            }

            _view ??= OpenPromptView();
            _view.Database = _session.Database;
            try
            {
                return _session.TryWatch(args, _view, _reply, mayBeOld: false) ? Turn.Next : Defer(args);
            }
            catch (ColdPageException)
            {
                return Defer(args, isLong: true);
            }
        }

        private Turn Execute(QueuedTransaction transaction)
        {
            if (!transaction.IsRefused && _session._rightsAtMulti?.HasReachOf(_session._user.Rights) != true)
            {
                _reply.Error(RespError.RightsChanged);
            }
            else if (transaction.IsRefused)
            {
                _reply.Error(RespError.ExecAborted);
            }
            else if (transaction is { Count: 0, IsLocal: true })
            {
                _reply.ArrayHeader(0);
            }
            else if (!TryExecuteNow(transaction))
            {
                _session._isExecDeferred = true;
                return Turn.Deferred;
            }

            transaction.End();
            _session.ShowTransaction();
            return Turn.Next;
        }

        /// <summary>A command was refused. After MULTI, EXEC will run no other one.</summary>
        /// <param name="replyAt">Start of the reply to it.</param>
        private readonly void RefuseTransaction(ReadOnlySpan<byte> name, int replyAt)
        {
            var transaction = _session._transaction;
            transaction.Refuse();
            if (Ascii.EqualsIgnoreCase(name, "EXEC"u8))
            {
                // It ends the transaction all the same.
                var refused = RespError.ExecRefused(_reply.Written[replyAt..^2]);
                _reply.Truncate(replyAt);
                _reply.Error(refused);
                transaction.End();
            }

            _session.ShowTransaction();
        }

        private bool TryExecuteNow(QueuedTransaction transaction)
        {
            var isPlain = transaction.IsPlain(_services.Store.HoldsLongValues);
            if (transaction.Locals.Count > 0 || transaction.Length >= Limits.LargeCommandBytes || (!isPlain && transaction.IsLong))
            {
                return false;
            }

            var cost = isPlain ? transaction.CostOfArguments
                : TransactionCost.Estimate(_services.Table, transaction.Commands, Estimates(), Limits.CostInFlightMax);
            return transaction.HasWrites ? TryWrite(transaction, cost) : cost <= Limits.PromptCostMax && TryRead(transaction);
        }

        private bool TryWrite(QueuedTransaction transaction, long cost)
        {
            if (cost > Limits.CostInFlightMax || (cost > 0 && !_services.Proposer.HasRoomForCost) || _services.Proposer.ExpectsRefusal)
            {
                return false;
            }

            Owe();
            _services.Proposer.AddWrite(_session, transaction.Bytes, isLong: transaction.AppliesSlowly || cost > Limits.PromptCostMax, cost);
            return true;
        }

        private bool TryRead(QueuedTransaction transaction)
        {
            if (Direct && _services.Engine.CanReadLocally(_session.ReadLevel))
            {
                return TryReadHere(transaction);
            }

            var needsClock = _services.Store.HoldsExpiring && DueReads.MayFind(_services.Table, transaction.Bytes, Estimates(), _services.Engine.TimeMs);
            if (needsClock && _session.MovesClockAlone)
            {
                return false;
            }

            Owe();
            _services.Proposer.AddRead(_session, transaction.Bytes, needsClock);
            return true;
        }

        private bool TryReadHere(QueuedTransaction transaction)
        {
            var mark = _reply.Length;
            try
            {
                _view ??= OpenPromptView();
                _view.Database = _session.Database;
                _services.Executor.ReadTransaction(transaction.Bytes, _view, _reply);
                if (!IsOld(_view))
                {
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
    }

    private void ShowTransaction()
    {
        Info.QueuedCommands = _transaction.IsOpen ? _transaction.Count : -1;
        Info.QueuedBytes = _transaction.Length;
    }

    /// <summary>Notes the revisions of keys, and answers.</summary>
    /// <returns>False, and nothing is noted: a key has expired, and the state's clock is not there yet.</returns>
    private bool TryWatch(CommandArgs args, StoreReadView view, RespWriter reply, bool mayBeOld)
    {
        for (var i = 1; i < args.Count; i++)
        {
            _ = view.Exists(args[i]);
        }

        if (!mayBeOld && view.EarliestExpiryMs <= _services.Engine.TimeMs)
        {
            return false;
        }

        for (var i = 1; i < args.Count; i++)
        {
            if (!_transaction.TryWatch(view.Database, args[i], view.TryGetInfo(args[i], out var info) ? info.Revision : 0))
            {
                reply.Error(RespError.WatchedTooLong);
                return true;
            }
        }

        reply.Ok();
        return true;
    }

    private async ValueTask WatchAsync(CommandSpec spec, byte[] raw)
    {
        using var reply = NewReply();
        if (await _services.Engine.ReadBarrierAsync(ReadLevel) is { Ok: false } barrier)
        {
            AnswerFailure(reply, barrier.Outcome, spec, raw);
        }
        else if (!TryWatch(raw, reply, mayBeOld: false))
        {
            if (await MoveClockAsync() is { } failure)
            {
                reply.Raw(failure);
            }
            else
            {
                _ = TryWatch(raw, reply, mayBeOld: true);
            }
        }

        _replies.Answer(reply.Written);
    }

    private bool TryWatch(byte[] raw, RespWriter reply, bool mayBeOld)
    {
        var args = CommandReader.Parse(raw);
        using var view = OpenView();
        return TryWatch(args, view, reply, mayBeOld);
    }

    /// <summary>Runs a transaction that could not run within a pass. Nothing is outstanding.</summary>
    private async ValueTask ExecuteAsync()
    {
        using var reply = NewReply();
        _replies.Expect(1);
        try
        {
            var cost = _transaction.IsPlain(_services.Store.HoldsLongValues) ? _transaction.CostOfArguments
                : await RunAsideAsync(EstimateTransaction);
            var isAdmitted = !_transaction.HasWrites
                || IsCostAdmitted(cost, _transaction.CostOfArguments, "EXECABORT Transaction discarded because of: "u8, reply);
            if (isAdmitted && _transaction.Locals.Count > 0)
            {
                await ExecuteWithLocalsAsync(cost, reply);
            }
            else if (isAdmitted && !_transaction.HasWrites)
            {
                await ReadTransactionAsync(reply, isPart: false);
            }
            else if (isAdmitted && await TryWriteTransactionAsync(this, cost))
            {
                return;
            }

            _replies.Deliver(reply.Written, 1);
        }
        catch (Exception e) when (e is OperationCanceledException or ReplyTooLargeException)
        {
            // The client went away, or asked for more than it may.
            CutOff(e.Message);
            _replies.Deliver([], 1);
        }
        finally
        {
            _transaction.End();
            ShowTransaction();
        }
    }

    private long EstimateTransaction()
    {
        using var view = OpenView();
        return TransactionCost.Estimate(_services.Table, _transaction.Commands, view, CostMax + _transaction.CostOfArguments);
    }

    private async ValueTask<bool> TryWriteTransactionAsync(IReplySink sink, long cost)
    {
        if (!await WaitForRoomAsync())
        {
            return false;
        }

        _services.Proposer.AddLoneWrite(sink, _transaction.Bytes, isLong: _transaction.AppliesSlowly || cost > Limits.PromptCostMax, cost);
        return true;
    }

    private async ValueTask ReadTransactionAsync(RespWriter reply, bool isPart)
    {
        if (await _services.Engine.ReadBarrierAsync(ReadLevel) is { Ok: false } barrier)
        {
            OutcomeError.NotExecuted(reply, barrier.Outcome);
            SendAwayAfter(barrier.Outcome);
            return;
        }

        await ReadPresentAsync(view => _services.Executor.ReadTransaction(_transaction.Bytes, view, reply), reply, isPart, isLong: true);
    }

    /// <summary>The commands about the node and the connection run once the others have, and only then.</summary>
    private async ValueTask ExecuteWithLocalsAsync(long cost, RespWriter reply)
    {
        using var others = NewReply();
        if (_transaction.IsLocal)
        {
            others.ArrayHeader(0);
        }
        else if (!_transaction.HasWrites)
        {
            await ReadTransactionAsync(others, isPart: true);
        }
        else if (new InnerReply(this) is var inner && await TryWriteTransactionAsync(inner, cost))
        {
            others.Raw(await inner.Reply.WaitAsync(_gone.Token));
        }

        if (!others.Written.StartsWith("*"u8) || others.Written.StartsWith("*-"u8))
        {
            reply.Raw(others.Written);
            return;
        }

        reply.ArrayHeader(_transaction.Count);
        var at = others.Written.IndexOf((byte)'\n') + 1;
        var done = 0;
        foreach (var local in _transaction.Locals)
        {
            for (; done < local.At; done++)
            {
                var length = ReplyReader.LengthOfFirst(others.Written[at..]);
                reply.Raw(others.Written.Slice(at, length));
                at += length;
            }

            await RunLocalAsync(local, reply);
            done++;
        }

        reply.Raw(others.Written[at..]);
    }

    private async ValueTask RunLocalAsync(QueuedTransaction.LocalPart local, RespWriter reply)
    {
        await CatchUpAsync(local.Spec, local.Raw);
        if (local.Spec is AsyncCommand command)
        {
            Interlocked.Increment(ref local.Spec.Stats.Calls);
            await RunWhileWantedAsync(command, local.Raw, reply, isWithinTransaction: true);
            return;
        }

        if (local.Spec is LocalCommand { IsAfterWrites: true })
        {
            // Messages are kept until the reply has left.
            _replies.Stream([]);
        }

        RunLocal((LocalCommand)local.Spec, CommandReader.Parse(local.Raw), reply);
    }
}
