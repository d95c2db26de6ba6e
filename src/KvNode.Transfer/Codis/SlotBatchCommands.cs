using System.Text;
using KvNode.Commands;
using KvNode.Commands.Feeds;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>The steps in the log by which keys leave for another server. Connecting, sending and waiting happen between them, at the node
/// that a client has asked.</summary>
/// <remarks>Only nodes give these commands. <see cref="MovingKeys"/> says what holds between the first step and the last.</remarks>
internal static class SlotBatchCommands
{
    private const string Group = "codis";

    // SLOTS.BEGIN: milliseconds, tags, then SLOTS first last count, or KEYS and keys.
    private const int KindAt = 3;

    /// <summary>PERSISTED. The last word of SLOTS.END for keys that stay, and of which the other server may have copies.</summary>
    public static ReadOnlySpan<byte> Copied => "2"u8;

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("SLOTS.HAS", 3, KeySpec.None, CommandFlags.None, Group, "Tells whether a key, or one with its tag, exists.", Has),
        new WriteCommand("SLOTS.BEGIN", -5, KeySpec.None, CommandFlags.AnyKey, Group, "Chooses keys that leave together.", Begin),
        new WriteCommand("SLOTS.HOLD", 3, KeySpec.None, CommandFlags.AnyKey, Group, "Lets a batch hold for longer.", Hold),
        new WriteCommand("SLOTS.END", 3, KeySpec.None, CommandFlags.AnyKey, Group, "Deletes the keys of a batch, or lets them stay.", End)
        {
            Event = KeyEvent.Deleted,
        },
    ];

    private static void Has(ref ReadContext cx)
    {
        var key = cx.Args[2];
        var exists = cx.Db.Exists(key);
        if (!exists && IsYes(cx.Args[1]) && SlotSortKey.Of(key) is { HasTag: true } tag)
        {
            using var index = new SlotIndex(cx.Db);
            exists = HasLive(index, tag);
        }

        cx.Reply.Integer(exists ? 1 : 0);
    }

    /// <summary>Answers the number of the batch, 0 when there is no key, and the keys of the slots.</summary>
    private static void Begin(ref WriteContext cx)
    {
        _ = CommandNumbers.TryParse(cx.Args[1], out var holdMs);
        using var moving = new MovingKeys(cx.Db);
        if (moving.IsUnderWay)
        {
            cx.Reply.Error("ERR the specified DB is being migrated"u8);
            return;
        }

        if (moving.Batch != 0)
        {
            // Its node has gone. Its keys never left.
            NoteCopies(cx, moving);
            moving.Clear();
        }

        var (chosen, slotKeys) = Choose(cx.Db, moving.Database, cx.Args);
        if (cx.State.HasFeeds && cx.Level >= Since.GuardedFeeds && Ascii.EqualsIgnoreCase(cx.Args[KindAt], "SLOTS"u8))
        {
            EndFeeds(cx, moving.Database, chosen);
        }

        foreach (var key in chosen)
        {
            _ = moving.Add(key, IsYes(cx.Args[2]));
        }

        if (chosen.Count > 0)
        {
            moving.Hold(cx.Db.Revision, cx.NowMs + holdMs);
            cx.State.Slots.FollowBatch(cx);
        }

        cx.Reply.ArrayHeader(2);
        cx.Reply.Integer(moving.Batch);
        cx.Reply.Integer(slotKeys);
    }

    /// <summary>A feed would make its stream anew, so its slot would never become empty. It ends, and its stream moves as any other.</summary>
    private static void EndFeeds(scoped in WriteContext cx, int database, List<byte[]> leaving)
    {
        var slots = leaving.Select(static key => SlotSortKey.Of(key).Slot).ToHashSet();
        foreach (var feed in cx.State.Feature<FeedsFeature>().All)
        {
            if (feed.Database == database && slots.Contains(SlotSortKey.Of(feed.Key).Slot))
            {
                feed.End(cx.Db);
            }
        }

        // The last entry must not count as a write during the batch.
        cx.State.Indexes.EndCommand();
    }

    /// <summary>Chooses keys that exist. One key stands for all with its tag.</summary>
    private static (List<byte[]> Keys, long SlotKeys) Choose(WriteView view, int database, CommandArgs args)
    {
        using var selected = new SelectedDatabase(view, database);
        using var index = new SlotIndex(view);
        var chosen = new List<byte[]>();
        var slotKeys = 0L;
        if (Ascii.EqualsIgnoreCase(args[KindAt], "SLOTS"u8))
        {
            slotKeys = ChooseInSlots(index, args, chosen);
        }
        else
        {
            ChooseNamed(index, args, chosen);
        }

        return (chosen, slotKeys);
    }

    /// <returns>The keys of the slots, up to the last one that is needed.</returns>
    private static long ChooseInSlots(SlotIndex index, CommandArgs args, List<byte[]> chosen)
    {
        _ = CommandNumbers.TryParseInt(args[KindAt + 1], out var first);
        _ = CommandNumbers.TryParseInt(args[KindAt + 2], out var last);
        _ = CommandNumbers.TryParse(args[KindAt + 3], out var count);
        var slotKeys = 0L;
        for (var slot = first; slot <= last && chosen.Count < count; slot++)
        {
            slotKeys += index.CountOf(slot);
            using var keys = index.Scan(slot);
            while (chosen.Count < count && keys.MoveNext())
            {
                if (index.IsLive(keys.Key))
                {
                    chosen.Add(keys.Key.ToArray());
                }
            }
        }

        return slotKeys;
    }

    private static void ChooseNamed(SlotIndex index, CommandArgs args, List<byte[]> chosen)
    {
        for (var i = KindAt + 1; i < args.Count; i++)
        {
            if (index.IsLive(args[i]) || (IsYes(args[2]) && SlotSortKey.Of(args[i]) is { HasTag: true } tag && HasLive(index, tag)))
            {
                chosen.Add(args[i].ToArray());
            }
        }
    }

    private static bool HasLive(SlotIndex index, SlotSortKey sortKey)
    {
        using var keys = index.Scan(sortKey);
        while (keys.MoveNext())
        {
            if (index.IsLive(keys.Key))
            {
                return true;
            }
        }

        return false;
    }

    private static void Hold(ref WriteContext cx)
    {
        _ = CommandNumbers.TryParse(cx.Args[1], out var batch);
        _ = CommandNumbers.TryParse(cx.Args[2], out var holdMs);
        using var moving = new MovingKeys(cx.Db);
        var holds = moving.Batch == batch;
        if (holds)
        {
            moving.Hold(batch, cx.NowMs + holdMs);
        }

        cx.Reply.Integer(holds ? 1 : 0);
    }

    /// <summary>Answers how many keys were deleted, and how many keys or tags stay because somebody has written them. The batch then goes
    /// on with these, until a second such command lets them stay.</summary>
    private static void End(ref WriteContext cx)
    {
        _ = CommandNumbers.TryParse(cx.Args[1], out var batch);
        var leaving = new List<byte[]>();
        var changed = 0;
        using (var moving = new MovingKeys(cx.Db))
        {
            if (moving.Batch != batch)
            {
                // The other server may have the keys. They stay, and remain the truth.
                cx.Reply.Error("ERR interrupted: the batch is over"u8);
                return;
            }

            if (IsYes(cx.Args[2]))
            {
                changed = moving.TakeUnchanged(leaving);
            }
            else if (cx.Args[2].SequenceEqual(Copied))
            {
                NoteCopies(cx, moving);
            }

            if (changed == 0)
            {
                moving.Clear();
            }
        }

        cx.State.Slots.LookForBatches(cx.Db);
        StrayCopies.Remove(cx.Db, leaving);
        var moved = 0L;
        foreach (var key in leaving)
        {
            moved += cx.Db.Remove(key) ? 1 : 0;
        }

        cx.Reply.ArrayHeader(2);
        cx.Reply.Integer(moved);
        cx.Reply.Integer(changed);
    }

    private static void NoteCopies(in WriteContext cx, in MovingKeys moving)
    {
        if (cx.Level >= Since.CodisCopies)
        {
            var keys = new List<byte[]>();
            moving.Find(keys);
            using var selected = new SelectedDatabase(cx.Db, moving.Database);
            StrayCopies.Add(cx.Db, keys);
        }
    }

    private static bool IsYes(ReadOnlySpan<byte> word) => word.SequenceEqual("1"u8);
}
