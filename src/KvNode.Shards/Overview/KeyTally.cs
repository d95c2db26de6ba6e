namespace KvNode.Shards.Overview;

/// <summary>Counts a node's keys for callers that cannot wait. The first count after a bulk load looks up each new key, which takes seconds. Any thread.</summary>
internal sealed class KeyTally(Func<long> count)
{
    private readonly Lock _lock = new();
    private Task<long> _counting = Task.FromResult(-1L);
    private long _last = -1;
    private bool _isStopped;

    /// <returns>The last count, if a new one takes longer than this; -1 if there is none.</returns>
    public async Task<long> CountAsync(TimeSpan patience)
    {
        Task counting;
        lock (_lock)
        {
            counting = _counting = _counting.IsCompleted && !_isStopped
                ? Task.Factory.StartNew(Count, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default) : _counting;
        }

        await counting.WaitAsync(patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return Volatile.Read(ref _last);
    }

    /// <summary>Returns when no count uses the store.</summary>
    public void Stop()
    {
        lock (_lock)
        {
            _isStopped = true;
        }

        _ = Task.WaitAny(_counting);
    }

    private long Count()
    {
        Volatile.Write(ref _last, count());
        return _last;
    }
}
