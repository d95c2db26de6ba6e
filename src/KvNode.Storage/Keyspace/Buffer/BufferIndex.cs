using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>Finds the keys and items of a write buffer by their hash. One thread inserts, any thread finds.</summary>
/// <remarks>The index grows without a pause. Once its table is half full, each few inserts copy some slots into a larger one. Readers use the
/// old table until the new one is complete. Outgrown tables stay until the end, because a reader may still be probing one.</remarks>
/// <param name="expectedCount">The index grows faster up to the size for so many keys.</param>
internal sealed unsafe class BufferIndex(SpillingMemory memory, int expectedCount)
{
    private const int InitialSlots = 4096;

    // The expectation may be wrong, and then the table shall not take most of the buffer.
    private const int GrowthMax = 8;

    // A table is 9/16 full at the end of its copy.
    private const int StepInserts = 32;
    private const int StepSlots = 16 * StepInserts;

    private volatile BufferTable _table = new(memory, InitialSlots);
    private long _bytes = BufferTable.BytesOf(InitialSlots);

    // Invariant: the next table, if there is one, has the keys of all slots below _copied.
    private BufferTable? _next;
    private int _copied;

    // The count at which the growth takes its next step. The first one asks for the memory, when the table is 3/8 full.
    private int _stepAt = (InitialSlots / 2) + 1;

    /// <summary>Writer only, or when nothing is written any more.</summary>
    public int Count { get; private set; }

    public int ExpectedCount => expectedCount;

    /// <summary>Memory of all tables. The next one counts as far as it is filled, so that it does not take the writers' room at once. Any thread.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public BufferKey* Find(int table, ReadOnlySpan<byte> key, ulong hash) => _table.Find(table, key, hash, out _);

    /// <param name="empty">For <see cref="Insert"/>, if the key is not here. The next insert may outdate it.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public BufferKey* Find(int table, ReadOnlySpan<byte> key, ulong hash, out ulong* empty) => _table.Find(table, key, hash, out empty);

    /// <summary>Begins to fetch the slot of a key from memory. Called for many keys, each step then finds in the cache what
    /// the one before it has fetched: slot, key, newest version.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchSlot(ulong hash) => CacheLine.Prefetch(_table.FirstSlot(hash));

    /// <returns>For <see cref="PrefetchValue"/>; 0: the key is not here.</returns>
    public nint PrefetchKey(ulong hash)
    {
        var key = _table.LikelyKey(hash);
        if (key != null)
        {
            BufferKey.Prefetch(key);
        }

        return (nint)key;
    }

    public static void PrefetchValue(nint key)
    {
        if (key != 0)
        {
            CacheLine.PrefetchValue((byte*)((BufferKey*)key)->Newest);
        }
    }

    public void Insert(ulong* empty, ulong hash, BufferKey* key)
    {
        Volatile.Write(ref *empty, BufferTable.Slot(hash, key));
        if (_next is not null && _table.PositionOf(empty) < _copied)
        {
            _next.Insert(hash, *empty);
        }

        if (++Count == _stepAt)
        {
            Grow();
        }
    }

    /// <summary>Inserts items that are not here. Each slot is a cache miss, so the slots of several items are fetched together.</summary>
    public void InsertAll(ReadOnlySpan<nint> items)
    {
        Span<ulong> hashes = stackalloc ulong[BufferTable.SlotsAhead];
        for (; !items.IsEmpty; items = items[hashes.Length..])
        {
            hashes = hashes[..Math.Min(items.Length, BufferTable.SlotsAhead)];
            for (var i = 0; i < hashes.Length; i++)
            {
                hashes[i] = KeyHash.Of(Tables.Items, BufferKey.Bytes((BufferKey*)items[i]));
                PrefetchSlot(hashes[i]);
            }

            for (var i = 0; i < hashes.Length; i++)
            {
                var item = (BufferKey*)items[i];
                Invariant.Check(Find(Tables.Items, BufferKey.Bytes(item), hashes[i], out var empty) == null, "a fill adds each item once");
                Insert(empty, hashes[i], item);
            }
        }
    }

    private int NextCapacity()
    {
        var capacity = 2 * _table.Capacity;
        while (capacity / 2 < expectedCount && capacity / GrowthMax < _table.Capacity)
        {
            capacity *= 2;
        }

        return capacity;
    }

    private void Grow()
    {
        if (Count < _table.Capacity / 2)
        {
            memory.Prepare(BufferTable.BytesOf(NextCapacity()));
            _stepAt = _table.Capacity / 2;
            return;
        }

        _next ??= new BufferTable(memory, NextCapacity());
        _table.CopyTo(_next, _copied, StepSlots);
        Volatile.Write(ref _bytes, _bytes + BufferTable.BytesOf(_next.Capacity / _table.Capacity * StepSlots));
        (_copied, _stepAt) = (_copied + StepSlots, _stepAt + StepInserts);
        if (_copied == _table.Capacity)
        {
            (_table, _stepAt) = (_next, _next.Capacity / 8 * 3);
            (_next, _copied) = (null, 0);
        }
    }
}
