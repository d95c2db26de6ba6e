using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>
/// One transaction of the flush thread: it writes a buffer to LMDB, and removes records that nobody can see any more.
/// </summary>
/// <remarks>
/// <para>No write looked at what its key held before. Here the old record is met anyway, so here the keys are counted, the
/// index of expiry is kept, and collections are found that no key has any more.</para>
/// <para>Removal takes as many transactions as it needs. The data itself lists the rest: due keys in the table
/// <c>e</c>, emptied tables in the record <c>databases</c>, dead collections in records <c>removed</c>. So it goes on
/// after a crash.</para>
/// </remarks>
internal sealed class FlushPass
{
    /// <summary>Due keys removed in one transaction.</summary>
    public const int DueKeysMax = 100_000;

    /// <summary>Items of dead collections and keys of emptied databases removed in one transaction.</summary>
    public const int RemovalsMax = 20_000;

    // Ids that wait in memory while a range is deleted.
    private const int LostIdsMax = 512 * 1024;

    private const int BufferBytesPerListByte = 32;

    // A change of the index of expiry counts as this part of its key's work.
    private const double ExpiryWork = 0.25;

    private readonly DiskWriter _writer;
    private readonly ValueLayouts _layouts;
    private readonly long _clockMs;
    private readonly DatabaseTables _databases;
    private readonly ByTable<KeyCounts> _counts;
    private readonly ByTable<KeyCounts> _timedChanges = new();

    // Collections whose heads the buffer holds, and collections that lost a head on disk.
    private readonly List<ulong> _written = [];
    private readonly List<ulong> _lost = [];
    private byte[] _expiryKey = new byte[256];

    // Changes of the index of expiry. Its order is another one than the keys', and a page that is met twice is written twice.
    private readonly KeyList _oldExpiries = new();
    private readonly KeyList _newExpiries = new();
    private readonly FlushWarmer _warmer;
    private readonly FlushSizes _sizes;
    private readonly FlushProgress _progress;
    private readonly ValueCompressor _compressor;
    private readonly RottenRecords _rotten;
    private readonly FlushHealer _healer;

    /// <param name="clockMs">The state's clock after this transaction.</param>
    /// <param name="progress">Told now and then which part of the work is done, from 0 to 1, and how many cold pages it has read.</param>
    public FlushPass(DiskKeyspace disk, DiskWriter writer, ValueLayouts layouts, long clockMs, DatabaseTables databases, KeyGroups? groups, Action<double, long> progress)
    {
        _writer = writer;
        _layouts = layouts;
        _warmer = new FlushWarmer(disk, writer);
        _clockMs = clockMs;
        _databases = databases;
        _counts = writer.ReadCounts();
        _sizes = new FlushSizes(writer, layouts, databases, groups);
        _progress = new FlushProgress(part => progress(part, _warmer.ColdReads));
        _progress.Plan(_warmer.WarmDue(clockMs, DueKeysMax));
        _compressor = new ValueCompressor(writer.RaiseLevel, disk.Map.PageBytes);
        _rotten = disk.Rotten;
        _healer = new FlushHealer(writer, _rotten, _progress, _timedChanges);
    }

    /// <summary>The size of a write buffer. The lists of keys grow with it, because each full list is one more pass over its table.</summary>
    public long BufferBytes { get; init; }

    /// <summary>Fewer than <see cref="RemovalsMax"/> on a disk that is short of space.</summary>
    public int Removals { get; init; } = RemovalsMax;

    /// <summary>As of the work so far. The caller writes them.</summary>
    public DiskSizes Sizes => _sizes.Sizes;

    /// <inheritdoc cref="DatabaseTables.InUse"/>
    public BigInteger TablesInUse => _databases.InUse(_counts);

    /// <summary>Keys that it removed because they had expired.</summary>
    public long Expired { get; private set; }

    /// <summary>Comes first. It mends what a reader or an earlier try has found.</summary>
    public void Begin()
    {
        _rotten.Begin(_writer.Before);
        if (_rotten.RebuildsExpiries)
        {
            _healer.RebuildExpiryIndex(_counts);
        }
    }

    /// <summary>Brings LMDB from the state before the buffer to the one after it.</summary>
    public void Write(WriteBuffer buffer)
    {
        using var ranges = new RangeFlush(buffer, _writer, _databases);
        var itemRanges = new DeletedRanges(flushing: null, buffer.ItemRanges, after: 0, ulong.MaxValue);
        _progress.Plan(buffer.Records + ranges.KeysMax + itemRanges.Keys);
        WriteKeys(buffer, ranges);
        _written.Sort();
        DeleteRanges(ranges);
        WriteExpiries();
        DeleteItemRanges(buffer);
        WriteItems(buffer, itemRanges);
        _sizes.EndItems();
        ListLost();
    }

    /// <summary>Removes some of what nobody can see any more, and writes the counts.</summary>
    /// <returns>True when there is more to remove, or to count.</returns>
    public bool Clean()
    {
        var isMore = RemoveDueKeys();
        var budget = Removals;
        for (var table = 0; table < _counts.End && budget > 0; table++)
        {
            if (_counts[table].Keys > 0 && !_databases.Contains(table))
            {
                EmptyTable(table, ref budget);
            }
        }

        WriteExpiries();

        // The buffer may have given another key to the collection of a rotten head.
        _lost.AddRange(_healer.FindOrphans().FindAll(id => _written.BinarySearch(id) < 0));
        foreach (var id in _lost)
        {
            _writer.PutSealed(RemovedKey(id), default);
        }

        while (budget > 0 && _writer.TryGetFirstSystem(Layout.RemovedPrefix, out var removed))
        {
            _warmer.WarmRange(Tables.Items, removed[Layout.RemovedPrefix.Length..], budget);
            if (_writer.TryDeleteItems(removed[Layout.RemovedPrefix.Length..], ref budget))
            {
                _ = _writer.DeleteSystem(removed);
                _sizes.Forget(Layout.ReadId(removed[Layout.RemovedPrefix.Length..]));
            }
        }

        TimedIndex.AddCounts(_writer, _timedChanges);
        _timedChanges.AsSpan().Clear();
        _writer.WriteDatabases(_databases, _counts);
        _rotten.WriteDoubts(_writer);
        if (_healer.HasHealed || _rotten.HasNewItem)
        {
            _sizes.CountAnew();
        }

        _progress.End();
        return isMore || budget <= 0 || !Sizes.IsComplete || !Sizes.Prefixes.IsComplete;
    }

    private static byte[] RemovedKey(ulong id)
    {
        var name = new byte[Layout.RemovedKeyBytes];
        Layout.RemovedPrefix.CopyTo(name);
        BinaryPrimitives.WriteUInt64BigEndian(name.AsSpan(Layout.RemovedPrefix.Length), id);
        return name;
    }

    private void WriteKeys(WriteBuffer buffer, RangeFlush ranges)
    {
        var keys = buffer.OpenFlush();
        var warmed = 0;
        for (var done = 0; keys.MoveNext(); done++)
        {
            if (done == warmed)
            {
                warmed += _warmer.Warm(keys);
            }

            _progress.Step(bytes: keys.IsTombstone ? 0 : keys.Value.Length);
            var isThere = !keys.IsTombstone && (keys.Table == Tables.Replicated || _databases.Contains(keys.Table)) && !ranges.Deletes(keys);
            if (isThere && ValueHead.IsDue(keys.Value, _clockMs))
            {
                isThere = false;
                Expired++;
            }

            var stored = isThere ? keys.Value : default;
            _ = Replace(keys.Table, keys.Key, isThere && buffer.Compresses ? _compressor.OfKey(keys.Table, keys.Key, stored) : stored);
        }
    }

    private void DeleteRanges(RangeFlush ranges)
    {
        while (ranges.MoveNext())
        {
            _progress.Step();
            _ = Replace(ranges.Table, ranges.Key, default);
            if (_lost.Count >= LostIdsMax)
            {
                ListLost();
            }
        }
    }

    /// <summary>Lists the collections that lost a head for removal. One that has moved to another key lives on.</summary>
    private void ListLost()
    {
        _lost.Sort();
        foreach (var id in _lost)
        {
            if (_written.BinarySearch(id) < 0)
            {
                _writer.PutSealed(RemovedKey(id), default);
            }
        }

        _lost.Clear();
    }

    /// <summary>Stores a user key's value, or removes the key, and keeps everything that depends on it.</summary>
    /// <param name="stored">Empty: the key is gone.</param>
    /// <param name="isDue">True: the index of expiry says that the old value is due, and the caller has taken it out of the index.</param>
    /// <returns>False: the key is not due, and stays. Only the key's own head decides.</returns>
    private bool Replace(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, bool isDue = false)
    {
        if (IsFull(_oldExpiries) || IsFull(_newExpiries))
        {
            WriteExpiries();
        }

        var expireAt = stored.IsEmpty ? 0 : ValueHead.ExpireAt(stored);
        var id = stored.IsEmpty ? 0 : ValueHead.CollectionId(stored);
        var old = ReadOld(table, key);
        var existed = !old.IsEmpty;
        if (isDue && !(existed && ValueHead.IsDue(old, _clockMs)))
        {
            return false;
        }

        if (existed)
        {
            Count(table, default(KeyCounts) - KeyCounts.Of(old));
            var oldExpireAt = ValueHead.ExpireAt(old);
            if (ValueHead.CollectionId(old) is var oldId && oldId != 0 && oldId != id)
            {
                _lost.Add(oldId);
            }

            if (oldExpireAt == expireAt)
            {
                expireAt = 0;
            }
            else if (oldExpireAt != 0 && !isDue)
            {
                Defer(_oldExpiries, Tables.Expiry, ExpiryKeyOf(oldExpireAt, table, key));
            }
        }

        _sizes.Replace(table, key, old, stored);
        IndexItemTimes(table, key, old, stored);
        if (id != 0)
        {
            _written.Add(id);
        }

        if (expireAt != 0)
        {
            Defer(_newExpiries, Tables.Expiry, ExpiryKeyOf(expireAt, table, key));
        }

        if (!stored.IsEmpty)
        {
            _writer.PutStored(table, key, stored);
            Count(table, KeyCounts.Of(stored));
        }
        else if (existed)
        {
            _ = _writer.Delete(table, key);
        }

        return true;
    }

    /// <summary>Reads and verifies the value that a key has.</summary>
    /// <returns>Empty: there is no such key.</returns>
    private ReadOnlySpan<byte> ReadOld(int table, ReadOnlySpan<byte> key)
    {
        if (!_writer.TryGet(table, key, out var record))
        {
            return default;
        }

        var name = _writer.NameOf(table, key);
        if (ValueHead.Verify(name, record, _layouts) is not { } finding)
        {
            _writer.Before.VerifyOwner(table, key, record);
            return record[..^RecordChecksum.Bytes];
        }

        // A value that matches its checksum is not rotten, but of a form that this program does not know.
        return RecordChecksum.Matches(name, record) ? throw DamagedRecord.Of(_databases, table, key, finding) : _healer.Heal(table, key, record);
    }

    /// <param name="old">Empty: there was no key.</param>
    private void IndexItemTimes(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, ReadOnlySpan<byte> stored)
    {
        var (before, after) = (TimedIndex.CountOf(old), TimedIndex.CountOf(stored));
        if (before.Keys + after.Keys == 0)
        {
            return;
        }

        _timedChanges[table] += after - before;
        var (oldMs, newMs) = (TimedIndex.TimeOf(old), TimedIndex.TimeOf(stored));
        if (oldMs != 0 && oldMs != newMs)
        {
            Defer(_oldExpiries, Tables.Items, TimedIndex.NameEntry(oldMs, table, key));
        }

        if (newMs != 0 && oldMs != newMs)
        {
            Defer(_newExpiries, Tables.Items, TimedIndex.NameEntry(newMs, table, key));
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsFull(KeyList keys) => keys.IsFull && keys.Bytes >= BufferBytes / BufferBytesPerListByte;

    private void Defer(KeyList expiries, int table, ReadOnlySpan<byte> key)
    {
        expiries.Add(table, key);
        _progress.Defer(ExpiryWork);
    }

    private void Count(int table, KeyCounts change)
    {
        if (Tables.HasUserKeys(table))
        {
            _counts[table] += change;
        }
    }

    /// <summary>The old records go first: two times beyond the index's range have one record.</summary>
    private void WriteExpiries()
    {
        Visit(_oldExpiries, ExpiryWork * _oldExpiries.Count, (table, key) => _writer.Delete(table, key));
        Visit(_newExpiries, ExpiryWork * _newExpiries.Count, _writer.PutIndexed);
    }

    /// <summary>Goes through the keys in order, and clears the list.</summary>
    /// <param name="work">The progress that all of them make together.</param>
    private void Visit(KeyList keys, double work, Action<int, ReadOnlySpan<byte>> change)
    {
        keys.Sort();
        var warmed = 0;
        for (var i = 0; i < keys.Count; i++)
        {
            if (i == warmed)
            {
                warmed += _warmer.Warm(keys, i);
            }

            _progress.Step(work / keys.Count);
            change(keys.TableAt(i), keys.KeyAt(i));
        }

        keys.Clear();
    }

    /// <summary>It comes before the buffer's items, which may have the same names again.</summary>
    private void DeleteItemRanges(WriteBuffer buffer)
    {
        var (doomed, listed) = (new KeyList(), 0L);
        foreach (var tombstone in buffer.ItemRanges)
        {
            // A collection without a head loses all its items later, in steps.
            if (tombstone is not ItemTombstone range || _written.BinarySearch(range.CollectionId) < 0)
            {
                continue;
            }

            using var items = _writer.Before.OpenCursor(Tables.Items);
            for (var more = items.SeekAtOrAfter(range.Range.Start); more && items.Key.SequenceCompareTo(range.Range.End) < 0; more = items.MoveNext())
            {
                // Most ranges delete an item whatever its value, which may then be rotten.
                if (!range.IsSolidAt(items.Key) && !range.Deletes(items.Key, items.StoredHead))
                {
                    continue;
                }

                doomed.Add(Tables.Items, items.Key);
                listed++;
                if (range.Twins.Kind != 0)
                {
                    doomed.Add(Tables.Items, range.TwinOf(items.Key));
                }

                if (IsFull(doomed))
                {
                    Visit(doomed, listed, (_, name) => DeleteItem(name));
                    listed = 0;
                }
            }

            items.VerifyEnd(1);
        }

        Visit(doomed, listed, (_, name) => DeleteItem(name));
    }

    private void WriteItems(WriteBuffer buffer, in DeletedRanges ranges)
    {
        var items = new FlushItems(buffer, _written);
        var ahead = new FlushItems(buffer, _written);
        var warmed = 0;
        for (var done = 0; items.MoveNext(); done++)
        {
            if (done == warmed)
            {
                warmed += _warmer.Warm(ahead, items);
            }

            _progress.Step(bytes: items.Current.Key.Length + (items.Current.IsTombstone ? 0 : items.Current.Value.Length));
            var isNew = items.IsOfNewCollection || items.Current.IsFreshItem;
            if (!items.Current.IsTombstone && ranges.FindDeleting(Tables.Items, items.Current.Key, items.Current.Sequence, items.Current.Value) is null)
            {
                var kind = _sizes.ChangeItem(items.Current.Key, items.Current.Value, isDeleted: false, isNew);
                _writer.PutStored(Tables.Items, items.Current.Key, buffer.Compresses ? _compressor.OfItem(kind, items.Current.Value) : items.Current.Value);
            }
            else if (!isNew)
            {
                DeleteItem(items.Current.Key);
            }
        }
    }

    private void DeleteItem(ReadOnlySpan<byte> name)
    {
        _ = _sizes.ChangeItem(name, value: default, isDeleted: true, isNew: false);
        _ = _writer.Delete(Tables.Items, name);
    }

    /// <returns>True when there may be more.</returns>
    private bool RemoveDueKeys()
    {
        var due = new KeyList();
        bool isMore;
        while ((isMore = _writer.TryGetFirst(Tables.Expiry, default, out var first) && ExpiryKey.ExpireAt(first) <= _clockMs)
            && due.Count < DueKeysMax && !due.IsFull)
        {
            if (!ExpiryKey.IsWellFormed(first))
            {
                throw _rotten.OrderRebuild(DamagedRecord.OfExpiry(first));
            }

            due.Add(ExpiryKey.Table(first), ExpiryKey.UserKey(first));
            if (!_writer.Delete(Tables.Expiry, first))
            {
                throw DamagedRecord.Of($"no search leads to the record {KeyText.Show(first)} of the index of expiry");
            }
        }

        Visit(due, due.Count, (table, key) =>
        {
            if (!Replace(table, key, default, isDue: true))
            {
                throw _rotten.OrderRebuild(DamagedRecord.OfExpiry(ExpiryKeyOf(_clockMs, table, key)));
            }

            Expired++;
        });
        return isMore;
    }

    private void EmptyTable(int table, ref int budget)
    {
        _warmer.WarmRange(table, default, budget);
        while (budget > 0 && _writer.TryGetFirst(table, default, out var key))
        {
            _ = Replace(table, key, default);
            budget--;
        }
    }

    private ReadOnlySpan<byte> ExpiryKeyOf(long expireAtMs, int table, ReadOnlySpan<byte> key)
    {
        if (_expiryKey.Length < ExpiryKey.BytesOf(table, key))
        {
            _expiryKey = new byte[2 * ExpiryKey.BytesOf(table, key)];
        }

        return ExpiryKey.Write(_expiryKey, expireAtMs, table, key);
    }
}
