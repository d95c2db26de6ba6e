namespace KvNode.Storage;

/// <summary>Deletes many records of a table: those of the layers below its buffer, and the earlier writes of that buffer. Immutable.</summary>
internal abstract class RangeTombstone(int table, in KeyRange range)
{
    private readonly byte[] _start = range.Start.ToArray();
    private readonly byte[] _end = range.End.ToArray();
    private readonly bool _hasEnd = range.HasEnd;

    public int Table => table;

    public required ulong Sequence { get; init; }

    /// <summary>The number of records that it has deleted.</summary>
    public required long Keys { get; init; }

    public KeyRange Range => new() { Start = _start, End = _end, HasEnd = _hasEnd };

    /// <summary>For a key that it deletes: the key is in <see cref="Range"/>, and so is no live record of a lower layer.</summary>
    public abstract bool IsSolidAt(ReadOnlySpan<byte> key);

    /// <summary>False: it deletes no value of this key.</summary>
    public abstract bool Matches(int keyTable, ReadOnlySpan<byte> key);

    /// <summary>Whether it deletes an earlier value of a key that matches.</summary>
    public abstract bool Deletes(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored);
}

/// <summary>Deletes the user keys that match a pattern. Its range holds them all.</summary>
/// <remarks>It leaves keys alone that had expired before it, because <c>DueKeys</c> may still have to find them.</remarks>
/// <param name="clockMs">The state's clock when it was written. No view that sees it has an earlier one.</param>
internal sealed class PatternTombstone(int table, KeyMatcher matcher, in KeyRange range, long clockMs) : RangeTombstone(table, range)
{
    public override bool IsSolidAt(ReadOnlySpan<byte> key) => matcher.IsPrefix;

    public override bool Matches(int keyTable, ReadOnlySpan<byte> key) => keyTable == Table && matcher.Matches(key);

    public override bool Deletes(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored) => !ValueHead.IsDue(stored, clockMs);
}

/// <summary>Deletes a run of items of one kind in one collection, and their twins.</summary>
/// <remarks>A twin is an item of another kind whose value and name together are the name of an item of the run. So a sorted set loses both
/// items of each member, although those by name lie anywhere.</remarks>
/// <param name="range">Both bounds begin with the collection's id and the kind.</param>
/// <param name="onlyValue">Items of the range with another value stay; null: none does.</param>
internal sealed class ItemTombstone(in KeyRange range, ItemTwins twins, byte[]? onlyValue) : RangeTombstone(Tables.Items, range)
{
    private const int KindAt = Layout.ItemPrefixBytes - 1;

    public ulong CollectionId { get; } = Layout.ReadId(range.Start);

    public ItemTwins Twins => twins;

    public override bool IsSolidAt(ReadOnlySpan<byte> key) => key[KindAt] != twins.Kind && onlyValue is null;

    public override bool Matches(int keyTable, ReadOnlySpan<byte> key) =>
        keyTable == Tables.Items && Layout.ReadId(key) == CollectionId
        && (key[KindAt] == twins.Kind || (key.SequenceCompareTo(Range.Start) >= 0 && key.SequenceCompareTo(Range.End) < 0));

    public override bool Deletes(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored) =>
        key[KindAt] != twins.Kind
            ? onlyValue is null || stored.SequenceEqual(onlyValue)
            : CompareTwin(key, stored, Range.Start) >= 0 && CompareTwin(key, stored, Range.End) < 0;

    /// <summary>The name of the twin of an item in the range.</summary>
    public byte[] TwinOf(ReadOnlySpan<byte> key) => [.. key[..KindAt], twins.Kind, .. key[(Layout.ItemPrefixBytes + twins.ValueBytes)..]];

    private static int CompareTwin(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> bound)
    {
        bound = bound[Layout.ItemPrefixBytes..];
        return value.SequenceCompareTo(bound[..value.Length]) is not 0 and var order ? order
            : key[Layout.ItemPrefixBytes..].SequenceCompareTo(bound[value.Length..]);
    }
}

/// <summary>The twins of a kind of items: see <see cref="ItemTombstone"/>. The default is none.</summary>
/// <param name="ValueBytes">The length of each twin's value.</param>
public readonly record struct ItemTwins(byte Kind, int ValueBytes);
