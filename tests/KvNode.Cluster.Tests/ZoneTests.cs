using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>The leader's place, availability zones, the shortcuts between distant members, and the readiness of a member on a thin link.</summary>
public sealed class ZoneTests
{
    private static readonly ClusterOptions Calm = new ClusterOptions().WithElectionTimeout(ClusterOptions.LongElectionMs);

    [Fact]
    public void TheBestPriorityLeadsUntilAClientChoosesAnother()
    {
        string[][] flags = [["--replica-priority", "0"], ["--slave-priority", "20"], ["--replica-priority", "10"]];
        using var cluster = Start(3, Calm with { ArgumentsOf = index => flags[index] });
        var (last, second, best) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
        _ = cluster.WaitForLeader(last, second);
        Assert.Contains("\nslave_priority:20\r", Ask(second, "INFO", "replication").Text, StringComparison.Ordinal);
        var replicas = Ask(best, "SENTINEL", "REPLICAS", "mymaster").Items!;
        Assert.Equal(["0", "20"], replicas.Select(static replica => replica.Field("slave-priority")!.Text).Order(StringComparer.Ordinal));

        Assert.Equal(ExitCodes.Success, best.Terminate());
        Assert.Same(second, cluster.WaitForLeader());

        Assert.Equal("+OK", Ask(second, "RAFT", "TRANSFER", last.Advertised).ToString());
        _ = cluster.WaitForLeader(second);
        Stalls.Sleep(TimeSpan.FromSeconds(8));
        Assert.Same(last, cluster.WaitForLeader());
    }

    [Fact]
    public void APriorityOfConfigSetChangesOnlyItsNodeAndMovesTheLead()
    {
        using var cluster = Start(3, Calm);
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        Assert.Equal("OK", Ask(follower, "CONFIG", "SET", "replica-priority", "1").Text);
        Assert.Equal("100", Ask(leader, "CONFIG", "GET", "replica-priority")[1].Text);
        cluster.WaitUntil(() => Ask(follower, "ROLE")[0].Text == "master", "the lead stays");
    }

    [Fact]
    public void AFarLeaderHandsOver()
    {
        using var cluster = Start(3, Calm with { Route = static (from, to) => new Route(from == 0 || to == 0 ? 35 : 0, LossShare: 0) });
        _ = cluster.Nodes[0].Process.LogWith("whose round trip to a majority is");
        Assert.Equal("+OK", Ask(cluster.WaitForLeader(cluster.Nodes[0]), "SET", "key", "value").ToString());
    }

    [Fact]
    public void MembersShowTheirZonesAndWarnOfOneThatHasTheQuorum()
    {
        using var cluster = Start(3, Calm with { ArgumentsOf = static index => ["--availability-zone", index < 2 ? "zürich 1" : ""] });
        var (inZone, without) = (cluster.Nodes[1], cluster.Nodes[2]);
        Assert.Contains("\navailability_zone:zürich 1\r", Ask(inZone, "INFO", "server").Text, StringComparison.Ordinal);
        Assert.Contains("\navailability_zone:\r", Ask(without, "INFO", "server").Text, StringComparison.Ordinal);
        Assert.Equal("zürich 1", Ask(inZone, "HELLO", "3").Field("availability_zone")?.Text);
        Assert.Null(Ask(without, "HELLO", "2").Field("availability_zone"));
        Assert.Equal("zürich 1", Ask(inZone, "CONFIG", "GET", "availability-zone")[1].Text);

        _ = without.Process.LogWith("voters are in the availability zone 'z");
        Assert.Equal("zürich 1", without.TryInfo()!.Fields["raft_critical_zone"]);
        Assert.Equal("OK", Ask(inZone, "CONFIG", "SET", "availability-zone", "b").Text);
        cluster.WaitUntil(() => without.TryInfo()?.Fields["raft_critical_zone"] is "", "the zone stays critical");
    }

    [Fact]
    public void MembersCountTheirShortcutsAndWarnOfADurabilityThatForbidsThem()
    {
        using var cluster = Start(3, Calm with { Route = static (_, _) => new Route(2, LossShare: 0) });
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        cluster.WaitUntil(
            () => Ask(follower, "INCR", "key").Integer > 0 && Ask(follower, "EXISTS", "key").Integer == 1
                && HasCounted(leader, "raft_reads_without_round") && HasCounted(leader, "raft_offers_sent") && HasCounted(follower, "raft_commits_by_offer"),
            "the shortcuts are not counted");
        Assert.False(HasCounted(follower, "raft_offers_sent"));
        Assert.DoesNotContain("--durability", leader.AllLog(), StringComparison.Ordinal);

        follower.RestartWith("--durability", "medium");
        _ = leader.Process.LogWith($"{follower.Advertised} has --durability medium, and this node has high");
        _ = follower.Process.LogWith($"{leader.Advertised} has --durability high, and this node has medium");

        static bool HasCounted(ClusterNode node, string field) => node.TryInfo()!.Fields[field] != "0";
    }

    [Fact]
    public void AMemberThatFallsBehindOnAThinLinkIsNotReady()
    {
        var port = Ports.Free();
        var options = new ClusterOptions
        {
            Arguments = [ClusterOptions.ElectionTimeoutFlag, $"{ClusterOptions.MediumElectionMs}"],
            ArgumentsOf = index => index == 2 ? ["--http", $"127.0.0.1:{port}"] : [],
        };
        using var cluster = Start(3, options);
        cluster.WaitUntil(() => Readiness().Status == 200, "it is not ready");
        cluster.Links[0, 2].BytesPerSecond = 100_000;
        var value = new byte[20_000];
        for (var i = 0; i < 150; i++)
        {
            Random.Shared.NextBytes(value);
            Assert.Equal("+OK", Ask(cluster.Nodes[0], "SET", "filler", value).ToString());
        }

        cluster.WaitUntil(() => Readiness() == (503, "the node lags behind its leader\n"), "it stays ready");
        cluster.Heal();
        cluster.WaitUntil(() => Readiness().Status == 200, "it is not ready again");

        (int Status, string Text) Readiness() => Containers.Probe.Get(new Uri($"http://127.0.0.1:{port}/readyz"), TimeSpan.FromMinutes(1));
    }
}
