using System.Runtime.CompilerServices;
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
/// <para>One thread writes; any thread that holds a pin reads, without a lock. Every write carries a sequence
/// number; a reader sees the writes up to the number it names and so a batch whole or not at all.</para>
/// <para>A <see cref="BufferIndex"/> leads to the keys of all tables.</para>
/// <para>This class keeps the user keys, in order by sorted runs (<see cref="BufferOrder"/>). <see cref="Items"/> keeps the items of collections.</para>
/// </remarks>
#pragma warning disable CA1001 // the last pin, not one owner's Dispose, gives the memory back
internal sealed unsafe class WriteBuffer
#pragma warning restore CA1001
{
    // A step over a deleted item takes some 25 ns. To flush a byte that a write left here takes about four times as long.
    private const long StepsLostMin = 4_000_000;
    private const int StepsLostPerByte = 4;

    // Each lookup that finds its key asks all range tombstones, so a buffer with so many is flushed early.
    private const int RangesUntilFlush = 4;

    private readonly SpillingMemory _memory;
    private readonly Arena _arena;
    private readonly BufferOrder _order;

    // User keys that a write may have added to the keys there are, or taken from them; some more than once.
    private readonly KeyLog _changes;
    private readonly RangeList _ranges;
    private long _stepsLost;

    // A bit for each table of which it has user keys. The system's table and further ones share their bits with others.
    private ulong _keyTables;

    /// <param name="firstCollectionId">Collections with this id or a later one are born in this buffer.</param>
    /// <param name="firstSequence">All writes have greater sequence numbers.</param>
    /// <param name="afterIndex">All writes are of later entries, and the layers below hold everything up to this one.</param>
    /// <param name="expectedRecords">The <see cref="NextExpectedRecords"/> of the buffer before.</param>
    public WriteBuffer(ulong firstCollectionId = Layout.FirstId, ulong firstSequence = 0, ulong afterIndex = 0, MemorySpill? spill = null, int expectedRecords = 0)
    {
        _memory = new SpillingMemory(spill);
        Pins = new BufferPins(_memory);
        _arena = new Arena(_memory);
        AfterIndex = afterIndex;
        FirstCollectionId = firstCollectionId;
        FirstSequence = firstSequence;
        Index = new BufferIndex(_memory, expectedRecords);
        Writer = new RecordWriter(_arena, Index);
        Items = new BufferItems(_arena, Index, Writer, Pins);
        _order = new BufferOrder(_arena, Pins);
        _changes = new KeyLog(_arena);
        LiveKeys = new LiveKeys(_changes, isOfExpiring: false);
        LiveExpiringKeys = new LiveKeys(_changes, isOfExpiring: true);
        Expiries = new ExpiryLog(_arena);
        DeadKeys = new DeadStretches(_changes);
        _ranges = new RangeList(DeadKeys);
    }

    /// <summary>No lower layer can hold items of a collection with this id or a later one.</summary>
    public ulong FirstCollectionId { get; }

    public ulong FirstSequence { get; }

    /// <summary>Its flush compresses values. The writer sets it.</summary>
    public bool Compresses { get; set; }

    /// <inheritdoc cref="StoredForms.ExpiryChecksums"/>
    public bool UsesExpiryChecksums { get; set; }

    public CollectionNotes Notes { get; init; } = new();

    /// <summary>The last entry that the layers below hold.</summary>
    public ulong AfterIndex { get; }

    public BufferPins Pins { get; }

    public BufferIndex Index { get; }

    public RecordWriter Writer { get; }

    public BufferItems Items { get; }

    public ExpiryLog Expiries { get; }

    /// <summary>Null: they are not listed. The writer sets it.</summary>
    public ExpiringKeys? Expiring { get; set; }

    /// <summary>Null: its writes are not counted.</summary>
    public BufferSizes? Sizes { get; set; }

    /// <summary>How many changes to the number of keys are noted.</summary>
    public int Changes => _changes.Count;

    /// <summary>For views that have this buffer on top. Their position in the log is <see cref="Changes"/>.</summary>
    public DeadStretches DeadKeys { get; }

    /// <summary>For a <see cref="KeySweep"/>.</summary>
    public LiveKeys LiveKeys { get; }

    /// <inheritdoc cref="LiveKeys"/>
    public LiveKeys LiveExpiringKeys { get; }

    /// <summary>Memory held, in bytes.</summary>
    public long Bytes => _arena.Used + Index.Bytes + (Expiring?.Bytes ?? 0);

    /// <summary>The part of <see cref="Bytes"/> that keys and values take.</summary>
    public long RecordBytes => _arena.Used;

    /// <inheritdoc cref="SpillingMemory.SpilledBytes"/>
    public long SpilledBytes => _memory.SpilledBytes;

    /// <summary>The range tombstones of user keys, oldest first. A view ignores those after its sequence number. Any thread.</summary>
    public RangeTombstone[] Ranges => _ranges.All;

    /// <summary>The same for items.</summary>
    public RangeTombstone[] ItemRanges => Items.Ranges.All;

    /// <summary>Walks over deleted records have taken more time than the flush that removes these, or range tombstones slow the lookups.</summary>
    public bool IsWornOut => Ranges.Length + ItemRanges.Length >= RangesUntilFlush
        || (Volatile.Read(ref _stepsLost) is > StepsLostMin and var lost && lost > StepsLostMin + StepsLostPerByte * Bytes);

    /// <summary>Different user keys of all tables, deleted ones included.</summary>
    public int Keys => _order.Count;

    /// <summary>A walk over user keys merges so many sorted runs. Only tests of cost read it.</summary>
    public int Runs => _order.Snapshot(out _).Length;

    /// <summary>The same as <see cref="Keys"/> with the items of collections. Only when nothing is written any more.</summary>
    public int Records => Index.Count + Items.Unhashed;

    /// <summary>The size for which the next buffer's hash table grows quickly. It fades, so that one quiet interval between two flushes does not reset it.</summary>
    public int NextExpectedRecords => Math.Max(Index.Count, Index.ExpectedCount / 4 * 3);

    /// <summary>Counts deleted and expired records that a walk has passed one by one. Any thread.</summary>
    public void NoteLostSteps(long steps) => Interlocked.Add(ref _stepsLost, steps);

    /// <inheritdoc cref="BufferOrder.NoteLostSteps"/>
    public void NoteLostKeySteps(long steps) => _order.NoteLostSteps(steps);

    /// <summary>Stores the value of a user key, given in two pieces. Writer only; sequence numbers never go back.</summary>
    public void Put(ulong sequence, int table, ReadOnlySpan<byte> key, ulong hash, ReadOnlySpan<byte> head,
        ReadOnlySpan<byte> tail = default, int room = 0)
    {
        var found = Index.Find(table, key, hash, out var slot);
        var record = found == null ? Writer.NewKey(table, key) : found;
        Writer.Put(record, sequence, head, tail, room);
        Writer.Large.NoteHead(record);
        if (found == null)
        {
            AddKey(slot, hash, record);
        }

        if (Tables.HasUserKeys(table))
        {
            NoteChange(record, ValueHead.ExpireAt(head), ValueHead.HasItemTimes(head));
        }
    }

    /// <summary>Notes that a user key is gone. Writer only.</summary>
    public void Delete(ulong sequence, int table, ReadOnlySpan<byte> key, ulong hash)
    {
        var found = Index.Find(table, key, hash, out var slot);
        var record = found == null ? Writer.NewKey(table, key) : found;
        Writer.Delete(record, sequence);
        if (found == null)
        {
            AddKey(slot, hash, record);
        }

        if (Tables.HasUserKeys(table))
        {
            record->IsLasting = false;
            _changes.Add(record);
        }
    }

    /// <summary>Notes that all keys of a pattern are gone, or a run of items. Writer only.</summary>
    public void DeleteRange(RangeTombstone range) => (range.Table == Tables.Items ? Items.Ranges : _ranges).Add(range);

    /// <summary>Takes back the writes after a sequence number. <see cref="Writer"/> has a mark, and no reader sees them yet.</summary>
    public void UndoTo(ulong sequence)
    {
        _ranges.UndoTo(sequence);
        Items.Ranges.UndoTo(sequence);
        Writer.UndoTo(sequence, _changes, Items.Added);
    }

    /// <summary>The noted keys of a table from a position on, and maybe others of that table, in key order. They live as long as the pin.</summary>
    public nint[] CopyChanges(int from, int table)
    {
        if (!HasKeysOf(table))
        {
            return [];
        }

        if (Tables.IsFurther(table) && CopyKeys(table, most: _changes.Count - from) is { } all)
        {
            return all;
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
        KeySorter.Sort(keys);
        return keys;
    }

    /// <summary>The bytes of a key from <see cref="CopyChanges"/> or <see cref="Expiries"/>.</summary>
    public static ReadOnlySpan<byte> KeyAt(nint key) => BufferKey.Bytes((BufferKey*)key);

    /// <summary>The user key at a position below <see cref="Keys"/>; false if it is of another table. Any thread.</summary>
    public bool TryGetKeyAt(int position, int table, out ReadOnlySpan<byte> key)
    {
        var found = _order.At(position);
        key = BufferKey.Bytes(found);
        return found->Table == table;
    }

    /// <summary>Whether it holds a value of this table that is not due, whatever range tombstones say. Unlike a cursor, it sorts nothing. Any thread.</summary>
    public bool HasLiveValue(ulong sequence, int table, long clockMs)
    {
        for (var position = HasKeysOf(table) ? Keys - 1 : -1; position >= 0; position--)
        {
            var key = _order.At(position);
            if (key->Table == table && TryGetAt((nint)key, sequence, out var value) == BufferLookup.Value && !ValueHead.IsDue(value, clockMs))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>False: no write of the buffer was of a user key of this table. Any thread.</summary>
    public bool HasKeysOf(int table) => (Volatile.Read(ref _keyTables) & (1UL << table)) != 0;

    /// <summary>Whether any write of the buffer was of this key.</summary>
    public bool Knows(int table, ReadOnlySpan<byte> key) =>
        Index.Find(table, key, KeyHash.Of(table, key)) != null;

    /// <summary>Looks a key up as of <paramref name="sequence"/>. The value lives as long as the pin.</summary>
    public BufferLookup TryGet(ulong sequence, int table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> value)
    {
        value = default;
        var found = Find(table, key, hash);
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
    public ulong LastWrite(ulong sequence, int table, ReadOnlySpan<byte> key, ulong hash)
    {
        var found = Find(table, key, hash);
        var version = found == null ? null : BufferKey.VisibleAt(found, sequence);
        return version == null ? 0 : version->Sequence;
    }

    /// <summary>A cursor over one table of user keys as of <paramref name="sequence"/>. The caller keeps a pin.</summary>
    /// <remarks>It sorts the new keys of all tables, unless this one has none. Features walk the system's table several times a second.</remarks>
    public BufferCursor OpenCursor(ulong sequence, int table) =>
        HasKeysOf(table) ? new RunCursor(_order.Snapshot(out var tail), tail, sequence, table) : new RunCursor([], [], sequence, table);

    /// <inheritdoc cref="BufferRange"/>
    public BufferRange KeysWith(int table, ReadOnlySpan<byte> prefix) => new(_order, table, prefix);

    /// <summary>Walks every user key with its newest version, in order. Only when nothing is written any more.</summary>
    public FlushCursor OpenFlush() => new(_order.SortAll());

    /// <summary>All keys of a table, in order. A count of thousands of tables must not read the whole log of changes for each.</summary>
    /// <returns>Null: there are too many.</returns>
    private nint[]? CopyKeys(int table, int most)
    {
        nint[] keys = [];
        var runs = _order.Snapshot(out var tail);
        for (var i = 0; i <= runs.Length; i++)
        {
            ReadOnlySpan<nint> run = i < runs.Length ? runs[i].Span : tail;
            run = run[KeySorter.LowerBound(run, table, default)..KeySorter.LowerBound(run, table + 1, default)];
            if (keys.Length + run.Length > most)
            {
                return null;
            }

            keys = [.. keys, .. run];
        }

        KeySorter.Sort(keys);
        return keys;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private BufferKey* Find(int table, scoped ReadOnlySpan<byte> key, ulong hash)
    {
        var found = Index.Find(table, key, hash);
        return found == null && table == Tables.Items ? Items.FindUnhashed(key) : found;
    }

    private void AddKey(ulong* slot, ulong hash, BufferKey* key)
    {
        Index.Insert(slot, hash, key);
        _keyTables |= 1UL << key->Table;
        _order.Add(key);
    }

    private void NoteChange(BufferKey* key, long expireAtMs, bool hasItemTimes)
    {
        if (expireAtMs != 0)
        {
            Expiries.Add(expireAtMs, key);
        }

        // A range tombstone may have deleted the lasting value.
        var isLasting = expireAtMs == 0 && !hasItemTimes;
        if (!key->IsLasting || !isLasting || (Ranges is [.., var last] && ((BufferVersion*)key->Newest)->Older->Sequence < last.Sequence))
        {
            key->IsLasting = isLasting;
            _changes.Add(key);
        }
    }
}
