using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>A node's own index of the keys with <see cref="ItemTimes"/>. Its records are items of the id 0, which no collection has. PERSISTED.</summary>
/// <remarks>
/// <code>
/// c  table 1                          -> such keys 8 | those that go with their last member and have no time of their own 8
/// e  first time 6, table 1, user key  -> nothing
/// </code>
/// The flush keeps it exact on disk, because it meets each old head. In a write buffer a record may outlive its key: SET looks nothing up.
/// </remarks>
internal static class TimedIndex
{
    public const ulong Id = 0;
    public const byte Counts = (byte)'c';
    public const byte Entries = (byte)'e';

    /// <summary>Each entry begins so.</summary>
    public static byte[] EntriesPrefix => Name(Entries, 0);

    /// <summary>The time under which a stored value is listed; 0: it is not.</summary>
    public static long TimeOf(ReadOnlySpan<byte> stored) =>
        stored.IsEmpty || !ValueHead.HasItemTimes(stored) ? 0 : ValueHead.Times(stored).IndexedMs(ValueHead.Info(stored).ExpireAtMs);

    /// <summary>The part of a stored value in the counts.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static KeyCounts CountOf(ReadOnlySpan<byte> stored) => stored.IsEmpty || !ValueHead.HasItemTimes(stored) ? default : CountOf(ValueHead.Info(stored));

    public static KeyCounts CountOf(in KeyInfo info) => info.Kind != ItemTimes.Tag ? default : new(1, info is { ExpireAtMs: 0, EndMs: not 0 } ? 1 : 0);

    public static byte[] NameEntry(long timeMs, int table, ReadOnlySpan<byte> key)
    {
        var name = Name(Entries, ExpiryKey.BytesOf(table, key));
        _ = ExpiryKey.Write(name.AsSpan(Layout.ItemPrefixBytes), timeMs, table, key);
        return name;
    }

    /// <summary>Walks the entries of all layers by time. Behind an item's prefix each is an <see cref="ExpiryKey"/>.</summary>
    /// <param name="from">An entry's name; null: from the first.</param>
    public static MergedCursor Scan(LayerStack layers, byte[]? from = null) =>
        layers.ScanItems(Id, new KeyRange { Start = from ?? EntriesPrefix, End = Name(Entries + 1, 0), HasEnd = true });

    public static KeyCounts ReadCounts(DiskReader disk, int table)
    {
        var name = NameCounts(table);
        return disk.TryGetStored(Tables.Items, name, KeyHash.Of(Tables.Items, name), out var record) ? Parse(record) : default;
    }

    /// <summary>Adds to the counts of the tables. A table without such keys has no record.</summary>
    public static void AddCounts(DiskWriter writer, ByTable<KeyCounts> changes)
    {
        Span<byte> record = stackalloc byte[2 * sizeof(long)];
        for (var table = 0; table < changes.End; table++)
        {
            if (changes[table] == default)
            {
                continue;
            }

            var name = NameCounts(table);
            var counts = changes[table] + (writer.TryGetMended(Tables.Items, name, out var old) ? Parse(old) : default);
            _ = ItemTimes.WriteNumber(record, counts.Keys);
            _ = ItemTimes.WriteNumber(record[sizeof(long)..], counts.Expiring);
            if (counts.Keys == 0)
            {
                _ = writer.Delete(Tables.Items, name);
            }
            else
            {
                writer.PutStored(Tables.Items, name, record);
            }
        }
    }

    /// <summary>The disk has a key with such times.</summary>
    public static bool IsUsed(DiskReader disk)
    {
        using var items = disk.OpenCursor(Tables.Items);
        return items.SeekFirst() && items.Key.Length >= sizeof(ulong) && Layout.ReadId(items.Key) == Id && !FurtherKeys.IsOne(items.Key);
    }

    public static byte[] NameCounts(int table) => [.. Name(Counts, 0), .. ShortNumber.Write(stackalloc byte[ShortNumber.BytesMax], table)];

    public static KeyCounts Parse(ReadOnlySpan<byte> record) => new(ItemTimes.ReadNumber(record), ItemTimes.ReadNumber(record[sizeof(long)..]));

    /// <summary>The id, a kind, and room behind them.</summary>
    private static byte[] Name(byte kind, int furtherBytes)
    {
        var name = new byte[Layout.ItemPrefixBytes + furtherBytes];
        name[sizeof(ulong)] = kind;
        return name;
    }
}
