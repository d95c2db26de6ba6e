using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Health;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A member of shard 1 sees shard 2 come, get the slots 0 to 9, fail, return and go.</summary>
public sealed class ShardWatchTests
{
    private static readonly KnownShard Other = new(Id: 2, Epoch: 1, Leader: 7, [new ShardMember(7, "host:7", IsReachable: true)], IsFailed: false);

    [Theory]
    [InlineData(true, "Join 0, Move 10, Fail 0, Ok 0, Removal 0")]
    [InlineData(false, "")]
    public void OnlyTheLeaderRecordsEachChangeOnce(bool isLeader, string expected)
    {
        var slots = SlotSet.Where(static slot => slot < 10);
        var all = SlotTable.AllServed;
        var (handing, moved) = (all.With(slots, SlotState.Sealed, owner: 2), all.With(slots, SlotState.Foreign, owner: 2));
        (KnownShard[] Others, SlotTable Table)[] polls =
        [
            ([], all), ([Other], all), ([Other], handing), ([Other], all), ([Other], handing), ([Other], moved), ([Other], moved),
            ([Other with { IsFailed = true }], moved), ([Other], moved), ([], moved),
        ];
        var events = new ClusterEvents();
        var watch = new ShardWatch(events);
        foreach (var (nowMs, poll) in polls.Index())
        {
            watch.Poll(StatusOf(isLeader), new Shards(poll.Others), poll.Table, nowMs);
        }

        var sent = ClusterEvent.Decode(ClusterEvent.Encode(events.NewestFirst.Reverse()));
        Assert.Equal(expected, string.Join(", ", sent.Select(static each => $"{each.Change} {each.Slots}")));
        Assert.All(sent, static each => Assert.Equal((2UL, "host:7"), (each.Member, each.Address)));
    }

    private static NodeStatus StatusOf(bool isLeader) => new()
    {
        NodeId = 1,
        Role = isLeader ? RaftRole.Leader : RaftRole.Follower,
        Term = 1,
        LeaderId = isLeader ? 1UL : 3UL,
        LeaderAddress = null,
        CommitIndex = 0,
        AppliedIndex = 0,
        DurableIndex = 0,
        LastLog = default,
        FirstLogIndex = 1,
        LastSnapshot = default,
        LogBytes = 0,
        WriteRefusal = null,
        Members = [],
    };

    private sealed class Shards(KnownShard[] others) : IOtherShards
    {
        public ulong? OwnShard => others.Length == 0 ? null : 1;

        public SlotSet? LeavingSlots => null;

        public IEnumerable<KnownShard> OtherShards(SlotTable? table) => others;

        public Task AnnounceLeaderAsync(CancellationToken gone) => Task.CompletedTask;
    }
}
