namespace KvNode.Storage;

/// <summary>Lets one thread at a time change the published state. Any thread.</summary>
/// <remarks>The applying thread holds the lock from the beginning of a batch until it is published. The flush thread takes it to seal a buffer, and an install
/// or a compaction to exchange layers. A buffer that was sealed in the middle of a batch would bring half a transaction to the disk. A batch that has failed
/// leaves such a half in the active buffer. So its thread either keeps the lock forever, or marks the failure before it lets go.</remarks>
internal sealed class BatchLock
{
    private readonly Lock _lock = new();

    /// <summary>A batch was abandoned, and the active buffer must never be sealed. Only the holder of the lock may ask.</summary>
    public bool HasBatchFailed { get; private set; }

    public void Enter() => _lock.Enter();

    public Lock.Scope EnterScope() => _lock.EnterScope();

    public bool TryEnter(TimeSpan patience) => _lock.TryEnter(patience);

    public void Exit() => _lock.Exit();

    /// <summary>Marks the batch of this thread as failed, and lets go. Does nothing on a thread without a batch.</summary>
    public void Abandon()
    {
        if (_lock.IsHeldByCurrentThread)
        {
            HasBatchFailed = true;
            _lock.Exit();
        }
    }
}
