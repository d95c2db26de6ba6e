using System.Text;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

// A transaction is one command of an entry, or one read of a batch: see TransactionHeader.
internal sealed partial class Executor
{
    private CommandsAhead? _spare;

    /// <summary>Runs a transaction that holds only reads. Any thread.</summary>
    /// <param name="raw">The header and the commands.</param>
    /// <param name="view">With the client's database selected; another one may be selected afterwards.</param>
    public void ReadTransaction(ReadOnlySpan<byte> raw, KeyspaceView view, RespWriter reply)
    {
        var commands = Interlocked.Exchange(ref _spare, null) ?? new CommandsAhead(table);
        commands.Begin();
        commands.Database = view.Database;
        var spec = commands.Next(ref raw, view, out var header);
        Invariant.Check(spec is TransactionCommand, "a transaction begins with its header");
        RunTransaction(commands, header, ref raw, view, new Replies(reply), level: 0);
        _spare = commands;
    }

    /// <summary>Runs all commands, or none: when a watched key has changed, a slot is not served, or the writes are beyond the budget.</summary>
    private void RunTransaction(
        CommandsAhead commands, scoped CommandArgs header, ref ReadOnlySpan<byte> rest, KeyspaceView view, in Replies replies, int level)
    {
        var count = TransactionHeader.ReadCount(header);
        if (!TransactionHeader.IsUnchanged(header, view) || (view is WriteView entry && !Watches.IsUnchanged(header, entry, level)))
        {
            replies.Writer.NullArray();
            commands.Skip(count, ref rest, view);
            return;
        }

        var database = commands.Database;
        int? slot = null;
        if (SlotTable.In(view) is { } slots && !commands.Slots.AdmitsTransaction(slots, rest, count, database, level, replies.Writer, out slot))
        {
            commands.Skip(count, ref rest, view);
            return;
        }

        commands.ScriptBudget.Reset(slot);
        var hasRefused = level >= Since.MeteredWrites
            ? RunWithinBudget(commands, count, ref rest, (WriteView)view, replies, level)
            : RunCommands(commands, ref count, ref rest, view, replies, level, budget: default, out _);
        commands.Database = database;
        if (view is WriteView writes)
        {
            State.EndTransaction(writes, hasRefused);
        }
    }

    /// <inheritdoc cref="RunCommands"/>
    private bool RunWithinBudget(CommandsAhead commands, uint count, ref ReadOnlySpan<byte> rest, WriteView view, in Replies replies, int level)
    {
        var replyAt = replies.Mark();
        var before = new UndoPoint(view, State, Channels, level, CommandUser.BudgetMsOfSender(State));
        State.Users.BeginTransaction();
        var hasRefused = RunCommands(commands, ref count, ref rest, view, replies, level, before.Budget, out var refusal);
        refusal ??= State.Space.IsExceeded ? OutcomeError.OnReserve : null;
        if (refusal is null)
        {
            before.Keep();
            State.Users.EndTransaction();
            return hasRefused;
        }

        Undo(before, view);
        commands.Skip(count, ref rest, view);
        replies.TakeBack(replyAt);
        replies.Writer.Error(refusal);
        return true;
    }

    /// <param name="count">Gets the number of commands that have not begun.</param>
    /// <param name="budget">That of the view's meter, if it has one.</param>
    /// <param name="refusal">The error if the meter has ended the writes; else null.</param>
    /// <returns>True when a write has answered with an error.</returns>
    private bool RunCommands(
        CommandsAhead commands, ref uint count, ref ReadOnlySpan<byte> rest, KeyspaceView view, in Replies replies, int level, WorkBudget budget,
        out byte[]? refusal)
    {
        // A node that neither sends nor keeps the replies need not run the reads.
        var isElsewhere = view is WriteView && !replies.HasReceiver;
        var hasReader = !isElsewhere;
        var hasRefused = false;
        var monitored = ClientInfo.Behind(replies.Writer) is { Monitors.Any: true } client ? client : null;
        WorkBudget? ofReads = null;
        refusal = null;
        replies.Writer.ArrayHeader(count);
        for (; count > 0 && refusal is null; count--)
        {
            if (isElsewhere)
            {
                replies.Writer.Reset();
            }
            else if (replies.IsFull && replies.HasReceiver)
            {
                hasReader &= replies.HandOver();
            }

            var spec = commands.Next(ref rest, view, out var args);
            if (monitored is not null && spec is not null)
            {
                var sentArgs = args;
                var sent = RunAsCommands.SentBy(spec, ref sentArgs);
                monitored.Monitors!.Show(view.Database, monitored.RemoteAddress, sent, sentArgs);
            }

            if (spec is WriteCommand)
            {
                var (errors, began) = (replies.Writer.Errors, SlowWrites.Begin(spec, args));
                refusal = TryWrite(EntryCheck.WriteOf(spec, args), args, (WriteView)view, replies, level, commands.ScriptBudget, budget);
                hasRefused |= replies.Writer.Errors != errors;
                if (began != 0)
                {
                    State.HasRolledBack |= refusal is not null;
                    SlowWrites.EndInner(spec, args, began, view, replies);
                }
            }
            else
            {
                EntryCheck.CheckRead(spec, args);
                hasReader = hasReader && TryReadWithinBudget(commands, spec!, args, view, replies, ref ofReads);
            }
        }

        return hasRefused;
    }

    /// <returns>The error if the meter has ended it, or if it is a script that takes the transaction back; else null.</returns>
    private byte[]? TryWrite(
        WriteCommand command, CommandArgs args, WriteView view, in Replies replies, int level, SharedScriptBudget scriptBudget, WorkBudget budget)
    {
        if (command is { IsOfNodes: true, Budget.IsNever: true })
        {
            // The transaction is the node's own. It may hold writes that a source has done already, and nobody could send them again.
            view.Meter.Stop();
        }
        else if (State.IsReplaying)
        {
            // Its records can go into a file, but not what it gathers before it writes, as SORT does.
            view.Meter.BoundHeld(State.EntryMemory.Bytes);
        }

        var replyAt = replies.Writer.Length;
        try
        {
            Write(command, args, view, replies, level, scriptBudget);
            return scriptBudget.Writes.Refusal;
        }
        catch (OverBudgetException) when (State.IsReplaying)
        {
            (State.ReplayLacksWrite, view.IsWriting) = (true, false);
            view.Meter.Stop();
            view.Meter.EndCommand();
            State.Indexes.EndCommand();
            _ = replies.Writer.TryEndWrite();
            replies.Writer.Truncate(replyAt);
            replies.Writer.Error(Encoding.ASCII.GetBytes($"ERR it needs more than {MemoryBound.Describe(State.EntryMemory.Bytes)}, so all keys are copied anew"));
            return null;
        }
        catch (OverBudgetException e)
        {
            _ = replies.Writer.TryEndWrite();
            return RefusalOf(command, args, replies, budget, e, BudgetStep.Transaction);
        }
    }

    /// <summary>A read beyond the budget of the reads answers with an error. The writes stay, because the other nodes know nothing of it.</summary>
    /// <param name="budget">Null before the first read.</param>
    /// <returns>False when the client is cut off.</returns>
    private bool TryReadWithinBudget(
        CommandsAhead commands, CommandSpec spec, CommandArgs args, KeyspaceView view, in Replies replies, ref WorkBudget? budget)
    {
        var (ofWrites, replyAt) = (view.Meter, replies.Writer.Length);
        view.Meter = commands.ReadMeter;
        try
        {
            if (budget is null)
            {
                view.Meter.Stop();
                budget = CommandUser.BudgetOfRead(State, view, replies.Writer);
                view.Meter.Start(budget.Value.WorkMax, budget.Value.BytesMax);
            }

            view.Meter.EndCommand();
            return TryRead(spec, args, view, replies, commands.ScriptBudget);
        }
        catch (OverBudgetException e)
        {
            replies.Writer.Truncate(replyAt);
            replies.Writer.Error(RefusalOf(spec, args, replies, budget.GetValueOrDefault(), e, BudgetStep.Read));
            return true;
        }
        finally
        {
            view.Meter = ofWrites;
        }
    }
}
