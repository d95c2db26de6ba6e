using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using InlineEntry = KvNode.Storage.InlineItems.InlineEntry;

namespace KvNode.Storage;

/// <summary>Walks <see cref="InlineItems"/> in the order that their records would have. It can be opened again and again. One thread at a time.</summary>
internal sealed class InlineCursor
{
    private InlineItems _items;

    // One for each item, in the order of the items. The entries from _derivedFrom on stand for derived items.
    private InlineEntry[] _entries = [];
    private int _derivedFrom;

    // For a name that does not stand in its entry.
    private byte[] _name = [];
    private bool _showsKinds;

    // The items that follow from the times of members are written out here, and the entries then point into this copy.
    private byte[] _copy = [];
    private bool _isCopied;
    private int _count;
    private int _at;
    private int _left;
    private int _step;

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Name => _showsKinds ? NameWithKind() : NameAt(_at);

    public ReadOnlySpan<byte> Value
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _at < _derivedFrom ? _entries[_at].Value(Bytes) : default;
    }

    private ReadOnlySpan<byte> Bytes
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _isCopied ? _copy : _items.Bytes;
    }

    /// <summary>Begins a walk over the items of a kind.</summary>
    public void Open(in InlineItems items, byte kind, scoped in KeyRange names)
    {
        var isDerived = items.IsDerived(kind);
        if (isDerived && items.HasTimes)
        {
            CopyItems(items, [kind]);
        }
        else
        {
            Index(items, items.Count, derivedFrom: isDerived ? 0 : items.Count);
        }

        var first = names.Start.IsEmpty && !names.StartExclusive ? 0 : CountBefore(names.Start, orEqual: names.StartExclusive);
        var end = names.HasEnd ? CountBefore(names.End, orEqual: false) : _count;
        (_at, _step) = names.Descending ? (end, -1) : (first - 1, 1);
        _left = Math.Max(end - first, 0);
    }

    /// <summary>Begins a walk over all items. If the layout has several kinds, the kind of an item stands before its name.</summary>
    public void OpenAll(in InlineItems items)
    {
        if (items.HasTimes)
        {
            CopyItems(items, [Collection.Member, ItemTimes.CountByTime, ItemTimes.ByTime, ItemTimes.ByMember]);
        }
        else
        {
            Index(items, items.Items, derivedFrom: items.Count);
            _showsKinds = !items.Layout.HasOneItemKind;
        }

        (_at, _step, _left) = (-1, 1, _count);
    }

    public bool MoveNext()
    {
        if (_left == 0)
        {
            return false;
        }

        _left--;
        _at += _step;
        return true;
    }

    private void Index(in InlineItems items, int count, int derivedFrom)
    {
        (_items, _count, _derivedFrom, _showsKinds, _isCopied) = (items, count, derivedFrom, false, false);
        _entries = _entries.Length < count ? new InlineEntry[Math.Max(count, 2 * _entries.Length)] : _entries;
        var entries = _entries.AsSpan(0, count);
        var bytes = items.Bytes;
        for (int i = 0, at = 0; i < entries.Length; i++)
        {
            // Derived items take a second round.
            var entry = entries[i] = InlineEntry.Read(bytes, at == bytes.Length ? 0 : at);
            at = entry.End;
        }

        if (items.Layout.Packing == ItemPacking.ByValue)
        {
            SortByName(entries[..derivedFrom], bytes);
        }
    }

    /// <summary>Lists items of a collection with times. If they are of several kinds, each name begins with its kind.</summary>
    private void CopyItems(in InlineItems items, ReadOnlySpan<byte> kinds)
    {
        Index(items, items.Count, derivedFrom: items.Count);
        Span<InlineEntry> members = stackalloc InlineEntry[items.Count];
        _entries.AsSpan(0, items.Count).CopyTo(members);
        var bytes = items.Bytes;
        var times = items.Times;
        var byTime = times.SortPlaces(stackalloc long[items.Count]);

        // An item is at most a kind and a count longer than the member's entry and time.
        var bytesMax = kinds.Length * (bytes.Length + (items.Count * (1 + InlineTimes.Bytes)));
        _copy = _copy.Length < bytesMax ? new byte[bytesMax] : _copy;
        _entries = _entries.Length < kinds.Length * items.Count ? new InlineEntry[kinds.Length * items.Count] : _entries;
        _count = 0;
        foreach (var kind in kinds)
        {
            var prefix = kinds.Length > 1 ? kinds.Slice(kinds.IndexOf(kind), 1) : default;
            var isByTime = kind is ItemTimes.CountByTime or ItemTimes.ByTime;
            for (var i = 0; i < (isByTime ? byTime.Length : members.Length); i++)
            {
                var place = isByTime ? (int)byTime[i] : i;
                var name = members[place].Name(bytes);
                var time = times.TimeAt(place);
                switch (kind)
                {
                    case Collection.Member:
                        Append(members[place].Value(bytes), prefix, default, name);
                        break;
                    case ItemTimes.CountByTime when i == 0 || !time.SequenceEqual(times.TimeAt((int)byTime[i - 1])):
                        Append(times.CountOf(time), prefix, time, default);
                        break;
                    case ItemTimes.ByTime:
                        Append(default, prefix, time, name);
                        break;
                    case ItemTimes.ByMember when !time.IsEmpty:
                        Append(time, prefix, default, name);
                        break;
                }
            }
        }

        (_derivedFrom, _isCopied) = (_count, true);
    }

    /// <summary>Adds an item to the copy. Its name has three parts, each of which may be empty.</summary>
    private void Append(ReadOnlySpan<byte> value, ReadOnlySpan<byte> kind, ReadOnlySpan<byte> time, ReadOnlySpan<byte> member)
    {
        var at = _count == 0 ? 0 : _entries[_count - 1].End;
        var nameAt = at + value.Length;
        var memberAt = nameAt + kind.Length + time.Length;
        value.CopyTo(_copy.AsSpan(at));
        kind.CopyTo(_copy.AsSpan(nameAt));
        time.CopyTo(_copy.AsSpan(nameAt + kind.Length));
        member.CopyTo(_copy.AsSpan(memberAt));
        _entries[_count++] = new InlineEntry(at, at, nameAt, memberAt + member.Length);
    }

    private static void SortByName(Span<InlineEntry> entries, ReadOnlySpan<byte> bytes)
    {
        for (var i = 1; i < entries.Length; i++)
        {
            var entry = entries[i];
            var low = 0;
            for (int high = i, middle = i - 1; low < high; middle = (low + high) / 2)
            {
                (low, high) = NameOrder.Compare(entries[middle].Name(bytes), entry.Name(bytes)) < 0 ? (middle + 1, high) : (low, middle);
            }

            entries[low..i].CopyTo(entries[(low + 1)..]);
            entries[low] = entry;
        }
    }

    private int CountBefore(scoped ReadOnlySpan<byte> name, bool orEqual)
    {
        var (low, high) = (0, _count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            var order = NameAt(middle).SequenceCompareTo(name);
            (low, high) = order < 0 || (order == 0 && orEqual) ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> NameAt(int index)
    {
        ref readonly var entry = ref _entries[index];
        return _items.Layout.Packing == ItemPacking.Numbered ? NumberAt(index) : Bytes[(index < _derivedFrom ? entry.NameAt : entry.ValueAt)..entry.End];
    }

    private ReadOnlySpan<byte> NumberAt(int index)
    {
        var name = RoomForName(sizeof(long));
        BinaryPrimitives.WriteInt64BigEndian(name, _items.First + index);
        return name;
    }

    private ReadOnlySpan<byte> NameWithKind()
    {
        var name = NameAt(_at);
        var whole = RoomForName(1 + name.Length);
        whole[0] = (byte)_items.Layout.ItemKinds[_at < _derivedFrom ? 0 : 1];
        name.CopyTo(whole[1..]);
        return whole;
    }

    private Span<byte> RoomForName(int length) => (_name = _name.Length < length ? new byte[2 * length] : _name).AsSpan(0, length);
}
