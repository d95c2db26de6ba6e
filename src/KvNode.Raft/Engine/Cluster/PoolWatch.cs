namespace KvNode.Raft.Engine;

/// <summary>
/// Finds that the thread pool runs no work of this node. A node in a library shares the pool with an application, which may block all its threads.
/// Raft has its own threads, so such a leader would stay. But eviction, the steps of indexes and feeds, snapshots for members, joins and
/// the archive all run on the pool. Under <c>maxmemory</c>, for example, the writes of healthy members would wait for an eviction that never comes.
/// </summary>
/// <remarks>The watch queues nothing, and so wakes no thread. Each member asks the others a question once a second, and the answers wait in the
/// pool's queue: the watch times these. A timer would not do, because the pool runs timers ahead of its queue. Without questions no other member
/// has a working pool, and none would be a better leader.</remarks>
internal sealed class PoolWatch
{
    /// <summary>Far below the ten seconds for which a write waits for eviction.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    private long _queued;
    private long _begun;

    // The pool has to begin so many items, and has had this time for that.
    private long _goal;
    private TimeSpan _waited;

    /// <summary>Any thread.</summary>
    public void OnQueued() => Interlocked.Increment(ref _queued);

    /// <summary>Any thread.</summary>
    public void OnBegun() => Interlocked.Increment(ref _begun);

    /// <summary>Once in each turn that has ticks. A pause of the whole process so counts as one tick.</summary>
    /// <returns>True: an item has waited too long.</returns>
    public bool Tick(TimeSpan tick)
    {
        if (Volatile.Read(ref _begun) >= _goal)
        {
            _goal = Volatile.Read(ref _queued);
            _waited = TimeSpan.Zero;
            return false;
        }

        _waited += tick;
        return _waited >= Patience;
    }
}
