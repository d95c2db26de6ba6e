using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>A number up to 65,535: one byte if it is below 255, else FF and two bytes. The bytes sort as the numbers do. PERSISTED.</summary>
internal static class ShortNumber
{
    public const byte Escape = byte.MaxValue;
    public const int BytesMax = 1 + sizeof(ushort);

    public static int BytesOf(int number) => number < Escape ? 1 : BytesMax;

    public static int BytesAt(ReadOnlySpan<byte> source) => source is [Escape, ..] ? BytesMax : 1;

    public static int Read(ReadOnlySpan<byte> source) => source[0] == Escape ? BinaryPrimitives.ReadUInt16BigEndian(source[1..]) : source[0];

    /// <summary>Reads the number, and takes it off the source.</summary>
    public static int Take(ref ReadOnlySpan<byte> source)
    {
        var number = Read(source);
        source = source[BytesAt(source)..];
        return number;
    }

    /// <returns>The written part.</returns>
    public static ReadOnlySpan<byte> Write(Span<byte> target, int number)
    {
        target[0] = (byte)Math.Min(number, Escape);
        if (number >= Escape)
        {
            BinaryPrimitives.WriteUInt16BigEndian(target[1..], (ushort)number);
        }

        return target[..BytesOf(number)];
    }
}
