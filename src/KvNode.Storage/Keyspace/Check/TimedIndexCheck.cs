namespace KvNode.Storage;

/// <summary>Compares <see cref="TimedIndex"/> with the keys, for <see cref="ContentCheck"/>.</summary>
internal sealed class TimedIndexCheck(DiskReader reader, Action<string> report)
{
    private readonly ByTable<KeyCounts> _counts = new();

    // Entries that the keys need, less those that the index has.
    private long _entries;

    public void AddKey(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored)
    {
        if (!Tables.HasUserKeys(table) || !ValueHead.HasItemTimes(stored))
        {
            return;
        }

        _counts[table] += TimedIndex.CountOf(stored);
        if (TimedIndex.TimeOf(stored) is not 0 and var timeMs)
        {
            _entries++;
            if (!reader.TryGet(Tables.Items, TimedIndex.NameEntry(timeMs, table, key), out _))
            {
                report($"key {KeyText.Show(key)} has fields that expire, but is not in their index");
            }
        }
    }

    /// <param name="name">Of an item of the index.</param>
    public void AddRecord(ReadOnlySpan<byte> name) => _entries -= name[sizeof(ulong)] == TimedIndex.Entries ? 1 : 0;

    public void End()
    {
        if (_entries < 0)
        {
            report($"the index of fields that expire has {-_entries} records more than the keys need");
        }

        for (var table = 0; table < reader.Counts.End; table = Tables.After(table))
        {
            var isThere = reader.TryGet(Tables.Items, TimedIndex.NameCounts(table), out var record) && record.Length >= 2 * sizeof(long);
            if ((isThere ? TimedIndex.Parse(record) : default) != _counts[table])
            {
                report($"the index of fields that expire has wrong counts for table {table}");
            }
        }
    }
}
