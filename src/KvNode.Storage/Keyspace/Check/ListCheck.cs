namespace KvNode.Storage;

/// <summary>Follows a list in pieces from its head to each record, and compares the counts on the way.</summary>
internal sealed class ListCheck(DiskReader reader, ulong id, ListShape shape, long count)
{
    // No tree grows so high, so a deeper walk has met a cycle.
    private const int DepthMax = 16;

    private readonly ListPiece _tree = shape.TreeOf(count);
    private readonly HashSet<long> _numbers = [];
    private long _records;
    private int _leafDepth;

    public static bool IsSound(DiskReader reader, ReadOnlySpan<byte> stored) =>
        new ListCheck(reader, ValueHead.CollectionId(stored), ValueHead.Shape(stored), ValueHead.ItemCount(stored)).IsSound();

    private bool IsSound()
    {
        var live = count - shape.FrontCount - shape.BackCount;
        if ((shape.FrontCount | shape.BackCount | shape.FrontSkip | shape.BackSkip | live) < 0 || shape.High - shape.Low < shape.FrontCount + shape.BackCount)
        {
            return false;
        }

        var hasSoundTree = shape.Root == 0 ? _tree.Count == 0 : live > 0 && IsSound(_tree, start: 0, depth: 0);
        return hasSoundTree && HasSingles(shape.FrontRun) && HasSingles(shape.BackRun) && _records == shape.Records;
    }

    /// <param name="start">The index of the piece's first element within the tree.</param>
    private bool IsSound(in ListPiece piece, long start, int depth)
    {
        var hasOwnNumber = piece.Kind == ListPiece.Run
            ? piece.Number >= shape.Low + shape.FrontCount && piece.Number + piece.Count <= shape.High - shape.BackCount
            : piece.Number > 0 && piece.Number <= shape.LastNumber && _numbers.Add(piece.Number);
        if (piece.Count <= 0 || !hasOwnNumber || depth > DepthMax)
        {
            return false;
        }

        if (piece.Kind == ListPiece.Node)
        {
            return IsSoundNode(piece, start, depth);
        }

        _leafDepth = _leafDepth == 0 ? depth : _leafDepth;
        if (depth != _leafDepth)
        {
            return false;
        }

        if (piece.HasSingles)
        {
            var from = Math.Max(start, shape.FrontSkip);
            return HasSingles(piece.Slice(from - start, Math.Min(start + piece.Count, _tree.Count - shape.BackSkip) - from));
        }

        return piece.Kind == ListPiece.Block && TryRead(piece.Kind, piece.Number, out var block)
            && block.Length <= StoreLimits.ListRecordBytesMax && piece.Count <= block.Length && piece.OffsetIn(block, piece.Count) == block.Length;
    }

    private bool IsSoundNode(in ListPiece node, long start, int depth)
    {
        if (!TryRead(node.Kind, node.Number, out var rest) || rest.Length % ListPiece.Bytes != 0)
        {
            return false;
        }

        var end = start + node.Count;
        for (; !rest.IsEmpty; rest = rest[ListPiece.Bytes..])
        {
            var child = ListPiece.Read(rest);
            if (!IsSound(child, start, depth + 1))
            {
                return false;
            }

            start += child.Count;
        }

        return start == end;
    }

    private bool HasSingles(in ListPiece run)
    {
        for (var i = 0L; i < run.Count; i++)
        {
            if (!TryRead(run.Kind, run.Number + i, out _))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The walk over all items verifies the checksum.</summary>
    private bool TryRead(byte kind, long number, out ReadOnlySpan<byte> record)
    {
        _records++;
        var isFound = reader.TryGet(Tables.Items, ListPiece.Name(stackalloc byte[ListPiece.NameBytes], id, kind, number), out record)
            && record.Length >= RecordChecksum.Bytes;
        record = isFound ? record[..^RecordChecksum.Bytes] : default;
        return isFound;
    }
}
