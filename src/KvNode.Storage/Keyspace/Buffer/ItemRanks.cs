namespace KvNode.Storage;

/// <summary>How many items a large collection has in each stretch of its order: a rank is then found by a short walk.</summary>
/// <remarks>
/// It counts the items of one kind. The writer only logs its changes. A question moves the counts along that log to the moment of its view, forward or
/// back. So all readers of one state share that work, whatever the writer does meanwhile. Any thread.
/// </remarks>
/// <param name="since">All changes after this sequence number will be noted.</param>
internal sealed class ItemRanks(byte kind, ulong since)
{
    /// <summary>Smaller collections have the price of a walk.</summary>
    public const int ItemsMin = 4096;

    /// <summary>A count makes no longer stretch, and prices assume this length.</summary>
    public const int StretchItems = 256;

    /// <summary>The length of a stretch while the node has the memory for it.</summary>
    public const int FineStretchItems = 16;

    /// <summary>A count ends a stretch earlier if its names are so long together.</summary>
    public const int StretchBytes = 1024 * 1024;

    /// <summary>A stretch starts at no longer name. So one byte more of an item's name decides its stretch, and the rest is not kept.</summary>
    public const int NameBytesMax = 65 * 1024;

    /// <summary>The most changes that are remembered for long.</summary>
    public const int ChangesMax = 8192;

    // The log may be so many times as long for the readers beside a large batch.
    private const int BatchFactor = 8;

    // A question that meets a stretch with so much more than its room is no quick one.
    private const int ExcessMax = 4096;

    private const int ReadsPerCopy = 16;

    private readonly Lock _gate = new();
    private readonly RankChanges _changes = new();

    // The starts of stretches that have passed ExcessMax, or have gained a name of unknown length.
    private readonly SortedSet<byte[]> _swollen = new(KeyComparer.Instance);

    // Null until the items are counted. Invariant: it has the first _applied changes of the log, and no others.
    private StretchTree? _tree;
    private int _applied;
    private int _countedStretches;
    private int _keptStretches;
    private int _changesMax = ChangesMax;
    private int _holds;
    private bool _isIdle;

    // The lead of recent changes, which count twice, over questions.
    private int _changesAhead;

    // Changes up to this sequence number are forgotten, or were never noted.
    private ulong _forgotten = since;

    /// <summary>The length of the log during a count, which is useless without all changes since its view.</summary>
    public int HeldChangesMax { get; init; }

    /// <summary>It is of no more use.</summary>
    public bool IsLost { get; private set; }

    /// <summary>A measure of its memory, and of the work to count the items again.</summary>
    public int Stretches => _tree?.Stretches ?? 0;

    /// <inheritdoc cref="StretchTree.NameBytes"/>
    public long NameBytes => _tree?.NameBytes ?? 0;

    /// <summary>Copies of names last long enough to repay their making. Beside many writes only some reads make one, so a busy page still gets it.</summary>
    public bool IsWorthCopying => _changesAhead == 0 || Random.Shared.Next(ReadsPerCopy) == 0;

    /// <summary>Readers take turns at long counts, so that only the first one has the work.</summary>
    public Lock Counting { get; } = new();

    /// <summary>The part of a name that decides its stretch.</summary>
    public static ReadOnlySpan<byte> Cut(ReadOnlySpan<byte> name) => name[..Math.Min(name.Length, NameBytesMax + 1)];

    /// <summary>From now on at most so many changes are remembered for long.</summary>
    public void LimitChanges(int changesMax)
    {
        lock (_gate)
        {
            _changesMax = changesMax;
            _ = TryTrim(ulong.MaxValue);
        }
    }

    /// <summary>The counts can answer for a view of this moment, after a short walk at most. It is a hint, and takes no lock.</summary>
    public bool IsCountedAt(ulong sequence) => _tree is not null && Reaches(sequence) && _swollen.Count == 0;

    /// <summary>The log has all changes since this moment.</summary>
    public bool Reaches(ulong sequence) => !IsLost && sequence >= _forgotten;

    /// <summary>Marks the collection as in use, so that the next sweep keeps its counts. It takes no lock, and writes only once between two sweeps.</summary>
    public void NoteQuestion()
    {
        if (_isIdle)
        {
            _isIdle = false;
        }
    }

    /// <summary>Whether no question has come since the last call, and no count is under way.</summary>
    public bool TakeIdleness() => Interlocked.Exchange(ref _isIdle, value: true) && _holds == 0;

    /// <summary>Keeps far more changes until <see cref="Release"/>.</summary>
    public void Hold() => Interlocked.Increment(ref _holds);

    public void Release() => Interlocked.Decrement(ref _holds);

    /// <summary>Takes the number of all items of a view.</summary>
    public void Take(ItemCounter counter, ulong sequence)
    {
        var tree = new StretchTree();
        tree.Split(tree.Find([]), counter.Finish());
        lock (_gate)
        {
            if (_tree is not null || !Reaches(sequence))
            {
                return;
            }

            _tree = tree;
            _countedStretches = tree.Stretches;
            _keptStretches = tree.Stretches;
            while (_applied < _changes.Count && _changes[_applied].Sequence <= sequence)
            {
                _applied++;
            }
        }
    }

    /// <summary>The starts of the stretches that make a question slow. The caller splits them.</summary>
    public byte[][] ListSwollen()
    {
        lock (_gate)
        {
            return [.. _swollen];
        }
    }

    /// <summary>Takes a start off that list if its stretch is short again.</summary>
    public void Recheck(byte[] start)
    {
        lock (_gate)
        {
            if (_tree!.Find(start).Room >= -ExcessMax)
            {
                _ = _swollen.Remove(start);
            }
        }
    }

    /// <summary>Takes the number of a view's items in one stretch, unless that stretch has other items by now.</summary>
    public void Split(ReadOnlySpan<byte> start, ItemCounter counter, ulong sequence)
    {
        lock (_gate)
        {
            if (TryFindAgain(start, counter.Items, sequence, out var place))
            {
                _tree!.Split(place, counter.Finish());
                DropEmptyIfDue(_tree);
            }
        }
    }

    /// <summary>Keeps a copy of a view's names in one stretch, until that changes.</summary>
    /// <param name="names">See <see cref="Stretch.Names"/>.</param>
    public void KeepNames(in Stretch stretch, byte[] names, ulong sequence)
    {
        lock (_gate)
        {
            if (TryFindAgain(stretch.Start.Span, stretch.Items, sequence, out var place))
            {
                _tree!.SetNames(place, names);
            }
        }
    }

    public void DropNames()
    {
        lock (_gate)
        {
            _tree?.DropNames();
        }
    }

    /// <summary>The writer has added or deleted an item.</summary>
    /// <param name="name">With the collection's id and the kind of the item.</param>
    /// <returns>True when the log needs a <see cref="TryTrim"/>.</returns>
    public bool Note(ulong sequence, ReadOnlySpan<byte> name, int difference)
    {
        if (name[sizeof(ulong)] != kind || IsLost)
        {
            return false;
        }

        lock (_gate)
        {
            _changes.Add(sequence, Cut(name), difference);
            _changesAhead = Math.Min(_changesAhead + 2, ChangesMax);
            var most = Math.Max(_holds > 0 ? HeldChangesMax : 0, BatchFactor * _changesMax);
            if (_changes.Exceed(most))
            {
                Forget(most / 2, ulong.MaxValue);
            }

            return _changes.Exceed(_changesMax);
        }
    }

    /// <summary>Shortens a long log, but keeps the changes after a sequence number.</summary>
    /// <returns>False when it is still long.</returns>
    public bool TryTrim(ulong sequence)
    {
        lock (_gate)
        {
            if (_holds == 0)
            {
                Forget(_changesMax / 2, sequence);
            }

            return !_changes.Exceed(_changesMax);
        }
    }

    public void UndoTo(ulong sequence)
    {
        lock (_gate)
        {
            // The counts may hold writes that are taken back and were not noted.
            IsLost |= _forgotten > sequence;
            MoveBackTo(sequence);
            while (_changes.Count > 0 && _changes[_changes.Count - 1].Sequence > sequence)
            {
                _changes.RemoveLast();
            }
        }
    }

    /// <summary>Finds the stretch of a name, or that of a rank if the name is empty.</summary>
    /// <returns>False when the counts cannot answer for this moment.</returns>
    public bool TryFind(ReadOnlySpan<byte> name, long rank, ulong sequence, out Stretch stretch)
    {
        lock (_gate)
        {
            if (!TryMoveTo(sequence))
            {
                stretch = default;
                return false;
            }

            _changesAhead = Math.Max(_changesAhead - 1, 0);
            var first = 0L;
            var place = name.IsEmpty ? _tree!.Find(rank, out first) : _tree!.Find(name);
            if (place.Names is { } names)
            {
                CacheLine.PrefetchArray(names);
            }

            stretch = new Stretch(place.Start, name.IsEmpty ? first : place.CountBefore(), place.Items, IsOvergrown: place.Room < 0, place.Names);
            return true;
        }
    }

    private bool TryFindAgain(ReadOnlySpan<byte> start, long items, ulong sequence, out StretchTree.Place place)
    {
        place = TryMoveTo(sequence) ? _tree!.Find(start) : default;
        return place.IsValid && place.Items == items && place.Start.Span.SequenceEqual(start);
    }

    private bool TryMoveTo(ulong sequence)
    {
        if (_tree is null || !Reaches(sequence))
        {
            return false;
        }

        MoveBackTo(sequence);
        while (_applied < _changes.Count && _changes[_applied].Sequence <= sequence)
        {
            Apply(_applied++, direction: 1);
        }

        return true;
    }

    private void MoveBackTo(ulong sequence)
    {
        while (_applied > 0 && _changes[_applied - 1].Sequence > sequence)
        {
            Apply(--_applied, direction: -1);
        }
    }

    private void Apply(int index, int direction)
    {
        ref var change = ref _changes[index];
        var name = _changes.NameAt(index);
        if (!change.Place.IsValid)
        {
            change.Place = _tree!.Find(name);
        }

        var items = direction * change.Difference;
        var weight = items * ItemCounter.WeightOf(name.Length);
        var room = _tree!.Add(change.Place, items, weight);
        var gainsCutName = items > 0 && name.Length > NameBytesMax;
        if (gainsCutName || (room < -ExcessMax && (long)room + weight >= -ExcessMax))
        {
            _ = _swollen.Add(change.Place.Start.ToArray());
        }
    }

    /// <summary>Drops the oldest changes up to a sequence number, until so many are left.</summary>
    private void Forget(int kept, ulong sequence)
    {
        var dropped = 0;
        while (_changes.Exceed(kept, from: dropped) && _changes[dropped].Sequence <= sequence)
        {
            _forgotten = _changes[dropped++].Sequence;
        }

        while (_tree is not null && _applied < dropped)
        {
            Apply(_applied++, direction: 1);
        }

        _applied = Math.Max(_applied - dropped, 0);
        _changes.RemoveFirst(dropped, _changesMax);
    }

    /// <summary>A queue leaves empty stretches behind, and so do scores that keep rising. If it leaves nearly empty ones, all items are counted anew.</summary>
    private void DropEmptyIfDue(StretchTree tree)
    {
        const int AverageItemsMin = FineStretchItems / 4;
        if (tree.Stretches > (2L * _keptStretches) + StretchItems)
        {
            var items = tree.DropEmpty();
            _keptStretches = tree.Stretches;
            IsLost |= tree.Stretches > (2L * _countedStretches) + ((items + ItemsMin) / AverageItemsMin);
        }
    }

    /// <summary>A stretch as one view has it. The first one has an empty start.</summary>
    /// <param name="First">The rank of its first item.</param>
    /// <param name="IsOvergrown">It has doubled. The caller counts its items, for <see cref="Split"/>.</param>
    /// <param name="Names">For <see cref="StretchNames"/>. Null: there is no copy. Empty: they are too long for one.</param>
    internal readonly record struct Stretch(ReadOnlyMemory<byte> Start, long First, long Items, bool IsOvergrown, byte[]? Names);
}
