using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Walks a range of the keys of one database, as they were when the walk was opened. One thread at a time; dispose
/// before the view.</summary>
public sealed class KeyCursor : IDisposable
{
    private readonly KeyspaceView _view;
    private readonly MergedCursor _records;
    private readonly long _clockMs;

    internal KeyCursor(KeyspaceView view, MergedCursor records, long clockMs)
    {
        _view = view;
        _records = records;
        _clockMs = clockMs;
    }

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Key => _records.Key;

    public KeyInfo Info => ValueHead.Info(_records.StoredHead);

    /// <summary>Empty for other kinds than strings. Valid until the next call on this cursor.</summary>
    public StringValue Value => StringValue.Of(_view.Layers, _records.Stored);

    /// <summary>See <see cref="Collection.Order"/>.</summary>
    public bool HasOrder => ValueHead.HasOrder(_records.StoredHead);

    internal MergedCursor Records => _records;

    /// <summary>Goes to the next key in the walk's direction; false at the end. The first call goes to the first.</summary>
    public bool MoveNext()
    {
        while (_records.MoveNext())
        {
            if (_view.Exists(_records.StoredHead, _clockMs))
            {
                _view.KeysWalked++;
                _view.Meter.Visit(Key.Length);
                return true;
            }
        }

        return false;
    }

    /// <summary>Goes to the next key, deleted and expired ones included: <see cref="IsLive"/> tells. The first walk may meet millions of them
    /// in a row, so a walk that must end soon counts its steps.</summary>
    /// <remarks>A write command does not see them, see <see cref="WriteView.IsWriting"/>.</remarks>
    public bool Step()
    {
        if (_view.Layers.IsWriting)
        {
            return MoveNext();
        }

        var isKnown = _records.TryStepInRun() || _records.Step();
        _view.KeysWalked += isKnown ? 1 : 0;
        _view.Meter.Visit(0);
        return isKnown;
    }

    /// <summary>The key exists.</summary>
    public bool IsLive => !_records.IsTombstone && _view.Exists(_records.StoredHead, _clockMs);

    public void Dispose() => _records.Dispose();
}

/// <summary>One consistent, ordered picture of the databases. All calls speak of the selected one.</summary>
/// <remarks>Spans handed out live until the view is disposed (read views) or the batch ends (the write view). One thread at a
/// time. A key is absent from the moment it expires by the state's clock: here, and nowhere else, that is decided.</remarks>
public abstract class KeyspaceView
{
    /// <summary>Most keys that may be expected at one time.</summary>
    public const int ExpectedKeysMax = 32;

    /// <summary>The number of a database that no client can select. It holds what all nodes share and that is no user key: scripts.
    /// Its keys are not counted.</summary>
    public const int SystemDatabase = DatabaseCode.System;

    /// <summary>The number of the database in which another state of this one can be made. No client sees it. See
    /// <see cref="DatabaseWrites.TakeAside"/>.</summary>
    public static int AsideOf(int database) => database + DatabaseCode.FirstAside;

    private const int CachedKeysMax = 4096;
    private const int ExpectedMemberBytesMax = 200;

    private readonly ulong[] _expected = new ulong[ExpectedKeysMax];
    private int _expectedCount;
    private bool _expectsReads;
    private ulong _lastExpectedKey;

    // A bit for each expected hash that is of an item.
    private uint _expectedItems;
    private int _database;
    private byte[] _itemName = new byte[256];

    private protected KeyspaceView(ValueLayouts layouts) => Layouts = layouts;

    /// <summary>The types of value that the store may hold.</summary>
    public ValueLayouts Layouts { get; }

    /// <summary>Counts the work of the commands on this view. A walk keeps the meter with which it was opened.</summary>
    public WorkMeter Meter { get; set; } = new();

    internal LayerStack Layers { get; } = new();

    /// <summary>During a <see cref="WriteView.Fill"/>, a lookup in a collection with this or a later id would find nothing, so it is left out.</summary>
    internal ulong FirstFilledId { get; set; } = ulong.MaxValue;

    /// <summary>For the command that looks up many items in one head.</summary>
    internal InlineIndex InlineIndex => field ??= new InlineIndex();

    /// <summary>A disposed cursor over inline items, for the next such walk; null when there is none.</summary>
    internal ItemCursor? SpareCursor { get; set; }

    /// <summary>The id of the last collection in which a member was looked up since <see cref="FetchExpected"/>, or 0. It is a hint.</summary>
    internal ulong SearchedCollection { get; set; }

    internal abstract StoreNotes Notes { get; }

    /// <summary>The state's own clock: milliseconds since 1970.</summary>
    public long ClockMs { get; private protected set; }

    /// <summary>Translates the absolute times that enter or leave the store.</summary>
    public ClockOffset ClockOffset { get; private protected set; }

    /// <summary>The state's clock as wall time.</summary>
    public long WallMs => ClockOffset.ToWall(ClockMs);

    /// <summary>Write commands applied since the cluster began. For the writer it is the number of the present one.</summary>
    public long Revision { get; private protected set; }

    /// <summary>Null: the state has none.</summary>
    public PinnedRecord? Pinned { get; private protected set; }

    /// <summary>The database that calls speak of: a client's, one aside, or <see cref="SystemDatabase"/>; at first 0.</summary>
    public int Database
    {
        get => _database;
        set
        {
            _database = value;
            Table = TableOf(value);
        }
    }

    /// <summary>A walk that has passed more deleted items throws <see cref="LongWalkException"/>. It is for a thread that others wait for.
    /// An estimate counts no more items one by one. Each new view is without this limit.</summary>
    public int DeletedItemsMax
    {
        get => Layers.DeletedItemsMax;
        set => (Layers.DeletedItemsMax, Layers.Disk.IsPrompt) = (value, value < int.MaxValue);
    }

    /// <summary>The estimates that follow are of commands that run in one step. Only the first of them that asks for ranks in a collection pays for
    /// counting its items. It is never for the write view.</summary>
    public bool IsEstimatingStep
    {
        get => Layers.IsEstimatingStep;
        set => Layers.IsEstimatingStep = value;
    }

    /// <summary>Set: the view does not wait for the disk. A read that needs a cold page notes it here and throws <see cref="ColdPageException"/>.
    /// It is for a thread that others wait for, and never for the write view. Each new view is without it.</summary>
    public ColdPages? Cold
    {
        get => Layers.Disk.Cold;
        set => Layers.Disk.Cold = value;
    }

    /// <summary>The store has cold pages, and a lookup would wait for them. Nodes differ in this.</summary>
    public bool MayWaitForDisk => Layers.Disk is { Cold: null, HasColdPages: true };

    /// <summary>Others wait for the view's thread, which has set <see cref="DeletedItemsMax"/>. A walk over megabytes of long names then throws too.</summary>
    public bool IsPrompt => Layers.Disk.IsPrompt;

    /// <summary>Keys that all walks of the view have met so far: a measure of work. For a write command it is the same on all nodes.</summary>
    public long KeysWalked { get; internal set; }

    /// <summary>The earliest time of expiry among the keys and their members that were found or counted since the view was opened; long.MaxValue = none expires.
    /// Once the cluster's time is past it, an answer made from the view may be old.</summary>
    public long EarliestExpiryMs { get; private protected set; } = long.MaxValue;

    /// <summary>Number of keys; exact.</summary>
    public long Count => Counts.Keys;

    /// <summary>Number of keys, and how many of them expire; exact.</summary>
    public KeyCounts Counts
    {
        get
        {
            var counts = Notes.Counter.Count(Layers, Table, ClockMs);
            if (counts.Expiring > 0 && Layers.IsPublished)
            {
                EarliestExpiryMs = Math.Min(EarliestExpiryMs, FindNextExpiryMs());
            }

            return counts;
        }
    }

    /// <summary>Number of keys with <see cref="ItemTimes"/>, and how many of them expire only because all their members do; exact.</summary>
    public KeyCounts TimedCounts => Notes.HoldsItemTimes ? Notes.TimedCounter.Count(Layers, Table, ClockMs) : default;

    /// <summary>Any write may look up the key that it replaces: for the count of live bytes, or for the watcher.</summary>
    public bool ReadsReplacedKeys => Layers.Top.Sizes is not null || Notes.IsWatcherReading;

    /// <summary>The same for one key of the selected database. A string outside all limits needs no lookup.</summary>
    public bool ReadsReplacedKey(ReadOnlySpan<byte> key) => (Layers.Top.Sizes is { } sizes && sizes.Covers(sizes.Map.Find(Table, key))) || Notes.IsWatcherReading;

    /// <summary>The table of the selected database.</summary>
    internal int Table { get; private set; }

    internal DatabaseTables DatabaseTables { get; private set; } = DatabaseTables.First;

    /// <summary>The store has so many keys that lookups miss the processor's caches: <see cref="Expect"/> is worth some work.</summary>
    public bool IsBeyondCaches => Layers.Top.Keys + (Layers.Flushing?.Keys ?? 0) > CachedKeysMax || Layers.Disk.Leaves is { IsLarge: true };

    /// <summary>The last commands have looked up members of a large collection, so <see cref="ExpectMember"/> is worth a call.</summary>
    public bool ExpectsMembers => SearchedCollection != 0;

    /// <summary>The failure is damage in the store, and the view's user may go on after it. A reader always may, because it changes nothing.</summary>
    public virtual bool Survives(Exception failure) => StoreDamage.Explains(failure);

    /// <summary>Begins to fetch a key from memory that a following command will use. Say so of some keys, call
    /// <see cref="FetchExpected"/>, then run the commands: their cache misses overlap. Changes no result.</summary>
    /// <param name="isRead">False: the command will most likely replace the key without a look at the disk.</param>
    public void Expect(ReadOnlySpan<byte> key, bool isRead = true)
    {
        var hash = KeyHash.Of(Table, key);
        _expected[_expectedCount++] = hash;
        Layers.Top.Index.PrefetchSlot(hash);

        // The count of live bytes looks up every key. A watcher looks up only some, which is not worth a fetch for all.
        if (isRead || Layers.Top.Sizes is not null)
        {
            _expectsReads = true;
            Layers.Disk.Leaves?.PrefetchSlots(hash);
        }
    }

    /// <summary>Follows <see cref="Expect"/>. If that has named the same key as before, this member is fetched in its place.</summary>
    public void ExpectMember(ReadOnlySpan<byte> member)
    {
        ref var hash = ref _expected[_expectedCount - 1];
        if (hash != _lastExpectedKey || member.Length > ExpectedMemberBytesMax)
        {
            _lastExpectedKey = hash;
            return;
        }

        hash = KeyHash.Of(Tables.Items, NameItem(SearchedCollection, Collection.Member, member));
        _expectedItems |= 1U << (_expectedCount - 1);
        Layers.Top.Index.PrefetchSlot(hash);
        Layers.Disk.Leaves?.PrefetchSlots(hash);
    }

    public void FetchExpected()
    {
        var hashes = _expected.AsSpan(0, _expectedCount);
        Span<nint> keys = stackalloc nint[ExpectedKeysMax];
        var (index, leaves) = (Layers.Top.Index, _expectsReads ? Layers.Disk.Leaves : null);
        (_expectedCount, _expectsReads) = (0, false);
        for (var i = 0; i < hashes.Length; i++)
        {
            if ((keys[i] = index.PrefetchKey(hashes[i])) == 0)
            {
                leaves?.PrefetchRecord((_expectedItems & (1U << i)) == 0 ? Table : Tables.Items, hashes[i]);
            }
        }

        _expectedItems = 0;
        SearchedCollection = 0;
        foreach (var key in keys[..hashes.Length])
        {
            BufferIndex.PrefetchValue(key);
        }
    }

    /// <summary>No later flush removes a key that is alive at this time. <see cref="long.MaxValue"/> ends that. It is no part of the state.</summary>
    public void KeepTime(long timeMs) => Notes.KeptTimeMs = timeMs;

    /// <summary>Notes in <see cref="Cold"/> the next page that a lookup of the key lacks. Of a collection it notes the pages at the ends too, where
    /// pops, ranges and all reads of a small one begin. It throws nothing for a cold page.</summary>
    /// <returns>The id of a collection that may have items on disk, for <see cref="WarmMember"/>; else 0.</returns>
    /// <param name="chunked">The key's string if it may have chunks on disk, for <see cref="StringValue.Warm"/>; else empty.</param>
    /// <param name="withEnds">False: the caller names the items that the command reads.</param>
    public ulong Warm(ReadOnlySpan<byte> key, out StringValue chunked, bool withEnds = true)
    {
        chunked = default;
        if (!Layers.TryWarmKey(Table, key, out var stored) || ValueHead.CollectionId(stored) is not (not 0 and var id) || !Layers.MayBeOnDisk(id))
        {
            return 0;
        }

        if (ValueHead.IsInChunks(stored))
        {
            chunked = StringValue.Of(Layers, stored);
            return 0;
        }

        // Times, an order, sizes and watchers need other items, whatever the command is.
        var needsEnds = withEnds || ReadsReplacedKeys || ValueHead.HasItemTimes(stored) || ValueHead.HasOrder(stored);
        if (needsEnds && id != Layers.WarmCollection)
        {
            WarmEnds(id, Layouts[ValueHead.Kind(stored)]);
        }

        return id;
    }

    /// <summary>The same for the key's own record alone. The meter counts a lookup.</summary>
    /// <returns>True when a lookup of the key lacks no page.</returns>
    public bool WarmHead(ReadOnlySpan<byte> key)
    {
        Meter.Lookup(key.Length);
        var lacked = Cold?.Bytes;
        return key.Length <= StoreLimits.KeyBytesMax && (Layers.TryWarmKey(Table, key, out _) || lacked == Cold?.Bytes);
    }

    /// <summary>The same for a field or a member. The meter does not count it.</summary>
    public void WarmMember(ulong id, ReadOnlySpan<byte> member) => _ = WarmItem(id, Collection.Member, member);

    /// <summary>Of a long name only the beginning is warmed.</summary>
    internal bool WarmItem(ulong id, byte kind, scoped ReadOnlySpan<byte> name) =>
        Layers.WarmItem(NameItem(id, kind, name[..Math.Min(name.Length, StoreLimits.KeyBytesMax)]));

    /// <summary>Finds keys of all databases that still store members which have expired. The next such time counts for <see cref="EarliestExpiryMs"/>.</summary>
    /// <param name="from">The <see cref="DueItems.Next"/> of an earlier call, or null.</param>
    public DueItems FindExpiredItems(byte[]? from, int most)
    {
        var due = Notes.HoldsItemTimes ? DueItems.Find(this, from, ClockMs, most) : new DueItems([], Next: null, long.MaxValue);
        EarliestExpiryMs = due.Next is null ? Math.Min(EarliestExpiryMs, due.NextMs) : EarliestExpiryMs;
        return due;
    }

    /// <summary>Lets <see cref="EarliestExpiryMs"/> speak only of the keys that are found from now on.</summary>
    public void ResetEarliestExpiry() => EarliestExpiryMs = long.MaxValue;

    public bool TryGetInfo(ReadOnlySpan<byte> key, out KeyInfo info)
    {
        var found = TryGetStored(key, out var stored);
        info = found ? ValueHead.Info(stored) : default;
        return found;
    }

    /// <summary>A number that changes when the key is written, and when one of its members expires; 0 for an absent key. It is the key's revision
    /// while no member is due.</summary>
    public long VersionOf(ReadOnlySpan<byte> key)
    {
        const ulong Odd = 0x9E37_79B9_7F4A_7C15;
        if (!TryGetStored(key, out var stored))
        {
            return 0;
        }

        var dueMs = HasDueItems(stored) ? FindItemTime(stored, isAfter: false) : 0;
        return ValueHead.Revision(stored) ^ unchecked((long)((ulong)dueMs * Odd));
    }

    /// <summary>Reads a key. The value is empty when it is not a string. The caller charges the meter for the bytes that it reads.</summary>
    public bool TryGet(ReadOnlySpan<byte> key, out StringValue value, out ValueKind kind)
    {
        if (!TryGetStored(key, out var stored))
        {
            value = default;
            kind = default;
            return false;
        }

        kind = ValueHead.Kind(stored);
        value = StringValue.Of(Layers, stored);
        return true;
    }

    /// <summary>The same with the key's <see cref="KeyInfo"/>. The meter counts a second lookup for it, as the frozen cluster levels demand.</summary>
    public bool TryGetWithInfo(ReadOnlySpan<byte> key, out StringValue value, out KeyInfo info)
    {
        if (!TryGetStored(key, out var stored))
        {
            value = default;
            info = default;
            return false;
        }

        value = StringValue.Of(Layers, stored);
        Meter.Lookup(key.Length);
        info = ValueHead.Info(stored);
        return true;
    }

    /// <summary>Reads a string of the <see cref="SystemDatabase"/>. These are never in chunks.</summary>
    public bool TryGetRecord(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> record)
    {
        Invariant.Check(Database == SystemDatabase, "only the system database has records");
        var isFound = TryGet(key, out var value, out _);
        record = value.Join();
        Meter.Read(record.Length);
        return isFound;
    }

    public bool Exists(ReadOnlySpan<byte> key) => TryGetStored(key, out _);

    /// <summary>The <see cref="Collection.Metadata"/> of a key; empty for a string, and when there is no such key.</summary>
    public ReadOnlySpan<byte> MetadataOf(ReadOnlySpan<byte> key) =>
        TryGetStored(key, out var stored) && ValueHead.Kind(stored) != ValueKind.String ? ValueHead.Metadata(stored, Layouts[ValueHead.Kind(stored)]) : default;

    /// <summary>The number of items that the store keeps for a key, of all kinds. A string has none.</summary>
    public long CountItems(ReadOnlySpan<byte> key) => ItemsOf(key).Count;

    /// <summary>The length of the names and values of a key's first items, and how many these were.</summary>
    /// <param name="most">So many items at most.</param>
    public (long Items, long Bytes) SampleItems(ReadOnlySpan<byte> key, long most)
    {
        var (taken, bytes) = (0L, 0L);
        using var items = ItemsOf(key).Scan();
        for (; taken < most && items.MoveNext(); taken++)
        {
            bytes += items.Name.Length + items.ValueLength;
        }

        return (taken, bytes);
    }

    /// <summary>The items of a collection. Only the code of its type knows what they mean.</summary>
    public ItemsOfKey ItemsOf(ReadOnlySpan<byte> key) => new(this, TryGetStored(key, out var stored) ? stored : default);

    /// <summary>Opens a walk. The bounds are copied.</summary>
    public KeyCursor Scan(KeyRange range = default) => Scan(range, ClockMs);

    /// <summary>The same by another clock: see <see cref="ImportClock"/>.</summary>
    internal KeyCursor Scan(KeyRange range, long clockMs) => new(this, Layers.ScanKeys(Table, range, clockMs), clockMs);

    /// <summary>Draws a key, each with the same chance. Nodes draw different ones, so no write may ask.</summary>
    /// <returns>False when there is no key, or none that is quickly found among deleted ones.</returns>
    public bool TryDrawKey(Random random, out byte[] key)
    {
        var drawn = Notes.KeyDraw.Draw(Layers, Table, ClockMs, random);
        key = drawn ?? [];

        // The look-up notes when the key expires.
        return drawn is not null && Exists(key);
    }

    /// <summary>The first 16 databases, and the further ones that have keys, in order. It is the same on all nodes, and the meter does not count it.</summary>
    /// <param name="isAside">The keys of the databases aside of them decide.</param>
    public List<int> ListDatabases(bool isAside = false) =>
        DatabaseTables.List(isAside).FindAll(database => database < StoreLimits.Databases || HasKeys(isAside ? AsideOf(database) : database));

    /// <summary>A damaged record counts as a key.</summary>
    internal bool HasKeys(int database)
    {
        try
        {
            using var keys = Layers.ScanKeys(DatabaseTables[database], default, ClockMs);
            return keys.MoveNext();
        }
        catch (IOException e) when (Survives(e))
        {
            return true;
        }
    }

    private protected int TableOf(int database) => DatabaseTables[database] is not Tables.Empty and var table ? table : TableOfUnused(database);

    private protected virtual int TableOfUnused(int database) => Tables.Empty;

    /// <summary>Warms the start of each kind of item, and the end of the last.</summary>
    private void WarmEnds(ulong id, ValueLayout layout)
    {
        var isCold = false;
        foreach (var kind in layout.ItemKinds)
        {
            isCold |= Layers.Disk.Find(Tables.Items, NameItem(id, (byte)kind, default), out _) == Lookup.Cold;
        }

        isCold |= Layers.Disk.Find(Tables.Items, NameItem(id, (byte)sbyte.MaxValue, default), out _) == Lookup.Cold;
        Layers.WarmCollection = isCold ? 0 : id;
    }

    /// <summary>No key or member that is still there, in any database, expires earlier. A write buffer knows only its earliest time of expiry: once that is
    /// past, this is the next millisecond.</summary>
    private protected long FindNextExpiryMs()
    {
        try
        {
            var inBuffers = Math.Min(Layers.Top.Expiries.EarliestMs, Layers.Flushing?.Expiries.EarliestMs ?? long.MaxValue);
            if (Notes.HoldsItemTimes)
            {
                // The index too knows only the earliest time of each key.
                using var timed = TimedIndex.Scan(Layers);
                inBuffers = timed.MoveNext() ? Math.Min(inBuffers, ExpiryKey.ExpireAt(timed.Key[Collection.PrefixBytes..])) : inBuffers;
            }

            if (inBuffers <= ClockMs + 1)
            {
                return ClockMs + 1;
            }

            using var expiring = Layers.Disk.OpenCursor(Tables.Expiry);
            return expiring.SeekAtOrAfter(ExpiryKey.StartOf(ClockMs + 1)) ? Math.Min(inBuffers, ExpiryKey.ExpireAt(expiring.Key)) : inBuffers;
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            // Any key may be about to expire. Reads then move the clock first, and the heads decide.
            return ClockMs + 1;
        }
    }

    /// <summary>Null for a table that waits for a database: nobody sees its keys.</summary>
    internal int? DatabaseOf(int table) => DatabaseTables.OwnerOf(table) is >= 0 and < StoreLimits.DatabasesMax and var database ? database : null;

    /// <summary>Gives the databases their tables, and selects one.</summary>
    private protected void SetTables(DatabaseTables tables, int database)
    {
        DatabaseTables = tables;
        Database = database;
    }

    /// <summary>The key of an item in the table of items: id 8, kind 1, member. Valid until the next call.</summary>
    internal ReadOnlySpan<byte> NameItem(ulong collectionId, byte kind, scoped ReadOnlySpan<byte> member)
    {
        var length = Collection.PrefixBytes + member.Length;
        if (length > _itemName.Length)
        {
            if (length > StoreLimits.LongValueBytes)
            {
                // The view lives long, and would keep the memory.
                return Collection.NameItem(GC.AllocateUninitializedArray<byte>(length), collectionId, kind, member);
            }

            _itemName = new byte[Math.Max(length, 2 * _itemName.Length)];
        }

        return Collection.NameItem(_itemName, collectionId, kind, member);
    }

    /// <summary>A key's value as stored, if it is there and not due.</summary>
    internal bool TryGetStored(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> stored)
    {
        Meter.Lookup(key.Length);
        return Layers.TryGetKey(Table, key, out stored) && Exists(stored, ClockMs);
    }

    /// <summary>False for a key that has expired by this time.</summary>
    internal bool Exists(ReadOnlySpan<byte> stored, long clockMs)
    {
        var expireAtMs = ValueHead.ExpireAt(stored);
        if (expireAtMs != 0)
        {
            if (expireAtMs <= clockMs)
            {
                return false;
            }

            EarliestExpiryMs = Math.Min(EarliestExpiryMs, expireAtMs);
        }

        if (ValueHead.HasItemTimes(stored))
        {
            NoteItemTimes(stored);
        }

        return true;
    }

    internal bool HasDueItems(ReadOnlySpan<byte> stored) => ValueHead.HasItemTimes(stored) && ValueHead.Times(stored).HasDue(ClockMs);

    /// <summary>The earliest time of a member after the clock, or the latest one that is not; 0: there is none. The meter does not count it.</summary>
    private long FindItemTime(ReadOnlySpan<byte> stored, bool isAfter)
    {
        if (ValueHead.IsInline(stored))
        {
            return new InlineItems(Layouts[ItemTimes.Tag], stored).Times.FindBeside(ClockMs, isAfter);
        }

        const int NameBytes = Collection.PrefixBytes + sizeof(long);
        var id = ValueHead.CollectionId(stored);
        Span<byte> time = stackalloc byte[sizeof(long)];
        var start = Collection.NameItem(stackalloc byte[NameBytes], id, ItemTimes.CountByTime, ItemTimes.WriteNumber(time, isAfter ? ClockMs + 1 : 0));
        var end = Collection.NameItem(stackalloc byte[NameBytes], id, ItemTimes.CountByTime, ItemTimes.WriteNumber(time, isAfter ? long.MaxValue : ClockMs + 1));
        using var times = Layers.ScanItems(id, new KeyRange { Start = start, End = end, HasEnd = true, Descending = !isAfter });
        return times.MoveNext() ? ItemTimes.ReadNumber(times.Key[Collection.PrefixBytes..]) : 0;
    }

    private void NoteItemTimes(ReadOnlySpan<byte> stored)
    {
        var nextMs = HasDueItems(stored) ? FindItemTime(stored, isAfter: true) : ValueHead.Times(stored).FirstMs;
        EarliestExpiryMs = nextMs == 0 ? EarliestExpiryMs : Math.Min(EarliestExpiryMs, nextMs);
    }
}
