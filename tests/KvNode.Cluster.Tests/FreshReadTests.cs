using System.Net;
using System.Net.Sockets;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Commands at a follower that hears late of everything: the leader commits with the other one.</summary>
public sealed class FreshReadTests
{
    private const int DelayMilliseconds = 100;

    [Fact]
    public void AFollowerThatIsBehindAnswersByWhatWasAcknowledged()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        using var writer = Harness.Cluster.Connect(leader);
        using var reader = Harness.Cluster.Connect(follower);
        _ = Ask(writer, "RPUSH low 1", "XADD x 1 f v", "ACL SETUSER ann on >old +@all");
        Assert.Equal(":1", Ask(reader, "LLEN low"));
        cluster.Links[leader.Index, follower.Index].DelayMilliseconds = DelayMilliseconds;

        string After(string write, string read) => Ask(writer, write).StartsWith('-') ? $"{write} has failed" : Ask(reader, read);
        string[] answers =
        [
            After("RPUSH high 2", "BLPOP high low 1"),
            After("XADD x 2 f v", "XREAD BLOCK 5 STREAMS x $"),
            After("CONFIG SET maxmemory 9876543210", "CONFIG GET maxmemory"),
            After("ACL SETUSER ann resetpass >new", "AUTH ann old")[..3],
        ];
        Assert.Equal(["[\"high\", \"2\"]", "nil*", "[\"maxmemory\", \"9876543210\"]", "-WR"], answers);

        // The cluster follows a server that never answers.
        using var source = new TcpListener(IPAddress.Loopback, 0);
        source.Start();
        Assert.Equal("+OK", Ask(reader, $"REPLICAOF 127.0.0.1 {((IPEndPoint)source.LocalEndpoint).Port}"));
        Assert.StartsWith("-READONLY", Ask(reader, "SET k 1"), StringComparison.Ordinal);
        Assert.Equal("+OK", After("REPLICAOF NO ONE", "SET k 1"));
    }

    /// <summary>A barrier holds for the commands that came before it, and for no later one of the connection.</summary>
    [Theory]
    [InlineData("1")]
    [InlineData("3")]
    public void PipelinedReadsSeeWhatWasAcknowledgedOrAllFail(string loops)
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--threads", loops, ClusterOptions.LeaderWaitFlag, "3000"] });
        var leader = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(leader);
        using var writer = Harness.Cluster.Connect(leader);
        using RespClient first = Harness.Cluster.Connect(follower), second = Harness.Cluster.Connect(follower), third = Harness.Cluster.Connect(follower);
        cluster.Links[leader.Index, follower.Index].DelayMilliseconds = DelayMilliseconds;
        for (var i = 0; i < 3; i++)
        {
            Assert.Equal("+OK", Ask(writer, $"MSET a {i} b {i}"));
            Array.ForEach([first, second, third], static reader => Send(reader, "GET a", "GET b", "GET a", "GET b"));
            Assert.All([first, second, third], reader => Assert.All(Enumerable.Range(0, 4), _ => Assert.Equal($"\"{i}\"", reader.Read().ToString())));
        }

        // The second time, the loop knows that this client mixes reads and writes.
        for (var i = 1; i <= 2; i++)
        {
            Send(first, "EXISTS n", "INCR n", "GET n");
            Assert.Equal($":{i - 1} :{i} \"{i}\"", $"{first.Read()} {first.Read()} {first.Read()}");
        }

        cluster.Links.Partition([follower.Index], cluster.Others(follower.Index));
        Send(second, "GET a", "PING", "GET b");
        Assert.Matches("^-CLUSTERDOWN.* [+]PONG -CLUSTERDOWN", $"{second.Read()} {second.Read()} {second.Read()}");

        static void Send(RespClient client, params string[] commands)
        {
            Array.ForEach(commands, command => client.Send([.. command.Split(' ').Select(static word => (RespArgument)word)]));
            client.Flush();
        }
    }

    [Fact]
    public void NoReportCountsAnExpiredKey()
    {
        using var cluster = Harness.Cluster.Start(1, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--cluster-mode"] });
        using var client = Harness.Cluster.Connect(cluster.WaitForLeader());
        var slot = client.Text("CLUSTER", "KEYSLOT", "k")[1..];
        string AfterExpiry(string report)
        {
            Assert.Equal("+OK", Ask(client, "SET k 1 PX 1"));

            // A read of the time would move the state's clock.
            Thread.Sleep(20);
            return Ask(client, report);
        }

        Assert.Equal(":0", AfterExpiry("DBSIZE"));
        Assert.Equal(":0", AfterExpiry($"CLUSTER COUNTKEYSINSLOT {slot}"));
        Assert.Equal("+NOKEY", AfterExpiry($"MIGRATE 127.0.0.1 {cluster.Nodes[0].Port} k 0 60000"));
        Assert.DoesNotContain("db0", AfterExpiry("INFO keyspace"), StringComparison.Ordinal);
        Assert.Contains("\"keys.count\", :0", AfterExpiry("MEMORY STATS"), StringComparison.Ordinal);
    }

    [Fact]
    public void InClusterModeReadOnlyCountsOnlyWhereAnotherNodeLeads()
    {
        using var cluster = Harness.Cluster.Start(
            3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--cluster-mode", ClusterOptions.FollowerFlag, "moved", ClusterOptions.LeaderWaitFlag, "2000"] });
        var first = cluster.WaitForLeader();
        var follower = cluster.SomeFollower(first);
        using var proxy = Harness.Cluster.Connect(first);
        Assert.Equal("+OK", Ask(proxy, "READONLY", "SET k old"));

        // A follower that sends readers to the leader answers CONFIG GET itself.
        cluster.Links[first.Index, follower.Index].DelayMilliseconds = DelayMilliseconds;
        Assert.Equal("+OK", Ask(proxy, "CONFIG SET maxmemory 9876543210"));
        Assert.Equal("[\"maxmemory\", \"9876543210\"]", Harness.Cluster.Ask(follower, "CONFIG", "GET", "maxmemory").ToString());
        cluster.Links.HealAll();

        cluster.Links.Partition([first.Index], cluster.Others(first.Index));
        var second = cluster.WaitForLeader(first);
        cluster.WaitUntil(() => Harness.Cluster.Ask(second, "SET", "k", "new").ToString() == "+OK", "the new leader takes no write");
        Assert.Equal("[\"maxmemory\", \"9876543210\"]", Ask(proxy, "CONFIG GET maxmemory"));
        Assert.StartsWith("-CLUSTERDOWN", Ask(proxy, "GET k"), StringComparison.Ordinal);

        cluster.Heal();
        using var reader = Harness.Cluster.Connect(first);
        cluster.WaitUntil(() => first.TryInfo() is { Leader.Length: > 0 }, "the first leader finds no leader");
        cluster.WaitUntil(() => Ask(reader, "READONLY", "GET k") == "\"new\"", "the first leader serves no READONLY reads");
    }

    /// <returns>The last reply.</returns>
    private static string Ask(RespClient client, params string[] commands) =>
        commands.Select(command => client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)])).ToArray()[^1];
}
