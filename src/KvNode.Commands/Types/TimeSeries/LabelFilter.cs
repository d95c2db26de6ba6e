using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>One condition on a label: <c>l=v</c>, <c>l=(v,w)</c>, <c>l=</c> for a series without it, or one of these with <c>!=</c>.</summary>
/// <param name="Values">The empty value stands for the absence of the label.</param>
internal sealed record LabelFilter(byte[] Name, HashSet<byte[]> Values, bool IsNegated)
{
    // The memory of a key in a result, beside its bytes.
    public const int KeyBytes = 80;

    /// <summary>The index has all series that pass.</summary>
    private bool IsMatcher => !IsNegated && !Values.Contains([]);

    /// <returns>The keys of the series that pass all filters, ascending; null after the error has been written.</returns>
    public static List<byte[]>? Find(KeyspaceView db, IEnumerable<byte[]> words, RespWriter reply)
    {
        var parsed = words.Select(static word => Parse(word)).ToList();
        var filters = parsed.OfType<LabelFilter>().ToList();
        if (filters.Count < parsed.Count || !filters.Exists(static filter => filter.IsMatcher))
        {
            reply.Error(filters.Count < parsed.Count ? "ERR TSDB: failed parsing labels"u8 : "ERR TSDB: please provide at least one matcher"u8);
            return null;
        }

        var keys = new SortedSet<byte[]>(KeyComparer.Instance);
        foreach (var key in Narrowest(db, filters.FindAll(static filter => filter.IsMatcher)).Candidates(db))
        {
            if (MayFind(db, key) && Passes(db, key, filters) && keys.Add(key))
            {
                db.Meter.Hold(KeyBytes + key.Length);
            }
        }

        return [.. keys];
    }

    /// <summary>A spread series can get labels from RESTORE or <c>ts-compaction-policy</c>. No query finds it, so that no move changes a result.</summary>
    public static bool MayFind(KeyspaceView db, byte[] key) => SlotTable.In(db)?.Rule.IsSpread(db.Database, key) != true;

    private static LabelFilter? Parse(ReadOnlySpan<byte> word)
    {
        var at = word.IndexOf((byte)'=');
        var isNegated = at > 0 && word[at - 1] == '!';
        if (at < (isNegated ? 2 : 1))
        {
            return null;
        }

        var text = word[(at + 1)..];
        var values = new HashSet<byte[]>(KeyComparer.Instance);
        if (text is not [(byte)'(', ..])
        {
            _ = values.Add(text.ToArray());
        }
        else if (text is [_, .. var list, (byte)')'])
        {
            foreach (var range in list.Split((byte)','))
            {
                _ = list[range].IsEmpty || values.Add(list[range].ToArray());
            }
        }
        else
        {
            return null;
        }

        return new LabelFilter(word[..(isNegated ? at - 1 : at)].ToArray(), values, isNegated);
    }

    /// <summary>Counts the entries of all matchers up to a growing bound. So a label that all series have costs no more than the rarest one.</summary>
    private static LabelFilter Narrowest(KeyspaceView db, List<LabelFilter> matchers)
    {
        for (var bound = 16L; matchers.Count > 1; bound *= 4)
        {
            var most = (int)Math.Min(bound, int.MaxValue);
            if (matchers.Find(matcher => matcher.Candidates(db).Take(most).Count() < most) is { } narrow)
            {
                return narrow;
            }
        }

        return matchers[0];
    }

    private static bool Passes(KeyspaceView db, byte[] key, List<LabelFilter> filters)
    {
        var labels = db.Series(key).Labels;
        foreach (var filter in filters)
        {
            db.Meter.Read(labels.Length + WorkMeter.VisitPrice);
            if (filter.Values.GetAlternateLookup<ReadOnlySpan<byte>>().Contains(SeriesLabels.Find(labels, filter.Name)) == filter.IsNegated)
            {
                return false;
            }
        }

        return true;
    }

    private IEnumerable<byte[]> Candidates(KeyspaceView db)
    {
        foreach (var value in Values)
        {
            using var entries = LabelIndex.Scan(db, LabelIndex.HashOf(Name, value));
            while (entries.MoveNext())
            {
                yield return entries.Name[sizeof(ulong)..].ToArray();
            }
        }
    }
}
