using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Lists.Level1;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists.Sorting;

/// <summary>SORT and SORT_RO: the elements of a list, set or sorted set in another order, or what other keys hold for them.</summary>
internal static class SortCommands
{
    private const string Options = "key [BY pattern] [LIMIT offset count] [<GET pattern> [<GET pattern> ...]] [ASC | DESC] [ALPHA]";
    private const AclCategories Categories = AclCategories.Set | AclCategories.SortedSet | AclCategories.List | AclCategories.Dangerous;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SORT", -2, KeySpec.At(1), CommandFlags.DenyOutOfSpace | CommandFlags.MovableKeys, "generic",
            "Returns the elements of a list, set or sorted set in order, or stores them as a list.", SortAndStore)
        {
            Syntax = Options + " [STORE destination]",
            Complexity = "O(N+M*log(M)) where N is the number of elements and M that of elements returned.",
            Acl = Categories,
            KeyAccess = KeyAccess.ReadOnly | KeyAccess.Access,
            Cost = new() { LeavesItems = true, PlainArgumentsMax = 0, Work = Estimate, Records = FindRecords },
            KeyRules = new() { TargetWordFrom = 2 },
            Reach = new() { NeedsAllKeys = ReadsOtherKeys, Right = UnnamedRight.ReadAll },
            ShardRefusal = RefuseOtherSlots,
            Event = KeyEvent.Plain("sortstore", KeyEventKinds.List),
        },
        new ReadCommand("SORT_RO", -2, KeySpec.At(1), CommandFlags.MovableKeys, "generic",
            "Returns the elements of a list, set or sorted set in order.", Sort)
        {
            Syntax = Options,
            Complexity = "O(N+M*log(M)) where N is the number of elements and M that of elements returned.",
            Since = "7.0.0",
            Acl = Categories,
            Cost = new() { LeavesItems = true, Work = Estimate },
            NeverRidesInBatch = true,
            Reach = new() { NeedsAllKeys = ReadsOtherKeys, Right = UnnamedRight.ReadAll },
            ShardRefusal = RefuseOtherSlots,
        },
    ];

    /// <summary>The elements decide which keys a pattern stands for.</summary>
    private static bool ReadsOtherKeys(CommandArgs args)
    {
        using var nobody = new RespWriter();
        return SortOptions.TryRead(args, nobody, mayStore: true, out var options)
            && (options.Gets.Count > 0 || (options.ByAt > 0 && !options.KeepsOrder));
    }

    private static string? RefuseOtherSlots(CommandArgs args, KeyScope scope)
    {
        const string Reason = " option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.";
        using var nobody = new RespWriter();
        if (!SortOptions.TryRead(args, nobody, mayStore: true, out var options))
        {
            return null;
        }

        var slot = scope.SlotOf(args[1]);
        if (options.ByAt > 0 && !SortPattern.StaysIn(slot, scope, args[options.ByAt]))
        {
            return "ERR BY" + Reason;
        }

        foreach (var at in options.Gets)
        {
            if (!SortPattern.StaysIn(slot, scope, args[at]))
            {
                return "ERR GET" + Reason;
            }
        }

        return null;
    }

    /// <summary>Each element is copied and compared, and each pattern finds a key for it.</summary>
    private static long Estimate(CommandArgs args, KeyspaceView db)
    {
        const int ElementCost = 128;
        const int LookupCost = 256;
        using var nobody = new RespWriter();
        return SortOptions.TryRead(args, nobody, mayStore: true, out var options)
            ? db.CountItems(args[1]) * (ElementCost + (LookupCost * (options.Gets.Count + (options.ByAt > 0 && !options.KeepsOrder ? 1L : 0))))
            : 0;
    }

    private static void FindRecords(CommandArgs args, int keyAt, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        if (!SortOptions.TryRead(args, nobody, mayStore: true, out var options))
        {
            return;
        }

        RecordFinders.WarmItems(db, args[keyAt]);
        List<int> patterns = options.ByAt > 0 ? [options.ByAt, .. options.Gets] : options.Gets;
        using var list = db.List(args[keyAt]);
        using var elements = list.Exists ? list.Scan(0, list.Count) : db.ItemsOf(args[keyAt]).Members();
        while (patterns.Count > 0 && elements.MoveNext())
        {
            foreach (var at in patterns)
            {
                SortPattern.Warm(db, args[at], list.Exists ? elements.Value : elements.Name);
            }
        }
    }

    private static IEnumerator<Pause>? Sort(ref ReadContext cx)
    {
        if (!SortOptions.TryRead(cx.Args, cx.Reply, mayStore: false, out var options))
        {
            return null;
        }

        if (cx.Level < Since.MeteredWrites && Estimate(cx.Args, cx.Db) > WholeLists.SortCostMax)
        {
            cx.Reply.Error("ERR there are too many elements to sort"u8);
            return null;
        }

        return SortedElements.Read(cx.Db, cx.Args, options, cx.Level, cx.IsInScript, cx.Reply.BytesMax, cx.Reply) is not { } elements ? null
            : Answer(cx.Db, PatternsOf(cx.Args, options), elements, cx.Level, cx.Reply);
    }

    private static void SortAndStore(ref WriteContext cx)
    {
        if (!SortOptions.TryRead(cx.Args, cx.Reply, mayStore: true, out var options))
        {
            return;
        }

        // The limit of a reply is a flag of the client's node, so it must not decide what is stored.
        var bytesMax = cx.Level < Since.MeteredWrites ? cx.Reply.BytesMax : ProtocolLimits.ReplyBytesMax;
        var values = new MemberList(ProtocolLimits.ReplyBytesMax, cx.Db.Meter);
        try
        {
            if (SortedElements.Read(cx.Db, cx.Args, options, cx.Level, cx.IsInScript, bytesMax, cx.Reply) is not { } elements)
            {
                return;
            }

            if (options.StoreAt == 0)
            {
                Answer(cx.Db, PatternsOf(cx.Args, options), elements, cx.Level, cx.Reply).WriteAll();
                return;
            }

            // The patterns may name the key that is about to be replaced.
            Gather(cx.Db, PatternsOf(cx.Args, options), elements, cx.Level, values);
        }
        catch (ReplyTooLargeException)
        {
            _ = cx.Reply.RefuseOverLimit("ERR the elements are too long together"u8);
            return;
        }

        _ = cx.Db.Remove(cx.Args[options.StoreAt]);
        using var target = cx.Db.List(cx.Args[options.StoreAt]);
        for (var i = 0; i < values.Count; i++)
        {
            target.Gather(values[i], isFront: false);
        }

        cx.Db.NameChanges(values.Count);
        cx.Reply.Integer(values.Count);
    }

    /// <summary>The patterns of the reply: by default the element itself.</summary>
    private static byte[][] PatternsOf(CommandArgs args, in SortOptions options)
    {
        if (options.Gets.Count == 0)
        {
            return [[(byte)'#']];
        }

        var patterns = new byte[options.Gets.Count][];
        for (var i = 0; i < patterns.Length; i++)
        {
            patterns[i] = args[options.Gets[i]].ToArray();
        }

        return patterns;
    }

    private static void Gather(KeyspaceView db, byte[][] patterns, SortedElements elements, int level, MemberList values)
    {
        for (var i = 0; i < elements.Count; i++)
        {
            foreach (var pattern in patterns)
            {
                _ = SortPattern.TryFind(db, pattern, elements[i], level, out var found);
                values.Add(found);
            }
        }
    }

    /// <returns>The steps that write a long string; null: all is written.</returns>
    private static IEnumerator<Pause>? BeginValue(KeyspaceView db, byte[] pattern, ReadOnlySpan<byte> element, int level, RespWriter reply)
    {
        var isFound = SortPattern.TryFind(db, pattern, element, level, out var value, out var text);
        if (value.IsEmpty)
        {
            return reply.BeginBulkOrNull(isFound, text);
        }

        reply.Bulk(value);
        return null;
    }

    private static IEnumerator<Pause> Answer(KeyspaceView db, byte[][] patterns, SortedElements elements, int level, RespWriter reply)
    {
        reply.ArrayHeader((long)elements.Count * patterns.Length);
        for (var i = 0; i < elements.Count; i++)
        {
            foreach (var pattern in patterns)
            {
                using var pieces = BeginValue(db, pattern, elements[i], level, reply);
                while (pieces?.MoveNext() == true)
                {
                    yield return default;
                }
            }

            yield return default;
        }
    }
}
