using System.Buffers;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>How many items a large collection has in each stretch of its order: a rank is then found by a short walk.</summary>
/// <remarks>
/// It counts the items of one kind. The counts are those after the writer's last change. A view of an earlier moment takes back the
/// changes since, which are remembered for a while. Any thread.
/// </remarks>
/// <param name="since">All changes after this sequence number will be noted.</param>
internal sealed class ItemRanks(byte kind, ulong since)
{
    /// <summary>Smaller collections are walked.</summary>
    public const int ItemsMin = 4096;

    public const int StretchItems = 256;

    /// <summary>A count ends a stretch earlier if its names are so long together.</summary>
    public const int StretchBytes = 1024 * 1024;

    /// <summary>It does from here on if the next one has a short start. A search for a short name does not pay for the long ones that it passes.</summary>
    public const int ShortStretchBytes = 32 * 1024;

    /// <summary>A stretch starts at no longer name. So one byte more of an item's name decides its stretch, and the rest is not kept.</summary>
    public const int NameBytesMax = 65 * 1024;

    /// <summary>The most changes that are remembered.</summary>
    public const int ChangesMax = 8192;

    // Fewer changes are remembered if their names are longer on average.
    private const int ChangeBytes = 512;

    // The next question counts the stretches again that have doubled. With more items in them, it is no quick one.
    private const int OvergrownItemsMax = 4096;

    // A queue leaves empty stretches behind. All items are counted anew when the stretches have doubled, and have so few on average.
    private const int AverageItemsMin = StretchItems / 8;

    private readonly Lock _gate = new();
    private readonly List<Change> _changes = [];
    private List<byte[]> _starts = [];
    private List<int> _counts = [];

    // A stretch with more items than this is overgrown.
    private List<int> _limits = [];
    private long _overgrownItems;
    private long _items;
    private int _countedStretches;
    private byte[] _last = [];
    private bool _isCounted;
    private int _changesMax = ChangesMax;
    private int _changeBytes;

    // The moment of the view whose items were counted.
    private ulong _countedAt;

    // Changes up to this sequence number are forgotten, or were never noted.
    private ulong _forgotten = since;

    /// <summary>It is of no more use.</summary>
    public bool IsLost { get; private set; }

    /// <summary>A measure of the work to count the items again.</summary>
    public int Stretches => _counts.Count;

    /// <summary>The part of a name that decides its stretch.</summary>
    public static ReadOnlySpan<byte> Cut(ReadOnlySpan<byte> name) => name[..Math.Min(name.Length, NameBytesMax + 1)];

    /// <summary>Finds the shortest start for a stretch that holds a name and not the one before it.</summary>
    /// <returns>False when both have too long a beginning in common.</returns>
    public static bool TrySeparate(ReadOnlySpan<byte> before, ReadOnlySpan<byte> name, out byte[] start)
    {
        var length = Cut(before).CommonPrefixLength(name) + 1;
        start = length <= NameBytesMax ? name[..length].ToArray() : [];
        return start.Length > 0;
    }

    /// <summary>From now on at most so many changes are remembered.</summary>
    public void LimitChanges(int changesMax)
    {
        lock (_gate)
        {
            _changesMax = changesMax;
            MakeRoom();
            _changes.TrimExcess();
        }
    }

    /// <summary>The counts can answer for a view of this moment, after a short walk at most.</summary>
    public bool IsCountedAt(ulong sequence)
    {
        lock (_gate)
        {
            return _isCounted && !IsLost && sequence >= _forgotten && _overgrownItems <= OvergrownItemsMax;
        }
    }

    /// <summary>The items of a view of this moment may be counted for it.</summary>
    public bool CanCountAt(ulong sequence)
    {
        lock (_gate)
        {
            return !_isCounted && !IsLost && sequence >= _forgotten;
        }
    }

    /// <summary>Takes the number of all items of a view.</summary>
    public void Take(ItemCounter counter, ulong sequence)
    {
        lock (_gate)
        {
            if (_isCounted || counter.Counts.Count == 0 || sequence < _forgotten)
            {
                return;
            }

            // Items before the first start belong to the first stretch.
            counter.Starts[0] = [];
            (_starts, _counts, _last, _isCounted) = (counter.Starts, counter.Counts, counter.Last.ToArray(), true);
            (_limits, _items, _countedStretches, _countedAt) = (_counts.ConvertAll(LimitOf), counter.Items, _counts.Count, sequence);
            foreach (var change in _changes)
            {
                if (change.Sequence > sequence)
                {
                    Apply(change.Name, change.Difference);
                }
            }
        }
    }

    /// <summary>The stretches that have doubled. The caller counts their items in a view of this moment, for <see cref="Split"/>.</summary>
    /// <returns>The start of each, and that of the next one; empty for none.</returns>
    public IReadOnlyList<(byte[] Start, byte[] End)> TakeOvergrown(ulong sequence)
    {
        lock (_gate)
        {
            if (_overgrownItems == 0 || IsLost || sequence < _forgotten)
            {
                return [];
            }

            _overgrownItems = 0;
            var overgrown = new List<(byte[], byte[])>();
            for (var stretch = 0; stretch < _counts.Count; stretch++)
            {
                if (_counts[stretch] > _limits[stretch])
                {
                    overgrown.Add((_starts[stretch], EndOf(stretch)));
                }
            }

            return overgrown;
        }
    }

    /// <summary>Takes the number of a view's items in one stretch, unless that stretch has other bounds by now.</summary>
    public void Split(byte[] start, byte[] end, ItemCounter counter, ulong sequence)
    {
        lock (_gate)
        {
            var stretch = StretchOf(start);
            if (IsLost || counter.Counts.Count == 0 || sequence < _forgotten || !end.AsSpan().SequenceEqual(EndOf(stretch)))
            {
                return;
            }

            (_counts[stretch], _limits[stretch]) = (counter.Counts[0], LimitOf(counter.Counts[0]));
            _starts.InsertRange(stretch + 1, counter.Starts[1..]);
            _counts.InsertRange(stretch + 1, counter.Counts[1..]);
            _limits.InsertRange(stretch + 1, counter.Counts[1..].ConvertAll(LimitOf));
            for (var i = _changes.Count - 1; i >= 0 && _changes[i].Sequence > sequence; i--)
            {
                if (StretchOf(_changes[i].Name) is var changed && changed >= stretch && changed < stretch + counter.Counts.Count)
                {
                    Count(changed, _changes[i].Difference);
                }
            }
        }
    }

    /// <summary>The writer has added or deleted an item.</summary>
    /// <param name="name">With the collection's id and the kind of the item.</param>
    public void Note(ulong sequence, ReadOnlySpan<byte> name, int difference)
    {
        if (name[sizeof(ulong)] != kind)
        {
            return;
        }

        lock (_gate)
        {
            if (IsLost)
            {
                return;
            }

            MakeRoom();
            _changes.Add(new Change(sequence, Cut(name).ToArray(), difference));
            _changeBytes += _changes[^1].Name.Length;
            if (_isCounted)
            {
                Apply(_changes[^1].Name, difference);
            }
        }
    }

    public void UndoTo(ulong sequence)
    {
        lock (_gate)
        {
            // The counts may hold writes that are taken back and were not noted.
            IsLost |= _forgotten > sequence || _countedAt > sequence;
            while (_changes.Count > 0 && _changes[^1].Sequence > sequence)
            {
                if (_isCounted)
                {
                    _items -= _changes[^1].Difference;
                    Count(StretchOf(_changes[^1].Name), -_changes[^1].Difference);
                }

                _changeBytes -= _changes[^1].Name.Length;
                _changes.RemoveAt(_changes.Count - 1);
            }
        }
    }

    /// <summary>Finds a name not far before another one, and how many items are before it.</summary>
    /// <returns>False when the counts cannot answer for this moment.</returns>
    public bool TryCountBefore(ReadOnlySpan<byte> name, ulong sequence, out byte[] start, out long count)
    {
        (start, count) = ([], 0);
        lock (_gate)
        {
            if (!_isCounted || IsLost || sequence < _forgotten)
            {
                return false;
            }

            var stretch = StretchOf(name);
            start = _starts[stretch];
            foreach (var items in CollectionsMarshal.AsSpan(_counts)[..stretch])
            {
                count += items;
            }

            for (var i = _changes.Count - 1; i >= 0 && _changes[i].Sequence > sequence; i--)
            {
                count -= _changes[i].Name.AsSpan().SequenceCompareTo(start) < 0 ? _changes[i].Difference : 0;
            }

            return true;
        }
    }

    /// <summary>Finds a name from which the item of a rank is not far.</summary>
    /// <param name="left">So many items are passed from there.</param>
    /// <inheritdoc cref="TryCountBefore"/>
    public bool TryFind(long rank, ulong sequence, out byte[] start, out long left)
    {
        (start, left) = ([], rank);
        lock (_gate)
        {
            if (!_isCounted || IsLost || sequence < _forgotten)
            {
                return false;
            }

            var counts = CollectionsMarshal.AsSpan(_counts);
            if (_changes.Count > 0 && _changes[^1].Sequence > sequence)
            {
                counts = counts.ToArray();
                for (var i = _changes.Count - 1; i >= 0 && _changes[i].Sequence > sequence; i--)
                {
                    counts[StretchOf(_changes[i].Name)] -= _changes[i].Difference;
                }
            }

            var stretch = 0;
            for (; stretch < counts.Length - 1 && left >= counts[stretch]; stretch++)
            {
                left -= counts[stretch];
            }

            start = _starts[stretch];
            return true;
        }
    }

    private static int LimitOf(int items) => (int)Math.Min(2L * Math.Max(items, StretchItems), int.MaxValue);

    private void MakeRoom()
    {
        while (_changes.Count >= _changesMax || _changeBytes > _changesMax * ChangeBytes)
        {
            var dropped = _changes.Count - (Math.Min(_changes.Count, _changesMax) / 2);
            foreach (var change in CollectionsMarshal.AsSpan(_changes)[..dropped])
            {
                _changeBytes -= change.Name.Length;
            }

            _forgotten = _changes[dropped - 1].Sequence;
            _changes.RemoveRange(0, dropped);
        }
    }

    private void Apply(byte[] name, int difference)
    {
        var stretch = StretchOf(name);
        if (difference > 0 && name.Length > Layout.LinkBytes)
        {
            // A long name fills its stretch as many short ones do.
            _limits[stretch] = Math.Max(1, _limits[stretch] - (name.Length * StretchItems / ShortStretchBytes));
        }

        _items += difference;
        IsLost |= _counts.Count > (2L * _countedStretches) + ((_items + ItemsMin) / AverageItemsMin);
        if (difference > 0 && stretch == _counts.Count - 1 && _counts[stretch] >= StretchItems
            && name.AsSpan().SequenceCompareTo(_last) > 0 && TrySeparate(_last, name, out var start))
        {
            // The new item is behind all others: a queue grows there.
            _starts.Add(start);
            _counts.Add(1);
            _limits.Add(LimitOf(1));
            _last = name;
            return;
        }

        Count(stretch, difference);
        if (difference > 0 && stretch == _counts.Count - 1 && name.AsSpan().SequenceCompareTo(_last) > 0)
        {
            _last = name;
        }
    }

    private void Count(int stretch, int difference)
    {
        var excess = (_counts[stretch] += difference) - _limits[stretch];
        var (before, after) = (excess > difference ? _counts[stretch] - difference : 0, excess > 0 ? _counts[stretch] : 0);
        _overgrownItems = Math.Max(_overgrownItems + after - before, after);

        // So many splits would take longer than a count of all items.
        IsLost |= _overgrownItems > OvergrownItemsMax + (_items / 4);
    }

    private byte[] EndOf(int stretch) => stretch + 1 < _starts.Count ? _starts[stretch + 1] : [];

    private int StretchOf(ReadOnlySpan<byte> name)
    {
        var (low, high) = (0, _starts.Count - 1);
        while (low < high)
        {
            var middle = (low + high + 1) / 2;
            if (_starts[middle].AsSpan().SequenceCompareTo(name) <= 0)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }

    private readonly record struct Change(ulong Sequence, byte[] Name, int Difference);
}

/// <summary>Counts items by stretches, in their order.</summary>
internal sealed class ItemCounter
{
    // The starts stay in memory, so they are a small part of the names.
    private const int BytesPerStartByte = 256;

    private readonly ArrayBufferWriter<byte> _last = new();
    private long _bytes;

    public List<byte[]> Starts { get; } = [];

    public List<int> Counts { get; } = [];

    public long Items { get; private set; }

    /// <summary>The last name, after <see cref="ItemRanks.Cut"/>.</summary>
    public ReadOnlySpan<byte> Last => _last.WrittenSpan;

    public void Add(ReadOnlySpan<byte> name)
    {
        var length = name.Length;
        name = ItemRanks.Cut(name);
        var isFull = Counts.Count == 0 || Counts[^1] >= ItemRanks.StretchItems || _bytes >= ItemRanks.StretchBytes
            || (_bytes >= ItemRanks.ShortStretchBytes && _bytes >= BytesPerStartByte * Last.CommonPrefixLength(name));
        if (isFull && ItemRanks.TrySeparate(Last, name, out var start))
        {
            _bytes = 0;
            Starts.Add(start);
            Counts.Add(0);
        }

        Counts[^1]++;
        Items++;
        _bytes += length;
        _last.ResetWrittenCount();
        _last.Write(name);
    }
}
