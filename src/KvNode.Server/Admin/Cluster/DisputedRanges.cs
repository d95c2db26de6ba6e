using KvNode.Storage.Snapshots;

namespace KvNode.Server.Admin;

/// <summary>The ranges of keys in which the scrub has found this node different from another member, without a majority for either. Nothing says which
/// store is right. But if both answered, a client would read two values of one key in turn, so only the members that agree with the leader serve such a range.</summary>
/// <remarks>One thread at a time changes it, and any thread may ask. The bounds are <see cref="RangeHasher.PlaceOf(int, ReadOnlySpan{byte})"/>s.</remarks>
internal sealed class DisputedRanges
{
    private volatile Dispute[] _disputes = [];

    public bool IsEmpty => _disputes.Length == 0;

    /// <summary>Takes the result of a step of the scrub in place of earlier ones. The ranges of two passes differ, because keys come and go.</summary>
    /// <param name="start">A position of the scrub, as is <paramref name="end"/>.</param>
    /// <param name="agreeing">The members that have this node's digest; null: the range is not disputed.</param>
    public void Note(byte[] start, byte[] end, ulong[]? agreeing)
    {
        // A step that begins or ends within a large collection can dispute that key, but it cannot clear it.
        var (first, firstWhole) = RangeHasher.PlacesAround(start);
        var (endOfWhole, endOfAll) = end.Length == 0 ? ([byte.MaxValue], [byte.MaxValue]) : RangeHasher.PlacesAround(end);
        var rest = _disputes.SelectMany(old => (Dispute[])[old with { End = Min(old.End, firstWhole) }, old with { Start = Max(old.Start, endOfWhole) }]);
        Dispute[] added = agreeing is null ? [] : [new Dispute(first, endOfAll, agreeing)];
        _disputes =
        [
            .. added.Concat(rest).Where(static dispute => IsBefore(dispute.Start, dispute.End))
                .DistinctBy(static dispute => (Convert.ToHexString(dispute.Start), Convert.ToHexString(dispute.End))),
        ];
    }

    public void Clear() => _disputes = [];

    /// <summary>Whether this node may differ from the member in any key.</summary>
    public bool DiffersFrom(ulong member) => Array.Exists(_disputes, dispute => !dispute.Agreeing.Contains(member));

    /// <summary>Whether this node may differ from the member in this key.</summary>
    public bool DiffersFrom(ulong member, int database, ReadOnlySpan<byte> key)
    {
        var place = RangeHasher.PlaceOf(database, key);
        return Array.Exists(_disputes, dispute => !IsBefore(place, dispute.Start) && IsBefore(place, dispute.End) && !dispute.Agreeing.Contains(member));
    }

    private static bool IsBefore(byte[] one, byte[] other) => one.AsSpan().SequenceCompareTo(other) < 0;

    private static byte[] Min(byte[] one, byte[] other) => IsBefore(one, other) ? one : other;

    private static byte[] Max(byte[] one, byte[] other) => IsBefore(one, other) ? other : one;

    /// <param name="End">Exclusive.</param>
    private sealed record Dispute(byte[] Start, byte[] End, ulong[] Agreeing);
}
