namespace KvNode.Commands.Stats;

/// <summary>When keys were read last. A new key takes the slot of the oldest one among eight.</summary>
/// <remarks>A slot is 16 bits of the key's hash and a stamp. The stamp is 40 bits of a revision, and 8 of a tick within that revision. The number
/// of slots is a power of two.</remarks>
internal static class RecencyTable
{
    public const int TickMax = byte.MaxValue;

    private const int Ways = 8;
    private const int TagBits = 16;
    private const int TagShift = 64 - TagBits;
    private const int TickBits = 8;

    /// <param name="tick">At least 1: a read at a revision comes after the write of that revision.</param>
    public static void Add(ulong[] slots, ulong hash, long revision, int tick)
    {
        var ways = WaysOf(slots, hash, out var tag);
        var (at, oldest) = (0, long.MinValue);
        for (var way = 0; way < Ways; way++)
        {
            var slot = ways[way];
            if (slot >> TagShift == tag || slot == 0)
            {
                at = way;
                break;
            }

            (at, oldest) = AgeOf(slot, revision) is var age && age > oldest ? (way, age) : (at, oldest);
        }

        // A hot key is read by many threads, which would take the cache line from each other.
        var stamped = (tag << TagShift) | ((ulong)((revision << TickBits) | (uint)tick) << TagBits >> TagBits);
        if (ways[at] != stamped)
        {
            ways[at] = stamped;
        }
    }

    /// <summary>The revision and the tick of the key's last read; zeros for a key that is not known.</summary>
    /// <param name="revision">The present one.</param>
    public static KeyWorth LastReadOf(ulong[] slots, ulong hash, long revision)
    {
        foreach (var slot in WaysOf(slots, hash, out var tag))
        {
            if (slot >> TagShift == tag)
            {
                return new KeyWorth(revision - AgeOf(slot, revision), (byte)slot);
            }
        }

        return default;
    }

    /// <summary>In revisions. It is negative where a later view has noted the read.</summary>
    private static long AgeOf(ulong slot, long revision) => (revision - (long)(slot >> TickBits)) << (TagBits + TickBits) >> (TagBits + TickBits);

    private static Span<ulong> WaysOf(ulong[] slots, ulong hash, out ulong tag)
    {
        tag = Math.Max(1, hash >> TagShift);
        return slots.AsSpan((int)hash & (slots.Length - Ways), Ways);
    }
}
