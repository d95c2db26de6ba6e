using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Bags;

/// <summary>The commands of bags. Each is fast: its work depends on its arguments, and not on the size of the bag.</summary>
internal static class BagCommands
{
    // Redis has no class of keyspace events for this type, so it takes that of modules.
    private static readonly CommandGroup Group = new("bag", Events: KeyEventKinds.Module, Values: GroupValues.Collections);

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("BAGSET", -4, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, Group,
            "Sets the counts of members; returns how many are new.", Set)
        {
            Syntax = "key member count [member count ...]",
            Complexity = "O(N) where N is the number of members given.",
            Level = BagType.FirstLevel,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Check = PairsFit,
            Event = KeyEvent.Plain("bagset"),
        },
        new WriteCommand("BAGDEL", -3, KeySpec.At(1), CommandFlags.Fast, Group, "Takes members out of a bag; returns how many there were.", Delete)
        {
            Syntax = "key member [member ...]",
            Complexity = "O(N) where N is the number of members given.",
            Level = BagType.FirstLevel,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Budget = BudgetRule.Never,
            Event = KeyEvent.Emptying("bagdel"),
        },
        new ReadCommand("BAGCOUNT", 3, KeySpec.At(1), CommandFlags.Fast, Group, "Returns the count of a member.", Count)
        {
            Syntax = "key member",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
        },
        new ReadCommand("BAGTOTAL", 2, KeySpec.At(1), CommandFlags.Fast, Group, "Returns the sum of all counts.", Total)
        {
            Syntax = "key",
            KeyAccess = KeyAccess.ReadOnly,
        },
    ];

    /// <summary>It runs before the command goes to the log, so a wrong argument changes nothing.</summary>
    private static bool PairsFit(CommandArgs args, RespWriter reply)
    {
        if (args.Count % 2 != 0)
        {
            return RespError.WrongArity(reply, args[0]);
        }

        for (var i = 2; i < args.Count; i += 2)
        {
            if (!BagValue.IsCount(args[i + 1]))
            {
                return reply.Refuse("ERR value is out of range, must be positive"u8);
            }
        }

        return true;
    }

    private static void Set(ref WriteContext cx)
    {
        // A write does not rely on its row's Check: an entry of the log may come from any program.
        if (!PairsFit(cx.Args, cx.Reply))
        {
            return;
        }

        using var bag = cx.Bag(cx.Args[1]);
        if (bag.IsWrongType)
        {
            return;
        }

        var added = 0;
        for (var i = 2; i < cx.Args.Count; i += 2)
        {
            added += bag.Set(cx.Args[i], cx.Args[i + 1]) ? 1 : 0;
        }

        cx.Reply.Integer(added);
    }

    private static void Delete(ref WriteContext cx)
    {
        using var bag = cx.Bag(cx.Args[1]);
        if (bag.IsWrongType)
        {
            return;
        }

        var removed = 0;
        for (var i = 2; i < cx.Args.Count; i++)
        {
            removed += bag.Remove(cx.Args[i]) ? 1 : 0;
        }

        cx.Reply.Integer(removed);
    }

    private static void Count(ref ReadContext cx)
    {
        using var bag = cx.Bag(cx.Args[1]);
        if (!bag.IsWrongType)
        {
            cx.Reply.Integer(bag.CountOf(cx.Args[2]));
        }
    }

    private static void Total(ref ReadContext cx)
    {
        using var bag = cx.Bag(cx.Args[1]);
        if (!bag.IsWrongType)
        {
            cx.Reply.Integer(bag.Total);
        }
    }
}
