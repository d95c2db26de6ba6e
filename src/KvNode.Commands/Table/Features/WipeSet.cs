using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>A command that deletes keys without naming them: PDEL, FLUSHDB or FLUSHALL.</summary>
/// <param name="Pattern">Null: all keys.</param>
/// <param name="WallMs">The time of its log entry.</param>
internal sealed record Wipe(string Command, int Database, byte[]? Pattern, long WallMs)
{
    /// <summary>Stands for the database of a FLUSHALL.</summary>
    public const int AllDatabases = -1;

    /// <summary>Each of its keys begins with these bytes.</summary>
    public byte[] Prefix { get; } = KeyPattern.PrefixOf(Pattern);

    public KeyMatcher Keys => field ??= new KeyMatcher(Pattern ?? "*"u8);

    /// <summary>Whether it deletes each key that begins with these bytes.</summary>
    public bool TakesAll(ReadOnlySpan<byte> start) => start.StartsWith(Prefix) && Keys.IsPrefix;

    /// <summary>Whether its pattern has all keys of the other's, and more.</summary>
    public bool Exceeds(Wipe other) => TakesAll(other.Prefix) && !other.TakesAll(Prefix);
}

/// <summary>Wipes by the literal beginning of their patterns. An application may send a PDEL for each of its users, so a lookup must not try them all.</summary>
internal sealed class WipeSet
{
    private readonly Dictionary<byte[], List<Repeats>> _byPrefix = new(KeyComparer.Instance);
    private readonly SortedSet<int> _prefixLengths = [];

    public void Add(Wipe wipe)
    {
        _ = _prefixLengths.Add(wipe.Prefix.Length);
        _ = _byPrefix.TryAdd(wipe.Prefix, []);
        var wipes = _byPrefix[wipe.Prefix];
        var equal = wipes.FindIndex(known => known.First.Database == wipe.Database && known.First.Pattern.AsSpan().SequenceEqual(wipe.Pattern));
        if (equal < 0)
        {
            wipes.Add(new Repeats(wipe, wipe.WallMs));
        }
        else
        {
            var (first, lastMs) = wipes[equal];
            wipes[equal] = new Repeats(wipe.WallMs < first.WallMs ? wipe : first, Math.Max(lastMs, wipe.WallMs));
        }
    }

    /// <summary>Whether a wipe up to this time deletes the key.</summary>
    public bool Deletes(int database, ReadOnlySpan<byte> key, long untilMs = long.MaxValue)
    {
        if (_byPrefix.Count == 0)
        {
            return false;
        }

        var name = key.ToArray();
        return Above(database, name, untilMs).Any(known => known.First.Keys.Matches(name));
    }

    /// <summary>Whether a wipe from this time on deletes the key.</summary>
    public bool DeletesSince(int database, byte[] key, long sinceMs) =>
        Above(database, key, long.MaxValue).Any(known => known.LastMs >= sinceMs && known.First.Keys.Matches(key));

    /// <summary>Whether a wipe up to this time deletes all keys of the given one, and more.</summary>
    public bool Exceeds(Wipe wipe, long untilMs = long.MaxValue) => Above(wipe.Database, wipe.Prefix, untilMs).Any(known => known.First.Exceeds(wipe));

    /// <summary>The wipes with whose prefix a name begins.</summary>
    private IEnumerable<Repeats> Above(int database, byte[] name, long untilMs) => _prefixLengths.TakeWhile(length => length <= name.Length)
        .SelectMany(length => _byPrefix.GetValueOrDefault(name[..length]) ?? [])
        .Where(known => known.First.WallMs <= untilMs && (known.First.Database == database || known.First.Database == Wipe.AllDatabases));

    /// <summary>All wipes with one pattern in one database.</summary>
    private readonly record struct Repeats(Wipe First, long LastMs);
}
