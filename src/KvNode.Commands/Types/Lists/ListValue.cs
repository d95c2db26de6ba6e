using System.Runtime.InteropServices;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Lists;

/// <summary>A list at a key, or the empty list where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>Positions have no gaps, so a change in the middle gives other positions to the elements of the shorter side. Below cluster level 7 these
/// elements move, and each is charged. From then on only those of an inline list move, and the charge stands for a block and the nodes above it.</remarks>
internal ref struct ListValue(KeyspaceView view, ReadOnlySpan<byte> key) : ICollectionValue
{
    // From cluster level 7 on, a change in the middle pays for at most so many of the elements beside it. It is a part of the log's meaning.
    private const int PaidNeighborsMax = 32;

    private ListItems _items = new(view, key);

    public readonly bool IsWrongType => _items.Head.IsWrongType;

    public readonly bool Exists => _items.Head.Exists;

    public readonly long Count => _items.Count;

    /// <inheritdoc cref="ListItems.Records"/>
    public readonly long Records => _items.Records;

    private readonly WorkMeter Meter => _items.Head.Meter;

    private readonly ICommandSink? Changes => _items.Head.Changes;

    private readonly ReadOnlySpan<byte> Key => _items.Head.Key;

    /// <inheritdoc cref="ListItems.this[long]"/>
    public readonly ReadOnlySpan<byte> this[long index] => _items[index];

    /// <inheritdoc cref="ListItems.Scan"/>
    public readonly ItemCursor Scan(long first, long count, bool descending = false) => _items.Scan(first, count, descending);

    /// <inheritdoc cref="ListItems.Warm"/>
    public readonly void Warm(long index) => _items.Warm(index);

    /// <inheritdoc cref="ListItems.WarmPush"/>
    public readonly void WarmPush(bool isFront, long count) => _items.WarmPush(isFront, count);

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
        _items.Push(element, isFront);
        WritePush(element, isFront);
    }

    /// <summary>The same for one of many pushes to one end. Only more of them, <see cref="Count"/> and <see cref="Dispose"/> may follow.</summary>
    public void Gather(ReadOnlySpan<byte> element, bool isFront)
    {
        _items.Gather(element, isFront);
        WritePush(element, isFront);
    }

    /// <inheritdoc cref="ListItems.Pop"/>
    public ReadOnlySpan<byte> Pop(bool isFront)
    {
        var element = _items.Pop(isFront);
        WriteTrim(isFront ? 1 : 0, isFront ? -1 : -2);
        return element;
    }

    /// <summary>Replaces an element.</summary>
    public void Set(long index, ReadOnlySpan<byte> element)
    {
        _items.Set(index, element);
        Changes?.Write("LSET"u8, Key, index, element);
    }

    /// <summary>Adds an element beside another one.</summary>
    /// <param name="pivot">From <see cref="IndexOf"/>: no element before it is equal.</param>
    /// <param name="level">Of the log entry. It decides the charge.</param>
    public void Insert(long pivot, bool isAfter, ReadOnlySpan<byte> element, int level)
    {
        var beside = this[pivot];
        if (Changes?.Begin("LINSERT"u8, 4, (long)beside.Length + element.Length) is { } command)
        {
            command.Pair(Key, isAfter ? "AFTER"u8 : "BEFORE"u8);
            command.Pair(beside, element);
        }

        var index = isAfter ? pivot + 1 : pivot;
        var isFront = index < Count - index;
        var neighbors = Math.Min(index, Count - index);
        if (level < Since.ListBlocks || neighbors == 0)
        {
            MoveApart(index, element, isFront);
            return;
        }

        PayForNeighbors(neighbors);
        Meter.Write((long)sizeof(long) + element.Length);
        using var paid = Meter.Pause();
        if (_items.CanSplice)
        {
            _items.Insert(index, element, isFront);
        }
        else
        {
            MoveApart(index, element, isFront);
        }
    }

    /// <returns>The first equal element's index; -1 when there is none.</returns>
    public readonly long IndexOf(ReadOnlySpan<byte> element) => Find(element, 1) is { Found: 1, First: var first } ? first : -1;

    /// <summary>Removes elements that are equal to this one.</summary>
    /// <param name="most">The first so many of them. Negative: the last ones. 0: all.</param>
    /// <param name="level">Of the log entry. It decides the charge.</param>
    /// <returns>How many they were.</returns>
    public long Remove(ReadOnlySpan<byte> element, long most, int level)
    {
        List<ListRange>? ranges = level >= Since.ListBlocks ? [] : null;
        var (first, last, found) = Find(element, most, ranges);
        if (found == 0)
        {
            return 0;
        }

        var isFront = last + 1 < Count - first;
        var neighbors = (isFront ? last + 1 : Count - first) - found;
        if (ranges is not null)
        {
            PayForNeighbors(Math.Min(first, Count - 1 - last));
        }

        using var paid = ranges is null ? default : Meter.Pause();
        if (ranges is not null && neighbors > 0 && _items.CanSplice)
        {
            _items.Remove(CollectionsMarshal.AsSpan(ranges), found, isFront);
        }
        else
        {
            if (ranges is null || neighbors > 0)
            {
                MoveTogether(element, first, last, isFront);
            }

            _items.RemoveEnd(found, isFront);
        }

        Changes?.Write("LREM"u8, Key, most, element);
        return found;
    }

    /// <summary>Keeps these elements and removes all others.</summary>
    /// <param name="level">Of the log entry. It decides which positions the elements have afterwards.</param>
    public void Trim(long first, long count, int level)
    {
        var keptBytesMax = Math.Min((Count - count) * WorkMeter.RecordBytes, Meter.KeptBytesMax - (count * (WorkMeter.RecordBytes + sizeof(long))));
        if (Count - count <= count || (level >= Since.CheapRangeRemovals && !IsShort(first, count, keptBytesMax)))
        {
            KeepMiddle(first, Count - first - count);
            return;
        }

        // Few elements stay: a new collection takes them, and the flush thread removes the old one.
        using var kept = Scan(first, count);
        WriteTrim(count == 0 ? 1 : first, count == 0 ? 0 : first + count - 1);
        _items.IsSilent = true;
        _items.Clear();
        while (kept.MoveNext())
        {
            _items.Gather(kept.Value, isFront: false);
        }

        _items.EndGathering();
        _items.IsSilent = false;
    }

    public void Dispose() => _items.Save();

    /// <summary>Inserts an element, and moves those on one side of it.</summary>
    private void MoveApart(long index, ReadOnlySpan<byte> element, bool isFront)
    {
        var added = isFront ? 0 : Count;
        using var moved = isFront ? Scan(0, index) : Scan(index, Count - index);
        for (var target = isFront ? 0 : index + 1; moved.MoveNext(); target++)
        {
            Put(target, moved.Value, target == added, isFront);
        }

        Put(index, element, index == added, isFront);
    }

    private void Put(long index, ReadOnlySpan<byte> element, bool isNew, bool isFront)
    {
        if (isNew)
        {
            _items.Push(element, isFront);
        }
        else
        {
            _items.Move(index, element);
        }
    }

    /// <summary>Moves the elements of one side over the equal ones between two indexes. The end of that side is left to remove.</summary>
    private void MoveTogether(ReadOnlySpan<byte> element, long first, long last, bool isFront)
    {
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
                _items.Move(target, elements.Value);
            }

            target += step;
        }
    }

    /// <summary>No change pays more than it would for moving these elements.</summary>
    private readonly void PayForNeighbors(long count) => Meter.Write(0, Math.Min(count, PaidNeighborsMax));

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
            _items.RemoveEnd(last, isFront: false);
            _items.RemoveEnd(first, isFront: true);
            WriteTrim(first, -1 - last);
        }
    }

    private readonly void WritePush(ReadOnlySpan<byte> element, bool isFront) => Changes?.Add(isFront ? "LPUSH"u8 : "RPUSH"u8, Key, element);

    /// <summary>Tells replicas that only these elements stay. A negative index counts from the end.</summary>
    private readonly void WriteTrim(long first, long last)
    {
        if (Changes is { } changes)
        {
            changes.Write("LTRIM"u8, Key, first, CommandNumbers.Text(last, stackalloc byte[CommandNumbers.TextBytesMax]));
        }
    }

    /// <summary>The first and the last of the equal elements, and their number.</summary>
    /// <param name="removed">Gets them all, in the list's order. Their removal is paid for as they are found, which bounds its memory.</param>
    private readonly (long First, long Last, long Found) Find(ReadOnlySpan<byte> element, long most, List<ListRange>? removed = null)
    {
        var isFromEnd = most < 0;
        var (first, last, found) = (Count, -1L, 0L);
        most = most == 0 ? long.MaxValue : Math.Abs(most);
        using var elements = Scan(0, Count, isFromEnd);
        for (var steps = 0L; found < most && elements.MoveToValue(element, ref steps); found++)
        {
            var index = isFromEnd ? Count - steps : steps - 1;
            (first, last) = (Math.Min(first, index), Math.Max(last, index));
            if (removed is not null)
            {
                AddRemoved(removed, index);
            }
        }

        if (isFromEnd)
        {
            removed?.Reverse();
        }

        return (first, last, found);
    }

    private readonly void AddRemoved(List<ListRange> removed, long index)
    {
        var gap = removed is [.., var nearest] ? Math.Max(index - nearest.To, nearest.From - 1 - index) : 0;
        PayForNeighbors(gap);
        Meter.RemoveItem(sizeof(long));
        if (gap == 0 && removed is [.., var joined])
        {
            removed[^1] = new ListRange(Math.Min(joined.From, index), Math.Max(joined.To, index + 1));
        }
        else
        {
            removed.Add(new ListRange(index, index + 1));
        }
    }
}

/// <summary>Opens a list. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class ListAccess
{
    public static ListValue List(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static ListValue List(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.List(key));

    public static ListValue List(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.List(key));
}
