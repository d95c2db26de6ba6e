using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using KvNode.Native;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Remembers where the records that were read lately stand in LMDB's map. A hash finds them again without the way down the tree.</summary>
/// <remarks>
/// <para>Good only for readers of the one state of the disk that it was filled from: LMDB changes no page of that state while it is the
/// newest or has a reader. Each commit therefore begins a new index, and so does a new map.</para>
/// <para>Any thread, without a lock. A slot that two threads fill at once keeps one of the records.</para>
/// </remarks>
/// <param name="transaction">The number of the transaction that committed the state.</param>
/// <param name="fileBytes">The index has a slot for each 64 bytes of the file, up to <see cref="SlotsMax"/>.</param>
/// <param name="map">A record whose page has left the memory counts as unknown.</param>
internal sealed unsafe class LeafIndex(nuint transaction, long fileBytes, MappedFile map)
{
    /// <summary>16 MiB.</summary>
    private const long SlotsMax = 1 << 21;

    private const int FileBytesOfSlot = 64;

    /// <summary>A record stands in one of so many slots side by side.</summary>
    private const int Choices = 4;

    /// <summary>The slots are worth their memory after one read for so many of them.</summary>
    private const int SlotsOfRead = 64;

    /// <summary>Of a larger file the index holds so small a part that a record's neighbors are seldom asked for.</summary>
    private const long NotedFileBytesMax = SlotsMax * 1024;

    /// <summary>A leaf of 4 KiB has hardly more.</summary>
    private const int LeafRecordsMax = 128;

    private const int NodeHeadBytes = 8;

    // A slot: 9 bits of the hash, 7 of the table's number + 1, 48 of the address. 0: free.
    private const int AddressBits = 48;
    private const ulong AddressMask = (1UL << AddressBits) - 1;
    private const int TableBits = 7;

    private readonly uint _mask = (uint)Math.Clamp((long)BitOperations.RoundUpToPowerOf2((ulong)(fileBytes / FileBytesOfSlot)), 1024, SlotsMax) - 1;

    private readonly bool _notesLeaves = fileBytes <= NotedFileBytesMax;
    private ulong[]? _slots;
    private int _missed;

    // Records that came with their leaf.
    private int _noted;

    public nuint Transaction { get; } = transaction;

    /// <summary>It has slots, for a file of more than 1 MiB.</summary>
    public bool IsLarge => _mask > (1 << 20) / FileBytesOfSlot && Volatile.Read(ref _slots) is not null;

    /// <summary>Finds a record as <see cref="Add"/> has met it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryGet(int table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> record)
    {
        if (Volatile.Read(ref _slots) is { } slots)
        {
            ref var first = ref FirstOf(slots, hash);
            var tag = TagOf(table, hash);
            for (var i = 0; i < Choices; i++)
            {
                var slot = Volatile.Read(ref Unsafe.Add(ref first, i));
                if ((slot & ~AddressMask) == tag && map.IsCached((byte*)(slot & AddressMask)) && IsOf((byte*)(slot & AddressMask), key, out record))
                {
                    return true;
                }
            }
        }

        record = default;
        return false;
    }

    /// <summary>Notes a record that LMDB has found. While half of the slots are free, it notes the other records of the leaf too: one way down the
    /// tree then serves dozens of keys.</summary>
    public void Add(int table, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> record)
    {
        if (!IsWholeName(key) || map.MayHaveOwnPages(record))
        {
            return;
        }

        if (Volatile.Read(ref _slots) is not { } slots)
        {
            CountMissed();
            return;
        }

        var node = (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(record)) - PageFile.RoomOfKey(key.Length) - NodeHeadBytes;
        if (!IsOf(node, key, out var found) || found.Length != record.Length)
        {
            // This LMDB lays its pages out in another way.
            return;
        }

        if (_notesLeaves && _noted <= _mask / 2)
        {
            AddLeaf(slots, table, map.PageOf(new Node(node)));
        }

        Put(slots, table, hash, node);
    }

    /// <summary>Finds a record of the table that <see cref="AddHint"/> may have noted under a hash. The caller checks that it is the right one.</summary>
    public Node FindHint(int table, ulong hash)
    {
        if (Volatile.Read(ref _slots) is { } slots)
        {
            ref var first = ref FirstOf(slots, hash);
            var tag = TagOf(table, hash);
            for (var i = 0; i < Choices; i++)
            {
                var slot = Volatile.Read(ref Unsafe.Add(ref first, i));
                if ((slot & ~AddressMask) == tag && map.IsCached((byte*)(slot & AddressMask)))
                {
                    return new Node((byte*)(slot & AddressMask));
                }
            }
        }

        return default;
    }

    /// <summary>Notes a record under another hash than that of its key.</summary>
    public void AddHint(int table, ulong hash, Node node)
    {
        if (Volatile.Read(ref _slots) is { } slots)
        {
            Put(slots, table, hash, node.Start);
        }
        else
        {
            CountMissed();
        }
    }

    /// <summary>Begins to fetch where the place of a record is noted.</summary>
    public void PrefetchSlots(ulong hash)
    {
        if (Volatile.Read(ref _slots) is { } slots)
        {
            // The choices may lie in two cache lines.
            var first = (ulong*)Unsafe.AsPointer(ref FirstOf(slots, hash));
            CacheLine.Prefetch(first);
            CacheLine.Prefetch(first + Choices - 1);
        }
    }

    /// <summary>Begins to fetch the record itself.</summary>
    public void PrefetchRecord(int table, ulong hash)
    {
        if (Volatile.Read(ref _slots) is { } slots)
        {
            ref var first = ref FirstOf(slots, hash);
            var tag = TagOf(table, hash);
            for (var i = 0; i < Choices; i++)
            {
                var slot = Volatile.Read(ref Unsafe.Add(ref first, i));
                if ((slot & ~AddressMask) == tag)
                {
                    CacheLine.PrefetchValue((byte*)(slot & AddressMask));
                }
            }
        }
    }

    // Behind an empty or a long key, LMDB has the record under another name.
    private static bool IsWholeName(ReadOnlySpan<byte> key) => key.Length is > 0 and <= Layout.ShortKeyBytesMax;

    private void AddLeaf(ulong[] slots, int table, Page leaf)
    {
        // Each slot is a cache miss, so all are fetched before the first is written.
        Span<ulong> hashes = stackalloc ulong[LeafRecordsMax];
        hashes = hashes[..Math.Min(leaf.Count, LeafRecordsMax)];
        for (var i = 0; i < hashes.Length; i++)
        {
            hashes[i] = IsWholeName(leaf[i].Key) && !leaf[i].HasOwnPages ? KeyHash.Of(table, leaf[i].Key) : 0;
            PrefetchSlots(hashes[i]);
        }

        for (var i = 0; i < hashes.Length; i++)
        {
            if (hashes[i] != 0)
            {
                Put(slots, table, hashes[i], leaf[i].Start);
            }
        }

        // Threads may overwrite each other's count. The index then gets a little fuller.
        _noted += hashes.Length;
    }

    private void Put(ulong[] slots, int table, ulong hash, byte* node)
    {
        ref var first = ref FirstOf(slots, hash);
        var slot = TagOf(table, hash) | (ulong)node;
        var at = 0;
        while (at < Choices && Volatile.Read(ref Unsafe.Add(ref first, at)) is not 0 and var taken && taken != slot)
        {
            at++;
        }

        // All are taken: any of them may go.
        Volatile.Write(ref Unsafe.Add(ref first, at < Choices ? at : (int)(hash >> 32) & (Choices - 1)), slot);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ref ulong FirstOf(ulong[] slots, ulong hash) => ref Unsafe.Add(ref MemoryMarshal.GetArrayDataReference(slots), (uint)hash & _mask);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong TagOf(int table, ulong hash) =>
        (hash >> (AddressBits + TableBits) << (AddressBits + TableBits)) | (((ulong)table + 1) << AddressBits);

    /// <summary>Another thread makes the slots: whoever reads would wait some milliseconds for that much memory.</summary>
    private void CountMissed()
    {
        // Threads may overwrite each other's count. One of them meets the number a little later.
        if (++_missed == (_mask / SlotsOfRead) + 1)
        {
            NodeWork.Queue(static index => index.MakeSlots(), this);
        }
    }

    /// <summary>In small pages, each lookup would miss the TLB too.</summary>
    private void MakeSlots()
    {
        var slots = GC.AllocateUninitializedArray<ulong>((int)_mask + Choices);
        fixed (ulong* first = slots)
        {
            Libc.UseHugePages((byte*)first, (nuint)slots.Length * sizeof(ulong));
        }

        Array.Clear(slots);
        Volatile.Write(ref _slots, slots);
    }

    /// <summary>Whether a node of LMDB, an <c>MDB_node</c>, has this key. It begins with the record's length 4, flags 2 and the key's length 2.
    /// Key and record follow.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool IsOf(byte* node, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> record)
    {
        var head = Unsafe.ReadUnaligned<ulong>(node);
        if (head >> 32 != (ulong)key.Length << 16 || !new ReadOnlySpan<byte>(node + NodeHeadBytes, key.Length).SequenceEqual(key))
        {
            record = default;
            return false;
        }

        record = new ReadOnlySpan<byte>(node + NodeHeadBytes + PageFile.RoomOfKey(key.Length), (int)head);
        return true;
    }
}
