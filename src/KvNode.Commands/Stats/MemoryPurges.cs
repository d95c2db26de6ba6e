namespace KvNode.Commands.Stats;

/// <summary>Hands MEMORY PURGE to the thread that watches the memory. One purge serves all requests before it. Any thread.</summary>
internal sealed class MemoryPurges
{
    private int _isRequested;
    private long _count;

    /// <summary>The purges that have ended.</summary>
    public long Count => Volatile.Read(ref _count);

    public void Request() => Volatile.Write(ref _isRequested, 1);

    public bool TryBegin() => Interlocked.Exchange(ref _isRequested, 0) == 1;

    public void End() => Interlocked.Increment(ref _count);
}
