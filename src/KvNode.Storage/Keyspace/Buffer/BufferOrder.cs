namespace KvNode.Storage;

/// <summary>
/// The order of a write buffer's keys: sorted runs of growing size, and a short unsorted tail.
/// </summary>
/// <remarks>
/// <para>The writer appends every new key and sorts as it goes: each <see cref="SmallRun"/> keys make a run, and each
/// eight runs of one size are sorted into one of the next, up to <see cref="LargeRun"/>. So a reader has a few dozen
/// runs to merge, the writer never pauses for long, and a key costs about 0.2 us over all.</para>
/// <para>Readers take the published runs first and the count afterwards; whatever is behind the runs is
/// tail, which they sort. The next reader goes on from there, and sorts only what came since.</para>
/// <para>Walks that lose much time on deleted keys sort all keys into one run. A step or a seek in one run is several times as fast.</para>
/// </remarks>
internal sealed unsafe class BufferOrder(Arena arena)
{
    public const int SmallRun = 512;
    public const int LargeRun = SmallRun * 64;
    private const int Fan = 8;

    // Readers use the one run of all keys until so many have come since.
    private const int TailMax = SmallRun * Fan;

    // A walk that has lost a step for one in so many keys can bear the wait for a sort of all.
    private const int KeysPerStepLostMax = 32;

    // Keys in the order they came.
    private readonly KeyLog _keys = new(arena);
    private int _sorted;
    private volatile Run[] _runs = [];
    private ulong[] _windows = new ulong[SmallRun];

    // The tail as a reader sorted it last.
    private volatile SortedTail _tail = new(0, []);

    // Empty, or one run of all keys of some moment; and the steps that walks have lost without such a run.
    private volatile Run[] _merged = [];
    private long _stepsLost;

    /// <summary>A sorted stretch of pointers to keys.</summary>
    /// <param name="Managed">Null: they are in the arena.</param>
    internal readonly record struct Run(nint Keys, int Count, nint[]? Managed = null)
    {
        public ReadOnlySpan<nint> Span => Managed ?? new ReadOnlySpan<nint>((void*)Keys, Count);
    }

    /// <summary>Keys so far.</summary>
    public int Count => _keys.Count;

    /// <summary>The key that came at a position below <see cref="Count"/>. Any thread.</summary>
    public BufferKey* At(int position)
    {
        nint key = 0;
        _keys.CopyTo(new Span<nint>(ref key), position);
        return (BufferKey*)key;
    }

    /// <summary>Adds a key that is not here yet. Writer only.</summary>
    public void Add(BufferKey* key)
    {
        _keys.Add(key);
        if (_keys.Count - _sorted == SmallRun)
        {
            SortTail();
        }
    }

    /// <param name="From">The position in the log of keys at which the tail begins.</param>
    private sealed record SortedTail(int From, nint[] Keys);

    /// <summary>The sorted runs, and the keys behind them, sorted too. Nobody may change either. Any thread.</summary>
    public Run[] Snapshot(out nint[] tail)
    {
        var runs = FreshlyMerged() ?? _runs;
        var sorted = 0;
        foreach (var run in runs)
        {
            sorted += run.Count;
        }

        var last = _tail;
        tail = last.From == sorted ? last.Keys : [];
        if (Count - sorted is var count && count > tail.Length)
        {
            var added = CopyOfKeys(sorted + tail.Length, sorted + count);
            KeySorter.Sort(added, new ulong[added.Length]);
            tail = KeySorter.Merge(tail, added);
            _tail = new SortedTail(sorted, tail);
        }

        return runs;
    }

    /// <summary>A walk has passed so many deleted keys. Once that has cost more than a sort of all keys, it sorts them. Any thread.</summary>
    public void NoteLostSteps(long steps)
    {
        if (Count >= TailMax && FreshlyMerged() is null && Interlocked.Add(ref _stepsLost, steps) >= 2L * Count
            && steps >= Count / KeysPerStepLostMax && Interlocked.Exchange(ref _stepsLost, 0) >= Count)
        {
            var keys = SortAll();
            _merged = [new Run(0, keys.Length, keys)];
        }
    }

    /// <summary>All keys so far, in order.</summary>
    public nint[] SortAll()
    {
        var keys = CopyOfKeys(0, Count);
        KeySorter.Sort(keys, new ulong[keys.Length]);
        return keys;
    }

    private Run[]? FreshlyMerged() => _merged is [var all] merged && Count - all.Count < TailMax ? merged : null;

    private nint[] CopyOfKeys(int from, int to)
    {
        var keys = new nint[to - from];
        _keys.CopyTo(keys, from);
        return keys;
    }

    private void SortTail()
    {
        var keys = new Span<nint>(arena.Allocate(SmallRun * sizeof(nint)), SmallRun);
        _keys.CopyTo(keys, _sorted);
        KeySorter.Sort(keys, _windows);
        _sorted += SmallRun;
        Publish([.. _runs, RunOf(keys)]);
    }

    // Whenever the last eight runs have one size, one run of them all takes their place.
    private void Publish(Run[] runs)
    {
        while (runs.Length >= Fan && runs[^1].Count < LargeRun && runs[^Fan].Count == runs[^1].Count)
        {
            var total = runs[^1].Count * Fan;
            var keys = new Span<nint>(arena.Allocate((long)total * sizeof(nint)), total);
            for (var i = 0; i < Fan; i++)
            {
                runs[runs.Length - Fan + i].Span.CopyTo(keys[(i * runs[^1].Count)..]);
            }

            if (_windows.Length < total)
            {
                _windows = new ulong[total];
            }

            KeySorter.Sort(keys, _windows);
            runs = [.. runs[..^Fan], RunOf(keys)];
        }

        _runs = runs;
    }

    private static Run RunOf(Span<nint> keys)
    {
        fixed (nint* pointer = keys)
        {
            return new Run((nint)pointer, keys.Length);
        }
    }
}

/// <summary>Keys in the order in which something happened to them, in chunks that never move. One thread adds, any thread
/// reads.</summary>
internal sealed unsafe class KeyLog(Arena arena)
{
    private const int ChunkKeys = 4096;

    private nint[] _chunks = new nint[16];
    private int _count;

    /// <summary>Keys so far.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The key at a position below <see cref="Count"/>.</summary>
    public BufferKey* this[int at] => ((BufferKey**)Volatile.Read(ref _chunks)[at / ChunkKeys])[at % ChunkKeys];

    public void Add(BufferKey* key)
    {
        var chunk = _count / ChunkKeys;
        if (_count % ChunkKeys == 0)
        {
            AddChunk(chunk);
        }

        ((nint*)_chunks[chunk])[_count % ChunkKeys] = (nint)key;
        Volatile.Write(ref _count, _count + 1);
    }

    /// <summary>Begins again, with the same chunks. Only for a log that no other thread reads.</summary>
    public void Clear() => _count = 0;

    /// <summary>Copies the keys from one position to another.</summary>
    public void CopyTo(Span<nint> target, int from)
    {
        var chunks = Volatile.Read(ref _chunks);
        for (var i = 0; i < target.Length; i++)
        {
            var at = from + i;
            target[i] = ((nint*)chunks[at / ChunkKeys])[at % ChunkKeys];
        }
    }

    private void AddChunk(int chunk)
    {
        if (chunk == _chunks.Length)
        {
            // Readers keep the array they have: it holds all chunks they may look into.
            var larger = new nint[chunk * 2];
            _chunks.CopyTo(larger, 0);
            Volatile.Write(ref _chunks, larger);
        }

        if (_chunks[chunk] == 0)
        {
            _chunks[chunk] = (nint)arena.Allocate(ChunkKeys * sizeof(nint));
        }
    }
}
