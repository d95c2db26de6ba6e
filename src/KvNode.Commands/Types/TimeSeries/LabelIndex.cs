using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Finds the keys that may hold a series with a label. It is replicated state in the system database.</summary>
/// <remarks>An entry is only a hint, which a query checks against the key. So DEL, expiry and eviction need not know the index, and a SET pays nothing for it.
/// An entry names no database, so MOVE, SWAPDB and a full sync keep it true. Each new entry lets a sweep check three old ones, which bounds the stale share.
/// PERSISTED: <code>
/// 'T'      -> hash: XXH3 of the label's value, seeded by that of its name 8 | key -> nothing
/// 'T' 's'  -> the entry behind which the sweep goes on
/// </code></remarks>
internal static class LabelIndex
{
    private const int SweptPerEntry = 3;

    // Writes in flight move the sweep on before a later one runs. So a write warms so many entries more than it checks.
    private const int SweptAhead = 128;

    private static ReadOnlySpan<byte> Entries => "T"u8;

    private static ReadOnlySpan<byte> SweepPosition => "Ts"u8;

    public static ulong HashOf(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value) => XxHash3.HashToUInt64(value, (long)XxHash3.HashToUInt64(name));

    /// <summary>Adds the labels of the series that a key has now. The series must be saved.</summary>
    public static void Add(WriteView db, ReadOnlySpan<byte> key)
    {
        var added = 0;
        for (var labels = new SeriesLabels(db.Series(key).Labels); labels.MoveNext();)
        {
            using var system = new SystemDatabase(db);
            using var entries = db.Hash(Entries);
            var entry = EntryOf(HashOf(labels.Name, labels.Value), key);
            added += !entries.TryGet(entry, out _) && entries.Set(entry, default) ? 1 : 0;
        }

        if (added > 0)
        {
            Sweep(db, SweptPerEntry * added);
        }
    }

    /// <summary>Names the records that <see cref="Add"/> reads when a key gets these labels: its entries, and the series that the sweep checks.</summary>
    public static void Warm(KeyspaceView db, ReadOnlySpan<byte> key, ReadOnlySpan<byte> bytes)
    {
        var selected = db.Database;
        using var system = new SystemDatabase(db);
        if (bytes.IsEmpty || key.Length > CommandLimits.KeyBytesMax || !db.WarmHead(Entries))
        {
            return;
        }

        var entries = new Collection(db, Entries, HashType.Tag);
        var swept = SweptAhead;
        for (var labels = new SeriesLabels(bytes); labels.MoveNext(); swept += SweptPerEntry)
        {
            _ = entries.Warm(Collection.Member, EntryOf(HashOf(labels.Name, labels.Value), key));
        }

        _ = db.TryGetRecord(SweepPosition, out var position);
        using var walk = entries.Scan(Collection.Member, new KeyRange { Start = position });
        for (; swept > 0 && walk.MoveNext(); swept--)
        {
            var entry = walk.Name.ToArray();
            if (WarmSeries(db, selected, entry) && !IsTrue(db, selected, entry))
            {
                db.ListDatabases().ForEach(database => WarmSeries(db, database, entry));
            }
        }
    }

    public static void Clear(WriteView db) => SystemDatabase.RemoveAll(db, Entries);

    /// <summary>Walks the entries of a label in the order of their keys. A key stands behind the 8 bytes of the hash.</summary>
    public static ItemCursor Scan(KeyspaceView db, ulong hash)
    {
        using var system = new SystemDatabase(db);
        var start = EntryOf(hash, default);
        var end = KeyRange.EndOf(start);
        return db.Hash(Entries).Scan(new KeyRange { Start = start, End = end, HasEnd = end is not null });
    }

    /// <summary>The keys of all series with labels in the selected database. Each comes once, for the entry of its first label.</summary>
    public static IEnumerable<byte[]> AllKeys(KeyspaceView db)
    {
        using var entries = ScanAll(db);
        while (entries.MoveNext())
        {
            var key = entries.Name[sizeof(ulong)..].ToArray();
            if (FirstHashOf(db, key) == BinaryPrimitives.ReadUInt64BigEndian(entries.Name))
            {
                yield return key;
            }
        }
    }

    private static ItemCursor ScanAll(KeyspaceView db)
    {
        using var system = new SystemDatabase(db);
        return db.Hash(Entries).Scan(default(KeyRange));
    }

    private static ulong? FirstHashOf(KeyspaceView db, byte[] key)
    {
        var labels = new SeriesLabels(db.Series(key).Labels);
        return labels.MoveNext() ? HashOf(labels.Name, labels.Value) : null;
    }

    private static byte[] EntryOf(ulong hash, ReadOnlySpan<byte> key)
    {
        var entry = new byte[sizeof(ulong) + key.Length];
        BinaryPrimitives.WriteUInt64BigEndian(entry, hash);
        key.CopyTo(entry.AsSpan(sizeof(ulong)));
        return entry;
    }

    private static void Sweep(WriteView db, int count)
    {
        var selected = db.Database;
        using var system = new SystemDatabase(db);
        var checkedEntries = new List<byte[]>();
        _ = db.TryGetRecord(SweepPosition, out var position);
        using (var walk = db.Hash(Entries).Scan(new KeyRange { Start = position, StartExclusive = !position.IsEmpty }))
        {
            while (checkedEntries.Count < count && walk.MoveNext())
            {
                checkedEntries.Add(walk.Name.ToArray());
            }
        }

        db.SetString(SweepPosition, checkedEntries.Count < count ? default : checkedEntries[^1]);
        List<int>? databases = null;
        foreach (var entry in checkedEntries.Where(entry => !IsTrue(db, selected, entry)))
        {
            // The lists differ between nodes in their empty databases, so the search has one price.
            db.Meter.Visit(0, StoreLimits.Databases);
            using (db.Meter.Pause())
            {
                databases ??= [.. db.ListDatabases(), .. db.ListDatabases(isAside: true).Select(KeyspaceView.AsideOf)];
                if (databases.Exists(database => IsTrue(db, database, entry)))
                {
                    continue;
                }
            }

            using var entries = db.Hash(Entries);
            _ = entries.Remove(entry);
        }
    }

    /// <returns>True when <see cref="IsTrue"/> lacks no page.</returns>
    private static bool WarmSeries(KeyspaceView db, int database, byte[] entry)
    {
        using var selected = new SelectedDatabase(db, database);
        var key = entry.AsSpan(sizeof(ulong));
        return db.WarmHead(key) && new Collection(db, key, SeriesType.Tag).Warm(SeriesValue.SettingKind, [SeriesValue.LabelsName]);
    }

    private static bool IsTrue(KeyspaceView db, int database, byte[] entry)
    {
        using var selected = new SelectedDatabase(db, database);
        for (var labels = new SeriesLabels(db.Series(entry.AsSpan(sizeof(ulong))).Labels); labels.MoveNext();)
        {
            db.Meter.Compute(1);
            if (HashOf(labels.Name, labels.Value) == BinaryPrimitives.ReadUInt64BigEndian(entry))
            {
                return true;
            }
        }

        return false;
    }
}
