using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;

namespace KvNode.Storage;

/// <summary>The large collections whose items somebody has asked for by rank.</summary>
/// <remarks>
/// A reader counts the items of its own view, and the writer notes what it changes meanwhile. So the counts are right only if the
/// writer has noted everything since that view.
/// </remarks>
internal sealed class RankedCollections
{
    /// <summary>A write command pays once for so many collections. PERSISTED: it decides what a script costs.</summary>
    public const int CollectionsMax = 64;

    /// <summary>So many are remembered. Together they keep as many changes as <see cref="CollectionsMax"/> would.</summary>
    public const int RememberedMax = 1024;

    /// <summary>The most remembered collections that are small enough for a walk.</summary>
    public const int SmallMax = RememberedMax / 4;

    /// <summary>The refusals of small collections between two sweeps. This number is far above <see cref="SmallMax"/>,
    /// so that new counts cost little beside the walks if clients ask for many collections in turn.</summary>
    public const int WalksPerSweep = 4096;

    /// <summary>The most memory for copies of names.</summary>
    public const int NameBytesMax = 32 * 1024 * 1024;

    /// <summary>After so many reads without room all copies are dropped, so that other stretches get their turn.</summary>
    public const int RefusalsMax = 1024 * 1024;

    // About the memory of a stretch, and twice that of a logged change.
    private const int StretchBytes = 40;
    private const int ChangeBytes = 128;

    // The memory is summed again after counts and copies of so many items.
    private const int ItemsPerSum = 16 * 1024;

    private readonly Lock _gate = new();

    // It changes only under the lock.
    private readonly ConcurrentDictionary<ulong, ItemRanks> _byCollection = new(concurrencyLevel: 1, CollectionsMax);

    // The writer's: these have a long log.
    private readonly HashSet<ItemRanks> _untrimmed = [];

    // Collections that readers ask for during a batch, which may have changed them before. From its end on, their changes are noted.
    private readonly HashSet<(ulong Id, byte Kind)> _asked = [];
    private volatile int _count;
    private volatile int _countMaxForSmall = SmallMax;
    private int _walks;
    private bool _isWriting;
    private ulong _published;
    private ulong _publishedBefore;
    private long _stretches;
    private long _nameBytes;
    private int _refusals;
    private long _itemsSinceSum;
    private int _changesMax = ItemRanks.ChangesMax;

    /// <summary>The memory for each of these: short stretches, copies of names, and the log of a count.</summary>
    public long BytesMax { get; set => field = Math.Min(value, NameBytesMax); } = NameBytesMax;

    /// <summary>Asks for room to count a collection that could as well be walked.</summary>
    public bool TryAdmitSmall()
    {
        if (_count >= _countMaxForSmall && Interlocked.Increment(ref _walks) >= WalksPerSweep)
        {
            lock (_gate)
            {
                SweepIfDue();
            }
        }

        return _count < _countMaxForSmall;
    }

    public bool TryFind(ulong id, [NotNullWhen(true)] out ItemRanks? ranks)
    {
        ranks = null;
        return _count > 0 && _byCollection.TryGetValue(id, out ranks);
    }

    /// <summary>The length of the stretches for a count of so many items.</summary>
    public int ChooseStretchItems(long items)
    {
        lock (_gate)
        {
            SumIfDue(items);
            var room = ((BytesMax / StretchBytes) - _stretches) / 2;
            return room <= 0 ? ItemRanks.StretchItems : (int)Math.Clamp(items / room, ItemRanks.FineStretchItems, ItemRanks.StretchItems);
        }
    }

    /// <summary>Asks for room to copy so many names.</summary>
    public bool TryAdmitNames(long items)
    {
        lock (_gate)
        {
            SumIfDue(items);
            if (_nameBytes >= BytesMax && ++_refusals > RefusalsMax)
            {
                _refusals = 0;
                _nameBytes = 0;
                foreach (var (_, ranks) in _byCollection)
                {
                    ranks.DropNames();
                }
            }

            return _nameBytes < BytesMax;
        }
    }

    /// <summary>Begins to note the changes of a collection, if that was not begun yet.</summary>
    /// <param name="kind">Of the items that are counted.</param>
    /// <param name="writer">The writer's own last sequence number, if it is the one who asks.</param>
    public ItemRanks Watch(ulong id, byte kind, ulong? writer)
    {
        if (TryFind(id, out var ranks) && !ranks.IsLost)
        {
            ranks.NoteQuestion();
            return ranks;
        }

        lock (_gate)
        {
            if (TryFind(id, out ranks) && !ranks.IsLost)
            {
                return ranks;
            }

            if (writer is null && _isWriting)
            {
                // Readers take no place from the collections for which a command of the batch has paid.
                _ = _asked.Count < CollectionsMax && _asked.Add((id, kind));
                return new ItemRanks(kind, ulong.MaxValue);
            }

            if (_byCollection.Count >= RememberedMax)
            {
                ForgetSmallerHalf();
            }

            ShareChanges();
            ranks = new ItemRanks(kind, writer ?? _published) { HeldChangesMax = (int)(BytesMax / ChangeBytes) };
            ranks.LimitChanges(_changesMax);
            _byCollection[id] = ranks;
            _count = _byCollection.Count;
            return ranks;
        }
    }

    public void BeginBatch()
    {
        // Readers may still have the state before the last batch.
        foreach (var ranks in _untrimmed)
        {
            if (ranks.TryTrim(_publishedBefore))
            {
                _ = _untrimmed.Remove(ranks);
            }
        }

        lock (_gate)
        {
            _isWriting = true;
        }
    }

    public void EndBatch(ulong published)
    {
        lock (_gate)
        {
            _isWriting = false;
            _publishedBefore = _published;
            _published = published;
            SweepIfDue();
            foreach (var (id, kind) in _asked)
            {
                _ = Watch(id, kind, writer: null);
            }

            _asked.Clear();
        }
    }

    /// <summary>Writer only.</summary>
    public void Note(ulong sequence, ulong id, ReadOnlySpan<byte> name, int change)
    {
        if (TryFind(id, out var ranks) && ranks.Note(sequence, name, change))
        {
            _ = _untrimmed.Add(ranks);
        }
    }

    /// <summary>Writer only.</summary>
    public void UndoTo(ulong sequence)
    {
        lock (_gate)
        {
            foreach (var (_, ranks) in _byCollection)
            {
                ranks.UndoTo(sequence);
            }
        }
    }

    private void SumIfDue(long items)
    {
        _itemsSinceSum += Math.Max(items, ItemRanks.FineStretchItems);
        if (_itemsSinceSum < ItemsPerSum)
        {
            return;
        }

        _itemsSinceSum = 0;
        _stretches = 0;
        _nameBytes = 0;
        foreach (var (_, ranks) in _byCollection)
        {
            _stretches += ranks.Stretches;
            _nameBytes += ranks.NameBytes;
        }
    }

    /// <summary>Forgets the small collections that nobody has asked for since the last sweep. They would otherwise keep their places even after their deletion.</summary>
    private void SweepIfDue()
    {
        // A command of the batch may have paid for any collection.
        if (_isWriting || _walks < WalksPerSweep)
        {
            return;
        }

        var large = 0;
        foreach (var (id, ranks) in _byCollection)
        {
            var isIdle = ranks.TakeIdleness();
            if (ranks.Stretches > ItemRanks.ItemsMin / ItemRanks.FineStretchItems)
            {
                large++;
            }
            else if (isIdle)
            {
                _ = _byCollection.TryRemove(id, out _);
            }
        }

        _walks = 0;
        _count = _byCollection.Count;
        _countMaxForSmall = Math.Min(large + SmallMax, RememberedMax);
    }

    /// <summary>The smaller collections are soon counted again.</summary>
    private void ForgetSmallerHalf()
    {
        var sizes = new List<(int Stretches, ulong Id)>(_byCollection.Count);
        foreach (var (id, ranks) in _byCollection)
        {
            sizes.Add((ranks.IsLost ? 0 : ranks.Stretches, id));
        }

        sizes.Sort();
        for (var i = 0; i < sizes.Count / 2; i++)
        {
            _ = _byCollection.TryRemove(sizes[i].Id, out _);
        }
    }

    /// <summary>Makes room for the changes of one more collection.</summary>
    private void ShareChanges()
    {
        var share = ItemRanks.ChangesMax * CollectionsMax / (int)BitOperations.RoundUpToPowerOf2((uint)_byCollection.Count + 1);
        if (share < _changesMax)
        {
            _changesMax = share;
            foreach (var (_, ranks) in _byCollection)
            {
                ranks.LimitChanges(share);
            }
        }
    }
}
