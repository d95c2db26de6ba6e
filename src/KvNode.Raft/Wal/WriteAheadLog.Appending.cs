namespace KvNode.Raft.Wal;

// Frames: the records are checked, written in one piece, and then published to the readers. The appending thread only.
internal sealed partial class WriteAheadLog
{
    // A write that ends within a block makes the kernel read that block first, if it has evicted the segment's zeros.
    private const int BlockBytes = 4096;

    private readonly TruncationTerms _truncations = new();

    /// <summary>
    /// Writes the records as one frame, in order; not synced. Entries must continue the log as it is at that point of the
    /// frame: after a truncation from where it cut, after a snapshot marker from there.
    /// </summary>
    /// <exception cref="DiskFullException">Nothing was written, and nothing of it can ever come back.</exception>
    /// <exception cref="InvariantException">The records cannot follow what is there. Nothing was written.</exception>
    public void Append(ReadOnlySpan<WalRecord> records)
    {
        using var appending = _appendGate.EnterScope();
        ThrowIfFailed();
        var state = Complete(ref records);
        var payloadBytes = FrameEncoder.PayloadBytes(records);
        Invariant.Check(payloadBytes <= WalFormat.FramePayloadBytesMax);
        var layout = FrameLayout.For((int)payloadBytes);
        MakeRoom(layout.Bytes);
        _ = _pool.Pace.Admit(layout.Bytes);

        var front = _blank ? SegmentHeader.Bytes : 0;
        var start = _blank ? 0 : _offset;
        var end = start + front + layout.Bytes;
        var padded = _buffer.Take((int)(PaddedEnd(end, layout.Bytes) - start));
        var buffer = padded[..(front + layout.Bytes)];
        padded[buffer.Length..].Clear();
        if (_blank)
        {
            (_blankHeader with { FileBytes = _capacity }).Encode(buffer);
        }

        var header = new FrameHeader(
            _logId,
            _activeId,
            _nextSequence,
            Volatile.Read(ref _durableSequence),
            Mask: 0,
            _chain,
            (int)payloadBytes,
            records.Length,
            HeadCrc: 0,
            Place: (uint)((start + front) / WalFormat.SectorBytes));
        var chain = FrameEncoder.Encode(header, layout, records, buffer[front..]);
        Write(start, padded, buffer.Length);
        _writtenEnd = Math.Max(_writtenEnd, start + padded.Length);
        _buffer.Trim();

        _blank = false;
        _offset = end;
        _pool.Pace.NoteFill((double)_offset / _capacity);
        _chain = chain;
        _nextSequence++;
        _state = state;
        Remember(records, start + front, header.Sequence);
        Volatile.Write(ref _bytesWritten, _bytesWritten + buffer.Length);
        _truncations.Clear();
    }

    /// <summary>
    /// The end of the zeros that are written with a frame. Small frames may follow the large ones for which a segment was only allocated. The sync of
    /// each new block would then cost a commit of the file system's journal. So one small frame writes the blocks for many later ones.
    /// </summary>
    private long PaddedEnd(long end, long frameBytes)
    {
        if (end > _writtenEnd && frameBytes < Options.LargeFrameBytes / 2)
        {
            end += Options.LargeFrameBytes;
        }

        return Math.Min((end + BlockBytes - 1) / BlockBytes * BlockBytes, _capacity);
    }

    private void Write(long start, ReadOnlySpan<byte> padded, int frameBytes)
    {
        try
        {
            _active!.WritePadded(start, padded, frameBytes);
        }
        catch (IOException e) when (DiskFullException.Explains(e))
        {
            // A part may have reached the file. It can never become a frame, for its last sector is missing, but
            // nothing may be written over it before it is zero again.
            _dirtyEnd = start + frameBytes;
            throw new DiskFullException(e.Message, e);
        }
        catch (Exception e)
        {
            _failure = e;
            throw;
        }
    }

    /// <summary>Checks that the records can follow, and gives truncations the term that they repeat.</summary>
    /// <returns>The log's state after them.</returns>
    private LogState Complete(ref ReadOnlySpan<WalRecord> records)
    {
        var state = _state;
        for (var i = 0; i < records.Length; i++)
        {
            if (records[i].Kind == RecordKind.Truncate)
            {
                records = _truncations.Complete(records, i, this);
            }

            Invariant.Check(records[i].IsKnown);
            state = state.After(records[i], out var refusal) ?? throw new InvariantException(refusal);
        }

        return state;
    }

    /// <summary>The frame is written: publishes what it says.</summary>
    private void Remember(ReadOnlySpan<WalRecord> records, long frameOffset, ulong sequence)
    {
        var keeps = ulong.MaxValue;
        lock (_gate)
        {
            for (var i = 0; i < records.Length; i++)
            {
                ref readonly var record = ref records[i];
                _map.Apply(record, _activeId, frameOffset, i);
                switch (record.Kind)
                {
                    case RecordKind.Entry:
                        _activeIndexMax = Math.Max(_activeIndexMax, record.Id.Index);
                        Volatile.Write(ref _entries, _entries + 1);
                        break;
                    case RecordKind.Truncate:
                        keeps = Math.Min(keeps, record.Id.Index - 1);
                        break;
                    case RecordKind.SnapshotMarker:
                        keeps = 0;
                        _marker = new MarkerPlace(record.Id.Index, _activeId, sequence);
                        Volatile.Write(ref _beforeFirst, record.Id.Index);
                        break;
                    default:
                        break;
                }
            }
        }

        if (keeps == ulong.MaxValue)
        {
            Volatile.Write(ref _writtenSequence, sequence);
            Volatile.Write(ref _writtenIndex, _state.Last.Index);
            return;
        }

        // Not while a sync is about to say that the entries just made void are durable.
        lock (_syncGate)
        {
            Volatile.Write(ref _durableIndex, Math.Min(_durableIndex, keeps));
            Volatile.Write(ref _writtenSequence, sequence);
            Volatile.Write(ref _writtenIndex, _state.Last.Index);
        }
    }
}
