using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;
using LightningDB;

namespace KvNode.Storage;

// Each put and delete of a physical record goes through here: straight to LMDB, or by way of the SplitGuard.
internal sealed partial class DiskWriter
{
    // A short value and its checksum, for LmdbCursor.Replace.
    private readonly byte[] _joined = new byte[CheckedPages.InlineBytes];

    // The guard's answer for this transaction.
    private bool _isGuarded;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void PutPhysical(int table, ReadOnlySpan<byte> physical, ReadOnlySpan<byte> value, ReadOnlySpan<byte> tail = default)
    {
        var cursor = Cursor(table);

        // The flush reads a record before it replaces it. That search has verified the place, and LMDB's cursor is still there.
        if (!_isGuarded && value.Length + tail.Length <= _joined.Length && cursor.Records.HasFound(physical))
        {
            value.CopyTo(_joined);
            tail.CopyTo(_joined.AsSpan(value.Length));
            Check(cursor.Records.Replace(physical, _joined.AsSpan(0, value.Length + tail.Length)), "put");
            return;
        }

        // Appending skips the search from the root and leaves full pages behind instead of half-full ones.
        if (table != Tables.Buckets && cursor.TryRaiseGreatest(physical))
        {
            Check(cursor.Records.Put(physical, value, tail, CursorPutOptions.AppendData), "put");
            return;
        }

        cursor.Verifier?.VerifyPlace(physical);
        if (_isGuarded)
        {
            _ = ChangeGuarded(table, RecordChange.Put(physical, value, tail), "put");
        }
        else
        {
            Check(cursor.Records.Put(physical, value, tail), "put");
        }
    }

    /// <summary>Deletes the record on which the table's cursor stands. A guarded transaction loses the cursor's position.</summary>
    private void DeleteAtCursor(int table)
    {
        var records = Cursor(table).Records;
        Cursor(table).Verifier?.VerifyDeletion(records.Key);
        if (_isGuarded)
        {
            _ = ChangeGuarded(table, RecordChange.Delete(records.Key.ToArray()), "delete");
        }
        else
        {
            Check(records.Delete(), "delete");
        }
    }

    /// <returns>False: there was nothing to delete.</returns>
    private bool ChangeSystem(in RecordChange change, string operation) =>
        _isGuarded ? ChangeGuarded(Tables.SystemRecords, change, operation) : IsChanged(change.ApplyTo(Active(), _databases.System), operation);

    /// <inheritdoc cref="ChangeSystem"/>
    private bool ChangeGuarded(int table, in RecordChange change, string operation)
    {
        var database = _databases.System;
        if (table != Tables.SystemRecords)
        {
            database = _databases[table];
            _cursors[table]?.Close();
        }

        if (!IsChanged(Guard.Apply(Active(), database, _databases.System, change, out var moved), operation))
        {
            return false;
        }

        foreach (var record in moved)
        {
            if (record.IsLong)
            {
                RestoreLongValue(database, record);
            }
        }

        return true;
    }

    /// <summary>Replaces the placeholder of a moved record. A step of writing may follow, so the values do not add up in memory.</summary>
    private void RestoreLongValue(LightningDatabase database, in MovedRecord record)
    {
        record.Warm(_owner.Map);
        if (Pages.AnnounceValue(record.Value.Length))
        {
            Pages.OfferRun(record.Value.Length);
        }

        Check(Active().Put(database, record.Key, record.Value), "put of a moved value");
        WriteIfDue(record.Value.Length);
    }

    private bool IsChanged(MDBResultCode result, string operation)
    {
        if (result == MDBResultCode.NotFound)
        {
            return false;
        }

        Check(result, operation);
        return true;
    }
}
