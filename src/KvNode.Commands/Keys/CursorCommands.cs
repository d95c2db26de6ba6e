using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Walks over keys and fields in many short calls.</summary>
internal static class CursorCommands
{
    // So many fields or members Redis returns at once, whatever COUNT says.
    private const int SmallCollectionItems = 512;

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("SCAN", -2, KeySpec.None, CommandFlags.None, "generic",
            "Returns some keys of this connection's database, and the cursor with which to ask for more.", Scan)
        {
            Syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type]",
            Complexity = "O(1) for every call. O(N) for a whole walk, where N is the number of keys that begin with the pattern's literal beginning.",
            Since = "2.8.0",
            Tips = ["nondeterministic_output", "request_policy:special"],
            CursorAt = 1,
        },
        Items("HSCAN", "hash", "Returns some fields of a hash with their values, and the cursor with which to ask for more.",
            static (ref cx) => ScanItems(ref cx, ValueKind.Hash)),
        Items("SSCAN", "set", "Returns some members of a set, and the cursor with which to ask for more.",
            static (ref cx) => ScanItems(ref cx, ValueKind.Set)),
        Items("ZSCAN", "sorted-set", "Returns some members of a sorted set with their scores, and the cursor with which to ask for more.",
            static (ref cx) => ScanItems(ref cx, ValueKind.SortedSet)),
    ];

    private static ReadCommand Items(string name, string group, string summary, ReadHandler run) =>
        new(name, -3, KeySpec.At(1), CommandFlags.None, group, summary, run)
        {
            Syntax = "key cursor [MATCH pattern] [COUNT count]",
            Complexity = "O(1) for every call. O(N) for a whole walk, where N is the number of items.",
            Since = "2.8.0",
            Tips = ["nondeterministic_output"],
            LeavesItems = true,
            CursorAt = 2,
        };

    private static void Scan(ref ReadContext cx)
    {
        using var walk = new ScanWalk(cx.Cursors, cx.Db, cx.Reply.Protocol);
        if (!ScanWalk.TryParseCursor(cx.Args[1], cx.Reply, out var cursor)
            || !walk.TryBegin(cx.Args, optionsAt: 2, hasTypes: true, cursor, cx.Reply))
        {
            return;
        }

        using var keys = cx.Db.Scan(walk.Range);
        while (keys.Step() && walk.TryVisit(keys.Key))
        {
            if (keys.IsLive && walk.Matches(keys.Key) && walk.IsWanted(keys.Info.Kind))
            {
                walk.Add(keys.Key);
            }
        }

        walk.Answer(cx.Reply);
    }

    private static void ScanItems(ref ReadContext cx, ValueKind kind)
    {
        using var walk = new ScanWalk(cx.Cursors, cx.Db, cx.Reply.Protocol);
        if (!ScanWalk.TryParseCursor(cx.Args[2], cx.Reply, out var cursor))
        {
            return;
        }

        var items = cx.Db.ItemsOf(cx.Args[1]);
        cx.CountLookup(items.Exists);
        if (items.Exists && items.Kind != kind)
        {
            cx.Reply.Error(RespError.WrongType);
            return;
        }

        if (items.Exists && !walk.TryBegin(cx.Args, optionsAt: 3, hasTypes: false, cursor, cx.Reply))
        {
            return;
        }

        walk.CountAtLeast(items.Count <= SmallCollectionItems ? items.Count : 0);
        Span<byte> score = stackalloc byte[RespDouble.TextBytesMax];
        using var names = items.Members(walk.Range);
        while (names.Step() && walk.TryVisit(names.Name))
        {
            if (names.IsLive && walk.Matches(names.Name))
            {
                walk.Add(names.Name);
                if (kind == ValueKind.Hash)
                {
                    walk.Add(names.Value);
                }
                else if (kind == ValueKind.SortedSet)
                {
                    walk.Add(score[..RespDouble.Format(SortedSetValue.ReadScore(names.Value), score)]);
                }
            }
        }

        walk.Answer(cx.Reply);
    }
}
