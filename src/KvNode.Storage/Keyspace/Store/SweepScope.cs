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

    private readonly Dictionary<int, KeySpan[]> _spans = groups.All.Where(static one => one.IsLimited).Select(static one => one.Database).Distinct()
        .ToDictionary(static database => database, database => FindSpans(groups, group, database));

    public static SweepScope All { get; } = new(KeyGroups.None, KeyGroups.Rest);

    internal int Group => group;

    internal bool IsAll => !groups.HasLimits;

    internal bool Contains(int database, ReadOnlySpan<byte> key) => IsAll || groups.FindLimited(database, key) == group;

    internal PrefixMap PrefixesIn(DatabaseTables databases) => IsAll ? PrefixMap.Empty : groups.In(databases);

    /// <summary>In ascending order. A database that is wholly within the scope has <see cref="KeySpan.Whole"/>.</summary>
    internal KeySpan[] SpansIn(int database) => _spans.GetValueOrDefault(database) ?? (group == KeyGroups.Rest ? WholeDatabase : []);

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

    private static KeySpan[] FindSpans(KeyGroups groups, int group, int database)
    {
        if (group != KeyGroups.Rest)
        {
            var own = groups.All[group].Database == database ? groups.All[group].Prefixes : [];
            return [.. own.Select(static prefix => prefix is [] ? KeySpan.Whole : new KeySpan(prefix, KeyRange.EndOf(prefix)))];
        }

        var gaps = new List<KeySpan>();
        byte[]? start = [];
        foreach (var prefix in groups.All.Where(one => one.IsLimited && one.Database == database).SelectMany(static one => one.Prefixes).Order(KeyComparer.Instance))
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
