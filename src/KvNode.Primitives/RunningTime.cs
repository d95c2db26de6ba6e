namespace KvNode;

/// <summary>
/// Timers for the wait for an answer. They count in short steps, and a pause of this process counts as one step. Else the timeout would
/// come first after a pause, while the answer is still in the socket.
/// </summary>
/// <remarks>Such a timer may be late by any time, so no lease may end by it. Timestamps and periodic timers are the system's.</remarks>
/// <param name="source">Times the steps.</param>
public sealed class RunningTime(TimeProvider source) : TimeProvider
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(250);

    public static RunningTime Shared { get; } = new(System);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new StepTimer(source, callback, state);
        _ = timer.Change(dueTime, period);
        return timer;
    }

    private sealed class StepTimer : ITimer
    {
        private readonly Lock _lock = new();
        private readonly ITimer _timer;

        // Under the lock: the time that remains after the current step.
        private TimeSpan _left;

        public StepTimer(TimeProvider source, TimerCallback callback, object? state) =>
            _timer = source.CreateTimer(given => OnStep(callback, given), state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_lock)
            {
                _left = dueTime > Step && period <= TimeSpan.Zero ? dueTime - Step : TimeSpan.Zero;
                return _timer.Change(dueTime - _left, period);
            }
        }

        public void Dispose() => _timer.Dispose();

        public ValueTask DisposeAsync() => _timer.DisposeAsync();

        private void OnStep(TimerCallback callback, object? state)
        {
            lock (_lock)
            {
                if (_left > TimeSpan.Zero)
                {
                    _ = Change(_left, Timeout.InfiniteTimeSpan);
                    return;
                }
            }

            callback(state);
        }
    }
}
