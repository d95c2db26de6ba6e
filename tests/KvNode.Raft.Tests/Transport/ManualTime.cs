using System.Collections.Concurrent;

namespace KvNode.Raft.Tests.Transport;

/// <summary>Time that passes only by <see cref="Advance"/>, so a busy machine cannot make a timeout run out.</summary>
internal sealed class ManualTime : TimeProvider
{
    private readonly ConcurrentQueue<ManualTimer> _timers = new();
    private long _ticks;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => Interlocked.Read(ref _ticks);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new ManualTimer(this, () => callback(state));
        _ = timer.Change(dueTime, period);
        _timers.Enqueue(timer);
        return timer;
    }

    /// <summary>Each timer that becomes due fires once, on this thread.</summary>
    public void Advance(TimeSpan time)
    {
        _ = Interlocked.Add(ref _ticks, time.Ticks);
        foreach (var timer in _timers)
        {
            timer.FireIfDue();
        }
    }

    private sealed class ManualTimer(ManualTime time, Action fire) : ITimer
    {
        private readonly Lock _lock = new();
        private long _dueAt;
        private TimeSpan _period;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_lock)
            {
                _dueAt = dueTime == Timeout.InfiniteTimeSpan ? long.MaxValue : time.GetTimestamp() + dueTime.Ticks;
                _period = period;
                return true;
            }
        }

        public void FireIfDue()
        {
            lock (_lock)
            {
                if (time.GetTimestamp() < _dueAt)
                {
                    return;
                }

                _dueAt = _period > TimeSpan.Zero ? time.GetTimestamp() + _period.Ticks : long.MaxValue;
            }

            fire();
        }

        public void Dispose() => _ = Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
