using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.SortedSets.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Ranges of members by rank, score or name: returned, counted, removed or stored.</summary>
internal static class SortedSetRangeCommands
{
    private const string Group = "sorted-set";
    private const string Cost = "O(log(N)+M) with N being the number of members and M that of members in the range.";

    public static CommandSpec[] Table { get; } =
    [
        Return("ZRANGE", "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
            "Returns the members of a range by rank, score or name.", "1.2.0", new RangeForm(RangeKind.Open, IsReverse: null)),
        Return("ZREVRANGE", "key start stop [WITHSCORES]",
            "Returns the members of a range by rank, counted from the last member.", "1.2.0", new RangeForm(RangeKind.Rank, IsReverse: true)),
        Return("ZRANGEBYSCORE", "key min max [WITHSCORES] [LIMIT offset count]",
            "Returns the members whose scores are in a range.", "1.0.5", new RangeForm(RangeKind.Score)),
        Return("ZREVRANGEBYSCORE", "key max min [WITHSCORES] [LIMIT offset count]",
            "Returns the members whose scores are in a range, the greatest first.", "2.2.0", new RangeForm(RangeKind.Score, IsReverse: true)),
        Return("ZRANGEBYLEX", "key min max [LIMIT offset count]",
            "Returns the members whose names are in a range.", "2.8.9", new RangeForm(RangeKind.Name)),
        Return("ZREVRANGEBYLEX", "key max min [LIMIT offset count]",
            "Returns the members whose names are in a range, the last first.", "2.8.9", new RangeForm(RangeKind.Name, IsReverse: true)),
        Count("ZCOUNT", "Counts the members whose scores are in a range.", "2.0.0", new RangeForm(RangeKind.Score)),
        Count("ZLEXCOUNT", "Counts the members whose names are in a range.", "2.8.9", new RangeForm(RangeKind.Name)),
        Remove("ZREMRANGEBYRANK", "key start stop", "Takes out the members of a range by rank; returns their number.", "2.0.0", RangeKind.Rank),
        Remove("ZREMRANGEBYSCORE", "key min max", "Takes out the members whose scores are in a range; returns their number.", "1.2.0", RangeKind.Score),
        Remove("ZREMRANGEBYLEX", "key min max", "Takes out the members whose names are in a range; returns their number.", "2.8.9", RangeKind.Name),
        new WriteCommand("ZRANGESTORE", -5, new KeySpec(1, 2, 1), CommandFlags.DenyOutOfSpace, Group,
            "Stores what ZRANGE returns; returns how many members that are.", Store)
        {
            Syntax = "destination source min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
            Complexity = Cost,
            Since = "6.2.0",
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadOnly | KeyAccess.Access },
            Cost = new()
            {
                LeavesItems = true,
                Work = static (args, db) => MemberRange.EstimateMembers(args, db, ToStore),
                Records = SortedSetRecords.Range(ToStore, removes: false),
            },
            Event = KeyEvent.Plain("zrangestore"),
        },
    ];

    private static RangeForm ToStore => new(RangeKind.Open, KeyAt: 2, IsReverse: null) { IsWrite = true };

    private static ReadCommand Return(string name, string syntax, string summary, string since, RangeForm form) =>
        new(name, -4, KeySpec.At(1), CommandFlags.None, Group, summary, (ref cx) => Return(ref cx, form))
        {
            Syntax = syntax,
            Complexity = Cost,
            Since = since,
            Cost = new()
            {
                LeavesItems = true,

                // A range by rank may have to count the set, and nothing interrupts that.
                EndsIfLong = form.Kind is RangeKind.Score or RangeKind.Name,
                Work = (args, db) => MemberRange.EstimatePassed(args, db, form),
            },
            ReplyWork = (args, db) => MemberRange.EstimateMembers(args, db, form),
            Long = (ref cx) => Begin(ref cx, form),
        };

    private static ReadCommand Count(string name, string summary, string since, RangeForm form) =>
        new(name, 4, KeySpec.At(1), CommandFlags.Fast, Group, summary, (ref cx) => Count(ref cx, form))
        {
            Syntax = "key min max",
            Complexity = Cost,
            Since = since,
            Cost = new() { Work = form.Kind == RangeKind.Score ? MemberRange.EstimateRank : MemberRange.EstimateNames },
            Level1 = new() { Work = form.Kind == RangeKind.Score ? null : WholeSets.OfCount },
        };

    private static WriteCommand Remove(string name, string syntax, string summary, string since, RangeKind kind)
    {
        // At level 1 replicas hear of the members in ascending order.
        var ordered = new RangeForm(kind) { IsWrite = true };
        var form = ordered with { IsUnordered = true };
        return new(name, 4, KeySpec.At(1), CommandFlags.None, Group, summary, (ref cx) => Remove(ref cx, cx.Level < Since.CheapRangeRemovals ? ordered : form))
        {
            Syntax = syntax,
            Complexity = Cost,
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Delete,
            Cost = new()
            {
                LeavesItems = true,

                // To find a rank can mean to count up to it.
                PassesRemovedOnly = args => kind != RangeKind.Rank || args[2].SequenceEqual("0"u8),
                PlainArgumentsMax = 0,
                Work = (args, db) => MemberRange.EstimateMembers(args, db, form),
                Records = SortedSetRecords.Range(form, removes: true),
            },
            Level1 = new() { Work = (args, db) => MemberRange.EstimateMembers(args, db, ordered) },
            Event = KeyEvent.Emptying(name),
            Space = SpaceUse.Frees,
        };
    }

    /// <summary>False after the error.</summary>
    private static bool TryRead(CommandArgs args, RangeForm form, RespWriter reply, out MemberRange range)
    {
        var error = MemberRange.Read(args, form, out range);
        return error.IsEmpty || reply.Refuse(error);
    }

    private static void Return(ref ReadContext cx, RangeForm form)
    {
        if (!TryRead(cx.Args, form, cx.Reply, out var range))
        {
            return;
        }

        using var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        range.SkipOffset(set, cx.Level);
        if (range.Kind == RangeKind.Rank)
        {
            ReturnRanks(cx.Reply, set, range);
            return;
        }

        using var members = new MemberWalk(set, range);
        var found = new MemberReply(cx.Reply, range.HasScores);
        while (members.MoveNext())
        {
            found.Add(members.Member, members.Score);
        }

        found.End();
    }

    private static void ReturnRanks(RespWriter reply, in SortedSetValue set, in MemberRange range)
    {
        range.FindRanks(set.Count, out var first, out var count);
        var order = set.Order;
        if (count <= Math.Min(ItemOrder.FewItems, reply.ItemsMax) && order is { Count: > ItemOrder.FewItems, IsSearchFree: true })
        {
            MemberReply.WriteHeader(reply, count, range.HasScores);
            var written = WriteFromMemory(reply, order, range, first, count);
            using var rest = written == count ? default : set.ScanFromRank(first + written, range.IsReverse);
            WriteMembers(reply, rest, count - written, range.HasScores);
            return;
        }

        // A budget pays for the search, also if the reply is too long.
        using var members = count == 0 ? default : new ScoreCursor(order.ScanFrom(first, range.IsReverse));
        MemberReply.WriteHeader(reply, count <= reply.ItemsMax ? count : throw new ReplyTooLargeException(reply.BytesMax), range.HasScores);
        WriteMembers(reply, members, count, range.HasScores);
    }

    /// <returns>The number of members that it has written.</returns>
    private static long WriteFromMemory(RespWriter reply, in ItemOrder order, in MemberRange range, long first, long count)
    {
        var direction = range.IsReverse ? -1 : 1;
        var rank = range.IsReverse ? order.Count - 1 - first : first;
        var written = 0L;
        while (written < count && order.TryGetNames(rank + (direction * written), out var names, out var index))
        {
            var end = Math.Min(count, written + (range.IsReverse ? index + 1 : names.Count - index));
            Invariant.Check(end > written, "the stretch of a rank has its item");
            for (; written < end; written++, index += direction)
            {
                var name = names[index];
                MemberReply.Write(reply, name[ScoreBytes.Length..], range.HasScores ? ScoreBytes.Read(name) : 0, range.HasScores);
            }
        }

        return written;
    }

    private static void WriteMembers(RespWriter reply, ScoreCursor members, long count, bool hasScores)
    {
        for (; count > 0 && members.MoveNext(); count--)
        {
            MemberReply.Write(reply, members.Member, hasScores ? members.Score : 0, hasScores);
        }
    }

    /// <summary>The number of members stands before them. So it counts them first, and walks over them again.</summary>
    private static IEnumerator<Pause>? Begin(ref ReadContext cx, RangeForm form)
    {
        if (!TryRead(cx.Args, form, cx.Reply, out var range))
        {
            return null;
        }

        using var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return null;
        }

        range.SkipOffset(set, cx.Level);
        var count = range.Count(set, out var first, out var score);
        MemberReply.WriteHeader(cx.Reply, count, range.HasScores);
        return first is null ? null : Write(cx.Reply, set.ScanFrom(score, first, range.IsReverse), count, range.HasScores);
    }

    private static IEnumerator<Pause> Write(RespWriter reply, ScoreCursor members, long count, bool hasScores)
    {
        using (members)
        {
            for (; count > 0 && members.MoveNext(); count--)
            {
                MemberReply.Write(reply, members.Member, members.Score, hasScores);
                yield return default;
            }
        }
    }

    private static void Count(ref ReadContext cx, RangeForm form)
    {
        if (!TryRead(cx.Args, form, cx.Reply, out var range))
        {
            return;
        }

        using var set = cx.SortedSet(cx.Args[1]);
        if (!set.IsWrongType)
        {
            cx.Reply.Integer(range.Kind == RangeKind.Score ? set.CountOf(range.Scores) : range.CountNames(set));
        }
    }

    private static void Remove(ref WriteContext cx, RangeForm form)
    {
        if (!TryRead(cx.Args, form, cx.Reply, out var range))
        {
            return;
        }

        using var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        range.Orient(form, set.Count);
        using var members = new MemberWalk(set, range);
        using var run = set.BeginRun();
        var removed = 0L;
        for (; members.MoveNext(); removed++)
        {
            set.Remove(members.Member, members.Score);
        }

        cx.Db.NameChanges(removed);
        cx.Reply.Integer(removed);
    }

    private static void Store(ref WriteContext cx)
    {
        if (!TryRead(cx.Args, ToStore, cx.Reply, out var range))
        {
            return;
        }

        using var source = cx.SortedSet(cx.Args[2]);
        if (source.IsWrongType)
        {
            return;
        }

        range.SkipOffset(source, cx.Level);

        // The target may be the source: the walk goes on to show what that was.
        using var members = new MemberWalk(source, range);
        _ = cx.Db.Remove(cx.Args[1]);
        using var target = cx.Db.SortedSet(cx.Args[1]);
        using var fill = cx.Db.Fill();
        while (members.MoveNext())
        {
            target.Add(members.Member, members.Score);
        }

        cx.Reply.Integer(target.Count);
    }
}
