using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The tables of the store by number. The write buffer puts the number in front of each key.</summary>
/// <remarks>PERSISTED: numbers of user key tables stand in <c>sys databases</c> and in <c>e</c>; names are LMDB's.</remarks>
internal static class Tables
{
    /// <summary>Tables of user keys: numbers 0 to 63. Each database has one; the others wait for an emptied database.</summary>
    public const int KeyTables = 64;

    /// <summary>Items of collections: id 8, kind 1, member.</summary>
    public const byte Items = 64;

    /// <summary>Keys by time of expiry: milliseconds 6, table 1, user key.</summary>
    public const byte Expiry = 65;

    /// <summary>Replicated state that is no user key: see <see cref="KeyspaceView.SystemDatabase"/>.</summary>
    public const byte Replicated = 66;

    /// <summary>The buckets of long keys of all tables.</summary>
    public const byte Buckets = 67;

    public const int Count = 68;

    /// <summary>Stands for <c>sys</c> in lists of changed records. No table has this number.</summary>
    public const byte SystemRecords = Count;

    /// <summary>Name of the table in LMDB.</summary>
    public static byte[] Name(int table) => table switch
    {
        Items => "c"u8.ToArray(),
        Expiry => "e"u8.ToArray(),
        Replicated => "r"u8.ToArray(),
        Buckets => "x"u8.ToArray(),
        SystemRecords => "sys"u8.ToArray(),
        _ => Numbered("d"u8, table),
    };

    /// <summary><see cref="Name"/> of each table, and of <see cref="SystemRecords"/>.</summary>
    public static byte[][] Names { get; } = NameAll();

    /// <summary>Names of the records in <c>sys</c> that hold the tables' empty keys, which LMDB cannot store.</summary>
    public static byte[][] EmptyKeyNames { get; } = NameEmptyKeys();

    private static byte[][] NameAll()
    {
        var names = new byte[Count + 1][];
        for (var table = 0; table < names.Length; table++)
        {
            names[table] = Name(table);
        }

        return names;
    }

    private static byte[][] NameEmptyKeys()
    {
        var names = new byte[KeyTables][];
        for (var table = 0; table < names.Length; table++)
        {
            names[table] = Numbered("empty"u8, table);
        }

        return names;
    }

    private static byte[] Numbered(ReadOnlySpan<byte> name, int table) =>
        table == 0 ? name.ToArray() : [.. name, .. System.Text.Encoding.ASCII.GetBytes($"{table}")];
}

/// <summary>The table of each database, of those aside too. Database n begins with table n.</summary>
[InlineArray(Count)]
internal struct DatabaseTables
{
    public const int Count = 2 * StoreLimits.Databases;

    private byte _table;

    public static DatabaseTables First
    {
        get
        {
            var tables = default(DatabaseTables);
            for (var database = 0; database < Count; database++)
            {
                tables[database] = (byte)database;
            }

            return tables;
        }
    }

    /// <summary>A bit for each table that a database has.</summary>
    public readonly ulong Mask
    {
        get
        {
            var mask = 0UL;
            foreach (var table in this)
            {
                mask |= 1UL << table;
            }

            return mask;
        }
    }

    public readonly bool Contains(byte table) => (Mask & (1UL << table)) != 0;
}

/// <summary>Keys, and how many of them expire.</summary>
public readonly record struct KeyCounts(long Keys, long Expiring)
{
    public static KeyCounts operator +(KeyCounts left, KeyCounts right) =>
        new(left.Keys + right.Keys, left.Expiring + right.Expiring);

    public static KeyCounts operator -(KeyCounts left, KeyCounts right) =>
        new(left.Keys - right.Keys, left.Expiring - right.Expiring);

    /// <summary>One key.</summary>
    internal static KeyCounts Of(ReadOnlySpan<byte> stored) => new(1, ValueHead.ExpireAt(stored) == 0 ? 0 : 1);
}

/// <summary>Records of each table of user keys, those that are due and not yet removed included.</summary>
[InlineArray(Tables.KeyTables)]
internal struct TableCounts
{
    private KeyCounts _count;

    /// <summary>A bit for each table that has records.</summary>
    public readonly ulong Mask
    {
        get
        {
            var mask = 0UL;
            for (var table = 0; table < Tables.KeyTables; table++)
            {
                mask |= this[table].Keys == 0 ? 0 : 1UL << table;
            }

            return mask;
        }
    }
}

/// <summary>The record <c>sys databases</c>: 32 table numbers, then for 64 tables keys 8 and expiring keys 8. PERSISTED.</summary>
internal static class DatabasesRecord
{
    public const int Bytes = DatabaseTables.Count + (Tables.KeyTables * CountBytes);

    private const int CountBytes = 2 * sizeof(long);

    public static void Write(Span<byte> target, in DatabaseTables tables, in TableCounts counts)
    {
        ((ReadOnlySpan<byte>)tables).CopyTo(target);
        for (var table = 0; table < Tables.KeyTables; table++)
        {
            var count = target[(DatabaseTables.Count + (table * CountBytes))..];
            BinaryPrimitives.WriteInt64BigEndian(count, counts[table].Keys);
            BinaryPrimitives.WriteInt64BigEndian(count[sizeof(long)..], counts[table].Expiring);
        }
    }

    /// <summary>False when the record is damaged: its length, a number out of range, or one table of two databases.</summary>
    public static bool TryRead(ReadOnlySpan<byte> record, out DatabaseTables tables, out TableCounts counts)
    {
        tables = default;
        counts = default;
        if (record.Length != Bytes || record[..DatabaseTables.Count].ContainsAnyExceptInRange((byte)0, (byte)(Tables.KeyTables - 1)))
        {
            return false;
        }

        record[..DatabaseTables.Count].CopyTo(tables);
        for (var table = 0; table < Tables.KeyTables; table++)
        {
            counts[table] = ReadCount(record, table);
        }

        return BitOperations.PopCount(tables.Mask) == DatabaseTables.Count;
    }

    public static KeyCounts ReadCount(ReadOnlySpan<byte> record, int table)
    {
        var count = record[(DatabaseTables.Count + (table * CountBytes))..];
        return new KeyCounts(BinaryPrimitives.ReadInt64BigEndian(count), BinaryPrimitives.ReadInt64BigEndian(count[sizeof(long)..]));
    }
}
