using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Lists.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>Lists: elements in an order, by index and from both ends.</summary>
internal static class ListCommands
{
    public static CommandSpec[] Table { get; } =
    [
        PushRow("LPUSH", "Puts elements before the first one; returns the list's length.", isFront: true, mayCreate: true),
        PushRow("RPUSH", "Puts elements behind the last one; returns the list's length.", isFront: false, mayCreate: true),
        PushRow("LPUSHX", "Puts elements before the first one, if the list exists.", isFront: true, mayCreate: false),
        PushRow("RPUSHX", "Puts elements behind the last one, if the list exists.", isFront: false, mayCreate: false),
        PopRow("LPOP", "Takes the first elements out of a list, and returns them.", isFront: true),
        PopRow("RPOP", "Takes the last elements out of a list, and returns them.", isFront: false),
        Read("LLEN", 2, "key", "Returns the number of elements.", CommandFlags.Fast, KeyAccess.ReadOnly, Length),
        new ReadCommand("LRANGE", 4, KeySpec.At(1), CommandFlags.None, "list", "Returns the elements between two indexes.", Range)
        {
            Syntax = "key start stop",
            Complexity = "O(N) where N is the number of elements returned.",
            Cost = new() { LeavesItems = true, EndsIfLong = true, Work = ListCost.OfRange },
        },
        Read("LINDEX", 3, "key index", "Returns the element at an index.", CommandFlags.None, KeyAccess.ReadOnly | KeyAccess.Access, Index),
        new WriteCommand("LSET", 4, KeySpec.At(1), CommandFlags.DenyOutOfSpace, "list", "Replaces the element at an index.", Set)
        {
            Syntax = "key index element",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Cost = new() { LeavesItems = true, TouchesOneItem = true, Records = ListRecords.OfSet },
            Event = KeyEvent.Plain("lset"),
        },
        Long("LINSERT", 5, "key <BEFORE | AFTER> pivot element", "Puts an element beside another one; returns the list's length.",
            CommandFlags.DenyOutOfSpace, KeyAccess.Insert, Insert, KeyEvent.Plain("linsert"), ListCost.OfInsert, ListRecords.OfInsert, "2.2.0", level1Work: WholeLists.OfMiddle),
        Long("LREM", 4, "key count element", "Removes elements that are equal to this one; returns how many.",
            CommandFlags.None, KeyAccess.Delete, Remove, KeyEvent.Emptying("lrem"), ListCost.OfRemove, ListRecords.OfRemove,
            level1Work: WholeLists.OfMiddle, space: SpaceUse.Takes),
        Long("LTRIM", 4, "key start stop", "Removes the elements outside of two indexes.", CommandFlags.None, KeyAccess.Delete, Trim, NotifyTrim,
            ListCost.OfTrim, ListRecords.OfTrim, passesRemovedOnly: static _ => true, space: SpaceUse.Frees),
        new ReadCommand("LPOS", -3, KeySpec.At(1), CommandFlags.None, "list", "Returns the indexes of elements that are equal to this one.", ListSearch.Run)
        {
            Syntax = "key element [RANK rank] [COUNT num-matches] [MAXLEN len]",
            Complexity = "O(N) where N is the number of elements.",
            Since = "6.0.6",
            Cost = new() { LeavesItems = true, Work = ListSearch.Estimate },
            Level1 = new() { Work = WholeLists.OfSearch },
        },
    ];

    /// <summary>The elements that two indexes name, as Redis counts: negative ones from the end.</summary>
    public static (long First, long Count) Between(long start, long stop, long length)
    {
        start = Math.Max(start < 0 ? start + length : start, 0);
        stop = Math.Min(stop < 0 ? stop + length : stop, length - 1);
        return start > stop ? (0, 0) : (start, stop - start + 1);
    }

    /// <summary>False after the error.</summary>
    public static bool TryReadRange(CommandArgs args, RespWriter reply, out long start, out long stop)
    {
        stop = 0;
        return (CommandNumbers.TryParse(args[2], out start) && CommandNumbers.TryParse(args[3], out stop))
            || reply.Refuse(RespError.NotInteger);
    }

    /// <summary>Takes elements from an end of a list, and returns them as an array.</summary>
    /// <param name="key">Of a list that exists.</param>
    public static void PopMany(ref WriteContext cx, ReadOnlySpan<byte> key, bool isFront, long count)
    {
        using var list = cx.List(key);
        count = Math.Min(count, list.Count);
        cx.Db.NameChanges(count);
        cx.Reply.ArrayHeader(count);
        using (var elements = list.Scan(isFront ? 0 : list.Count - count, count, descending: !isFront))
        {
            while (elements.MoveNext())
            {
                cx.Db.Meter.HoldRemoved(elements.Value.Length);
                cx.Reply.Bulk(elements.Value);
            }
        }

        list.Trim(isFront ? count : 0, list.Count - count, cx.Level);
    }

    private static WriteCommand PushRow(string name, string summary, bool isFront, bool mayCreate) =>
        new(name, -3, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.Fast, "list", summary, (ref cx) => Push(ref cx, isFront, mayCreate))
        {
            Syntax = "key element [element ...]",
            Complexity = "O(N) where N is the number of elements.",
            Since = mayCreate ? "1.0.0" : "2.2.0",
            Routing = new() { Pushes = mayCreate ? new(ListType.Tag, static args => args.Count - 2, IsExact: true) : null },
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Insert,
            Budget = BudgetRule.Never,
            Cost = new() { LeavesItems = true, Records = ListRecords.OfPush(isFront) },
            Event = KeyEvent.Plain(isFront ? "lpush" : "rpush"),
        };

    /// <summary>A write whose work depends on the list's length.</summary>
    private static WriteCommand Long(
        string name, int arity, string syntax, string summary, CommandFlags flags, KeyAccess access, WriteHandler run, KeyEventRule keyEvent,
        CommandWork work, RecordFinder records, string since = "1.0.0", Func<CommandArgs, bool>? passesRemovedOnly = null, CommandWork? level1Work = null,
        SpaceUse space = SpaceUse.Adds) =>
        new(name, arity, KeySpec.At(1), flags, "list", summary, run)
        {
            Syntax = syntax,
            Complexity = "O(N) where N is the number of elements.",
            Since = since,
            KeyAccess = KeyAccess.ReadWrite | access,
            Cost = new() { LeavesItems = true, PassesRemovedOnly = passesRemovedOnly, PlainArgumentsMax = 0, Work = work, Records = records },
            Level1 = new() { Work = level1Work },
            Event = keyEvent,
            Space = space,
        };

    private static WriteCommand PopRow(string name, string summary, bool isFront) =>
        new(name, -2, KeySpec.At(1), CommandFlags.Fast, "list", summary, (ref cx) => Pop(ref cx, isFront))
        {
            Syntax = "key [count]",
            Complexity = "O(N) where N is the number of elements returned.",
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            Budget = BudgetRule.WithMoreThanKey,
            Cost = new()
            {
                LeavesItems = true,
                PassesRemovedOnly = static _ => true,
                PlainArgumentsMax = 2,
                Work = static (args, view) => args.Count == 3 ? ListCost.OfPop(view, args[1], args[2]) : 0,
                Records = ListMoveCommands.Pops.RecordsOfOne(isFront),
            },
            Event = KeyEvent.Emptying(name),
            Space = SpaceUse.Takes,
        };

    private static ReadCommand Read(
        string name, int arity, string syntax, string summary, CommandFlags flags, KeyAccess access, ReadHandler run) =>
        new(name, arity, KeySpec.At(1), flags, "list", summary, run)
        {
            Syntax = syntax,
            KeyAccess = access,
            Cost = new() { LeavesItems = true },
        };

    private static void Push(ref WriteContext cx, bool isFront, bool mayCreate)
    {
        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        for (var i = 2; i < cx.Args.Count && (mayCreate || list.Exists); i++)
        {
            cx.Db.NameChanges(1);
            if (cx.Args.Count - 2 < ListItems.GatheredMin)
            {
                list.Push(cx.Args[i], isFront);
            }
            else
            {
                list.Gather(cx.Args[i], isFront);
            }
        }

        cx.Reply.Integer(list.Count);
    }

    private static void Pop(ref WriteContext cx, bool isFront)
    {
        if (cx.Args.Count > 3)
        {
            RespError.WrongArity(cx.Reply, isFront ? "lpop"u8 : "rpop"u8);
            return;
        }

        if (!MemberArguments.TryReadCount(cx.Args, cx.Reply, out var count))
        {
            return;
        }

        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        if (cx.Args.Count == 2)
        {
            cx.Reply.BulkOrNull(list.Exists, list.Exists ? list.Pop(isFront) : default);
        }
        else if (!list.Exists)
        {
            cx.Reply.NullArray();
        }
        else if (count == 0)
        {
            cx.Reply.ArrayHeader(0);
        }
        else
        {
            PopMany(ref cx, cx.Args[1], isFront, count);
        }
    }

    private static void Length(ref ReadContext cx)
    {
        using var list = cx.List(cx.Args[1]);
        if (!list.IsWrongType)
        {
            cx.Reply.Integer(list.Count);
        }
    }

    private static IEnumerator<Pause>? Range(ref ReadContext cx)
    {
        if (!TryReadRange(cx.Args, cx.Reply, out var start, out var stop))
        {
            return null;
        }

        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return null;
        }

        var (first, count) = Between(start, stop, list.Count);
        cx.Reply.ArrayHeader(count);
        return LongReplies.Write(cx.Reply, list.Scan(first, count), count, hasNames: false, hasValues: true);
    }

    private static void Index(ref ReadContext cx)
    {
        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        if (!list.Exists)
        {
            cx.Reply.Null();
        }
        else if (!CommandNumbers.TryParse(cx.Args[2], out var index))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (Between(index, index, list.Count) is (var at, 1))
        {
            cx.Reply.Bulk(list[at]);
        }
        else
        {
            cx.Reply.Null();
        }
    }

    private static void Set(ref WriteContext cx)
    {
        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        if (!list.Exists)
        {
            cx.Reply.Error(RespError.NoSuchKey);
        }
        else if (!CommandNumbers.TryParse(cx.Args[2], out var index))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (Between(index, index, list.Count) is (var at, 1))
        {
            list.Set(at, cx.Args[3]);
            cx.Reply.Ok();
        }
        else
        {
            cx.Reply.Error("ERR index out of range"u8);
        }
    }

    private static void Insert(ref WriteContext cx)
    {
        var isAfter = Ascii.EqualsIgnoreCase(cx.Args[2], "AFTER"u8);
        if (!isAfter && !Ascii.EqualsIgnoreCase(cx.Args[2], "BEFORE"u8))
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        var index = list.Exists ? list.IndexOf(cx.Args[3]) : -1;
        if (index >= 0)
        {
            list.Insert(index, isAfter, cx.Args[4], cx.Level);
        }

        cx.Reply.Integer(list.Exists && index < 0 ? -1 : list.Count);
    }

    private static void Remove(ref WriteContext cx)
    {
        if (!CommandNumbers.TryParse(cx.Args[2], out var most))
        {
            cx.Reply.Error(RespError.NotInteger);
            return;
        }

        using var list = cx.List(cx.Args[1]);
        if (!list.IsWrongType)
        {
            var removed = list.Remove(cx.Args[3], Math.Max(most, -long.MaxValue), cx.Level);
            cx.Db.NameChanges(removed);
            cx.Reply.Integer(removed);
        }
    }

    private static void Trim(ref WriteContext cx)
    {
        if (!TryReadRange(cx.Args, cx.Reply, out var start, out var stop))
        {
            return;
        }

        using var list = cx.List(cx.Args[1]);
        if (list.IsWrongType)
        {
            return;
        }

        if (list.Exists)
        {
            var (first, count) = Between(start, stop, list.Count);
            cx.Db.NameChanges(list.Count - count);
            list.Trim(first, count, cx.Level);
        }

        cx.Reply.Ok();
    }

    /// <summary>Redis publishes the event even when nothing was outside.</summary>
    private static void NotifyTrim(in CommandEvents events)
    {
        if (events.IsUnchanged(1))
        {
            events.Publish(KeyEventKinds.List, "ltrim"u8, 1);
        }

        foreach (var key in events.Changed)
        {
            events.Emptying("ltrim"u8, key);
        }
    }
}
