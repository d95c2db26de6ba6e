using System.Runtime.CompilerServices;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>A position in one tree of a <see cref="TreeReader"/>. A walk over cold pages reads ahead, the more the longer it is.</summary>
/// <remarks>The branches name the next leaves. So a walk reads only pages of its own, wherever they lie in the file. After a move that
/// answered false, only a seek may follow. Each member may throw <see cref="ColdPageException"/> if the reader must not wait.</remarks>
/// <param name="verifiesGaps">False: the cursor serves the verification of a gap, and starts no other.</param>
internal sealed class TreeCursor(TreeReader reader, int tree, bool verifiesGaps)
{
    /// <summary>Of a long value, <see cref="Value"/> brings so many bytes into memory.</summary>
    public const int HeadBytes = 4096;

    private const int LeavesAheadMax = 512;
    private const int ValueBytesAheadMax = 2 << 20;

    private readonly TreePath _path = new(reader);
    private Page _leaf;
    private Node _node;
    private int _index;
    private int _direction = 1;

    // The cursor came to its leaf by a hint, and has not looked at the branches above it yet.
    private bool _lacksPath;

    // Since the last seek: the leaves that the walk has left, and the cold values that it has met.
    private int _leavesPassed;
    private int _valuesMissed;

    // Leads to the last leaf that was asked for. So many of these leaves are still to come.
    private TreePath? _ahead;
    private int _leavesAhead;

    // The nodes of this leaf whose values are on their way.
    private (int First, int Count) _valuesAsked;

    public Page Leaf => _leaf;

    /// <summary>Of the present record in its <see cref="Leaf"/>.</summary>
    public int Index => _index;

    public ReadOnlySpan<byte> Key => _node.Key;

    public ReadOnlySpan<byte> Value
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _node.HasOwnPages ? ReadOwnPages() : _node.InlineValue;
    }

    /// <summary>The walk reads long values to their ends, so it reads that much ahead. A seek clears it.</summary>
    public bool ReadsWholeValues { get; set; }

    private GapVerifier? Gaps => verifiesGaps ? reader.Gaps : null;

    public bool SeekFirst() => SeekEnd(1);

    public bool SeekLast() => SeekEnd(-1);

    /// <summary>Goes to the first record whose key is equal or greater.</summary>
    public bool SeekAtOrAfter(scoped ReadOnlySpan<byte> key)
    {
        if (!TryBegin(1, out var page))
        {
            return false;
        }

        for (; page.IsBranch; page = Read(_path.Child))
        {
            _path.Push(page, page.FindChild(key));
        }

        var index = page.FindRecord(key, out var isFound);
        return Land(page, index, key, isFound);
    }

    /// <summary>The same without the way down the tree, if a record is the first whose key is equal or greater, and its leaf shows that.</summary>
    /// <param name="hint">Any record of this tree in the reader's state.</param>
    /// <returns>False: the caller must seek.</returns>
    public bool TrySeekAt(Node hint, scoped ReadOnlySpan<byte> key)
    {
        if (reader.Borrowed is not null || NameOrder.Compare(hint.Key, key) < 0)
        {
            return false;
        }

        var leaf = reader.File.PageOf(hint);
        var index = leaf.IndexOf(hint);
        if (!leaf.IsPlaceOf(index, key))
        {
            return false;
        }

        Reset(1);
        _lacksPath = true;
        return Land(leaf, index, key, isFound: hint.Key.SequenceEqual(key));
    }

    /// <summary>The same if the key lies between the ends of a leaf.</summary>
    /// <param name="leaf">Any leaf of this tree in the reader's state, or none.</param>
    /// <returns>False: the caller must seek.</returns>
    public unsafe bool TrySeekIn(Page leaf, scoped ReadOnlySpan<byte> key)
    {
        if (leaf.IsMissing || reader.Borrowed is not null || !reader.File.IsCached(leaf.Start) || !leaf.Encloses(key))
        {
            return false;
        }

        Reset(1);
        _lacksPath = true;
        var index = leaf.FindRecord(key, out var isFound);
        return Land(leaf, index, key, isFound);
    }

    /// <inheritdoc cref="TreeReader.RecentLeaf"/>
    public ref Page RecentLeaf(ulong hash) => ref reader.RecentLeaf(hash);

    /// <summary>A walk in this direction ends because of the present key, which damage may have put out of its range.</summary>
    public void VerifyEnd(int direction)
    {
        if (Gaps?.TryVerifyNeighbor(tree, default, _leaf, _index, direction, GapUse.Walk) == false)
        {
            reader.ThrowCold();
        }
    }

    /// <inheritdoc cref="GapVerifier.VerifyLeaf"/>
    public void VerifyLeaf()
    {
        if (_lacksPath)
        {
            FindPath();
        }

        Gaps?.VerifyLeaf(_path, _leaf);
    }

    /// <summary>Goes down at random, to a record from one key to before another.</summary>
    /// <param name="end">Empty: any record of the tree.</param>
    /// <param name="odds">The record had a chance of one in so many.</param>
    public bool SeekRandom(Random random, scoped ReadOnlySpan<byte> start, scoped ReadOnlySpan<byte> end, out double odds)
    {
        // The two leaves at the ends of the range may have none of its records.
        const int AttemptsMax = 32;
        for (var attempt = 0; attempt < AttemptsMax && TryBegin(1, out var page); attempt++)
        {
            odds = 1;
            for (; page.IsBranch; page = Read(_path.Child))
            {
                var (firstChild, endChild) = end.IsEmpty ? (0, page.Count) : (page.FindChild(start), page.FindChild(end) + 1);
                odds *= endChild - firstChild;
                _path.Push(page, random.Next(firstChild, endChild));
            }

            var (firstRecord, endRecord) = end.IsEmpty ? (0, page.Count) : (page.FindRecord(start, out _), page.FindRecord(end, out _));
            if (firstRecord < endRecord)
            {
                Enter(page, 1);
                odds *= endRecord - firstRecord;
                _index = random.Next(firstRecord, endRecord) - 1;
                return MoveNext();
            }
        }

        odds = 1;
        return false;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool MoveNext() => Move(1);

    public bool MovePrevious() => Move(-1);

    /// <summary>Goes on by so many records, which the leaf has. A negative number goes back.</summary>
    public void MoveInLeaf(int records)
    {
        _index += records;
        _node = _leaf[_index];
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool Move(int direction)
    {
        _index += direction;
        if ((uint)_index >= (uint)_leaf.Count && !TryLeave(direction))
        {
            return false;
        }

        _node = _leaf[_index];
        return true;
    }

    private bool SeekEnd(int direction)
    {
        if (!TryBegin(direction, out var page))
        {
            return false;
        }

        for (; page.IsBranch; page = Read(_path.Child))
        {
            _path.Push(page, direction > 0 ? 0 : page.Count - 1);
        }

        Enter(page, direction);
        _node = _leaf[_index];
        return true;
    }

    /// <summary>A search has ended before this index of a leaf. If it has not found its key, damage might hide that in the gap.</summary>
    private bool Land(Page leaf, int index, scoped ReadOnlySpan<byte> key, bool isFound)
    {
        Enter(leaf, 1);
        _index = index - 1;
        if (!isFound && Gaps?.TryVerifyMiss(tree, key, _path.Route, leaf, index, GapUse.Walk) == false)
        {
            reader.ThrowCold();
        }

        return MoveNext();
    }

    private unsafe void FindPath()
    {
        var leaf = _path.Descend(tree, _leaf[0].Key);
        if (leaf.IsMissing)
        {
            reader.ThrowCold();
        }

        if (leaf.Start != _leaf.Start)
        {
            reader.ThrowDamaged(MDBResultCode.Corrupted);
        }

        _lacksPath = false;
    }

    private void Reset(int direction)
    {
        _path.Clear();
        _lacksPath = false;
        (_direction, _leavesPassed, _leavesAhead, _valuesMissed, ReadsWholeValues) = (direction, 0, 0, 0, false);
    }

    private bool TryBegin(int direction, out Page root)
    {
        Reset(direction);
        var number = reader.RootOf(tree);
        root = number == PageFile.NoPage ? default : Read(number);
        return !root.IsMissing;
    }

    private Page Read(ulong number)
    {
        var page = reader.TryRead(number, _path.Depth);
        if (page.IsMissing)
        {
            reader.ThrowCold();
        }

        if (reader.Borrowed is not null)
        {
            reader.Check(page);
        }

        return page;
    }

    private void Enter(Page leaf, int direction)
    {
        _leaf = leaf;
        _valuesAsked = default;
        _index = direction > 0 ? 0 : leaf.Count - 1;
    }

    /// <summary>Goes to the nearest record of the next leaf.</summary>
    private bool TryLeave(int direction)
    {
        VerifyLeaf();
        switch (_path.Step(direction))
        {
            case Lookup.Absent:
                return false;
            case Lookup.Cold:
                reader.ThrowCold();
                break;
        }

        _leavesAhead = direction == _direction ? _leavesAhead : 0;
        _direction = direction;
        ReadLeavesAhead();
        var leaf = Read(_path.Child);
        if (!leaf.IsLeaf)
        {
            reader.ThrowDamaged(MDBResultCode.Corrupted);
        }

        Enter(leaf, direction);
        return true;
    }

    /// <summary>Asks for more leaves when half of those that were asked for are used up. So the disk reads while the walk works.</summary>
    private void ReadLeavesAhead()
    {
        var window = Math.Min(2 * ++_leavesPassed, LeavesAheadMax);
        if (_leavesAhead == 0)
        {
            if (reader.IsCached(_path.Child))
            {
                return;
            }

            (_ahead ??= new TreePath(reader)).CopyFrom(_path);
            reader.Want(_path.Child);
        }
        else if (--_leavesAhead > window / 2)
        {
            return;
        }

        for (; _leavesAhead + 1 < window && _ahead!.Step(_direction) == Lookup.Found; _leavesAhead++)
        {
            reader.Want(_ahead.Child);
        }

        reader.StartWanted();
    }

    private ReadOnlySpan<byte> ReadOwnPages()
    {
        var value = reader.ValueOf(_node);
        if ((uint)((_index - _valuesAsked.First) * _direction) < (uint)_valuesAsked.Count || reader.IsCached(value[..Math.Min(value.Length, HeadBytes)]))
        {
            return value;
        }

        // The values behind it in this leaf: 1, 2, 4 and so on.
        var bytesMax = ReadsWholeValues ? ValueBytesAheadMax : HeadBytes;
        var count = 1 << Math.Min(_valuesMissed++, 8);
        var index = _index;
        for (var bytes = 0; count-- > 0 && bytes < ValueBytesAheadMax && (uint)index < (uint)_leaf.Count; index += _direction)
        {
            if (_leaf[index].HasOwnPages)
            {
                var wanted = reader.ValueOf(_leaf[index])[..Math.Min(_leaf[index].ValueBytes, bytesMax)];
                reader.Want(wanted);
                bytes += wanted.Length;
            }
        }

        reader.StartWanted();
        if (reader.Cold is not null)
        {
            reader.ThrowCold();
        }

        _valuesAsked = (_index, Math.Abs(index - _index));
        return value;
    }
}
