using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>Takes keys that another server moves here, all of one command or none. The asynchronous way is
/// <see cref="SlotPieceCommands"/>.</summary>
internal static class SlotRestoreCommands
{
    // A key, its time to live and its payload.
    private const int Words = 3;

    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("SLOTSRESTORE", -4, KeySpec.From(1, Words), CommandFlags.DenyOutOfSpace, "codis",
            "Makes keys from what DUMP returned, whether they exist or not.", Restore)
        {
            Syntax = "key ttl serialized-value [key ttl serialized-value ...]",
            Complexity = "O(N) where N is the number of bytes of the values.",
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            Reach = new() { LinkedKeys = ValueDump.LinkedKeys },
            Cost = new() { CopiesValue = true, Work = EstimateWork, Records = KeyRecords.OfRestore },
            Check = HasWholeGroups,
            Event = KeyEvent.Anew("restore"),
        },
    ];

    private static bool HasWholeGroups(CommandArgs args, RespWriter reply) =>
        args.Count % Words == 1 || RespError.WrongArity(reply, "slotsrestore");

    private static void Restore(ref WriteContext cx)
    {
        if (!HasWholeGroups(cx.Args, cx.Reply))
        {
            return;
        }

        using (var moving = new MovingKeys(cx.Db))
        {
            for (var i = 1; i < cx.Args.Count; i += Words)
            {
                if (!TryReadExpiry(cx.Args[i + 1], cx.NowMs, cx.Reply, out _))
                {
                    return;
                }

                if (!RdbPayload.TryOpen(cx.Args[i + 2], out _))
                {
                    cx.Reply.Error("ERR dump payload version or checksum are wrong"u8);
                    return;
                }

                if (moving.IsUnderWay && moving.Covers(cx.Args[i], out _))
                {
                    // The key moves to another address of this cluster. The move would delete it, like a copy that is out of date.
                    cx.Reply.Error("ERR the specified key is being migrated"u8);
                    return;
                }
            }
        }

        // A payload that turns out to be wrong at its end must not have changed anything.
        var mark = cx.Db.Mark();
        for (var i = 1; i < cx.Args.Count; i += Words)
        {
            _ = cx.Db.Remove(cx.Args[i]);
            _ = TryReadExpiry(cx.Args[i + 1], cx.NowMs, cx.Reply, out var expireAtMs);
            _ = RdbPayload.TryOpen(cx.Args[i + 2], out var value);
            if (!ValueDump.TryStore(cx.Db, cx.Args[i], value, expireAtMs, new RdbRules(cx.Level)))
            {
                cx.Db.UndoTo(mark);
                cx.Reply.Error("ERR bad data format"u8);
                return;
            }
        }

        cx.Reply.Ok();
    }

    private static bool TryReadExpiry(ReadOnlySpan<byte> text, long nowMs, RespWriter reply, out long expireAtMs)
    {
        if (!CommandNumbers.TryParse(text, out var timeToLive))
        {
            expireAtMs = 0;
            return reply.Refuse(RespError.NotInteger);
        }

        expireAtMs = SlotTimes.ExpireAt(timeToLive, nowMs);
        return timeToLive >= 0 || reply.Refuse("ERR invalid ttl value, must be >= 0"u8);
    }

    private static long EstimateWork(CommandArgs args, KeyspaceView db)
    {
        var work = 0L;
        for (var i = Words; i < args.Count; i += Words)
        {
            work += DumpCommands.EstimateWork(args[i]);
        }

        return work;
    }
}
