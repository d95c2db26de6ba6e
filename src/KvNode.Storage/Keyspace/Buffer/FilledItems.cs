using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The items of a <see cref="WriteView.Fill"/> that wait for their places in the buffer. Writer only.</summary>
/// <remarks>A sorted set gets items of two kinds in turn, and those of one kind mostly come in order. So the first kind is kept apart from the others,
/// and only a part that is out of order is sorted.</remarks>
internal sealed unsafe class FilledItems
{
    // Longer lists are not kept for the next fill.
    private const int KeptKeysMax = 8192;

    private readonly List<nint> _first = [];
    private readonly List<nint> _others = [];
    private byte _firstKind;

    public int Count => _first.Count + _others.Count;

    public void Add(BufferKey* item)
    {
        var kind = BufferKey.KindOf(item);
        if (_first.Count == 0)
        {
            _firstKind = kind;
        }

        (kind == _firstKind ? _first : _others).Add((nint)item);
    }

    /// <returns>All items in order. Only <see cref="Clear"/> may follow.</returns>
    public ReadOnlySpan<nint> Sort()
    {
        var seam = _first.Count;
        _first.AddRange(_others);
        var keys = CollectionsMarshal.AsSpan(_first);
        SortIfNeeded(keys[..seam]);
        SortIfNeeded(keys[seam..]);
        if (seam < keys.Length && BufferKey.KindOf((BufferKey*)keys[seam]) < _firstKind)
        {
            KeySorter.Sort(keys);
        }

        return keys;
    }

    public void Clear()
    {
        _first.Clear();
        _others.Clear();
        if (_first.Capacity > KeptKeysMax)
        {
            _first.Capacity = 0;
            _others.Capacity = 0;
        }
    }

    private static void SortIfNeeded(Span<nint> keys)
    {
        if (!KeySorter.Ascend(keys))
        {
            KeySorter.Sort(keys);
            Invariant.Check(KeySorter.Ascend(keys), "a fill adds each item once");
        }
    }
}
