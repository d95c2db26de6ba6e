namespace KvNode.Storage;

/// <summary>The keys of one database that have one of some prefixes. The store counts their size apart from the others.</summary>
/// <param name="Prefixes">In ascending order. The empty one stands for the whole database.</param>
/// <param name="IsLimited">The count must include each write at once, and a sweep of the other keys leaves these out.</param>
public sealed record KeyGroup(int Database, IReadOnlyList<byte[]> Prefixes, bool IsLimited)
{
    public bool HasSameKeys(KeyGroup other) => Database == other.Database && Prefixes.SequenceEqual(other.Prefixes, KeyComparer.Instance);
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
        HasLimits = groups.Any(static group => group.IsLimited);
        _byDatabase = new PrefixMap(PrefixesOf(static database => database));
    }

    public static KeyGroups None { get; } = new([]);

    public IReadOnlyList<KeyGroup> All { get; }

    public bool HasLimits { get; }

    /// <returns>The position of the key's group; negative if it has none.</returns>
    public int Find(int database, ReadOnlySpan<byte> key) => _byDatabase.Find(database, key) is >= 0 and var at ? _byDatabase[at].Group : Rest;

    /// <returns>The position of the key's group if that is limited; otherwise <see cref="Rest"/>.</returns>
    public int FindLimited(int database, ReadOnlySpan<byte> key) => _byDatabase.FindLimitedGroup(database, key);

    public bool IsSameAs(KeyGroups other) => ReferenceEquals(this, other)
        || (All.Count == other.All.Count && All.Zip(other.All).All(static pair => pair.First.IsLimited == pair.Second.IsLimited && pair.First.HasSameKeys(pair.Second)));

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
            var prefixes = PrefixesOf(database => databases[database]).Where(static prefix => prefix.Table != Tables.Empty);
            _last = last = new Resolved(databases, new PrefixMap(prefixes));
        }

        return last.Map;
    }

    private IEnumerable<GroupPrefix> PrefixesOf(Func<int, int> tableOf) =>
        All.SelectMany((group, at) => group.Prefixes.Select(prefix => new GroupPrefix(tableOf(group.Database), prefix, at, group.IsLimited)));

    private sealed record Resolved(DatabaseTables Databases, PrefixMap Map);
}
