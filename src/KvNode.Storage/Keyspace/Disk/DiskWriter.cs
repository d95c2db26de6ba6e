using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;
using LightningDB;

namespace KvNode.Storage;

/// <summary>The one write transaction. Everything in it becomes durable and visible together, at <see cref="Commit"/>.</summary>
/// <remarks>
/// <para>Begun, used and ended on one thread, always the same dedicated one: LMDB's writer mutex belongs to the thread.
/// One transaction at a time. Keys in ascending order are fast, any order is right. Changed pages go to the disk in small steps, so a page that
/// changes again later is written again.</para>
/// <para>Every method may throw <see cref="MapFullException"/> (abort, <see cref="DiskKeyspace.GrowMap"/>, do it all
/// again), <see cref="PageFullException"/> (abort, do it all again), <see cref="DiskFullException"/> (abort; do it all again later), or another <see cref="LmdbException"/> or
/// <see cref="Native.SyncFailedException"/> (stop the node). After any of them only <see cref="Abort"/> or
/// <see cref="Dispose"/> may follow, and nothing of the transaction is kept.</para>
/// </remarks>
internal sealed partial class DiskWriter : IDisposable
{
    private readonly DiskKeyspace _owner;
    private readonly TableCursor?[] _cursors = new TableCursor?[Tables.Count];
    private readonly FurtherKeys _further = new();
    private LmdbTransaction? _transaction;
    private DiskReader? _before;
    private DiskDatabases _databases;
    private IDiskWatcher? _watcher;
    private DiskState _state;
    private ulong _nextBucketId;
    private int _threadId;

    // The transaction has found or stored this level.
    private uint _knownLevel;

    internal DiskWriter(DiskKeyspace owner, PageWriter pages, SplitGuard guard) => (_owner, Pages, Guard) = (owner, pages, guard);

    public PageWriter Pages { get; }

    public SplitGuard Guard { get; }

    /// <summary>Asked before each step of writing, see <see cref="WriteBack.Urgency"/>. Null: 0. The end of the transaction clears it.</summary>
    public Func<double>? Urgency { get; set; }

    /// <summary>The state that the transaction began with. It tells which pages a change will need. It ends with the transaction.</summary>
    public DiskReader Before => _before ??= _owner.ReaderOf(Active());

    /// <summary>True between begin and commit or abort.</summary>
    public bool IsActive => _transaction is not null;

    private TableCursor Buckets => Cursor(Tables.Buckets);

    /// <inheritdoc cref="FurtherKeys.NameOf"/>
    public ReadOnlySpan<byte> NameOf(int table, ReadOnlySpan<byte> key) => _further.NameOf(table, key);

    /// <summary>About so many changes follow. If they are many, their pages become neighbors in the file. Once, before the first of them.</summary>
    public void ExpectChanges(long changes) =>
        Pages.UseExtents(changes, Before.LiveBytes, () => Check(PageProbe.Run(Active(), _databases.System, pages: 1), "read of free pages"));

    /// <summary>Reads a key as the transaction has it. The span dies with the next change.</summary>
    public bool TryGet(int table, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        key = NameOf(table, key);
        table = FurtherKeys.TreeOf(table);
        value = default;
        if (key.IsEmpty)
        {
            return Active().TryGet(_databases.System, Tables.EmptyKeyNames[table], out value);
        }

        if (key.Length > Layout.ShortKeyBytesMax)
        {
            return TryGetLong(table, key, out value);
        }

        var cursor = Cursor(table);
        return !cursor.IsAboveAll(key) && cursor.SeekExact(key) && Take(cursor.Records, out value);
    }

    /// <summary>Reads a value or an item that the flush cannot do without, and leaves its checksum out. It mends one wrong bit.</summary>
    /// <exception cref="DiskFormatException">The damage is heavier.</exception>
    public bool TryGetMended(int table, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> stored)
    {
        if (!TryGet(table, key, out stored))
        {
            return false;
        }

        var name = NameOf(table, key);
        var tree = FurtherKeys.TreeOf(table);
        if (!RecordChecksum.Matches(name, stored))
        {
            _owner.Rotten.Pass(Before, tree, name, stored);
            stored = WrongBit.Mend(name, stored) ?? throw Before.Describe(tree, name);
        }

        stored = stored[..^RecordChecksum.Bytes];
        return true;
    }

    /// <summary>Stores a value or an item with its checksum, replacing what the key held.</summary>
    public void PutStored(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        key = NameOf(table, key);
        table = FurtherKeys.TreeOf(table);
        Span<byte> checksum = stackalloc byte[RecordChecksum.Bytes];
        RecordChecksum.Write(checksum, key, stored);
        Put(table, key, stored, checksum);
    }

    /// <summary>Stores a record of the index of expiry, or of <c>TimedIndex</c>. See <see cref="ExpiryRecord"/>.</summary>
    public void PutIndexed(int table, ReadOnlySpan<byte> key)
    {
        if (table == Tables.Items || _owner.UsesExpiryChecksums)
        {
            PutStored(table, key, default);
        }
        else
        {
            Put(table, key, default);
        }
    }

    /// <summary>Stores a record in a table that has its own tree, replacing what the key held.</summary>
    /// <param name="key">0 (tables of user keys) or 1 to <see cref="Layout.KeyBytesMaxOf"/> bytes.</param>
    /// <param name="value">Copied.</param>
    /// <param name="tail">Stands behind the value; may be empty.</param>
    public void Put(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> tail = default)
    {
        Invariant.Check(key.Length <= Layout.KeyBytesMaxOf(table), "a key is within its limit");
        _ = Active();
        RaiseLevelFor(table, key, value);
        _watcher?.Change(table, key, value.Length);
        if (Pages.AnnounceValue(value.Length + tail.Length))
        {
            // The second put takes no page but those of the value.
            PutRecord(table, key, MovedRecord.Placeholder, default);
            Pages.OfferRun(value.Length + tail.Length);
        }

        PutRecord(table, key, value, tail);
        WriteIfDue(value.Length);
    }

    /// <returns>True when the key existed.</returns>
    public bool Delete(int table, ReadOnlySpan<byte> key)
    {
        key = NameOf(table, key);
        table = FurtherKeys.TreeOf(table);
        _watcher?.Change(table, key, 0);
        if (key.IsEmpty)
        {
            return DeleteSystem(Tables.EmptyKeyNames[table]);
        }

        if (key.Length > Layout.ShortKeyBytesMax)
        {
            var existed = DeleteLong(table, key);
            WriteIfDue(0);
            return existed;
        }

        if (!Cursor(table).MoveTo(key))
        {
            return false;
        }

        DeleteAtCursor(table);
        WriteIfDue(0);
        return true;
    }

    /// <summary>Deletes items of a collection, each for its <see cref="Layout.RemovalsOf"/> of the budget.</summary>
    /// <returns>True when none is left.</returns>
    public bool TryDeleteItems(ReadOnlySpan<byte> collectionId, ref int budget)
    {
        var items = Cursor(Tables.Items);
        var more = items.SeekAtOrAfter(collectionId);
        while (more && items.Records.Key.StartsWith(collectionId))
        {
            if (budget-- <= 0)
            {
                return false;
            }

            if (Layout.IsLink(items.Records.Key))
            {
                _ = TryGetFirst(Tables.Items, items.Records.Key, out var key) && Delete(Tables.Items, key);
                budget -= Layout.RemovalsOf(key.Length) - 1;
                more = items.SeekAtOrAfter(collectionId);
            }
            else
            {
                _watcher?.Change(Tables.Items, items.Records.Key, 0);
                DeleteAtCursor(Tables.Items);
                WriteIfDue(0);
                more = _isGuarded ? items.SeekAtOrAfter(collectionId) : items.Records.MoveNext();
            }
        }

        // A wrong bit in its id may have moved the last item into the next collection.
        Span<byte> next = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(next, Layout.ReadId(collectionId) + 1);
        items.Verifier?.VerifyPlace(next);
        return true;
    }

    public void DropTree(int table, bool freesPages) => Check(_databases.Drop(Active(), table, freesPages), "drop of a table");

    /// <inheritdoc cref="DiskReader.TryGetSealed"/>
    public bool TryGetSealed(scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> record) => _databases.TryReadSystem(Active(), name, out record) && !record.IsEmpty;

    /// <summary>Stores a record of <c>sys</c> with its checksum.</summary>
    public void PutSealed(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        _watcher?.Change(Tables.SystemRecords, name, record.Length);
        Span<byte> checksum = stackalloc byte[RecordChecksum.Bytes];
        RecordChecksum.Write(checksum, name, record);
        _ = ChangeSystem(RecordChange.Put(name, record, checksum), "write of a system record");
        Pages.OfferPages();
    }

    /// <summary>Stores a record of <c>sys</c> that has no checksum.</summary>
    public void PutSystem(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        _watcher?.Change(Tables.SystemRecords, name, record.Length);
        _ = ChangeSystem(RecordChange.Put(name, record), "write of a system record");
        Pages.OfferPages();
    }

    /// <returns>True when there was one.</returns>
    public bool DeleteSystem(ReadOnlySpan<byte> name)
    {
        _watcher?.Change(Tables.SystemRecords, name, 0);
        var existed = ChangeSystem(RecordChange.Delete(name), "delete of a system record");
        Pages.OfferPages();
        return existed;
    }

    /// <summary>The first record of <c>sys</c> whose name begins so.</summary>
    /// <param name="name">Copied out; valid until the next call.</param>
    public bool TryGetFirstSystem(ReadOnlySpan<byte> prefix, out ReadOnlySpan<byte> name)
    {
        using var cursor = Active().OpenCursor(_databases.System);
        var found = cursor.SeekAtOrAfter(prefix) && cursor.Key.StartsWith(prefix);
        name = found ? cursor.Key.ToArray() : default;
        return found;
    }

    /// <summary>Reads the number of records of each table.</summary>
    public ByTable<KeyCounts> ReadCounts() => TryGetSealed(Layout.DatabasesKey, out var record) && DatabasesRecord.ReadCounts(record) is { } counts
        ? counts
        : throw new DiskFormatException("the record of the databases is absent or damaged");

    public void WriteDatabases(DatabaseTables tables, ByTable<KeyCounts> counts)
    {
        PutSealed(Layout.DatabasesKey, DatabasesRecord.Of(tables, counts));
        if (!tables.Further.IsEmpty)
        {
            RaiseLevel(Layout.FourthLevel);
        }
    }

    /// <summary>Sets the log position of the content, and the engine's own bytes as of it; the commit writes both.
    /// Without a call both stay as they were.</summary>
    public void SetState(in DiskState state, ReadOnlySpan<byte> engineState = default)
    {
        _state = state;
        if (engineState.IsEmpty)
        {
            _ = DeleteSystem(Layout.EngineKey);
        }
        else
        {
            PutSealed(Layout.EngineKey, engineState);
        }
    }

    /// <summary>Makes the transaction durable (two syncs), then visible to readers rented from now on.</summary>
    public void Commit()
    {
        var transaction = Active();
        Span<byte> record = stackalloc byte[Layout.StateBytes];
        Layout.WriteState(record, _state, _nextBucketId);
        PutSealed(Layout.StateKey, record);
        Pages.PrepareCommit();
        Check(Guard.Pad(transaction, _databases.System), "padding of the free pages");
        End();
        var error = transaction.Commit();
        if (error == MDBResultCode.PageFull && Guard.TryPadMore())
        {
            ThrowPageFull("commit");
        }

        if (error != MDBResultCode.Success)
        {
            _owner.ThrowCommitFailed(error);
        }

        Pages.OnCommitted();
        Guard.OnCommitted();

        // The watcher may read the new state at once.
        _owner.OnCommitted();
        _watcher?.Committed();
    }

    /// <summary>Forgets the transaction. Does nothing when there is none.</summary>
    public void Abort()
    {
        if (_transaction is { } transaction)
        {
            EnsureThread();
            End();
            transaction.Dispose();
        }
    }

    /// <summary>As <see cref="Abort"/>.</summary>
    public void Dispose() => Abort();

    /// <summary>Owner only.</summary>
    internal void Begin(LmdbTransaction transaction, in DiskDatabases databases)
    {
        _threadId = Environment.CurrentManagedThreadId;
        _databases = databases;
        _transaction = transaction;
        _isGuarded = Guard.GuardsChanges;
        _verifiedLong = 0;
        Pages.Begin(transaction, _owner.Map);
        if (!databases.TryReadSystem(transaction, Layout.StateKey, out var record) ||
            !Layout.TryReadState(record, out _state, out _nextBucketId))
        {
            Abort();
            throw new DiskFormatException("the state record is absent or damaged");
        }

        _watcher = _owner.Watcher;
        _watcher?.Begin();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void PutRecord(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> tail)
    {
        if (key.IsEmpty)
        {
            _ = ChangeSystem(RecordChange.Put(Tables.EmptyKeyNames[table], value, tail), "put");
        }
        else if (key.Length <= Layout.ShortKeyBytesMax)
        {
            PutPhysical(table, key, value, tail);
        }
        else
        {
            PutLong(table, key, value, tail);
        }
    }

    /// <summary>A program of the first level must refuse the store from the transaction on that stores a record which it cannot read.</summary>
    private void RaiseLevelFor(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var isOfSecondLevel = table == Tables.Items
            ? key.Length > Layout.FirstLevelItemBytesMax || Layout.HasSecondLevelKind(key)
            : table is < Tables.KeyTables or Tables.Replicated && !value.IsEmpty && ValueHead.IsOfSecondLevel(value);
        if (isOfSecondLevel)
        {
            RaiseLevel(Layout.SecondLevel);
        }

        var mayBeInChunks = table == Tables.Items ? FurtherKeys.IsOne(key) : isOfSecondLevel && table < Tables.KeyTables;
        if (mayBeInChunks && ValueHead.IsInChunks(value) && StringChunks.LengthOf(value) >= StoreLimits.LongValueBytes)
        {
            PutSystem(Layout.LongStringKey, default);
        }
    }

    public void RaiseLevel(uint level)
    {
        if (level <= _knownLevel)
        {
            return;
        }

        _knownLevel = level;
        if (Active().TryGet(_databases.System, Layout.LevelKey, out var stored) && BinaryPrimitives.ReadUInt32BigEndian(stored) >= level)
        {
            return;
        }

        Span<byte> record = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32BigEndian(record, level);
        PutSystem(Layout.LevelKey, record);
    }

    /// <summary>Follows a change. Writes the changed pages to the file and the disk, when they are enough for a step.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void WriteIfDue(int valueBytes)
    {
        Pages.OfferPages();
        if (Pages.TryFillStep(valueBytes))
        {
            WriteStep();
        }
    }

    private void WriteStep()
    {
        // The commit stores this record anew.
        Span<byte> state = stackalloc byte[Layout.StateBytes + RecordChecksum.Bytes];
        using (var cursor = Active().OpenCursor(_databases.System))
        {
            Check(Active().Dirty.Spill(cursor, Layout.StateKey, state), "write of changed pages");
        }

        Check((MDBResultCode)Pages.Step(Urgency?.Invoke() ?? 0), "write of the pages between changed ones");
        Pages.OfferPages();
    }

    private static bool Take(LmdbCursor cursor, out ReadOnlySpan<byte> value)
    {
        value = cursor.Value;
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private TableCursor Cursor(int table) => _cursors[table] ?? OpenCursor(table);

    private TableCursor OpenCursor(int table) => _cursors[table] = new TableCursor(Active(), _databases[table], Before.VerifyChangesOf(table));

    private LmdbTransaction Active() =>
        _transaction ?? throw new InvalidOperationException("the disk writer has no transaction");

    private void End()
    {
        EnsureThread();
        _transaction = null;
        _before = null;
        _knownLevel = 0;
        Urgency = null;
        Array.Clear(_cursors);
        _firstKey = _firstKey.Length > StoreLimits.LongValueBytes ? [] : _firstKey;
    }

    private void EnsureThread()
    {
        if (Environment.CurrentManagedThreadId != _threadId)
        {
            throw new InvalidOperationException("the disk writer was begun on another thread");
        }
    }

    private void Check(MDBResultCode error, string operation)
    {
        if (error == MDBResultCode.Success)
        {
            return;
        }

        if (error == MDBResultCode.PageFull && Guard.TryGuardChanges())
        {
            ThrowPageFull(operation);
        }

        _owner.ThrowWriteFailed(error, operation);
    }

    [DoesNotReturn]
    private void ThrowPageFull(string operation)
    {
        Pages.OnPageFull();
        throw new PageFullException(operation);
    }
}
