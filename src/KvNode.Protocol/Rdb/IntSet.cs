using System.Buffers.Binary;

namespace KvNode.Protocol.Rdb;

/// <summary>Redis's form of a small set of whole numbers.</summary>
/// <remarks>
/// <code>
/// bytes of a number 4 (2, 4 or 8) | how many 4 | numbers, ascending            little-endian
/// </code>
/// </remarks>
internal static class IntSet
{
    private const int HeaderBytes = 8;

    /// <param name="numberBytes">The length of each number.</param>
    public static bool TryOpen(ReadOnlySpan<byte> blob, out ReadOnlySpan<byte> numbers, out int numberBytes, out int count)
    {
        numbers = default;
        (numberBytes, count) = (0, 0);
        if (blob.Length < HeaderBytes)
        {
            return false;
        }

        var width = BinaryPrimitives.ReadUInt32LittleEndian(blob);
        var announced = BinaryPrimitives.ReadUInt32LittleEndian(blob[sizeof(uint)..]);
        if (width is not (2 or 4 or 8) || announced * (long)width != blob.Length - HeaderBytes)
        {
            return false;
        }

        numbers = blob[HeaderBytes..];
        (numberBytes, count) = ((int)width, (int)announced);
        return true;
    }
}
