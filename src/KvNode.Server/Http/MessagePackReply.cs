using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Http;

/// <summary>Writes a reply as MessagePack: a map of one, named as the command. Strings have the old form, which holds any bytes.</summary>
internal static class MessagePackReply
{
    public static void Write(RespWriter body, ReadOnlySpan<byte> word, ReadOnlySpan<byte> reply)
    {
        body.Raw([0x81]);
        WriteString(body, word);
        var reader = new ReplyReader(reply);
        var isObject = reader.Next == (byte)'*' && Ascii.EqualsIgnoreCase(word, "HGETALL"u8);
        if (reader.Next is (byte)'+' or (byte)'-')
        {
            body.Raw([0x92, reader.Next == (byte)'+' ? (byte)0xC3 : (byte)0xC2]);
        }

        // An array adds its elements to what is left.
        for (var left = 1L; left > 0; left--)
        {
            var kind = reader.Read(out var text, out var count);
            if (count < 0)
            {
                body.Raw([0xC0]);
            }
            else if (kind == (byte)'*')
            {
                left += count;
                WriteCount(body, isObject ? count / 2 : count, isObject ? (byte)0x80 : (byte)0x90, 16, isObject ? (byte)0xDE : (byte)0xDC);
                isObject = false;
            }
            else if (kind == (byte)':')
            {
                _ = Utf8Parser.TryParse(text, out long number, out _);
                WriteInteger(body, number);
            }
            else
            {
                WriteString(body, text);
            }
        }
    }

    private static void WriteString(RespWriter body, ReadOnlySpan<byte> text)
    {
        WriteCount(body, text.Length, 0xA0, 32, 0xDA);
        body.Raw(text);
    }

    /// <summary>A small count is part of the first byte. Else two or four bytes follow it.</summary>
    private static void WriteCount(RespWriter body, long count, byte small, int smallMax, byte twoBytes)
    {
        if (count < smallMax)
        {
            body.Raw([(byte)(small + count)]);
            return;
        }

        Span<byte> bytes = stackalloc byte[5];
        var isLong = count > ushort.MaxValue;
        bytes[0] = (byte)(twoBytes + (isLong ? 1 : 0));
        if (isLong)
        {
            BinaryPrimitives.WriteUInt32BigEndian(bytes[1..], (uint)count);
        }
        else
        {
            BinaryPrimitives.WriteUInt16BigEndian(bytes[1..], (ushort)count);
        }

        body.Raw(bytes[..(isLong ? 5 : 3)]);
    }

    /// <summary>The shortest form that holds the number.</summary>
    private static void WriteInteger(RespWriter body, long number)
    {
        if (number is >= -32 and <= 127)
        {
            body.Raw([(byte)number]);
            return;
        }

        Span<byte> bytes = stackalloc byte[9];
        BinaryPrimitives.WriteInt64BigEndian(bytes[1..], number);
        var (size, code) = number switch
        {
            > uint.MaxValue => (8, 0xCF),
            > ushort.MaxValue => (4, 0xCE),
            > byte.MaxValue => (2, 0xCD),
            > 0 => (1, 0xCC),
            < int.MinValue => (8, 0xD3),
            < short.MinValue => (4, 0xD2),
            < sbyte.MinValue => (2, 0xD1),
            _ => (1, 0xD0),
        };
        bytes[8 - size] = (byte)code;
        body.Raw(bytes[(8 - size)..]);
    }
}
