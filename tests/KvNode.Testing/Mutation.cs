using System.Buffers.Binary;
using System.Text;

namespace KvNode.Testing;

/// <summary>Damages bytes in the ways that files and messages are damaged, by a seeded generator.</summary>
public static class Mutation
{
    private static readonly byte[] Edges = [0x00, 0xFF, 0x7F, 0x80];

    private static readonly ulong[] Lengths = [0, 1, 0x7FFF_FFFF, 0xFFFF_FFFF, 1UL << 63, ulong.MaxValue];

    private static readonly string[] Numbers =
    [
        "0", "1", "-1", "255", "65536", "2147483647", "2147483648", "-2147483648", "4294967296", "9223372036854775807", "-9223372036854775808",
        "18446744073709551615", "99999999999999999999", "1e308", "1e999", "0.5",
    ];

    /// <summary>A damaged copy: one to three of flip a bit, set a byte, cut, double, drop or move a chunk, set a
    /// length.</summary>
    public static byte[] Of(Random random, byte[] original)
    {
        var bytes = original.ToArray();
        for (var left = random.Next(1, 4); left > 0; left--)
        {
            bytes = Once(random, bytes);
        }

        return bytes;
    }

    /// <summary>A damaged copy of one of the samples. It may also have a piece of another one, a piece many times, or an extreme
    /// number in its text.</summary>
    public static byte[] OfAny(Random random, byte[][] samples)
    {
        var bytes = samples[random.Next(samples.Length)];
        do
        {
            var at = random.Next(bytes.Length + 1);
            bytes = random.Next(8) switch
            {
                0 => [.. bytes[..at], .. Piece(random, samples[random.Next(samples.Length)], 64), .. bytes[at..]],
                1 => [.. bytes[..at], .. Enumerable.Repeat(Piece(random, bytes, 4), 1 << random.Next(11)).SelectMany(static piece => piece), .. bytes[at..]],
                2 or 3 => WithNumber(random, bytes, at),
                4 when at < bytes.Length => [.. bytes[..at], (byte)random.Next(256), .. bytes[(at + 1)..]],
                _ => Once(random, [.. bytes]),
            };
        }
        while (random.Next(2) == 0);
        return bytes;
    }

    private static byte[] Piece(Random random, byte[] bytes, int lengthMax) =>
        [.. bytes.Skip(random.Next(bytes.Length)).Take(random.Next(1, lengthMax + 1))];

    /// <summary>Replaces the next run of digits, if there is one.</summary>
    private static byte[] WithNumber(Random random, byte[] bytes, int at)
    {
        var start = at + Math.Max(0, bytes.AsSpan(at).IndexOfAnyInRange((byte)'0', (byte)'9'));
        var rest = bytes.AsSpan(start).TrimStart("0123456789"u8);
        return [.. bytes[..start], .. Encoding.ASCII.GetBytes(Numbers[random.Next(Numbers.Length)]), .. rest];
    }

    private static byte[] Once(Random random, byte[] bytes)
    {
        if (bytes.Length == 0)
        {
            return [Edges[random.Next(Edges.Length)]];
        }

        var at = random.Next(bytes.Length);
        var length = random.Next(1, Math.Min(64, bytes.Length - at) + 1);
        switch (random.Next(7))
        {
            case 0:
                bytes[at] ^= (byte)(1 << random.Next(8));
                return bytes;
            case 1:
                bytes[at] = Edges[random.Next(Edges.Length)];
                return bytes;
            case 2:
                return bytes[..at];
            case 3:
                return [.. bytes[..at], .. bytes[at..(at + length)], .. bytes[at..]];
            case 4:
                return [.. bytes[..at], .. bytes[(at + length)..]];
            case 5:
                var to = random.Next(bytes.Length - length + 1);
                bytes.AsSpan(at, length).ToArray().CopyTo(bytes.AsSpan(to));
                return bytes;
            default:
                SetLength(random, bytes.AsSpan(at));
                return bytes;
        }
    }

    private static void SetLength(Random random, Span<byte> at)
    {
        var wide = random.Next(2) == 0;
        if (at.Length < (wide ? sizeof(ulong) : sizeof(uint)))
        {
            at[0]++;
        }
        else if (wide)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(at, Lengths[random.Next(Lengths.Length)]);
        }
        else
        {
            var old = BinaryPrimitives.ReadUInt32LittleEndian(at);
            var value =
                random.Next(3) == 0 ? (uint)Lengths[random.Next(Lengths.Length)] : old + (uint)random.Next(-1, 2);
            BinaryPrimitives.WriteUInt32LittleEndian(at, value);
        }
    }
}
