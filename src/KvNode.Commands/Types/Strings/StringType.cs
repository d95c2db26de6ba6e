using System.IO.Hashing;
using KvNode.Commands.Table;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.Strings.Bitmaps;
using KvNode.Commands.Types.Strings.HyperLogLogs;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Strings. Counters, bitmaps and HyperLogLogs are strings too.</summary>
internal sealed class StringType() : PlainType(ItemParts.Value, (0, RdbForm.String))
{
    private const int NumberBytesMax = 20;
    private const int EmbeddedBytesMax = 44;

    public override ValueLayout Layout => ValueLayout.OfStrings;

    public override ReadOnlySpan<byte> Name => "string"u8;

    public override CommandSpec[] Commands =>
    [
        .. StringCommands.Table,
        .. StringSetCommands.Table,
        .. CompareCommands.Table,
        .. RangeCommands.Table,
        .. CounterCommands.Table,
        .. LcsCommands.Table,
        .. BitCommands.Table,
        .. BitFieldCommands.Table,
        .. HyperLogLogCommands.Table,
    ];

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        _ = db.TryGet(key, out var text, out _);
        return IsNumber(text, out _) ? "int"u8 : text.Length <= EmbeddedBytesMax ? "embstr"u8 : "raw"u8;
    }

    /// <summary>A Redis would hold this string as a number.</summary>
    public static bool IsNumber(ReadOnlySpan<byte> text, out long number)
    {
        number = 0;
        return text.Length <= NumberBytesMax && CommandNumbers.TryParse(text, out number);
    }

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        if (items.MoveNext() && sink.Begin("SET"u8, 2, items.ValueLength) is { } command)
        {
            command.Bulk(key);
            items.CopyTo(command, items.ValueLength);
        }
    }

    public override void Rewrite(KeyspaceView db, ReadOnlySpan<byte> key, ICommandSink sink) => sink.Write("SET"u8, key, TextOf(db, key));

    public override void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step) => RdbWriter.WriteString(to, TextOf(db, key));

    /// <summary>The header of a HyperLogLog caches its count. PFCOUNT writes that in Redis, and not in KvNode.</summary>
    protected override UInt128 DigestOf(ReadOnlySpan<byte> value) =>
        HyperLogLog.IsOne(value) ? XxHash128.HashToUInt128(value[HyperLogLog.HeaderBytes..], seed: HyperLogLog.IsSparse(value) ? 1 : 2) : base.DigestOf(value);

    protected override long Store(WriteView db, ReadOnlySpan<byte> key, ref RdbItems items)
    {
        if (items.MoveNext())
        {
            db.SetString(key, items.Value);
        }

        return 1;
    }

    private static ReadOnlySpan<byte> TextOf(KeyspaceView db, ReadOnlySpan<byte> key) => db.TryGet(key, out var text, out _) ? text : default;
}
