using System.Buffers.Binary;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>A list at a key, or the empty list where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>One item <c>l position</c> for each element. Positions have no gaps, so one read finds the element at an index. The
/// metadata is the first position. A change in the middle moves the elements of the shorter side.</remarks>
internal ref struct ListValue : ICollectionValue
{
    private const byte Element = (byte)'l';

    // PERSISTED: the first element of a new list. As many positions lie before it as behind it.
    private const long Middle = 1L << 62;

    private Collection _items;
    private long _first;

    public ListValue(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        _items = new Collection(view, key, ListType.Tag);
        if (_items.Exists)
        {
            _first = BinaryPrimitives.ReadInt64BigEndian(_items.Metadata);
        }
        else if (!_items.IsWrongType)
        {
            SetFirst(Middle);
        }
    }

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    public readonly long Count => _items.Items;

    /// <summary>Reads an element. The span lives as long as those of the view.</summary>
    /// <param name="index">From 0 to <see cref="Count"/> - 1.</param>
    public readonly ReadOnlySpan<byte> this[long index]
    {
        get
        {
            var isFound = _items.TryGet(Element, NameOf(stackalloc byte[sizeof(long)], index), out var element);
            Invariant.Check(isFound, "a list has an element at each of its positions");
            return element;
        }
    }

    /// <summary>Walks elements as they are now. Only their values have a meaning.</summary>
    /// <param name="first">Index of the first one in the list's order.</param>
    /// <param name="descending">Walks from the last of them to the first.</param>
    public readonly ItemCursor Scan(long first, long count, bool descending = false)
    {
        Span<byte> bounds = stackalloc byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bounds, _first + first);
        BinaryPrimitives.WriteInt64BigEndian(bounds[sizeof(long)..], _first + first + count);
        return _items.Scan(Element, new KeyRange
        {
            Start = bounds[..sizeof(long)],
            End = bounds[sizeof(long)..],
            HasEnd = true,
            Descending = descending,
        });
    }

    /// <inheritdoc cref="Collection.Warm" path="/summary"/>
    /// <param name="index">From -1 to <see cref="Count"/>, because a push looks its new position up.</param>
    public readonly void Warm(long index) => _ = _items.Warm(Element, NameOf(stackalloc byte[sizeof(long)], index));

    /// <summary>Names the elements that <see cref="Remove"/> reads.</summary>
    public readonly void WarmRemoval(ReadOnlySpan<byte> element, long most)
    {
        if (Find(element, most) is (var first, var last, > 0))
        {
            (last + 1 < Count - first ? Scan(0, last + 1, descending: true) : Scan(first, Count - first)).Warm();
        }
    }

    /// <summary>Adds an element before the first one, or behind the last.</summary>
    public void Push(ReadOnlySpan<byte> element, bool isFront)
    {
        SetFirst(isFront ? _first - 1 : _first);
        Put(isFront ? 0 : Count, element);
        _items.Changes?.Add(isFront ? "LPUSH"u8 : "RPUSH"u8, _items.Key, element);
    }

    /// <summary>Takes the first element, or the last; there is one.</summary>
    public ReadOnlySpan<byte> Pop(bool isFront)
    {
        var element = this[isFront ? 0 : Count - 1];
        KeepMiddle(isFront ? 1 : 0, isFront ? 0 : 1);
        return element;
    }

    /// <summary>Replaces an element.</summary>
    public void Set(long index, ReadOnlySpan<byte> element)
    {
        Put(index, element);
        _items.Changes?.Write("LSET"u8, _items.Key, index, element);
    }

    /// <summary>Adds an element beside another one.</summary>
    /// <param name="pivot">From <see cref="IndexOf"/>: no element before it is equal.</param>
    public void Insert(long pivot, bool isAfter, ReadOnlySpan<byte> element)
    {
        var beside = this[pivot];
        if (_items.Changes?.Begin("LINSERT"u8, 4, (long)beside.Length + element.Length) is { } command)
        {
            command.Pair(_items.Key, isAfter ? "AFTER"u8 : "BEFORE"u8);
            command.Pair(beside, element);
        }

        var index = isAfter ? pivot + 1 : pivot;
        var isFront = index < Count - index;
        using var moved = isFront ? Scan(0, index) : Scan(index, Count - index);
        if (isFront)
        {
            SetFirst(_first - 1);
        }

        for (var target = isFront ? 0 : index + 1; moved.MoveNext(); target++)
        {
            Put(target, moved.Value);
        }

        Put(index, element);
    }

    /// <returns>The first equal element's index; -1 when there is none.</returns>
    public readonly long IndexOf(ReadOnlySpan<byte> element) => Find(element, 1) is { Found: 1, First: var first } ? first : -1;

    /// <summary>Removes elements that are equal to this one.</summary>
    /// <param name="most">The first so many of them. Negative: the last ones. 0: all.</param>
    /// <returns>How many they were.</returns>
    public long Remove(ReadOnlySpan<byte> element, long most)
    {
        var (first, last, found) = Find(element, most);
        if (found == 0)
        {
            return 0;
        }

        // The elements that stay move together, towards the farther end.
        var isFront = last + 1 < Count - first;
        using var elements = isFront ? Scan(0, last + 1, descending: true) : Scan(first, Count - first);
        var step = isFront ? -1 : 1;
        var target = isFront ? last : first;
        for (var index = target; elements.MoveNext(); index += step)
        {
            if (index >= first && index <= last && elements.Value.SequenceEqual(element))
            {
                continue;
            }

            if (index != target)
            {
                Put(target, elements.Value);
            }

            target += step;
        }

        RemoveEnds(isFront ? found : 0, isFront ? 0 : found);
        _items.Changes?.Write("LREM"u8, _items.Key, most, element);
        return found;
    }

    /// <summary>Keeps these elements and removes all others.</summary>
    /// <param name="level">Of the log entry. It decides which positions the elements have afterwards.</param>
    public void Trim(long first, long count, int level)
    {
        var keptBytesMax = Math.Min((Count - count) * WorkMeter.RecordBytes, _items.Meter.KeptBytesMax - (count * (WorkMeter.RecordBytes + sizeof(long))));
        if (Count - count <= count || (level >= ClusterLevel.Second && !IsShort(first, count, keptBytesMax)))
        {
            KeepMiddle(first, Count - first - count);
            return;
        }

        // Few elements stay: a new collection takes them, and the flush thread removes the old one.
        using var kept = Scan(first, count);
        WriteTrim(count == 0 ? 1 : first, count == 0 ? 0 : first + count - 1);
        _items.IsSilent = true;
        _items.Clear();
        SetFirst(Middle);
        while (kept.MoveNext())
        {
            Push(kept.Value, isFront: false);
        }

        _items.IsSilent = false;
    }

    public void Dispose() => _items.Save();

    private void Put(long index, ReadOnlySpan<byte> element) => _ = _items.Put(Element, NameOf(stackalloc byte[sizeof(long)], index), element);

    /// <summary>These elements have at most so many bytes together.</summary>
    private readonly bool IsShort(long first, long count, long bytesMax)
    {
        using var elements = Scan(first, count);
        while (bytesMax >= 0 && elements.MoveNext())
        {
            bytesMax -= elements.Value.Length;
        }

        return bytesMax >= 0;
    }

    private void KeepMiddle(long first, long last)
    {
        if (first + last > 0)
        {
            RemoveEnds(first, last);
            WriteTrim(first, -1 - last);
        }
    }

    /// <summary>Tells replicas that only these elements stay. A negative index counts from the end.</summary>
    private readonly void WriteTrim(long first, long last)
    {
        if (_items.Changes is { } changes)
        {
            changes.Write("LTRIM"u8, _items.Key, first, CommandNumbers.Text(last, stackalloc byte[CommandNumbers.TextBytesMax]));
        }
    }

    private readonly ReadOnlySpan<byte> NameOf(Span<byte> name, long index)
    {
        BinaryPrimitives.WriteInt64BigEndian(name, _first + index);
        return name;
    }

    /// <summary>The first and the last of the equal elements, and their number.</summary>
    private readonly (long First, long Last, long Found) Find(ReadOnlySpan<byte> element, long most)
    {
        var isFromEnd = most < 0;
        var (nearest, farthest, found) = (0L, 0L, 0L);
        most = most == 0 ? long.MaxValue : Math.Abs(most);
        using var elements = Scan(0, Count, isFromEnd);
        for (var passed = 0L; found < most && elements.MoveNext(); passed++)
        {
            if (elements.Value.SequenceEqual(element))
            {
                nearest = found == 0 ? passed : nearest;
                farthest = passed;
                found++;
            }
        }

        return isFromEnd ? (Count - 1 - farthest, Count - 1 - nearest, found) : (nearest, farthest, found);
    }

    private void RemoveEnds(long first, long last)
    {
        RemoveEnd(last, isFront: false);
        RemoveEnd(first, isFront: true);
    }

    private void RemoveEnd(long count, bool isFront)
    {
        Span<byte> name = stackalloc byte[sizeof(long)];
        using var run = _items.BeginRun(Element);
        for (; count > 0; count--)
        {
            _items.DeleteKnown(Element, NameOf(name, isFront ? 0 : Count - 1));
            SetFirst(isFront ? _first + 1 : _first);
        }
    }

    private void SetFirst(long position)
    {
        _first = position;
        BinaryPrimitives.WriteInt64BigEndian(_items.Metadata, _first);
    }
}

/// <summary>Opens a list. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class ListAccess
{
    public static ListValue List(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static ListValue List(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.List(key));

    public static ListValue List(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.List(key));
}
