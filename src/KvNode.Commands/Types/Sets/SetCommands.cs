using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Common.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>Sets: different members under one key.</summary>
internal static class SetCommands
{
    public static CommandSpec[] Table { get; } =
    [
        Write("SADD", -3, "key member [member ...]", "Adds members to a set; returns how many are new.",
            CommandFlags.DenyOutOfSpace, KeyAccess.Insert, Add, KeyEvent.Plain("sadd")),
        Write("SREM", -3, "key member [member ...]", "Takes members out of a set; returns how many there were.",
            CommandFlags.None, KeyAccess.Delete, Remove, KeyEvent.Emptying("srem")),
        new WriteCommand("SPOP", -2, KeySpec.At(1), CommandFlags.Fast, "set", "Takes members out of a set at random, and returns them.", Pop)
        {
            Syntax = "key [count]",
            Complexity = "O(N) where N is the number of members passed.",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Budget = BudgetRule.WithMoreThanKey,
            Tips = ["nondeterministic_output"],
            Cost = new() { Work = EstimateDraw, Records = SetRecords.OfPop },
            Level1 = new() { Work = DrawsByName.EstimateWork },
            Event = KeyEvent.Emptying("spop"),
            Space = SpaceUse.Takes,
        },
        new WriteCommand("SMOVE", 4, new KeySpec(1, 2, 1), CommandFlags.Fast, "set", "Moves a member from one set to another.", Move)
        {
            Syntax = "source destination member",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Budget = BudgetRule.Never,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadWrite | KeyAccess.Insert },
            Cost = new() { Records = RecordFinders.Members(first: 3), HasShortReply = true },
            Event = NotifyMove,
            Space = SpaceUse.Takes,
        },
        Read("SISMEMBER", 3, "key member", "Tells whether a set has a member.", CommandFlags.Fast, KeyAccess.ReadOnly, IsMember),
        Read("SMISMEMBER", -3, "key member [member ...]", "Tells of each member whether a set has it.",
            CommandFlags.Fast, KeyAccess.ReadOnly | KeyAccess.Access, AreMembers, since: "6.2.0"),
        Read("SCARD", 2, "key", "Returns the number of members.", CommandFlags.Fast, KeyAccess.ReadOnly, Count),
        new ReadCommand("SMEMBERS", 2, KeySpec.At(1), CommandFlags.None, "set", "Returns all members.", Members)
        {
            Syntax = "key",
            Complexity = "O(N) where N is the number of members.",
            Tips = ["nondeterministic_output_order"],
        },
        new ReadCommand("SRANDMEMBER", -2, KeySpec.At(1), CommandFlags.None, "set", "Returns members of a set, drawn at random.", Draw)
        {
            Syntax = "key [count]",
            Complexity = "O(N) where N is the number of members passed.",
            Tips = ["nondeterministic_output"],
            Cost = new() { LeavesItems = true, Work = EstimateDraw },
            Level1 = new() { Work = DrawsByName.EstimateWork },
        },
    ];

    private static WriteCommand Write(
        string name, int arity, string syntax, string summary, CommandFlags flags, KeyAccess access, WriteHandler run, KeyEventRule keyEvent) =>
        new(name, arity, KeySpec.At(1), flags | CommandFlags.Fast, "set", summary, run)
        {
            Syntax = syntax,
            Complexity = "O(N) where N is the number of members.",
            KeyAccess = KeyAccess.ReadWrite | access,
            Budget = BudgetRule.Never,
            Cost = new() { Records = RecordFinders.Members(first: 2) },
            Event = keyEvent,
            Space = access == KeyAccess.Delete ? SpaceUse.Frees : SpaceUse.Registers,
        };

    private static ReadCommand Read(
        string name, int arity, string syntax, string summary, CommandFlags flags, KeyAccess access, ReadHandler run, string since = "1.0.0") =>
        new(name, arity, KeySpec.At(1), flags, "set", summary, run)
        {
            Syntax = syntax,
            Complexity = arity < 0 ? "O(N) where N is the number of members." : "O(1)",
            Since = since,
            KeyAccess = access,
            Cost = new() { Records = RecordFinders.Members(first: 2) },
        };

    private static void Add(ref WriteContext cx)
    {
        using var set = cx.Set(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        var added = 0;
        for (var i = 2; i < cx.Args.Count; i++)
        {
            set.Fetch(cx.Args, first: 2, i, step: 1);
            added += set.Add(cx.Args[i]) ? 1 : 0;
        }

        cx.Db.NameChanges(added);
        cx.Reply.Integer(added);
    }

    private static void Remove(ref WriteContext cx) => MemberHandlers.Remove(cx.Set(cx.Args[1]), cx);

    private static void Pop(ref WriteContext cx)
    {
        if (!MemberArguments.TryReadCount(cx.Args, cx.Reply, out var wanted))
        {
            return;
        }

        using var set = cx.Set(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        using var all = wanted >= set.Count ? set.List() : null;
        var seed = (ulong)cx.Db.Revision ^ ((ulong)cx.WallMs << 20);
        var drawn = cx.Level < Since.UniformDraws
            ? DrawsByName.Draw(cx.Db.ItemsOf(cx.Args[1]), set.Count, wanted, seed, cx.Reply)
            : set.Draws.Draw(wanted, seed, cx.Level, cx.Reply, cx.Db.Meter);
        var isMost = cx.Level >= Since.CheapRemovals && drawn.Count == wanted && wanted > Math.Max(set.Count / 2, CommandLimits.PoppedSinglyMax);
        if (!isMost || !set.TryKeepRest(set.Draws.RanksOf(wanted, seed)))
        {
            // A draw of all members has their order.
            set.Remove(drawn, areNeighbors: cx.Level >= Since.CheapRangeRemovals && wanted >= set.Count);
        }

        cx.Db.NameChanges(drawn.Count);
        if (cx.Args.Count == 2)
        {
            RandomItems.WriteOne(cx.Reply, drawn);
            return;
        }

        cx.Reply.SetHeader(drawn.Count);
        for (var i = 0; i < drawn.Count; i++)
        {
            cx.Reply.Bulk(all is null ? drawn[i] : all.NameAt(i));
        }
    }

    private static void Move(ref WriteContext cx)
    {
        using var source = cx.Set(cx.Args[1]);
        if (source.IsWrongType)
        {
            return;
        }

        if (!source.Exists || cx.Args[1].SequenceEqual(cx.Args[2]))
        {
            cx.Reply.Integer(source.Contains(cx.Args[3]) ? 1 : 0);
            return;
        }

        using var target = cx.Set(cx.Args[2]);
        if (target.IsWrongType)
        {
            return;
        }

        var isMoved = source.Remove(cx.Args[3]);
        cx.Db.NameChanges(isMoved && target.Add(cx.Args[3]) ? 2 : 0);
        cx.Reply.Integer(isMoved ? 1 : 0);
    }

    private static void IsMember(ref ReadContext cx)
    {
        using var set = cx.Set(cx.Args[1]);
        if (!set.IsWrongType)
        {
            cx.Reply.Integer(set.Contains(cx.Args[2]) ? 1 : 0);
        }
    }

    private static void AreMembers(ref ReadContext cx)
    {
        using var set = cx.Set(cx.Args[1]);
        if (set.IsWrongType)
        {
            return;
        }

        cx.Reply.ArrayHeader(cx.Args.Count - 2);
        for (var i = 2; i < cx.Args.Count; i++)
        {
            set.Fetch(cx.Args, first: 2, i, step: 1);
            cx.Reply.Integer(set.Contains(cx.Args[i]) ? 1 : 0);
        }
    }

    private static void Count(ref ReadContext cx) => MemberHandlers.Count(cx.Set(cx.Args[1]), cx.Reply);

    private static IEnumerator<Pause>? Members(ref ReadContext cx)
    {
        using var set = cx.Set(cx.Args[1]);
        if (set.IsWrongType)
        {
            return null;
        }

        cx.Reply.SetHeader(set.Count);
        return LongReplies.Write(cx.Reply, set.ScanInOrder(), set.Count, hasNames: true, hasValues: false);
    }

    private static long EstimateDraw(CommandArgs args, KeyspaceView db)
    {
        using var set = db.Set(args[1]);
        return set.Draws.EstimateWork(args, db);
    }

    private static IEnumerator<Pause>? Draw(ref ReadContext cx)
    {
        if (!RandomItems.TryReadCount(cx.Args, default, cx.Reply, out var count, out _))
        {
            return null;
        }

        using var set = cx.Set(cx.Args[1]);
        return set.IsWrongType ? null : set.Draws.Answer(ref cx, count, writeValue: null);
    }

    private static void NotifyMove(in CommandEvents events)
    {
        if (events.TryFind(1, out var source))
        {
            events.Emptying("srem"u8, source);
        }

        if (events.TryFind(2, out var target))
        {
            events.Plain("sadd"u8, target);
        }
    }
}
