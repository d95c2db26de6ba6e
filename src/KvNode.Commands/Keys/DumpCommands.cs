using System.IO.Hashing;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Strings;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Values as bytes that every Redis can read, and back.</summary>
internal static class DumpCommands
{
    // The cost of an element beside its bytes.
    private const int ElementBytes = 128;

    public static CommandSpec[] Table { get; } =
    [
        new ReadCommand("DUMP", 2, KeySpec.At(1), CommandFlags.None, "generic",
            "Returns a key's value in Redis's own format, for RESTORE.", Dump)
        {
            Syntax = "key",
            Complexity = "O(N) where N is the number of bytes of the value.",
            Since = "2.6.0",
            Tips = ["nondeterministic_output"],
            Long = BeginDump,
            ReplyBytes = StoredStrings.LengthOf,
        },
        RestoreRow("RESTORE", CommandFlags.None, "generic", "Makes a key from what DUMP returned, here or at a Redis.", "2.6.0", ClusterLevel.First),
        RestoreRow("RESTORE-ASKING", CommandFlags.Asking, "server", "The RESTORE that MIGRATE sends from a node of a Redis Cluster.", "3.0.0", Since.Shards),
    ];

    private static WriteCommand RestoreRow(string name, CommandFlags flags, string group, string summary, string since, int level) =>
        new(name, -4, KeySpec.At(1), CommandFlags.DenyOutOfSpace | flags, group, summary, Restore)
        {
            Syntax = "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
            Complexity = "O(N) where N is the number of bytes of the value.",
            Since = since,
            Level = level,
            Acl = AclCategories.Keyspace | AclCategories.Dangerous,
            KeyAccess = KeyAccess.Overwrite | KeyAccess.Update,
            Reach = new() { LinkedKeys = ValueDump.LinkedKeys },
            Cost = new() { CopiesValue = true, Work = static (args, _) => EstimateWork(args[3]), Records = KeyRecords.OfRestore },
            Level1 = new() { Work = static (args, _) => args[3] is [> RdbTypes.StreamWithActiveTimes, ..] ? 0 : EstimateWork(args[3]) },
            Event = KeyEvent.Anew("restore"),
        };

    private static void Dump(ref ReadContext cx)
    {
        var isFound = cx.Db.TryGetInfo(cx.Args[1], out var info);
        cx.CountLookup(isFound);
        if (!isFound)
        {
            cx.Reply.Null();
            return;
        }

        // The bound is this node's own, so it must not decide what a script or a transaction costs. A first attempt has a lower one,
        // and the read runs again when it exceeds that.
        var hasClientsBound = !cx.IsInScript && cx.ScriptBudget is null && cx.Reply.BytesMax > CommandLimits.PromptBytesMax;
        if (hasClientsBound && DataType.Of(info.Kind).Rdb?.RefusalOfLength(cx.Db, cx.Args[1], cx.Reply.BytesMax) is { } tooLong)
        {
            cx.Reply.Error(Encoding.ASCII.GetBytes(tooLong));
            return;
        }

        using var payload = new RespWriter { BytesMax = cx.Reply.BytesMax };
        var hasPayload = ValueDump.TryWrite(payload, cx.Db, cx.Args[1], info.Kind);

        // The encoding and the checksum take about a nanosecond for each byte.
        cx.Db.Meter.Compute(payload.Length / WorkMeter.StepPrice);
        if ((!hasPayload || cx.Level >= Since.Redis88Payloads) && ValueDump.RefusalOf(cx.Db, cx.Args[1], info.Kind) is { } refusal)
        {
            cx.Reply.Error(Encoding.ASCII.GetBytes(refusal));
            return;
        }

        cx.Reply.Bulk(payload.Written);
    }

    private static IEnumerator<Pause>? BeginDump(ref ReadContext cx)
    {
        if (!cx.Db.TryGet(cx.Args[1], out var text, out var kind) || kind != ValueKind.String)
        {
            Dump(ref cx);
            return null;
        }

        cx.Hits++;
        return DumpInPieces(cx.Reply, text);
    }

    private static IEnumerator<Pause> DumpInPieces(RespWriter reply, StringValue text)
    {
        var checksum = new Crc64(RdbPayload.Jones);
        using (var head = new RespWriter())
        {
            RdbWriter.WriteType(head, DataType.Of(ValueKind.String).Rdb!.Encodings[0].Type);
            RdbWriter.WriteLength(head, text.Length);
            reply.BulkHeader(head.Length + text.Length + RdbPayload.FooterBytes);
            reply.Raw(head.Written);
            checksum.Append(head.Written);
        }

        for (var offset = 0; offset < text.Length; offset += CommandLimits.StringPieceBytes)
        {
            var count = Math.Min(CommandLimits.StringPieceBytes, text.Length - offset);
            reply.Raw(text, offset, count);
            checksum.Append(reply.Written[^count..]);
            yield return default;
        }

        RdbPayload.Close(reply, checksum);
        reply.Raw("\r\n"u8);
    }

    private static void Restore(ref WriteContext cx)
    {
        var key = cx.Args[1];
        if (!RestoreOptions.TryRead(cx.Args, cx.Reply, out var options))
        {
            return;
        }

        if (!options.Replaces && cx.Db.Exists(key))
        {
            cx.Reply.Error("BUSYKEY Target key name already exists."u8);
            return;
        }

        if (!options.TryReadExpiry(cx.Args[2], cx.Db, cx.Reply, out var expireAtMs))
        {
            return;
        }

        if (!RdbPayload.TryOpen(cx.Args[3], out var value, new RdbRules(cx.Level).NewestVersion))
        {
            cx.Reply.Error("ERR DUMP payload version or checksum are wrong"u8);
            return;
        }

        // A payload that turns out to be wrong at its end must not have changed anything.
        var mark = cx.Db.Mark();
        _ = cx.Db.Remove(key);
        var isPast = expireAtMs != 0 && expireAtMs <= cx.NowMs;
        if (ValueDump.TryStore(cx.Db, key, value, isPast ? 0 : expireAtMs, new RdbRules(cx.Level)))
        {
            if (isPast)
            {
                _ = cx.Db.Remove(key);
            }

            cx.Reply.Ok();
            return;
        }

        cx.Db.UndoTo(mark);
        var reason = ForeignTypeOf(value, cx.Level) is { } type ? $"KvNode has no {type}" : DataType.CodecOf(value)?.FaultOf(value);
        cx.Reply.Error(reason is null ? "ERR Bad data format"u8 : Encoding.ASCII.GetBytes($"ERR Bad data format: {reason}"));
    }

    /// <summary>Names the type of a refused payload if entries of this level lack it. Below level 3 they lack those of all modules.</summary>
    private static string? ForeignTypeOf(ReadOnlySpan<byte> value, int level) =>
        level < Since.Redis88Payloads || value is not [RdbTypes.Module or RdbTypes.Array, ..] ? null
        : DataType.EncodingAt(value[0], level) is not { } known ? RdbNames.OfValue(value)
        : known.Fits(value) ? null : known.NameOf(value);

    /// <summary>A short payload can stand for a long text, or for many fields.</summary>
    public static long EstimateWork(ReadOnlySpan<byte> payload)
    {
        var (textBytes, elements) = DataType.CodecOf(payload)?.Measure(payload) ?? default;
        return textBytes + (Math.Max(elements - 1, 0) * ElementBytes);
    }
}
