namespace KvNode.Storage;

/// <summary>The bytes of the live data, as <c>maxmemory</c> counts them: those on disk, and the changes of the write buffers. Any thread.</summary>
/// <remarks>
/// <para>The flush counts the disk exactly. The writer counts a buffer only while <see cref="CountsWrites"/>, and each flush replaces that count.
/// It counts the keys of limited <see cref="Groups"/> in any case.</para>
/// <para>An expired key counts until the flush removes it, or until <see cref="Expire"/> passes its time.</para>
/// </remarks>
public sealed class LiveSize
{
    // One step of Expire looks up so many keys, and the rest of their last millisecond.
    private const int ExpiredKeysMax = 20_000;

    private readonly Store _store;
    private readonly Lock _gate = new();
    private readonly Lock _expiring = new();
    private readonly GroupSizes _groupSizes = new();
    private volatile KeyGroups? _groups;

    // Without the keys that expire by _diskUntilMs.
    private ByTable<ByteCounts> _disk = new();
    private PrefixSizes _diskPrefixes = new(PrefixMap.Empty);
    private long _diskUntilMs;
    private long _diskChanges;
    private volatile bool _isCounted;

    // Without the changes of keys that expire by _buffersUntilMs. Invariant: no flush has removed a key that expires later.
    private CountedBuffer _active;
    private CountedBuffer _sealed;
    private long _buffersUntilMs;
    private DatabaseTables _databases = DatabaseTables.First;

    // The sums of the clients' databases, and of the others.
    private ByteCounts _keys;
    private ByteCounts _others;

    private volatile bool _countsWrites;
    private volatile bool _isExact;
    private long _bytes;
    private long _keyBytes;
    private long _expiringBytes;
    private long _storedBytes;

    internal LiveSize(Store store) => _store = store;

    /// <summary>Of all databases, those aside and the system's included.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The part of <see cref="Bytes"/> in the clients' databases.</summary>
    public long KeyBytes => Volatile.Read(ref _keyBytes);

    /// <summary>The part of <see cref="KeyBytes"/> that expires.</summary>
    public long ExpiringBytes => Volatile.Read(ref _expiringBytes);

    /// <summary>About what the records on disk take without compression. For short items that is many times their part of <see cref="Bytes"/>.</summary>
    public long StoredBytes => Volatile.Read(ref _storedBytes);

    /// <summary>Most of the system database consists of records that go with their keys. They may be several times as large as these.</summary>
    public bool HasIndexes { get; set; }

    /// <summary>The removal of a key frees about so many times its own bytes.</summary>
    public double KeyWeight => HasIndexes ? Math.Max(1, (double)Bytes / Math.Max(1, KeyBytes)) : 1;

    /// <summary>About so many of the <see cref="Bytes"/> are keys that are being imported, and that no client can see. The importer sets it.</summary>
    public long ImportedBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>False: the flush thread is still counting data that an earlier program has stored.</summary>
    public bool IsCounted => _isCounted;

    /// <summary>Writers may wait for that one flush. They cannot wait for a flush that fails, or for minutes while old data is counted.</summary>
    public bool IsExactAfterFlush => _isCounted && _store.FlushError is null;

    /// <summary>All published writes are counted.</summary>
    public bool IsExact => _isExact;

    /// <summary>Called after each counted batch and each flush, by its thread. It must not block.</summary>
    public Action? Changed { get; set; }

    /// <summary>Each write looks up what it replaces. The count is exact once the writes before are flushed, which this begins.</summary>
    public bool CountsWrites
    {
        get => _countsWrites;
        set
        {
            _countsWrites = value;
            FlushUncounted();
        }
    }

    /// <summary>The keys that are counted apart; null until somebody sets them. The applying thread does so, between two batches.</summary>
    public KeyGroups? Groups
    {
        get => _groups;
        set
        {
            if (value != _groups)
            {
                Invariant.Check(value is { All.Count: <= KeyGroups.CountMax }, "each group has a bit");
                lock (_gate)
                {
                    _groups = value;
                    Sum();
                }

                Changed?.Invoke();
            }

            FlushUncounted();
        }
    }

    public SizeParts Parts => _groupSizes.Parts;

    /// <inheritdoc cref="GroupSizes.HasUncounted"/>
    internal bool HasUncountedPrefixes => _groupSizes.HasUncounted;

    /// <summary>As <see cref="IsExactAfterFlush"/>, for a part that is not exact.</summary>
    public bool AwaitsFlush(SizePart part) => part.State is SizeState.Lagging or SizeState.New && _store.FlushError is null;

    /// <summary>The bytes that count against a limit. An import must cost the clients neither keys nor writes.</summary>
    public long BytesUnder(SizePart part, long limit) => part.Bytes - Math.Min(ImportedBytes, limit);

    /// <summary>Takes keys that expire by this time out of the count. It may wait for the disk.</summary>
    /// <param name="enoughBytes">It may leave some once the count is so low.</param>
    /// <param name="part">The count that is meant; null: that of all data.</param>
    public void Expire(long timeMs, long enoughBytes, SizePart? part = null)
    {
        bool isDone;
        do
        {
            isDone = ExpireSome(timeMs);
        }
        while (!isDone && (part?.Bytes ?? Bytes) > enoughBytes);
    }

    /// <summary>The store has been opened, or a snapshot has replaced its state.</summary>
    internal void Reset(DiskSizes? disk, DatabaseTables databases)
    {
        lock (_gate)
        {
            (_active, _sealed, _buffersUntilMs, _databases) = (default, default, 0, databases);
            SetDisk(disk);
        }

        Changed?.Invoke();
    }

    /// <summary>Before a batch. A buffer is counted from its first write on, or not at all.</summary>
    internal void Begin(WriteBuffer active, ulong sequence, DatabaseTables databases)
    {
        if (sequence == active.FirstSequence && _isCounted && (_countsWrites || _groups is { HasLimits: true }))
        {
            var (map, isWhole) = (_groups?.In(databases) ?? PrefixMap.Empty, _countsWrites);
            if (active.Sizes?.Map != map || active.Sizes.IsWhole != isWhole)
            {
                active.Sizes = new BufferSizes(map, isWhole);
            }
        }
    }

    /// <summary>Before the batch is published.</summary>
    internal void Add(WriteBuffer active, ulong sequence, DatabaseTables databases, ReadOnlySpan<SizeChange> changes)
    {
        lock (_gate)
        {
            var counted = new CountedBuffer(active.Sizes, HasWrites: sequence != active.FirstSequence);
            var isSummed = counted == _active && _databases == databases;
            if (changes.IsEmpty && isSummed)
            {
                return;
            }

            (_active, _databases) = (counted, databases);
            foreach (ref readonly var change in changes)
            {
                if (change.Id == 0 && (change.UntilMs == 0 || change.UntilMs > _buffersUntilMs))
                {
                    active.Sizes!.Add(change);
                    AddToSums(change.Place.Slot, change.Bytes);
                    _groupSizes.Add(isSummed ? change.Place.Prefix : -1, change.Bytes);
                }
            }

            if (isSummed)
            {
                PublishSums();
            }
            else
            {
                Sum();
            }
        }
    }

    /// <summary>After the batch is published.</summary>
    internal void End()
    {
        if (_countsWrites || _groups is { All.Count: > 0 })
        {
            FlushUncounted();
            Changed?.Invoke();
        }
    }

    internal void Seal()
    {
        lock (_gate)
        {
            (_sealed, _active) = (_active, default);
        }
    }

    /// <summary>The flush thread has committed.</summary>
    /// <param name="dueMs">It may have removed keys that expire by this time.</param>
    internal void Flushed(DiskSizes disk, bool hadBuffer, long dueMs)
    {
        lock (_gate)
        {
            _sealed = hadBuffer ? default : _sealed;
            ExpireBuffers(dueMs);
            SetDisk(disk);
        }
    }

    /// <returns>False when there are more.</returns>
    private bool ExpireSome(long timeMs)
    {
        lock (_expiring)
        {
            long fromMs, changes;
            PrefixSizes prefixes;
            lock (_gate)
            {
                (fromMs, changes, timeMs) = (_diskUntilMs + 1, _diskChanges, Math.Max(timeMs, _buffersUntilMs));
                prefixes = _diskPrefixes;
            }

            var due = new DueSizes(new ByTable<ByteCounts>(), prefixes, new ByteCounts[prefixes.Map.Count]);
            var untilMs = _store.HoldsExpiring && _isCounted ? CountDueIfSound(fromMs, timeMs, due) : timeMs;
            lock (_gate)
            {
                if (changes != _diskChanges)
                {
                    return false;
                }

                for (var slot = 0; slot < due.Tables.End; slot++)
                {
                    _disk[slot] -= due.Tables[slot];
                }

                for (var at = 0; at < due.OfPrefixes.Length; at++)
                {
                    prefixes.Counts[at] -= due.OfPrefixes[at];
                }

                ExpireBuffers(untilMs);
                Sum();
                _diskUntilMs = untilMs;
            }

            return untilMs == timeMs;
        }
    }

    private void FlushUncounted()
    {
        if ((_countsWrites && _isCounted && _active.IsMissing) || _groupSizes.NeedsSeal)
        {
            _store.RequestFlush();
        }
    }

    private void SetDisk(DiskSizes? disk)
    {
        _disk = disk?.Tables.Copy() ?? new ByTable<ByteCounts>();
        _diskPrefixes = disk?.Prefixes.For(disk.Prefixes.Map) ?? new PrefixSizes(PrefixMap.Empty);
        _diskUntilMs = 0;
        _diskChanges++;
        _isCounted = disk is { IsComplete: true };
        Sum();
    }

    private void ExpireBuffers(long timeMs)
    {
        _buffersUntilMs = Math.Max(_buffersUntilMs, timeMs);
        _active.Sizes?.Expire(_buffersUntilMs);
        _sealed.Sizes?.Expire(_buffersUntilMs);
    }

    private void Sum()
    {
        (_keys, _others) = (default, default);
        foreach (var tables in (ReadOnlySpan<ByTable<ByteCounts>?>)[_disk, _active.Sizes?.Tables, _sealed.Sizes?.Tables])
        {
            for (var slot = 0; slot < tables?.End; slot++)
            {
                AddToSums(slot, tables[slot]);
            }
        }

        _groupSizes.Sum(_groups ?? KeyGroups.None, _databases, _diskPrefixes, _isCounted, _active, _sealed);
        PublishSums();
    }

    private void AddToSums(int slot, ByteCounts bytes)
    {
        var database = bytes == default ? -1 : _databases.OwnerOf(slot);
        if (slot == SizeSlots.OfSystem || database >= StoreLimits.DatabasesMax)
        {
            _others += bytes;
        }
        else if (database >= 0)
        {
            _keys += bytes;
        }
    }

    private void PublishSums()
    {
        Volatile.Write(ref _keyBytes, _keys.All);
        Volatile.Write(ref _expiringBytes, _keys.Expiring);
        Volatile.Write(ref _storedBytes, _keys.Stored + _others.Stored);
        Volatile.Write(ref _bytes, Math.Max(0, _keys.All + _others.All));
        _isExact = _isCounted && !_active.IsMissing && !_sealed.IsMissing;
        var inexact = _isCounted ? SizeState.Lagging : SizeState.Counting;
        _groupSizes.Publish(_keys, _others.All, _isExact ? SizeState.Exact : inexact);
    }

    /// <summary>The keys after damage in the index stay in the size until the flush removes them.</summary>
    /// <inheritdoc cref="CountDue"/>
    private long CountDueIfSound(long fromMs, long timeMs, DueSizes due)
    {
        try
        {
            return CountDue(fromMs, timeMs, due);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            return timeMs;
        }
    }

    /// <returns>The time up to which it has counted.</returns>
    private long CountDue(long fromMs, long timeMs, DueSizes due)
    {
        using var view = _store.OpenView();
        var disk = view.Layers.Disk;
        using var trust = disk.TrustGaps();
        using var index = disk.OpenCursor(Tables.Expiry);
        var (keys, lastMs) = (0, 0L);
        for (var more = index.SeekAtOrAfter(ExpiryKey.StartOf(fromMs)); more; more = index.MoveNext(), keys++)
        {
            if (!ExpiryKey.IsWellFormed(index.Key))
            {
                continue;
            }

            var expireAtMs = ExpiryKey.ExpireAt(index.Key);
            if (expireAtMs > timeMs || (keys >= ExpiredKeysMax && expireAtMs > lastMs))
            {
                return Math.Min(timeMs, expireAtMs - 1);
            }

            lastMs = expireAtMs;
            var table = ExpiryKey.Table(index.Key);
            var key = ExpiryKey.UserKey(index.Key);
            var counts = CountsOf(disk, table, key);
            due.Tables[SizeSlots.SlotOf(table)] += counts;
            if (due.Prefixes.FindCounted(table, key) is >= 0 and var at)
            {
                due.OfPrefixes[at] += counts;
            }
        }

        return timeMs;
    }

    /// <returns>0 for a damaged key, which stays in the size until the flush removes it.</returns>
    private ByteCounts CountsOf(DiskReader disk, int table, ReadOnlySpan<byte> key)
    {
        try
        {
            var head = HeadSize.Of(key.Length, disk.TryGetStored(table, key, KeyHash.Of(table, key), out var stored) ? stored : default, _store.Layouts);
            return head.With(head.Id == 0 ? default : DiskSizes.OfItems(disk, head.Id, head.Layout));
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            return default;
        }
    }

    /// <summary>The keys on disk that have expired, by table and by prefix.</summary>
    private readonly record struct DueSizes(ByTable<ByteCounts> Tables, PrefixSizes Prefixes, ByteCounts[] OfPrefixes);
}
