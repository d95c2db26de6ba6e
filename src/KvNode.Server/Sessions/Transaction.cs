using System.Diagnostics;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>A client's way from WATCH and MULTI to EXEC. A transaction enters the log, or is read, as one command.</summary>
/// <remarks>The <see cref="Dispatcher"/> does that within its pass where it can. The asynchronous methods here run while nothing is
/// outstanding.</remarks>
internal sealed class Transaction(
    SessionServices services, ClientConnection connection, ClientState client, Reader reader, Gate gate, Invoker invoker, ReplySink sink)
{
    private readonly QueuedTransaction _queued = client.Queued;
    private UserRights? _rightsAtMulti;
    private AccessScope _scopeAtMulti;

    /// <summary>The logged commands of EXEC have run, and those about the node and the connection follow. Any thread reads it.</summary>
    public bool RunsLocals { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    private bool HasOtherRights => _rightsAtMulti?.HasReachOf(client.Login.Rights) != true || !connection.Login.IsValid || IsForbiddenBySettings();

    private CallSize Size => _queued.SizeWith(services.Store.HoldsLongValues);

    /// <summary>Takes a step that needs no store.</summary>
    /// <returns>False: it is a WATCH or an EXEC that has to run.</returns>
    public bool TryAnswer(TransactionCommand command, RespWriter reply)
    {
        _ = command.Stats.Calls.Add();
        switch (command.Step)
        {
            case TransactionStep.Watch when !_queued.IsOpen:
                return false;
            case TransactionStep.Execute when _queued.IsOpen:
                return TryAnswerExecute(command, reply);
            case TransactionStep.Begin when !_queued.IsOpen:
                _queued.Begin(client.Info.Database);
                _rightsAtMulti = client.Login.Rights;
                _scopeAtMulti = services.Executor.State.Users.ScopeOf(database: 0);
                reply.Ok();
                break;
            case TransactionStep.Discard when _queued.IsOpen:
                _queued.End();
                reply.Ok();
                break;
            default:
                Interlocked.Increment(ref command.Stats.Failed);
                reply.Error(command.Step switch
                {
                    TransactionStep.Begin => "ERR MULTI calls can not be nested"u8,
                    TransactionStep.Watch => "ERR WATCH inside MULTI is not allowed"u8,
                    TransactionStep.Execute => "ERR EXEC without MULTI"u8,
                    _ => "ERR DISCARD without MULTI"u8,
                });
                break;
        }

        _queued.ShowIn(client.Info);
        return true;
    }

    public void Enqueue(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        if (gate.AdmitsAfterMulti(spec, args, reply) && FitsInMemory(spec, args, reply)
            && (_queued.IsRefused || _queued.TryAdd(spec, args, client.LogFormOf(spec, args), DatabaseNumber.CountFor(services.Node, client.Info))
                || reply.Refuse("ERR the transaction is longer than the allowed maximum"u8)))
        {
            reply.Raw("+QUEUED\r\n"u8);
            _queued.ShowIn(client.Info);
        }
        else
        {
            Refuse();
        }
    }

    /// <summary>A command was refused. After MULTI, EXEC will run no other one.</summary>
    public void Refuse()
    {
        _queued.Refuse();
        _queued.ShowIn(client.Info);
    }

    /// <summary>EXEC itself was refused. It ends the transaction all the same.</summary>
    /// <param name="replyAt">Start of the error.</param>
    public void RefuseExecute(RespWriter reply, int replyAt)
    {
        var refused = RespError.ExecRefused(reply.Written[replyAt..^2]);
        reply.Truncate(replyAt);
        reply.Error(refused);
        client.DiscardTransaction();
    }

    /// <summary>Looks up the keys of WATCH, so that the view knows whether one has expired.</summary>
    public static void FindKeys(CommandArgs args, StoreReadView view)
    {
        for (var i = 1; i < args.Count; i++)
        {
            _ = view.Exists(args[i]);
        }
    }

    /// <summary>Notes the revisions of the pending keys, and answers.</summary>
    public void Watch(CommandArgs args, StoreReadView view, RespWriter reply)
    {
        if (view.Pinned is not null && services.Table.TryFindRow(args, out var row) && !ShardCheck.Admits(view, row, args, reply))
        {
            return;
        }

        _queued.Watches.Confirm(view);
        reply.Ok();
        if (services.Stats.HotKeys is { } counts && services.Table.TryFindRow(args, out var watch))
        {
            counts.AddCall(watch, args, began: Stopwatch.GetTimestamp(), "+OK\r\n"u8.Length);
        }
    }

    public async ValueTask WatchAsync(PendingCommand command)
    {
        using var reply = connection.NewReply();
        var watches = _queued.Watches;
        if (await connection.RunAsync(command.IsSlow, () => watches.TryAddPending(client.Info.Database, command.Args, reply)))
        {
            var tracked = watches.WhenTrackedAsync();
            if (await reader.TryPassBarrierAsync(reader.Level, command, reply))
            {
                await tracked;
                _ = await reader.ReadAsync(view => FindKeys(command.Args, view), view => Watch(command.Args, view, reply), reply, isSlow: false);
            }
        }

        watches.DropPending();
        connection.Replies.Answer(reply.Written);
    }

    /// <summary>The cost of the queued commands.</summary>
    public WriteCost CostOf(long estimate)
    {
        var isLong = _queued.AppliesSlowly || _queued.HasBudgetedWrite || WriteCost.HasWatchers(services.Store);
        var isPaced = isLong || !Size.IsBounded;
        return new WriteCost(estimate, isLong, isPaced);
    }

    /// <summary>The stored bytes that the queued commands may return. The estimate of a script is its time, and says nothing about that.</summary>
    public long ReplyBytesOf(long estimate) => services.Store.HoldsLongValues && !_queued.AppliesSlowly ? estimate - _queued.CostOfArguments : 0;

    /// <summary>The reply may be so long that it must be measured first. An estimate looks at few items, so it is not trusted where no file can make up for it.</summary>
    public bool NeedsRehearsal(long estimate) =>
        estimate - _queued.CostOfArguments > connection.PlainReplyBytesMax || ((connection.IsOverHttp || _queued.Locals.Count > 0) && !Size.IsBounded);

    public void End() => client.DiscardTransaction();

    /// <param name="staysOpen">The caller repeats EXEC, or calls <see cref="End"/>.</param>
    public async ValueTask ExecuteAsync(bool staysOpen)
    {
        using var reply = connection.NewReply();
        connection.Replies.Expect(1);
        try
        {
            var cost = Size.IsBounded ? _queued.CostOfArguments : await connection.RunAsync(isSlow: true, Estimate);
            var isAdmitted = !_queued.HasWrites || await TryPrepareWriteAsync(cost, reply);
            if (isAdmitted && _queued.Locals.Count > 0)
            {
                await ExecuteWithLocalsAsync(cost, reply);
            }
            else if (isAdmitted && !_queued.HasWrites)
            {
                await ReadAsync(reply, isPart: false);
            }
            else if (isAdmitted && TryWrite(sink, cost))
            {
                return;
            }

            await CopyAsync(reply.Length, () => connection.Replies.Deliver(reply.Written, 1));
        }
        catch (Exception e) when (e is OperationCanceledException or ReplyTooLargeException)
        {
            // The client went away, or asked for more than it may.
            connection.CutOff(e.Message);
            connection.Replies.Deliver([], 1);
        }
        finally
        {
            RunsLocals = false;
            if (!staysOpen)
            {
                End();
            }
        }
    }

    /// <summary>The log would refuse a longer one at EXEC. Until then it would take memory that the node does not have.</summary>
    private bool FitsInMemory(CommandSpec spec, CommandArgs args, RespWriter reply)
    {
        var bytes = _queued.Length + (long)args.Raw.Length;
        if (bytes < CommandLimits.LargeCommandBytes || !(_queued.HasWrites || spec is WriteCommand))
        {
            return true;
        }

        var bytesMax = new MemoryBound(services.Engine.WriteMemory.MiB).CommandBytes;
        return bytes <= bytesMax || reply.Refuse(Encoding.ASCII.GetBytes($"ERR the transaction is longer than {MemoryBound.Describe(bytesMax)}; {MemoryBound.Remedy}"));
    }

    private bool TryAnswerExecute(TransactionCommand command, RespWriter reply)
    {
        var errors = reply.Errors;
        if (_queued.IsRefused)
        {
            reply.Error("EXECABORT Transaction discarded because of previous errors."u8);
        }
        else if (HasOtherRights)
        {
            RefuseForRights(reply);
        }
        else if (_queued is { Count: 0, IsLocal: true })
        {
            reply.ArrayHeader(0);
        }
        else
        {
            return false;
        }

        Interlocked.Add(ref command.Stats.Failed, reply.Errors - errors);
        client.DiscardTransaction();
        return true;
    }

    /// <summary>Any change of the user's rights discards the transaction. That is a denial only if the new rights forbid one of its commands.</summary>
    private void RefuseForRights(RespWriter reply)
    {
        reply.Error(RightsRecheck.TransactionRefused);
        var (rights, login) = (services.Executor.Rights, connection.Login);
        if (!client.IsLoggedIn || !login.IsValid || rights.TryLogDenial(login, _queued.Commands, client.Info.Database))
        {
            return;
        }

        foreach (var local in _queued.Locals)
        {
            if (DenialOf(local, out var at) is not Denial.None and var denial)
            {
                var subject = AccessLog.SubjectOf(denial, local.Spec, CommandReader.Parse(local.Raw), at);
                services.Executor.State.Users.Refusals.Add(denial, isWithinTransaction: true, subject, client.Login.Name, client.Info);
                return;
            }
        }
    }

    /// <summary>A setting such as <c>acl-strict-keyspace</c> has changed since MULTI, and now forbids a queued command.</summary>
    private bool IsForbiddenBySettings()
    {
        if (client.Login.IsUnrestricted || _scopeAtMulti == services.Executor.State.Users.ScopeOf(database: 0))
        {
            return false;
        }

        foreach (var local in _queued.Locals)
        {
            if (DenialOf(local, out _) != Denial.None)
            {
                return true;
            }
        }

        return !services.Executor.Rights.Permits(client.Login, _queued.Commands, client.Info.Database);
    }

    private Denial DenialOf(QueuedTransaction.LocalPart local, out int at) =>
        client.Login.Rights.Check(local.Spec, CommandReader.Parse(local.Raw), client.ScopeOf(local.Database), out at);

    private long Estimate()
    {
        using var view = reader.OpenView();
        var costMax = Math.Max(CommandLimits.WriteCostMax, services.RespLimits.ValueBytesMax);
        return TransactionCost.Estimate(services.Table, _queued.Commands, view, costMax + _queued.CostOfArguments);
    }

    private ReplyRehearsal Rehearse()
    {
        using var view = reader.OpenView();
        var rehearsal = new ReplyRehearsal(services.Executor, client.Protocol, Math.Min(services.Proposer.ReplyBytesMax, ProtocolLimits.ReplyBytesMax));
        rehearsal.Run(_queued.Commands, view, client.Login.Rights.WorkBudgetMs);
        return rehearsal;
    }

    /// <returns>False after the reply says that there is no place for the transaction's own.</returns>
    private async ValueTask<bool> TryPlaceReplyAsync(long cost, RespWriter reply)
    {
        var bytesInMemory = ReplyBytesOf(cost);
        if (NeedsRehearsal(cost))
        {
            var rehearsal = await connection.RunAsync(isSlow: true, Rehearse);
            if (rehearsal.Refusal is { } refusal)
            {
                client.Info.CountRefusal();
                return reply.Refuse(refusal);
            }

            var isWhole = _queued.Locals.Count > 0;
            if (!connection.TryPlaceReply(rehearsal.Bytes, isWhole, "EXECABORT Transaction discarded because of:", reply))
            {
                return false;
            }

            bytesInMemory = Math.Max(bytesInMemory, isWhole || connection.IsOverHttp ? rehearsal.Bytes : 0);
        }

        return await connection.TryReserveReplyAsync(bytesInMemory, reply);
    }

    /// <returns>False after the reply says why the transaction is not proposed.</returns>
    private async ValueTask<bool> TryPrepareWriteAsync(long cost, RespWriter reply)
    {
        if (!await TryPlaceReplyAsync(cost, reply))
        {
            return false;
        }

        if (_queued.LacksHistory)
        {
            // Another failure, such as a redirect, meets the transaction itself at once.
            var inner = new InnerReply(services, connection, reader);
            services.Proposer.AddLoneWrite(inner, WatchTracker.StartOfHistory(), cost: default);
            if (await inner.WaitAsync() is var outcome && OutcomeError.IsUnavailable(outcome))
            {
                reply.Error(outcome.AsSpan(1..^2));
                connection.CloseAfterReply();
                return false;
            }
        }

        return true;
    }

    /// <returns>False when the client has gone: nothing was proposed.</returns>
    private bool TryWrite(ReplyReceiver target, long estimate)
    {
        if (connection.Output.Closed)
        {
            return false;
        }

        services.Proposer.AddLoneWrite(target, _queued.Seal(), CostOf(estimate));
        return true;
    }

    /// <param name="isPart">The reply stays in the writer, and is not sent.</param>
    private async ValueTask ReadAsync(RespWriter reply, bool isPart)
    {
        if (await reader.BarrierAsync(reader.Level) is { Ok: false } barrier)
        {
            services.Proposer.Failures.NotExecuted(reply, barrier.Outcome);
            connection.SendAwayAfter(barrier.Outcome);
        }
        else if (HasOtherRights)
        {
            RefuseForRights(reply);
        }
        else
        {
            _ = await (isPart ? reader.ReadAsync(Read, accept: null, reply, isSlow: true) : reader.ReadAndSendAsync(Read, reply, isSlow: true));
        }

        connection.Timer.EndReads(1);

        void Read(StoreReadView view) => services.Executor.ReadTransaction(_queued.Seal(), view, reply);
    }

    /// <summary>The commands about the node and the connection run once the others have, and only then.</summary>
    private async ValueTask ExecuteWithLocalsAsync(long cost, RespWriter reply)
    {
        using var others = connection.NewReply();
        if (_queued.IsLocal)
        {
            others.ArrayHeader(0);
        }
        else if (!_queued.HasWrites)
        {
            await ReadAsync(others, isPart: true);
        }
        else
        {
            var inner = new InnerReply(services, connection, reader)
            {
                Counter = new ClientStandIn(client.Info),
                ArrivedAt = connection.Timer.ArrivedAt,
                Login = connection.Login,
                MayBePaced = true,
            };
            var written = TryWrite(inner, cost) ? await inner.WaitAsync() : [];
            await CopyAsync(written.Length, () => others.Raw(written));
        }

        if (!others.Written.StartsWith("*"u8) || others.Written.StartsWith("*-"u8))
        {
            reply.Raw(others.Written);
            return;
        }

        using var locals = connection.NewReply();
        var ends = new List<int>(_queued.Locals.Count);
        RunsLocals = true;
        foreach (var local in _queued.Locals)
        {
            await RunLocalAsync(new PendingCommand(local.Spec, local.Raw), locals);
            ends.Add(locals.Length);
        }

        await CopyAsync(others.Length + (long)locals.Length, () => Interleave(others.Written, locals.Written, ends, reply));
    }

    /// <param name="others">The array of the replies to the other commands.</param>
    /// <param name="ends">The end of each local command's reply.</param>
    private void Interleave(ReadOnlySpan<byte> others, ReadOnlySpan<byte> locals, List<int> ends, RespWriter reply)
    {
        reply.ArrayHeader(_queued.Count);
        others = others[(others.IndexOf((byte)'\n') + 1)..];
        var (done, start) = (0, 0);
        for (var i = 0; i < ends.Count; i++)
        {
            for (; done < _queued.Locals[i].At; done++)
            {
                var length = ReplyReader.LengthOfFirst(others);
                reply.Raw(others[..length]);
                others = others[length..];
            }

            reply.Raw(locals[start..ends[i]]);
            start = ends[i];
            done++;
        }

        reply.Raw(others);
    }

    /// <summary>A copy of many megabytes would hold up the other clients of the socket loop.</summary>
    private async ValueTask CopyAsync(long bytes, Action copy) => _ = await connection.RunAsync(isSlow: bytes > CommandLimits.PromptBytesMax, () =>
    {
        copy();
        return true;
    });

    private async ValueTask RunLocalAsync(PendingCommand command, RespWriter reply)
    {
        if (!await invoker.TryCatchUpAsync(command, reply))
        {
            return;
        }

        services.Node.Monitors.Show(client.Info.Database, client.Info.RemoteAddress, command.Spec, command.Args);
        if (command.Spec is not LocalCommand local)
        {
            _ = command.Spec.Stats.Calls.Add();
            await invoker.RunAsync(command, reply, isWithinTransaction: true);
            return;
        }

        if (local.IsAfterWrites)
        {
            // Messages are kept until the reply has left.
            connection.Replies.Stream([]);
        }

        await invoker.RunLocalAsync(command, reply);
    }
}
