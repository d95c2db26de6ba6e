using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

namespace KvNode.Storage;

/// <summary>The elements of a list by their index, in any form: inline, plain with one record for each, or in pieces (<see cref="ListShape"/>).</summary>
/// <remarks>To the meter, to snapshots and to the scrub each element is an item, which is named by its position. Positions have no gaps, and the
/// metadata is the first one. So no result and no charge depends on the form.</remarks>
public ref struct ListItems
{
    // PERSISTED: the first element of a new list. As many positions lie before it as behind it.
    private const long Middle = 1L << 62;

    private const int NameBytes = sizeof(long);

    // Every so many single pushes, the run at that end goes into blocks if half as many of its elements are short. A short queue never gets any.
    private const int PushesPerPack = 64;
    private const int PackedListMin = 2 * PushesPerPack;

    // With longer elements a block holds so few that a queue of single pushes and pops would be slower in blocks.
    private const int PackingPushBytesMax = 40;

    // A write packs at most so many single records.
    private const int TakenMax = 256;

    // Gathered elements go into blocks when they have so many bytes.
    private const int GatheredBytesMax = 64 * 1024;

    // The key, and the items of the first two forms.
    private Collection _head;
    private ListShape _shape;
    private long _first;

    // The elements of a list in pieces that are in neither run.
    private long _inTree;

    // The elements that wait in the editor's memory. The head does not count them yet.
    private int _gathered;
    private bool _gathersAtFront;

    /// <summary>Looks the key up, once.</summary>
    public ListItems(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        _head = new Collection(view, key, ValueLayout.ListTag);
        if (_head.Exists)
        {
            _first = BinaryPrimitives.ReadInt64BigEndian(_head.Metadata);
        }
        else if (!_head.IsWrongType)
        {
            SetFirst(Middle);
        }

        if (_head.HasPieces)
        {
            _shape = ListShape.Read(_head.Shape);
            _inTree = _head.Items - _shape.FrontCount - _shape.BackCount;
        }
    }

    /// <summary>So many pushes of one command are worth a <see cref="Gather"/>.</summary>
    public static int GatheredMin => 8;

    /// <summary>For facts about the key. It cannot read the items of a list in pieces.</summary>
    [UnscopedRef]
    public readonly ref readonly Collection Head => ref _head;

    /// <inheritdoc cref="Collection.IsSilent"/>
    public bool IsSilent
    {
        set => _head.IsSilent = value;
    }

    public readonly long Count => _head.Items + _gathered;

    /// <summary>The records that a walk over all elements reads. Nodes differ in this.</summary>
    public readonly long Records => _head.HasPieces ? _shape.Records : _head.Items;

    /// <summary><see cref="Insert"/> and <see cref="Remove"/> may be called. Nodes differ in this.</summary>
    public readonly bool CanSplice => _head.HasPieces || (_head.Id != 0 && Writer.Forms.CompactCollections);

    private readonly WriteView Writer => (WriteView)_head.View;

    private readonly ListReader Reader => new(_head.View.Layers, _head.Id, _shape, _head.Items);

    /// <summary>Reads an element. The span lives until the list is changed in another way than by a pop or a single push.</summary>
    /// <param name="index">From 0 to <see cref="Count"/> - 1.</param>
    public readonly ReadOnlySpan<byte> this[long index]
    {
        get
        {
            if (_head.HasPieces)
            {
                var reader = Reader;
                return Read(ref reader, index);
            }

            var isFound = _head.TryGet(ListPiece.Run, NameOf(stackalloc byte[NameBytes], index), out var element);
            Invariant.Check(isFound, "a list has an element at each of its positions");
            return element;
        }
    }

    /// <summary>Walks elements as they are now. Meanwhile the list may change only by pops, single pushes and <see cref="Move"/>.</summary>
    /// <param name="first">Index of the first one in the list's order.</param>
    /// <param name="descending">Walks from the last of them to the first.</param>
    public readonly ItemCursor Scan(long first, long count, bool descending = false) => _head.HasPieces
        ? new ItemCursor(new ListCursor(Reader, _first, first, count, descending), _head.Meter)
        : _head.Scan(ListPiece.Run, new KeyRange
        {
            Start = NameOf(stackalloc byte[NameBytes], first),
            End = NameOf(stackalloc byte[NameBytes], first + count),
            HasEnd = true,
            Descending = descending,
        });

    /// <inheritdoc cref="Collection.Warm" path="/summary"/>
    public readonly void Warm(long index)
    {
        if (_head.HasPieces)
        {
            _head.Meter.Lookup(NameBytes);
            Reader.Warm(index);
        }
        else
        {
            _ = _head.Warm(ListPiece.Run, NameOf(stackalloc byte[NameBytes], index));
        }
    }

    /// <summary>The same for the records that so many pushes read, if they pack the run at their end.</summary>
    public readonly void WarmPush(bool isFront, long count)
    {
        if (count == 1 && !IsPackDue(isFront, pushes: 1))
        {
            return;
        }

        var run = RunAt(isFront).Count;
        ScanEnd(isFront, Math.Min(run, TakenMax)).Warm();
        if (_inTree > 0)
        {
            Warm(isFront ? run : Count - run - 1);
        }
    }

    /// <summary>Adds an element before the first one, or after the last.</summary>
    public void Push(scoped ReadOnlySpan<byte> element, bool isFront)
    {
        SetFirst(isFront ? _first - 1 : _first);
        if (_head.HasPieces)
        {
            PayForPush(element);
            Writer.Lists.Put(_head.Id, ref _shape, ListPiece.Run, isFront ? _shape.Low - 1 : _shape.High, element, isNew: true);
            ResizeRun(isFront, 1);
            _head.CountItems(1);
        }
        else
        {
            _head.PutNew(ListPiece.Run, NameOf(stackalloc byte[NameBytes], isFront ? 0 : _head.Items), element);
        }

        if (IsPackDue(isFront, pushes: 0) && element.Length <= PackingPushBytesMax && _head.Id != 0 && Writer.Forms.CompactCollections
            && TakeShort(isFront, TakenMax) >= PushesPerPack / 2)
        {
            Pack(isFront, overwrites: false);
        }
    }

    /// <summary>The same for one of many pushes to one end. Only more of them, <see cref="EndGathering"/> and <see cref="Save"/> may follow.</summary>
    public void Gather(scoped ReadOnlySpan<byte> element, bool isFront)
    {
        var writer = Writer;
        if (!writer.Forms.CompactCollections || !ShortElements.IsShort(element))
        {
            EndGathering();
            Push(element, isFront);
            return;
        }

        PayForPush(element);
        var gathered = writer.Lists.Gathered;
        if (_gathered++ == 0)
        {
            gathered.Clear();
            _gathersAtFront = isFront;
            _head.Create();
            _head.Touch();
        }

        gathered.Add(element);
        if (gathered.Size >= GatheredBytesMax)
        {
            EndGathering();
        }
    }

    /// <summary>Stores the gathered elements, which are paid for.</summary>
    public void EndGathering()
    {
        if (_gathered == 0)
        {
            return;
        }

        var gathered = Writer.Lists.Gathered;
        _gathered = 0;
        if (gathered.Count >= GatheredMin && !_head.KeepsInline(gathered.Count, gathered.InlineSize))
        {
            _ = TakeShort(_gathersAtFront, TakenMax);
            Pack(_gathersAtFront, overwrites: true, gathered);
            SetFirst(_gathersAtFront ? _first - gathered.Count : _first);
            _head.CountItems(gathered.Count);
            return;
        }

        using var paused = _head.Meter.Pause();
        var bytes = gathered.Bytes;
        foreach (var length in gathered.Lengths)
        {
            Push(bytes[..length], _gathersAtFront);
            bytes = bytes[length..];
        }
    }

    /// <summary>Replaces an element.</summary>
    public void Set(long index, scoped ReadOnlySpan<byte> element) => Replace(index, element, overwrites: true);

    /// <summary>The same for an element that a walk over this list has given.</summary>
    public void Move(long index, scoped ReadOnlySpan<byte> element) => Replace(index, element, overwrites: false);

    /// <summary>Takes the first element, or the last; there is one.</summary>
    public ReadOnlySpan<byte> Pop(bool isFront)
    {
        var index = isFront ? 0 : Count - 1;
        if (!_head.HasPieces)
        {
            var single = this[index];
            RemoveEnd(1, isFront);
            return single;
        }

        var reader = Reader;
        var element = Read(ref reader, index);
        RemoveEndOfPieces(ref reader, 1, isFront);
        return element;
    }

    /// <summary>Removes so many of the first elements, or of the last.</summary>
    public void RemoveEnd(long count, bool isFront)
    {
        if (_head.HasPieces)
        {
            var reader = Reader;
            RemoveEndOfPieces(ref reader, count, isFront);
            return;
        }

        Span<byte> name = stackalloc byte[NameBytes];
        using var run = _head.BeginRun(ListPiece.Run);
        for (; count > 0; count--)
        {
            _head.DeleteKnown(ListPiece.Run, NameOf(name, isFront ? 0 : Count - 1));
            SetFirst(isFront ? _first + 1 : _first);
        }
    }

    /// <summary>Adds an element between two others, and charges nothing. The list <see cref="CanSplice"/>.</summary>
    /// <param name="isFront">The elements before it get other positions, and not those after it.</param>
    public void Insert(long index, scoped ReadOnlySpan<byte> element, bool isFront)
    {
        BeginPieces(isFront: false);
        if (index < _shape.FrontCount)
        {
            Absorb(isFront: true, mayPack: true);
        }

        if (index > Count - _shape.BackCount)
        {
            Absorb(isFront: false, mayPack: true);
        }

        SpliceIn(new ListRange(index, index), element, overwrites: true);
        _inTree++;
        SetFirst(isFront ? _first - 1 : _first);
        _head.CountItems(1);
    }

    /// <summary>Removes elements, and charges nothing. The list <see cref="CanSplice"/>, and some of it stays.</summary>
    /// <param name="ranges">They ascend, and have so many elements together.</param>
    /// <param name="isFront">The first position changes, and not the last.</param>
    public void Remove(scoped ReadOnlySpan<ListRange> ranges, long count, bool isFront)
    {
        BeginPieces(isFront: false);
        if (ranges[0].From < _shape.FrontCount)
        {
            Absorb(isFront: true, mayPack: false);
        }

        if (ranges[^1].To > Count - _shape.BackCount)
        {
            Absorb(isFront: false, mayPack: false);
        }

        Splice(ranges, overwrites: true);
        _inTree -= count;
        if (_inTree == 0 && _shape.Root != 0)
        {
            SpliceEdge(isFront, removed: 0, overwrites: true);
        }

        SetFirst(isFront ? _first + count : _first);
        _head.CountItems(-count);
    }

    /// <inheritdoc cref="Collection.Clear"/>
    public void Clear()
    {
        _head.Clear();
        _inTree = 0;
        SetFirst(Middle);
    }

    /// <inheritdoc cref="Collection.Save"/>
    public void Save()
    {
        EndGathering();
        if (_head.HasPieces)
        {
            _shape.Write(_head.Shape);
        }

        _head.Save();
    }

    /// <summary>Charges what <see cref="Collection.PutNew"/> does.</summary>
    private readonly void PayForPush(scoped ReadOnlySpan<byte> element)
    {
        if (_head.Exists)
        {
            _head.Meter.Lookup(NameBytes);
        }

        _head.Meter.Write((long)NameBytes + element.Length);
    }

    private readonly ReadOnlySpan<byte> Read(scoped ref ListReader reader, long index)
    {
        _head.Meter.Lookup(NameBytes);
        var element = reader.ElementAt(index);
        _head.Meter.Read(element.Length);
        return element;
    }

    private void Replace(long index, scoped ReadOnlySpan<byte> element, bool overwrites)
    {
        if (!_head.HasPieces)
        {
            _ = _head.Put(ListPiece.Run, NameOf(stackalloc byte[NameBytes], index), element);
            return;
        }

        var reader = Reader;
        _ = Read(ref reader, index);
        _head.Meter.Write((long)NameBytes + element.Length);
        _head.Touch();
        if (!Writer.Lists.TryReplace(_head.Id, ref _shape, reader.Find(index, out var offset), offset, element, overwrites))
        {
            SpliceIn(new ListRange(index, index + 1), element, overwrites);
        }
    }

    private void RemoveEndOfPieces(scoped ref ListReader reader, long count, bool isFront)
    {
        var edge = isFront ? _shape.FrontCount : Count - _shape.BackCount - 1;
        for (var i = 0L; i < count; i++)
        {
            _head.Meter.RemoveItem(NameBytes);
            _head.CountItems(-1);
        }

        SetFirst(isFront ? _first + count : _first);
        var near = Math.Min(count, RunAt(isFront).Count);
        var inTree = Math.Min(count - near, _inTree);
        DeleteOuter(isFront, near);
        if (inTree > 0)
        {
            RemoveFromTree(ref reader, edge, inTree, isFront);
        }

        // The rest is the inner part of the other run.
        var far = count - near - inTree;
        DeleteSingles(RunAt(!isFront), far, isFront);
        (isFront ? ref _shape.BackCount : ref _shape.FrontCount) -= far;
    }

    /// <param name="edge">The reader's index of the tree's element at that end.</param>
    private void RemoveFromTree(scoped ref ListReader reader, long edge, long count, bool isFront)
    {
        var leaf = reader.Find(edge, out var offset);
        if (count >= reader.CountFrom(edge, leaf, offset, descending: !isFront))
        {
            SpliceEdge(isFront, count, overwrites: false);
            return;
        }

        if (leaf.HasSingles)
        {
            Writer.Lists.Delete(_head.Id, ref _shape, leaf.Slice(isFront ? offset : offset + 1 - count, count));
        }

        (isFront ? ref _shape.FrontSkip : ref _shape.BackSkip) += count;
        _inTree -= count;
    }

    /// <summary>After so many more pushes, the run at an end has another <see cref="PushesPerPack"/> elements.</summary>
    private readonly bool IsPackDue(bool isFront, int pushes)
    {
        var run = RunAt(isFront);
        var outer = isFront ? run.Number - pushes : run.Number + run.Count + pushes;
        return (outer & (PushesPerPack - 1)) == 0 && run.Count + pushes >= PushesPerPack && _head.Items + pushes >= PackedListMin;
    }

    /// <summary>Copies the short elements at an end into <see cref="ListEditor.Taken"/>, the outermost first.</summary>
    /// <returns>Their number.</returns>
    private readonly int TakeShort(bool isFront, long most)
    {
        var taken = Writer.Lists.Taken;
        taken.Clear();
        most = Math.Min(most, RunAt(isFront).Count);
        if (most == 0)
        {
            return 0;
        }

        using var paused = _head.Meter.Pause();
        using var elements = ScanEnd(isFront, most);
        while (elements.MoveNext() && ShortElements.IsShort(elements.Value))
        {
            taken.Add(elements.Value);
        }

        return taken.Count;
    }

    /// <summary>Gives the run at an end to the tree, because a change is within it.</summary>
    private void Absorb(bool isFront, bool mayPack)
    {
        _ = TakeShort(isFront, mayPack && RunAt(isFront).Count <= TakenMax ? TakenMax : 0);
        Pack(isFront, overwrites: true);
    }

    /// <summary>Gives the run at an end to the tree. The elements of <see cref="TakeShort"/> go into blocks, and the others stay single records.</summary>
    /// <param name="gathered">These follow at that end.</param>
    private void Pack(bool isFront, bool overwrites, ShortElements? gathered = null)
    {
        var editor = Writer.Lists;
        if (_head.Id == 0 && editor.Taken.Count == _head.Items)
        {
            _head.DropInlineItems();
            _head.HasPieces = true;
            _shape = ListShape.OfPlain(_first, count: 0, isFront);
        }
        else
        {
            BeginPieces(isFront);
            DeleteOuter(isFront, editor.Taken.Count);
        }

        if (RunAt(isFront) is { Count: > 0 } run)
        {
            SpliceEdge(isFront, removed: 0, overwrites, run);
            (isFront ? ref _shape.FrontCount : ref _shape.BackCount) = 0;
            _inTree += run.Count;
        }

        editor.Inserted.AddRange(isFront ? gathered : editor.Taken, isReversed: true);
        editor.Inserted.AddRange(isFront ? editor.Taken : gathered, isReversed: false);
        if (editor.Inserted.Count is > 0 and var packed)
        {
            SpliceEdge(isFront, removed: 0, overwrites);
            _inTree += packed;
        }
    }

    /// <summary>A plain list becomes one run. No record changes.</summary>
    private void BeginPieces(bool isFront)
    {
        if (!_head.HasPieces)
        {
            _head.MoveToRecords(Writer);
            _head.HasPieces = true;
            _shape = ListShape.OfPlain(_first, _head.Items, isFront);
        }
    }

    private void SpliceIn(ListRange range, scoped ReadOnlySpan<byte> element, bool overwrites)
    {
        var editor = Writer.Lists;
        var lone = default(ListPiece);
        if (ShortElements.IsShort(element))
        {
            editor.Inserted.Add(element);
        }
        else
        {
            lone = new ListPiece(ListPiece.Lone, ++_shape.LastNumber, 1);
            editor.Put(_head.Id, ref _shape, lone.Kind, lone.Number, element, isNew: true);
        }

        Splice([range], overwrites, lone);
    }

    /// <summary>Replaces so many elements at an end of the tree, and those that were removed there before. An empty tree keeps no record.</summary>
    private void SpliceEdge(bool isFront, long removed, bool overwrites, in ListPiece run = default)
    {
        var (from, to) = (_shape.FrontCount, _shape.FrontCount + _inTree);
        var (cutsFront, cutsBack) = (isFront || removed == _inTree, !isFront || removed == _inTree);
        Splice([new ListRange(cutsFront ? from - _shape.FrontSkip : to - removed, cutsBack ? to + _shape.BackSkip : from + removed)], overwrites, run);
        _shape.FrontSkip = cutsFront ? 0 : _shape.FrontSkip;
        _shape.BackSkip = cutsBack ? 0 : _shape.BackSkip;
        _inTree -= removed;
    }

    private void Splice(scoped ReadOnlySpan<ListRange> ranges, bool overwrites, in ListPiece run = default) =>
        Writer.Lists.Splice(_head.Id, ref _shape, _shape.FrontCount + _inTree + _shape.BackCount, ranges, overwrites, run);

    /// <summary>The single records at an end. A list without pieces is one such run.</summary>
    private readonly ListPiece RunAt(bool isFront)
    {
        if (!_head.HasPieces)
        {
            return new ListPiece(ListPiece.Run, _first, _head.Items);
        }

        return isFront ? _shape.FrontRun : _shape.BackRun;
    }

    private readonly ItemCursor ScanEnd(bool isFront, long count) => Scan(isFront ? 0 : _head.Items - count, count, descending: !isFront);

    private void DeleteOuter(bool isFront, long count)
    {
        DeleteSingles(RunAt(isFront), count, isFront);
        ResizeRun(isFront, -count);
    }

    private void DeleteSingles(in ListPiece run, long count, bool isFront)
    {
        if (count > 0)
        {
            Writer.Lists.Delete(_head.Id, ref _shape, run.Slice(isFront ? 0 : run.Count - count, count));
        }
    }

    /// <summary>Moves the outer end of a run. So the next pushes use the names again that a pack has freed, and the flush meets only these few.</summary>
    private void ResizeRun(bool isFront, long change)
    {
        if (isFront)
        {
            _shape.Low -= change;
            _shape.FrontCount += change;
        }
        else
        {
            _shape.High += change;
            _shape.BackCount += change;
        }
    }

    private readonly ReadOnlySpan<byte> NameOf(Span<byte> name, long index)
    {
        BinaryPrimitives.WriteInt64BigEndian(name, _first + index);
        return name;
    }

    private void SetFirst(long position)
    {
        _first = position;
        BinaryPrimitives.WriteInt64BigEndian(_head.Metadata, _first);
    }
}
