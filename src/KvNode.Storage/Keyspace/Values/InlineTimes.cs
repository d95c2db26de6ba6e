using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The times of the members in an inline head: see <see cref="ItemPacking.Timed"/>. The other items of <see cref="ItemTimes"/> follow from them.</summary>
/// <param name="bytes">8 for each member, in the order of the members; 0: it has no time.</param>
internal readonly ref struct InlineTimes(ReadOnlySpan<byte> bytes)
{
    public const int Bytes = sizeof(long);

    private const int PlaceBits = 8;

    // Each number that an item of the kind n can have as its value.
    private static readonly byte[] Counts = ListCounts();

    private readonly ReadOnlySpan<byte> _bytes = bytes;

    private int Members => _bytes.Length / Bytes;

    // Not in the processor's byte order, so they can only be compared.
    private ReadOnlySpan<long> Words => MemoryMarshal.Cast<byte, long>(_bytes);

    /// <summary>The value of the member's item of the kind x; empty: it has none.</summary>
    public ReadOnlySpan<byte> TimeAt(int place) => Words[place] == 0 ? default : _bytes.Slice(place * Bytes, Bytes);

    /// <summary>The value of the item of the kind n with this name; empty: there is none.</summary>
    public ReadOnlySpan<byte> CountOf(scoped ReadOnlySpan<byte> time)
    {
        var word = time.Length == Bytes ? MemoryMarshal.Read<long>(time) : 0;
        var count = word == 0 ? 0 : Words.Count(word);
        return count == 0 ? default : Counts.AsSpan(count * Bytes, Bytes);
    }

    /// <summary>The number of items of the kinds n, t and x.</summary>
    public int CountItems()
    {
        var words = Words;
        var items = 0;
        for (var place = 0; place < words.Length; place++)
        {
            if (words[place] != 0)
            {
                items += words[..place].Contains(words[place]) ? 2 : 3;
            }
        }

        return items;
    }

    /// <summary>Lists the places of the members that have a time, by that time and then by name.</summary>
    /// <returns>The part of <paramref name="places"/> that it has filled.</returns>
    public Span<long> SortPlaces(Span<long> places)
    {
        var count = 0;
        for (var place = 0; place < Members; place++)
        {
            if (MsAt(place) is not 0 and var timeMs)
            {
                places[count++] = (timeMs << PlaceBits) + place;
            }
        }

        places[..count].Sort();
        foreach (ref var place in places[..count])
        {
            place &= (1 << PlaceBits) - 1;
        }

        return places[..count];
    }

    /// <summary>The earliest time after a moment, or the latest one that is not after it; 0: there is none.</summary>
    public long FindBeside(long clockMs, bool isAfter)
    {
        var foundMs = 0L;
        for (var place = 0; place < Members; place++)
        {
            var timeMs = MsAt(place);
            var isNearer = isAfter ? timeMs > clockMs && (foundMs == 0 || timeMs < foundMs) : timeMs <= clockMs && timeMs > foundMs;
            if (isNearer)
            {
                foundMs = timeMs;
            }
        }

        return foundMs;
    }

    /// <summary>The metadata tells the truth about these times.</summary>
    public bool Match(in ItemTimes metadata)
    {
        for (var place = 0; place < Members; place++)
        {
            if (MsAt(place) is < 0 or > ItemTimes.TimeMsMax)
            {
                return false;
            }
        }

        return metadata == new ItemTimes(FindBeside(0, isAfter: true), FindBeside(long.MaxValue, isAfter: false), Members, Members - Words.Count(0));
    }

    private static byte[] ListCounts()
    {
        var counts = new byte[(StoreLimits.WholeInlineItemsMax + 1) * Bytes];
        for (var count = 0; count <= StoreLimits.WholeInlineItemsMax; count++)
        {
            BinaryPrimitives.WriteInt64BigEndian(counts.AsSpan(count * Bytes), count);
        }

        return counts;
    }

    private long MsAt(int place) => ItemTimes.ReadNumber(_bytes[(place * Bytes)..]);
}
