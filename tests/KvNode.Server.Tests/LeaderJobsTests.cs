using KvNode.Commands.Table.Features;
using KvNode.Raft;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class LeaderJobsTests : IDisposable
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private readonly FakeTimeProvider _time = new();
    private readonly FakeNode _node = new();
    private readonly Dictionary<string, string> _wanted = new(StringComparer.Ordinal) { ["a"] = "a1", ["b"] = "b1" };
    private readonly List<string> _events = [];
    private readonly FeatureSwitch _inUse = new() { IsOn = true };
    private readonly LeaderJobs<string, Job> _jobs;
    private int _polls;

    public LeaderJobsTests() => _jobs = new(_node, _time, Period, Wanted, order => new Job(order, _events), _inUse);

    public void Dispose()
    {
        _jobs.Stop();
        _node.Keyspace.Dispose();
    }

    [Fact]
    public void JobsRunOnlyWhileTheNodeLeads()
    {
        SetRole(RaftRole.Follower);
        Assert.Equal("", Poll());
        SetRole(RaftRole.Leader);
        Assert.Equal("start a1, start b1", Poll());
        Assert.Equal("", Poll());
        SetRole(RaftRole.Candidate);
        Assert.Equal("stop a1, stop b1", Poll());
        _jobs.Find("a")!.IsOver = true;
        Assert.Equal("stop a1, dispose a1, stop b1", Poll());
        Assert.Null(_jobs.Find("a"));
    }

    [Fact]
    public void TheJobOfANewOrderStartsWhenTheOldOneIsOver()
    {
        _ = Poll();
        _wanted["a"] = "a2";
        Assert.Equal("stop a1", Poll());
        _jobs.Find("a")!.IsOver = true;
        Assert.Equal("stop a1, dispose a1, start a2", Poll());
        Assert.Equal("", Poll());
    }

    [Fact]
    public void AStoppedJobIsReplacedAlthoughItsOrderComesBack()
    {
        _ = Poll();
        _ = _wanted.Remove("a");
        Assert.Equal("stop a1", Poll());
        _wanted["a"] = "a1";
        _jobs.Find("a")!.IsOver = true;
        Assert.Equal("stop a1, dispose a1, start a1", Poll());
    }

    [Fact]
    public void AJobThatEndsByItselfStaysUntilItsOrderChanges()
    {
        _ = Poll();
        _jobs.Find("a")!.IsOver = true;
        Assert.Equal("", Poll());
    }

    [Fact]
    public void TheEndStopsAllJobsBeforeItWaitsForOne()
    {
        _ = Poll();
        _jobs.Stop();
        _wanted["c"] = "c1";
        Assert.Equal("stop a1, stop b1, wait a1, wait b1", Poll());
    }

    [Fact]
    public void ThePollsRestAfterTheLastJobUntilTheFeatureIsUsedAgain()
    {
        _ = _wanted.Remove("b");
        Assert.Equal("start a1", Poll());
        _wanted.Clear();
        _inUse.IsOn = false;
        Assert.Equal("stop a1", Poll());
        _jobs.Find("a")!.IsOver = true;
        Assert.Equal("stop a1, dispose a1", Poll());

        var polls = _polls;
        _time.Advance(10 * Period);
        Assert.Equal(polls, _polls);

        _wanted["c"] = "c1";
        _inUse.IsOn = true;
        Assert.Equal("start c1", Poll());
    }

    [Fact]
    public void AFeatureThatIsUsedAfterTheEndStartsNothing()
    {
        _inUse.IsOn = false;
        _jobs.Stop();
        _inUse.IsOn = true;
        Assert.Equal("", Poll());
    }

    private Dictionary<string, string> Wanted()
    {
        _polls++;
        return _wanted;
    }

    private void SetRole(RaftRole role) => _node.Status = _node.Status with { Role = role };

    /// <returns>What has happened to jobs since the last call.</returns>
    private string Poll()
    {
        _time.Advance(Period);
        var events = string.Join(", ", _events);
        _events.Clear();
        return events;
    }

    private sealed class Job : ILeaderJob<string>
    {
        private readonly string _order;
        private readonly List<string> _events;

        public Job(string order, List<string> events)
        {
            (_order, _events) = (order, events);
            events.Add($"start {order}");
        }

        public bool IsOver { get; set; }

        public bool IsFor(string order) => order == _order;

        public void Stop() => _events.Add($"stop {_order}");

        public void Wait() => _events.Add($"wait {_order}");

        public void Dispose() => _events.Add($"dispose {_order}");
    }
}
