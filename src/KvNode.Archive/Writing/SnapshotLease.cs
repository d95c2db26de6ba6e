using KvNode.Raft;
using KvNode.Raft.Snapshots;

namespace KvNode.Archive.Writing;

/// <summary>
/// The bytes of a snapshot for a consumer that may be slow or hang. The store keeps each page that writes replace while a snapshot is open. So
/// the lease closes it when the consumer idles, or when half of the disk's free space is gone. The next read then fails.
/// </summary>
/// <remarks>One thread reads, and it may block. Any thread may revoke.</remarks>
internal sealed class SnapshotLease : InputStream
{
    private static readonly TimeSpan WatchInterval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _gate = new();
    private readonly ISnapshotReader _snapshot;
    private readonly DiskRoom _room;
    private readonly TimeProvider _time;
    private readonly long _freeBytesMin;
    private readonly ITimer _watch;
    private long _readAt;
    private bool _isOpen = true;
    private volatile string? _revoked;

    /// <param name="open">Opens the snapshot, which the lease owns.</param>
    /// <param name="room">Of the store's disk.</param>
    public SnapshotLease(Func<ISnapshotReader> open, DiskRoom room, TimeProvider time)
    {
        (_room, _time, _freeBytesMin, _readAt) = (room, time, room.FreeBytes / 2, time.GetTimestamp());
        _snapshot = open();
        (Meta, EstimatedBytes) = (_snapshot.Meta, _snapshot.EstimatedBytes);
        _watch = time.CreateTimer(NodeWork.Guard(_ => Watch()), state: null, WatchInterval, WatchInterval);
    }

    /// <summary>It has the number of keys once all bytes are read.</summary>
    public SnapshotMeta Meta { get; private set; }

    /// <summary>The disk that the state takes. The snapshot is compressed, and mostly smaller.</summary>
    public long EstimatedBytes { get; }

    /// <exception cref="IOException">The lease was revoked.</exception>
    public override int Read(Span<byte> buffer)
    {
        lock (_gate)
        {
            if (_revoked is { } reason)
            {
                throw new IOException(reason);
            }

            var count = _isOpen ? _snapshot.Read(buffer) : 0;
            Volatile.Write(ref _readAt, _time.GetTimestamp());
            if (count == 0 && !buffer.IsEmpty && _isOpen)
            {
                Meta = _snapshot.Meta;
                CloseSnapshot();
            }

            return count;
        }
    }

    /// <summary>Closes the snapshot. It waits for a read of the store that is under way, but not for the consumer.</summary>
    public void Revoke(string reason)
    {
        _revoked ??= reason;
        lock (_gate)
        {
            CloseSnapshot();
        }
    }

    protected override void Dispose(bool disposing)
    {
        Revoke("the snapshot is closed");
        base.Dispose(disposing);
    }

    private void CloseSnapshot()
    {
        if (_isOpen)
        {
            _isOpen = false;
            _watch.Dispose();
            _snapshot.Dispose();
        }
    }

    private void Watch()
    {
        try
        {
            if (_time.GetElapsedTime(Volatile.Read(ref _readAt)) > ArchiveLimits.SnapshotIdleMax)
            {
                Revoke($"the receiver took nothing for {ArchiveLimits.SnapshotIdleMax.TotalSeconds} s");
            }
            else if (_room.FreeBytes < _freeBytesMin)
            {
                Revoke("half of the free space on the store's disk was used up meanwhile");
            }
        }
        catch (IOException e)
        {
            Revoke(e.Message);
        }
    }
}
