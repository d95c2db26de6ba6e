using KvNode.Raft;
using KvNode.Shards.Leaders;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class LeaderSpreadTests
{
    /// <summary>A round takes three seconds, and a new leader sits out one. So six rounds are the 20 seconds that the pages promise.</summary>
    [Fact]
    public void AnyLayoutBecomesAsEvenAsItCanWithinSixRounds() => Seeds.Run(nameof(AnyLayoutBecomesAsEvenAsItCanWithinSixRounds), static random =>
    {
        for (var layout = 0; layout < 1000; layout++)
        {
            var shards = Draw(random, random.Next(1, 7), random.Next(1, 6));
            var best = LeastCost(shards, []);
            List<LeaderMove> last = [];
            for (var round = 0; round < 6; round++)
            {
                last = LeaderSpread.Plan([.. shards.Select(shard => last.Exists(move => move.Shard == shard.Shard) ? shard with { Successors = [] } : shard)]);
                last.ForEach(move => Apply(shards, move));
            }

            Assert.Equal(best, Cost(shards.Select(static shard => shard.Leader)));
            Assert.Empty(LeaderSpread.Plan(shards));
        }
    });

    [Fact]
    public void NoPlacementComesBackWhenTransfersFailAtRandom() => Seeds.Run(nameof(NoPlacementComesBackWhenTransfersFailAtRandom), static random =>
    {
        for (var layout = 0; layout < 200; layout++)
        {
            var shards = Draw(random, random.Next(1, 40), random.Next(2, 15));
            HashSet<string> seen = [];
            while (LeaderSpread.Plan(shards) is { Count: > 0 } plan)
            {
                Assert.Distinct(plan.Select(static move => move.Shard));
                foreach (var move in plan.OrderBy(_ => random.Next()).Take(random.Next(1, plan.Count + 1)))
                {
                    var before = Cost(shards.Select(static shard => shard.Leader));
                    Apply(shards, move);
                    Assert.InRange(Cost(shards.Select(static shard => shard.Leader)), 0, plan.Count == 1 ? before : before - 1);
                    Assert.True(seen.Add(string.Join(' ', shards.Select(static shard => shard.Leader))));
                }
            }
        }
    });

    [Fact]
    public void OnePlanSpreadsManyShardsAndOneHostNeedsNone()
    {
        var shards = Enumerable.Range(0, 300).Select(static shard => new Placement((ulong)shard, "a", ["b", "c"])).ToArray();
        Assert.Equal([100, 100], LeaderSpread.Plan(shards).CountBy(static move => move.To).Select(static pair => pair.Value));
        Assert.Empty(LeaderSpread.Plan([.. shards.Select(static shard => shard with { Successors = ["a", "a"] })]));
        Assert.Equal(("[::1]", "db1"), (LeaderSpread.HostOf("[::1]:4920"), LeaderSpread.HostOf("DB1:4921")));
    }

    [Fact]
    public void ASuccessorVotesAnswersAndHasKeptUpUnderThisLeader()
    {
        var successors = new Successors();
        RaftMember[] members =
        [
            Follower(2), Follower(3) with { Voter = false }, Follower(4) with { Role = null }, Follower(5) with { Match = 9 }, Follower(1) with { Role = RaftRole.Leader },
            Follower(6) with { ShouldNotLead = true },
        ];
        var status = Leading(term: 1, members);
        Assert.Equal(["", "", "", "2", "2"], Enumerable.Range(0, 5).Select(second => Observe(successors, status, second * 1000)));
        Assert.Equal(["", "", "", "2"], Enumerable.Range(5, 4).Select(second => Observe(successors, status with { Term = 2 }, second * 1000)));
        Assert.Equal("", Observe(successors, status with { Term = 2, Role = RaftRole.Follower }, 9000));
    }

    [Fact]
    public void AChosenLeaderStaysForTenMinutesOrItsTerm()
    {
        var (successors, status) = (new Successors(), Leading(term: 1, Follower(2)));
        successors.NoteChosen(term: 1, nowMs: 0);
        Assert.Equal(["", "", "2"], ((long[])[0, 599_000, 600_000]).Select(now => Observe(successors, status, now)));
        successors.NoteChosen(term: 1, nowMs: 600_000);
        Assert.Equal(["", "2"], ((long[])[601_000, 604_000]).Select(now => Observe(successors, status with { Term = 2 }, now)));
    }

    /// <summary>Raft takes the lead from a member with a slow disk.</summary>
    [Fact]
    public void AMemberThatReturnsTheLeadIsTriedLessAndLessOften()
    {
        var (successors, status) = (new Successors(), Leading(term: 1, Follower(2)));
        List<int> tries = [];
        foreach (var second in Enumerable.Range(0, 6000).Concat(Enumerable.Range(20_000, 20)).Where(second => Observe(successors, status, second * 1000L) != ""))
        {
            tries.Add(second);
            successors.NoteTransfer(member: 2, second * 1000L);
        }

        Assert.Equal([3, 18, 78, 318, 1278, 4878, 20_000, 20_015], tries);
    }

    private static string Observe(Successors successors, NodeStatus status, long nowMs)
    {
        successors.Observe(status, nowMs);
        return string.Join(' ', successors.At(status, nowMs).Select(static member => member.Id));
    }

    private static RaftMember Follower(ulong id) => new(id, $"host{id}:1", Voter: true, RaftRole.Follower, Match: 10);

    private static NodeStatus Leading(ulong term, params RaftMember[] members) => new()
    {
        NodeId = 1,
        Role = RaftRole.Leader,
        Term = term,
        LeaderAddress = "host1:1",
        CommitIndex = 10,
        AppliedIndex = 10,
        DurableIndex = 10,
        LastLog = default,
        FirstLogIndex = 1,
        LastSnapshot = default,
        Members = members,
        LogBytes = 0,
        WriteRefusal = null,
    };

    /// <summary>Most leaders begin on the first hosts. A shard of one member cannot move.</summary>
    private static Placement[] Draw(Random random, int shards, int hosts) =>
    [
        .. Enumerable.Range(0, shards).Select(shard =>
        {
            var members = Enumerable.Range(0, random.Next(1, 4)).Select(_ => $"{random.Next(hosts):D2}").Order(StringComparer.Ordinal).ToArray();
            return new Placement((ulong)shard, members[0], members[1..]);
        }),
    ];

    private static void Apply(Placement[] shards, LeaderMove move)
    {
        var shard = shards[move.Shard];
        Assert.Equal(shard.Leader, move.From);
        Assert.Contains(move.To, shard.Successors);
        shards[move.Shard] = shard with { Leader = move.To, Successors = [move.From, .. shard.Successors.Where(host => host != move.To)] };
    }

    private static int Cost(IEnumerable<string> leaders) => leaders.CountBy(static host => host).Sum(static pair => pair.Value * pair.Value);

    private static int LeastCost(Placement[] shards, string[] leaders) => leaders.Length == shards.Length ? Cost(leaders)
        : shards[leaders.Length].Successors.Append(shards[leaders.Length].Leader).Min(host => LeastCost(shards, [.. leaders, host]));
}
