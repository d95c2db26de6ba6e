using KvNode.Native;

namespace KvNode.Raft.Wal;

// The segment files: the next one is taken when a frame does not fit, the oldest are given up.
internal sealed partial class WriteAheadLog
{
    /// <param name="IndexMax">The highest index of an entry written in it, void or not.</param>
    private readonly record struct Sealed(ulong Id, long Bytes, ulong IndexMax, ulong NextSequence);

    // End of the bytes that a failed write may have left in the active segment; 0 when there are none.
    private long _dirtyEnd;

    /// <summary>Makes sure that a frame of this size can be written, rolling to the next segment if need be.</summary>
    /// <exception cref="DiskFullException">There is no room. Try again later.</exception>
    public void Reserve(long frameBytes)
    {
        using var appending = _appendGate.EnterScope();
        MakeRoom(frameBytes);
    }

    /// <summary>
    /// Gives up whole segments whose entries, void ones too, all have an index up to this one, or stand before a durable
    /// snapshot marker that has. The last segment with a durable frame always stays: it is what tells where the log
    /// stands. The caller may give up only entries that the state machine holds durably.
    /// </summary>
    /// <param name="keptBytes">Of a log that is no larger nothing is given up.</param>
    /// <param name="lastSegment">Later segments stay.</param>
    /// <returns>Segments given up.</returns>
    public int Retire(ulong index, long keptBytes = 0, ulong lastSegment = ulong.MaxValue)
    {
        lock (_gate)
        {
            var durable = Volatile.Read(ref _durableSequence);
            var restarted = _marker.Index <= index && _marker.Sequence <= durable ? _marker.Segment : 0;
            var keep = durable < _activeFirstSequence ? 1 : 0;
            var count = 0;
            while (Bytes > keptBytes && _sealed.Count > keep && _sealed.Peek() is var next && next.Id <= lastSegment
                && (next.IndexMax <= index || next.Id < restarted))
            {
                var oldest = _sealed.Dequeue();
                _firstSegment = oldest.Id + 1;
                _map.Forget(oldest.Id);
                Volatile.Write(ref _beforeFirst, _map.BeforeFirst.Index);
                _ = Interlocked.Add(ref _sealedBytes, -oldest.Bytes);
                _pool.Retire(oldest.Id, oldest.Bytes);
                count++;
            }

            return count;
        }
    }

    /// <inheritdoc cref="SegmentPool.Shrink"/>
    /// <remarks>Any thread.</remarks>
    public void ShrinkUnusedSegments() => _pool.Shrink();

    /// <summary>Goes on in the next segment, so that <see cref="Retire"/> can give up a large active one. The appending thread.</summary>
    /// <exception cref="DiskFullException">There is no room. The log is as after an append that found none.</exception>
    public void LeaveLargeSegment()
    {
        using var appending = _appendGate.EnterScope();
        MakeRoom(frameBytes: 0);
        if (!_blank && _capacity > Options.FirstSegmentBytes)
        {
            LeaveSegment();
        }
    }

    /// <summary>The path of a segment in use that somebody has deleted, moved or replaced; null: there is none. Any thread.</summary>
    public string? FindLostSegment()
    {
        var (first, active) = ReadNames();
        for (var id = active.Segment; id >= first; id--)
        {
            // The log may have retired the segment meanwhile.
            if (Disk.IsLost(WalFormat.SegmentName(id), id == active.Segment ? active.File : null) && id >= ReadNames().First)
            {
                return Path.Combine(Disk.Location, WalFormat.SegmentName(id));
            }
        }

        return null;
    }

    private void MakeRoom(long frameBytes)
    {
        ThrowIfFailed();
        _pool.ThrowIfBroken();
        Heal();
        if (_offset + frameBytes <= _capacity)
        {
            return;
        }

        if (!_blank)
        {
            Roll();
        }

        if (_offset + frameBytes > _capacity)
        {
            Extend(_offset + frameBytes);
        }
    }

    /// <summary>The last segment with a durable frame always stays, so the new one gets a frame that says nothing new.</summary>
    private void LeaveSegment()
    {
        if (!_blank)
        {
            Roll();
        }

        Append([WalRecord.Commit(Commit)]);
        Sync();
    }

    private (ulong First, (ulong Segment, FileId? File) Active) ReadNames()
    {
        lock (_gate)
        {
            return (_firstSegment, _named);
        }
    }

    private void OpenSegments()
    {
        foreach (var spare in Image.Spares)
        {
            _pool.AddSpare(spare);
        }

        foreach (var blank in Image.Blank)
        {
            _pool.AddReady(blank.Id, blank.Bytes);
        }

        for (var i = 0; i < Image.Used.Count - 1; i++)
        {
            var segment = Image.Used[i];
            _sealed.Enqueue(new Sealed(segment.Id, segment.Bytes, segment.IndexMax, Image.Used[i + 1].Header.FirstSequence));
            _sealedBytes += segment.Bytes;
        }

        if (Image.Used.Count == 0)
        {
            Activate(1, before: null);
            return;
        }

        var last = Image.Used[^1];
        _firstSegment = Image.Used[0].Id;
        _activeIndexMax = last.IndexMax;
        _activeId = last.Id;
        _activeFirstSequence = last.Header.FirstSequence;
        _active = Disk.Open(WalFormat.SegmentName(last.Id));
        _named = (last.Id, _active.Id);
        _capacity = last.Bytes & ~(long)(WalFormat.SectorBytes - 1);
        _offset = Image.End;
        FindWrittenEnd();
        _pool.Pace.NoteFill((double)_offset / _capacity);
        _pool.Prepare(_activeId + 1, _capacity - _offset);
    }

    private void Activate(ulong id, Sealed? before)
    {
        var (file, bytes) = _pool.Take(id);

        // After the roll nothing would show that the folder was replaced by a copy, which lacks the last frames.
        if (before is not null && Disk.IsLost(WalFormat.SegmentName(_named.Segment), _named.File))
        {
            file.Dispose();
            _failure = new FileNotFoundException($"the log's segment '{WalFormat.SegmentName(_named.Segment)}' in '{Disk.Location}' is lost");
            throw _failure;
        }

        var fileId = file.Id;
        lock (_syncGate)
        {
            _active?.Dispose();
            _active = file;
        }

        _activeIndexMax = 0;
        lock (_gate)
        {
            _activeFirstSequence = _nextSequence;
            _named = (id, fileId);
            if (before is { } sealedSegment)
            {
                _sealed.Enqueue(sealedSegment);
                _ = Interlocked.Add(ref _sealedBytes, sealedSegment.Bytes);
            }
        }

        _ = Interlocked.Exchange(ref _activeId, id);
        _ = Interlocked.Exchange(ref _capacity, bytes & ~(long)(WalFormat.SectorBytes - 1));
        _offset = SegmentHeader.Bytes;
        FindWrittenEnd();
        _blank = true;
        _blankHeader = new SegmentHeader(_logId, id, _nextSequence, _state, _chain);
        _pool.Prepare(id + 1, _capacity);
    }

    /// <summary>The file system tells, because an earlier process may have made the segment. The last sector is no evidence: each start writes it again.</summary>
    private void FindWrittenEnd() => _writtenEnd = _active!.IsUnwritten(_capacity - (_capacity / 8)) ? _offset : _capacity;

    private void Roll()
    {
        // Even where the durability level asks for no sync: recovery relies on it, and it is once per segment.
        Sync();
        _pool.NoteFrames((long)(_nextSequence - _activeFirstSequence), _offset);
        Activate(_activeId + 1, new Sealed(_activeId, _capacity, _activeIndexMax, _nextSequence));
    }

    /// <summary>Makes the blank active segment larger, for a frame that does not fit.</summary>
    private void Extend(long bytes)
    {
        Invariant.Check(_blank);
        if (bytes - _capacity > Disk.FreeBytes)
        {
            throw DiskFullException.ForSegment(bytes, Disk.FreeBytes);
        }

        // The frame fills all that is added. Zeros there would be written for nothing: a hole reads as zeros.
        WriteZeros(bytes - WalFormat.SectorBytes, bytes);
        _ = Interlocked.Exchange(ref _capacity, bytes);
    }

    /// <summary>
    /// Zeros what a failed write left, durably. Were a new frame written over it at once, a power loss could leave
    /// sectors of both, and that looks like damage.
    /// </summary>
    private void Heal()
    {
        if (_dirtyEnd == 0)
        {
            return;
        }

        var start = _blank ? 0 : _offset;

        // At least one sector: only a write shows whether a copy-on-write file system has room for an overwrite.
        WriteZeros(start, Math.Max(SegmentPool.FindEnd(_active!, start, _dirtyEnd), start + WalFormat.SectorBytes));
        _dirtyEnd = 0;
    }

    private void WriteZeros(long from, long to)
    {
        try
        {
            SegmentPool.WriteZeros(_active!, from, to);
        }
        catch (IOException e) when (DiskFullException.Explains(e))
        {
            throw new DiskFullException(e.Message, e);
        }
        catch (Exception e)
        {
            _failure = e;
            throw;
        }
    }
}
