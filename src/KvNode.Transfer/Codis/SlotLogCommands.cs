using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The steps of slot commands: each is one entry of the log, or one read. Only nodes give them.</summary>
internal static class SlotLogCommands
{
    private const string Group = "codis";

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SLOTS.INDEX", 1, KeySpec.None, CommandFlags.AnyKey, Group, "Takes some more keys into the index.", TakeIn)
        {
            HiddenFlags = CommandFlags.Slow,
        },
        new ReadCommand("SLOTS.INFO", 3, KeySpec.None, CommandFlags.None, Group, "Returns the slots that have keys.", Info),
        new ReadCommand("SLOTS.SCAN", -3, KeySpec.None, CommandFlags.None, Group, "Returns some keys of a slot.", Scan),
        new WriteCommand("SLOTS.DEL", 2, KeySpec.None, CommandFlags.AnyKey, Group, "Deletes some keys of a slot.", Delete)
        {
            Event = KeyEvent.Deleted,
            Space = SpaceUse.Frees,
        },
        .. SlotBatchCommands.Table,
    ];

    private static void TakeIn(ref WriteContext cx)
    {
        byte[] first;
        using (var index = new SlotIndex(cx.Db))
        {
            if (index.IsComplete)
            {
                cx.Reply.Integer(0);
                return;
            }

            first = index.NextToTakeIn;
        }

        cx.State.Slots.FollowIndex(cx);

        // The walk is over the user's keys, so it is opened while the index is not.
        using var keys = cx.Db.Scan(new KeyRange { Start = first });
        cx.Reply.Integer(TakeIn(cx.Db, keys) ? 0 : 1);
    }

    /// <returns>True when the index has all keys.</returns>
    private static bool TakeIn(WriteView view, KeyCursor keys)
    {
        byte[]? next = null;
        using (var index = new SlotIndex(view))
        {
            for (var passed = 0; next is null && keys.Step(); passed++)
            {
                var key = keys.Key.ToArray();
                if (passed == TransferLimits.SlotKeysMax)
                {
                    next = key;
                }
                else if (keys.IsLive)
                {
                    index.Put(key, keys.Info.AbsentAtMs);
                }
            }
        }

        SlotIndex.TakenInUpTo(view, view.Database, next);
        return next is null;
    }

    private static void Info(ref ReadContext cx)
    {
        _ = CommandNumbers.TryParseInt(cx.Args[1], out var start);
        _ = CommandNumbers.TryParseInt(cx.Args[2], out var count);
        using var index = new SlotIndex(cx.Db);
        var (begin, found) = (cx.Reply.Length, 0);
        for (var slot = start; slot < start + count; slot++)
        {
            if (index.CountOf(slot) is > 0 and var keys)
            {
                cx.Reply.ArrayHeader(2);
                cx.Reply.Integer(slot);
                cx.Reply.Integer(keys);
                found++;
            }
        }

        cx.Reply.InsertArrayHeader(begin, found);
    }

    private static void Scan(ref ReadContext cx)
    {
        _ = CommandNumbers.TryParseInt(cx.Args[1], out var slot);
        using var walk = new ScanWalk(cx.Cursors, cx.Db);
        if (!ScanWalk.TryParseCursor(cx.Args[2], cx.Reply, out var cursor)
            || !walk.TryBegin(cx.Args, optionsAt: 3, hasTypes: false, cursor, cx.Reply))
        {
            return;
        }

        using var index = new SlotIndex(cx.Db);
        walk.SetSize(index.CountOf(slot));
        using var keys = index.Scan(slot, walk.Range.Start);
        while (keys.MoveNext() && walk.TryVisit(keys.Entry))
        {
            if (index.IsLive(keys.Key) && walk.Matches(keys.Key))
            {
                walk.Add(keys.Key);
            }
        }

        walk.Answer(cx.Reply);
    }

    private static void Delete(ref WriteContext cx)
    {
        _ = CommandNumbers.TryParseInt(cx.Args[1], out var slot);
        var batch = new List<byte[]>();
        long left;
        using (var index = new SlotIndex(cx.Db))
        {
            left = index.CountOf(slot);
            using var keys = index.Scan(slot);
            while (batch.Count < TransferLimits.SlotKeysMax && keys.MoveNext())
            {
                batch.Add(keys.Key.ToArray());
            }
        }

        foreach (var key in batch)
        {
            left -= cx.Db.Remove(key) ? 1 : 0;
        }

        cx.Reply.Integer(left);
    }
}
