using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Common.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>How the members that a command takes out stand in its reply.</summary>
internal enum PopForm
{
    /// <summary><c>member score ...</c>: ZPOPMIN.</summary>
    Flat,

    /// <summary><c>[member score] ...</c>: ZPOPMIN with a count, in RESP3.</summary>
    Pairs,

    /// <summary><c>key member score</c>: BZPOPMIN.</summary>
    KeyAndFlat,

    /// <summary><c>key [[member score] ...]</c>: ZMPOP and BZMPOP.</summary>
    KeyAndPairs,
}

/// <summary>Sorted sets as queues, and members drawn at random.</summary>
internal static class SortedSetPopCommands
{
    private const string Group = "sorted-set";
    private const string PopComplexity = "O(K)+O(M*log(N)) where K is the number of keys, N that of members and M that of members taken out.";

    // A member that is taken out costs as much as so many bytes of a value.
    private const int PopCost = 256;

    private static readonly MultiKeyPops Pops = new(
        SortedSetType.Tag, Group, new("MIN", "zpopmin"), new("MAX", "zpopmax"),
        static (ref cx, key, isFront, count) => TryPop(ref cx, key, !isFront, count ?? 1, count is null ? PopForm.KeyAndFlat : PopForm.KeyAndPairs),
        static (view, key, _) => view.SortedSet(key).Count, EstimatePopOfMany, SortedSetRecords.WarmPop);

    public static CommandSpec[] Table { get; } =
    [
        Pop("ZPOPMIN", "Takes out the members with the least scores, and returns them.", isLast: false),
        Pop("ZPOPMAX", "Takes out the members with the greatest scores, and returns them.", isLast: true),
        Pops.CountedRow("ZMPOP", "Takes members out of the first sorted set that has some.", PopComplexity, isBlocking: false, CommandCost.FewArguments),
        new ReadCommand("ZRANDMEMBER", -2, KeySpec.At(1), CommandFlags.None, Group, "Returns members of a sorted set, drawn at random.", Draw)
        {
            Syntax = "key [count [WITHSCORES]]",
            Complexity = "O(N) where N is the number of members passed.",
            Since = "6.2.0",
            Tips = ["nondeterministic_output"],
            Cost = new() { LeavesItems = true, Work = EstimateDraw },
            Level1 = new() { Work = DrawsByName.EstimateWork },
        },
        BlockingPop("BZPOPMIN", "Takes the member with the least score out of the first sorted set that has any, or waits for one.", isFront: true),
        BlockingPop("BZPOPMAX", "Takes the member with the greatest score out of the first sorted set that has any, or waits for one.", isFront: false),
        Pops.CountedRow("BZMPOP", "Takes members out of the first sorted set that has any, or waits for one.", PopComplexity,
            isBlocking: true, plainArgumentsMax: 0),
    ];

    /// <summary>Takes out the first members of a sorted set, or the last ones, and answers with them.</summary>
    /// <returns>False when there are none: nothing was answered. A key of another type is answered.</returns>
    private static bool TryPop(ref WriteContext cx, ReadOnlySpan<byte> key, bool isLast, long count, PopForm form)
    {
        using var set = cx.SortedSet(key);
        if (set.IsWrongType || !set.Exists)
        {
            return set.IsWrongType;
        }

        var arePairs = form is PopForm.Pairs or PopForm.KeyAndPairs;
        count = Math.Min(count, set.Count);
        cx.Db.NameChanges(count);
        if (form == PopForm.KeyAndPairs)
        {
            cx.Reply.ArrayHeader(2);
            cx.Reply.Bulk(key);
        }

        cx.Reply.ArrayHeader(arePairs ? count : (2 * count) + (form == PopForm.KeyAndFlat ? 1 : 0));
        if (form == PopForm.KeyAndFlat)
        {
            cx.Reply.Bulk(key);
        }

        using var members = set.Scan(ScoreRange.All, isLast);
        using var run = set.BeginRun();
        for (; count > 0 && members.MoveNext(); count--)
        {
            if (arePairs)
            {
                cx.Reply.ArrayHeader(2);
            }

            cx.Db.Meter.HoldRemoved(members.Member.Length + RespDouble.TextBytesMax);
            cx.Reply.Bulk(members.Member);
            cx.Reply.Double(members.Score);
            set.Remove(members.Member, members.Score);
        }

        return true;
    }

    private static WriteCommand BlockingPop(string name, string summary, bool isFront) =>
        Pops.BlockingRow(name, summary, "O(log(N)) where N is the number of members.", "5.0.0", CommandFlags.Fast, BudgetRule.Never, isFront);

    private static WriteCommand Pop(string name, string summary, bool isLast) =>
        new(name, -2, KeySpec.At(1), CommandFlags.Fast, Group, summary, (ref cx) => PopOfOne(ref cx, isLast))
        {
            Syntax = "key [count]",
            Complexity = "O(log(N)*M) where N is the number of members and M that of members taken out.",
            Since = "5.0.0",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Budget = BudgetRule.WithMoreThanKey,
            Cost = new()
            {
                PassesRemovedOnly = static _ => true,
                PlainArgumentsMax = 2,
                Work = static (args, db) => args.Count == 3 && CommandNumbers.TryParse(args[2], out var count)
                    ? EstimatePop(db, args[1], Math.Clamp(count, 0, db.CountItems(args[1]) / 2))
                    : PopCost,
                Records = Pops.RecordsOfOne(isFront: !isLast),
            },
            Event = KeyEvent.Emptying(name),
            Space = SpaceUse.Takes,
        };

    private static void PopOfOne(ref WriteContext cx, bool isLast)
    {
        if (!MemberArguments.TryReadCount(cx.Args, cx.Reply, out var count))
        {
            return;
        }

        var form = cx.Args.Count == 3 && cx.Reply.Protocol == 3 ? PopForm.Pairs : PopForm.Flat;
        if (!TryPop(ref cx, cx.Args[1], isLast, count, form))
        {
            cx.Reply.ArrayHeader(0);
        }
    }

    private static long EstimatePopOfMany(CommandArgs args, KeyspaceView db, int countAt)
    {
        using var error = new RespWriter();
        if (!Pops.TryRead(args, countAt, error, out var keys, out _, out var count))
        {
            return 0;
        }

        for (var i = countAt + 1; i <= countAt + keys; i++)
        {
            if (db.CountItems(args[i]) / 2 is > 0 and var members)
            {
                return EstimatePop(db, args[i], Math.Min(count, members));
            }
        }

        return 0;
    }

    private static long EstimatePop(KeyspaceView db, ReadOnlySpan<byte> key, long members) =>
        (members * PopCost) + RandomItems.LengthOf(db, key, members);

    private static long EstimateDraw(CommandArgs args, KeyspaceView db)
    {
        using var set = db.SortedSet(args[1]);
        return set.Draws.EstimateWork(args, db);
    }

    private static IEnumerator<Pause>? Draw(ref ReadContext cx)
    {
        if (!RandomItems.TryReadCount(cx.Args, "WITHSCORES"u8, cx.Reply, out var count, out var hasScores))
        {
            return null;
        }

        using var set = cx.SortedSet(cx.Args[1]);
        return set.IsWrongType ? null : set.Draws.Answer(ref cx, count, hasScores ? SortedSetType.AnswerScore : null);
    }
}
