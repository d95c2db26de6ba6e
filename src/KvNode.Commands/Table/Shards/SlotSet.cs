using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Numerics;

namespace KvNode.Commands.Table.Shards;

/// <summary>The slots from one to another, both included.</summary>
internal readonly record struct SlotRange(int First, int Last)
{
    public bool IsValid => First >= 0 && First <= Last && Last <= ClusterSlots.Anchor;

    public bool Contains(int slot) => slot >= First && slot <= Last;

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{First}-{Last}");
}

/// <summary>Some of Redis Cluster's slots, perhaps with <see cref="ClusterSlots.Anchor"/>. It never changes.</summary>
internal sealed class SlotSet : IEquatable<SlotSet>
{
    private const int Words = (ClusterSlots.Anchor / 64) + 1;

    private readonly ulong[] _bits;

    private SlotSet(ulong[] bits)
    {
        _bits = bits;
        foreach (var word in bits.AsSpan(0, ClusterSlots.Count / 64))
        {
            Count += BitOperations.PopCount(word);
        }
    }

    public static SlotSet Empty { get; } = new(new ulong[Words]);

    /// <summary>Without the anchor slot.</summary>
    public static SlotSet All { get; } = Of(0, ClusterSlots.Count - 1);

    public static SlotSet Anchor { get; } = Of(ClusterSlots.Anchor, ClusterSlots.Anchor);

    public static SlotSet AllWithAnchor { get; } = All.Union(Anchor);

    /// <summary>Without the anchor slot.</summary>
    public int Count { get; }

    public bool HasAnchor => Contains(ClusterSlots.Anchor);

    public bool IsEmpty => Count == 0 && !HasAnchor;

    /// <summary>The set's one slot, which may be the anchor slot; null if it has none, or several.</summary>
    public int? Only => (Count, HasAnchor) is (1, false) or (0, true) ? First : null;

    /// <summary>The least slot of a set that is not empty.</summary>
    public int First
    {
        get
        {
            var word = _bits.AsSpan().IndexOfAnyExcept(0UL);
            return (word * 64) + BitOperations.TrailingZeroCount(_bits[word]);
        }
    }

    /// <summary>In ascending order, and as long as possible. The anchor slot is a range by itself.</summary>
    public IEnumerable<SlotRange> Ranges
    {
        get
        {
            for (var slot = 0; slot < ClusterSlots.Count; slot++)
            {
                if (Contains(slot))
                {
                    var first = slot;
                    while (slot + 1 < ClusterSlots.Count && Contains(slot + 1))
                    {
                        slot++;
                    }

                    yield return new SlotRange(first, slot);
                }
            }

            if (HasAnchor)
            {
                yield return new SlotRange(ClusterSlots.Anchor, ClusterSlots.Anchor);
            }
        }
    }

    public static SlotSet Of(int first, int last) => Of([new SlotRange(first, last)]);

    /// <param name="ranges">Valid ones. They may overlap.</param>
    public static SlotSet Of(IEnumerable<SlotRange> ranges)
    {
        var bits = new ulong[Words];
        foreach (var range in ranges)
        {
            Invariant.Check(range.IsValid, "a range of slots was checked");
            for (var word = range.First >> 6; word <= range.Last >> 6; word++)
            {
                bits[word] |= (word == range.First >> 6 ? ulong.MaxValue << range.First : ulong.MaxValue)
                    & (word == range.Last >> 6 ? ulong.MaxValue >> (63 - (range.Last & 63)) : ulong.MaxValue);
            }
        }

        return new SlotSet(bits);
    }

    /// <param name="withAnchor">It also asks for the anchor slot.</param>
    public static SlotSet Where(Func<int, bool> isMember, bool withAnchor = false)
    {
        var bits = new ulong[Words];
        var end = withAnchor ? ClusterSlots.CountWithAnchor : ClusterSlots.Count;
        for (var slot = 0; slot < end; slot++)
        {
            bits[slot >> 6] |= isMember(slot) ? 1UL << slot : 0;
        }

        return new SlotSet(bits);
    }

    /// <summary>Reads ranges with blanks or commas between them, such as <c>0-100,7000</c>. An empty text is the empty set.</summary>
    public static bool TryParse(string text, [NotNullWhen(true)] out SlotSet? slots)
    {
        slots = null;
        var ranges = new List<SlotRange>();
        foreach (var part in text.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries))
        {
            var ends = part.Split('-', 2);
            if (!int.TryParse(ends[0], NumberStyles.None, CultureInfo.InvariantCulture, out var first)
                || !int.TryParse(ends[^1], NumberStyles.None, CultureInfo.InvariantCulture, out var last)
                || new SlotRange(first, last) is not { IsValid: true } range)
            {
                return false;
            }

            ranges.Add(range);
        }

        slots = Of(ranges);
        return true;
    }

    /// <summary>For a text that a node has written.</summary>
    /// <exception cref="InvalidDataException">It is no set of slots.</exception>
    public static SlotSet Parse(string text) => TryParse(text, out var slots) ? slots : throw new InvalidDataException("a set of slots is malformed");

    public bool Contains(int slot) => (_bits[slot >> 6] & (1UL << slot)) != 0;

    public bool ContainsKey(SpreadRule rule, int database, ReadOnlySpan<byte> key) => Contains(rule.SlotOf(database, key));

    public SlotSet Union(SlotSet other) => Combine(other, static (left, right) => left | right);

    public SlotSet Intersect(SlotSet other) => Combine(other, static (left, right) => left & right);

    public SlotSet Except(SlotSet other) => Combine(other, static (left, right) => left & ~right);

    public bool Overlaps(SlotSet other) => !Intersect(other).IsEmpty;

    public bool IsSubsetOf(SlotSet other) => Except(other).IsEmpty;

    /// <summary>Each of its slots is in exactly one of the parts. They may have further slots.</summary>
    public bool IsCoveredOnceBy(ReadOnlySpan<SlotSet> parts)
    {
        for (var word = 0; word < Words; word++)
        {
            var once = 0UL;
            var twice = 0UL;
            foreach (var part in parts)
            {
                twice |= once & part._bits[word];
                once |= part._bits[word];
            }

            if ((_bits[word] & (twice | ~once)) != 0)
            {
                return false;
            }
        }

        return true;
    }

    public bool Equals(SlotSet? other) => other is not null && _bits.AsSpan().SequenceEqual(other._bits);

    public override bool Equals(object? obj) => Equals(obj as SlotSet);

    public override int GetHashCode() => Count;

    /// <summary>PERSISTED. The ranges with blanks between them, as CLUSTER NODES prints them.</summary>
    public override string ToString() =>
        string.Join(' ', Ranges.Select(static range => range.First == range.Last ? range.First.ToString(CultureInfo.InvariantCulture) : range.ToString()));

    private SlotSet Combine(SlotSet other, Func<ulong, ulong, ulong> combine)
    {
        var bits = new ulong[Words];
        for (var word = 0; word < Words; word++)
        {
            bits[word] = combine(_bits[word], other._bits[word]);
        }

        return new SlotSet(bits);
    }
}
