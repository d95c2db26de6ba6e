using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Following;

/// <summary>Lets the leader log a step for each follower that needs one. Its timer runs only while there are followers. Any thread.</summary>
internal sealed class FollowerAlarm
{
    public const string Step = "FOLLOW.STEP";

    private readonly Lock _lock = new();
    private IFollower[] _followers = [];
    private ITimer? _timer;
    private int _isBusy;

    private TimeSpan Period => _followers.Length == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromMilliseconds(CommandLimits.FollowPollMilliseconds);

    public void Start(IFeatureHost host, TimeProvider time)
    {
        lock (_lock)
        {
            _timer = time.CreateTimer(_ => _ = RunAsync(host), state: null, Period, Period);
        }
    }

    public void Watch(IFollower[] followers)
    {
        lock (_lock)
        {
            var before = Period;
            _followers = followers;
            if (Period != before)
            {
                _ = _timer?.Change(Period, Period);
            }
        }
    }

    public void Stop()
    {
        lock (_lock)
        {
            _timer?.Dispose();
            _timer = null;
        }
    }

    private async Task RunAsync(IFeatureHost host)
    {
        if (Interlocked.Exchange(ref _isBusy, 1) == 1)
        {
            return;
        }

        try
        {
            for (var isTaken = true; isTaken && FindDue(host) is [_, ..] due;)
            {
                var replies = await Task.WhenAll(due.Select(follower => host.ProposeAsync(CommandArgs.Encode(Encoding.ASCII.GetBytes(Step), follower.Name), isLong: true)));
                isTaken = Array.TrueForAll(replies, static reply => reply is [(byte)'+', ..]);
            }
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }

    private IFollower[] FindDue(IFeatureHost host)
    {
        // The store is closed after Stop has returned.
        lock (_lock)
        {
            if (_timer is null || !host.IsLeader)
            {
                return [];
            }

            using var view = host.OpenView();
            var nowMs = host.State.IsClockHeld || SlotTable.In(view) is { IsSuspended: true } ? 0 : Math.Max(view.ClockMs, host.TimeMs);
            return Array.FindAll(_followers, follower => follower.NeedsStep(view, nowMs));
        }
    }
}
