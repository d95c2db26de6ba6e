using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Runs MULTI, EXEC, DISCARD and WATCH within a pass, or defers them to <see cref="Transaction"/>.</summary>
internal static class PassTransactions
{
    public static Turn RunStep(ref Pass pass, TransactionCommand command, CommandArgs args)
    {
        if (pass.Session.Transaction.TryAnswer(command, pass.Reply))
        {
            return Turn.Next;
        }

        if (command.Step == TransactionStep.Watch)
        {
            return Watch(ref pass, command, args);
        }

        if (pass.Session.Gate.MayMeetHandOver(command) || !TryExecute(ref pass, pass.Client.Queued))
        {
            return pass.Defer(command, args);
        }

        pass.Client.DiscardTransaction();
        return Turn.Next;
    }

    private static Turn Watch(ref Pass pass, TransactionCommand command, CommandArgs args)
    {
        var size = pass.SizeOf(command, args);
        if (!pass.Direct || size.HasLongArguments || !pass.Session.Reader.CanReadLocally)
        {
            return pass.Defer(command, args, isSlow: size.HasLongArguments);
        }

        var watches = pass.Client.Queued.Watches;
        try
        {
            if (!watches.TryAddPending(pass.Client.Info.Database, args, pass.Reply))
            {
                return Turn.Next;
            }

            // An earlier read of the pass may have opened the view.
            if (!watches.WhenTrackedAsync().IsCompleted || pass.View().Index != pass.Services.Store.AppliedIndex)
            {
                return pass.Defer(command, args);
            }

            var lookup = new WatchLookup(args);
            var outcome = ReadAttempt.Run(ref lookup, pass.View(), pass.Reply, pass.Session.Reader).Outcome;
            if (outcome == ReadOutcome.Done)
            {
                var confirmation = new WatchConfirmation(pass.Session.Transaction, args);
                outcome = ReadAttempt.Run(ref confirmation, pass.View(), pass.Reply, clock: null).Outcome;
            }

            return outcome switch
            {
                ReadOutcome.Done => Turn.Next,
                ReadOutcome.Expired => pass.Defer(command, args),
                _ => pass.Defer(command, args, isSlow: true),
            };
        }
        finally
        {
            watches.DropPending();
        }
    }

    /// <summary>Most transactions enter the log, or are read, within the pass.</summary>
    /// <returns>False: it is long, costs much, or holds commands about the node or the connection.</returns>
    private static bool TryExecute(ref Pass pass, QueuedTransaction transaction)
    {
        var size = transaction.SizeWith(pass.Services.Store.HoldsLongValues);
        if (transaction.Locals.Count > 0 || transaction.Length >= CommandLimits.LargeCommandBytes || (!size.IsBounded && size.HasLongArguments))
        {
            return false;
        }

        // The client's own writes come first, so they count as changes at any cluster level, and make no gap in the history.
        if (transaction.Watches.Count > 0 && (!pass.Direct || transaction.LacksHistory))
        {
            return false;
        }

        var cost = size.IsBounded ? transaction.CostOfArguments
            : TransactionCost.Estimate(pass.Services.Table, transaction.Commands, pass.Estimates(), CommandLimits.PipelinedCostMax);
        return transaction.HasWrites ? TryWrite(ref pass, transaction, cost) : cost <= CommandLimits.PromptCostMax && TryRead(ref pass, transaction);
    }

    private static bool TryWrite(ref Pass pass, QueuedTransaction transaction, long estimate)
    {
        if (estimate > CommandLimits.PipelinedCostMax || pass.Services.Proposer.ExpectsRefusal
            || pass.Session.Transaction.ReplyBytesOf(estimate) >= Limits.ReservedReplyBytesMin || pass.Session.Transaction.NeedsRehearsal(estimate))
        {
            return false;
        }

        pass.Settle(mayWait: pass.Connection.Channel is null && HasOnlyConfirmations(pass.Reply, transaction));
        pass.Owe(isWrite: true);
        pass.Sink.LastReads = null;
        pass.Sink.WrittenBytes += transaction.Length + Limits.StoredKeyBytes;
        pass.AddWrite(transaction.Seal(), pass.Session.Transaction.CostOf(estimate));
        return true;
    }

    /// <summary>Libraries send a transaction at once, and have no use for +OK and +QUEUED before the reply to EXEC. One send for all of them saves a fifth
    /// of the transaction's time. Any other reply leaves at once, because the commit may take long.</summary>
    private static bool HasOnlyConfirmations(RespWriter reply, QueuedTransaction transaction)
    {
        var queued = "+QUEUED\r\n"u8;
        var rest = reply.Written;
        for (var i = 0; i < transaction.Count && rest.EndsWith(queued); i++)
        {
            rest = rest[..^queued.Length];
        }

        // MULTI, and a WATCH before it.
        return (transaction.Watches.Count > 0 ? "+OK\r\n+OK\r\n"u8 : "+OK\r\n"u8).EndsWith(rest);
    }

    private static bool TryRead(ref Pass pass, QueuedTransaction transaction)
    {
        if (!pass.Direct || !pass.Session.Reader.CanReadLocally)
        {
            // Only this node knows of changes to watched keys, and it may not have applied them yet.
            var raw = transaction.Seal();
            var needsClock = pass.Services.Store.HoldsExpiring && DueReads.MayFind(pass.Services.Table, raw, pass.Estimates(), pass.Services.Engine.TimeMs);
            return transaction.Watches.Count == 0 && PassReads.TryAddRead(ref pass, raw, needsClock);
        }

        // After any other outcome the transaction is read again where it keeps nobody waiting.
        var read = new TransactionRead(pass.Services.Executor, transaction);
        if (ReadAttempt.Run(ref read, pass.View(), pass.Reply, pass.Session.Reader).Outcome != ReadOutcome.Done)
        {
            return false;
        }

        pass.Reads++;
        return true;
    }

    private readonly ref struct WatchLookup(CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        public void Run(StoreReadView view, RespWriter reply) => Transaction.FindKeys(_args, view);
    }

    private readonly ref struct WatchConfirmation(Transaction transaction, CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        public void Run(StoreReadView view, RespWriter reply) => transaction.Watch(_args, view, reply);
    }

    private readonly struct TransactionRead(Executor executor, QueuedTransaction transaction) : IRead
    {
        public void Run(StoreReadView view, RespWriter reply)
        {
            using var quota = PromptQuota.Begin(view);
            executor.ReadTransaction(transaction.Seal(), view, reply);
        }
    }
}
