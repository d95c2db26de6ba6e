using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Makes blocks of short elements, and nodes of pieces. The writer and an install differ in where the records go. One thread at a time.</summary>
internal abstract class PieceWriter
{
    protected const int ChildrenMax = StoreLimits.ListRecordBytesMax / ListPiece.Bytes;

    private readonly byte[] _record = new byte[StoreLimits.ListRecordBytesMax];

    /// <summary>The blocks that have room for more elements.</summary>
    protected enum Room
    {
        Last,
        First,
        All,
    }

    /// <summary>The pieces that no node has yet, in the list's order.</summary>
    protected List<ListPiece> Pieces { get; } = [];

    /// <summary>The elements after them that no block has yet.</summary>
    protected ShortElements Pending { get; } = new();

    /// <summary>Stores a block or a node.</summary>
    /// <returns>Its number.</returns>
    protected abstract long Store(byte kind, ReadOnlySpan<byte> record);

    /// <summary>Makes pieces of the pending elements.</summary>
    protected void WriteBlocks(Room room)
    {
        var lengths = Pending.Lengths;
        var bytes = Pending.Bytes;
        var mark = Pieces.Count;
        var sizeMax = room == Room.All && Pending.Size > _record.Length ? _record.Length * 2 / 3 : _record.Length;
        var isBackward = room == Room.First;
        while (!lengths.IsEmpty)
        {
            var (count, size) = (0, 0);
            for (int next; count < lengths.Length && (next = size + 1 + lengths[isBackward ? lengths.Length - 1 - count : count]) <= sizeMax; count++)
            {
                size = next;
            }

            var elementBytes = size - count;
            (isBackward ? lengths[^count..] : lengths[..count]).CopyTo(_record);
            (isBackward ? bytes[^elementBytes..] : bytes[..elementBytes]).CopyTo(_record.AsSpan(count));
            lengths = isBackward ? lengths[..^count] : lengths[count..];
            bytes = isBackward ? bytes[..^elementBytes] : bytes[elementBytes..];
            Pieces.Add(new ListPiece(ListPiece.Block, Store(ListPiece.Block, _record.AsSpan(0, size)), count));
        }

        if (isBackward)
        {
            Pieces.Reverse(mark, Pieces.Count - mark);
        }

        Pending.Clear();
    }

    /// <summary>Replaces the pieces from an index on by as few nodes as can hold them. These get equal shares, so each can take more.</summary>
    protected void WriteNodes(int mark)
    {
        var pieces = CollectionsMarshal.AsSpan(Pieces)[mark..];
        var nodes = (pieces.Length + ChildrenMax - 1) / ChildrenMax;
        var rest = pieces;
        for (var made = 0; made < nodes; made++)
        {
            var children = rest[..(rest.Length / (nodes - made))];
            var count = 0L;
            for (var i = 0; i < children.Length; i++)
            {
                children[i].Write(_record.AsSpan(i * ListPiece.Bytes));
                count += children[i].Count;
            }

            rest = rest[children.Length..];
            pieces[made] = new ListPiece(ListPiece.Node, Store(ListPiece.Node, _record.AsSpan(0, children.Length * ListPiece.Bytes)), count);
        }

        CollectionsMarshal.SetCount(Pieces, mark + nodes);
    }

    /// <summary>Puts all pieces under one node.</summary>
    /// <returns>Its number; 0: there are no pieces.</returns>
    protected long WriteRoot()
    {
        while (Pieces.Count > 1 || Pieces is [{ Kind: not ListPiece.Node }])
        {
            WriteNodes(0);
        }

        var root = Pieces is [var top] ? top.Number : 0;
        Pieces.Clear();
        return root;
    }
}
