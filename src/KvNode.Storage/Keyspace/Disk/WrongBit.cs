using System.Buffers.Binary;
using System.Numerics;

namespace KvNode.Storage;

/// <summary>Finds the one wrong bit of a record that does not match its checksum.</summary>
/// <remarks>A CRC is linear: the difference between the stored and the computed one depends only on the distance of the wrong bit from the end.
/// No two distances have the same difference, and two or three wrong bits in a short record never look like one. Heavier damage looks like one bit by
/// chance, which is about once in five million times for a record of 100 bytes.</remarks>
internal static class WrongBit
{
    // CRC-32C's polynomial, with the lowest bit first. It is also the difference that the last bit of a value makes.
    private const uint Polynomial = 0x82F63B78;

    // The search takes a step for each bit. It leaves out the rest of a longer value.
    private const int SearchedBytesMax = 2 * StoreLimits.LongValueBytes;

    /// <returns>The bit's position in the name and the record together, lowest bit first. Null: no single bit explains the mismatch.</returns>
    public static long? Find(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        if (record.Length < RecordChecksum.Bytes)
        {
            return null;
        }

        var stored = record[..^RecordChecksum.Bytes];
        var difference = Crc32C.Of(name, stored) ^ BinaryPrimitives.ReadUInt32BigEndian(record[stored.Length..]);
        var bits = 8 * ((long)name.Length + stored.Length);
        if (BitOperations.IsPow2(difference))
        {
            // The bit is in the checksum itself.
            return bits + BitOperations.TrailingZeroCount(BinaryPrimitives.ReverseEndianness(difference));
        }

        var ofBit = Polynomial;
        for (var left = stored.Length; left > SearchedBytesMax; left -= sizeof(ulong), bits -= 8 * sizeof(ulong))
        {
            ofBit = BitOperations.Crc32C(ofBit, 0UL);
        }

        for (var bit = bits - 1; bit >= 0; bit--)
        {
            if (ofBit == difference)
            {
                return bit;
            }

            ofBit = (ofBit >> 1) ^ ((ofBit & 1) * Polynomial);
        }

        return null;
    }

    /// <returns>The record as it was written. Null: the damage is not one bit of the record.</returns>
    public static byte[]? Mend(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record) =>
        Find(name, record) - (8L * name.Length) is { } bit and >= 0 ? Flip(record, bit) : null;

    /// <returns>A copy.</returns>
    public static byte[] Flip(ReadOnlySpan<byte> bytes, long bit)
    {
        var flipped = bytes.ToArray();
        flipped[bit / 8] ^= (byte)(1 << (int)(bit % 8));
        return flipped;
    }
}
