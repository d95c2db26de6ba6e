using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Projections;

/// <summary>Lets the leader log a step for each projection that needs one. Its timer runs only while there are projections. Any thread.</summary>
internal sealed class ProjectionAlarm
{
    public const string Step = "FOLLOW.STEP";

    private readonly Lock _lock = new();
    private IProjection[] _projections = [];
    private ITimer? _timer;
    private int _isBusy;

    private TimeSpan Period => _projections.Length == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromMilliseconds(CommandLimits.FollowPollMilliseconds);

    public void Start(IFeatureHost host, TimeProvider time)
    {
        lock (_lock)
        {
            _timer = time.CreateTimer(NodeWork.Guard(_ => _ = RunAsync(host)), state: null, Period, Period);
        }
    }

    public void Watch(IProjection[] projections)
    {
        lock (_lock)
        {
            var before = Period;
            _projections = projections;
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
                var replies = await Task.WhenAll(due.Select(projection => host.ProposeAsync(CommandArgs.Encode(Encoding.ASCII.GetBytes(Step), projection.Name), isLong: true)));
                isTaken = Array.TrueForAll(replies, static reply => reply is [(byte)'+', ..]);
                if (Array.Exists(replies, static reply => DamageReply.Is(reply)))
                {
                    await Task.Delay(CommandLimits.DamagedStepPauseMilliseconds);
                }
            }
        }
        finally
        {
            Volatile.Write(ref _isBusy, 0);
        }
    }

    private IProjection[] FindDue(IFeatureHost host)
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
            return Array.FindAll(_projections, projection => projection.NeedsStep(view, nowMs));
        }
    }
}
