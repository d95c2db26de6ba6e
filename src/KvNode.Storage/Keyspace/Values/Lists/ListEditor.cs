namespace KvNode.Storage;

/// <summary>Consecutive elements of a list, from one index up to another. That one is not among them.</summary>
public readonly record struct ListRange(long From, long To);

/// <summary>Changes the records of a list in pieces. It charges nothing. The writer's thread.</summary>
/// <remarks>Each change of the tree is one pass that removes ranges of elements, and may insert others in the place of one. The pass rewrites the blocks
/// that it touches and the nodes above them, each once. It cuts a run into shorter runs, so no single record moves. A full block or node splits, and
/// an empty one goes. Nothing is merged, so a removal never needs more room for its elements.</remarks>
internal sealed class ListEditor(WriteView view) : PieceWriter
{
    // A copy of the block that is being changed, whose record may be written over before all of it is read.
    private readonly byte[] _block = new byte[StoreLimits.ListRecordBytesMax];
    private ulong _id;
    private ListShape _shape;
    private long _treeCount;
    private bool _overwrites;

    // Added to an index of the ranges, it gives the index within the tree.
    private long _shift;

    // The block or node that the pass is rewriting. The first record that takes its place takes its number.
    private ListPiece _replaced;
    private ListPiece _insertedRun;

    /// <summary>The next <see cref="Splice"/> inserts these.</summary>
    public ShortElements Inserted { get; } = new();

    /// <summary>The elements that a command is pushing, in that order. See <see cref="ListItems.Gather"/>.</summary>
    public ShortElements Gathered { get; } = new();

    /// <summary>Memory for the elements that are taken from a run.</summary>
    public ShortElements Taken { get; } = new();

    /// <summary>Charges what the copy of a plain list with the same elements costs.</summary>
    /// <returns>The pause in which the caller copies the records.</returns>
    public static WorkMeter.Paused PayForCopy(WriteView view, ReadOnlySpan<byte> stored)
    {
        using var elements = ListCursor.OverAll(view, stored);
        while (elements.MoveNext())
        {
            view.Meter.Write((long)sizeof(long) + elements.ValueLength);
        }

        return view.Meter.Pause();
    }

    /// <summary>Stores a record, and counts a new one.</summary>
    /// <param name="overwrites">No cursor and no span shows the record, so a version of the present command may change in place.</param>
    public void Put(ulong id, ref ListShape shape, byte kind, long number, scoped ReadOnlySpan<byte> record, bool isNew, bool overwrites = false)
    {
        var name = ListPiece.Name(stackalloc byte[ListPiece.NameBytes], id, kind, number);
        shape.Records += isNew ? 1 : 0;
        view.NoteLength(record.Length);
        view.Sizes?.ChangeItem(ValueLayout.ListTag, name, record, isDeleted: false, isNew);
        if (isNew || !overwrites || !view.TryOverwriteItem(name, record))
        {
            var room = overwrites ? Math.Min(2 * record.Length, StoreLimits.ListRecordBytesMax) : 0;
            view.Layers.Top.Items.Put(++view.Layers.Sequence, name, record, isNew, room);
        }
    }

    /// <summary>Deletes the record of a block or a node, or all records of a run.</summary>
    public void Delete(ulong id, ref ListShape shape, in ListPiece piece)
    {
        var records = piece.HasSingles ? piece.Count : 1;
        Span<byte> room = stackalloc byte[ListPiece.NameBytes];
        using var run = view.Removal.BeginRun(piece.Kind, default, onlyValue: null);
        for (var i = 0L; i < records; i++)
        {
            var name = ListPiece.Name(room, id, piece.Kind, piece.Number + i);
            view.Sizes?.ChangeItem(ValueLayout.ListTag, name, value: default, isDeleted: true, isNew: false);
            view.Removal.Delete(id, piece.Kind, name);
        }

        shape.Records -= records;
    }

    /// <summary>Replaces an element within its record, which changes no node.</summary>
    /// <param name="offset">Its index within the leaf.</param>
    /// <returns>False when its block cannot take the new one. Nothing has changed then.</returns>
    public bool TryReplace(ulong id, ref ListShape shape, in ListPiece leaf, long offset, scoped ReadOnlySpan<byte> element, bool overwrites)
    {
        if (leaf.HasSingles)
        {
            Put(id, ref shape, leaf.Kind, leaf.Number + offset, element, isNew: false);
            return true;
        }

        var block = ListReader.Read(view.Layers, id, leaf.Kind, leaf.Number);
        var at = leaf.OffsetIn(block, offset);
        var rest = block[(at + block[(int)offset])..];
        if (!ShortElements.IsShort(element) || at + element.Length + rest.Length > _block.Length)
        {
            return false;
        }

        block[..at].CopyTo(_block);
        _block[offset] = (byte)element.Length;
        element.CopyTo(_block.AsSpan(at));
        rest.CopyTo(_block.AsSpan(at + element.Length));
        Put(id, ref shape, leaf.Kind, leaf.Number, _block.AsSpan(0, at + element.Length + rest.Length), isNew: false, overwrites);
        return true;
    }

    /// <summary>Removes elements from the tree, and inserts <see cref="Inserted"/> or a run in the place of the first range.</summary>
    /// <param name="count">The length of the list that the shape describes.</param>
    /// <param name="ranges">Ascending indexes of the list. A range may be empty, and may reach into the removed elements at the tree's ends. The caller
    /// adjusts the counts of those afterwards.</param>
    /// <param name="overwrites">See <see cref="Put"/>.</param>
    /// <param name="run">Its records exist; empty: there is none.</param>
    public void Splice(ulong id, ref ListShape shape, long count, scoped ReadOnlySpan<ListRange> ranges, bool overwrites, in ListPiece run = default)
    {
        var tree = shape.TreeOf(count);
        (_id, _shape, _treeCount, _overwrites) = (id, shape, tree.Count, overwrites);
        (_shift, _replaced, _insertedRun) = (shape.FrontSkip - shape.FrontCount, default, run);
        try
        {
            if (shape.Root == 0)
            {
                Insert(Room.Last);
                WriteBlocks(Room.Last);
            }
            else
            {
                EditNode(tree, start: 0, ref ranges, isRoot: true);
            }

            _shape.Root = WriteRoot();
            shape = _shape;
        }
        finally
        {
            // A damaged record may have ended the pass.
            Pieces.Clear();
            Pending.Clear();
            Inserted.Clear();
        }
    }

    protected override long Store(byte kind, ReadOnlySpan<byte> record)
    {
        var isNew = _replaced.Count == 0;
        var number = isNew ? ++_shape.LastNumber : _replaced.Number;
        _replaced = default;
        Put(_id, ref _shape, kind, number, record, isNew, _overwrites);
        return number;
    }

    /// <summary>The next range begins before this index. An empty one belongs to the piece that ends at it.</summary>
    private bool Reaches(ReadOnlySpan<ListRange> ranges, long end) => ranges is [var next, ..] && (next.From + _shift < end || next.To + _shift == end);

    /// <summary>Adds the pieces that take the place of a node.</summary>
    /// <param name="start">The index of its first element within the tree.</param>
    private void EditNode(in ListPiece node, long start, ref ReadOnlySpan<ListRange> ranges, bool isRoot = false)
    {
        var mark = Pieces.Count;
        for (var rest = Read(node); !rest.IsEmpty; rest = rest[ListPiece.Bytes..])
        {
            var child = ListPiece.Read(rest);
            if (!Reaches(ranges, start + child.Count))
            {
                Pieces.Add(child);
            }
            else if (child.Kind == ListPiece.Node)
            {
                EditNode(child, start, ref ranges);
            }
            else
            {
                EditLeaf(child, start, ref ranges);
            }

            start += child.Count;
        }

        _replaced = node;
        if (!isRoot || Pieces is not [{ Kind: ListPiece.Node }])
        {
            WriteNodes(mark);
        }

        DeleteReplaced();
    }

    /// <summary>The same for a block or a run.</summary>
    private void EditLeaf(in ListPiece leaf, long start, ref ReadOnlySpan<ListRange> ranges)
    {
        var end = start + leaf.Count;
        var kept = start;
        var room = Room.All;
        if (!leaf.HasSingles)
        {
            Read(leaf).CopyTo(_block);
            _replaced = leaf;
        }

        while (Reaches(ranges, end))
        {
            var (from, to) = (ranges[0].From + _shift, ranges[0].To + _shift);
            Keep(leaf, kept - start, Math.Max(from, start) - start);
            kept = Math.Min(to, end);
            DeleteSingles(leaf, start, Math.Max(from, start), kept);
            if (to > end)
            {
                break;
            }

            room = RoomFor(from, to);
            Insert(room);
            ranges = ranges[1..];
        }

        Keep(leaf, kept - start, leaf.Count);
        WriteBlocks(room);
        DeleteReplaced();
    }

    /// <summary>More elements are likely to come at the same place, so the blocks away from an end of the tree are filled.</summary>
    private Room RoomFor(long from, long to)
    {
        if (to == _treeCount)
        {
            return Room.Last;
        }

        return from == 0 ? Room.First : Room.All;
    }

    private void Keep(in ListPiece leaf, long from, long to)
    {
        if (from == to)
        {
            return;
        }

        if (leaf.HasSingles)
        {
            AddRun(leaf.Slice(from, to - from), Room.First);
            return;
        }

        var lengths = _block.AsSpan((int)from..(int)to);
        Pending.AddRange(lengths, _block.AsSpan(leaf.OffsetIn(_block, from), ListPiece.Sum(lengths)));
    }

    private void Insert(Room room)
    {
        Pending.AddRange(Inserted, isReversed: false);
        Inserted.Clear();
        if (_insertedRun.Count > 0)
        {
            AddRun(_insertedRun, room);
            _insertedRun = default;
        }
    }

    /// <param name="room">For the pending elements before it.</param>
    private void AddRun(in ListPiece run, Room room)
    {
        WriteBlocks(room);
        Pieces.Add(run);
    }

    private void DeleteSingles(in ListPiece leaf, long start, long from, long to)
    {
        from = Math.Max(from, _shape.FrontSkip);
        to = Math.Min(to, _treeCount - _shape.BackSkip);
        if (leaf.HasSingles && from < to)
        {
            Delete(_id, ref _shape, leaf.Slice(from - start, to - from));
        }
    }

    private void DeleteReplaced()
    {
        if (_replaced.Count > 0)
        {
            Delete(_id, ref _shape, _replaced);
            _replaced = default;
        }
    }

    private ReadOnlySpan<byte> Read(in ListPiece piece) => ListReader.Read(view.Layers, _id, piece.Kind, piece.Number);
}
