using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>
/// Walks one table through all layers: the smallest key of all layers next (the largest when descending), the newest
/// layer's word on it, deleted and expired keys left out.
/// </summary>
/// <remarks>It shows the state at its sequence number, whatever is written meanwhile.</remarks>
internal sealed class MergedCursor(
    LayerStack layers, BufferCursor? top, BufferCursor? flushing, DiskCursor? disk, in KeyRange range, in DeadRun dead) : IDisposable
{
    // A jump over user keys seeks in each run of the buffers, and takes as long as so many steps.
    private const int StepsOfJump = 24;

    // The same for the way through one link of a long key on the disk, and back.
    private const int StepsOfLink = 40;

    // A deleted name of more than twice this length is passed by a prefix of this length.
    private const int DeadPrefixBytes = 1024;

    // Each may be null: the layer has nothing to show.
    private readonly BufferCursor? _top = top;
    private readonly BufferCursor? _flushing = flushing;
    private readonly DiskCursor? _disk = disk;
    private readonly byte[] _start = range.Start.ToArray();
    private readonly byte[] _end = range.End.ToArray();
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

    // The layers that stand on the current key; none: that is not known.
    private Layer _standing;

    // Deleted and expired records that it has passed one by one.
    private long _stepsLost;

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
        get
        {
            if (_current != Layer.Disk)
            {
                return KeyOf(_current);
            }

            _disk!.VerifyName();
            return _disk.IsPlain ? _disk.PlainKey : _disk.Key;
        }
    }

    /// <summary>The record is neither deleted nor expired.</summary>
    public bool IsLive => !_dead.IsOpen;

    /// <summary>The record is a tombstone, or a range tombstone deletes it.</summary>
    public bool IsTombstone => _deletedBy is not null || (_current == Layer.Top ? _top!.IsTombstone : _current == Layer.Flushing && _flushing!.IsTombstone);

    /// <summary>The value as stored, verified, without the disk's checksum; not for a tombstone.</summary>
    public ReadOnlySpan<byte> Stored => _current switch
    {
        Layer.Top => _top!.Value,
        Layer.Flushing => _flushing!.Value,
        Layer.Disk => _disk!.Stored,
        _ => throw new InvalidOperationException("the cursor stands on no key"),
    };

    /// <summary>The same to read the head only: a long value on disk is not verified for it.</summary>
    public ReadOnlySpan<byte> StoredHead => _current == Layer.Disk ? _disk!.StoredHead : Stored;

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
        if (_dead.IsOpen)
        {
            JumpOverDead();
        }

        layers.Steps++;
        var isFound = Advance();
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

    public void Dispose()
    {
        if (_stepsLost >= DeadRun.StepsMin)
        {
            layers.Top.NoteLostSteps(_stepsLost);
            if (_top is RunCursor)
            {
                layers.Top.NoteLostKeySteps(_stepsLost);
                layers.Flushing?.NoteLostKeySteps(_stepsLost);
            }
        }

        _stepsLost = 0;
        _dead.Close();
        _disk?.Dispose();
    }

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
            var written = _current switch
            {
                Layer.Top => _top!.Sequence,
                Layer.Flushing => _flushing!.Sequence,
                _ => 0UL,
            };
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

    private bool Advance()
    {
        if (_current != Layer.None)
        {
            StepLayers(_standing == Layer.None ? LayersOn(KeyOf(_current)) : _standing);
        }
        else if (!_begun)
        {
            SeekAll();
            _begun = true;
        }

        if (_diskLive && !_disk!.IsPlain)
        {
            return EndsAtLongKey ? End() : ChooseBesideLongKey();
        }

        // From the oldest layer to the newest.
        var key = _diskLive ? _disk!.PlainKey : default;
        _current = _diskLive ? Layer.Disk : Layer.None;
        _standing = _current;
        if (_flushingLive)
        {
            key = Offer(_flushing!, Layer.Flushing, key);
        }

        if (_topLive)
        {
            key = Offer(_top!, Layer.Top, key);
        }

        return (_current != Layer.None && !PastEnd(key)) || End();
    }

    /// <summary>Lets a buffer compete with the nearest key of the layers below it.</summary>
    /// <returns>The nearer key.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ReadOnlySpan<byte> Offer(BufferCursor buffer, Layer layer, ReadOnlySpan<byte> nearest)
    {
        var key = buffer.Key;
        var order = _current == Layer.None ? -1 : NameOrder.Compare(key, nearest) * _direction;
        if (order > 0)
        {
            return nearest;
        }

        _standing = order < 0 ? layer : _standing | layer;
        _current = order == 0 && buffer.IsUndone ? _current : layer;
        return key;
    }

    /// <summary>The disk's key is not in one piece, and only so much of it is read as decides the order.</summary>
    private bool ChooseBesideLongKey()
    {
        _standing = _topLive || _flushingLive ? Layer.None : Layer.Disk;
        _current = Nearest();
        if (_current != Layer.None && !PastEnd(KeyOf(_current)))
        {
            return true;
        }

        return End();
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
        _current = Layer.None;
        return false;
    }

    private ReadOnlySpan<byte> KeyOf(Layer layer) => layer switch
    {
        Layer.Top => _top!.Key,
        Layer.Flushing => _flushing!.Key,
        Layer.Disk => _disk!.Key,
        _ => throw new InvalidOperationException("the cursor stands on no key"),
    };

    private void SeekAll()
    {
        // Nobody pays for a key that the walk does not reach, however long it is.
        _disk?.IsLazy = true;
        _top?.ShowsUndone = _dead.Jumps;
        _flushing?.ShowsUndone = _dead.Jumps;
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
            StepLayers(LayersOn(_start));
        }
    }

    // The layer whose key comes next; of equal keys the newest layer's.
    private Layer Nearest()
    {
        var nearest = _topLive ? Layer.Top : Layer.None;
        if (_flushingLive && (nearest == Layer.None || ComesBefore(_flushing!.Key, nearest)))
        {
            nearest = Layer.Flushing;
        }

        if (_diskLive && _disk!.IsPartial)
        {
            PassDeadPrefix(nearest);
            if (_diskLive && _disk.IsPartial && IsDiskPastEnd())
            {
                _disk.VerifyEnd(_direction);
                _diskLive = false;
            }
        }

        if (_diskLive && (nearest == Layer.None || ComesBefore(_disk!.KeyBeside(KeyOf(nearest)), nearest)))
        {
            _disk!.Complete();
            nearest = Layer.Disk;
        }

        return nearest;
    }

    /// <summary>Nobody pays for a deleted name, so only one walk reads a long one from the disk. The others pass all that begins like it.</summary>
    private void PassDeadPrefix(Layer nearest)
    {
        var buffer = nearest == Layer.Top ? _top : _flushing;
        if (!_seeksDeadPrefixes || nearest == Layer.None || buffer!.Key.Length <= 2 * DeadPrefixBytes || !buffer.IsTombstone)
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

    private bool ComesBefore(ReadOnlySpan<byte> key, Layer above)
    {
        var buffer = above == Layer.Top ? _top! : _flushing!;
        var order = key.SequenceCompareTo(buffer.Key);
        return order == 0 ? buffer.IsUndone : order > 0 == _descending;
    }

    private bool IsDiskPastEnd() => PastEnd(_disk!.KeyBeside(_descending ? _start : _end));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool PastEnd(ReadOnlySpan<byte> key)
    {
        if (!_descending)
        {
            return _hasEnd && NameOrder.Compare(key, _end) >= 0;
        }

        var order = key.SequenceCompareTo(_start);
        return order < 0 || (order == 0 && _startExclusive);
    }

    private Layer LayersOn(ReadOnlySpan<byte> key)
    {
        var standing = _current;
        if (_current != Layer.Top && _topLive && _top!.Key.SequenceEqual(key))
        {
            standing |= Layer.Top;
        }

        if (_current != Layer.Flushing && _flushingLive && _flushing!.Key.SequenceEqual(key))
        {
            standing |= Layer.Flushing;
        }

        if (_current != Layer.Disk && _diskLive && _disk!.KeyBeside(key).SequenceEqual(key))
        {
            standing |= Layer.Disk;
        }

        return standing;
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

            _diskLive = _disk!.Move(_direction);
        }
    }

    /// <param name="TopAfter">Later sequence numbers are of the top buffer.</param>
    internal sealed record RangeView(int Table, DeletedRanges Tombstones, ulong TopAfter);
}
