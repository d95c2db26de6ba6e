namespace KvNode;

/// <summary>Gives each timer a thread of its own, which also runs its callback. For a timer that fires often and for ever.</summary>
/// <remarks>A timer of the system wakes the timers' thread and several threads of the pool, about eight switches in all. It is also late while the pool is busy.</remarks>
public sealed class ThreadTime(string threadName) : TimeProvider
{
    /// <summary>The timer can be started once. Its disposal does not wait for a callback.</summary>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new ThreadTimer(threadName, () => callback(state));
        _ = timer.Change(dueTime, period);
        return timer;
    }

    private sealed class ThreadTimer(string threadName, Action callback) : ITimer
    {
        private readonly NodeScope _scope = NodeScope.Current;
        private readonly object _gate = new();
        private bool _isDisposed;
        private int _isStarted;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            if (dueTime == Timeout.InfiniteTimeSpan || Interlocked.Exchange(ref _isStarted, 1) != 0)
            {
                return false;
            }

            _scope.Run(times => NodeWork.NewThread(threadName, () => Run(times.dueTime, times.period)).Start(), (dueTime, period));
            return true;
        }

        public void Dispose()
        {
            lock (_gate)
            {
                _isDisposed = true;
                Monitor.Pulse(_gate);
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }

        private void Run(TimeSpan dueTime, TimeSpan period)
        {
            for (var pause = dueTime; TrySleep(pause); pause = period)
            {
                callback();
            }
        }

        /// <returns>False: the timer is disposed.</returns>
        private bool TrySleep(TimeSpan pause)
        {
            lock (_gate)
            {
                return !_isDisposed && !Monitor.Wait(_gate, pause) && !_isDisposed;
            }
        }
    }
}
