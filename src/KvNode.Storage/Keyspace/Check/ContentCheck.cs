namespace KvNode.Storage;

/// <summary>Reads every key and every item, and compares everything that stands in two places.</summary>
/// <remarks>Values match their checksums; each table has as many keys as its count says; <c>e</c> names the expiring keys;
/// each collection has one key and as many items as that says, or is listed for removal.</remarks>
internal sealed class ContentCheck(
    DiskReader reader, ValueLayouts layouts, HashSet<ulong> removed, Findings findings, IJobProgress? progress, CancellationToken cancellation)
{
    // Collections by id: items that their heads count and the walk has not met yet.
    private readonly Dictionary<ulong, long> _collections = [];

    // Collections by id whose type has a check, with the sum of their items so far.
    private readonly Dictionary<ulong, (ItemCheck Check, ulong Sum)> _sums = [];

    // The lengths of the strings in chunks, by id.
    private readonly Dictionary<ulong, int> _lengths = [];
    private readonly HashSet<ulong> _documents = [];
    private readonly TimedIndexCheck _timed = new(reader, findings.Add);
    private long _expiring;
    private long _keysMet;

    /// <returns>Keys met.</returns>
    public long Run()
    {
        var counts = reader.Counts;
        var total = 0L;
        progress?.Begin("verifying the keys", "keys", ExpectedKeys());
        for (var table = 0; table < counts.End; table = Tables.After(table))
        {
            var expiring = _expiring;
            var keys = CheckKeys(table);
            total += keys;
            if (keys != counts[table].Keys)
            {
                findings.Add($"the record of the databases counts {counts[table].Keys} keys in table {table}, the walk {keys}");
            }

            expiring = _expiring - expiring;
            if (expiring != counts[table].Expiring)
            {
                findings.Add(
                    $"the record of the databases counts {counts[table].Expiring} keys that expire in table {table}, the walk {expiring}");
            }
        }

        // Collections of the system are among the items too.
        _ = CheckKeys(Tables.Replicated);
        CheckExpiry();
        CheckItems();
        _timed.End();
        return total;
    }

    private static bool IsSoundDocument(ReadOnlySpan<byte> item) => !CompressedText.IsItem(ValueLayout.DocumentTag, item) || CompressedText.IsSound(item);

    private long ExpectedKeys()
    {
        var counts = reader.Counts;
        var keys = 0L;
        for (var table = 0; table < counts.End; table = Tables.After(table))
        {
            keys += counts[table].Keys;
        }

        return keys;
    }

    private long CheckKeys(int table)
    {
        using var cursor = reader.OpenCursor(table);
        var keys = 0L;
        for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
        {
            cancellation.ThrowIfCancellationRequested();
            keys++;
            progress?.Note(++_keysMet);
            if (ValueHead.Verify(cursor.Name, cursor.Value, layouts) is { } finding)
            {
                findings.Add($"key {KeyText.Show(cursor.Key)} {finding}");
                continue;
            }

            var stored = cursor.Value[..^RecordChecksum.Bytes];
            _timed.AddKey(table, cursor.Key, stored);
            if (ValueHead.ExpireAt(stored) is var expireAt && expireAt != 0)
            {
                _expiring++;
                var indexKey = ExpiryKey.Write(new byte[ExpiryKey.BytesOf(table, cursor.Key)], expireAt, table, cursor.Key);
                if (!reader.TryGet(Tables.Expiry, indexKey, out _))
                {
                    findings.Add($"key {KeyText.Show(cursor.Key)} expires, but is not in the index of expiry");
                }
            }

            if (ValueHead.CollectionId(stored) is var id && id != 0 && !_collections.TryAdd(id, ValueHead.RecordCount(stored)))
            {
                findings.Add($"collection {id} has two keys, one of them {KeyText.Show(cursor.Key)}");
            }

            if (ValueHead.IsInChunks(stored))
            {
                _lengths[id] = StringChunks.LengthOf(stored);
            }

            if (ValueHead.HasPieces(stored) && !ListCheck.IsSound(reader, stored))
            {
                findings.Add($"key {KeyText.Show(cursor.Key)} has a list whose pieces are missing, malformed, or not as long as it says");
            }

            if (ValueHead.IsCompressed(stored) && !CompressedText.IsSound(ValueHead.Payload(stored)))
            {
                findings.Add($"key {KeyText.Show(cursor.Key)} {CompressedText.Finding}");
            }

            if (id != 0 && ValueHead.Kind(stored) == ValueLayout.DocumentTag)
            {
                _ = _documents.Add(id);
            }

            if (ValueHead.IsInline(stored) && layouts[ValueHead.Kind(stored)] is var layout
                && !new InlineItems(layout, stored).IsSound(ValueHead.ItemCount(stored), ValueHead.Metadata(stored, layout)))
            {
                findings.Add($"key {KeyText.Show(cursor.Key)} has items that are malformed, out of order, or not as many as it says");
            }

            if (ValueHead.HasOrder(stored) && !StoredOrder.IsSound(ValueHead.Order(stored, layouts[ValueHead.Kind(stored)]), ValueHead.CountWithoutTimes(stored)))
            {
                findings.Add($"key {KeyText.Show(cursor.Key)} has an order that does not fit its members");
            }

            if (id != 0 && layouts[ValueHead.Kind(stored)].Check is { } check)
            {
                _sums[id] = (check, 0);
            }
        }

        return keys;
    }

    private void CheckExpiry()
    {
        using var cursor = reader.OpenCursor(Tables.Expiry);
        var records = 0L;
        for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
        {
            records++;
            if (!cursor.Value.IsEmpty && !RecordChecksum.Matches(cursor.Key, cursor.Value))
            {
                findings.Add($"the record {KeyText.Show(cursor.Key)} of the index of expiry does not match its checksum");
            }
        }

        if (records != _expiring)
        {
            findings.Add($"the index of expiry has {records} records for {_expiring} keys that expire");
        }
    }

    /// <summary>The key of a further table was verified with that table, if the counts know of it.</summary>
    private void CheckCounted(ReadOnlySpan<byte> item)
    {
        var table = FurtherKeys.TableOf(item);
        if (table < Tables.FirstFurther || table >= reader.Counts.End)
        {
            findings.Add($"key {KeyText.Show(item[FurtherKeys.PrefixBytes..])} is in table {table}, which the record of the databases lacks");
        }
    }

    private void CheckItems()
    {
        var items = 0L;
        progress?.Begin("verifying the collections", "items");
        using var cursor = reader.OpenCursor(Tables.Items);
        for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
        {
            cancellation.ThrowIfCancellationRequested();
            progress?.Note(++items);
            if (cursor.Key.Length < Collection.PrefixBytes)
            {
                findings.Add($"c holds the key {KeyText.Show(cursor.Key)}, too short for an item");
                continue;
            }

            if (FurtherKeys.IsOne(cursor.Key))
            {
                CheckCounted(cursor.Key);
                continue;
            }

            if (!RecordChecksum.Matches(cursor.Key, cursor.Value))
            {
                findings.Add($"{DamagedRecord.NameItem(reader, cursor.Key)} does not match its checksum");
            }
            else if (_lengths.TryGetValue(Layout.ReadId(cursor.Key), out var length) && !StringChunks.Fits(cursor.Key, cursor.Value[..^RecordChecksum.Bytes], length))
            {
                findings.Add($"{DamagedRecord.NameItem(reader, cursor.Key)} is no chunk of a string of {length} bytes");
            }
            else if (_documents.Contains(Layout.ReadId(cursor.Key)) && !IsSoundDocument(cursor.Value[..^RecordChecksum.Bytes]))
            {
                findings.Add($"{DamagedRecord.NameItem(reader, cursor.Key)} {CompressedText.Finding}");
            }

            var id = Layout.ReadId(cursor.Key);
            if (_collections.TryGetValue(id, out var left))
            {
                _collections[id] = left - 1;
                if (_sums.TryGetValue(id, out var summed))
                {
                    var number = summed.Check.Fingerprint(
                        cursor.Key[sizeof(ulong)], cursor.Key[Collection.PrefixBytes..], cursor.Value[..^RecordChecksum.Bytes]);
                    _sums[id] = summed with { Sum = summed.Sum + number };
                }
            }
            else if (id == TimedIndex.Id)
            {
                _timed.AddRecord(cursor.Key);
            }
            else if (removed.Add(id))
            {
                findings.Add($"collection {id} has items but no key");
            }
        }

        foreach (var (id, (check, sum)) in _sums)
        {
            if (sum != 0)
            {
                findings.Add(check.Finding(id));
            }
        }

        foreach (var (id, left) in _collections)
        {
            if (left != 0)
            {
                findings.Add($"collection {id} has {-left} items more than its key says");
            }
        }
    }
}
