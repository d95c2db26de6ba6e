using System.Runtime.InteropServices;

namespace KvNode.Search.Records;

/// <summary>Reads numbers and strings of a record. PERSISTED: a number has 7 bits in each byte, the lowest first. A string follows its length.</summary>
internal ref struct Packed(ReadOnlySpan<byte> bytes)
{
    public ReadOnlySpan<byte> Rest { get; private set; } = bytes;

    public readonly bool HasMore => !Rest.IsEmpty;

    /// <summary>The number of a record that has just one. An absent record stands for 0.</summary>
    public static long NumberOrZero(ReadOnlySpan<byte> record) => record.IsEmpty ? 0 : new Packed(record).Number();

    public long Number()
    {
        var number = 0L;
        var at = 0;
        do
        {
            number |= (long)(Rest[at] & 0x7f) << (7 * at);
        }
        while (Rest[at++] > 0x7f);
        Rest = Rest[at..];
        return number;
    }

    /// <summary>Empty at the end of the record.</summary>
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
