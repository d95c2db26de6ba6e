using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The tables of the store by number. The write buffer puts the number in front of each key.</summary>
/// <remarks>PERSISTED: numbers of user key tables stand in <c>sys databases</c> and in <c>e</c>; names are LMDB's.</remarks>
internal static class Tables
{
    /// <summary>Tables of user keys with a tree of their own: 0 to 63. Each of the first databases has one; the others wait for an emptied database.</summary>
    public const int KeyTables = 64;

    /// <summary>Items of collections: id 8, kind 1, member.</summary>
    public const byte Items = 64;

    /// <summary>Keys by time of expiry: milliseconds 6, table, user key.</summary>
    public const byte Expiry = 65;

    /// <summary>Replicated state that is no user key: see <see cref="KeyspaceView.SystemDatabase"/>.</summary>
    public const byte Replicated = 66;

    /// <summary>The buckets of long keys of all tables.</summary>
    public const byte Buckets = 67;

    public const int Count = 68;

    /// <summary>Stands for <c>sys</c> in lists of changed records. No table has this number.</summary>
    public const byte SystemRecords = Count;

    /// <summary>Always empty. Readers see it in the place of a database that has no table yet.</summary>
    public const int Empty = SystemRecords + 1;

    /// <summary>Further tables of user keys have the numbers from this one to before <see cref="End"/>.</summary>
    public const int FirstFurther = Empty + 1;

    public const int End = ushort.MaxValue;

    /// <summary>The table has no tree of its own. Its keys stand among the <see cref="Items"/>, behind a prefix.</summary>
    public static bool IsFurther(int table) => table >= Empty;

    /// <summary>Of a tree: a record that is no link can be verified by its name in the leaf.</summary>
    public static bool HasWholeNames(int table) => table < Buckets;

    public static bool HasUserKeys(int table) => table is < KeyTables or >= Empty;

    /// <summary>The next table of user keys.</summary>
    public static int After(int table) => table == KeyTables - 1 ? FirstFurther : table + 1;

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

/// <summary>Keys, and how many of them expire.</summary>
public readonly record struct KeyCounts(long Keys, long Expiring)
{
    public static KeyCounts operator +(KeyCounts left, KeyCounts right) =>
        new(left.Keys + right.Keys, left.Expiring + right.Expiring);

    public static KeyCounts operator -(KeyCounts left, KeyCounts right) =>
        new(left.Keys - right.Keys, left.Expiring - right.Expiring);

    /// <summary>One key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static KeyCounts Of(ReadOnlySpan<byte> stored) => new(1, ValueHead.ExpireAt(stored) == 0 ? 0 : 1);
}

/// <summary>A value for each table. It takes memory up to the highest table that has one. One thread at a time.</summary>
internal sealed class ByTable<T>
    where T : struct
{
    private T[] _values = new T[Tables.Count];

    /// <summary>All tables from this one on have the default.</summary>
    public int End => _values.Length;

    public T this[int table]
    {
        get => table < End ? _values[table] : default;
        set
        {
            if (table >= End)
            {
                Array.Resize(ref _values, Math.Min(2 * table, Tables.End));
            }

            _values[table] = value;
        }
    }

    public Span<T> AsSpan() => _values;

    public ByTable<T> Copy() => new() { _values = [.. _values] };
}
