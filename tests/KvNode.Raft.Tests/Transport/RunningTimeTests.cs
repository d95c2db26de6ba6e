using Xunit;

namespace KvNode.Raft.Tests;

public sealed class RunningTimeTests
{
    /// <summary>The timer reads no clock, so a step that comes late by a pause is still one step.</summary>
    [Fact]
    public void ATimeoutComesAfterAllItsStepsAndBeginsAgainWhenItIsChanged()
    {
        using var source = new OneTimer();
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(5), new RunningTime(source));
        Assert.Equal(250, source.Fire());
        timeout.CancelAfter(600);
        Assert.Equal((250, 250, false), (source.Fire(), source.Fire(), timeout.IsCancellationRequested));
        Assert.Equal((100, true), (source.Fire(), timeout.IsCancellationRequested));
    }

    [Fact]
    public void APeriodicTimerHasNoSteps()
    {
        using var source = new OneTimer();
        var calls = 0;
        using var timer = new RunningTime(source).CreateTimer(_ => calls++, state: null, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
        Assert.Equal((1000, 1), (source.Fire(), calls));
    }

    /// <summary>A step may be under way on another thread, where an exception would stop the process.</summary>
    [Fact]
    public void ADisposedTimerTakesNoFurtherStep()
    {
        var timer = RunningTime.Shared.CreateTimer(static _ => { }, state: null, TimeSpan.FromHours(1), Timeout.InfiniteTimeSpan);
        timer.Dispose();
        Assert.False(timer.Change(TimeSpan.FromHours(1), Timeout.InfiniteTimeSpan));
    }

    private sealed class OneTimer : TimeProvider, ITimer
    {
        private Action? _fire;
        private TimeSpan _due;

        /// <returns>The milliseconds to which it was set.</returns>
        public int Fire()
        {
            var due = (int)_due.TotalMilliseconds;
            _fire?.Invoke();
            return due;
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            (_fire, _due) = (() => callback(state), dueTime);
            return this;
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _due = dueTime;
            return true;
        }

        public void Dispose() => _fire = null;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
