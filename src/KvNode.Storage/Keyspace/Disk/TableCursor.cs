using KvNode.Storage.Lmdb;
using LightningDB;

namespace KvNode.Storage;

/// <summary>The write transaction's place in one table. LMDB frees the cursor with the transaction.</summary>
/// <remarks>LMDB searches without looking for damage, and a wrong bit in a page would mislead it or crash the process. So each search here first takes
/// its key through the <see cref="ChangeVerifier"/>. The cursor also knows the table's greatest key: a key above it is appended, and needs neither
/// search nor verification.</remarks>
internal sealed class TableCursor
{
    private static readonly byte[] AboveAllKeys = CreateAboveAllKeys();

    private readonly LmdbTransaction _transaction;
    private readonly LightningDatabase _database;

    // Invariant: no physical key of the table is greater than _greatest[.._greatestLength]; 0 = the table is empty. It does not hold for the buckets.
    private readonly byte[] _greatest = new byte[Layout.LinkBytes];
    private int _greatestLength;
    private LmdbCursor? _records;
    private bool _isFirstVerified;

    public TableCursor(LmdbTransaction transaction, LightningDatabase database, ChangeVerifier? verifier)
    {
        (_transaction, _database, Verifier) = (transaction, database, verifier);
        Verifier?.VerifyPlace(AboveAllKeys);
        if (Records.MoveLast())
        {
            Remember(Records.Key);
        }
    }

    /// <summary>A guarded change closes it, so nobody keeps it across a change.</summary>
    public LmdbCursor Records => _records ?? Open();

    /// <summary>Null: the pages are trusted.</summary>
    public ChangeVerifier? Verifier { get; }

    public bool SeekExact(ReadOnlySpan<byte> physical)
    {
        Verifier?.VerifyWay(physical);
        var records = Records;
        if (!records.SeekExact(physical))
        {
            Verifier?.VerifyInLeaf(physical);
            return false;
        }

        Verifier?.VerifyFound(physical, records.Value);
        return true;
    }

    /// <summary>As <see cref="SeekExact"/>. The flush reads a record before it deletes it, and that search has verified the place already.</summary>
    public bool MoveTo(ReadOnlySpan<byte> physical) => Records.HasFound(physical) || SeekExact(physical);

    public bool SeekAtOrAfter(ReadOnlySpan<byte> physical)
    {
        Verifier?.VerifyPlace(physical);
        return Records.SeekAtOrAfter(physical);
    }

    /// <summary>The deletions that empty the first leaf verify the next one.</summary>
    public bool MoveFirst()
    {
        if (!_isFirstVerified)
        {
            Verifier?.VerifyPlace(default);
            _isFirstVerified = true;
        }

        return Records.MoveFirst();
    }

    public bool IsAboveAll(ReadOnlySpan<byte> physical) => NameOrder.Compare(physical, _greatest.AsSpan(0, _greatestLength)) > 0;

    /// <returns>True: the key is above all others, and the caller appends it.</returns>
    public bool TryRaiseGreatest(ReadOnlySpan<byte> physical)
    {
        if (!IsAboveAll(physical))
        {
            return false;
        }

        Remember(physical);
        return true;
    }

    public void Close()
    {
        _records?.Dispose();
        _records = null;
    }

    private static byte[] CreateAboveAllKeys()
    {
        var key = new byte[Layout.LinkBytes];
        Array.Fill(key, byte.MaxValue);
        return key;
    }

    private LmdbCursor Open() => _records = _transaction.OpenCursor(_database);

    private void Remember(ReadOnlySpan<byte> physical)
    {
        physical.CopyTo(_greatest);
        _greatestLength = physical.Length;
    }
}
