using KvNode.Storage;

namespace KvNode.Commands.Types.Strings;

/// <summary>Strings. Counters, bitmaps and HyperLogLogs are strings too.</summary>
internal sealed class StringType : DataType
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
}
