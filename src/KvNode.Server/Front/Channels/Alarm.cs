using System.Threading.Tasks.Sources;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>The one thing for which a front waits. Its client's input, each of its channels and its timers set it, and the front then looks at all of them.</summary>
/// <remarks>So the front is a single task, and its state needs no lock. It goes on with its client's socket loop. One task waits, and any thread sets.</remarks>
internal sealed class Alarm(SocketLoop loop) : IValueTaskSource
{
    private const int Running = 0;
    private const int IsSet = 1;
    private const int Waiting = 2;

    private ManualResetValueTaskSourceCore<bool> _core;
    private int _state;

    public SocketLoop Loop => loop;

    /// <summary>Completes at once if it was set since the last wait.</summary>
    public ValueTask WaitAsync()
    {
        _core.Reset();
        if (Interlocked.CompareExchange(ref _state, Waiting, Running) == Running)
        {
            return new ValueTask(this, _core.Version);
        }

        _ = Interlocked.Exchange(ref _state, Running);
        return default;
    }

    /// <param name="mayRunHere">The caller holds no lock.</param>
    public void Set(bool mayRunHere)
    {
        var state = Interlocked.CompareExchange(ref _state, IsSet, Running);
        while (state == Waiting && Interlocked.CompareExchange(ref _state, Running, Waiting) != Waiting)
        {
            state = Interlocked.CompareExchange(ref _state, IsSet, Running);
        }

        if (state != Waiting)
        {
            return;
        }

        if (mayRunHere && loop.IsCurrent)
        {
            _core.SetResult(true);
        }
        else
        {
            loop.Post(new LoopWork(static alarm => ((Alarm)alarm!)._core.SetResult(true), this));
        }
    }

    public void SetAfter(TimeSpan delay) => loop.PostAfter(delay, new LoopWork(static alarm => ((Alarm)alarm!).Set(mayRunHere: true), this));

    public void SetAfter(Task task) => task.GetAwaiter().UnsafeOnCompleted(() => Set(mayRunHere: false));

    void IValueTaskSource.GetResult(short token) => _core.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource.OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags & ~ValueTaskSourceOnCompletedFlags.UseSchedulingContext);
}
