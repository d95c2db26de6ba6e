using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The <see cref="ShardCheck"/> where commands run, as they stand in the log or among reads. The nodes' own commands pass, and so does a
/// transaction that begins with one: they bring and remove the keys that are not served.</summary>
/// <remarks>One thread at a time for each instance.</remarks>
internal sealed class LoggedSlots(CommandTable table)
{
    private ArgRange[] _ranges = new ArgRange[16];

    /// <returns>False after the error has been written.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool Admits(CommandSpec command, CommandArgs args, KeyspaceView view, RespWriter reply, int level = ClusterLevel.OfThisProgram) =>
        SlotTable.In(view) is not { } slots || ShardCheck.PassesAtOnce(slots, command, args, view.Database) || AdmitsWhole(command, args, view, reply, level);

    /// <param name="commands">Begins with the transaction's commands. The executor finds out whether they are malformed.</param>
    /// <param name="slot">Of its keys; null: it names none.</param>
    /// <inheritdoc cref="Admits"/>
    public bool AdmitsTransaction(SlotTable slots, ReadOnlySpan<byte> commands, uint count, int database, int level, RespWriter reply, out int? slot)
    {
        var check = default(ShardCheck);
        slot = null;
        for (var done = 0; done < count && CommandReader.TryParse(commands, ref _ranges, out var args, out var consumed); commands = commands[consumed..])
        {
            if (!table.TryFindRow(args, out var command) || !command.ArityFits(args.Count))
            {
                break;
            }

            if (command is LocalCommand)
            {
                database = CommandsAhead.DatabaseOf(args);
                continue;
            }

            var sent = command.IsOfNodes ? RunAsCommands.SentBy(command, ref args) : command;
            if (done++ == 0 && sent.IsOfNodes)
            {
                return true;
            }

            check.Add(sent, args, slots.Rule, database, level);
        }

        slot = check.Slot;
        if (slots.Rule.HasAnchor && check.NeedsAllShards)
        {
            // A front that lacks a new prefix takes the pattern for anchored, and its client would get a part for the whole.
            return reply.Refuse("CROSSSLOT A transaction cannot list, count or delete all keys of a pattern that may match spread keys"u8);
        }

        return check.Admits(slots, reply);
    }

    private static bool AdmitsWhole(CommandSpec command, CommandArgs args, KeyspaceView view, RespWriter reply, int level)
    {
        if (view is StoreReadView && reply.Client is ClientInfo { HasFront: true } && ShardCheck.PassesForFront(SlotTable.In(view)!, command, args, view.Database))
        {
            return true;
        }

        var sent = command.IsOfNodes ? RunAsCommands.SentBy(command, ref args) : command;
        if (sent.IsOfNodes || ShardCheck.Admits(view, sent, args, reply, level))
        {
            return true;
        }

        _ = Interlocked.Add(ref sent.Stats.Rejected, reply.Client is null ? 0 : 1);
        return false;
    }
}
