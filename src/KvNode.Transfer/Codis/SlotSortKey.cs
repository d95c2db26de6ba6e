using System.Buffers.Binary;
using System.IO.Hashing;
using System.Numerics;

namespace KvNode.Transfer.Codis;

/// <summary>The position of a key among those of all slots: keys of one slot stand together, and in it those of one tag.</summary>
/// <remarks>A slot is the low 10 bits of a CRC-32. Here they are the high ones, so that the order of bytes is that of slots. PERSISTED, with
/// the tag's mark, in front of each key of the <see cref="SlotIndex"/>.</remarks>
/// <param name="Value">The CRC-32 of the tag, or of the whole key, turned by 10 bits.</param>
/// <param name="HasTag">The key has both braces, even with nothing between them. Only such keys move together.</param>
internal readonly record struct SlotSortKey(uint Value, bool HasTag)
{
    /// <summary>Slots of Codis.</summary>
    public const int Slots = 1024;

    public const int Bytes = 5;

    private const int SlotBits = 10;

    public int Slot => (int)(Value >> (32 - SlotBits));

    public static SlotSortKey Of(ReadOnlySpan<byte> key)
    {
        var open = key.IndexOf((byte)'{');
        var length = open < 0 ? -1 : key[(open + 1)..].IndexOf((byte)'}');
        var part = length < 0 ? key : key.Slice(open + 1, length);
        return new SlotSortKey(BitOperations.RotateRight(Crc32.HashToUInt32(part), SlotBits), HasTag: length >= 0);
    }

    public static SlotSortKey Read(ReadOnlySpan<byte> sortKey) => new(BinaryPrimitives.ReadUInt32BigEndian(sortKey), sortKey[sizeof(uint)] != 0);

    /// <summary>The sort key and the key, as the index names it.</summary>
    /// <param name="target">Has room for both.</param>
    public ReadOnlySpan<byte> Name(ReadOnlySpan<byte> key, Span<byte> target)
    {
        Write(target);
        key.CopyTo(target[Bytes..]);
        return target[..(Bytes + key.Length)];
    }

    public void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt32BigEndian(target, Value);
        target[sizeof(uint)] = HasTag ? (byte)1 : (byte)0;
    }
}

/// <summary>Slots that follow each other.</summary>
internal readonly record struct SlotRange(int First, int Last)
{
    public int Count => Last - First + 1;
}
