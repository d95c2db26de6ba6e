namespace KvNode.Storage;

/// <summary>
/// The order of a write buffer's keys: sorted runs of three sizes, and a short tail.
/// </summary>
/// <remarks>
/// <para>The writer only appends each new key. The thread pool sorts each <see cref="LargeRun"/> keys into a run. A reader sorts the keys behind these
/// runs into smaller ones, and the next reader goes on from there. So a reader has a few dozen runs to merge, and never many keys to sort.</para>
/// <para>Readers wait for nobody. Two that meet the same new keys both sort them.</para>
/// <para>Walks that lose much time on deleted keys sort all keys into one run. A step or a seek in one run is several times as fast.</para>
/// </remarks>
/// <param name="pins">The thread pool holds one while it sorts.</param>
internal sealed unsafe class BufferOrder(Arena arena, BufferPins pins) : INodeWorkItem
{
    public const int LargeRun = 8 * MediumRun;
    private const int MediumRun = 8 * SmallRun;
    private const int SmallRun = 512;

    // Readers use the one run of all keys until so many have come since.
    private const int TailMax = MediumRun;

    // A walk that has lost a step for one in so many keys can bear the wait for a sort of all.
    private const int KeysPerStepLostMax = 32;

    // Keys in the order they came.
    private readonly KeyLog _keys = new(arena);

    // Only the writer may allocate, so it provides the room for each large run, and the scratch of their sorts.
    private volatile nint[] _rooms = [];
    private ulong* _scratch;

    // Held during the sort of a large run.
    private readonly Lock _sorting = new();
    private volatile Run[] _large = [];

    // The runs and the tail as a reader left them last.
    private volatile SortedRuns _runs = new([], Large: 0);
    private volatile SortedTail _tail = new(0, []);

    // Empty, or one run of all keys of some moment; and the steps that walks have lost without such a run.
    private volatile Run[] _merged = [];
    private long _stepsLost;

    /// <summary>Pointers to the keys that came from a position on, sorted.</summary>
    /// <param name="Managed">Null: they are in the arena, at <paramref name="Keys"/>.</param>
    internal readonly record struct Run(int From, int Count, nint Keys, nint[]? Managed = null)
    {
        public ReadOnlySpan<nint> Span => Managed ?? new ReadOnlySpan<nint>((void*)Keys, Count);
    }

    /// <summary>Keys so far.</summary>
    public int Count => _keys.Count;

    /// <summary>The key that came at a position below <see cref="Count"/>. Any thread.</summary>
    public BufferKey* At(int position) => _keys[position];

    /// <summary>Adds a key that is not here yet. Writer only.</summary>
    public void Add(BufferKey* key)
    {
        _keys.Add(key);
        if (_keys.Count % LargeRun == 0)
        {
            RequestLargeRun();
        }
    }

    /// <summary>The sorted runs, and the keys behind them, sorted too. Nobody may change either. Any thread.</summary>
    public Run[] Snapshot(out nint[] tail)
    {
        var runs = FreshlyMerged() ?? CatchUp();
        var sorted = EndOf(runs);
        var last = _tail;
        tail = last.From == sorted ? last.Keys : [];
        if (Count - sorted is var count && count > tail.Length)
        {
            tail = KeySorter.Merge(tail, Sort(sorted + tail.Length, count - tail.Length));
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
            _merged = [ManagedRun(0, Count)];
        }
    }

    /// <summary>All keys so far, in order.</summary>
    public nint[] SortAll() => Sort(0, Count);

    NodeScope INodeWorkItem.Scope { get; } = NodeScope.Current;

    /// <summary>Sorts the next large run.</summary>
    void INodeWorkItem.Run()
    {
        var pin = BufferPins.ForJob;
        if (!pins.TryTake(pin))
        {
            return;
        }

        lock (_sorting)
        {
            var run = new Run(EndOf(_large), LargeRun, _rooms[_large.Length]);
            var keys = new Span<nint>((void*)run.Keys, run.Count);
            _keys.CopyTo(keys, run.From);
            KeySorter.Sort(keys, new Span<ulong>(_scratch, KeySorter.ScratchWordsOf(LargeRun)));
            _large = [.. _large, run];
        }

        pins.Release(pin);
    }

    private static int EndOf(Run[] runs) => runs is [.., var last] ? last.From + last.Count : 0;

    private void RequestLargeRun()
    {
        if (_scratch == null)
        {
            _scratch = (ulong*)arena.Allocate(KeySorter.ScratchWordsOf(LargeRun) * sizeof(ulong));
        }

        _rooms = [.. _rooms, (nint)arena.Allocate(LargeRun * sizeof(nint))];
        NodeWork.Queue(this);
    }

    /// <summary>Runs of all keys but the last few.</summary>
    private Run[] CatchUp()
    {
        // The count comes last, so it covers both.
        var (known, large, count) = (_runs, _large, Count);
        if (known.Large == large.Length && count - EndOf(known.Runs) < SmallRun)
        {
            return known.Runs;
        }

        List<Run> runs = [.. large];
        var old = known.Runs.AsSpan();
        for (var from = EndOf(large); count - from >= SmallRun; from += runs[^1].Count)
        {
            while (!old.IsEmpty && old[0].From < from)
            {
                old = old[1..];
            }

            var size = count - from >= MediumRun ? MediumRun : SmallRun;
            runs.Add(!old.IsEmpty && old[0].From == from && old[0].Count == size ? old[0] : ManagedRun(from, size));
        }

        return (_runs = new SortedRuns([.. runs], large.Length)).Runs;
    }

    private Run[]? FreshlyMerged() => _merged is [var all] merged && Count - all.Count < TailMax ? merged : null;

    private Run ManagedRun(int from, int count) => new(from, count, Keys: 0, Sort(from, count));

    private nint[] Sort(int from, int count)
    {
        var keys = GC.AllocateUninitializedArray<nint>(count);
        _keys.CopyTo(keys, from);
        KeySorter.Sort(keys);
        return keys;
    }

    /// <param name="Large">So many of the runs are large.</param>
    private sealed record SortedRuns(Run[] Runs, int Large);

    /// <param name="From">The position in the log of keys at which the tail begins.</param>
    private sealed record SortedTail(int From, nint[] Keys);
}
