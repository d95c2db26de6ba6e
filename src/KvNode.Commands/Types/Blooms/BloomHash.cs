using System.Buffers.Binary;

namespace KvNode.Commands.Types.Blooms;

/// <summary>The two hashes of an item, from which all its bits follow.</summary>
/// <remarks>PERSISTED by Redis: both are MurmurHash64A. The seed of the first is that function's multiplier, and the seed of the second is the first.</remarks>
internal readonly record struct BloomHash(ulong First, ulong Step)
{
    private const ulong Multiplier = 0xC6A4_A793_5BD1_E995;
    private const int Shift = 47;

    public static BloomHash Of(ReadOnlySpan<byte> item)
    {
        var first = Murmur(item, Multiplier);
        return new BloomHash(first, Murmur(item, first));
    }

    /// <summary>The item's bit number <paramref name="index"/>, among so many bits.</summary>
    public long BitAt(int index, ulong bits) => (long)((First + ((ulong)index * Step)) % bits);

    private static ulong Murmur(ReadOnlySpan<byte> bytes, ulong seed)
    {
        var hash = seed ^ ((ulong)bytes.Length * Multiplier);
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            var word = BinaryPrimitives.ReadUInt64LittleEndian(bytes) * Multiplier;
            hash = (hash ^ ((word ^ (word >> Shift)) * Multiplier)) * Multiplier;
        }

        for (var i = 0; i < bytes.Length; i++)
        {
            hash ^= (ulong)bytes[i] << (8 * i);
        }

        hash *= bytes.IsEmpty ? 1 : Multiplier;
        hash = (hash ^ (hash >> Shift)) * Multiplier;
        return hash ^ (hash >> Shift);
    }
}
