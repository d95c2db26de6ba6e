using KvNode.Commands.Table;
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

    /// <summary>Runs all commands, or none when a watched key has changed.</summary>
    private void RunTransaction(
        CommandsAhead commands, scoped CommandArgs header, ref ReadOnlySpan<byte> rest, KeyspaceView view, in Replies replies, int level)
    {
        var count = TransactionHeader.ReadCount(header);
        if (!TransactionHeader.IsUnchanged(header, view))
        {
            replies.Writer.NullArray();
            SkipCommands(commands, count, ref rest, view);
            return;
        }

        // A node whose clients have nothing to do with it has no use for the replies, and need not run the reads.
        var isElsewhere = view is WriteView && replies.Batch is null;
        var hasReader = !isElsewhere;
        var database = commands.Database;
        var hasRefused = false;
        commands.ScriptBudget.Reset();
        replies.Writer.ArrayHeader(count);
        for (; count > 0; count--)
        {
            if (isElsewhere)
            {
                replies.Writer.Reset();
            }
            else if (replies.Writer.Length > Limits.HeldReplyBytes && replies.Batch is not null)
            {
                hasReader &= replies.Batch.HandOver(replies.Run);
            }

            var spec = commands.Next(ref rest, view, out var args);
            if (spec is WriteCommand)
            {
                var errors = replies.Writer.Errors;
                Write(WriteOf(spec, args), args, (WriteView)view, replies, level, commands.ScriptBudget);
                hasRefused |= replies.Writer.Errors != errors;
            }
            else
            {
                CheckRead(spec, args);
                hasReader = hasReader && TryRead(spec!, args, view, replies, commands.ScriptBudget);
            }
        }

        commands.Database = database;
        if (view is WriteView writes)
        {
            State.EndTransaction(writes, hasRefused);
        }
    }

    private static void SkipCommands(CommandsAhead commands, uint count, ref ReadOnlySpan<byte> rest, KeyspaceView view)
    {
        var database = commands.Database;
        for (; count > 0; count--)
        {
            CheckInner(commands.Next(ref rest, view, out var args), args);
        }

        commands.Database = database;
    }

    private void CheckTransaction(scoped CommandArgs header, ref ReadOnlySpan<byte> rest)
    {
        for (var count = TransactionHeader.ReadCount(header); count > 0; count--)
        {
            CheckInner(_writes.Parse(ref rest, ref _checkRanges, out var args), args);
        }
    }

    /// <exception cref="InvalidDataException">The command has no place in a transaction.</exception>
    private static void CheckInner(CommandSpec? spec, in CommandArgs args)
    {
        if (spec is WriteCommand)
        {
            _ = WriteOf(spec, args);
        }
        else
        {
            CheckRead(spec, args);
        }
    }

    private static void CheckRead(CommandSpec? spec, in CommandArgs args)
    {
        if (spec is not (ReadCommand or ChunkedCommand) || !spec.ArityFits(args.Count))
        {
            throw new InvalidDataException("a transaction in the log holds a command that has no place there");
        }
    }
}
