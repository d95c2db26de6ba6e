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
    private int _at;
    private int _left;
    private int _step;

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Name => _showsKinds ? NameWithKind() : NameAt(_at);

    public ReadOnlySpan<byte> Value => _at < _derivedFrom ? _entries[_at].Value(_items.Bytes) : default;

    /// <summary>Begins a walk over the items of a kind.</summary>
    public void Open(in InlineItems items, byte kind, scoped in KeyRange names)
    {
        var isDerived = items.IsDerived(kind);
        Index(items, items.Count, derivedFrom: isDerived ? 0 : items.Count);
        var first = names.Start.IsEmpty && !names.StartExclusive ? 0 : CountBefore(names.Start, orEqual: names.StartExclusive);
        var end = names.HasEnd ? CountBefore(names.End, orEqual: false) : items.Count;
        (_at, _step) = names.Descending ? (end, -1) : (first - 1, 1);
        _left = Math.Max(end - first, 0);
    }

    /// <summary>Begins a walk over all items. If the layout has several kinds, the kind of an item stands before its name.</summary>
    public void OpenAll(in InlineItems items)
    {
        Index(items, items.Items, derivedFrom: items.Count);
        (_at, _step, _left, _showsKinds) = (-1, 1, items.Items, !items.Layout.HasOneItemKind);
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
        (_items, _derivedFrom, _showsKinds) = (items, derivedFrom, false);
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

    private static void SortByName(Span<InlineEntry> entries, ReadOnlySpan<byte> bytes)
    {
        for (var i = 1; i < entries.Length; i++)
        {
            var entry = entries[i];
            var at = i;
            for (; at > 0 && entries[at - 1].Name(bytes).SequenceCompareTo(entry.Name(bytes)) > 0; at--)
            {
                entries[at] = entries[at - 1];
            }

            entries[at] = entry;
        }
    }

    private int CountBefore(scoped ReadOnlySpan<byte> name, bool orEqual)
    {
        var (low, high) = (0, _items.Count);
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
        return _items.Layout.Packing == ItemPacking.Numbered ? NumberAt(index) : _items.Bytes[(index < _derivedFrom ? entry.NameAt : entry.ValueAt)..entry.End];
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
