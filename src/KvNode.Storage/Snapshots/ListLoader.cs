using System.Buffers.Binary;

namespace KvNode.Storage.Snapshots;

/// <summary>Writes the lists of a snapshot into a new store, one after the other, with their short elements in blocks.</summary>
/// <param name="put">Stores a record of the present list by its kind and name.</param>
internal sealed class ListLoader(ListLoader.PutRecord put) : PieceWriter
{
    private readonly byte[] _metadata = new byte[sizeof(long) + ListShape.Bytes];
    private ListShape _shape;
    private long _position;

    // The pieces before this index are nodes.
    private int _firstLeaf;

    // The long elements since the last block, and the few short ones between them.
    private ListPiece _run;

    public delegate void PutRecord(byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record);

    public void Begin(ReadOnlySpan<byte> metadata)
    {
        metadata.CopyTo(_metadata);
        _position = BinaryPrimitives.ReadInt64BigEndian(metadata);
        _shape = ListShape.OfPlain(_position, count: 0, isFront: false);
        _firstLeaf = 0;
    }

    /// <returns>False when the name is not the next position.</returns>
    public bool TryAdd(ReadOnlySpan<byte> name, ReadOnlySpan<byte> element)
    {
        if (name.Length != sizeof(long) || BinaryPrimitives.ReadInt64BigEndian(name) != _position)
        {
            return false;
        }

        if (!ShortElements.IsShort(element))
        {
            EndShort();
            AddSingle(_position, element);
        }
        else
        {
            if (Pending.Size + 1 + element.Length > StoreLimits.ListRecordBytesMax)
            {
                AddBlock();
            }

            Pending.Add(element);
        }

        _position++;
        return true;
    }

    /// <summary>Writes the rest of the list.</summary>
    /// <returns>The metadata for its head, with the shape. A list without a block is plain, and has none.</returns>
    public ReadOnlySpan<byte> End()
    {
        EndShort();
        if (Pieces.Count == 0)
        {
            _run = default;
            return _metadata.AsSpan(0, sizeof(long));
        }

        // The last run needs no piece, because it is the back run.
        WriteNodes(_firstLeaf);
        _shape.Root = WriteRoot();
        _shape.High = _position;
        _shape.BackCount = _run.Count;
        _run = default;
        _shape.Write(_metadata.AsSpan(sizeof(long)));
        return _metadata;
    }

    protected override long Store(byte kind, ReadOnlySpan<byte> record)
    {
        Put(kind, ++_shape.LastNumber, record);
        return _shape.LastNumber;
    }

    private void EndShort()
    {
        if (Pending.Count >= ListItems.GatheredMin)
        {
            AddBlock();
        }

        var (position, bytes) = (_position - Pending.Count, 0);
        foreach (var length in Pending.Lengths)
        {
            AddSingle(position++, Pending.Bytes.Slice(bytes, length));
            bytes += length;
        }

        Pending.Clear();
    }

    private void AddSingle(long position, ReadOnlySpan<byte> element)
    {
        Put(ListPiece.Run, position, element);
        _run = new ListPiece(ListPiece.Run, position - _run.Count, _run.Count + 1);
    }

    private void AddBlock()
    {
        if (Pieces.Count - _firstLeaf >= ChildrenMax - 1)
        {
            WriteNodes(_firstLeaf++);
        }

        if (_run.Count > 0)
        {
            Pieces.Add(_run);
            _run = default;
        }

        WriteBlocks(Room.Last);
    }

    private void Put(byte kind, long number, ReadOnlySpan<byte> record)
    {
        put(kind, ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], number), record);
        _shape.Records++;
    }
}
