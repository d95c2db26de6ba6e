namespace KvNode.Storage;

/// <summary>Walks the keys on disk that the range tombstones of a finished buffer delete, and of which the buffer has no write.</summary>
/// <remarks>It reads the state that the transaction began with, so deletions do not disturb it. It reads cold pages ahead for the writer.</remarks>
/// <param name="databases">A table that none of them has is emptied anyway, in steps.</param>
internal sealed class RangeFlush(WriteBuffer buffer, DiskWriter writer, DatabaseTables databases) : IDisposable
{
    private readonly DeletedRanges _ranges = new(flushing: null, buffer.Ranges, after: 0, ulong.MaxValue);
    private DiskCursor? _keys;
    private int _index = -1;

    /// <summary>Stands for a rotten value, of which nobody knows whether it has expired: the tag of a string that never does.</summary>
    private static ReadOnlySpan<byte> LastingHead => [(byte)ValueKind.String];

    /// <summary>The walk finds at most so many keys.</summary>
    public long KeysMax => _ranges.Keys;

    public int Table => _keys!.Table;

    /// <summary>Valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _keys!.Key;

    /// <summary>Whether a range tombstone deletes a value of the buffer itself.</summary>
    public bool Deletes(FlushCursor value) => _ranges.Count > 0 && _ranges.FindDeleting(value.Table, value.Key, value.Sequence, value.Value) is not null;

    public bool MoveNext()
    {
        while (Step())
        {
            var head = _keys!.HeadUnlessRotten;
            if (_ranges.FindDeleting(Table, Key, written: 0, head.IsEmpty ? LastingHead : head) == _ranges[_index]
                && buffer.LastWrite(ulong.MaxValue, Table, Key, KeyHash.Of(Table, Key)) == 0)
            {
                return true;
            }
        }

        return false;
    }

    public void Dispose() => _keys?.Dispose();

    /// <summary>Goes to the next key of a tombstone's range.</summary>
    private bool Step()
    {
        var more = _keys?.MoveNext() ?? false;
        while (!more || (_ranges[_index].Range is { HasEnd: true } range && Key.SequenceCompareTo(range.End) >= 0))
        {
            _keys?.VerifyEnd(1);
            _keys?.Dispose();
            _keys = null;
            if (++_index >= _ranges.Count)
            {
                return false;
            }

            _keys = writer.Before.OpenCursor(_ranges[_index].Table);
            more = databases.Contains(Table) && _keys.SeekAtOrAfter(_ranges[_index].Range.Start);
        }

        return true;
    }
}
