using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>The ranges in which a user's keys lie, in order and without overlaps. A listing walks only these, so it does not pay for the keys of others.</summary>
internal sealed class ListedRanges
{
    // A null end is after the last key.
    private readonly List<(byte[] Start, byte[]? End)> _ranges = [];

    public ListedRanges(IEnumerable<byte[]> prefixes)
    {
        foreach (var prefix in prefixes.Order(KeyComparer.Instance))
        {
            if (_ranges is not [.., var last] || !prefix.AsSpan().StartsWith(last.Start))
            {
                _ranges.Add((prefix, KeyRange.EndOf(prefix)));
            }
        }
    }

    /// <summary>One range with all keys.</summary>
    public static ListedRanges All { get; } = new([[]]);

    public int Count => _ranges.Count;

    /// <summary>Cuts a walk's range down to one of these.</summary>
    /// <param name="index">Counted in the direction of the walk.</param>
    /// <returns>False: the two share no key.</returns>
    public bool TryNarrow(ref KeyRange range, int index)
    {
        var (start, end) = _ranges[range.Descending ? Count - 1 - index : index];
        if (range.Start.SequenceCompareTo(start) < 0)
        {
            range = range with { Start = start, StartExclusive = false };
        }

        if (end is not null && (!range.HasEnd || range.End.SequenceCompareTo(end) > 0))
        {
            range = range with { End = end, HasEnd = true };
        }

        return !range.HasEnd || range.Start.SequenceCompareTo(range.End) < 0;
    }
}
