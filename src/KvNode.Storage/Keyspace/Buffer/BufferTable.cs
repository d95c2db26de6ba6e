using System.Numerics;
using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>A hash table of one size: open addressing with linear probing.</summary>
/// <remarks>A slot is 8 bytes: 16 bits of the hash and 48 bits of address, or 0 if it is empty. So nearly every probe that is not a hit ends within
/// the table's cache line. Tables of all sizes have their keys in the same order, so a copy fills its target page by page.</remarks>
/// <param name="capacity">A power of two.</param>
internal sealed unsafe class BufferTable(SpillingMemory memory, int capacity)
{
    /// <summary>So many slots are fetched from memory together.</summary>
    public const int SlotsAhead = 32;

    private const int TagShift = 48;
    private const ulong AddressMask = (1UL << TagShift) - 1;

    private readonly uint _mask = (uint)capacity - 1;
    private readonly int _shift = BitOperations.LeadingZeroCount((uint)capacity - 1);

    private ulong* Slots { get; } = (ulong*)memory.Map(BytesOf(capacity));

    public int Capacity { get; } = capacity;

    public static long BytesOf(int capacity) => (long)capacity * sizeof(ulong);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong Slot(ulong hash, BufferKey* key) => (hash & ~AddressMask) | (ulong)key;

    /// <summary>The key, or null and the empty slot where it belongs.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public BufferKey* Find(int table, ReadOnlySpan<byte> key, ulong hash, out ulong* empty)
    {
        for (var i = (uint)hash >> _shift; ; i = (i + 1) & _mask)
        {
            var slot = Volatile.Read(ref Slots[i]);
            if (slot == 0)
            {
                empty = &Slots[i];
                return null;
            }

            if (((slot ^ hash) & ~AddressMask) == 0)
            {
                var candidate = (BufferKey*)(slot & AddressMask);
                if (candidate->Table == table && BufferKey.Bytes(candidate).SequenceEqual(key))
                {
                    empty = null;
                    return candidate;
                }
            }
        }
    }

    public ulong* FirstSlot(ulong hash) => &Slots[(uint)hash >> _shift];

    /// <summary>The first key that may be the one with this hash, as it nearly always is; else null. It touches no key.</summary>
    public BufferKey* LikelyKey(ulong hash)
    {
        var i = (uint)hash >> _shift;
        while (Volatile.Read(ref Slots[i]) is var slot and not 0)
        {
            if (((slot ^ hash) & ~AddressMask) == 0)
            {
                return (BufferKey*)(slot & AddressMask);
            }

            i = (i + 1) & _mask;
        }

        return null;
    }

    public int PositionOf(ulong* slot) => (int)(slot - Slots);

    /// <summary>Adds the keys of some slots to a table that no reader has yet.</summary>
    public void CopyTo(BufferTable target, int from, int count)
    {
        for (var i = from; i < from + count; i++)
        {
            if (Slots[(i + (2 * SlotsAhead)) & _mask] is var ahead and not 0)
            {
                BufferKey.Prefetch((BufferKey*)(ahead & AddressMask));
            }

            if (Slots[i] is var slot and not 0)
            {
                var key = (BufferKey*)(slot & AddressMask);
                target.Insert(KeyHash.Of(key->Table, BufferKey.Bytes(key)), slot);
            }
        }
    }

    /// <summary>Adds a key that is not here, while no reader has the table.</summary>
    public void Insert(ulong hash, ulong slot)
    {
        var i = (uint)hash >> _shift;
        while (Slots[i] != 0)
        {
            i = (i + 1) & _mask;
        }

        Slots[i] = slot;
    }
}
