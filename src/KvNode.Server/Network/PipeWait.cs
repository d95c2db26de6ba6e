using System.Threading.Tasks.Sources;

namespace KvNode.Server.Network;

/// <summary>The pending read or flush of a pipe. One at a time; it allocates nothing unless it has a token.</summary>
/// <remarks>The pipe calls <see cref="Begin"/> and <see cref="TryTake"/> under its lock. It ends a wait that it has taken outside of the lock.</remarks>
internal sealed class PipeWait<T> : IValueTaskSource<T>
{
    private ManualResetValueTaskSourceCore<T> _core;
    private CancellationTokenRegistration _cancellation;
    private int _isWaiting;

    public ValueTask<T> Begin(CancellationToken cancellation)
    {
        if (_isWaiting != 0)
        {
            throw new InvalidOperationException("an earlier call still waits for the socket");
        }

        _core.Reset();
        Volatile.Write(ref _isWaiting, 1);
        if (cancellation.CanBeCanceled)
        {
            _cancellation = cancellation.UnsafeRegister(static (wait, token) => ((PipeWait<T>)wait!).Cancel(token), this);
        }

        return new ValueTask<T>(this, _core.Version);
    }

    /// <returns>True: somebody waits, and the caller must end the wait.</returns>
    public bool TryTake() => Volatile.Read(ref _isWaiting) != 0 && Interlocked.Exchange(ref _isWaiting, 0) != 0;

    /// <param name="isInline">The waiting code goes on within this call. False: on the pool, because the caller may hold a lock.</param>
    public void End(T result, bool isInline)
    {
        _core.RunContinuationsAsynchronously = !isInline;
        _core.SetResult(result);
    }

    public void Fail(Exception failure)
    {
        _core.RunContinuationsAsynchronously = true;
        _core.SetException(failure);
    }

    T IValueTaskSource<T>.GetResult(short token)
    {
        // It waits for a callback that runs, which could else cancel the next wait.
        _cancellation.Dispose();
        _cancellation = default;
        return _core.GetResult(token);
    }

    ValueTaskSourceStatus IValueTaskSource<T>.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource<T>.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags & ~ValueTaskSourceOnCompletedFlags.UseSchedulingContext);

    private void Cancel(CancellationToken token)
    {
        if (TryTake())
        {
            Fail(new OperationCanceledException(token));
        }
    }
}
