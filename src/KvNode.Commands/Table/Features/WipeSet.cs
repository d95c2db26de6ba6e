using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>A command that deletes keys without naming them: PDEL, FLUSHDB or FLUSHALL.</summary>
/// <param name="Pattern">Null: all keys.</param>
/// <param name="WallMs">The time of its log entry.</param>
internal sealed record Wipe(string Command, int Database, byte[]? Pattern, long WallMs)
{
    /// <summary>Stands for the database of a FLUSHALL.</summary>
    public const int AllDatabases = -1;
}

/// <summary>Wipes by the literal beginning of their patterns. An application may send a PDEL for each of its users, so a lookup must not try them all.</summary>
internal sealed class WipeSet
{
    private readonly Dictionary<byte[], List<(Wipe Wipe, KeyMatcher Keys)>> _byPrefix = new(KeyComparer.Instance);
    private readonly SortedSet<int> _prefixLengths = [];

    /// <summary>Of several equal wipes, the set keeps the earliest.</summary>
    public void Add(Wipe wipe)
    {
        var prefix = KeyPattern.PrefixOf(wipe.Pattern);
        _ = _prefixLengths.Add(prefix.Length);
        _ = _byPrefix.TryAdd(prefix, []);
        var wipes = _byPrefix[prefix];
        var equal = wipes.FindIndex(known => known.Wipe.Database == wipe.Database && known.Wipe.Pattern.AsSpan().SequenceEqual(wipe.Pattern));
        if (equal < 0)
        {
            wipes.Add((wipe, new KeyMatcher(wipe.Pattern ?? "*"u8)));
        }
        else if (wipe.WallMs < wipes[equal].Wipe.WallMs)
        {
            wipes[equal] = (wipe, wipes[equal].Keys);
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
        return Above(database, name, untilMs).Any(known => known.Keys.Matches(name));
    }

    /// <summary>Whether a wipe up to this time deletes all keys of the given one, and more.</summary>
    public bool Exceeds(Wipe wipe, long untilMs = long.MaxValue)
    {
        var prefix = KeyPattern.PrefixOf(wipe.Pattern);
        var isWhole = new KeyMatcher(wipe.Pattern ?? "*"u8).IsPrefix;
        return Above(wipe.Database, prefix, untilMs).Any(known => known.Keys.IsPrefix && (!isWhole || KeyPattern.PrefixOf(known.Wipe.Pattern).Length < prefix.Length));
    }

    /// <summary>The wipes with whose prefix a name begins.</summary>
    private IEnumerable<(Wipe Wipe, KeyMatcher Keys)> Above(int database, byte[] name, long untilMs) => _prefixLengths.TakeWhile(length => length <= name.Length)
        .SelectMany(length => _byPrefix.GetValueOrDefault(name[..length]) ?? [])
        .Where(known => known.Wipe.WallMs <= untilMs && (known.Wipe.Database == database || known.Wipe.Database == Wipe.AllDatabases));
}
