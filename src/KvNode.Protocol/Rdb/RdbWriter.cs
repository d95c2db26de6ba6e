using System.Buffers.Binary;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Writes types, lengths and strings as the oldest Redis reads them: nothing compressed, no number packed.</summary>
internal static class RdbWriter
{
    public static void WriteType(RespWriter to, byte type) => to.Raw([type]);

    public static void WriteString(RespWriter to, ReadOnlySpan<byte> text)
    {
        WriteLength(to, text.Length);
        to.Raw(text);
    }

    /// <summary>Writes a number that may be greater than any length.</summary>
    public static void WriteNumber(RespWriter to, ulong number)
    {
        if (number <= long.MaxValue)
        {
            WriteLength(to, (long)number);
            return;
        }

        Span<byte> bytes = stackalloc byte[1 + sizeof(ulong)];
        bytes[0] = 0x81;
        BinaryPrimitives.WriteUInt64BigEndian(bytes[1..], number);
        to.Raw(bytes);
    }

    /// <inheritdoc cref="RdbReader"/>
    public static void WriteScore(RespWriter to, double score)
    {
        if (double.IsInfinity(score))
        {
            to.Raw([score > 0 ? RdbReader.InfinityCode : RdbReader.MinusInfinityCode]);
            return;
        }

        Span<byte> text = stackalloc byte[1 + RespDouble.TextBytesMax];
        text[0] = (byte)RespDouble.Format(score, text[1..]);
        to.Raw(text[..(1 + text[0])]);
    }

    /// <inheritdoc cref="RdbReader"/>
    public static void WriteLength(RespWriter to, long length)
    {
        Span<byte> bytes = stackalloc byte[1 + sizeof(long)];
        switch (length)
        {
            case < 1 << 6:
                to.Raw([(byte)length]);
                return;
            case < 1 << 14:
                to.Raw([(byte)(0x40 | (length >> 8)), (byte)length]);
                return;
            case <= uint.MaxValue:
                bytes[0] = 0x80;
                BinaryPrimitives.WriteUInt32BigEndian(bytes[1..], (uint)length);
                to.Raw(bytes[..(1 + sizeof(uint))]);
                return;
            default:
                bytes[0] = 0x81;
                BinaryPrimitives.WriteInt64BigEndian(bytes[1..], length);
                to.Raw(bytes);
                return;
        }
    }
}
