using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>Codis's view of the keyspace: 1024 slots, to look at and to empty. Its dashboard asks for them.</summary>
/// <remarks>Except for SLOTSHASHKEY they need the <see cref="SlotIndex"/>. The first such command makes it, and waits until it has all
/// keys.</remarks>
internal static class SlotCommands
{
    private const string Group = "codis";

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("SLOTSHASHKEY", -1, KeySpec.None, CommandFlags.Fast, Group, "Returns the Codis slots of keys.", HashKeys)
        {
            Syntax = "[key [key ...]]",
            Complexity = "O(N) where N is the number of keys.",
        },
        Info("SLOTSINFO"),
        Info("SLOTINFO"),
        new AsyncCommand("SLOTSDEL", -2, KeySpec.None, CommandFlags.Write | CommandFlags.NoScript, Group,
            "Deletes all keys of some Codis slots, and returns how many are left in each.", DeleteAsync)
        {
            Syntax = "slot [slot ...]",
            Complexity = "O(N) where N is the number of keys in the slots.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            Reach = new() { NeedsAllKeys = static _ => true },
        },
        new AsyncCommand("SLOTSSCAN", -3, KeySpec.None, CommandFlags.ReadOnly | CommandFlags.NoScript, Group,
            "Returns some keys of a Codis slot, and the cursor with which to ask for more.", ScanAsync)
        {
            Syntax = "slot cursor [COUNT count]",
            Complexity = "O(1) for every call. O(N) for a whole walk, where N is the number of keys in the slot.",
            Acl = AclCategories.Keyspace,
            Reach = new() { Strict = static _ => StrictNeed.ReadAll },
            Tips = ["nondeterministic_output"],
        },
        new AsyncCommand("SLOTSCHECK", -1, KeySpec.None, CommandFlags.ReadOnly | CommandFlags.NoScript, Group,
            "Compares the index of Codis slots with the keys.", SlotCheck.RunAsync)
        {
            Syntax = "[ignored [ignored ...]]",
            Reach = new() { Strict = static _ => StrictNeed.ReadAll },
            Complexity = "O(N) where N is the number of keys.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
        },
    ];

    private static AsyncCommand Info(string name) =>
        new(name, -1, KeySpec.None, CommandFlags.ReadOnly | CommandFlags.Fast | CommandFlags.NoScript, Group,
            "Returns the Codis slots that have keys, and how many.", InfoAsync)
        {
            Syntax = "[start [count]]",
            Complexity = "O(1) once the index is there.",
            Acl = AclCategories.Keyspace,
        };

    private static void HashKeys(ref ReadContext cx)
    {
        cx.Reply.ArrayHeader(cx.Args.Count - 1);
        for (var i = 1; i < cx.Args.Count; i++)
        {
            cx.Reply.Integer(SlotSortKey.Of(cx.Args[i]).Slot);
        }
    }

    private static async ValueTask InfoAsync(AsyncContext cx)
    {
        var (start, count) = (0, SlotSortKey.Slots);
        if (cx.Args.Length > 3)
        {
            RespError.WrongArity(cx.Reply, cx.Args[0]);
        }
        else if ((cx.Args.Length < 2 || SlotNumbers.TryReadSlot(cx.Args[1], cx.Reply, out start))
            && (cx.Args.Length < 3 || SlotNumbers.TryReadCount(cx.Args[2], cx.Reply, out count)) && await SlotIndexing.CompleteAsync(cx))
        {
            count = Math.Min(count, SlotSortKey.Slots - start);
            cx.Reply.Raw(await cx.RunAsync("SLOTS.INFO"u8.ToArray(), CommandNumbers.Text(start), CommandNumbers.Text(count)));
        }
    }

    /// <summary>Each entry deletes some keys, so others get their turn.</summary>
    private static async ValueTask DeleteAsync(AsyncContext cx)
    {
        var slots = new int[cx.Args.Length - 1];
        for (var i = 0; i < slots.Length; i++)
        {
            if (!SlotNumbers.TryReadSlot(cx.Args[i + 1], cx.Reply, out slots[i]))
            {
                return;
            }
        }

        if (!await SlotIndexing.CompleteAsync(cx))
        {
            return;
        }

        using var left = new RespWriter(cx.Reply.Protocol);
        foreach (var slot in slots)
        {
            byte[] reply;
            do
            {
                reply = await cx.RunAsync("SLOTS.DEL"u8.ToArray(), CommandNumbers.Text(slot));
                if (reply is not [(byte)':', ..])
                {
                    cx.Reply.Raw(reply);
                    return;
                }
            }
            while (!reply.AsSpan().SequenceEqual(":0\r\n"u8));

            left.ArrayHeader(2);
            left.Integer(slot);
            left.Raw(reply);
        }

        cx.Reply.ArrayHeader(slots.Length);
        cx.Reply.Raw(left.Written);
    }

    private static async ValueTask ScanAsync(AsyncContext cx)
    {
        if (cx.Args.Length is not (3 or 5))
        {
            RespError.WrongArity(cx.Reply, cx.Args[0]);
        }
        else if (SlotNumbers.TryReadSlot(cx.Args[1], cx.Reply, out var slot) && await SlotIndexing.CompleteAsync(cx))
        {
            cx.Reply.Raw(await cx.RunAsync(["SLOTS.SCAN"u8.ToArray(), .. cx.Args[1..]]));
        }
    }
}
