using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>Finds the keys of one slot. The store has no such order, so they go through all keys, and let others run meanwhile.</summary>
internal static class SlotKeyCommands
{
    private const string Complexity = "O(N) where N is the number of all keys.";

    /// <summary>Subcommands for the container CLUSTER.</summary>
    public static CommandSpec[] Subcommands { get; } =
    [
        new AsyncCommand("CLUSTER|COUNTKEYSINSLOT", 3, KeySpec.None, CommandFlags.Stale, "cluster",
            "Returns the number of keys in a slot.", CountAsync)
        {
            Syntax = "slot",
            Complexity = Complexity,
            CatchesUp = static _ => true,
        },
        new AsyncCommand("CLUSTER|GETKEYSINSLOT", 4, KeySpec.None, CommandFlags.Stale, "cluster",
            "Returns keys of a slot, up to a number.", GetAsync)
        {
            Syntax = "slot count",
            Complexity = Complexity,
            Tips = ["nondeterministic_output"],
            CatchesUp = static _ => true,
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

    /// <returns>The number of keys that were found.</returns>
    private static async ValueTask<long> FindAsync(AsyncContext cx, int slot, long most, RespWriter? found)
    {
        var keys = 0L;
        for (byte[]? next = []; next is not null && keys < most;)
        {
            next = FindWithin(cx.Control, next, slot, most, found, ref keys);
            await Task.Yield();
            cx.Gone.ThrowIfCancellationRequested();
        }

        return keys;
    }

    /// <summary>Each stretch has a view of its own, so a long walk keeps no old state.</summary>
    /// <returns>The first key of the next stretch; null at the end.</returns>
    private static byte[]? FindWithin(INodeControl node, byte[] first, int slot, long most, RespWriter? found, ref long keys)
    {
        using var view = node.OpenPresentView();
        if (SlotTable.In(view)?.Serves(slot) == false)
        {
            return null;
        }

        using var cursor = view.Scan(new KeyRange { Start = first });
        for (var visited = 0; keys < most && cursor.Step(); visited += ScanWalk.VisitBytes + cursor.Key.Length)
        {
            if (visited >= ScanWalk.StretchBytes)
            {
                return cursor.Key.ToArray();
            }

            if (ClusterSlots.Of(cursor.Key) == slot && cursor.IsLive)
            {
                found?.Bulk(cursor.Key);
                keys++;
            }
        }

        return null;
    }
}
