using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>One consistent picture of what is on disk, from <see cref="DiskKeyspace.RentReader"/> until it is returned.</summary>
/// <remarks>One thread at a time, any thread. Spans point into the map and live until the reader is returned. Keep it
/// short: pages that a rented reader may see are not reused, so the file grows while it is out. Use after the return
/// throws as long as nobody else has rented the same object; it is not otherwise detected.</remarks>
/// <param name="transaction">A begun read transaction, which the reader takes over.</param>
/// <param name="owner">Has an index of the records that were read lately; null: there is none.</param>
internal sealed class DiskReader(LmdbTransaction transaction, in DiskDatabases databases, ReadVerifier verifier, DiskKeyspace? owner = null)
{
    // More are open at one time only where a command reads thousands of collections together.
    private const int IdleCursorsMax = 64;

    private readonly LmdbTransaction _transaction = transaction;
    private readonly DiskDatabases _databases = databases;
    private readonly ReadVerifier _verifier = verifier;
    private readonly List<DiskCursor> _idleCursors = [];
    private bool _open = true;
    private int _cursorsOut;

    /// <summary>Null: there is none for this picture.</summary>
    public LeafIndex? Leaves { get; private set; }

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
    public long Records => Sum(static table => (long)table.Entries);

    /// <summary>Bytes of the pages that keys, values and items take.</summary>
    public long LiveBytes => Sum(static table => table.Bytes);

    /// <summary>Whether the pages of values that have pages of their own are enough for a long one.</summary>
    public bool MayHoldLongValues =>
        Sum(static table => (long)table.OverflowPages * table.PageSize) >= StoreLimits.LongValueBytes;

    public bool HoldsExpiring => _transaction.Statistics(_databases[Tables.Expiry]).Entries > 0;

    /// <summary>Reads the table of each database, and the number of records of each table, as of this picture.</summary>
    public void ReadDatabases(out DatabaseTables tables, out TableCounts counts)
    {
        if (!DatabasesRecord.TryRead(DatabasesBytes(), out tables, out counts))
        {
            throw DatabasesDamaged();
        }
    }

    /// <summary>Records of one table of user keys, those that are due and not yet removed included.</summary>
    public KeyCounts CountKeys(byte table) => DatabasesRecord.ReadCount(DatabasesBytes(), table);

    /// <summary>Reads a value or an item, verifies it, and leaves its checksum out.</summary>
    /// <exception cref="DiskFormatException">It does not match its checksum.</exception>
    /// <param name="hash">As from <see cref="WriteBuffer.Hash"/>.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryGetStored(byte table, scoped ReadOnlySpan<byte> key, ulong hash, out ReadOnlySpan<byte> stored)
    {
        if (Leaves is not { } leaves || !leaves.TryGet(table, key, hash, out stored))
        {
            if (!TryGet(table, key, out stored))
            {
                return false;
            }

            Leaves?.Add(table, key, hash, stored);
        }

        Verify(table, key, stored);
        stored = stored[..^RecordChecksum.Bytes];
        return true;
    }

    /// <summary>Verifies a value or an item of this picture.</summary>
    /// <exception cref="DiskFormatException">It does not match its checksum.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Verify(byte table, scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> record) =>
        _verifier.Verify(this, table, key, record);

    /// <summary>Reads a key of any length. The value is as on disk, checksum included.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryGet(byte table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        EnsureOpen();

        // One comparison for both ends: 0 wraps round to the largest number.
        return (uint)(key.Length - 1) < Layout.ShortKeyBytesMax
            ? _transaction.TryGet(_databases[table], key, out value)
            : TryGetSpecial(table, key, out value);
    }

    /// <summary>A cursor over all keys of a table, not yet on any. Dispose it before the reader is returned.</summary>
    public DiskCursor OpenCursor(byte table)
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
    public LmdbStatistics StatisticsOf(byte table) => _transaction.Statistics(_databases[table]);

    /// <summary>Says that the store is damaged.</summary>
    /// <returns>The exception to throw.</returns>
    internal DiskFormatException Report(string finding) => _verifier.Report(new DiskFormatException(finding));

    internal LmdbCursor OpenTableCursor(byte table) => _transaction.OpenCursor(_databases[table]);

    internal void Renew(LmdbCursor cursor) => _transaction.Renew(cursor);

    internal void TakeBack(DiskCursor cursor)
    {
        _cursorsOut--;
        if (_idleCursors.Count == IdleCursorsMax)
        {
            cursor.Destroy();
            return;
        }

        _idleCursors.Add(cursor);
    }

    /// <summary>Takes the newest snapshot. Pool only.</summary>
    internal void Begin()
    {
        _transaction.Renew();
        Leaves = owner?.LeavesOf(_transaction.Number);
        _open = true;
    }

    /// <summary>Lets the snapshot go. Pool only.</summary>
    internal void End()
    {
        EnsureOpen();
        if (_cursorsOut != 0)
        {
            ThrowCursorsOut();
        }

        _open = false;
        Leaves = null;
        _transaction.Reset();
    }

    /// <summary>Frees the slot. Pool only, and only for a reader that is not rented.</summary>
    internal void Destroy()
    {
        _open = false;
        foreach (var cursor in _idleCursors)
        {
            cursor.Destroy();
        }

        _transaction.Dispose();
    }

    private long Sum(Func<LmdbStatistics, long> ofTable)
    {
        EnsureOpen();
        var sum = 0L;
        for (var table = 0; table < Tables.Count; table++)
        {
            sum += ofTable(_transaction.Statistics(_databases[table]));
        }

        return sum;
    }

    private ReadOnlySpan<byte> DatabasesBytes()
    {
        EnsureOpen();
        return _databases.TryReadSystem(_transaction, Layout.DatabasesKey, out var record) && record.Length == DatabasesRecord.Bytes
            ? record
            : throw DatabasesDamaged();
    }

    private DiskFormatException DatabasesDamaged() => Report("the record of the databases is absent or damaged");

    private bool TryGetSpecial(byte table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        if (key.IsEmpty)
        {
            return _transaction.TryGet(_databases.System, Tables.EmptyKeyNames[table], out value);
        }

        if (!_transaction.TryGet(_databases[table], Layout.FirstPhysical(key), out value))
        {
            return false;
        }

        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        var rest = key[Layout.LinkBytes..];
        while (true)
        {
            var target = Layout.BucketPhysical(physical, Layout.ReadId(value), rest);
            if (!_transaction.TryGet(_databases[Tables.Buckets], target, out value))
            {
                return false;
            }

            if (!Layout.IsLink(target))
            {
                return true;
            }

            rest = rest[Layout.ChunkBytes..];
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
