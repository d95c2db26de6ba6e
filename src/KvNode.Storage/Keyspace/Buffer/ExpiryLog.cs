namespace KvNode.Storage;

/// <summary>Each time of expiry that a write of one buffer has given to a key. The key may have another one since.</summary>
/// <remarks>The writer only appends, so a write pays for no order. The first reader who needs a full chunk sorts it. Any thread reads.</remarks>
internal sealed unsafe class ExpiryLog(Arena arena)
{
    private const int ChunkEntries = 2048;

    private volatile Chunk[] _chunks = [];
    private int _count;
    private long _earliestMs = long.MaxValue;

    /// <summary>The earliest of all times.</summary>
    public long EarliestMs => Volatile.Read(ref _earliestMs);

    public void Add(long expireAtMs, BufferKey* key)
    {
        if (_count % ChunkEntries == 0)
        {
            _chunks = [.. _chunks, new Chunk((Entry*)arena.Allocate(ChunkEntries * sizeof(Entry)))];
        }

        _chunks[^1].Entries[_count % ChunkEntries] = new Entry(expireAtMs, (nint)key);
        Volatile.Write(ref _earliestMs, Math.Min(_earliestMs, expireAtMs));
        Volatile.Write(ref _count, _count + 1);
    }

    /// <summary>The keys of a table that got a time after one and up to another, each once. They live as long as the buffer.</summary>
    public HashSet<nint> Find(int table, long afterMs, long upToMs)
    {
        var keys = new HashSet<nint>();
        var count = EarliestMs <= upToMs ? Volatile.Read(ref _count) : 0;
        var chunks = _chunks;
        for (var first = 0; first < count; first += ChunkEntries)
        {
            var chunk = chunks[first / ChunkEntries];
            if (count - first < ChunkEntries)
            {
                foreach (var entry in new ReadOnlySpan<Entry>(chunk.Entries, count - first))
                {
                    Take(entry);
                }

                break;
            }

            foreach (var at in chunk.Between(afterMs, upToMs))
            {
                Take(chunk.Entries[at]);
            }
        }

        return keys;

        void Take(Entry entry)
        {
            if (entry.TimeMs > afterMs && entry.TimeMs <= upToMs && ((BufferKey*)entry.Key)->Table == table)
            {
                _ = keys.Add(entry.Key);
            }
        }
    }

    /// <summary>How many times of all tables lie after one and up to another: the work of <see cref="Find"/>.</summary>
    public int Count(long afterMs, long upToMs)
    {
        var count = EarliestMs <= upToMs ? Volatile.Read(ref _count) : 0;
        var chunks = _chunks;
        var found = 0;
        foreach (var chunk in chunks.AsSpan(0, count / ChunkEntries))
        {
            found += chunk.Between(afterMs, upToMs).Length;
        }

        for (var at = count - (count % ChunkEntries); at < count; at++)
        {
            var timeMs = chunks[at / ChunkEntries].Entries[at % ChunkEntries].TimeMs;
            found += timeMs > afterMs && timeMs <= upToMs ? 1 : 0;
        }

        return found;
    }

    private readonly record struct Entry(long TimeMs, nint Key);

    private sealed class Chunk(Entry* entries)
    {
        // The positions of the entries, by their times.
        private volatile ushort[]? _order;

        public Entry* Entries { get; } = entries;

        /// <summary>The positions of the entries after one time and up to another. The chunk is full.</summary>
        public ReadOnlySpan<ushort> Between(long afterMs, long upToMs)
        {
            var order = _order ??= Sort();
            return order.AsSpan(CountUpTo(order, afterMs)..CountUpTo(order, upToMs));
        }

        private ushort[] Sort()
        {
            var (times, order) = (new long[ChunkEntries], new ushort[ChunkEntries]);
            for (var at = 0; at < ChunkEntries; at++)
            {
                (times[at], order[at]) = (Entries[at].TimeMs, (ushort)at);
            }

            Array.Sort(times, order);
            return order;
        }

        private int CountUpTo(ushort[] order, long timeMs)
        {
            var (low, high) = (0, order.Length);
            while (low < high)
            {
                var middle = (low + high) / 2;
                (low, high) = Entries[order[middle]].TimeMs <= timeMs ? (middle + 1, high) : (low, middle);
            }

            return low;
        }
    }
}
