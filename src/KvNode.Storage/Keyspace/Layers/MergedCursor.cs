using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Walks the live records of one table through all layers. A <see cref="LayerMerge"/> gives each key in order, and this class leaves out the deleted
/// and expired ones, or jumps over them.</summary>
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

    // Most walks end early, so a run verifies only so many records more than the walk has taken from runs before. Ten is the default of COUNT.
    private const int FirstRunRecords = 10;
    private const int RunRecordsMax = 64;

    private readonly bool _hasDoubts = layers.Disk.HasDoubts;
    private LayerMerge _merge = new(top, flushing, disk, range);
    private DeadRun _dead = dead;
    private bool _begun;
    private bool _seeksDeadPrefixes = dead.Jumps;

    // The disk's cursor stands on the last record of the run.
    private LeafRun _run;
    private int _runRecords = FirstRunRecords;

    // Deleted and expired records that it has passed one by one.
    private long _stepsLost;

    // Null unless the walk has begun at an edge of this list's collection, and with a deleted item.
    private ItemListCursor? _deadEdgeList;

    // The range tombstone that deletes the current record.
    private RangeTombstone? _deletedBy;

    /// <summary>Null: there are no range tombstones.</summary>
    public RangeView? Ranges { get; init; }

    /// <summary>The walk ends early, as soon as the next key of the disk is not in one piece.</summary>
    public bool EndsAtLongKey { get; set; }

    /// <summary>A key of the disk is verified.</summary>
    public ReadOnlySpan<byte> Key
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _run.Current.Exists ? _run.Current.Key : ReadKey();
    }

    /// <summary>For statistics. <see cref="Key"/> would read all of a long value to verify its name.</summary>
    public ReadOnlySpan<byte> UnverifiedKey => _run.Current.Exists ? _run.Current.Key : _merge.Key;

    /// <summary>The record is neither deleted nor expired.</summary>
    public bool IsLive => !_dead.IsOpen;

    /// <summary>The record is a tombstone, or a range tombstone deletes it.</summary>
    public bool IsTombstone
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => _deletedBy is not null || (_merge.Current is Layer.Top or Layer.Flushing && _merge.Buffer.IsTombstone);
    }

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
        get => _run.Current.Exists || _merge.Current != Layer.Disk ? Stored : ReadHead();
    }

    private bool IsOfKeys => _merge.Disk is { Table: not Tables.Items };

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
        // A run may follow a live record that only the disk has.
        if (_run.Left == 0 && _merge.IsOnlyOnDisk && !_run.IsLast && IsLive && Ranges is null && !_hasDoubts)
        {
            _merge.Disk!.Fill(ref _run, _merge.Direction, _runRecords, _merge.EndOfDiskRun, _dead.ClockMs);
            _runRecords = Math.Min(_runRecords + _run.Left, RunRecordsMax);
        }

        if (TryStepInRun())
        {
            return true;
        }

        layers.Steps++;
        return _begun ? Merge() : Begin();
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
            if (IsOfKeys)
            {
                layers.Top.NoteLostKeySteps(_stepsLost);
                layers.Flushing?.NoteLostKeySteps(_stepsLost);
            }
        }

        _stepsLost = 0;
        _run = default;
        _dead.Close();
        _merge.Disk?.Dispose();
    }

    /// <summary>The search for a dead stretch takes a lock. So it comes before the first seek only in a collection where that has been of use.</summary>
    private bool Begin()
    {
        var edge = _merge.Edge;
        var list = edge?.Length <= EdgeBytesMax ? _merge.NewestBuffer as ItemListCursor : null;
        scoped ReadOnlySpan<byte> target = default;
        var hasJumped = list is { HasDeadEdge: true } && _dead.TryJumpFrom(edge, out target);
        _merge.Begin(hasJumped ? target : edge, showsUndone: _dead.Jumps);
        _begun = true;
        var isFound = Choose();
        if (list is not null && _dead.IsOpen)
        {
            _dead.BeginAt(edge!, hasJumped);
            _deadEdgeList = list;
        }

        return isFound;
    }

    private bool Merge()
    {
        _run = default;
        if (_dead.IsOpen)
        {
            JumpOverDead();
        }

        _merge.Step();
        return Choose();
    }

    /// <summary>Stands on the nearest key of any layer, and finds out whether its record is live.</summary>
    private bool Choose()
    {
        _merge.ChooseAmongBuffers();
        var isFound = (!_merge.IsDiskOpen || _merge.Disk!.IsPlain || TryKeepLongKey()) && _merge.TryChoose();
        if (!isFound)
        {
            _merge.End();
        }

        if (_merge.IsDiskOpen && (_merge.Current != Layer.Disk || _hasDoubts))
        {
            _merge.Disk!.VerifyAhead();
        }

        if (_dead.IsOpen || Ranges is not null || !IsSurelyLive())
        {
            Classify(isFound);
        }

        return isFound;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ReadKey()
    {
        if (_merge.Current == Layer.Disk)
        {
            _merge.Disk!.VerifyName();
        }

        return _merge.Key;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ReadStored() => _merge.Current == Layer.Disk ? _merge.Disk!.Stored : _merge.Buffer.Value;

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadOnlySpan<byte> ReadHead() => _merge.Disk!.StoredHead;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsSurelyLive()
    {
        if (_merge.Current == Layer.Disk)
        {
            return _dead.ClockMs == 0 || !_merge.Disk!.IsDue(_dead.ClockMs);
        }

        return _dead.ClockMs == 0 && !IsTombstone;
    }

    /// <summary>Finds out whether the record is live, and tells the run of dead ones.</summary>
    private void Classify(bool isFound)
    {
        if (Ranges is not null && isFound && !IsTombstone)
        {
            var written = _merge.Current == Layer.Disk ? 0 : _merge.Buffer.Sequence;
            _deletedBy = Ranges.Tombstones.FindDeleting(Ranges.Table, _merge.Key, written, StoredHead);
        }

        if (isFound && IsTombstone)
        {
            _dead.Add(_merge.Key, expiredAtMs: 0);
        }
        else if (isFound && _dead.ClockMs != 0 && ValueHead.IsDue(StoredHead, _dead.ClockMs))
        {
            _dead.Add(_merge.Key, ValueHead.ExpireAt(StoredHead));
        }
        else if (_dead.IsOpen)
        {
            _dead.Close();
        }
    }

    private void JumpOverDead()
    {
        var key = _merge.Key;
        _stepsLost += 1 + (_merge.IsDiskOpen ? key.Length / Layout.LinkBytes * StepsOfLink : 0);
        var deletedBy = _deletedBy;
        _deletedBy = null;
        if (_dead.TryJump(key, out var target))
        {
            _stepsLost += IsOfKeys ? StepsOfJump : 0;
            _merge.JumpTo(target);
        }
        else if (deletedBy is not null && deletedBy.IsSolidAt(key)
            && (_merge.Current == Layer.Disk || (_merge.Current == Layer.Flushing && deletedBy.Sequence > Ranges!.TopAfter)))
        {
            // The layers below a tombstone have no live key in its range. Its own buffer may have later writes there.
            _merge.Pass(_merge.Current | Layer.Disk, deletedBy.Range);
        }
    }

    /// <summary>The disk's key is not in one piece. The walk drops it unread if it is deleted or out of the range.</summary>
    /// <returns>False: the walk <see cref="EndsAtLongKey"/>.</returns>
    private bool TryKeepLongKey()
    {
        if (EndsAtLongKey)
        {
            return false;
        }

        if (_merge.Disk!.IsPartial && _seeksDeadPrefixes && _merge.Current != Layer.None)
        {
            PassDeadPrefix(_merge.Buffer, _merge.Disk);
        }

        if (_merge.IsDiskOpen && _merge.Disk.IsPartial && _merge.IsDiskPastEnd)
        {
            _merge.EndOnDisk();
        }

        return true;
    }

    /// <summary>Nobody pays for a deleted name, so only one walk reads a long one from the disk. The others pass all that begins like it.</summary>
    private void PassDeadPrefix(BufferCursor buffer, DiskCursor onDisk)
    {
        if (buffer.Key.Length <= 2 * DeadPrefixBytes || !buffer.IsTombstone)
        {
            return;
        }

        var prefix = buffer.Key[..DeadPrefixBytes];
        if (!onDisk.KeyBeside(prefix).StartsWith(prefix) || _merge.IsDiskPastEnd || KeyRange.EndOf(prefix) is not { } end)
        {
            return;
        }

        var names = new KeyRange { Start = prefix, End = end, HasEnd = true };
        if (!_dead.TryCover(prefix, end))
        {
            LearnIfDead(onDisk.Table, names);
            _seeksDeadPrefixes = _dead.TryCover(prefix, end);
        }

        if (_seeksDeadPrefixes)
        {
            _merge.Pass(Layer.Disk, names);
        }
    }

    private void LearnIfDead(int table, in KeyRange names)
    {
        using var walk = table == Tables.Items ? layers.ScanItems(Layout.ReadId(names.Start), names) : layers.ScanKeys(table, names, clockMs: 0);
        walk._seeksDeadPrefixes = false;
        if (!walk.MoveNext())
        {
            walk._dead.LearnRange(names.Start, names.End, walk._stepsLost);
        }
    }

    /// <param name="TopAfter">Later sequence numbers are of the top buffer.</param>
    internal sealed record RangeView(int Table, DeletedRanges Tombstones, ulong TopAfter);
}
