using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvNode.Native;

namespace KvNode.Storage;

/// <summary>The result of looking up a key in a buffer.</summary>
internal enum BufferLookup
{
    /// <summary>Nothing: look further down.</summary>
    Missing,

    Value,

    /// <summary>The key was deleted.</summary>
    Tombstone,
}

/// <summary>
/// One generation of the write buffer: recent writes in memory, found by key in constant time and walked in key order.
/// </summary>
/// <remarks>
/// <para>One thread writes; any thread that holds a reference reads, without a lock. Every write carries a sequence
/// number; a reader sees the writes up to the number it names and so a batch whole or not at all.</para>
/// <para>A <see cref="BufferTable"/> leads to the keys of all tables. All memory goes back to the kernel when the last reference is released.</para>
/// <para>User keys are in order by sorted runs (<see cref="BufferOrder"/>), which are cheap to fill. The items of each
/// collection have a skip list of their own, which is cheap to seek in.</para>
/// </remarks>
#pragma warning disable CA1001 // counted references, not one owner's Dispose, give the arena back
internal sealed unsafe class WriteBuffer
#pragma warning restore CA1001
{
    private const int InitialSlots = 4096;

    // A node of the sorted set, and the head of an array.
    private const int ExpiringKeyBytes = 80;

    // A step over a deleted item takes some 25 ns. To flush a byte that a write left here takes about four times as long.
    private const long StepsLostMin = 4_000_000;
    private const int StepsLostPerByte = 4;

    // After so many keys the remaining lists wait for the next batch.
    private const int SweptKeysMax = 64 * 1024;

    // A fill indexes its items when it has so many, so its lists stay short.
    private const int FilledMax = 512 * 1024;

    // Each lookup that finds its key asks all range tombstones, so a buffer with so many is flushed early.
    private const int RangesUntilFlush = 4;

    private readonly SpillingMemory _memory;
    private readonly Arena _arena;
    private readonly BufferOrder _order;

    // User keys that a write may have added to the keys there are, or taken from them; some more than once.
    private readonly KeyLog _changes;

    // Items that a write may have added; some more than once.
    private readonly KeyLog _addedItems;
    private readonly Queue<nint> _listsToSweep = [];
    private long _stepsLost;

    // A bit for each table of which it has user keys.
    private ulong _keyTables;
    private RangeTombstone[] _ranges = [];
    private RangeTombstone[] _itemRanges = [];
    private BufferTable _table;
    private int _references = 1;
    private long _tableBytes;
    private long _expiringBytes;

    // Heights in the skip lists. Nobody can know them, and so choose keys that make a list slow.
    private uint _random = (uint)RandomNumberGenerator.GetInt32(1, int.MaxValue);

    // Keys written since Mark, so that UndoTo finds them.
    private readonly KeyLog _marked;
    private bool _isMarked;

    // The new items since BeginFill, which are neither in the hash table nor in a skip list yet.
    private List<nint>? _filled;
    private bool _isFilling;

    // The sequence number of the newest mark; 0 without one.
    private ulong _markedAt;

    /// <param name="firstCollectionId">Collections with this id or a later one are born in this buffer.</param>
    /// <param name="firstSequence">All writes have greater sequence numbers.</param>
    /// <param name="afterIndex">All writes are of later entries, and the layers below hold everything up to this one.</param>
    public WriteBuffer(ulong firstCollectionId = Layout.FirstId, ulong firstSequence = 0, ulong afterIndex = 0, MemorySpill? spill = null)
    {
        _memory = new SpillingMemory(spill);
        _arena = new Arena(_memory);
        _marked = new KeyLog(_arena);
        AfterIndex = afterIndex;
        FirstCollectionId = firstCollectionId;
        FirstSequence = firstSequence;
        _order = new BufferOrder(_arena);
        _changes = new KeyLog(_arena);
        _addedItems = new KeyLog(_arena);
        LiveKeys = new LiveKeys(_changes, isOfExpiring: false);
        LiveExpiringKeys = new LiveKeys(_changes, isOfExpiring: true);
        Expiries = new ExpiryLog(_arena);
        DeadKeys = new DeadStretches(_changes);
        DeadItems = new DeadStretches(_addedItems);
        _table = new BufferTable(_memory, InitialSlots);
        _tableBytes = InitialSlots * sizeof(ulong);
    }

    /// <summary>No lower layer can hold items of a collection with this id or a later one.</summary>
    public ulong FirstCollectionId { get; }

    public ulong FirstSequence { get; }

    public CollectionNotes Notes { get; init; } = new();

    /// <summary>The last entry that the layers below hold.</summary>
    public ulong AfterIndex { get; }

    public ExpiryLog Expiries { get; }

    /// <summary>The expiring keys of this buffer, as the disk's index of expiry names them; null: not listed. Writer only.</summary>
    public SortedSet<byte[]>? Expiring { get; set; }

    /// <summary>Null: its writes are not counted.</summary>
    public BufferSizes? Sizes { get; set; }

    /// <summary>How many changes to the number of keys are noted.</summary>
    public int Changes => _changes.Count;

    /// <summary>How many new items are noted.</summary>
    public int AddedItems => _addedItems.Count;

    /// <summary>For views that have this buffer on top. Their position in the log is <see cref="Changes"/>.</summary>
    public DeadStretches DeadKeys { get; }

    /// <summary>The same for items, with <see cref="AddedItems"/>.</summary>
    public DeadStretches DeadItems { get; }

    /// <summary>For a <see cref="KeySweep"/>.</summary>
    public LiveKeys LiveKeys { get; }

    /// <inheritdoc cref="LiveKeys"/>
    public LiveKeys LiveExpiringKeys { get; }

    /// <summary>Memory held, in bytes.</summary>
    public long Bytes => _arena.Used + Volatile.Read(ref _tableBytes) + Volatile.Read(ref _expiringBytes);

    /// <inheritdoc cref="SpillingMemory.SpilledBytes"/>
    public long SpilledBytes => _memory.SpilledBytes;

    /// <summary>The range tombstones of user keys, oldest first. A view ignores those after its sequence number. Any thread.</summary>
    public RangeTombstone[] Ranges => Volatile.Read(ref _ranges);

    /// <summary>The same for items.</summary>
    public RangeTombstone[] ItemRanges => Volatile.Read(ref _itemRanges);

    /// <summary>Walks over deleted records have taken more time than the flush that removes these, or range tombstones slow the lookups.</summary>
    public bool IsWornOut => Ranges.Length + ItemRanges.Length >= RangesUntilFlush
        || (Volatile.Read(ref _stepsLost) is > StepsLostMin and var lost && lost > StepsLostMin + StepsLostPerByte * Bytes);

    /// <summary>Different user keys of all tables, deleted ones included.</summary>
    public int Keys => _order.Count;

    /// <summary>A walk over user keys merges so many sorted runs. Only tests of cost read it.</summary>
    public int Runs => _order.Snapshot(out _).Length;

    /// <summary>The same as <see cref="Keys"/> with the items of collections. Only when nothing is written any more.</summary>
    public int Records => _table.Count;

    /// <summary>Adds a key to <see cref="Expiring"/>, and counts its memory. Writer only.</summary>
    public void AddExpiring(byte[] place)
    {
        if (Expiring!.Add(place))
        {
            Volatile.Write(ref _expiringBytes, _expiringBytes + ExpiringKeyBytes + place.Length);
        }
    }

    /// <summary>Counts deleted and expired records that a walk has passed one by one. Any thread.</summary>
    public void NoteLostSteps(long steps) => Interlocked.Add(ref _stepsLost, steps);

    /// <inheritdoc cref="BufferOrder.NoteLostSteps"/>
    public void NoteLostKeySteps(long steps) => _order.NoteLostSteps(steps);

    /// <summary>Stores a value given in two pieces. Writer only; sequence numbers never go back.</summary>
    /// <remarks>Does not look at the version before: that would be one more cache miss for each write.</remarks>
    public void Put(ulong sequence, byte table, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> head,
        ReadOnlySpan<byte> tail = default)
    {
        var value = Add(sequence, table, key, hash, head.Length + tail.Length);
        head.CopyTo(value);
        tail.CopyTo(value[head.Length..]);
        Publish();
        if (table < Tables.KeyTables)
        {
            NoteChange(ValueHead.ExpireAt(head), ValueHead.HasItemTimes(head));
        }
    }

    /// <summary>The value that the last <see cref="Put"/> has stored. Writer only.</summary>
    public ReadOnlySpan<byte> LastValue => BufferVersion.Value(_pendingVersion);

    /// <summary>Makes a copy that lives as long as the buffer's values. Writer only.</summary>
    public ReadOnlySpan<byte> Keep(scoped ReadOnlySpan<byte> bytes)
    {
        var copy = new Span<byte>(_arena.Allocate(bytes.Length), bytes.Length);
        bytes.CopyTo(copy);
        return copy;
    }

    /// <summary>Notes that the key is gone. Writer only.</summary>
    public void Delete(ulong sequence, byte table, ReadOnlySpan<byte> key, ulong hash)
    {
        _ = Add(sequence, table, key, hash, BufferVersion.Tombstone);
        Publish();
        if (table < Tables.KeyTables)
        {
            _pendingKey->IsLasting = false;
            _changes.Add(_pendingKey);
        }
    }

    /// <summary>Notes that all keys of a pattern are gone, or a run of items. Writer only.</summary>
    public void DeleteRange(RangeTombstone range)
    {
        ref var ranges = ref range.Table == Tables.Items ? ref _itemRanges : ref _ranges;
        Volatile.Write(ref ranges, [.. ranges, range]);
    }

    /// <summary>Stores an item of a collection. Writer only.</summary>
    /// <param name="isNew">The collection has no item of this name.</param>
    public void PutItem(ulong sequence, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, bool isNew)
    {
        Put(sequence, Tables.Items, name, KeyHash.Of(Tables.Items, name), value);
        var key = _pendingKey;

        // A lower layer may have an item that a range tombstone hides, and that tombstone may be taken back.
        if (_isPendingNew && isNew && _itemRanges.Length == 0)
        {
            key->Place = ItemPlace.Fresh;
        }
        else if (key->Place == ItemPlace.Unlinked)
        {
            key->Place = ItemPlace.Fresh;
            SkipList.Insert(ItemsOf(name), key);
        }

        if (isNew)
        {
            _addedItems.Add(key);
        }

        if (_filled?.Count >= FilledMax)
        {
            IndexFilled();
        }
    }

    /// <inheritdoc cref="WriteView.Fill"/>
    public void BeginFill() => _isFilling = true;

    public void EndFill()
    {
        _isFilling = false;
        IndexFilled();
    }

    private void IndexFilled()
    {
        var keys = CollectionsMarshal.AsSpan(_filled);
        _filled = null;
        if (keys.IsEmpty)
        {
            return;
        }

        InsertAll(keys);
        if (!KeySorter.IsSorted(keys))
        {
            KeySorter.Sort(keys, new ulong[keys.Length]);
        }

        var list = ItemsOf(BufferKey.Bytes((BufferKey*)keys[0]));
        Invariant.Check(list == ItemsOf(BufferKey.Bytes((BufferKey*)keys[^1])), "one collection is filled at a time");
        SkipList.InsertAll(list, keys);
    }

    /// <summary>Notes that an item is gone. Writer only.</summary>
    public void DeleteItem(ulong sequence, ReadOnlySpan<byte> name)
    {
        Delete(sequence, Tables.Items, name, KeyHash.Of(Tables.Items, name));
        if (_pendingKey->Place == ItemPlace.Fresh && ItemsOf(name) is var list && SkipList.NoteDeleted(list))
        {
            _listsToSweep.Enqueue((nint)list);
        }
    }

    /// <summary>Takes deleted items out of the lists that have many, if no view is open. Writer only, after it has published all its writes.</summary>
    public void SweepItems()
    {
        // The fence: a view that takes its reference later shows the published state, in which these items are deleted.
        if (_listsToSweep.Count == 0 || Interlocked.CompareExchange(ref _references, 1, 1) != 1)
        {
            return;
        }

        for (var visited = 0; visited < SweptKeysMax && _listsToSweep.TryDequeue(out var list);)
        {
            visited += SkipList.Sweep((BufferKey*)list);
        }
    }

    /// <summary>The noted keys of a table from a position on, in key order. They live as long as the reference.</summary>
    public nint[] CopyChanges(int from, byte table)
    {
        if ((Volatile.Read(ref _keyTables) & (1UL << table)) == 0)
        {
            return [];
        }

        var keys = new nint[_changes.Count - from];
        _changes.CopyTo(keys, from);
        var count = 0;
        foreach (var key in keys)
        {
            if (((BufferKey*)key)->Table == table)
            {
                keys[count++] = key;
            }
        }

        Array.Resize(ref keys, count);
        KeySorter.Sort(keys, new ulong[count]);
        return keys;
    }

    /// <summary>The bytes of a key from <see cref="CopyChanges"/> or <see cref="Expiries"/>.</summary>
    public static ReadOnlySpan<byte> KeyAt(nint key) => BufferKey.Bytes((BufferKey*)key);

    /// <summary>The user key at a position below <see cref="Keys"/>; false if it is of another table. Any thread.</summary>
    public bool TryGetKeyAt(int position, byte table, out ReadOnlySpan<byte> key)
    {
        var found = _order.At(position);
        key = BufferKey.Bytes(found);
        return found->Table == table;
    }

    /// <summary>Whether any write of the buffer was of this key.</summary>
    public bool Knows(byte table, ReadOnlySpan<byte> key) =>
        Volatile.Read(ref _table).Find(table, key, KeyHash.Of(table, key), out _) != null;

    /// <summary>Begins to fetch the slot of a key from memory. Called for many keys, each step then finds in the cache what
    /// the one before it has fetched: slot, key, newest version. Any thread.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void PrefetchSlot(ulong hash) => CacheLine.Prefetch(Volatile.Read(ref _table).FirstSlot(hash));

    public void PrefetchKey(ulong hash) => CacheLine.Prefetch(Volatile.Read(ref _table).FirstKey(hash));

    public void PrefetchValue(ulong hash)
    {
        var key = Volatile.Read(ref _table).FirstKey(hash);
        if (key != null)
        {
            CacheLine.PrefetchValue((byte*)key->Newest);
        }
    }

    /// <summary>Writes over the key's newest value where <see cref="TryGetOwn"/> gives it, and it has the length, the tag and the expiry of the new one.</summary>
    public bool TryOverwrite(ulong published, byte table, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> value)
    {
        if (!TryGetOwn(published, table, key, hash, out var own) || own.Length != value.Length || own[0] != value[0]
            || ValueHead.ExpireAt(own) != ValueHead.ExpireAt(value))
        {
            return false;
        }

        value.CopyTo(own);
        return true;
    }

    /// <summary>The key's newest value, to change it in place, if it is of this batch and after every mark. Nobody may hold a span of
    /// it. Writer only.</summary>
    /// <param name="published">Later writes are of this batch.</param>
    public bool TryGetOwn(ulong published, byte table, scoped ReadOnlySpan<byte> key, ulong hash, out Span<byte> value)
    {
        var found = _table.Find(table, key, hash, out _);
        var newest = found == null ? null : (BufferVersion*)found->Newest;
        var isOwn = newest != null && newest->Sequence > Math.Max(published, _markedAt) && newest->Length != BufferVersion.Tombstone;
        value = isOwn ? BufferVersion.Value(newest) : default;
        return isOwn;
    }

    /// <summary>Looks a key up as of <paramref name="sequence"/>. The value lives as long as the reference.</summary>
    public BufferLookup TryGet(ulong sequence, byte table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> value)
    {
        value = default;
        var found = Volatile.Read(ref _table).Find(table, key, hash, out _);
        return found == null ? BufferLookup.Missing : TryGetAt((nint)found, sequence, out value);
    }

    /// <summary>The same for a key as <see cref="KeyAt"/> takes it.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static BufferLookup TryGetAt(nint key, ulong sequence, out ReadOnlySpan<byte> value)
    {
        value = default;
        var version = BufferKey.VisibleAt((BufferKey*)key, sequence);
        if (version == null)
        {
            return BufferLookup.Missing;
        }

        if (version->Length == BufferVersion.Tombstone)
        {
            return BufferLookup.Tombstone;
        }

        value = BufferVersion.Value(version);
        return BufferLookup.Value;
    }

    /// <summary>The sequence number of the key's last write up to <paramref name="sequence"/>; 0 when there is none.</summary>
    public ulong LastWrite(ulong sequence, byte table, ReadOnlySpan<byte> key, ulong hash)
    {
        var found = Volatile.Read(ref _table).Find(table, key, hash, out _);
        var version = found == null ? null : BufferKey.VisibleAt(found, sequence);
        return version == null ? 0 : version->Sequence;
    }

    /// <summary>Begins to remember what is written, for <see cref="UndoTo"/>. Writer only.</summary>
    public void Mark(ulong sequence) => (_isMarked, _markedAt) = (true, sequence);

    /// <summary>The writes so far stay. Writer only.</summary>
    public void Unmark()
    {
        if (_isMarked)
        {
            _marked.Clear();
            (_isMarked, _markedAt) = (false, 0);
        }
    }

    /// <summary>Takes back the writes after a sequence number. There is a mark, and no reader sees them yet.</summary>
    public void UndoTo(ulong sequence)
    {
        UndoRanges(ref _ranges, DeadKeys, sequence);
        UndoRanges(ref _itemRanges, DeadItems, sequence);
        for (var i = 0; i < _marked.Count; i++)
        {
            var key = _marked[i];
            var version = (nint)BufferKey.VisibleAt(key, sequence);
            if (version != key->Newest)
            {
                Volatile.Write(ref key->Newest, version);
                key->IsLasting = false;

                // A deleted key may be back.
                (key->Table == Tables.Items ? _addedItems : _changes).Add(key);
            }
        }
    }

    /// <summary>A cursor over one table of user keys as of <paramref name="sequence"/>. The caller keeps a reference.</summary>
    public BufferCursor OpenCursor(ulong sequence, byte table) => new RunCursor(_order.Snapshot(out var tail), tail, sequence, table);

    /// <summary>A cursor over a collection's items as of <paramref name="sequence"/>; null when the buffer has none.</summary>
    public BufferCursor? OpenItems(ulong sequence, ulong collectionId)
    {
        var items = FindItems(collectionId);
        return items == null ? null : new SkipListCursor(items, sequence);
    }

    /// <summary>Walks every user key with its newest version, in order. Only when nothing is written any more.</summary>
    public FlushCursor OpenFlush() => new(_order.SortAll());

    /// <summary>Takes a reference; false when the buffer is already gone.</summary>
    public bool TryAddReference()
    {
        while (true)
        {
            var references = Volatile.Read(ref _references);
            if (references == 0)
            {
                return false;
            }

            if (Interlocked.CompareExchange(ref _references, references + 1, references) == references)
            {
                return true;
            }
        }
    }

    /// <summary>Gives a reference back; the last one gives the memory back.</summary>
    public void Release()
    {
        var left = Interlocked.Decrement(ref _references);
        Invariant.Check(left >= 0, "a buffer is released as often as it was referenced");
        if (left == 0)
        {
            _memory.Dispose();
        }
    }

    private static void UndoRanges(ref RangeTombstone[] ranges, DeadStretches dead, ulong sequence)
    {
        while (ranges is [.. var earlier, var last] && last.Sequence > sequence)
        {
            // Its keys are back, and no log names them.
            Volatile.Write(ref ranges, earlier);
            dead.Forget();
        }
    }

    // Prepared by Add, made visible by Publish once the value's bytes are in place.
    private BufferKey* _pendingKey;
    private BufferVersion* _pendingVersion;
    private bool _isPendingNew;

    // Of a new key; null within a fill.
    private ulong* _pendingSlot;
    private ulong _pendingHash;

    private Span<byte> Add(ulong sequence, byte table, ReadOnlySpan<byte> key, ulong hash, int length)
    {
        ulong* slot = null;
        var found = _isFilling && table == Tables.Items ? null : _table.Find(table, key, hash, out slot);
        _isPendingNew = found == null;
        var valueBytes = Math.Max(length, 0);
        BufferVersion* version;
        if (found != null)
        {
            version = (BufferVersion*)_arena.Allocate(sizeof(BufferVersion) + (long)valueBytes);
            version->Older = (BufferVersion*)found->Newest;
        }
        else
        {
            // A new key and its first version lie side by side: one cache miss finds both.
            var height = table == Tables.Items ? SkipList.NextHeight(ref _random) : 0;
            found = AllocateKey(table, key, height, sizeof(BufferVersion) + (long)valueBytes, out var behind);
            version = (BufferVersion*)behind;
            version->Older = null;
            _pendingSlot = slot;
            _pendingHash = hash;
        }

        version->Sequence = sequence;
        version->Length = length;
        _pendingKey = found;
        _pendingVersion = version;
        return new Span<byte>((byte*)version + sizeof(BufferVersion), valueBytes);
    }

    private void NoteChange(long expireAtMs, bool hasItemTimes)
    {
        if (expireAtMs != 0)
        {
            Expiries.Add(expireAtMs, _pendingKey);
        }

        // A range tombstone may have deleted the lasting value.
        var isLasting = expireAtMs == 0 && !hasItemTimes;
        if (!_pendingKey->IsLasting || !isLasting || (_ranges is [.., var last] && _pendingVersion->Older->Sequence < last.Sequence))
        {
            _pendingKey->IsLasting = isLasting;
            _changes.Add(_pendingKey);
        }
    }

    private BufferKey* AllocateKey(byte table, ReadOnlySpan<byte> key, int height, long bytesBehind, out byte* behind)
    {
        var linkBytes = SkipList.LinkBytes(height);
        var keyBytes = (sizeof(BufferKey) + key.Length + 7) & ~7;
        var made = (BufferKey*)(_arena.Allocate(linkBytes + keyBytes + bytesBehind) + linkBytes);
        made->Length = key.Length;
        made->Height = (byte)height;
        made->Table = table;
        key.CopyTo(new Span<byte>((byte*)made + sizeof(BufferKey), key.Length));
        behind = (byte*)made + keyBytes;
        return made;
    }

    private void Publish()
    {
        Volatile.Write(ref _pendingKey->Newest, (nint)_pendingVersion);
        if (_isMarked)
        {
            _marked.Add(_pendingKey);
        }

        if (!_isPendingNew)
        {
            return;
        }

        var key = _pendingKey;
        if (_pendingSlot == null)
        {
            (_filled ??= []).Add((nint)key);
            return;
        }

        Insert(_pendingSlot, _pendingHash, key);
        if (key->Table != Tables.Items)
        {
            _keyTables |= 1UL << key->Table;
            _order.Add(key);
        }
        else
        {
            SkipList.Insert(ItemsOf(BufferKey.Bytes(key)), key);
        }
    }

    private void Insert(ulong* slot, ulong hash, BufferKey* key)
    {
        Volatile.Write(ref *slot, BufferTable.Slot(hash, key));
        _table.Count++;
        if (_table.Count > _table.Capacity / 2)
        {
            // Outgrown tables stay until the end. Together they are no larger than the last.
            Volatile.Write(ref _table, _table.Doubled());
            Volatile.Write(ref _tableBytes, _tableBytes + (_table.Capacity * (long)sizeof(ulong)));
        }
    }

    // Each slot is a cache miss, so the slots of several items are fetched together.
    private void InsertAll(ReadOnlySpan<nint> items)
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
                Invariant.Check(_table.Find(Tables.Items, BufferKey.Bytes(item), hashes[i], out var slot) == null, "a fill adds each item once");
                Insert(slot, hashes[i], item);
            }
        }
    }

    private BufferKey* FindItems(ulong collectionId)
    {
        Span<byte> id = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(id, collectionId);
        return Volatile.Read(ref _table).Find(Tables.Items, id, KeyHash.Of(Tables.Items, id), out _);
    }

    // The list is found by the collection's id alone, which no item has as its key.
    private BufferKey* ItemsOf(ReadOnlySpan<byte> name)
    {
        var id = name[..sizeof(ulong)];
        var hash = KeyHash.Of(Tables.Items, id);
        var found = _table.Find(Tables.Items, id, hash, out var slot);
        if (found == null)
        {
            found = AllocateKey(Tables.Items, id, SkipList.HeightMax, sizeof(SkipList.Counts), out _);
            Insert(slot, hash, found);
        }

        return found;
    }
}
