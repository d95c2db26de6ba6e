using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The items that the writer has lately added to a collection or deleted from it, oldest first. One thread at a time.</summary>
internal sealed class RankChanges
{
    // Fewer changes are remembered if their names are longer on average.
    private const int ChangeBytes = 64;

    private readonly List<Change> _changes = [];
    private readonly List<byte> _names = [];

    public int Count => _changes.Count;

    public ref Change this[int index] => ref CollectionsMarshal.AsSpan(_changes)[index];

    public ReadOnlySpan<byte> NameAt(int index) => CollectionsMarshal.AsSpan(_names)[OffsetOf(index)..this[index].NameEnd];

    /// <summary>The changes from an index on take more memory than so many should.</summary>
    public bool Exceed(int changesMax, int from = 0) => Count - from > changesMax || _names.Count - OffsetOf(from) > changesMax * ChangeBytes;

    public void Add(ulong sequence, ReadOnlySpan<byte> name, int difference)
    {
        _names.AddRange(name);
        _changes.Add(new Change(sequence, difference, _names.Count, Place: default));
    }

    public void RemoveLast()
    {
        _changes.RemoveAt(Count - 1);
        CollectionsMarshal.SetCount(_names, OffsetOf(Count));
    }

    /// <param name="usualCount">Memory for far more changes is freed.</param>
    public void RemoveFirst(int count, int usualCount)
    {
        var bytes = OffsetOf(count);
        _changes.RemoveRange(0, count);
        _names.RemoveRange(0, bytes);
        foreach (ref var change in CollectionsMarshal.AsSpan(_changes))
        {
            change.NameEnd -= bytes;
        }

        if (!Exceed(usualCount) && (_changes.Capacity > 4 * usualCount || _names.Capacity > 4 * usualCount * ChangeBytes))
        {
            _changes.TrimExcess();
            _names.TrimExcess();
        }
    }

    private int OffsetOf(int index) => index == 0 ? 0 : this[index - 1].NameEnd;

    /// <param name="Place">Of its stretch, once that was searched.</param>
    internal record struct Change(ulong Sequence, int Difference, int NameEnd, StretchTree.Place Place);
}
