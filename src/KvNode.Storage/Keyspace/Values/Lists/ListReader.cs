using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Finds the elements of a list in pieces, as they were when the reader was made. It charges nothing. One thread at a time.</summary>
/// <remarks>It remembers the lowest node of its last search, so a walk goes down the tree only once for each such node.</remarks>
internal struct ListReader(LayerStack layers, ulong id, in ListShape shape, long count)
{
    private readonly ListShape _shape = shape;
    private readonly ulong _sequence = layers.Sequence;
    private StoredBytes _node;

    // The elements of that node, counted within the tree.
    private long _nodeStart;
    private long _nodeEnd;

    /// <summary>The caller will read many elements, so the pages of a node's leaves are read from the disk together.</summary>
    public bool ReadsAhead { get; set; }

    /// <summary>The writer has written nothing since the reader was made.</summary>
    public readonly bool IsCurrent => layers.Sequence == _sequence;

    public static ListReader Of(LayerStack layers, ReadOnlySpan<byte> stored) =>
        new(layers, ValueHead.CollectionId(stored), ValueHead.Shape(stored), ValueHead.ItemCount(stored));

    /// <summary>Reads a record that must exist. The span lives as long as those of the view.</summary>
    public static ReadOnlySpan<byte> Read(LayerStack layers, ulong id, byte kind, long number)
    {
        var name = ListPiece.Name(stackalloc byte[ListPiece.NameBytes], id, kind, number);
        return layers.TryGetItem(id, name, KeyHash.Of(Tables.Items, name), out var record) ? record : throw Lack(layers, id, kind, number);
    }

    /// <inheritdoc cref="Read(LayerStack, ulong, byte, long)"/>
    public readonly ReadOnlySpan<byte> Read(byte kind, long number)
    {
        var now = layers.Sequence;
        layers.Sequence = _sequence;
        try
        {
            return Read(layers, id, kind, number);
        }
        finally
        {
            layers.Sequence = now;
        }
    }

    /// <summary>Reports a record that a piece names, and that the store lacks.</summary>
    public readonly DiskFormatException Lack(byte kind, long number) => Lack(layers, id, kind, number);

    /// <summary>Walks the records of a run. The reader <see cref="IsCurrent"/>.</summary>
    public readonly MergedCursor Scan(in ListPiece run, bool descending) => layers.ScanItems(id, new KeyRange
    {
        Start = ListPiece.Name(stackalloc byte[ListPiece.NameBytes], id, run.Kind, run.Number),
        End = ListPiece.Name(stackalloc byte[ListPiece.NameBytes], id, run.Kind, run.Number + run.Count),
        HasEnd = true,
        Descending = descending,
    });

    public ReadOnlySpan<byte> ElementAt(long index)
    {
        var leaf = Find(index, out var offset);
        if (leaf.HasSingles)
        {
            return Read(leaf.Kind, leaf.Number + offset);
        }

        var block = Read(leaf.Kind, leaf.Number);
        return block.Slice(leaf.OffsetIn(block, offset), block[(int)offset]);
    }

    /// <summary>The run or the block that has an element. The first and the last leaf of the tree may also have removed elements.</summary>
    /// <param name="offset">The element's index within the result.</param>
    public ListPiece Find(long index, out long offset)
    {
        if (index < _shape.FrontCount)
        {
            offset = index;
            return _shape.FrontRun;
        }

        if (index >= count - _shape.BackCount)
        {
            offset = index - (count - _shape.BackCount);
            return _shape.BackRun;
        }

        var inTree = index - _shape.FrontCount + _shape.FrontSkip;
        if (inTree < _nodeStart || inTree >= _nodeEnd)
        {
            Descend(inTree);
        }

        offset = inTree - _nodeStart;
        return ChildAt(_node.Span, ref offset);
    }

    /// <summary>The elements that a walk from an index on meets in the leaf that <see cref="Find"/> has given for it. Removed ones do not count.</summary>
    public readonly long CountFrom(long index, in ListPiece leaf, long offset, bool descending)
    {
        var inLeaf = descending ? offset + 1 : leaf.Count - offset;
        var inTree = descending ? index + 1 - _shape.FrontCount : count - _shape.BackCount - index;
        return inTree > 0 ? Math.Min(inLeaf, inTree) : inLeaf;
    }

    /// <summary>Notes in <see cref="KeyspaceView.Cold"/> the next page that <see cref="ElementAt"/> lacks.</summary>
    public void Warm(long index)
    {
        try
        {
            var leaf = Find(index, out var offset);
            Warm(leaf.Kind, leaf.Number + (leaf.HasSingles ? offset : 0));
        }
        catch (ColdPageException)
        {
            // The next round goes on from this node.
        }
    }

    private static DiskFormatException Lack(LayerStack layers, ulong id, byte kind, long number) =>
        layers.Disk.ReportDamage($"collection {id} lacks the record {(char)kind} {number} of its list");

    /// <param name="offset">Within the node, and afterwards within the result.</param>
    private static ListPiece ChildAt(ReadOnlySpan<byte> node, ref long offset)
    {
        var rest = offset;
        for (long elements; (elements = ListPiece.CountOf(node)) <= rest; node = node[ListPiece.Bytes..])
        {
            rest -= elements;
        }

        offset = rest;
        return ListPiece.Read(node);
    }

    private void Descend(long inTree)
    {
        var piece = _shape.TreeOf(count);
        var offset = inTree;
        var node = Read(piece.Kind, piece.Number);
        while (node[0] == ListPiece.Node)
        {
            piece = ChildAt(node, ref offset);
            node = Read(piece.Kind, piece.Number);
        }

        _node = new StoredBytes(node);
        _nodeStart = inTree - offset;
        _nodeEnd = _nodeStart + piece.Count;
        if (ReadsAhead && layers.Disk.HasColdPages)
        {
            ReadAhead(node);
        }
    }

    private readonly void ReadAhead(ReadOnlySpan<byte> node)
    {
        if (layers.Disk.Cold is not null)
        {
            WarmLeaves(node);
            return;
        }

        var cold = layers.Disk.Cold = new ColdPages();
        try
        {
            for (var round = 0; cold.BeginRound(round); round++)
            {
                WarmLeaves(node);
            }
        }
        finally
        {
            layers.Disk.Cold = null;
        }
    }

    private readonly void WarmLeaves(ReadOnlySpan<byte> node)
    {
        for (; !node.IsEmpty; node = node[ListPiece.Bytes..])
        {
            var leaf = ListPiece.Read(node);
            Warm(leaf.Kind, leaf.Number);
        }
    }

    private readonly void Warm(byte kind, long number) =>
        _ = !layers.MayBeOnDisk(id) || layers.WarmItem(ListPiece.Name(stackalloc byte[ListPiece.NameBytes], id, kind, number));
}

/// <summary>A span of a write buffer or of LMDB's map, for a field. Such memory never moves.</summary>
internal readonly unsafe struct StoredBytes(ReadOnlySpan<byte> stored)
{
    private readonly byte* _start = (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(stored));
    private readonly int _length = stored.Length;

    public ReadOnlySpan<byte> Span => new(_start, _length);
}
