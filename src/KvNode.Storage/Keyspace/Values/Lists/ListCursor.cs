using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Walks a list in pieces as if each element were an item that is named by its position. One thread at a time.</summary>
internal sealed class ListCursor : IDisposable
{
    // A shorter run costs less by lookups than by a walk through the layers.
    private const int WalkedRunMin = 16;

    // A shorter walk needs only a few blocks.
    private const int ReadAheadMin = 256;

    private readonly long _firstPosition;
    private readonly int _step;
    private ListReader _reader;
    private byte[]? _name;

    // The present leaf, the elements that the walk has left in it, and those in later leaves.
    private ListPiece _leaf;
    private long _leftInLeaf;
    private long _leftBeyond;

    // The index of the last element that the walk takes from the leaf: in the list, and in the leaf.
    private long _lastIndex;
    private long _lastOffset;

    // The record that has the element, unless _run walks the leaf, and the element's place in it.
    private StoredBytes _record;
    private int _valueAt;
    private int _valueLength;
    private MergedCursor? _run;

    /// <param name="firstPosition">Of the list's first element.</param>
    /// <param name="first">The lowest index of the walk.</param>
    public ListCursor(in ListReader reader, long firstPosition, long first, long count, bool descending)
    {
        _reader = reader;
        _reader.ReadsAhead = count >= ReadAheadMin;
        _firstPosition = firstPosition;
        _step = descending ? -1 : 1;
        _lastIndex = descending ? first + count : first - 1;
        _leftBeyond = count;
    }

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Name
    {
        get
        {
            _name ??= new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(_name, _firstPosition + _lastIndex - (_leftInLeaf * _step));
            return _name;
        }
    }

    public ReadOnlySpan<byte> Value
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _run is null ? _record.Span.Slice(_valueAt, _valueLength) : _run.Stored;
    }

    /// <summary>A long element on disk is not verified for it.</summary>
    public int ValueLength => _run is null ? _valueLength : _run.StoredHead.Length;

    /// <summary>The index of the present element in its leaf.</summary>
    private long Offset => _lastOffset - (_leftInLeaf * _step);

    /// <summary>Walks a stored list from a position to its end.</summary>
    /// <param name="from">Empty: from the first element on.</param>
    public static ListCursor OverAll(KeyspaceView view, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> from = default)
    {
        var position = BinaryPrimitives.ReadInt64BigEndian(ValueHead.Metadata(stored, view.Layouts[ValueHead.Kind(stored)]));
        var count = ValueHead.ItemCount(stored);
        var first = CountBefore(from, position, count);
        return new ListCursor(ListReader.Of(view.Layers, stored), position, first, count - first, descending: false);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool MoveNext()
    {
        if (_leftInLeaf == 0 && !TryOpenLeaf())
        {
            return false;
        }

        _leftInLeaf--;
        if (_leaf.Kind != ListPiece.Block)
        {
            ReadSingle();
            return true;
        }

        int length = _record.Span[(int)Offset];
        _valueAt += _step > 0 ? _valueLength : -length;
        _valueLength = length;
        return true;
    }

    /// <summary>Passes the next elements of blocks that differ from a value, and charges them block by block. It stops early where that would exceed
    /// the budget, because a command must end at the same element on all nodes. Call <see cref="MoveNext"/> afterwards.</summary>
    /// <returns>The number of these elements.</returns>
    public long PassOthers(ReadOnlySpan<byte> value, WorkMeter meter)
    {
        var passed = 0L;
        while ((_leftInLeaf > 0 || TryOpenLeaf()) && _leaf.Kind == ListPiece.Block)
        {
            var (count, valueAt, length, units) = FindInBlock(value);
            if (meter.IsOn && !meter.TryVisit(((long)units * WorkMeter.BytesPerUnit) + ((long)count * sizeof(long)), count))
            {
                break;
            }

            (_valueAt, _valueLength) = (valueAt, length);
            passed += count;
            _leftInLeaf -= count;
            if (_leftInLeaf > 0)
            {
                break;
            }
        }

        return passed;
    }

    public void Dispose()
    {
        _run?.Dispose();
        _run = null;
    }

    /// <summary>The number of a list's positions that sort before a name of any length.</summary>
    private static long CountBefore(ReadOnlySpan<byte> name, long firstPosition, long count)
    {
        Span<byte> padded = stackalloc byte[sizeof(long)];
        padded.Clear();
        name[..Math.Min(name.Length, sizeof(long))].CopyTo(padded);
        var position = (Int128)BinaryPrimitives.ReadUInt64BigEndian(padded) + (name.Length > sizeof(long) ? 1 : 0);
        return (long)Int128.Clamp(position - firstPosition, 0, count);
    }

    /// <returns>The number of the block's next elements that differ from the value, the place of the last one, and the price of their bytes.</returns>
    private (int Count, int ValueAt, int Length, int Units) FindInBlock(ReadOnlySpan<byte> value)
    {
        var block = _record.Span;
        var (step, left, offset) = (_step, (int)_leftInLeaf, (int)Offset);
        var (count, valueAt, length, units) = (0, _valueAt, _valueLength, 0);
        for (; count < left; count++)
        {
            offset += step;
            int nextLength = block[offset];
            var nextAt = step > 0 ? valueAt + length : valueAt - nextLength;

            // Ids often differ only at their end.
            if (nextLength == value.Length && (nextLength == 0 || block[nextAt + nextLength - 1] == value[^1]) && block.Slice(nextAt, nextLength).SequenceEqual(value))
            {
                break;
            }

            (valueAt, length) = (nextAt, nextLength);
            units += (int)((uint)length / WorkMeter.BytesPerUnit);
        }

        return (count, valueAt, length, units);
    }

    private bool TryOpenLeaf()
    {
        Dispose();
        if (_leftBeyond == 0)
        {
            return false;
        }

        var leaf = _reader.Find(_lastIndex + _step, out var offset);
        var count = Math.Min(_reader.CountFrom(_lastIndex + _step, leaf, offset, descending: _step < 0), _leftBeyond);
        if (leaf.Kind == ListPiece.Block)
        {
            _record = new StoredBytes(_reader.Read(leaf.Kind, leaf.Number));
            _valueAt = leaf.OffsetIn(_record.Span, _step > 0 ? offset : offset + 1);
            _valueLength = 0;
        }
        else if (count >= WalkedRunMin && _reader.IsCurrent)
        {
            _run = _reader.Scan(leaf.Slice(_step > 0 ? offset : offset + 1 - count, count), descending: _step < 0);
        }

        _leaf = leaf;
        _leftInLeaf = count;
        _leftBeyond -= count;
        _lastIndex += count * _step;
        _lastOffset = offset + ((count - 1) * _step);
        return true;
    }

    private void ReadSingle()
    {
        var number = _leaf.Number + Offset;
        if (_run is null)
        {
            _record = new StoredBytes(_reader.Read(_leaf.Kind, number));
            (_valueAt, _valueLength) = (0, _record.Span.Length);
        }
        else if (!_run.MoveNext() || BinaryPrimitives.ReadInt64BigEndian(_run.Key[Collection.PrefixBytes..]) != number)
        {
            throw _reader.Lack(_leaf.Kind, number);
        }
    }
}
