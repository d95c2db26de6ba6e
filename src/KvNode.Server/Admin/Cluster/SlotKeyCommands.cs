using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Finds and counts the keys of slots. The store has no such order, so they go through all keys, and let others run meanwhile.</summary>
internal static class SlotKeyCommands
{
    private const string Complexity = "O(N) where N is the number of all keys.";

    /// <returns>False: the walk ends.</returns>
    private delegate bool Visitor(int slot, ReadOnlySpan<byte> key);

    /// <summary>Subcommands for the container CLUSTER.</summary>
    public static CommandSpec[] Subcommands { get; } =
    [
        new AsyncCommand("CLUSTER|COUNTKEYSINSLOT", 3, KeySpec.None, CommandFlags.Stale, "cluster",
            "Returns the number of keys in a slot.", CountAsync)
        {
            Syntax = "slot",
            Complexity = Complexity,
            Routing = new() { CatchesUp = static _ => true },
        },
        new AsyncCommand("CLUSTER|GETKEYSINSLOT", 4, KeySpec.None, CommandFlags.Stale, "cluster",
            "Returns keys of a slot, up to a number.", GetAsync)
        {
            Syntax = "slot count",
            Reach = new() { HasFirstDatabase = true, Strict = static _ => StrictNeed.ReadAll },
            Complexity = Complexity,
            Tips = ["nondeterministic_output"],
            Routing = new() { CatchesUp = static _ => true },
        },
        new AsyncCommand("CLUSTER|SLOT-STATS", -4, KeySpec.None, CommandFlags.Loading | CommandFlags.Stale, "cluster",
            "Returns the number of keys in each slot of this shard, for a range or ordered by that number.", StatsAsync)
        {
            Syntax = "<SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC]>",
            Complexity = Complexity,
            Since = "8.0.0",
            Level = Since.ShardAdministration,
            Tips = ["nondeterministic_output", "request_policy:all_shards"],
            Routing = new() { CatchesUp = static _ => true },
        },
    ];

    private static async ValueTask CountAsync(AsyncContext cx)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
        }
        else if (!CommandNumbers.TryParse(cx.Args[2], out var slot))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (slot is < 0 or >= ClusterSlots.Count)
        {
            cx.Reply.Error("ERR Invalid slot"u8);
        }
        else
        {
            cx.Reply.Integer(await FindAsync(cx, (int)slot, long.MaxValue, found: null));
        }
    }

    private static async ValueTask GetAsync(AsyncContext cx)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
        }
        else if (!CommandNumbers.TryParse(cx.Args[2], out var slot) || !CommandNumbers.TryParse(cx.Args[3], out var count))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (slot is < 0 or >= ClusterSlots.Count || count < 0)
        {
            cx.Reply.Error("ERR Invalid slot or number of keys"u8);
        }
        else
        {
            using var found = new RespWriter(cx.Reply.Protocol) { BytesMax = cx.Reply.BytesMax };
            cx.Reply.ArrayHeader(await FindAsync(cx, (int)slot, count, found));
            cx.Reply.Raw(found.Written);
        }
    }

    private static async ValueTask StatsAsync(AsyncContext cx)
    {
        if (!cx.Node.IsClusterMode)
        {
            cx.Reply.Error(RespError.ClusterDisabled);
        }
        else if (SlotStatsQuery.Read(cx.Args, cx.Reply) is { } query)
        {
            var keys = new long[ClusterSlots.Count];
            query.Write(cx.Reply, await WalkAsync(cx, query.Slots, (slot, _) => ++keys[slot] > 0), keys);
        }
    }

    /// <returns>The number of keys that were found.</returns>
    private static async ValueTask<long> FindAsync(AsyncContext cx, int slot, long most, RespWriter? found)
    {
        var keys = 0L;
        _ = await WalkAsync(cx, most > 0 ? SlotSet.Of(slot, slot) : SlotSet.Empty, (_, key) =>
        {
            found?.Bulk(key);
            return ++keys < most;
        });
        return keys;
    }

    /// <summary>Each stretch has a view of its own, so a long walk keeps no old state. On a cold store it leaves most of the disk's time to the log.</summary>
    /// <returns>The slots among them that this shard has served all the time.</returns>
    private static async ValueTask<SlotSet> WalkAsync(AsyncContext cx, SlotSet slots, Visitor visit)
    {
        var node = cx.Control;
        SlotTable? seen = null;
        for (byte[]? next = []; next is not null;)
        {
            await Task.Yield();
            cx.Gone.ThrowIfCancellationRequested();
            next = node.Store.HasColdPages ? DiskShare.Step(urgency: 0, next, Stretch) : Stretch(next);
        }

        return slots;

        byte[]? Stretch(byte[] first)
        {
            using var view = node.OpenPresentView();
            if (SlotTable.In(view) is { } table && !ReferenceEquals(table, seen))
            {
                (slots, seen) = (slots.Intersect(table.Served), table);
            }

            return slots.IsEmpty ? null : WalkWithin(view, first, slots, visit);
        }
    }

    /// <returns>The first key of the next stretch; null at the end.</returns>
    private static byte[]? WalkWithin(KeyspaceView view, byte[] first, SlotSet slots, Visitor visit)
    {
        using var cursor = view.Scan(new KeyRange { Start = first });
        for (var visited = 0; cursor.Step(); visited += ScanWalk.VisitBytes + cursor.Key.Length)
        {
            if (visited >= ScanWalk.StretchBytes)
            {
                return cursor.Key.ToArray();
            }

            if (SpreadRule.In(view).SlotOf(database: 0, cursor.Key) is var slot && slots.Contains(slot) && cursor.IsLive && !visit(slot, cursor.Key))
            {
                break;
            }
        }

        return null;
    }
}
