using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>HSCAN and its like: a walk over fields or members in many short calls.</summary>
internal static class MemberScan
{
    // No collection with more items is compact in Redis. Below cluster level 4, a script gets so many at once, whatever their length.
    private const int SmallCollectionItems = 512;

    /// <param name="writeValue">Null: members have no values.</param>
    /// <param name="namesOnlyWord">The option that leaves the values out.</param>
    public static ReadCommand Row(string name, CommandGroup group, string summary, ValueKind tag, ValueWriter? writeValue, string? namesOnlyWord = null) =>
        new(name, -3, KeySpec.At(1), CommandFlags.None, group, summary, (ref cx) => Scan(ref cx, tag, writeValue, namesOnlyWord))
        {
            Syntax = "key cursor [MATCH pattern] [COUNT count]" + (namesOnlyWord is null ? "" : $" [{namesOnlyWord}]"),
            Complexity = "O(1) for every call. O(N) for a whole walk, where N is the number of items.",
            Since = "2.8.0",
            Tips = ["nondeterministic_output"],
            Cost = new() { LeavesItems = true },
            CursorAt = 2,
        };

    private static void Scan(ref ReadContext cx, ValueKind tag, ValueWriter? writeValue, string? namesOnlyWord)
    {
        using var walk = new ScanWalk(cx.Cursors, cx.Db, cx.Level) { NamesOnlyWord = namesOnlyWord };
        if (!ScanWalk.TryParseCursor(cx.Args[2], cx.Reply, out var cursor))
        {
            return;
        }

        var items = cx.Db.ItemsOf(cx.Args[1]);
        cx.CountLookup(items.Exists);
        if (items.Exists && cx.Db.Layouts[items.Kind].PlainTag != tag)
        {
            cx.Reply.Error(RespError.WrongType);
            return;
        }

        if (items.Exists && !walk.TryBegin(cx.Args, optionsAt: 3, hasTypes: false, cursor, cx.Reply))
        {
            return;
        }

        using var names = Open(cx, walk, items, isFirstCall: cursor == 0);
        while (names.Step() && walk.TryVisit(names.Name))
        {
            if (names.IsLive && walk.Matches(names.Name))
            {
                walk.Add(names.Name);
                if (writeValue is not null && !walk.IsNamesOnly)
                {
                    walk.Add(names.Value, writeValue);
                }
            }
        }

        walk.Answer(cx.Reply);
    }

    /// <summary>Redis returns a compact value at once, whatever COUNT says.</summary>
    private static ItemCursor Open(in ReadContext cx, ScanWalk walk, in ItemsOfKey items, bool isFirstCall)
    {
        var isSmall = items.Exists && items.CountWithoutTimes <= SmallCollectionItems;
        if (cx.Level < Since.ScriptsReadAsClients)
        {
            walk.CountAtLeast(isSmall ? items.CountWithoutTimes : 0);
            return items.Members(walk.Range);
        }

        var type = DataType.Of(items.Kind);
        if (isSmall && isFirstCall)
        {
            if (type.ListInOrder(cx.Db, cx.Args[1], items) is { } listed)
            {
                walk.TakeAll();
                return listed.Walk();
            }

            var encoding = type.Encoding(cx.Db, cx.Args[1]);
            if (encoding.StartsWith("listpack"u8) || encoding.SequenceEqual("intset"u8))
            {
                walk.TakeAll();
            }
        }

        // A sorted set has two items for a member.
        walk.SetSize(type.Layout.Packing == ItemPacking.ByValue ? items.Count / 2 : items.CountWithoutTimes);
        return items.Members(walk.Range);
    }
}
