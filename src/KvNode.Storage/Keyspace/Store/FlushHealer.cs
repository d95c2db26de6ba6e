using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Tells a <see cref="FlushPass"/> what it would have learned from a key's old value, if that value is rotten.</summary>
/// <remarks>
/// <para>The old head names the key's records in the indexes of expiry, and its items. One wrong bit in it would make the flush delete the items of
/// another key. So the flush uses a rotten head only if <see cref="WrongBit"/> can mend it.</para>
/// <para>Otherwise it finds these records from the other side, which reads the whole store: the indexes name the key, and the items are those that no
/// sound head owns. One survey serves all rotten heads of a transaction. It reads the state that the transaction began with.</para>
/// </remarks>
/// <param name="timedChanges">The pass's changes to the counts of the <see cref="TimedIndex"/>.</param>
internal sealed class FlushHealer(DiskWriter writer, RottenRecords rotten, FlushProgress progress, ByTable<KeyCounts> timedChanges)
{
    // The heads that cannot be mended and are not replaced yet, by table and key as an ExpiryKey has them. Null: there was no survey.
    private SortedDictionary<byte[], Indexed>? _unreadable;
    private readonly List<ulong> _owned = [];

    /// <summary>The pass has replaced a rotten value, whose size it cannot know.</summary>
    public bool HasHealed { get; private set; }

    /// <summary>The caller is about to replace or delete this record, which does not match its checksum.</summary>
    /// <returns>The true value, or a string that expires when the index says. The record's span is dead.</returns>
    public ReadOnlySpan<byte> Heal(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        var name = writer.NameOf(table, key);
        rotten.Pass(writer.Before, FurtherKeys.TreeOf(table), name, record);
        HasHealed = true;
        if (WrongBit.Mend(name, record) is { } mended)
        {
            return mended.AsSpan(..^RecordChecksum.Bytes);
        }

        // The name may be wrong too, and the index would then keep a record under the true one.
        if (!rotten.RebuildsExpiries && writer.Before.CountKeys(table).Expiring > 0)
        {
            throw rotten.OrderRebuild();
        }

        _unreadable ??= Survey();
        if (!_unreadable.Remove(NameOf(table, key), out var indexed))
        {
            throw DamagedRecord.Of($"key {KeyText.Show(key)} is rotten, and a walk of its table does not find it so");
        }

        if (indexed.ItemTimeMs != 0)
        {
            _ = writer.Delete(Tables.Items, TimedIndex.NameEntry(indexed.ItemTimeMs, table, key));
        }

        var head = new byte[ValueHead.BytesMax];
        return head.AsSpan(0, ValueHead.Write(head, new KeyInfo(ValueKind.String, Revision: 0, indexed.ExpireAtMs)));
    }

    /// <summary>The collections of the heads that could not be mended. While one such head is left, nobody knows which are its items, and all stay.</summary>
    public List<ulong> FindOrphans()
    {
        var orphans = new List<ulong>();
        if (_unreadable is not { Count: 0 })
        {
            return orphans;
        }

        _owned.Sort();
        using var items = writer.Before.OpenCursor(Tables.Items);
        var next = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(next, Layout.FirstId);
        while (items.SeekAtOrAfter(next))
        {
            progress.Step(records: 0);
            var id = Layout.ReadId(items.Key);
            if (id >= writer.Before.State.NextCollectionId)
            {
                break;
            }

            if (_owned.BinarySearch(id) < 0)
            {
                orphans.Add(id);
            }

            BinaryPrimitives.WriteUInt64BigEndian(next, id + 1);
        }

        return orphans;
    }

    /// <summary>Removes the wrong records of the index of expiry, and adds the missing ones. This reads the whole store, before any other change.</summary>
    /// <param name="counts">Each table gets the number of its records as that of its expiring keys.</param>
    public void RebuildExpiryIndex(ByTable<KeyCounts> counts)
    {
        foreach (ref var count in counts.AsSpan())
        {
            count = count with { Expiring = 0 };
        }

        using (var index = writer.Before.OpenCursor(Tables.Expiry))
        {
            for (var more = index.SeekFirst(); more; more = index.MoveNext())
            {
                progress.Step(records: 0);
                if (ExpiryRecord.IsTrue(writer.Before, index.Key, index.Value))
                {
                    Count(ExpiryKey.Table(index.Key));
                }
                else if (!writer.Delete(Tables.Expiry, index.Key))
                {
                    throw DamagedRecord.Of($"no search leads to the record {KeyText.Show(index.Key)} of the index of expiry");
                }
            }
        }

        var entries = new KeyList();
        VisitHeads((table, key, stored) =>
        {
            if (stored.IsEmpty || ValueHead.ExpireAt(stored) is not (not 0 and var expireAtMs))
            {
                return;
            }

            entries.Add(Tables.Expiry, ExpiryKey.Write(new byte[ExpiryKey.BytesOf(table, key)], expireAtMs, table, key));
            if (entries.IsFull)
            {
                AddMissing();
            }
        });
        AddMissing();

        // In the order of the index, because a page that is met twice is written twice.
        void AddMissing()
        {
            entries.Sort();
            for (var i = 0; i < entries.Count; i++)
            {
                if (!writer.TryGet(Tables.Expiry, entries.KeyAt(i), out _))
                {
                    writer.PutIndexed(Tables.Expiry, entries.KeyAt(i));
                    Count(ExpiryKey.Table(entries.KeyAt(i)));
                }
            }

            entries.Clear();
        }

        void Count(int table) => counts[table] += new KeyCounts(0, Tables.HasUserKeys(table) ? 1 : 0);
    }

    private static byte[] NameOf(int table, ReadOnlySpan<byte> key) => [.. ShortNumber.Write(stackalloc byte[ShortNumber.BytesMax], table), .. key];

    private SortedDictionary<byte[], Indexed> Survey()
    {
        var unreadable = new SortedDictionary<byte[], Indexed>(KeyComparer.Instance);
        var timed = new ByTable<KeyCounts>();
        var damagedTables = new HashSet<int>();
        VisitHeads((table, key, stored) =>
        {
            timed[table] += TimedIndex.CountOf(stored);
            if (stored.IsEmpty)
            {
                unreadable[NameOf(table, key)] = new Indexed();
                _ = damagedTables.Add(table);
            }
            else if (ValueHead.CollectionId(stored) is not 0 and var id)
            {
                _owned.Add(id);
            }
        });

        // From now on these counts leave out all unreadable heads.
        foreach (var table in damagedTables)
        {
            timedChanges[table] += timed[table] - TimedIndex.ReadCounts(writer.Before, table);
        }

        VisitIndex(Tables.Expiry, [], unreadable, static (indexed, timeMs) => indexed.ExpireAtMs = timeMs);
        VisitIndex(Tables.Items, TimedIndex.EntriesPrefix, unreadable, static (indexed, timeMs) => indexed.ItemTimeMs = timeMs);
        return unreadable;
    }

    /// <param name="visit">Gets the table, the key and the true value. The value is empty if it cannot be mended.</param>
    private void VisitHeads(Action<int, ReadOnlySpan<byte>, ReadOnlySpan<byte>> visit)
    {
        for (var slot = 0; slot < writer.Before.Counts.End; slot = SizeSlots.After(slot))
        {
            var table = SizeSlots.TableAt(slot);
            using var keys = writer.Before.OpenCursor(table);
            for (var more = keys.SeekFirst(); more; more = keys.MoveNext())
            {
                var record = keys.Value;
                progress.Step(records: 0, record.Length);
                record = writer.Before.VerifyOrPass(FurtherKeys.TreeOf(table), keys.Name, record) ? record : WrongBit.Mend(keys.Name, record);
                visit(table, keys.Key, record.IsEmpty ? default : record[..^RecordChecksum.Bytes]);
            }
        }
    }

    /// <param name="prefix">An <see cref="ExpiryKey"/> follows it in each record of the index.</param>
    private void VisitIndex(int table, byte[] prefix, SortedDictionary<byte[], Indexed> unreadable, Action<Indexed, long> note)
    {
        using var index = writer.Before.OpenCursor(table);
        for (var more = index.SeekAtOrAfter(prefix); more && index.Key.StartsWith(prefix); more = index.MoveNext())
        {
            progress.Step(records: 0);
            var entry = index.Key[prefix.Length..];
            if (ExpiryKey.IsWellFormed(entry) && unreadable.TryGetValue(NameOf(ExpiryKey.Table(entry), ExpiryKey.UserKey(entry)), out var indexed))
            {
                note(indexed, ExpiryKey.ExpireAt(entry));
            }
        }
    }

    /// <summary>The times under which the two indexes list a key; 0: an index does not.</summary>
    private sealed class Indexed
    {
        public long ExpireAtMs { get; set; }

        public long ItemTimeMs { get; set; }
    }
}
