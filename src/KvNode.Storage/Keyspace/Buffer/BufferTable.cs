using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The hash table of a write buffer: open addressing with linear probing, at most half full.</summary>
/// <remarks>A slot is 8 bytes: 16 bits of the hash and 48 bits of address, or 0 if it is empty. So nearly every probe that is not a hit ends within
/// the table's cache line.</remarks>
internal sealed unsafe class BufferTable(SpillingMemory memory, int capacity)
{
    /// <summary>So many slots are fetched from memory together.</summary>
    public const int SlotsAhead = 32;

    private const int TagShift = 48;
    private const ulong AddressMask = (1UL << TagShift) - 1;

    private readonly uint _mask = (uint)capacity - 1;

    private ulong* Slots { get; } = (ulong*)memory.Map((long)capacity * sizeof(ulong));

    public int Capacity { get; } = capacity;

    public int Count { get; set; }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ulong Slot(ulong hash, BufferKey* key) => (hash & ~AddressMask) | (ulong)key;

    /// <summary>The key, or null and the empty slot where it belongs.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public BufferKey* Find(byte table, ReadOnlySpan<byte> key, ulong hash, out ulong* empty)
    {
        for (var i = (uint)hash & _mask; ; i = (i + 1) & _mask)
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

    public ulong* FirstSlot(ulong hash) => &Slots[(uint)hash & _mask];

    /// <summary>The key in the first slot if it may be the one with this hash, as it nearly always is; else null.</summary>
    public BufferKey* FirstKey(ulong hash)
    {
        var slot = *FirstSlot(hash);
        return slot != 0 && ((slot ^ hash) & ~AddressMask) == 0 ? (BufferKey*)(slot & AddressMask) : null;
    }

    /// <summary>A table of twice the size with the same keys. This one stays as it is: a reader may still be probing it.</summary>
    public BufferTable Doubled()
    {
        var larger = new BufferTable(memory, Capacity * 2) { Count = Count };
        for (var i = 0; i < Capacity; i++)
        {
            if (i + SlotsAhead < Capacity && Slots[i + SlotsAhead] is var ahead and not 0)
            {
                CacheLine.Prefetch((void*)(ahead & AddressMask));
            }

            var slot = Slots[i];
            if (slot != 0)
            {
                var key = (BufferKey*)(slot & AddressMask);
                larger.Insert(KeyHash.Of(key->Table, BufferKey.Bytes(key)), slot);
            }
        }

        return larger;
    }

    private void Insert(ulong hash, ulong slot)
    {
        var i = (uint)hash & _mask;
        while (Slots[i] != 0)
        {
            i = (i + 1) & _mask;
        }

        Slots[i] = slot;
    }
}
