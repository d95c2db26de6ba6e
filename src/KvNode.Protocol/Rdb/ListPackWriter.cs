using System.Buffers.Binary;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Writes the entries that <see cref="ListPack"/> reads.</summary>
internal static class ListPackWriter
{
    /// <summary>Begins a string whose length has 4 bytes.</summary>
    public const byte LongString = 0xF0;

    private const byte LongNumber = 0xF4;
    private const byte End = 0xFF;
    private const int EntriesMax = ushort.MaxValue;

    public static void Write(RespWriter to, ReadOnlySpan<byte> text)
    {
        Span<byte> head = stackalloc byte[1 + sizeof(uint)];
        var headBytes = 1;
        switch (text.Length)
        {
            case < 1 << 6:
                head[0] = (byte)(0x80 | text.Length);
                break;
            case < 1 << 12:
                BinaryPrimitives.WriteUInt16BigEndian(head, (ushort)(0xE000 | text.Length));
                headBytes = 2;
                break;
            default:
                head[0] = LongString;
                BinaryPrimitives.WriteInt32LittleEndian(head[1..], text.Length);
                headBytes = head.Length;
                break;
        }

        to.Raw(head[..headBytes]);
        to.Raw(text);
        WriteLength(to, headBytes + (long)text.Length);
    }

    public static void Write(RespWriter to, long number)
    {
        Span<byte> entry = stackalloc byte[1 + sizeof(long)];
        entry[0] = LongNumber;
        BinaryPrimitives.WriteInt64LittleEndian(entry[1..], number);
        entry = number is >= 0 and < 128 ? [(byte)number] : entry;
        to.Raw(entry);
        WriteLength(to, entry.Length);
    }

    /// <summary>Writes a text as Redis does: as the shortest number, if it is one.</summary>
    public static void WriteShortest(RespWriter to, ReadOnlySpan<byte> text)
    {
        if (text.Length <= CommandNumbers.TextBytesMax && CommandNumbers.TryParse(text, out var number))
        {
            WriteShortest(to, number);
        }
        else
        {
            Write(to, text);
        }
    }

    public static void WriteShortest(RespWriter to, long number)
    {
        if (number is >= 0 and < 128 or < int.MinValue or > int.MaxValue)
        {
            Write(to, number);
            return;
        }

        // The marks F1, F2 and F3 stand for 2, 3 and 4 bytes.
        var bytes = number switch
        {
            >= short.MinValue and <= short.MaxValue => 2,
            >= -(1 << 23) and < 1 << 23 => 3,
            _ => 4,
        };
        Span<byte> entry = stackalloc byte[1 + sizeof(int)];
        entry[0] = (byte)(LongString - 1 + bytes);
        BinaryPrimitives.WriteInt32LittleEndian(entry[1..], (int)number);
        entry = entry[..(1 + bytes)];
        if (number is >= -(1 << 12) and < 1 << 12)
        {
            BinaryPrimitives.WriteUInt16BigEndian(entry, (ushort)(0xC000 | (number & 0x1FFF)));
            entry = entry[..sizeof(ushort)];
        }

        to.Raw(entry);
        WriteLength(to, entry.Length);
    }

    /// <summary>Writes the whole as a string of a payload.</summary>
    /// <param name="first">Entries that stand before the others.</param>
    public static void Close(RespWriter to, ReadOnlySpan<byte> first, ReadOnlySpan<byte> others, int count)
    {
        var bytes = ListPack.HeaderBytes + first.Length + others.Length + 1;
        RdbWriter.WriteLength(to, bytes);
        Span<byte> header = stackalloc byte[ListPack.HeaderBytes];
        BinaryPrimitives.WriteInt32LittleEndian(header, bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(header[sizeof(int)..], (ushort)Math.Min(count, EntriesMax));
        to.Raw(header);
        to.Raw(first);
        to.Raw(others);
        to.Raw([End]);
    }

    private static void WriteLength(RespWriter to, long length)
    {
        Span<byte> back = stackalloc byte[ListPack.LengthBytesMax];
        to.Raw(back[..ListPack.WriteLength(back, length)]);
    }
}
