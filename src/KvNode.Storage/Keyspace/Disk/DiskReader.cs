using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>One consistent picture of what is on disk, from <see cref="DiskKeyspace.RentReader"/> until it is returned.</summary>
/// <remarks>One thread at a time, any thread. Spans point into the map and live until the reader is returned. Keep it
/// short: pages that a rented reader may see are not reused, so the file grows while it is out. Use after the return
/// throws as long as nobody else has rented the same object; it is not otherwise detected.</remarks>
/// <param name="transaction">A begun read transaction, which the reader takes over.</param>
/// <param name="environment">The transaction's.</param>
/// <param name="owner">Has an index of the records that were read lately; null: there is none.</param>
internal sealed class DiskReader(
    LmdbTransaction transaction, LmdbEnvironment environment, in DiskDatabases databases, ReadVerifier verifier, DiskKeyspace? owner = null)
{
    // More are open at one time only where a command reads thousands of collections together.
    private const int IdleCursorsMax = 64;

    private const long NoSnapshot = -1;

    private readonly LmdbTransaction _transaction = transaction;
    private readonly TreeReader _trees = new(environment.Map, transaction, DiskDatabases.TreeKeys, verifier.ReportPage);
    private readonly DiskDatabases _databases = databases;
    private readonly ReadVerifier _verifier = verifier;
    private readonly List<DiskCursor> _idleCursors = [];
    private readonly FurtherKeys _further = new();
    private ByTable<KeyCounts>? _counts;
    private bool _open = true;
    private int _cursorsOut;

    // A table that has no empty key in this picture, or -1. Each walk from the start of a table asks for that key.
    private int _lacksEmptyKey = -1;

    // The number of the transaction that committed the snapshot.
    private nuint _state;

    /// <summary>The pool's count of commits before the reader took its snapshot.</summary>
    internal long Commits { get; private set; }

    /// <summary>Null: there is none for this picture.</summary>
    public LeafIndex? Leaves { get; private set; }

    /// <inheritdoc cref="KeyspaceView.Cold"/>
    public ColdPages? Cold
    {
        get => _trees.Cold;
        set => _trees.Cold = value;
    }

    /// <inheritdoc cref="TreeReader.Borrowed"/>
    public BorrowedPages? Borrowed
    {
        get => _trees.Borrowed;
        set => _trees.Borrowed = value;
    }

    public MappedFile File => _trees.File;

    /// <summary>Others wait for the thread that reads, so a walk over many long names ends early. Each new picture is without it.</summary>
    public bool IsPrompt { get; set; }

    /// <summary>Set: the reader serves a flush, and asks here before it fails at a rotten neighbor.</summary>
    public RottenRecords? Rotten
    {
        get;
        set
        {
            field = value;
            _trees.MissUse = value is null ? GapUse.Lookup : GapUse.Change;
        }
    }

    /// <inheritdoc cref="MappedFile.HasColdPages"/>
    public bool HasColdPages => _trees.File.HasColdPages;

    /// <summary>The state record of this picture; one LMDB read per call.</summary>
    public DiskState State
    {
        get
        {
            EnsureOpen();
            if (!_databases.TryReadSystem(_transaction, Layout.StateKey, out var record) ||
                !Layout.TryReadState(record, out var state, out _))
            {
                throw Report("the state record is absent or damaged");
            }

            return state;
        }
    }

    /// <summary>The engine's own bytes in this picture; empty when there are none. Valid until the reader is
    /// returned.</summary>
    public ReadOnlySpan<byte> EngineState
    {
        get
        {
            EnsureOpen();
            return _databases.TryReadSystem(_transaction, Layout.EngineKey, out var bytes)
                ? bytes
                : throw Report("the record of the consensus engine is damaged");
        }
    }

    /// <summary>LMDB records of all tables, links and chunks of long keys included.</summary>
    public long Records => SumTables().Records;

    /// <summary>Bytes of the pages that keys, values and items take.</summary>
    public long LiveBytes => SumTables().LiveBytes;

    /// <inheritdoc cref="DiskStatistics.ValuePageBytes"/>
    public long ValuePageBytes => SumTables().ValuePageBytes;

    /// <summary>Whether the pages of values that have pages of their own are enough for a long one, or a long string was in chunks.</summary>
    public bool MayHoldLongValues =>
        ValuePageBytes >= StoreLimits.LongValueBytes
        || _transaction.TryGet(_databases.System, Layout.LongStringKey, out _);

    /// <summary>False: no value is compressed.</summary>
    public bool IsOfFourthLevel => _transaction.TryGet(_databases.System, Layout.LevelKey, out var level) && BinaryPrimitives.ReadUInt32BigEndian(level) >= Layout.FourthLevel;

    public bool HoldsExpiring => _transaction.Statistics(_databases[Tables.Expiry]).Entries > 0;

    /// <summary>The number of records of each table in this picture. The caller does not change it.</summary>
    public ByTable<KeyCounts> Counts => _counts ??= DatabasesRecord.ReadCounts(DatabasesBytes()) ?? throw DatabasesDamaged();

    /// <summary>Reads the table of each database in this picture.</summary>
    public DatabaseTables ReadDatabases() => DatabasesRecord.ReadTables(DatabasesBytes()) ?? throw DatabasesDamaged();

    /// <summary>Reads a record of <c>sys</c> without its checksum.</summary>
    /// <returns>False when it is absent or damaged.</returns>
    public bool TryGetSealed(scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> record) => _databases.TryReadSystem(_transaction, name, out record) && !record.IsEmpty;

    /// <summary>Records of one table of user keys, those that are due and not yet removed included.</summary>
    public KeyCounts CountKeys(int table) => Counts[table];

    /// <summary>Reads a value or an item, verifies it, and leaves its checksum out.</summary>
    /// <exception cref="DiskFormatException">It does not match its checksum.</exception>
    /// <param name="hash">As from <see cref="KeyHash.Of(int, ReadOnlySpan{byte})"/>.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryGetStored(int table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> stored) =>
        IsFound(FindStored(table, key, hash, out stored));

    /// <summary>The same, but a cold page is an answer and no exception.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Lookup FindStored(int table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> stored)
    {
        if (Tables.IsFurther(table))
        {
            return FindFurther(table, key, out stored);
        }

        if (FindUnverified(table, key, hash, out stored) is var lookup and not Lookup.Found)
        {
            return lookup;
        }

        _verifier.Verify(this, table, key, stored);
        if (MayBeShared(key, stored) && !TryVerifyOwner(table, key, stored))
        {
            return Lookup.Cold;
        }

        stored = stored[..^RecordChecksum.Bytes];
        return Lookup.Found;
    }

    /// <summary>As <see cref="Find"/>, by way of the <see cref="Leaves"/>. Not for a further table.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Lookup FindUnverified(int table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> record)
    {
        if (Leaves is { } leaves && leaves.TryGet(table, key, hash, out record))
        {
            return Lookup.Found;
        }

        var lookup = Find(table, key, out record);
        if (lookup == Lookup.Found)
        {
            Leaves?.Add(table, key, hash, record);
        }

        return lookup;
    }

    /// <summary>Verifies a value or an item of this picture.</summary>
    /// <exception cref="DiskFormatException">It does not match its checksum.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Verify(int table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        Need(record);
        _verifier.Verify(this, table, key, record);
        VerifyOwner(table, key, record);
        _trees.NoteVerified(record);
    }

    /// <summary>Verifies that a record is not the one that the same key has in another database. See <see cref="SharedRecords"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void VerifyOwner(int table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        if (MayBeShared(key, record))
        {
            VerifyNotShared(table, key, record);
        }
    }

    /// <inheritdoc cref="ReadVerifier.Forget"/>
    public void ForgetVerified() => _verifier.Forget();

    /// <summary>A caller that needs only the name of a long record need not read it again. See <see cref="TreeReader.WasVerified"/>.</summary>
    public bool WasVerified(ReadOnlySpan<byte> record) => _trees.WasVerified(record);

    /// <summary>As <see cref="Verify"/>, for a caller that can do without the value if it serves a flush.</summary>
    /// <returns>False: the value is rotten, and the flush may go on. See <see cref="RottenRecords.Pass"/>.</returns>
    public bool VerifyOrPass(int table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        Need(record);
        return VerifyCachedOrPass(table, key, record);
    }

    /// <summary>Reads a key of any length. The value is as on disk, checksum included.</summary>
    public bool TryGet(int table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value) => IsFound(Find(table, key, out value));

    /// <summary>The same, but a cold page is an answer and no exception.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Lookup Find(int table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        EnsureOpen();

        // One comparison for both ends: 0 wraps round to the largest number.
        return (uint)(key.Length - 1) < Layout.ShortKeyBytesMax && !Tables.IsFurther(table) ? _trees.Find(table, key, out value) : FindSpecial(table, key, out value);
    }

    /// <summary>Looks at some pages of each table, so that <see cref="HasColdPages"/> is true before a command meets one.</summary>
    public void SamplePages()
    {
        const int Samples = 8;
        for (var table = 0; table < Tables.Count && !HasColdPages; table++)
        {
            for (var i = 0; i < Samples; i++)
            {
                _trees.Sample(table);
            }
        }
    }

    /// <summary>A cursor over all keys of a table, not yet on any. Dispose it before the reader is returned.</summary>
    public DiskCursor OpenCursor(int table)
    {
        EnsureOpen();
        _cursorsOut++;
        for (var i = _idleCursors.Count - 1; i >= 0; i--)
        {
            var cursor = _idleCursors[i];
            if (cursor.Table == table)
            {
                _idleCursors.RemoveAt(i);
                cursor.Renew();
                return cursor;
            }
        }

        return new DiskCursor(this, table);
    }

    /// <summary>A cursor over the records of <c>sys</c>. Dispose it before the reader is returned.</summary>
    public LmdbCursor OpenSystemCursor() => _transaction.OpenCursor(_databases.System);

    /// <summary>LMDB's records and pages of one table.</summary>
    public LmdbStatistics StatisticsOf(int table) => _transaction.Statistics(_databases[table]);

    /// <summary>The links of long keys that cursors have followed. Only tests of cost read it.</summary>
    internal long LinksPassed { get; set; }

    /// <summary>Null: this reader trusts its gaps.</summary>
    internal LinkVerifier? Links => _trees.Gaps is null ? null : field ??= new LinkVerifier(this, _verifier);

    internal ItemOwners Owners => _verifier.Owners;

    /// <inheritdoc cref="ReadVerifier.UnsharedBytesMax"/>
    internal int UnsharedBytesMax => _verifier.UnsharedBytesMax;

    /// <summary>The store has <see cref="DoubtfulGaps"/>.</summary>
    internal bool HasDoubts => _verifier.Doubts is not null;

    internal bool HasTree(int table) => _trees.RootOf(table) != PageFile.NoPage;

    /// <summary>Until the scope ends, no miss and no seek verifies its neighbors. That is for a caller that may overlook a key, or that looks for damage itself.</summary>
    internal TreeReader.TrustScope TrustGaps() => new(_trees);

    /// <summary>Says that the store is damaged.</summary>
    /// <returns>The exception to throw.</returns>
    internal DiskFormatException Report(string finding, string? advice = null) => _verifier.Report(new DiskFormatException(finding, advice));

    /// <summary>The same, with advice for the operator.</summary>
    internal DiskFormatException ReportDamage(string finding)
    {
        _trees.WasInterrupted = true;
        return _verifier.Report(DamagedRecord.Of(finding));
    }

    /// <summary>Names a damaged record. The search for an item's key verifies no gap, because it could meet the same record there.
    /// It waits for cold pages, because a caller that only warms pages expects no <see cref="ColdPageException"/>.</summary>
    internal DiskFormatException Describe(int table, scoped ReadOnlySpan<byte> key)
    {
        using var trust = TrustGaps();
        var cold = Cold;
        var isPrompt = IsPrompt;
        Cold = null;
        IsPrompt = false;
        _trees.WasInterrupted = true;
        try
        {
            return _verifier.Describe(this, table, key);
        }
        finally
        {
            Cold = cold;
            IsPrompt = isPrompt;
        }
    }

    /// <summary>Verifies that a walk finds as many keys in a table as were stored. Only a key behind a link can leave a walk unnoticed.</summary>
    /// <exception cref="DiskFormatException">It does not.</exception>
    internal void VerifyCount(int table)
    {
        if (!Tables.HasUserKeys(table) || CountKeys(table).Keys == 0 || StatisticsOf(Tables.Buckets).Entries == 0)
        {
            return;
        }

        var keys = 0L;
        using var cursor = OpenCursor(table);
        for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
        {
            keys++;
        }

        if (keys != CountKeys(table).Keys)
        {
            throw ReportDamage($"table {table} has {keys} keys, and should have {CountKeys(table).Keys}");
        }
    }

    /// <inheritdoc cref="TryGet"/>
    internal bool TryGetEmptyKey(int table, out ReadOnlySpan<byte> value)
    {
        value = default;
        if (table == _lacksEmptyKey)
        {
            return false;
        }

        var isFound = TryGet(table, default, out value);
        if (!isFound && _trees.Gaps is not null)
        {
            _lacksEmptyKey = table;
        }

        return isFound;
    }

    /// <summary>Finds a record, and verifies neither it nor its neighbors. Of a long value, only the head is brought into memory.</summary>
    internal bool TryPeek(int table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> record)
    {
        using var trust = TrustGaps();
        using var cursor = OpenCursor(table);
        cursor.IsLazy = true;
        var isFound = cursor.SeekAtOrAfter(key) && cursor.KeyBeside(key).SequenceEqual(key);
        record = isFound ? cursor.Value : default;
        return isFound;
    }

    /// <summary>Throws if a damaged record may hide a key beside this one. A flush has nothing to fear there.</summary>
    internal void VerifyNotInDoubt(int tree, scoped ReadOnlySpan<byte> name)
    {
        if (Rotten is null && _verifier.Doubts?.FindHiding(this, tree, name) is { } damaged)
        {
            throw _verifier.Report(Describe(tree, damaged));
        }
    }

    /// <summary>Ends the caller's work as a cold page does, at any step, if the reader <see cref="IsPrompt"/>.</summary>
    internal void EndWalkIfPrompt()
    {
        if (IsPrompt)
        {
            _trees.ThrowCold();
        }
    }

    /// <summary>From now on the neighbors of each missing key are verified.</summary>
    internal void VerifyGaps() => _trees.Gaps = new GapVerifier(_trees, TryVerifyNeighbor);

    /// <returns>Null: this reader trusts its gaps.</returns>
    internal ChangeVerifier? VerifyChangesOf(int table) => _trees.Gaps is { } gaps ? new(_trees, gaps, table, verifiesHits: table == Tables.Items) : null;

    internal TreeCursor OpenTableCursor(int table, bool verifiesGaps = true) => new(_trees, table, verifiesGaps);

    internal void TakeBack(DiskCursor cursor)
    {
        _cursorsOut--;
        if (_idleCursors.Count == IdleCursorsMax)
        {
            _idleCursors.RemoveAt(0);
        }

        _idleCursors.Add(cursor);
    }

    /// <summary>Takes the newest snapshot, unless it still has that one. Pool only.</summary>
    /// <param name="commits">The pool's count of commits.</param>
    internal void Begin(long commits)
    {
        if (Commits != commits)
        {
            DropSnapshot();
            _transaction.Renew();
            _counts = null;
            _lacksEmptyKey = -1;
            (_state, Commits) = (_transaction.Number, commits);
        }

        _trees.Begin(_state);
        Leaves = owner?.LeavesOf(_state);
        IsPrompt = false;
        _open = true;
    }

    /// <summary>Ends the use, and keeps the snapshot. Pool only.</summary>
    internal void End()
    {
        EnsureOpen();

        // A cold page can end a command between any two steps, also before its cursor has an owner.
        if (_cursorsOut != 0 && !_trees.WasInterrupted)
        {
            ThrowCursorsOut();
        }

        _cursorsOut = 0;
        _open = false;
        Leaves = null;
    }

    /// <summary>Lets LMDB use the snapshot's pages again. Pool only, and only for a reader that is not rented.</summary>
    internal void DropSnapshot()
    {
        if (Commits != NoSnapshot)
        {
            EndPageReads();
            _transaction.Reset();
            Commits = NoSnapshot;
        }
    }

    /// <summary>Frees the slot. Pool only, and only for a reader that is not rented.</summary>
    internal void Destroy()
    {
        _open = false;
        EndPageReads();
        _transaction.Dispose();
    }

    /// <summary>LMDB frees a reader's slot by a plain store. This orders all reads of pages before it, because the next flush may then overwrite them.</summary>
    private static void EndPageReads() => Volatile.WriteBarrier();

    private bool TryVerifyNeighbor(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        if (!Tables.HasWholeNames(table))
        {
            return true;
        }

        try
        {
            if (Layout.IsLink(key) && record.Length == Layout.BucketIdBytes)
            {
                Links!.VerifyLink(table, key, Layout.ReadId(record), StoreLimits.LongValueBytes);
            }
            else
            {
                _ = VerifyCachedOrPass(table, key, record);
            }

            VerifyNotInDoubt(table, key);
            return true;
        }
        catch (ColdPageException)
        {
            return false;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool MayBeShared(scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record) => record.Length > UnsharedBytesMax || key.Length > Layout.ShortKeyBytesMax;

    /// <returns>False: a page is cold, and the reader must not wait.</returns>
    private bool TryVerifyOwner(int table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        try
        {
            VerifyNotShared(table, key, record);
            _trees.NoteVerified(record);
            return true;
        }
        catch (ColdPageException)
        {
            return false;
        }
    }

    private void VerifyNotShared(int table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        var isInDoubt = key.Length > Layout.ShortKeyBytesMax || !_verifier.TrustsBranches || (File.MayHaveOwnPages(record) && !WasVerified(record));
        if (isInDoubt && table < Tables.KeyTables && SharedRecords.HasOtherOwner(this, table, key, record, tablesEnd: Tables.KeyTables))
        {
            throw ReportDamage($"two databases lead to the same value of key {KeyText.Show(key)}");
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool VerifyCachedOrPass(int table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        if (_verifier.IsSound(this, table, key, record))
        {
            VerifyOwner(table, key, record);
            _trees.NoteVerified(record);
            return true;
        }

        if (Rotten is null)
        {
            throw _verifier.Report(Describe(table, key));
        }

        Rotten.Pass(this, table, key, record);
        return false;
    }

    /// <summary>Reads the cold pages of a long record together.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal void Need(ReadOnlySpan<byte> record)
    {
        if (record.Length > TreeCursor.HeadBytes && !_trees.TryNeed(record))
        {
            _trees.ThrowCold();
        }
    }

    /// <summary>Three figures for the price of one.</summary>
    internal (long Records, long LiveBytes, long ValuePageBytes) SumTables()
    {
        EnsureOpen();
        var (records, liveBytes, valuePageBytes) = (0L, 0L, 0L);
        for (var table = 0; table < Tables.Count; table++)
        {
            var statistics = _transaction.Statistics(_databases[table]);
            records += (long)statistics.Entries;
            liveBytes += statistics.Bytes;
            valuePageBytes += (long)statistics.OverflowPages * statistics.PageSize;
        }

        return (records, liveBytes, valuePageBytes);
    }

    private ReadOnlySpan<byte> DatabasesBytes()
    {
        EnsureOpen();
        return _databases.TryReadSystem(_transaction, Layout.DatabasesKey, out var record)
            ? record
            : throw DatabasesDamaged();
    }

    private DiskFormatException DatabasesDamaged() => Report("the record of the databases is absent or damaged");

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsFound(Lookup lookup)
    {
        if (lookup == Lookup.Cold)
        {
            _trees.ThrowCold();
        }

        return lookup == Lookup.Found;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private Lookup FindFurther(int table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> stored)
    {
        var name = _further.NameOf(table, key);
        return FindStored(Tables.Items, name, KeyHash.Of(Tables.Items, name), out stored);
    }

    private Lookup FindSpecial(int table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        if (Tables.IsFurther(table))
        {
            return Find(Tables.Items, _further.NameOf(table, key), out value);
        }

        if (key.IsEmpty)
        {
            return _trees.Find(Tables.SystemRecords, Tables.EmptyKeyNames[table], out value);
        }

        var lookup = _trees.Find(table, Layout.FirstPhysical(key), out value);
        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        for (var rest = key[Layout.LinkBytes..]; lookup == Lookup.Found; rest = rest[Layout.ChunkBytes..])
        {
            if (value.Length != Layout.BucketIdBytes)
            {
                throw ReportDamage($"a link of key {KeyText.Show(key)} has no bucket id");
            }

            var target = Layout.BucketPhysical(physical, Layout.ReadId(value), rest);
            lookup = _trees.Find(Tables.Buckets, target, out value);
            if (!Layout.IsLink(target))
            {
                break;
            }
        }

        return lookup == Lookup.Absent && Links is not null ? VerifyLongMiss(table, key) : lookup;
    }

    private Lookup VerifyLongMiss(int table, scoped ReadOnlySpan<byte> key)
    {
        try
        {
            // A seek verifies the link that it follows, and the gap in which it ends.
            using var cursor = OpenCursor(table);
            cursor.IsLazy = true;
            _ = cursor.SeekAtOrAfter(key);
            return Lookup.Absent;
        }
        catch (ColdPageException)
        {
            return Lookup.Cold;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void EnsureOpen()
    {
        if (!_open)
        {
            ThrowReturned();
        }
    }

    [DoesNotReturn]
    private static void ThrowReturned() => throw new InvalidOperationException("this disk reader has been returned");

    [DoesNotReturn]
    private void ThrowCursorsOut() =>
        throw new InvalidOperationException($"{_cursorsOut} cursors of this disk reader are not disposed");
}
