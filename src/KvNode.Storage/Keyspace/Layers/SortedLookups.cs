namespace KvNode.Storage;

/// <summary>Looks up ascending keys of one table on the disk. Many keys cost less by one walk over the table than by a search for each.</summary>
internal sealed class SortedLookups : IDisposable
{
    // A search takes as long as so many steps of a walk.
    private const int StepsOfSearch = 4;
    private const int WalkedKeysMin = 1024;

    private readonly DiskReader _disk;
    private readonly int _table;

    // Null: each key is searched.
    private readonly DiskCursor? _walk;
    private bool _hasBegun;
    private bool _isOnKey;

    /// <param name="keys">About so many will be looked up.</param>
    public SortedLookups(DiskReader disk, int table, int keys)
    {
        (_disk, _table) = (disk, table);
        _walk = keys >= WalkedKeysMin && disk.CountKeys(table).Keys <= (long)keys * StepsOfSearch ? disk.OpenCursor(table) : null;
    }

    /// <summary>A walk reads ahead by itself, so nobody needs to warm its pages.</summary>
    public bool IsWalking => _walk is not null;

    /// <param name="key">Not before the key of the last call.</param>
    /// <param name="head">As <see cref="DiskCursor.StoredHead"/>. Valid until the next call.</param>
    public bool TryGet(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> head)
    {
        if (_walk is null)
        {
            return _disk.TryGetStored(_table, key, KeyHash.Of(_table, key), out head);
        }

        (_isOnKey, _hasBegun) = (_hasBegun ? _isOnKey : _walk.SeekAtOrAfter(key), true);
        var order = -1;
        while (_isOnKey && (order = _walk.Key.SequenceCompareTo(key)) < 0)
        {
            _isOnKey = _walk.MoveNext();
        }

        head = order == 0 ? _walk.StoredHead : default;
        return order == 0;
    }

    public void Dispose() => _walk?.Dispose();
}
