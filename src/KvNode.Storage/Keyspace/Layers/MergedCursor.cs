using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>
/// Walks one table through all layers: the smallest key of all layers next (the largest when descending), the newest
/// layer's word on it, deleted and expired keys left out.
/// </summary>
/// <remarks>
/// <para>It shows the state at its sequence number, whatever is written meanwhile.</para>
/// <para>Most steps go from one short, live record to the next in the same leaf of the disk, and no buffer has a key between them. The cursor takes
/// such records as a <see cref="LeafRun"/>. Everything else, damage included, is left to <see cref="Merge"/>.</para>
/// </remarks>
internal sealed class MergedCursor(
    LayerStack layers, BufferCursor? top, BufferCursor? flushing, DiskCursor? disk, in KeyRange range, in DeadRun dead) : IDisposable
{
    // A jump over user keys seeks in each run of the buffers, and takes as long as so many steps.
    private const int StepsOfJump = 24;

    // The same for the way through one link of a long key on the disk, and back.
    private const int StepsOfLink = 40;

    // A deleted name of more than twice this length is passed by a prefix of this length.
    private const int DeadPrefixBytes = 1024;

    // The bound of a whole kind of items, or of a score. Walks from there pop queues and trim windows, so they begin with deleted items.
    private const int EdgeBytesMax = Layout.ItemPrefixBytes + sizeof(double);

    // Most walks end early, so a run verifies only so many records more than the walk has taken from runs before.
    private const int FirstRunRecords = 10;
    private const int RunRecordsMax = 64;

    // Each may be null: the layer has nothing to show.
    private readonly BufferCursor? _top = top;
    private readonly BufferCursor? _flushing = flushing;
    private readonly DiskCursor? _disk = disk;
    private readonly byte[] _start = range.Start.ToArray();
    private readonly byte[] _end = range.HasEnd ? range.End.ToArray() : [];
    private readonly bool _startExclusive = range.StartExclusive;
    private readonly bool _hasEnd = range.HasEnd;
    private readonly bool _descending = range.Descending;
    private readonly int _direction = range.Descending ? -1 : 1;
    private readonly bool _hasDoubts = layers.Disk.HasDoubts;

    // True for each layer that stands on a key not passed yet.
    private bool _topLive;
    private bool _flushingLive;
    private bool _diskLive;
    private bool _begun;
    private bool _seeksDeadPrefixes = dead.Jumps;
    private Layer _current;
    private DeadRun _dead = dead;

    // The layers that stand on the current key.
    private Layer _standing;

    // The disk's cursor stands on the last record of the run.
    private LeafRun _run;
    private int _runRecords = FirstRunRecords;

    // Deleted and expired records that it has passed one by one.
    private long _stepsLost;

    // Null unless the walk has begun at an edge of this list's collection, and with a deleted item.
    private ItemListCursor? _deadEdgeList;

    // The range tombstone that deletes the current record.
    private RangeTombstone? _deletedBy;

    [Flags]
    private enum Layer : byte
    {
        None = 0,
        Top = 1,
        Flushing = 2,
        Disk = 4,
    }

    /// <summary>Null: there are no range tombstones.</summary>
    public RangeView? Ranges { get; init; }

    /// <summary>The walk ends early, as soon as the next key of the disk is not in one piece.</summary>
    public bool EndsAtLongKey { get; set; }

    /// <summary>A key of the disk is verified.</summary>
    public ReadOnlySpan<byte> Key
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _run.Current.Exists ? _run.Current.Key : _current == Layer.Top ? _top!.Key : ReadKey();
    }

    /// <summary>The record is neither deleted nor expired.</summary>
    public bool IsLive => !_dead.IsOpen;

    /// <summary>The record is a tombstone, or a range tombstone deletes it.</summary>
    public bool IsTombstone => _deletedBy is not null || (_current == Layer.Top ? _top!.IsTombstone : _current == Layer.Flushing && _flushing!.IsTombstone);

    /// <summary>The value as stored, verified, without the disk's checksum; not for a tombstone.</summary>
    public ReadOnlySpan<byte> Stored
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _run.Current.Exists ? _run.Current.InlineValue[..^RecordChecksum.Bytes] : ReadStored();
    }

    /// <summary>The same to read the head only: a long value on disk is not verified for it.</summary>
    public ReadOnlySpan<byte> StoredHead
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _run.Current.Exists || _current != Layer.Disk ? Stored : ReadHead();
    }

    public bool MoveNext()
    {
        while (Step())
        {
            if (IsLive)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Goes to the next key that any layer knows, live or not. It leaves out stretches that are known to have no live one.</summary>
    public bool Step()
    {
        if (_run.Left == 0 && _standing == Layer.Disk && !_run.IsLast)
        {
            BeginRun();
        }

        if (TryStepInRun())
        {
            return true;
        }

        layers.Steps++;
        return Merge();
    }

    /// <summary>The same if that takes no call. The record is then live.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryStepInRun()
    {
        if (!_run.MoveNext())
        {
            return false;
        }

        layers.Steps++;
        return true;
    }

    public void Dispose()
    {
        if (_stepsLost >= DeadRun.StepsMin)
        {
            layers.Top.NoteLostSteps(_stepsLost);
            _deadEdgeList?.HasDeadEdge = true;
            if (_top is RunCursor)
            {
                layers.Top.NoteLostKeySteps(_stepsLost);
                layers.Flushing?.NoteLostKeySteps(_stepsLost);
            }
        }

        _stepsLost = 0;
        _run = default;
        _dead.Close();
        _disk?.Dispose();
    }

    /// <summary>A run may follow a live record that only the disk has. It ends before the end of the range, and before the next key of any buffer.</summary>
    private void BeginRun()
    {
        if (!IsLive || Ranges is not null || _hasDoubts)
        {
            return;
        }

        ReadOnlySpan<byte> bound = _descending ? _start : _end;
        if (_flushingLive && (bound.IsEmpty || Compare(_flushing!.Key, bound) < 0))
        {
            bound = _flushing!.Key;
        }

        if (_topLive && (bound.IsEmpty || Compare(_top!.Key, bound) < 0))
        {
            bound = _top!.Key;
        }

        _disk!.Fill(ref _run, _direction, _runRecords, bound, _dead.ClockMs);
        _runRecords = Math.Min(_runRecords + _run.Left, RunRecordsMax);
    }

    /// <summary>Moves the layers past the current key, and stands on the nearest key of any of them.</summary>
    private bool Merge()
    {
        _run = default;
        if (_dead.IsOpen)
        {
            JumpOverDead();
        }

        if (_current != Layer.None)
        {
            StepLayers(_standing);
        }
        else if (!_begun)
        {
            if ((_top ?? _flushing) is ItemListCursor list && StartsAtEdge())
            {
                return BeginAtEdge(list);
            }

            SeekAll();
            _begun = true;
        }

        var isFound = TryChooseNearest() || End();
        if (_diskLive && (_current != Layer.Disk || _hasDoubts))
        {
            _disk!.VerifyAhead();
        }

        if (_dead.IsOpen || Ranges is not null || !IsSurelyLive())
        {
            Classify(isFound);
        }

        return isFound;
    }

    private bool StartsAtEdge() => _descending ? _hasEnd && _end.Length <= EdgeBytesMax : !_startExclusive && _start.Length <= EdgeBytesMax;

    /// <summary>The search for a stretch takes a lock. So it comes before the first seek only in a collection where that has been of use.</summary>
    private bool BeginAtEdge(ItemListCursor list)
    {
        var edge = _descending ? _end : _start;
        ReadOnlySpan<byte> target = edge;
        var hasJumped = list.HasDeadEdge && _dead.TryJumpFrom(edge, out target);
        PrepareLayers();
        _topLive = _top is not null;
        _flushingLive = _flushing is not null;
        _diskLive = _disk is not null;
        JumpTo(hasJumped ? target : edge);
        _begun = true;
        var isFound = Merge();
        if (_dead.IsOpen)
        {
            _dead.BeginAt(edge, hasJumped);
            _deadEdgeList = list;
        }

        return isFound;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ReadKey()
    {
        if (_current == Layer.Disk)
        {
            _disk!.VerifyName();
        }

        return KeyOf(_current);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ReadStored() => _current == Layer.Disk ? _disk!.Stored : BufferOf(_current).Value;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ReadHead() => _disk!.StoredHead;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsSurelyLive()
    {
        if (_current == Layer.Disk)
        {
            return _dead.ClockMs == 0 || !_disk!.IsDue(_dead.ClockMs);
        }

        return _current == Layer.Top && _dead.ClockMs == 0 && !_top!.IsTombstone;
    }

    /// <summary>Finds out whether the record is live, and tells the run of dead ones.</summary>
    private void Classify(bool isFound)
    {
        if (Ranges is not null && isFound && !IsTombstone)
        {
            var written = _current == Layer.Disk ? 0 : BufferOf(_current).Sequence;
            _deletedBy = Ranges.Tombstones.FindDeleting(Ranges.Table, KeyOf(_current), written, StoredHead);
        }

        if (isFound && IsTombstone)
        {
            _dead.Add(KeyOf(_current), expiredAtMs: 0);
        }
        else if (isFound && _dead.ClockMs != 0 && ValueHead.IsDue(StoredHead, _dead.ClockMs))
        {
            _dead.Add(KeyOf(_current), ValueHead.ExpireAt(StoredHead));
        }
        else if (_dead.IsOpen)
        {
            _dead.Close();
        }
    }

    /// <summary>Of a long key on the disk, only so much is read as decides the order.</summary>
    /// <returns>False: no layer has a further key in the range.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryChooseNearest()
    {
        // From the newest layer to the oldest.
        var key = _topLive ? _top!.Key : default;
        _current = _topLive ? Layer.Top : Layer.None;
        _standing = _current;
        if (_flushingLive && TryTakeLead(Layer.Flushing, _current == Layer.None ? -1 : Compare(_flushing!.Key, key)))
        {
            key = _flushing!.Key;
        }

        if (_diskLive && !_disk!.IsPlain && !TryKeepLongKey())
        {
            return false;
        }

        if (_diskLive && TryTakeLead(Layer.Disk, _current == Layer.None ? -1 : Compare(_disk!.KeyBeside(key), key)))
        {
            _disk!.Complete();
            key = _disk.Key;
        }

        return _current != Layer.None && !PastEnd(key);
    }

    /// <summary>Lets a layer compete with the newer ones. Of equal keys the newer one decides, unless all its writes were undone.</summary>
    /// <param name="order">Of its key against theirs, in the walk's direction.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryTakeLead(Layer layer, int order)
    {
        if (order > 0)
        {
            return false;
        }

        _standing = order < 0 ? layer : _standing | layer;
        if (order == 0 && !BufferOf(_current).IsUndone)
        {
            return false;
        }

        _current = layer;
        return true;
    }

    /// <summary>The disk's key is not in one piece. The walk drops it unread if it is deleted or out of the range.</summary>
    /// <returns>False: the walk <see cref="EndsAtLongKey"/>.</returns>
    private bool TryKeepLongKey()
    {
        if (EndsAtLongKey)
        {
            return false;
        }

        if (_disk!.IsPartial)
        {
            PassDeadPrefix();
        }

        if (_diskLive && _disk.IsPartial && IsDiskPastEnd())
        {
            _disk.VerifyEnd(_direction);
            _diskLive = false;
        }

        return true;
    }

    private void JumpOverDead()
    {
        var key = KeyOf(_current);
        _stepsLost += 1 + (_diskLive ? key.Length / Layout.LinkBytes * StepsOfLink : 0);
        var deletedBy = _deletedBy;
        _deletedBy = null;
        if (_dead.TryJump(key, out var target))
        {
            _stepsLost += _top is RunCursor ? StepsOfJump : 0;
            JumpTo(target);
        }
        else if (deletedBy is not null && deletedBy.IsSolidAt(key)
            && (_current == Layer.Disk || (_current == Layer.Flushing && deletedBy.Sequence > Ranges!.TopAfter)))
        {
            // The layers below a tombstone have no live key in its range. Its own buffer may have later writes there.
            var deleted = deletedBy.Range;
            if (_current == Layer.Flushing)
            {
                _flushingLive = _descending ? _flushing!.SeekBefore(deleted.Start) : deleted.HasEnd && _flushing!.SeekAtOrAfter(deleted.End);
            }

            _diskLive = _diskLive && (_descending ? _disk!.SeekBefore(deleted.Start) : deleted.HasEnd && _disk!.SeekAtOrAfter(deleted.End));
            _current = Layer.None;
        }
    }

    /// <summary>Passes the keys before this one; when descending, this one and those behind it. The next step is the first one
    /// after that.</summary>
    private void JumpTo(ReadOnlySpan<byte> key)
    {
        _topLive = _topLive && (_descending ? _top!.SeekBefore(key) : _top!.SeekAtOrAfter(key));
        _flushingLive = _flushingLive && (_descending ? _flushing!.SeekBefore(key) : _flushing!.SeekAtOrAfter(key));
        _diskLive = _diskLive && (_descending ? _disk!.SeekBefore(key) : _disk!.SeekAtOrAfter(key));
        _current = Layer.None;
    }

    private bool End()
    {
        if (_diskLive)
        {
            _disk!.VerifyEnd(_direction);
        }

        _topLive = _flushingLive = _diskLive = false;
        _current = _standing = Layer.None;
        return false;
    }

    private ReadOnlySpan<byte> KeyOf(Layer layer) => layer == Layer.Disk ? _disk!.Key : BufferOf(layer).Key;

    private BufferCursor BufferOf(Layer layer) => layer switch
    {
        Layer.Top => _top!,
        Layer.Flushing => _flushing!,
        _ => throw new InvalidOperationException("the cursor stands on no key"),
    };

    private void PrepareLayers()
    {
        // Nobody pays for a key that the walk does not reach, however long it is.
        _disk?.IsLazy = true;
        _top?.ShowsUndone = _dead.Jumps;
        _flushing?.ShowsUndone = _dead.Jumps;
    }

    private void SeekAll()
    {
        PrepareLayers();
        if (_descending)
        {
            _topLive = _top is not null && (_hasEnd ? _top.SeekBefore(_end) : _top.SeekLast());
            _flushingLive = _flushing is not null && (_hasEnd ? _flushing.SeekBefore(_end) : _flushing.SeekLast());
            _diskLive = _disk is not null && (_hasEnd ? _disk.SeekBefore(_end) : _disk.SeekLast());
            return;
        }

        _topLive = _top is not null && _top.SeekAtOrAfter(_start);
        _flushingLive = _flushing is not null && _flushing.SeekAtOrAfter(_start);
        _diskLive = _disk is not null && _disk.SeekAtOrAfter(_start);
        if (_startExclusive)
        {
            var onStart = _topLive && _top!.Key.SequenceEqual(_start) ? Layer.Top : Layer.None;
            onStart |= _flushingLive && _flushing!.Key.SequenceEqual(_start) ? Layer.Flushing : Layer.None;
            onStart |= _diskLive && _disk!.KeyBeside(_start).SequenceEqual(_start) ? Layer.Disk : Layer.None;
            StepLayers(onStart);
        }
    }

    /// <summary>Nobody pays for a deleted name, so only one walk reads a long one from the disk. The others pass all that begins like it.</summary>
    private void PassDeadPrefix()
    {
        var buffer = _current == Layer.Top ? _top : _flushing;
        if (!_seeksDeadPrefixes || _current == Layer.None || buffer!.Key.Length <= 2 * DeadPrefixBytes || !buffer.IsTombstone)
        {
            return;
        }

        var prefix = buffer.Key[..DeadPrefixBytes];
        if (!_disk!.KeyBeside(prefix).StartsWith(prefix) || IsDiskPastEnd() || KeyRange.EndOf(prefix) is not { } end)
        {
            return;
        }

        if (!_dead.TryCover(prefix, end))
        {
            LearnIfDead(new KeyRange { Start = prefix, End = end, HasEnd = true });
            _seeksDeadPrefixes = _dead.TryCover(prefix, end);
        }

        if (_seeksDeadPrefixes)
        {
            _diskLive = _descending ? _disk.SeekBefore(prefix) : _disk.SeekAtOrAfter(end);
        }
    }

    private void LearnIfDead(in KeyRange names)
    {
        using var walk = _disk!.Table == Tables.Items ? layers.ScanItems(Layout.ReadId(names.Start), names) : layers.ScanKeys(_disk.Table, names, clockMs: 0);
        walk._seeksDeadPrefixes = false;
        if (!walk.MoveNext())
        {
            walk._dead.LearnRange(names.Start, names.End, walk._stepsLost);
        }
    }

    /// <summary>Negative if the walk meets the left key first.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => NameOrder.Compare(left, right) * _direction;

    private bool IsDiskPastEnd() => PastEnd(_disk!.KeyBeside(_descending ? _start : _end));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool PastEnd(ReadOnlySpan<byte> key)
    {
        if (!_descending)
        {
            return _hasEnd && NameOrder.Compare(key, _end) >= 0;
        }

        var order = NameOrder.Compare(key, _start);
        return order < 0 || (order == 0 && _startExclusive);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void StepLayers(Layer moved)
    {
        if ((moved & Layer.Top) != Layer.None)
        {
            _topLive = _descending ? _top!.MovePrevious() : _top!.MoveNext();
        }

        if ((moved & Layer.Flushing) != Layer.None)
        {
            _flushingLive = _descending ? _flushing!.MovePrevious() : _flushing!.MoveNext();
        }

        if ((moved & Layer.Disk) != Layer.None)
        {
            // A buffer's record must not hide another key whose name is damaged.
            if (_current != Layer.Disk)
            {
                _disk!.VerifyReplacedName();
            }

            _diskLive = _descending ? _disk!.MovePrevious() : _disk!.MoveNext();
        }
    }

    /// <param name="TopAfter">Later sequence numbers are of the top buffer.</param>
    internal sealed record RangeView(int Table, DeletedRanges Tombstones, ulong TopAfter);
}
