using System.Buffers;
using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The bytes of the records on disk, due keys included. A key counts with its items. A table that no database has counts nothing.</summary>
/// <remarks>
/// PERSISTED in <c>sys</c>. The records are a node's own, and can be made again from the data.
/// <code>
/// sizes        applied index 8 | tables 1 | for each: slot 1, bytes 8, of keys that expire 8 | next slot 1, next key | checksum 4
/// sized id 8   bytes of the collection's items 8 | checksum 4
/// </code>
/// A program that does not know them moves the applied index without them, and so makes them void.
/// </remarks>
internal sealed class DiskSizes
{
    /// <summary>A collection with more items has a record <c>sized</c>. A smaller one is walked.</summary>
    public const int WalkedItemsMax = 64;

    private const int EntryBytes = 1 + (2 * sizeof(long));

    private TableBytes _tables;

    public static ReadOnlySpan<byte> Key => "sizes"u8;

    public static ReadOnlySpan<byte> ItemsPrefix => "sized"u8;

    public ref TableBytes Tables => ref _tables;

    /// <summary>Only the keys before this slot and <see cref="NextKey"/> are counted.</summary>
    public int NextSlot { get; set; }

    public byte[] NextKey { get; set; } = [];

    public bool IsComplete => NextSlot == TableBytes.Slots;

    /// <returns>Null: the store has data, and no sizes of it.</returns>
    public static DiskSizes? Read(DiskReader reader)
    {
        if (!reader.TryGetSealed(Key, out var record) || BinaryPrimitives.ReadUInt64BigEndian(record) != reader.State.AppliedIndex)
        {
            reader.ReadDatabases(out _, out var counts);
            return counts.Mask == 0 && reader.Records == 0 ? new DiskSizes { NextSlot = TableBytes.Slots } : null;
        }

        var sizes = new DiskSizes();
        var rest = record[(sizeof(ulong) + 1)..];
        for (var left = record[sizeof(ulong)]; left > 0; left--, rest = rest[EntryBytes..])
        {
            sizes.Tables[rest[0]] = new ByteCounts(ItemTimes.ReadNumber(rest[1..]), ItemTimes.ReadNumber(rest[(1 + sizeof(long))..]));
        }

        (sizes.NextSlot, sizes.NextKey) = (rest[0], rest[1..].ToArray());
        return sizes;
    }

    /// <summary>The bytes of a collection's items on disk.</summary>
    public static long OfItems(DiskReader reader, ulong id) =>
        reader.TryGetSealed(NameItems(id), out var record) ? ItemTimes.ReadNumber(record) : WalkItems(reader, id);

    public static long WalkItems(DiskReader reader, ulong id)
    {
        Span<byte> prefix = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(prefix, id);
        var bytes = 0L;
        using var items = reader.OpenCursor(Storage.Tables.Items);
        for (var more = items.SeekAtOrAfter(prefix); more && items.Key.StartsWith(prefix); more = items.MoveNext())
        {
            bytes += RecordSizes.OfItem(items.Key.Length, items.Value.Length - RecordChecksum.Bytes);
        }

        return bytes;
    }

    public static void WriteItems(DiskWriter writer, ulong id, long bytes) =>
        writer.PutSealed(NameItems(id), ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], bytes));

    public static byte[] NameItems(ulong id)
    {
        var name = new byte[ItemsPrefix.Length + sizeof(ulong)];
        ItemsPrefix.CopyTo(name);
        BinaryPrimitives.WriteUInt64BigEndian(name.AsSpan(ItemsPrefix.Length), id);
        return name;
    }

    public static bool IsRecord(ReadOnlySpan<byte> name) => name.SequenceEqual(Key) || name.StartsWith(ItemsPrefix);

    public bool HasCounted(byte table, ReadOnlySpan<byte> key) =>
        TableBytes.SlotOf(table) is var slot && (slot < NextSlot || (slot == NextSlot && key.SequenceCompareTo(NextKey) < 0));

    public void Write(DiskWriter writer, ulong appliedIndex)
    {
        var record = new ArrayBufferWriter<byte>();
        Span<byte> number = stackalloc byte[sizeof(long)];
        record.Write(ItemTimes.WriteNumber(number, (long)appliedIndex));
        record.Write([(byte)(TableBytes.Slots - ((ReadOnlySpan<ByteCounts>)_tables).Count(default(ByteCounts)))]);
        for (var slot = 0; slot < TableBytes.Slots; slot++)
        {
            if (_tables[slot] != default)
            {
                record.Write([(byte)slot]);
                record.Write(ItemTimes.WriteNumber(number, _tables[slot].All));
                record.Write(ItemTimes.WriteNumber(number, _tables[slot].Expiring));
            }
        }

        record.Write([(byte)NextSlot]);
        record.Write(NextKey);
        writer.PutSealed(Key, record.WrittenSpan);
    }
}
