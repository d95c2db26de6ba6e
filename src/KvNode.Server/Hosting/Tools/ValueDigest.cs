using System.IO.Hashing;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Stands for a value: equal values have the same, in whatever form and order a server keeps them.</summary>
internal readonly record struct ValueDigest(ValueKind Kind, long Elements, UInt128 Sum)
{
    /// <summary>Whether a payload of DUMP is a stream, also in the forms of Redis 8.6 and 8.8.</summary>
    public static bool IsStream(ReadOnlySpan<byte> payload) => !payload.IsEmpty && (RdbStreamReader.Reads(payload[0]) || payload[0] is 26 or 27);

    /// <param name="payload">As DUMP returns it.</param>
    /// <returns>Null for a stream, and for what this program cannot read.</returns>
    public static ValueDigest? Of(ReadOnlySpan<byte> payload)
    {
        using var packed = new RdbScratch();
        using var scratch = new RdbScratch();
        if (!RdbPayload.TryOpen(payload, out var bytes, ClusterLevel.OfThisProgram) || bytes.IsEmpty || RdbStreamReader.Reads(bytes[0])
            || !RdbValue.TryOpen(bytes, packed, out var value))
        {
            return null;
        }

        // A list has an order, and so have a field and its value. The sum of all fields has none.
        var isList = value.Kind == ValueKind.List;
        var hasPairs = value.Kind is ValueKind.Hash or ValueKind.SortedSet;
        var (elements, sum, pair) = (0L, UInt128.Zero, UInt128.Zero);
        while (value.HasMore)
        {
            if (!value.TryRead(scratch, out var element))
            {
                return null;
            }

            var isSecond = hasPairs && elements % 2 == 1;
            var print = isSecond && value.Kind == ValueKind.SortedSet ? PrintOfScore(element)
                : value.Kind == ValueKind.String && HyperLogLog.IsOne(element) ? PrintOfRegisters(element)
                : XxHash128.HashToUInt128(element);
            pair = isSecond ? Follow(pair, print) : print;
            sum = isList ? Follow(sum, print) : isSecond || !hasPairs ? sum + pair : sum;
            elements++;
        }

        return value.IsComplete ? new ValueDigest(value.Kind, elements, sum) : null;
    }

    private static UInt128 Follow(UInt128 before, UInt128 print) => (before * 0x9E37_79B9_7F4A_7C15) + print + 1;

    /// <summary>The header of a HyperLogLog caches its count. PFCOUNT writes that in Redis, and not in KvNode.</summary>
    private static UInt128 PrintOfRegisters(ReadOnlySpan<byte> value) =>
        XxHash128.HashToUInt128(value[HyperLogLog.HeaderBytes..], seed: HyperLogLog.IsSparse(value) ? 1 : 2);

    private static UInt128 PrintOfScore(ReadOnlySpan<byte> text) =>
        RespDouble.TryParse(text, out var score) ? (UInt128)(ulong)BitConverter.DoubleToInt64Bits(score + 0.0) : XxHash128.HashToUInt128(text);
}
