using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Types.Common.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>Unions, intersections and differences of sets.</summary>
internal static class SetAlgebraCommands
{
    private const int CountAt = 1;

    public static CommandSpec[] Table { get; } =
    [
        Read("SINTER", "Returns the members that all sets have.", SetOperation.Intersection),
        Read("SUNION", "Returns the members that at least one of the sets has.", SetOperation.Union),
        Read("SDIFF", "Returns the members of the first set that no other one has.", SetOperation.Difference),
        Store("SINTERSTORE", "Stores what SINTER returns, and returns how many members that are.", KeyAccess.ReadWrite, SetOperation.Intersection),
        Store("SUNIONSTORE", "Stores what SUNION returns, and returns how many members that are.", KeyAccess.Overwrite, SetOperation.Union),
        Store("SDIFFSTORE", "Stores what SDIFF returns, and returns how many members that are.", KeyAccess.Overwrite, SetOperation.Difference),
        new ReadCommand("SINTERCARD", -3, KeySpec.None, CommandFlags.MovableKeys, "set", "Counts the members that all sets have.", CountCommon)
        {
            Syntax = "numkeys key [key ...] [LIMIT limit]",
            Complexity = "O(N) where N is the number of members of all sets.",
            Since = "7.0.0",
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            KeyRules = new() { CountAt = CountAt },
            Cost = new()
            {
                LeavesItems = true,
                Work = static (args, db) => SetCost.OfRead(SetOperation.Intersection, args, db, CountAt + 1, SetCost.KeysAt(args, CountAt)),
            },
            Level1 = new() { Work = AllItems.OfCountedSets },
        },
    ];

    private static ReadCommand Read(string name, string summary, SetOperation operation) =>
        new(name, -2, KeySpec.From(1), CommandFlags.None, "set", summary, (ref cx) => Answer(ref cx, operation))
        {
            Long = (ref cx) => Begin(ref cx, operation),
            Syntax = "key [key ...]",
            Complexity = "O(N) where N is the number of members of all sets.",
            Cost = new()
            {
                LeavesItems = true,
                Work = (args, db) => SetCost.OfRead(operation, args, db, first: 1, args.Count - 1),
            },
            Level1 = new() { Work = AllItems.OfSets },
            Tips = ["nondeterministic_output_order"],
        };

    private static WriteCommand Store(string name, string summary, KeyAccess access, SetOperation operation) =>
        new(name, -3, KeySpec.From(1), CommandFlags.DenyOutOfSpace, "set", summary, (ref cx) => Store(ref cx, operation))
        {
            Syntax = "destination key [key ...]",
            Complexity = "O(N) where N is the number of members of all sets.",
            KeyAccess = access | KeyAccess.Update,
            KeyRules = new() { FurtherAccess = KeyAccess.ReadOnly | KeyAccess.Access },
            Cost = new()
            {
                LeavesItems = true,
                Work = (args, db) => SetCost.OfStore(operation, args, db, first: 2, args.Count - 2, itemsPerMember: 1),
                Records = (args, keyAt, db) => SetRecords.WarmSources(operation, args, db, first: 2, keyAt == 1 ? args.Count - 2 : 0),
            },
            Level1 = new() { Work = AllItems.Of(first: 1) },
            Event = KeyEvent.Plain(name),
        };

    private static void Answer(ref ReadContext cx, SetOperation operation)
    {
        if (!TryOpen(cx.Db, cx.Args, first: 1, cx.Args.Count - 1, cx.Reply, out var sets) || TryAnswerInOrder(cx, operation, sets))
        {
            return;
        }

        var start = cx.Reply.Length;
        using var members = new SetWalk(operation, sets, cx.Db.Meter);
        var count = 0L;
        for (; members.MoveNext(); count++)
        {
            cx.Reply.Bulk(members.Current);
        }

        var end = cx.Reply.Length;
        cx.Reply.SetHeader(count);
        cx.Reply.MoveBack(end, start);
    }

    /// <summary>The number of members stands before them. So it counts them first, and walks over the sets again.</summary>
    private static IEnumerator<Pause>? Begin(ref ReadContext cx, SetOperation operation)
    {
        if (!TryOpen(cx.Db, cx.Args, first: 1, cx.Args.Count - 1, cx.Reply, out var sets) || TryAnswerInOrder(cx, operation, sets))
        {
            return null;
        }

        using var members = new SetWalk(operation, sets, cx.Db.Meter);
        cx.Reply.SetHeader(members.Count());
        return Write(cx.Reply, new SetWalk(operation, sets, cx.Db.Meter));
    }

    private static bool TryAnswerInOrder(in ReadContext cx, SetOperation operation, ItemsOfKey[] sets)
    {
        if (new ListedSets(cx.Db, cx.Args, sets).Combine(operation) is not { } members)
        {
            return false;
        }

        cx.Reply.SetHeader(members.Count);
        LongReplies.Write(cx.Reply, members.Walk(), members.Count, hasNames: true, hasValues: false)?.WriteAll();
        return true;
    }

    private static IEnumerator<Pause> Write(RespWriter reply, SetWalk members)
    {
        using (members)
        {
            while (members.Step())
            {
                if (members.IsFound)
                {
                    reply.Bulk(members.Current);
                }

                yield return default;
            }
        }
    }

    private static void Store(ref WriteContext cx, SetOperation operation)
    {
        if (!TryOpen(cx.Db, cx.Args, first: 2, cx.Args.Count - 2, cx.Reply, out var sets))
        {
            return;
        }

        using var listed = new ListedSets(cx.Db, cx.Args, sets).Combine(operation);
        if (listed is not null)
        {
            StoreInOrder(cx, listed);
            return;
        }

        // The target may be one of the sets: they go on to show what they were.
        using var members = new SetWalk(operation, sets, cx.Db.Meter);
        _ = cx.Db.Remove(cx.Args[1]);
        using var target = cx.Db.Set(cx.Args[1]);
        using var fill = cx.Db.Fill();
        while (members.MoveNext())
        {
            _ = target.Add(members.Current);
        }

        cx.Reply.Integer(target.Count);
    }

    private static void StoreInOrder(in WriteContext cx, ListedMembers members)
    {
        _ = cx.Db.Remove(cx.Args[1]);
        using var target = cx.Db.Set(cx.Args[1]);
        var sortsNumbers = members.IsByNumber || ListedSets.IsMadeByAdding(members);
        for (var place = 0; place < members.Count; place++)
        {
            _ = target.Add(members.NameAt(place), sortsNumbers);
        }

        cx.Reply.Integer(target.Count);
    }

    private static void CountCommon(ref ReadContext cx)
    {
        if (!TryReadLimit(cx.Args, cx.Reply, out var keys, out var limit)
            || !TryOpen(cx.Db, cx.Args, CountAt + 1, keys, cx.Reply, out var sets))
        {
            return;
        }

        using var members = new SetWalk(SetOperation.Intersection, sets, cx.Db.Meter);
        cx.Reply.Integer(members.Count(limit));
    }

    /// <summary>False after the error: one of the keys is no set.</summary>
    private static bool TryOpen(KeyspaceView db, CommandArgs args, int first, int count, RespWriter reply, out ItemsOfKey[] sets)
    {
        sets = new ItemsOfKey[count];
        for (var i = 0; i < count; i++)
        {
            sets[i] = db.ItemsOf(args[first + i]);
            if (sets[i].Exists && sets[i].Kind != SetType.Tag)
            {
                return reply.Refuse(RespError.WrongType);
            }
        }

        return true;
    }

    private static bool TryReadLimit(CommandArgs args, RespWriter reply, out int keys, out long limit)
    {
        limit = 0;
        if (!CommandNumbers.TryParseInt(args[CountAt], out keys) || keys <= 0)
        {
            return reply.Refuse("ERR numkeys should be greater than 0"u8);
        }

        if (keys > args.Count - CountAt - 1)
        {
            return reply.Refuse("ERR Number of keys can't be greater than number of args"u8);
        }

        for (var i = CountAt + 1 + keys; i < args.Count; i += 2)
        {
            if (i + 1 == args.Count || !Ascii.EqualsIgnoreCase(args[i], "LIMIT"u8))
            {
                return reply.Refuse(RespError.Syntax);
            }

            if (!CommandNumbers.TryParse(args[i + 1], out limit) || limit < 0)
            {
                return reply.Refuse("ERR LIMIT can't be negative"u8);
            }
        }

        return true;
    }
}
