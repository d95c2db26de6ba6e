using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The record <c>sys databases</c>.</summary>
/// <remarks>PERSISTED, big-endian.
/// <code>
/// record   tables of the first 32 databases, 1 each; FF: an entry has it | counts of the tables 0 to 63 | entry ...
/// counts   keys 8 | those that expire 8
/// entry    table 2 | its database 2; FFFF: none | counts        one for each further database or table, from cluster level 4 on
/// </code></remarks>
internal static class DatabasesRecord
{
    /// <summary>Without entries.</summary>
    public const int Bytes = DatabaseTables.FirstCount + (Tables.KeyTables * CountBytes);

    private const int CountBytes = 2 * sizeof(long);
    private const int CountAt = 2 * sizeof(ushort);
    private const int EntryBytes = CountAt + CountBytes;
    private const byte InEntry = byte.MaxValue;

    public static byte[] Of(DatabaseTables tables, ByTable<KeyCounts> counts)
    {
        var entries = new SortedSet<int>(tables.Further.Values);
        for (var table = Tables.FirstFurther; table < counts.End; table++)
        {
            if (counts[table] != default)
            {
                _ = entries.Add(table);
            }
        }

        var record = new byte[Bytes];
        for (byte code = 0; code < DatabaseTables.FirstCount; code++)
        {
            var table = tables[DatabaseCode.Read([code])];
            record[code] = Tables.IsFurther(table) ? InEntry : (byte)table;
            if (record[code] == InEntry)
            {
                _ = entries.Add(table);
            }
        }

        for (var table = 0; table < Tables.KeyTables; table++)
        {
            WriteCount(record.AsSpan(DatabaseTables.FirstCount + (table * CountBytes)), counts[table]);
        }

        Array.Resize(ref record, Bytes + (entries.Count * EntryBytes));
        var entry = record.AsSpan(Bytes);
        foreach (var table in entries)
        {
            BinaryPrimitives.WriteUInt16BigEndian(entry, (ushort)table);
            BinaryPrimitives.WriteInt16BigEndian(entry[sizeof(ushort)..], (short)tables.OwnerOf(table));
            WriteCount(entry[CountAt..], counts[table]);
            entry = entry[EntryBytes..];
        }

        return record;
    }

    /// <summary>The records of each table of user keys, those that are due and not yet removed included.</summary>
    /// <returns>Null: the record has a wrong length, or a number out of range.</returns>
    public static ByTable<KeyCounts>? ReadCounts(ReadOnlySpan<byte> record)
    {
        if (record.Length < Bytes || (record.Length - Bytes) % EntryBytes != 0)
        {
            return null;
        }

        var counts = new ByTable<KeyCounts>();
        for (var table = 0; table < Tables.KeyTables; table++)
        {
            counts[table] = ReadCount(record[(DatabaseTables.FirstCount + (table * CountBytes))..]);
        }

        for (var entry = record[Bytes..]; !entry.IsEmpty; entry = entry[EntryBytes..])
        {
            int table = BinaryPrimitives.ReadUInt16BigEndian(entry);
            if (table is (>= Tables.KeyTables and < Tables.FirstFurther) or Tables.End)
            {
                return null;
            }

            counts[table] = ReadCount(entry[CountAt..]);
        }

        return counts;
    }

    /// <returns>Null: as for <see cref="ReadCounts"/>, or a database has no table of its own.</returns>
    public static DatabaseTables? ReadTables(ReadOnlySpan<byte> record)
    {
        if (ReadCounts(record) is null)
        {
            return null;
        }

        var tables = DatabaseTables.First;
        for (byte code = 0; code < DatabaseTables.FirstCount; code++)
        {
            tables = tables.With(DatabaseCode.Read([code]), record[code] < Tables.KeyTables ? record[code] : Tables.Empty);
        }

        for (var entry = record[Bytes..]; !entry.IsEmpty; entry = entry[EntryBytes..])
        {
            if (BinaryPrimitives.ReadInt16BigEndian(entry[sizeof(ushort)..]) is >= 0 and var database)
            {
                tables = tables.With(database, BinaryPrimitives.ReadUInt16BigEndian(entry));
            }
        }

        var distinct = System.Numerics.BigInteger.PopCount(tables.InUse(new ByTable<KeyCounts>()));
        return distinct == DatabaseTables.FirstCount + tables.Further.Count && !tables.Contains(Tables.Empty) ? tables : null;
    }

    private static KeyCounts ReadCount(ReadOnlySpan<byte> count) =>
        new(BinaryPrimitives.ReadInt64BigEndian(count), BinaryPrimitives.ReadInt64BigEndian(count[sizeof(long)..]));

    private static void WriteCount(Span<byte> target, KeyCounts count)
    {
        BinaryPrimitives.WriteInt64BigEndian(target, count.Keys);
        BinaryPrimitives.WriteInt64BigEndian(target[sizeof(long)..], count.Expiring);
    }
}
