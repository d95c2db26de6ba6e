using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Health;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Node 1 probes the members 2 and 3 once a second.</summary>
public sealed class LossWatchTests
{
    private static readonly ClusterEvent Loss = new(ClusterEventKind.Loss, 2000, Member: 3, "host:3");

    private readonly ClusterEvents _events = new();
    private readonly LossWatch _watch;
    private bool _answers;
    private long _nowMs;

    public LossWatchTests() => _watch = new LossWatch(_events, member => member != 3 || _answers);

    [Fact]
    public void ALeaderRecordsOneEventForALossAndEndsIt()
    {
        Poll(leader: 1, "+-----");
        Assert.Equal([Loss], _events.NewestFirst);
        Poll(leader: 1, "++");
        Assert.Equal([Loss with { IsDone = true, SilentMs = 5000 }], _events.NewestFirst);
        Poll(leader: 1, "---");
        Assert.Equal([false, true], _events.NewestFirst.Select(static each => each.IsDone));
    }

    [Theory]
    [InlineData(1, "+--+--+")]
    [InlineData(2, "+------")]
    [InlineData(0, "-------")]
    public void AShortSilenceAFollowerAndTheStartOfAClusterMakeNoEvent(int leader, string answers)
    {
        Poll(leader, answers);
        Assert.Empty(_events.NewestFirst);
    }

    [Fact]
    public void ANewLeaderRecordsTheLossOfTheOldOneFromItsBeginning()
    {
        Poll(leader: 3, "+--");
        Poll(leader: 0, "--");
        Poll(leader: 1, "-");
        Assert.Equal([Loss], _events.NewestFirst);
    }

    [Fact]
    public void ANewLeaderEndsTheEventOfAnEarlierOne()
    {
        _events.Add(Loss with { UnixMs = 500 });
        Poll(leader: 1, "----+");
        Assert.Equal([Loss with { UnixMs = 500, IsDone = true, SilentMs = 4500 }], _events.NewestFirst);
    }

    [Fact]
    public void ANodeWithoutALeaderNamesItselfAsTheObserver()
    {
        Poll(leader: 0, "+---");
        Poll(leader: 2, "+");
        Assert.Equal([Loss with { Observer = 1, IsDone = true, SilentMs = 3000 }], ClusterEvent.Decode(ClusterEvent.Encode(_events.NewestFirst)));
    }

    /// <summary>Otherwise the members would exchange their lists for ever.</summary>
    [Fact]
    public void TheEarlierOfTwoEndsStaysInAnyOrder()
    {
        ClusterEvent[] reports = [Loss, Loss with { IsDone = true, SilentMs = 9 }, Loss with { IsDone = true, SilentMs = 7 }];
        foreach (var order in new[] { reports, [.. reports.Reverse()] })
        {
            var events = new ClusterEvents();
            Array.ForEach(order, report => events.Add(report));
            Assert.Equal([reports[2]], events.NewestFirst);
        }
    }

    /// <param name="answers">For each second, whether member 3 answers.</param>
    private void Poll(int leader, string answers)
    {
        var status = new NodeStatus
        {
            NodeId = 1,
            Role = leader == 1 ? RaftRole.Leader : RaftRole.Follower,
            Term = 1,
            LeaderId = (ulong)leader,
            LeaderAddress = null,
            CommitIndex = 0,
            AppliedIndex = 0,
            DurableIndex = 0,
            LastLog = default,
            FirstLogIndex = 1,
            LastSnapshot = default,
            LogBytes = 0,
            WriteRefusal = null,
            Members = [.. Enumerable.Range(1, 3).Select(static id => new RaftMember((ulong)id, $"host:{id}", Voter: true, RaftRole.Follower))],
        };
        foreach (var answer in answers)
        {
            _answers = answer == '+';
            _nowMs += 1000;
            _watch.Poll(status, _nowMs);
        }
    }
}
