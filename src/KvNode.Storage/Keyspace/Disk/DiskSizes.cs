using System.Buffers;
using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The bytes of the records on disk, due keys included. A key counts with its items. A table that no database has counts nothing.</summary>
/// <remarks>
/// PERSISTED in <c>sys</c>. The records are a node's own, and can be made again from the data.
/// <code>
/// sizes        version 1, applied index 7 | tables 1 | for each: slot 1, counts 32 | next slot 1, next key | checksum 4
/// sized id 8   counted bytes of the collection's items 8, stored bytes 8 | checksum 4
/// counts       counted bytes 8, of keys that expire 8, stored bytes 8, keys 8
/// </code>
/// The number of tables and the slots are <see cref="ShortNumber"/>s.
/// A program that does not know them moves the applied index without them, and so makes them void. Records of another version are void too.
/// </remarks>
internal sealed class DiskSizes
{
    /// <summary>A collection with more items has a record <c>sized</c>. A smaller one is walked.</summary>
    public const int WalkedItemsMax = 64;

    /// <summary>Of the records, and of the rules in <see cref="RecordSizes"/>. Up to release 1.5.0 it was 0.</summary>
    public const ulong Version = 2;

    /// <summary>The <see cref="NextSlot"/> when all keys are counted. No table has it.</summary>
    public const int NoSlot = SizeSlots.OfSystem + 1;

    public const int CountsBytes = 4 * sizeof(long);

    public static ReadOnlySpan<byte> Key => "sizes"u8;

    public static ReadOnlySpan<byte> ItemsPrefix => "sized"u8;

    public ByTable<ByteCounts> Tables { get; } = new();

    public PrefixSizes Prefixes { get; set; } = new(PrefixMap.Empty);

    /// <summary>Only the keys before this slot and <see cref="NextKey"/> are counted.</summary>
    public int NextSlot { get; set; }

    public byte[] NextKey { get; set; } = [];

    public bool IsComplete => NextSlot == NoSlot;

    /// <returns>Null: the store has data, and no sizes of it.</returns>
    public static DiskSizes? Read(DiskReader reader)
    {
        if (!reader.TryGetSealed(Key, out var record) || BinaryPrimitives.ReadUInt64BigEndian(record) != StampOf(reader.State.AppliedIndex))
        {
            return !reader.Counts.AsSpan().ContainsAnyExcept(default(KeyCounts)) && reader.Records == 0 ? new DiskSizes { NextSlot = NoSlot } : null;
        }

        var sizes = new DiskSizes { Prefixes = PrefixSizes.Read(reader) };
        var rest = record[sizeof(ulong)..];
        for (var left = ShortNumber.Take(ref rest); left > 0; left--, rest = rest[CountsBytes..])
        {
            var slot = ShortNumber.Take(ref rest);
            sizes.Tables[slot] = ReadCounts(rest);
        }

        sizes.NextSlot = ShortNumber.Take(ref rest);
        sizes.NextKey = rest.ToArray();
        return sizes;
    }

    public static ByteCounts ReadCounts(ReadOnlySpan<byte> bytes) => new(
        ItemTimes.ReadNumber(bytes),
        ItemTimes.ReadNumber(bytes[sizeof(long)..]),
        ItemTimes.ReadNumber(bytes[(2 * sizeof(long))..]),
        ItemTimes.ReadNumber(bytes[(3 * sizeof(long))..]));

    public static void WriteCounts(ArrayBufferWriter<byte> record, ByteCounts counts)
    {
        Span<byte> number = stackalloc byte[sizeof(long)];
        foreach (var count in (ReadOnlySpan<long>)[counts.All, counts.Expiring, counts.Stored, counts.Keys])
        {
            record.Write(ItemTimes.WriteNumber(number, count));
        }
    }

    /// <summary>The bytes of a collection's items on disk.</summary>
    public static RecordSize OfItems(DiskReader reader, ulong id, ValueLayout? layout) =>
        reader.TryGetSealed(NameItems(id), out var record) ? ReadItems(record) : WalkItems(reader, id, layout);

    public static RecordSize ReadItems(ReadOnlySpan<byte> record) => new(ItemTimes.ReadNumber(record), ItemTimes.ReadNumber(record[sizeof(long)..]));

    public static RecordSize WalkItems(DiskReader reader, ulong id, ValueLayout? layout)
    {
        Span<byte> prefix = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(prefix, id);
        var size = default(RecordSize);
        using var items = reader.OpenCursor(Storage.Tables.Items);
        for (var more = items.SeekAtOrAfter(prefix); more && items.Key.StartsWith(prefix); more = items.MoveNext())
        {
            size += RecordSizes.OfItem(layout, items.Key, items.Value[..^RecordChecksum.Bytes]);
        }

        return size;
    }

    public static void WriteItems(DiskWriter writer, ulong id, RecordSize size)
    {
        Span<byte> record = stackalloc byte[2 * sizeof(long)];
        _ = ItemTimes.WriteNumber(record, size.Counted);
        _ = ItemTimes.WriteNumber(record[sizeof(long)..], size.Stored);
        writer.PutSealed(NameItems(id), record);
    }

    public static byte[] NameItems(ulong id)
    {
        var name = new byte[ItemsPrefix.Length + sizeof(ulong)];
        ItemsPrefix.CopyTo(name);
        BinaryPrimitives.WriteUInt64BigEndian(name.AsSpan(ItemsPrefix.Length), id);
        return name;
    }

    public static bool IsRecord(ReadOnlySpan<byte> name) => name.SequenceEqual(Key) || name.SequenceEqual(PrefixSizes.Key) || name.StartsWith(ItemsPrefix);

    public bool HasCounted(int table, ReadOnlySpan<byte> key) =>
        SizeSlots.SlotOf(table) is var slot && (IsComplete || slot < NextSlot || (slot == NextSlot && key.SequenceCompareTo(NextKey) < 0));

    public void Write(DiskWriter writer, ulong appliedIndex)
    {
        var record = new ArrayBufferWriter<byte>();
        Span<byte> number = stackalloc byte[sizeof(long)];
        record.Write(ItemTimes.WriteNumber(number, (long)StampOf(appliedIndex)));
        record.Write(ShortNumber.Write(number, Tables.End - Tables.AsSpan().Count(default(ByteCounts))));
        for (var slot = 0; slot < Tables.End; slot++)
        {
            if (Tables[slot] != default)
            {
                record.Write(ShortNumber.Write(number, slot));
                WriteCounts(record, Tables[slot]);
            }
        }

        record.Write(ShortNumber.Write(number, NextSlot));
        record.Write(NextKey);
        writer.PutSealed(Key, record.WrittenSpan);
        Prefixes.Write(writer, appliedIndex);
    }

    public static ulong StampOf(ulong appliedIndex) => (Version << 56) | appliedIndex;
}
