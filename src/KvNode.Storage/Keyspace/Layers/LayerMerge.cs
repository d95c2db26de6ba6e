using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The layers of a walk, the newest first.</summary>
[Flags]
internal enum Layer : byte
{
    None = 0,
    Top = 1,
    Flushing = 2,
    Disk = 4,
}

/// <summary>Merges the cursors of the layers within a range: it stands on the nearest key of any of them, in the newest layer that has this key.
/// It does not ask whether the record is live.</summary>
/// <remarks>A field of one <see cref="MergedCursor"/>; never copy it. A cursor is null if its layer has nothing to show.</remarks>
internal struct LayerMerge(BufferCursor? top, BufferCursor? flushing, DiskCursor? disk, in KeyRange range)
{
    private readonly byte[] _start = range.Start.ToArray();
    private readonly byte[]? _end = range.HasEnd ? range.End.ToArray() : null;
    private readonly bool _startExclusive = range.StartExclusive;

    // The layers that have a key which is not passed yet, and those of them that stand on the current key.
    private Layer _open;
    private Layer _standing;

    /// <summary>1, or -1 when descending.</summary>
    public int Direction { get; } = range.Descending ? -1 : 1;

    /// <summary>The layer that decides about the current key.</summary>
    public Layer Current { readonly get; private set; }

    /// <summary>The disk's cursor, also after its last key.</summary>
    public readonly DiskCursor? Disk => disk;

    public readonly BufferCursor? NewestBuffer => top ?? flushing;

    public readonly bool IsDiskOpen => _open.HasFlag(Layer.Disk);

    /// <summary>No buffer has the current key.</summary>
    public readonly bool IsOnlyOnDisk => _standing == Layer.Disk;

    /// <summary>The cursor of the <see cref="Current"/> layer, which is a buffer.</summary>
    public readonly BufferCursor Buffer => Current switch
    {
        Layer.Top => top!,
        Layer.Flushing => flushing!,
        _ => throw new InvalidOperationException("the cursor stands on no key"),
    };

    /// <summary>A key of the disk is not verified.</summary>
    public readonly ReadOnlySpan<byte> Key => Current == Layer.Disk ? disk!.Key : Buffer.Key;

    /// <summary>The walk begins with a plain seek of this bound. Null: it begins at the last key, or has to step over its bound.</summary>
    public readonly byte[]? Edge
    {
        get
        {
            if (IsDescending)
            {
                return _end;
            }

            return _startExclusive ? null : _start;
        }
    }

    /// <summary>The nearest of the buffers' keys and of the far bound of the range; empty: there is none.</summary>
    public readonly ReadOnlySpan<byte> EndOfDiskRun
    {
        get
        {
            ReadOnlySpan<byte> bound = FarBound;
            if (_open.HasFlag(Layer.Flushing) && (bound.IsEmpty || Compare(flushing!.Key, bound) < 0))
            {
                bound = flushing!.Key;
            }

            return _open.HasFlag(Layer.Top) && (bound.IsEmpty || Compare(top!.Key, bound) < 0) ? top!.Key : bound;
        }
    }

    public readonly bool IsDiskPastEnd => IsPastEnd(disk!.KeyBeside(FarBound));

    private readonly bool IsDescending => Direction < 0;

    private readonly byte[]? FarBound => IsDescending ? _start : _end;

    /// <summary>Makes the first seek.</summary>
    /// <param name="from">The <see cref="Edge"/>, or a name behind it. It does not count if there is no edge.</param>
    /// <param name="showsUndone">See <see cref="BufferCursor.ShowsUndone"/>.</param>
    public void Begin(ReadOnlySpan<byte> from, bool showsUndone)
    {
        // Nobody pays for a key that the walk does not reach, however long it is.
        disk?.IsLazy = true;
        top?.ShowsUndone = showsUndone;
        flushing?.ShowsUndone = showsUndone;
        if (IsDescending && _end is null)
        {
            _open = LayersWhere(top?.SeekLast() == true, flushing?.SeekLast() == true, disk?.SeekLast() == true);
            return;
        }

        _open = LayersWhere(top is not null, flushing is not null, disk is not null);
        if (Edge is not null)
        {
            JumpTo(from);
            return;
        }

        JumpTo(_start);
        _standing = LayersWhere(
            _open.HasFlag(Layer.Top) && top!.Key.SequenceEqual(_start),
            _open.HasFlag(Layer.Flushing) && flushing!.Key.SequenceEqual(_start),
            IsDiskOpen && disk!.KeyBeside(_start).SequenceEqual(_start));
        Step();
    }

    /// <summary>Moves the layers past the current key. After a jump it does nothing.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Step()
    {
        if (_standing.HasFlag(Layer.Top) && !(IsDescending ? top!.MovePrevious() : top!.MoveNext()))
        {
            _open &= ~Layer.Top;
        }

        if (_standing.HasFlag(Layer.Flushing) && !(IsDescending ? flushing!.MovePrevious() : flushing!.MoveNext()))
        {
            _open &= ~Layer.Flushing;
        }

        if (!_standing.HasFlag(Layer.Disk))
        {
            return;
        }

        // A buffer's record must not hide another key whose name is damaged.
        if (Current != Layer.Disk)
        {
            disk!.VerifyReplacedName();
        }

        if (!(IsDescending ? disk!.MovePrevious() : disk!.MoveNext()))
        {
            _open &= ~Layer.Disk;
        }
    }

    /// <summary>Passes the keys before this one; when descending, this one and those behind it.</summary>
    public void JumpTo(ReadOnlySpan<byte> key)
    {
        Seek(_open, key);
        Leave();
    }

    /// <summary>Lets some layers pass a range in which they stand.</summary>
    public void Pass(Layer moved, in KeyRange names)
    {
        if (IsDescending || names.HasEnd)
        {
            Seek(moved & _open, IsDescending ? names.Start : names.End);
        }
        else
        {
            _open &= ~moved;
        }

        if ((moved & Current) != Layer.None)
        {
            Leave();
        }
    }

    /// <summary>Stands on the nearest key of the buffers, if they have any. <see cref="TryChoose"/> follows.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void ChooseAmongBuffers()
    {
        Current = _open & Layer.Top;
        _standing = Current;
        if (_open.HasFlag(Layer.Flushing))
        {
            Compete(Layer.Flushing, Current == Layer.None ? -1 : Compare(flushing!.Key, top!.Key));
        }
    }

    /// <summary>Lets the disk compete with the buffers. Of a long key there, only so much is read as decides the order.</summary>
    /// <returns>False: no layer has a further key in the range.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryChoose()
    {
        var key = Current == Layer.None ? default : Buffer.Key;
        if (IsDiskOpen)
        {
            Compete(Layer.Disk, Current == Layer.None ? -1 : Compare(disk!.KeyBeside(key), key));
        }

        if (Current == Layer.Disk)
        {
            disk!.Complete();
            key = disk.Key;
        }

        return Current != Layer.None && !IsPastEnd(key);
    }

    /// <summary>The walk wants no more of the disk's keys. Damage may have put the next one out of the range, so it is verified.</summary>
    public void EndOnDisk()
    {
        if (IsDiskOpen)
        {
            disk!.VerifyEnd(Direction);
            _open &= ~Layer.Disk;
        }
    }

    public void End()
    {
        EndOnDisk();
        _open = Layer.None;
        Leave();
    }

    private static Layer LayersWhere(bool inTop, bool inFlushing, bool onDisk) =>
        (inTop ? Layer.Top : Layer.None) | (inFlushing ? Layer.Flushing : Layer.None) | (onDisk ? Layer.Disk : Layer.None);

    private void Leave()
    {
        Current = Layer.None;
        _standing = Layer.None;
    }

    private void Seek(Layer moved, ReadOnlySpan<byte> key) => _open = (_open & ~moved) | LayersWhere(
        moved.HasFlag(Layer.Top) && (IsDescending ? top!.SeekBefore(key) : top!.SeekAtOrAfter(key)),
        moved.HasFlag(Layer.Flushing) && (IsDescending ? flushing!.SeekBefore(key) : flushing!.SeekAtOrAfter(key)),
        moved.HasFlag(Layer.Disk) && (IsDescending ? disk!.SeekBefore(key) : disk!.SeekAtOrAfter(key)));

    /// <summary>Lets a layer compete with the newer ones. Of equal keys the newer one decides, unless all its writes were undone.</summary>
    /// <param name="order">Of its key against theirs, in the walk's direction.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Compete(Layer layer, int order)
    {
        if (order > 0)
        {
            return;
        }

        _standing = order < 0 ? layer : _standing | layer;
        if (order < 0 || Buffer.IsUndone)
        {
            Current = layer;
        }
    }

    /// <summary>Negative if the walk meets the left key first.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => NameOrder.Compare(left, right) * Direction;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly bool IsPastEnd(ReadOnlySpan<byte> key)
    {
        if (!IsDescending)
        {
            return _end is not null && NameOrder.Compare(key, _end) >= 0;
        }

        var order = NameOrder.Compare(key, _start);
        return order < 0 || (order == 0 && _startExclusive);
    }
}
