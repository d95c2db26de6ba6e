namespace KvNode.Storage;

/// <summary>The keys of one database that have one of some prefixes. The store counts their size apart from the others.</summary>
/// <param name="Prefixes">In ascending order. The empty one stands for the whole database.</param>
/// <param name="IsLimited">The count must include each write at once, and a sweep of the other keys leaves these out.</param>
public sealed record KeyGroup(int Database, IReadOnlyList<byte[]> Prefixes, bool IsLimited)
{
    public bool HasSameKeys(KeyGroup other)
    {
        var isSame = Database == other.Database && Prefixes.Count == other.Prefixes.Count;
        for (var i = 0; isSame && i < Prefixes.Count; i++)
        {
            isSame = Prefixes[i].AsSpan().SequenceEqual(other.Prefixes[i]);
        }

        return isSame;
    }
}

/// <summary>Groups of keys that do not overlap. A group is known by its position. Immutable; any thread.</summary>
public sealed class KeyGroups
{
    /// <summary>In place of a position: the keys that no limited group has.</summary>
    public const int Rest = -1;

    /// <summary>The store counts no more groups.</summary>
    public const int CountMax = 64;

    private readonly PrefixMap _byDatabase;
    private volatile Resolved? _last;

    public KeyGroups(IReadOnlyList<KeyGroup> groups)
    {
        All = groups;
        HasLimits = Array.Exists<KeyGroup>([.. groups], static group => group.IsLimited);
        _byDatabase = new PrefixMap(PrefixesOf(static database => database));
    }

    public static KeyGroups None { get; } = new([]);

    public IReadOnlyList<KeyGroup> All { get; }

    public bool HasLimits { get; }

    /// <returns>The position of the key's group; negative if it has none.</returns>
    public int Find(int database, ReadOnlySpan<byte> key) => _byDatabase.Find(database, key) is >= 0 and var at ? _byDatabase[at].Group : Rest;

    /// <returns>The position of the key's group if that is limited; otherwise <see cref="Rest"/>.</returns>
    public int FindLimited(int database, ReadOnlySpan<byte> key) => _byDatabase.FindLimitedGroup(database, key);

    public bool IsSameAs(KeyGroups other)
    {
        var isSame = All.Count == other.All.Count;
        for (var i = 0; isSame && i < All.Count; i++)
        {
            isSame = All[i].IsLimited == other.All[i].IsLimited && All[i].HasSameKeys(other.All[i]);
        }

        return isSame;
    }

    /// <summary>The prefixes in the tables that their databases have now. The result stays the same object while the tables do.</summary>
    internal PrefixMap In(DatabaseTables databases)
    {
        if (All.Count == 0)
        {
            return PrefixMap.Empty;
        }

        var last = _last;
        if (last?.Databases != databases)
        {
            var prefixes = PrefixesOf(database => databases[database]).FindAll(static prefix => prefix.Table != Tables.Empty);
            _last = last = new Resolved(databases, new PrefixMap(prefixes));
        }

        return last.Map;
    }

    private List<GroupPrefix> PrefixesOf(Func<int, int> tableOf)
    {
        var prefixes = new List<GroupPrefix>();
        for (var group = 0; group < All.Count; group++)
        {
            foreach (var prefix in All[group].Prefixes)
            {
                prefixes.Add(new GroupPrefix(tableOf(All[group].Database), prefix, group, All[group].IsLimited));
            }
        }

        return prefixes;
    }

    private sealed record Resolved(DatabaseTables Databases, PrefixMap Map);
}
