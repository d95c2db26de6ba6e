using System.IO.Hashing;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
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
        .. BoundedCounterCommands.Table,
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
    public static bool IsNumber(StringValue text, out long number) => CommandNumbers.TryParse(StoredStrings.Short(text, NumberBytesMax), out number);

    public override void Rewrite<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink)
    {
        if (!items.MoveNext())
        {
            return;
        }

        var length = items.ValueLength;
        if (length > sink.StringBytesMax)
        {
            BeginZeros(key, length, sink);
            for (var offset = 0; offset < length; offset += CommandLimits.StringPieceBytes)
            {
                RewritePiece(key, offset, items.Read(Math.Min(CommandLimits.StringPieceBytes, length - offset)), sink);
            }
        }
        else if (sink.Begin("SET"u8, 2, length) is { } command)
        {
            command.Bulk(key);
            items.CopyTo(command, length);
        }
    }

    /// <summary>An entry of cluster level 1 gives replicas one SET, as the older nodes do.</summary>
    public override void Rewrite(KeyspaceView db, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        var text = TextOf(db, key);
        if (text.Length > sink.StringBytesMax && db is not WriteView { Forms.InlineItemsAndChunks: false })
        {
            BeginZeros(key, text.Length, sink);
            var buffer = BufferPool.Rent<byte>(CommandLimits.StringPieceBytes);
            for (var offset = 0; offset < text.Length; offset += CommandLimits.StringPieceBytes)
            {
                var piece = buffer.AsSpan(0, CommandLimits.StringPieceBytes);
                text.CopyTo(offset, piece);
                RewritePiece(key, offset, piece, sink);
            }

            BufferPool.Return(buffer);
        }
        else if (sink.Begin("SET"u8, 2, text.Length) is { } command)
        {
            command.Bulk(key);
            command.Bulk(text);
        }
    }

    public override void Write(RespWriter to, KeyspaceView db, ReadOnlySpan<byte> key, Action? step)
    {
        var text = TextOf(db, key);
        db.Meter.Read(text.Length);
        Write(to, text, step);
    }

    /// <inheritdoc cref="IRdbCodec.Write"/>
    public static void Write(RespWriter to, StringValue text, Action? step)
    {
        RdbWriter.WriteLength(to, text.Length);
        var offset = 0;
        for (; step is not null && text.Length - offset > CommandLimits.StringPieceBytes; offset += CommandLimits.StringPieceBytes)
        {
            to.Raw(text, offset, CommandLimits.StringPieceBytes);
            step();
        }

        to.Raw(text, offset, text.Length - offset);
    }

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

    /// <summary>Begins a string that is too long for one argument.</summary>
    private static void BeginZeros(ReadOnlySpan<byte> key, int length, ICommandSink sink)
    {
        sink.Write("SET"u8, key, ""u8);
        sink.Write("SETRANGE"u8, key, length - 1, [0]);
    }

    /// <summary>Leaves out the zeros at both ends.</summary>
    private static void RewritePiece(ReadOnlySpan<byte> key, int offset, ReadOnlySpan<byte> piece, ICommandSink sink)
    {
        if (piece.IndexOfAnyExcept((byte)0) is >= 0 and var first)
        {
            sink.Write("SETRANGE"u8, key, offset + first, piece[first..(piece.LastIndexOfAnyExcept((byte)0) + 1)]);
        }
    }

    private static StringValue TextOf(KeyspaceView db, ReadOnlySpan<byte> key) => db.TryGet(key, out var text, out _) ? text : default;
}
