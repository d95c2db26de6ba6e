using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Looks at LMDB's records as they lie there: order, system records, and the links of long keys.</summary>
/// <remarks>A bucket's id is greater than that of the bucket its link stands in, because links are made on the way down
/// and ids are never used twice. So one pass over <c>x</c> in id order sees each bucket after its link, and links that
/// run in a circle cannot pass as sound.</remarks>
internal sealed class StructureCheck(
    LmdbTransaction transaction, DiskDatabases databases, Findings findings, CancellationToken cancellation)
{
    // Bucket id -> key bytes before its rests, and the longest key of its table; an entry leaves when its bucket is met.
    private readonly Dictionary<ulong, (int Prefix, int KeyBytesMax)> _links = [];
    private readonly byte[] _previous = new byte[Layout.LinkBytes];
    private ulong _nextBucketId;
    private DiskState _state;

    public DiskState State => _state;

    /// <summary>Collections that no key has any more, and whose items are still to remove.</summary>
    public HashSet<ulong> Removed { get; } = [];

    /// <returns>True when the records can be walked key by key.</returns>
    public bool Run()
    {
        var before = findings.Lines.Count;
        if (!CheckSystem())
        {
            return false;
        }

        for (var table = 0; table < Tables.Count; table++)
        {
            if (table != Tables.Buckets)
            {
                CheckTable(table);
            }
        }

        CheckBuckets();
        foreach (var id in _links.Keys)
        {
            findings.Add($"bucket {id} is linked but does not exist");
        }

        return findings.Lines.Count == before;
    }

    private bool CheckSystem()
    {
        using var cursor = transaction.OpenCursor(databases.System);
        var isWhole = false;
        for (var more = cursor.MoveFirst(); more; more = cursor.MoveNext())
        {
            var name = cursor.Key;
            if (name.SequenceEqual(Layout.StateKey))
            {
                isWhole = RecordChecksum.Matches(name, cursor.Value) &&
                    Layout.TryReadState(cursor.Value[..^RecordChecksum.Bytes], out _state, out _nextBucketId);
            }
            else if (name.StartsWith(Layout.RemovedPrefix) && name.Length == Layout.RemovedKeyBytes)
            {
                _ = Removed.Add(Layout.ReadId(name[Layout.RemovedPrefix.Length..]));
            }
            else if (name.SequenceEqual(Layout.EngineKey))
            {
                CheckEngineState(name, cursor.Value);
            }
            else if (!IsKnown(name) && !name.SequenceEqual(Layout.LongStringKey) && !name.SequenceEqual(Layout.DoubtsKey) && !DiskSizes.IsRecord(name))
            {
                findings.Add($"sys holds an unknown record {KeyText.Show(name)}");
            }
        }

        if (!isWhole)
        {
            findings.Add("the state record is absent or damaged");
        }

        if (!databases.TryReadSystem(transaction, Layout.DatabasesKey, out var record) || DatabasesRecord.ReadTables(record) is null)
        {
            findings.Add("the record of the databases is absent or damaged");
            return false;
        }

        return isWhole;
    }

    public static bool IsKnown(ReadOnlySpan<byte> name)
    {
        foreach (var emptyKey in Tables.EmptyKeyNames)
        {
            if (name.SequenceEqual(emptyKey))
            {
                return true;
            }
        }

        return name.SequenceEqual(Layout.FormatKey) || name.SequenceEqual(Layout.LevelKey) || name.SequenceEqual(Layout.DatabasesKey);
    }

    private void CheckEngineState(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        if (!RecordChecksum.Matches(name, record))
        {
            findings.Add("the record of the consensus engine is damaged");
        }
        else if (record.Length - RecordChecksum.Bytes is 0 or > StoreLimits.EngineStateBytesMax)
        {
            findings.Add($"the engine's state is of {record.Length - RecordChecksum.Bytes} bytes");
        }
    }

    private void CheckTable(int table)
    {
        using var cursor = transaction.OpenCursor(databases[table]);
        var previousLength = 0;
        for (var more = cursor.MoveFirst(); more; more = cursor.MoveNext())
        {
            cancellation.ThrowIfCancellationRequested();
            CheckOrder(cursor.Key, ref previousLength);
            if (Layout.IsLink(cursor.Key))
            {
                CheckLink(cursor, parent: 0, Layout.LinkBytes, Layout.KeyBytesMaxOf(table));
            }
        }
    }

    private void CheckBuckets()
    {
        using var cursor = transaction.OpenCursor(databases[Tables.Buckets]);
        var previousLength = 0;
        var bucket = 0UL;
        (int Prefix, int KeyBytesMax) link = (0, Layout.TableKeyBytesMax);
        for (var more = cursor.MoveFirst(); more; more = cursor.MoveNext())
        {
            cancellation.ThrowIfCancellationRequested();
            CheckOrder(cursor.Key, ref previousLength);
            if (cursor.Key.Length < Layout.BucketIdBytes)
            {
                findings.Add($"x holds the key {KeyText.Show(cursor.Key)}, too short for a bucket id");
                continue;
            }

            var id = Layout.ReadId(cursor.Key);
            if (id != bucket)
            {
                bucket = id;
                if (!_links.Remove(id, out link))
                {
                    link = (0, Layout.ItemBytesMax);
                    findings.Add($"bucket {id} exists but nothing links to it");
                }
            }

            var total = link.Prefix + cursor.Key.Length - Layout.BucketIdBytes;
            if (total > link.KeyBytesMax)
            {
                findings.Add($"bucket {id} holds a key of {total} bytes");
            }
            else if (Layout.IsLink(cursor.Key))
            {
                CheckLink(cursor, id, total, link.KeyBytesMax);
            }
        }
    }

    private void CheckOrder(ReadOnlySpan<byte> key, ref int previousLength)
    {
        if (key.SequenceCompareTo(_previous.AsSpan(0, previousLength)) <= 0)
        {
            findings.Add($"key {KeyText.Show(key)} is out of order");
        }

        previousLength = Math.Min(key.Length, _previous.Length);
        key[..previousLength].CopyTo(_previous);
    }

    private void CheckLink(LmdbCursor cursor, ulong parent, int prefix, int keyBytesMax)
    {
        if (cursor.Value.Length != Layout.BucketIdBytes)
        {
            findings.Add($"the link {KeyText.Show(cursor.Key)} has a value of {cursor.Value.Length} bytes");
            return;
        }

        var id = Layout.ReadId(cursor.Value);
        if (id <= parent || id >= _nextBucketId)
        {
            findings.Add($"the link {KeyText.Show(cursor.Key)} leads to bucket {id}, not between {parent} and {_nextBucketId}");
        }
        else if (!_links.TryAdd(id, (prefix, keyBytesMax)))
        {
            findings.Add($"bucket {id} is linked twice");
        }
    }
}
