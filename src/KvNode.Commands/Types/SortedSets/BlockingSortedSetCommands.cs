using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Commands that wait until a sorted set has a member. The functions here run when there may be one, and never wait.</summary>
internal static class BlockingSortedSetCommands
{
    private const int CountAt = 2;

    private static readonly WaitRule Rule = new(ValueKind.SortedSet, WaitRule.SecondsAtEnd, static (view, key, _) => Count(view, key));
    private static readonly WaitRule RuleOfMany = new(ValueKind.SortedSet, TryReadPop, static (view, key, _) => Count(view, key));

    public static CommandSpec[] Table { get; } =
    [
        PopRow("BZPOPMIN", "Takes the member with the least score out of the first sorted set that has any, or waits for one.", isLast: false),
        PopRow("BZPOPMAX", "Takes the member with the greatest score out of the first sorted set that has any, or waits for one.", isLast: true),
        new WriteCommand("BZMPOP", -5, KeySpec.None, CommandFlags.Blocking | CommandFlags.MovableKeys, "sorted-set",
            "Takes members out of the first sorted set that has any, or waits for one.", PopMany)
        {
            Syntax = "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
            Complexity = "O(K)+O(M*log(N)) where K is the number of keys, N that of members and M that of members taken out.",
            Since = "7.0.0",
            KeyCountAt = CountAt,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            LeavesItems = true,
            PlainArgumentsMax = 0,
            Work = static (args, view) => SortedSetPopCommands.EstimatePopOfMany(args, view, CountAt),
            Wait = RuleOfMany,
            Event = KeyEvent.Popping(CountAt, "MAX", "zpopmax", otherwise: "zpopmin"),
        },
    ];

    private static long Count(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        using var set = view.SortedSet(key);
        return set.Count;
    }

    private static bool TryReadPop(CommandArgs args, out long milliseconds)
    {
        using var nobody = new RespWriter();
        return WaitRule.SecondsAtStart(args, out milliseconds) && SortedSetPopCommands.TryReadPop(args, CountAt, nobody, out _, out _, out _);
    }

    private static WriteCommand PopRow(string name, string summary, bool isLast) =>
        new(name, -3, new KeySpec(1, -2, 1), CommandFlags.Blocking | CommandFlags.NoScript | CommandFlags.Fast, "sorted-set", summary,
            (ref cx) => Pop(ref cx, isLast))
        {
            Syntax = "key [key ...] timeout",
            Complexity = "O(log(N)) where N is the number of members.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            LeavesItems = true,
            PlainArgumentsMax = 0,
            Wait = Rule,
            Event = KeyEvent.Emptying(name[1..]),
        };

    private static void Pop(ref WriteContext cx, bool isLast)
    {
        if (!WaitRule.TryReadSeconds(cx.Args[^1], cx.Reply, out _))
        {
            return;
        }

        for (var i = 1; i < cx.Args.Count - 1; i++)
        {
            if (SortedSetPopCommands.TryPop(ref cx, cx.Args[i], isLast, count: 1, PopForm.KeyAndFlat))
            {
                return;
            }
        }

        cx.Reply.NullArray();
    }

    private static void PopMany(ref WriteContext cx)
    {
        if (WaitRule.TryReadSeconds(cx.Args[1], cx.Reply, out _))
        {
            SortedSetPopCommands.PopOfMany(ref cx, CountAt);
        }
    }
}
