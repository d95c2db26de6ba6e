using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Holds each flush of a store between its seal and its commit, so that batches are written meanwhile.</summary>
internal sealed class HeldFlushes : IDisposable
{
    private readonly SemaphoreSlim _isHeld = new(0);
    private readonly SemaphoreSlim _mayCommit = new(0);
    private readonly SemaphoreSlim _hasCommitted = new(0);

    public void Hold(Store store)
    {
        store.Flusher.Failpoint = () =>
        {
            _ = _isHeld.Release();
            _mayCommit.Wait();
        };
        store.Flusher.Flushed = () => _hasCommitted.Release();
    }

    /// <summary>True once for each flush that is held. <see cref="Commit"/> must follow.</summary>
    public bool TryFind(int waitMs = 0) => _isHeld.Wait(waitMs, TestContext.Current.CancellationToken);

    public void Commit()
    {
        _ = _mayCommit.Release();
        _hasCommitted.Wait(TestContext.Current.CancellationToken);
    }

    /// <summary>Before the store is closed.</summary>
    public void LetGo() => _ = _mayCommit.Release(1 << 20);

    public void Dispose()
    {
        _isHeld.Dispose();
        _mayCommit.Dispose();
        _hasCommitted.Dispose();
    }
}
