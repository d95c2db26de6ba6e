using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Codis;

/// <summary>Moves keys to another server while the client waits: one key, or all with one tag.</summary>
internal static class SyncMoveCommands
{
    private static ReadOnlySpan<byte> Refused => "-ERR the specified DB is being migrated\r\n"u8;

    public static CommandSpec[] Table { get; } =
    [
        OfSlot("SLOTSMGRTSLOT", withTags: false, "Moves one key of a Codis slot to another server."),
        OfSlot("SLOTSMGRTTAGSLOT", withTags: true, "Moves one key of a Codis slot, with all that have its tag, to another server."),
        OfKey("SLOTSMGRTONE", withTags: false, "Moves a key to another server."),
        OfKey("SLOTSMGRTTAGONE", withTags: true, "Moves all keys with the tag of a key to another server."),
        OfSlot("SLOTSMGRT", withTags: false, "As SLOTSMGRTSLOT."),
        OfKey("SLOTSMGRTTAG", withTags: true, "As SLOTSMGRTTAGONE."),
    ];

    /// <summary>A row for a command that moves keys, synchronous or not.</summary>
    public static AsyncCommand Row(
        string name, int arity, string syntax, string summary, AsyncHandler run, CommandFlags kind = CommandFlags.Write) =>
        new(name, arity, KeySpec.None, kind | CommandFlags.NoScript | CommandFlags.Admin, "codis", summary, run)
        {
            Syntax = syntax,
            Complexity = "O(N) where N is the number of bytes of the values.",
            Acl = AclCategories.Keyspace,
            Reach = new() { NeedsAllKeys = static _ => true },
        };

    private static AsyncCommand OfSlot(string name, bool withTags, string summary) =>
        Row(name, 5, "host port timeout slot", summary, cx => MoveSlotAsync(cx, withTags));

    private static AsyncCommand OfKey(string name, bool withTags, string summary) =>
        Row(name, 5, "host port timeout name", summary, cx => MoveKeyAsync(cx, withTags));

    private static async ValueTask MoveSlotAsync(AsyncContext cx, bool withTags)
    {
        if (!TryReadTarget(cx, out var target) || !SlotNumbers.TryReadSlot(cx.Args[4], cx.Reply, out var slot)
            || !await SlotIndexing.CompleteAsync(cx))
        {
            return;
        }

        if (await MoveAsync(cx, target, () => SlotBatch.BeginAsync(cx, withTags, new SlotRange(slot, slot), 1)) is not { } moved)
        {
            return;
        }

        cx.Reply.ArrayHeader(2);
        cx.Reply.Integer(moved);
        cx.Reply.Integer(CountLeft(cx, slot));
    }

    private static async ValueTask MoveKeyAsync(AsyncContext cx, bool withTags)
    {
        var key = cx.Args[4];
        if (!TryReadTarget(cx, out var target) || (withTags && SlotSortKey.Of(key).HasTag && !await SlotIndexing.CompleteAsync(cx)))
        {
            return;
        }

        // In the proxy's synchronous mode this comes before every command, and the key has nearly always left.
        var found = await cx.RunAsync("SLOTS.HAS"u8.ToArray(), withTags ? "1"u8.ToArray() : "0"u8.ToArray(), key);
        if (!found.AsSpan().SequenceEqual(":1\r\n"u8))
        {
            cx.Reply.Raw(found);
            return;
        }

        if (await MoveAsync(cx, target, () => SlotBatch.BeginAsync(cx, withTags, key)) is { } moved)
        {
            cx.Reply.Integer(moved);
        }
    }

    private static bool TryReadTarget(AsyncContext cx, out MoveTarget target)
    {
        target = new MoveTarget("", 0, 0);
        if (!SlotNumbers.TryRead(cx.Args[2], cx.Reply, out var port) || !SlotNumbers.TryReadTimeout(cx.Args[3], cx.Reply, out var timeout))
        {
            return false;
        }

        if (port is < 1 or > ushort.MaxValue)
        {
            return cx.Reply.Refuse(RespError.Compose("ERR invalid port number = "u8, port, default));
        }

        target = new MoveTarget(MoveAddress.NameOf(cx.Args[1]), port, timeout);
        return true;
    }

    /// <summary>Moves a batch when those before it are over.</summary>
    /// <returns>How many keys were moved; null after the error has been written.</returns>
    private static async ValueTask<long?> MoveAsync(AsyncContext cx, MoveTarget target, Func<ValueTask<(SlotBatch? Batch, byte[] Error)>> begin)
    {
        var turn = cx.Node.State.Moves.TurnOf(cx.Client.Database);
        await turn.WaitAsync(cx.Gone);
        try
        {
            var began = Environment.TickCount64;
            var backoff = new Backoff(minMs: 1, maxMs: 16);
            while (true)
            {
                var (batch, error) = await begin();
                var outcome = batch is { HasKeys: true } ? await new SyncMove(cx, target).RunAsync(batch) : default;
                var mustWait = outcome.IsAgain || error.AsSpan().SequenceEqual(Refused);
                if (!mustWait || Environment.TickCount64 - began > TransferLimits.MoveHoldMilliseconds + target.TimeoutMs)
                {
                    return Answer(cx.Reply, outcome, error);
                }

                // A batch of another node may be under way.
                await Task.Delay(backoff.Next(), cx.Gone);
            }
        }
        finally
        {
            _ = turn.Release();
        }
    }

    private static long? Answer(RespWriter reply, SyncOutcome outcome, byte[] error)
    {
        if (outcome.Error is { } text)
        {
            reply.Error(Encoding.UTF8.GetBytes(text));
        }
        else if (outcome.IsAgain)
        {
            reply.Error("ERR the keys change all the time"u8);
        }
        else if (error.Length > 0)
        {
            reply.Raw(error);
        }
        else
        {
            return outcome.Moved;
        }

        return null;
    }

    private static long CountLeft(AsyncContext cx, int slot)
    {
        using var view = cx.Node.OpenView();
        view.Database = cx.Client.Database;
        using var index = new SlotIndex(view);
        return index.CountOf(slot);
    }
}
