using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Front;

/// <summary>Decides whether the shards' parts of a list are one list that a single cluster could have given. It has no state, clock or socket.</summary>
internal static class SnapshotRules
{
    /// <summary>Each needed slot was served by exactly one part. During a move, no part may have a slot, or two may.</summary>
    public static bool CoverOnce(SlotSet needed, IEnumerable<SlotSet> parts)
    {
#if PLANTED_BUGS
        needed = PlantedInFront.Is(FrontBug.IgnoresCoverage) ? SlotSet.Empty : needed;
#endif
        return needed.IsCoveredOnceBy([.. parts]);
    }

    /// <summary>Below 0: the first key comes before the second in the reply.</summary>
    public static int Compare(ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, bool isDescending) =>
        isDescending ? second.SequenceCompareTo(first) : first.SequenceCompareTo(second);

    /// <summary>A list is current before the first key that has changed at any shard. Clients take a short page for the end, so a page counts
    /// only if it is full before that key.</summary>
    /// <param name="keys">Of all parts together.</param>
    /// <param name="firstChange">Null: nothing has changed.</param>
    public static bool MayCount(long keys, long limit, byte[]? firstChange) => firstChange is null || keys >= limit;

    /// <summary>Whether a page that <see cref="MayCount"/> can have this key.</summary>
    public static bool IsCurrent(ReadOnlySpan<byte> key, byte[]? firstChange, bool isDescending) => firstChange is null || Compare(key, firstChange, isDescending) < 0;
}
