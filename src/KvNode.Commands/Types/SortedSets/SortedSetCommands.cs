using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.SortedSets;

/// <summary>Sorted sets: members with a score, one at a time.</summary>
internal static class SortedSetCommands
{
    private const string Group = "sorted-set";

    public static CommandSpec[] Table { get; } =
    [
        Write("ZADD", -4, "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
            "Adds members to a sorted set, or changes their scores; returns how many are new.",
            CommandFlags.DenyOutOfSpace, KeyAccess.Update, Add, NotifyAdd),
        Write("ZINCRBY", 4, "key increment member", "Adds a number to the score of a member, and returns the sum.",
            CommandFlags.DenyOutOfSpace, KeyAccess.Access | KeyAccess.Update,
            static (ref cx) => AddPairs(ref cx, AddRules.Increments, at: 2), KeyEvent.Plain("zincr")),
        Write("ZREM", -3, "key member [member ...]", "Takes members out of a sorted set; returns how many there were.",
            CommandFlags.None, KeyAccess.Delete, Remove, KeyEvent.Emptying("zrem")),
        Read("ZSCORE", 3, "key member", "Returns the score of a member.", KeyAccess.Access, Score),
        Read("ZMSCORE", -3, "key member [member ...]", "Returns the scores of members.", KeyAccess.Access, Scores, since: "6.2.0"),
        Read("ZCARD", 2, "key", "Returns the number of members.", KeyAccess.None, Count),
        Ranking("ZRANK", "Returns how many members come before this one.", static (ref cx) => Rank(ref cx, isReverse: false)),
        Ranking("ZREVRANK", "Returns how many members come after this one.", static (ref cx) => Rank(ref cx, isReverse: true)),
    ];

    private static WriteCommand Write(
        string name, int arity, string syntax, string summary, CommandFlags flags, KeyAccess access, WriteHandler run, KeyEventRule keyEvent) =>
        new(name, arity, KeySpec.At(1), flags | CommandFlags.Fast, Group, summary, run)
        {
            Syntax = syntax,
            Complexity = "O(M*log(N)) where N is the number of members and M that of members named.",
            Since = "1.2.0",
            KeyAccess = KeyAccess.ReadWrite | access,
            Budget = BudgetRule.Never,
            Cost = new() { Records = SortedSetRecords.Members(step: access.HasFlag(KeyAccess.Update) ? 2 : 1) },
            Event = keyEvent,
            Space = access == KeyAccess.Delete ? SpaceUse.Takes : SpaceUse.Adds,
        };

    private static ReadCommand Read(
        string name, int arity, string syntax, string summary, KeyAccess access, ReadHandler run, string since = "1.2.0") =>
        new(name, arity, KeySpec.At(1), CommandFlags.Fast, Group, summary, run)
        {
            Syntax = syntax,
            Complexity = arity < 0 ? "O(N) where N is the number of members named." : "O(1)",
            Since = since,
            KeyAccess = KeyAccess.ReadOnly | access,
            Cost = new() { Records = RecordFinders.Members(first: 2) },
        };

    private static ReadCommand Ranking(string name, string summary, ReadHandler run) =>
        new(name, -3, KeySpec.At(1), CommandFlags.Fast, Group, summary, run)
        {
            Syntax = "key member [WITHSCORE]",
            Complexity = "O(log(N)) where N is the number of members.",
            Since = "2.0.0",
            Cost = new() { Work = MemberRange.EstimateRank, Records = RecordFinders.Members(first: 2, step: 2) },
        };

    private static void Add(ref WriteContext cx)
    {
        var rules = MemberAdder.ReadRules(cx.Args, (AddRules)~0, out var at);
        var words = cx.Args.Count - at;
        var error =
            words == 0 || words % 2 != 0 ? RespError.Syntax
            : rules.HasFlag(AddRules.OnlyNew | AddRules.OnlyOld) ? "ERR XX and NX options at the same time are not compatible"u8
            : int.PopCount((int)(rules & (AddRules.OnlyNew | AddRules.OnlyGreater | AddRules.OnlyLess))) > 1
                ? "ERR GT, LT, and/or NX options at the same time are not compatible"u8
            : rules.HasFlag(AddRules.Increments) && words > 2 ? "ERR INCR option supports a single increment-element pair"u8
            : default;
        if (error.IsEmpty)
        {
            AddPairs(ref cx, rules, at);
        }
        else
        {
            cx.Reply.Error(error);
        }
    }

    private static void AddPairs(ref WriteContext cx, AddRules rules, int at)
    {
        // The scores are checked from the last to the first, so that the first one need not be read again.
        var score = 0.0;
        for (var i = cx.Args.Count - 2; i >= at; i -= 2)
        {
            if (!RespDouble.TryParse(cx.Args[i], out score))
            {
                cx.Reply.Error(RespError.NotFloat);
                return;
            }
        }

        var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        var adder = new MemberAdder(rules);
        for (var i = at; i < cx.Args.Count; i += 2)
        {
            set.Fetch(cx.Args, first: at + 1, i + 1, step: 2);
            if (i > at)
            {
                _ = RespDouble.TryParse(cx.Args[i], out score);
            }

            if (!adder.TryAdd(ref set, cx.Args[i + 1], score))
            {
                cx.Reply.Error("ERR resulting score is not a number (NaN)"u8);
                return;
            }
        }

        cx.Db.NameChanges(adder.Changes);
        set.Dispose();
        if (!rules.HasFlag(AddRules.Increments))
        {
            cx.Reply.Integer(adder.Count);
        }
        else if (adder.IsRefused)
        {
            cx.Reply.Null();
        }
        else
        {
            cx.Reply.Double(adder.Score);
        }
    }

    private static void Remove(ref WriteContext cx) => MemberHandlers.Remove(cx.SortedSet(cx.Args[1]), cx);

    private static void Score(ref ReadContext cx)
    {
        using var set = cx.SortedSet(cx.Args[1]);
        if (!set.IsWrongType)
        {
            WriteScore(set, cx.Args[2], cx.Reply);
        }
    }

    private static void Scores(ref ReadContext cx)
    {
        using var set = cx.SortedSet(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 2; i < cx.Args.Count; i++)
        {
            set.Fetch(cx.Args, first: 2, i, step: 1);
            WriteScore(set, cx.Args[i], cx.Reply);
        }
    }

    private static void WriteScore(in SortedSetValue set, ReadOnlySpan<byte> member, RespWriter reply)
    {
        if (set.TryGetScore(member, out var score))
        {
            reply.Double(score);
        }
        else
        {
            reply.Null();
        }
    }

    private static void Count(ref ReadContext cx) => MemberHandlers.Count(cx.SortedSet(cx.Args[1]), cx.Reply);

    private static void Rank(ref ReadContext cx, bool isReverse)
    {
        var hasScore = cx.Args.Count > 3;
        if (cx.Args.Count > 4)
        {
            RespError.WrongArity(cx.Reply, isReverse ? "ZREVRANK" : "ZRANK");
        }
        else if (hasScore && !cx.Args.HasWord(3, "WITHSCORE"u8))
        {
            cx.Reply.Error(RespError.Syntax);
        }
        else
        {
            using var set = cx.SortedSet(cx.Args[1]);
            if (set.IsWrongType)
            {
                return;
            }

            var isMember = set.TryGetScore(cx.Args[2], out var score);
            var rank = isMember ? set.RankOf(score, cx.Args[2]) : 0;
            AnswerRank(cx.Reply, isMember, isReverse ? set.Count - 1 - rank : rank, hasScore ? score : null);
        }
    }

    /// <param name="score">Null: the client has not asked for it.</param>
    private static void AnswerRank(RespWriter reply, bool isMember, long rank, double? score)
    {
        switch (isMember, score)
        {
            case (false, null):
                reply.Null();
                break;
            case (false, _):
                reply.NullArray();
                break;
            case (true, null):
                reply.Integer(rank);
                break;
            case (true, { } known):
                reply.ArrayHeader(2);
                reply.Integer(rank);
                reply.Double(known);
                break;
        }
    }

    private static void NotifyAdd(in CommandEvents events)
    {
        foreach (var key in events.Changed)
        {
            events.Plain(IsIncrement(events.Args) ? "zincr"u8 : "zadd"u8, key);
        }
    }

    /// <summary>INCR stands before the scores, as other options do, which have two letters.</summary>
    private static bool IsIncrement(CommandArgs args)
    {
        var at = 2;
        while (args[at].Length == 2 && char.IsAsciiLetter((char)args[at][0]))
        {
            at++;
        }

        return Ascii.EqualsIgnoreCase(args[at], "INCR"u8);
    }
}
