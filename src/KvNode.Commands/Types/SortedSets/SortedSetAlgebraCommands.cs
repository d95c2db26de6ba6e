using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Sets;
using KvNode.Commands.Types.SortedSets.Level1;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Unions, intersections and differences of sorted sets. Sets may be among them: the score of their members is 1.</summary>
internal static class SortedSetAlgebraCommands
{
    private const string Group = "sorted-set";
    private const string Weights = "[WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]";

    public static CommandSpec[] Table { get; } =
    [
        Read("ZUNION", "Returns the members that at least one of the sorted sets has.", $"{Weights} [WITHSCORES]", SetOperation.Union),
        Read("ZINTER", "Returns the members that all sorted sets have.", $"{Weights} [WITHSCORES]", SetOperation.Intersection),
        Read("ZDIFF", "Returns the members of the first sorted set that no other one has.", "[WITHSCORES]", SetOperation.Difference),
        Store("ZUNIONSTORE", "Stores what ZUNION returns; returns how many members that are.", $" {Weights}", "2.0.0", SetOperation.Union),
        Store("ZINTERSTORE", "Stores what ZINTER returns; returns how many members that are.", $" {Weights}", "2.0.0", SetOperation.Intersection),
        Store("ZDIFFSTORE", "Stores what ZDIFF returns; returns how many members that are.", "", "6.2.0", SetOperation.Difference),
        new ReadCommand("ZINTERCARD", -3, KeySpec.None, CommandFlags.MovableKeys, Group, "Counts the members that all sorted sets have.", CountCommon)
        {
            Syntax = "numkeys key [key ...] [LIMIT limit]",
            Complexity = "O(N) where N is the number of members of all sorted sets.",
            Since = "7.0.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { CountAt = 1 },
            Cost = new() { LeavesItems = true, Work = static (args, db) => EstimateRead(args, db, SetOperation.Intersection) },
            Level1 = new() { Work = WholeSets.OfRead },
        },
    ];

    private static ReadCommand Read(string name, string summary, string options, SetOperation operation) =>
        new(name, -3, KeySpec.None, CommandFlags.MovableKeys, Group, summary, (ref cx) => Return(ref cx, operation))
        {
            Syntax = $"numkeys key [key ...] {options}",
            Complexity = "O(N*log(N)) where N is the number of members of all sorted sets.",
            Since = "6.2.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { CountAt = 1 },
            Cost = new() { LeavesItems = true, Work = (args, db) => EstimateRead(args, db, operation) },
            Level1 = new() { Work = WholeSets.OfRead },
        };

    private static WriteCommand Store(string name, string summary, string options, string since, SetOperation operation) =>
        new(name, -4, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.MovableKeys, Group, summary, (ref cx) => Store(ref cx, operation))
        {
            Syntax = $"destination numkeys key [key ...]{options}",
            Complexity = "O(N*log(N)) where N is the number of members of all sorted sets.",
            Since = since,
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadOnly | KeyAccess.Access, CountAt = 2 },
            Cost = new()
            {
                LeavesItems = true,
                Work = (args, db) => SetCost.OfStore(operation, args, db, first: 3, SetCost.KeysAt(args, countAt: 2), itemsPerMember: 2),
                Records = (args, keyAt, db) => SetRecords.WarmSources(operation, args, db, first: 3, keyAt == 1 ? SetCost.KeysAt(args, countAt: 2) : 0),
            },
            Level1 = new() { Work = WholeSets.OfStore },
            Event = KeyEvent.Plain(name),
        };

    private static long EstimateRead(CommandArgs args, KeyspaceView db, SetOperation operation) =>
        SetCost.OfRead(operation, args, db, first: 2, SetCost.KeysAt(args, countAt: 1));

    private static IEnumerator<Pause>? Return(ref ReadContext cx, SetOperation operation)
    {
        var sources = new MemberSources(operation, hasScores: true, cx.Level);
        if (!sources.TryRead(cx.Args, countAt: 1, cx.Db, cx.Reply))
        {
            return null;
        }

        if (!WholeSets.Fit(sources, cx.Level, cx.Reply.BytesMax, cx.Db.Meter))
        {
            throw new ReplyTooLargeException(cx.Reply.BytesMax);
        }

        var members = new MemberList(cx.Reply.BytesMax, cx.Db.Meter);
        using var combined = sources.Open(cx.Db.Meter);
        while (combined.MoveNext())
        {
            members.Add(combined.Member, combined.Score);
        }

        members.SortByScore();
        MemberReply.WriteHeader(cx.Reply, members.Count, sources.WithScores);
        return Write(cx.Reply, members, sources.WithScores);
    }

    private static IEnumerator<Pause> Write(RespWriter reply, MemberList members, bool hasScores)
    {
        for (var i = 0; i < members.Count; i++)
        {
            MemberReply.Write(reply, members[i], members.ScoreOf(i), hasScores);
            yield return default;
        }
    }

    private static void Store(ref WriteContext cx, SetOperation operation)
    {
        var sources = new MemberSources(operation, hasScores: false, cx.Level);
        if (!sources.TryRead(cx.Args, countAt: 2, cx.Db, cx.Reply))
        {
            return;
        }

        if (!WholeSets.Fit(sources, cx.Level, ProtocolLimits.ReplyBytesMax, cx.Db.Meter))
        {
            _ = cx.Reply.RefuseOverLimit("ERR the members are too long together"u8);
            return;
        }

        // The target may be one of the sets: they go on to show what they were.
        using var members = sources.Open(cx.Db.Meter);
        _ = cx.Db.Remove(cx.Args[1]);
        using var target = cx.Db.SortedSet(cx.Args[1]);
        using var fill = cx.Db.Fill();
        while (members.MoveNext())
        {
            target.Add(members.Member, members.Score);
        }

        cx.Reply.Integer(target.Count);
    }

    private static void CountCommon(ref ReadContext cx)
    {
        var sources = new MemberSources(SetOperation.Intersection, hasScores: false, cx.Level) { IsCounted = true };
        if (sources.TryRead(cx.Args, countAt: 1, cx.Db, cx.Reply))
        {
            cx.Reply.Integer(sources.CountCommon(cx.Db.Meter));
        }
    }
}
