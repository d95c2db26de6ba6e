using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>Commands that wait until a list has an element. The functions here run when there may be one, and never wait.</summary>
internal static class BlockingListCommands
{
    private const CommandFlags Waits = CommandFlags.Blocking | CommandFlags.NoScript;

    private static readonly WaitRule Rule = new(ValueKind.List, WaitRule.SecondsAtEnd, static (view, key, _) => Count(view, key));
    private static readonly WaitRule RuleOfSides = new(ValueKind.List, TryReadMove, static (view, key, _) => Count(view, key));
    private static readonly WaitRule RuleOfMany = new(ValueKind.List, TryReadPop, static (view, key, _) => Count(view, key));

    public static CommandSpec[] Table { get; } =
    [
        PopRow("BLPOP", "Takes the first element of the first list that has any, or waits for one.", static (ref cx) => Pop(ref cx, isFront: true)),
        PopRow("BRPOP", "Takes the last element of the first list that has any, or waits for one.", static (ref cx) => Pop(ref cx, isFront: false)),
        MoveRow("BLMOVE", 6, "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout", "6.2.0", RuleOfSides, static (ref cx) => Move(ref cx, ListMoveCommands.Move)),
        MoveRow("BRPOPLPUSH", 4, "source destination timeout", "2.2.0", Rule, static (ref cx) => Move(ref cx, ListMoveCommands.MoveLast)),
        new WriteCommand("BLMPOP", -5, KeySpec.None, CommandFlags.Blocking | CommandFlags.MovableKeys, "list",
            "Takes elements out of the first list that has any, or waits for one.", PopMany)
        {
            Syntax = "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
            Complexity = "O(N+M) where N is the number of keys and M is the number of elements returned.",
            Since = "7.0.0",
            KeyCountAt = 2,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            LeavesItems = true,
            PlainArgumentsMax = 0,
            Work = static (args, view) => ListMoveCommands.EstimatePop(args, view, 2),
            Wait = RuleOfMany,
            Event = KeyEvent.Popping(countAt: 2, "RIGHT", "rpop", otherwise: "lpop"),
        },
    ];

    private static long Count(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        using var list = view.List(key);
        return list.Count;
    }

    private static bool TryReadMove(CommandArgs args, out long milliseconds)
    {
        using var nobody = new RespWriter();
        return WaitRule.SecondsAtEnd(args, out milliseconds) && ListMoveCommands.TryReadSides(args, nobody, out _, out _);
    }

    private static bool TryReadPop(CommandArgs args, out long milliseconds)
    {
        using var nobody = new RespWriter();
        return WaitRule.SecondsAtStart(args, out milliseconds) && ListMoveCommands.TryReadPop(args, countAt: 2, "LEFT"u8, "RIGHT"u8, nobody, out _, out _, out _);
    }

    private static WriteCommand PopRow(string name, string summary, WriteHandler run) =>
        new(name, -3, new KeySpec(1, -2, 1), Waits, "list", summary, run)
        {
            Syntax = "key [key ...] timeout",
            Complexity = "O(N) where N is the number of keys.",
            Since = "2.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            LeavesItems = true,
            PlainArgumentsMax = 0,
            Wait = Rule,
            Event = KeyEvent.Emptying(name[1..]),
        };

    private static WriteCommand MoveRow(string name, int arity, string syntax, string since, WaitRule rule, WriteHandler run) =>
        new(name, arity, new KeySpec(1, 2, 1), Waits | CommandFlags.DenyOutOfSpace, "list",
            "Takes an element from an end of one list to an end of another, or waits for one.", run)
        {
            Syntax = syntax,
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            FurtherAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
            LeavesItems = true,
            PlainArgumentsMax = 0,
            Wait = rule,
            Event = ListMoveCommands.NotifyMove,
        };

    private static void Pop(ref WriteContext cx, bool isFront)
    {
        if (!WaitRule.TryReadSeconds(cx.Args[^1], cx.Reply, out _))
        {
            return;
        }

        for (var i = 1; i < cx.Args.Count - 1; i++)
        {
            using var list = cx.List(cx.Args[i]);
            if (list.IsWrongType)
            {
                return;
            }

            if (list.Exists)
            {
                cx.Reply.ArrayHeader(2);
                cx.Reply.Bulk(cx.Args[i]);
                cx.Reply.Bulk(list.Pop(isFront));
                return;
            }
        }

        cx.Reply.NullArray();
    }

    private static void Move(ref WriteContext cx, WriteHandler move)
    {
        if (WaitRule.TryReadSeconds(cx.Args[^1], cx.Reply, out _))
        {
            move(ref cx);
        }
    }

    private static void PopMany(ref WriteContext cx)
    {
        if (WaitRule.TryReadSeconds(cx.Args[1], cx.Reply, out _))
        {
            ListMoveCommands.PopFirst(ref cx, 2);
        }
    }
}
