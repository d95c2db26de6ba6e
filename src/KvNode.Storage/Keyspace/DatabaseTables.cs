using System.Collections.Immutable;
using System.Numerics;

namespace KvNode.Storage;

/// <summary>The table of each database, of those aside too. It is a node's own. Immutable.</summary>
/// <remarks>The first 16 databases and those aside of them begin with the tables 0 to 31. A further one has none until the writer selects it.</remarks>
internal sealed class DatabaseTables
{
    public const int FirstCount = 2 * StoreLimits.Databases;

    // By the byte of DatabaseCode.
    private readonly int[] _first;

    // The inverse of Further.
    private readonly ImmutableDictionary<int, int> _owners;

    private DatabaseTables(int[] first, ImmutableSortedDictionary<int, int> further, ImmutableDictionary<int, int> owners) =>
        (_first, Further, _owners) = (first, further, owners);

    public static DatabaseTables First { get; } = Begin();

    /// <summary>The tables of the databases from 16 on, and of those aside of them.</summary>
    public ImmutableSortedDictionary<int, int> Further { get; }

    /// <summary><see cref="Tables.Empty"/> if the database has none.</summary>
    public int this[int database] => database < StoreLimits.Databases ? _first[database] : Find(database);

    /// <summary>Negative: no database has the table.</summary>
    public int OwnerOf(int table)
    {
        var code = _first.AsSpan().IndexOf(table);
        return code >= 0 ? DatabaseCode.Read([(byte)code]) : _owners.GetValueOrDefault(table, -1);
    }

    /// <summary>A flush asks for each key, and most keys are of database 0.</summary>
    public bool Contains(int table) => table == _first[0] || OwnerOf(table) >= 0;

    /// <summary>The databases of clients that have a table, in order; or those whose database aside has one.</summary>
    public List<int> List(bool isAside = false)
    {
        var databases = new List<int>(StoreLimits.Databases);
        for (var database = 0; database < StoreLimits.Databases; database++)
        {
            databases.Add(database);
        }

        foreach (var (database, _) in Further)
        {
            if ((database >= DatabaseCode.FirstAside) == isAside)
            {
                databases.Add(database % DatabaseCode.FirstAside);
            }
        }

        return databases;
    }

    /// <summary>A bit for each table that a database has, or that has records.</summary>
    public BigInteger InUse(ByTable<KeyCounts> counts)
    {
        var bits = new byte[(Tables.End / 8) + 1];
        foreach (var table in (int[])[.. _first, .. Further.Values])
        {
            Add(table);
        }

        for (var table = 0; table < counts.End; table++)
        {
            if (counts[table].Keys != 0)
            {
                Add(table);
            }
        }

        return new BigInteger(bits, isUnsigned: true);

        void Add(int table) => bits[table / 8] |= (byte)(1 << (table % 8));
    }

    /// <param name="table">No other database has it.</param>
    public DatabaseTables With(int database, int table)
    {
        var code = DatabaseCode.FirstByteOf(database);
        if (code == DatabaseCode.Further)
        {
            return new DatabaseTables(_first, Further.SetItem(database, table), _owners.Remove(this[database]).SetItem(table, database));
        }

        int[] first = [.. _first];
        first[code] = table;
        return new DatabaseTables(first, Further, _owners);
    }

    /// <summary>Both databases have a table.</summary>
    public DatabaseTables Swap(int first, int second) => With(first, Tables.Empty).With(second, this[first]).With(first, this[second]);

    private static DatabaseTables Begin()
    {
        var first = new int[FirstCount];
        for (var table = 0; table < first.Length; table++)
        {
            first[table] = table;
        }

        return new DatabaseTables(first, ImmutableSortedDictionary<int, int>.Empty, ImmutableDictionary<int, int>.Empty);
    }

    private int Find(int database)
    {
        if (database == DatabaseCode.System)
        {
            return Tables.Replicated;
        }

        var code = DatabaseCode.FirstByteOf(database);
        return code == DatabaseCode.Further ? Further.GetValueOrDefault(database, Tables.Empty) : _first[code];
    }
}
