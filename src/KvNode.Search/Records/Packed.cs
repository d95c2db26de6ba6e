using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Search.Records;

/// <summary>Reads numbers and strings of a record. PERSISTED: a number has 7 bits in each byte, the lowest first. A string follows its length.</summary>
internal ref struct Packed(ReadOnlySpan<byte> bytes)
{
    public ReadOnlySpan<byte> Rest { get; private set; } = bytes;

    public readonly bool HasMore => !Rest.IsEmpty;

    /// <summary>The number of a record that has just one. An absent record stands for 0.</summary>
    public static long NumberOrZero(ReadOnlySpan<byte> record) => record.IsEmpty ? 0 : new Packed(record).Number();

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public byte Byte()
    {
        var first = Rest[0];
        Rest = Rest[1..];
        return first;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public long Number()
    {
        long next = Byte();
        var number = next & 0x7f;
        for (var shift = 7; next > 0x7f; shift += 7)
        {
            next = Byte();
            number |= (next & 0x7f) << shift;
        }

        return number;
    }

    /// <summary>Empty at the end of the record.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> String()
    {
        var length = HasMore ? (int)Number() : 0;
        var text = Rest[..length];
        Rest = Rest[length..];
        return text;
    }
}

/// <summary>Writes what <see cref="Packed"/> reads.</summary>
internal static class PackedWriting
{
    public static Span<byte> AsSpan(this List<byte> record) => CollectionsMarshal.AsSpan(record);

    public static void AddNumber(this List<byte> record, long number)
    {
        for (; number > 0x7f; number >>= 7)
        {
            record.Add((byte)(number | 0x80));
        }

        record.Add((byte)number);
    }

    public static void AddString(this List<byte> record, ReadOnlySpan<byte> text)
    {
        record.AddNumber(text.Length);
        record.AddRange(text);
    }
}
