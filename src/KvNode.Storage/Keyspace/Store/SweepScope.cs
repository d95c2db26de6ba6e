namespace KvNode.Storage;

/// <summary>The keys from one to before another.</summary>
/// <param name="End">Null: the end of the database.</param>
internal sealed record KeySpan(byte[] Start, byte[]? End)
{
    public static KeySpan Whole { get; } = new([], null);
}

/// <summary>The keys that a <see cref="KeySweep"/> meets: those of one limited group, or all outside the limited groups. One thread at a time.</summary>
/// <param name="group">A position, or <see cref="KeyGroups.Rest"/>.</param>
public sealed class SweepScope(KeyGroups groups, int group)
{
    private static readonly KeySpan[] WholeDatabase = [KeySpan.Whole];

    // For each database that a limited group divides or fills.
    private readonly Dictionary<int, KeySpan[]> _spans = FindSpans(groups, group);

    public static SweepScope All { get; } = new(KeyGroups.None, KeyGroups.Rest);

    internal int Group => group;

    internal bool IsAll => !groups.HasLimits;

    internal bool Contains(int database, ReadOnlySpan<byte> key) => IsAll || groups.FindLimited(database, key) == group;

    internal PrefixMap PrefixesIn(DatabaseTables databases) => IsAll ? PrefixMap.Empty : groups.In(databases);

    /// <summary>In ascending order. A database that is wholly within the scope has <see cref="KeySpan.Whole"/>.</summary>
    internal KeySpan[] SpansIn(int database) => _spans.GetValueOrDefault(database, group == KeyGroups.Rest ? WholeDatabase : []);

    /// <summary>Moves a cursor on to the next key within the scope, unless it is on one.</summary>
    /// <returns>False: there is none.</returns>
    internal bool TryEnter(int database, DiskCursor records)
    {
        foreach (var span in Contains(database, records.Key) ? [] : SpansIn(database))
        {
            if (records.Key.SequenceCompareTo(span.Start) >= 0)
            {
                continue;
            }

            if (!records.SeekAtOrAfter(span.Start))
            {
                return false;
            }

            if (Contains(database, records.Key))
            {
                return true;
            }
        }

        return Contains(database, records.Key);
    }

    private static Dictionary<int, KeySpan[]> FindSpans(KeyGroups groups, int group)
    {
        var spans = new Dictionary<int, KeySpan[]>();
        if (group != KeyGroups.Rest)
        {
            byte[][] own = [.. groups.All[group].Prefixes];
            spans[groups.All[group].Database] = Array.ConvertAll(own, static prefix => prefix is [] ? KeySpan.Whole : new KeySpan(prefix, KeyRange.EndOf(prefix)));
            return spans;
        }

        foreach (var one in groups.All)
        {
            if (one.IsLimited && !spans.ContainsKey(one.Database))
            {
                spans[one.Database] = FindGaps(groups, one.Database);
            }
        }

        return spans;
    }

    private static KeySpan[] FindGaps(KeyGroups groups, int database)
    {
        var limited = new List<byte[]>();
        foreach (var one in groups.All)
        {
            limited.AddRange(one.IsLimited && one.Database == database ? one.Prefixes : []);
        }

        limited.Sort(KeyComparer.Instance);
        var gaps = new List<KeySpan>();
        byte[]? start = [];
        foreach (var prefix in limited)
        {
            if (start is not null && !start.AsSpan().SequenceEqual(prefix))
            {
                gaps.Add(new KeySpan(start, prefix));
            }

            start = KeyRange.EndOf(prefix);
        }

        return start is null ? [.. gaps] : [.. gaps, new KeySpan(start, null)];
    }
}
