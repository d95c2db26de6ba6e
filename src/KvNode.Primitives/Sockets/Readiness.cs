using System.Threading.Tasks.Sources;

namespace KvNode.Sockets;

/// <summary>An event that resets itself, for one waiter at a time, who goes on within <see cref="Set"/>. Allocates nothing.</summary>
public sealed class Readiness : IValueTaskSource
{
    private const int Unset = 0;
    private const int IsSet = 1;
    private const int Awaited = 2;

    private ManualResetValueTaskSourceCore<bool> _wait;
    private int _state;

    /// <summary>Ends the wait, or the next one before it begins.</summary>
    public void Set()
    {
        // A wait that ends takes the event with it.
        while (Interlocked.CompareExchange(ref _state, IsSet, Unset) == Awaited)
        {
            if (Interlocked.CompareExchange(ref _state, Unset, Awaited) == Awaited)
            {
                _wait.SetResult(true);
                return;
            }
        }
    }

    public ValueTask WaitAsync(CancellationToken cancellation) =>
        cancellation.CanBeCanceled ? WaitUnlessCancelledAsync(cancellation) : WaitForSetAsync();

    private async ValueTask WaitUnlessCancelledAsync(CancellationToken cancellation)
    {
        await using var waking = cancellation.UnsafeRegister(static readiness => ((Readiness)readiness!).Set(), this);
        await WaitForSetAsync();
        cancellation.ThrowIfCancellationRequested();
    }

    private ValueTask WaitForSetAsync()
    {
        if (TryTake())
        {
            return default;
        }

        _wait.Reset();
        var wait = new ValueTask(this, _wait.Version);
        if (Interlocked.CompareExchange(ref _state, Awaited, Unset) == Unset)
        {
            return wait;
        }

        Invariant.Check(TryTake());
        return default;
    }

    void IValueTaskSource.GetResult(short token) => _ = _wait.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _wait.GetStatus(token);

    void IValueTaskSource.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _wait.OnCompleted(continuation, state, token, flags);

    private bool TryTake() => Interlocked.CompareExchange(ref _state, Unset, IsSet) == IsSet;
}
