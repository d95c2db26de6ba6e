namespace KvNode.Cluster.Tests.Harness;

/// <summary>The wall clocks of a cluster under the fault injector. Their errors outlast restarts and <see cref="Cluster.Heal"/>.</summary>
internal sealed class ClockFaults(Cluster cluster, Random random)
{
    private const int MonthSeconds = 30 * 86_400;

    // A start with clocks that are ahead rightly ends TTLs. The histories have TTLs of an hour, which must outlast any sum of steps.
    private const int ErrorSecondsMax = 300;

    // The cluster follows a step beyond 10 s, and corrects a smaller difference slowly.
    private const int StepSecondsMin = 30;
    private const int FollowedSecondsMax = 12;

    private readonly List<ClusterNode> _minority = [];
    private int _commonSeconds;

    /// <summary>A minority of the clocks, always the same one, is up to a month off.</summary>
    public void JumpMinority()
    {
        _ = _minority.RemoveAll(node => !cluster.Nodes.Contains(node));
        _minority.AddRange([.. cluster.Nodes.Except(_minority).Take(((cluster.Nodes.Count - 1) / 2) - _minority.Count)]);
        _minority.ForEach(node => Set(node, random.Next(-MonthSeconds, MonthSeconds)));
    }

    /// <summary>Ahead or back, until the next step of all.</summary>
    public void StepOne(ClusterNode node) => Set(node, DrawError());

    /// <summary>All clocks go ahead or back to one time, as after a wrong time server. The minority joins them or stays wrong.</summary>
    public void StepAll()
    {
        _commonSeconds = DrawError();
        foreach (var node in cluster.Nodes.Except(random.Next(2) == 0 ? _minority : []))
        {
            Set(node, _commonSeconds);
        }
    }

    /// <summary>All clocks are right again, and clients see their time. An error of 10 s takes 100 s to correct, so the wait has several steps.</summary>
    public void Correct()
    {
        _commonSeconds = 0;
        foreach (var node in cluster.Nodes)
        {
            Set(node, 0);
        }

        for (var error = FollowedSecondsMax; error >= 0; error -= 3)
        {
            WaitUntilWithin(error + 0.3);
        }
    }

    /// <summary>Waits until clients see the time of the last <see cref="StepAll"/>.</summary>
    public void WaitUntilFollowed() => WaitUntilWithin(FollowedSecondsMax);

    private static void Set(ClusterNode node, int seconds)
    {
        node.Faults.Lasting = $"clock={seconds:+0;-0}";
        node.Faults.Set("");
    }

    private void WaitUntilWithin(double seconds)
    {
        cluster.WaitUntil(IsWithin, $"TIME does not follow the clocks, which are {_commonSeconds} s off");

        bool IsWithin()
        {
            var leader = cluster.WaitForLeader();
            var before = Now();
            var reply = Cluster.Ask(leader, "TIME");
            if (reply.IsError)
            {
                return false;
            }

            var time = reply[0].Integer + (reply[1].Integer / 1e6);
            return before - seconds <= time && time <= Now() + seconds;
        }

        double Now() => (DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() / 1e3) + _commonSeconds;
    }

    private int DrawError()
    {
        int seconds;
        do
        {
            seconds = random.Next(-ErrorSecondsMax, ErrorSecondsMax);
        }
        while (Math.Abs(seconds - _commonSeconds) < StepSecondsMin);
        return seconds;
    }
}
