namespace KvNode.Raft.Wal;

// Damage that is found while the log is open. Any thread.
internal sealed partial class WriteAheadLog
{
    // The newest segment in which a reader has found damage.
    private ulong _damagedSegment;

    /// <summary>A damaged segment waits for <see cref="DropDamaged"/>. Cheap.</summary>
    public bool HasDamage => Volatile.Read(ref _damagedSegment) >= Volatile.Read(ref _firstSegment);

    /// <summary>The oldest segment with frames from this id on; null: there is none.</summary>
    public SegmentExtent? FindSegmentFrom(ulong id)
    {
        lock (_gate)
        {
            var closed = _sealed.FirstOrDefault(segment => segment.Id >= id);
            if (closed.Id != 0)
            {
                return new SegmentExtent(closed.Id, closed.NextSequence, IsClosed: true);
            }

            var next = Volatile.Read(ref _writtenSequence) + 1;
            return _named.Segment >= id && next > _activeFirstSequence ? new SegmentExtent(_named.Segment, next, IsClosed: false) : null;
        }
    }

    /// <summary>Marks the log up to the end of this segment for <see cref="DropDamaged"/>.</summary>
    /// <param name="through">The last entry that is marked.</param>
    /// <returns>False: it was marked or retired before.</returns>
    public bool TryMarkDamaged(ulong segment, out ulong through)
    {
        lock (_gate)
        {
            var isNew = segment > _damagedSegment && segment >= _firstSegment;
            Volatile.Write(ref _damagedSegment, Math.Max(_damagedSegment, segment));
            through = _map.LastIndexThrough(segment);
            return isNew;
        }
    }

    /// <summary>Makes sure that a durable frame follows this segment, so that it can be retired. It waits for the append in progress.</summary>
    /// <exception cref="DiskFullException">There is no room. The log is as after an append that found none.</exception>
    public void CloseSegment(ulong segment)
    {
        using var appending = _appendGate.EnterScope();
        MakeRoom(frameBytes: 0);
        if (_activeId == segment || _blank)
        {
            LeaveSegment();
        }

        Sync();
    }

    /// <summary>As <see cref="Retire"/>, for the marked part. Its entries leave the log at once, even if their segment must stay for later ones.</summary>
    public void DropDamaged(ulong index)
    {
        lock (_gate)
        {
            _map.ForgetThrough(Math.Min(index, _map.LastIndexThrough(_damagedSegment)));
            Volatile.Write(ref _beforeFirst, _map.BeforeFirst.Index);
            _ = Retire(index, lastSegment: _damagedSegment);
        }
    }
}
