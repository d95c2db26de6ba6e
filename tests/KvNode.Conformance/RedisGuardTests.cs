using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The lines of a redis.conf that guard data or access.</summary>
public sealed class RedisGuardTests : IDisposable
{
    private const string NoReplicas = "-NOREPLICAS Not enough good replicas to write.";
    private const string MasterDown = "-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.";
    private const string WrongLine = "ts-compaction-policy avg:1h:30days";

    private readonly TempDirectory _directory = new("guards");
    private readonly RedisServers _servers = new();

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ASingleNodeWritesOnlyWhileItHasARedisReplica()
    {
        var redis = _servers.Start(Oracle.Redis8, "--min-replicas-to-write", "1");
        using var node = Start("1", "min-replicas-to-write 1");
        using var theirs = redis.Connect(Patience);
        using var ours = node.Connect(Patience);
        string[] lines = ["SET k 1", "GET k", "PUBLISH c m", "FLUSHALL", "MULTI", "DEL k", "EXEC", "EVAL_RO return(1) 0", "CONFIG GET min-slaves-to-write"];
        Assert.All(lines, line => Assert.Equal(Ask(theirs, line), Ask(ours, line)));
        Assert.Equal(NoReplicas, Ask(ours, "EVAL return(redis.call('SET','k',1)) 0"));

        _ = Do(redis, $"REPLICAOF 127.0.0.1 {node.Port}");
        Await(ours, "SET k 1", "+OK");
        _ = Do(redis, "REPLICAOF NO ONE");
        Await(ours, "SET k 1", NoReplicas);
        Assert.Equal(("+OK", "+OK"), (Ask(ours, "CONFIG SET min-replicas-to-write 0"), Ask(ours, "SET k 2")));
        Assert.Equal(("+OK", NoReplicas), (Ask(ours, "CONFIG SET min-replicas-to-write 1"), Ask(ours, "SET k 3")));
        Assert.Equal(("+OK", "+OK"), (Ask(ours, "CONFIG SET min-replicas-max-lag 0"), Ask(ours, "SET k 4")));
    }

    [Fact]
    public void VotersAndTheRedisReplicasOfAllMembersCountTogether()
    {
        using var leader = Start("1", "min-replicas-to-write 2");
        using var follower = Start("2", "min-replicas-to-write 2", "--join", $"127.0.0.1:{leader.Port}");
        using var atLeader = leader.Connect(Patience);
        using var atFollower = follower.Connect(Patience);
        Assert.Equal((NoReplicas, NoReplicas), (Ask(atLeader, "SET k 1"), Ask(atFollower, "SET k 1")));
        _ = _servers.Start(Oracle.Redis8, "--replicaof", "127.0.0.1", $"{leader.Port}");
        Await(atLeader, "SET k 1", "+OK");
        Await(atFollower, "SET k 1", "+OK");
    }

    [Fact]
    public void NoMemberServesReadsWhileTheLinkToTheSourceIsDown()
    {
        var redis = _servers.Start(Oracle.Redis8);
        _ = Do(redis, "SET k 1");
        using var leader = Start("1", $"replicaof 127.0.0.1 {redis.Port}\nreplica-serve-stale-data no");
        using var follower = Start("2", "slave-serve-stale-data no", "--join", $"127.0.0.1:{leader.Port}");
        using var atLeader = leader.Connect(Patience);
        using var atFollower = follower.Connect(Patience);
        Await(atLeader, "GET k", "\"1\"");
        Await(atFollower, "GET k", "\"1\"");

        _ = Do(redis, "CONFIG SET requirepass other", "CLIENT KILL TYPE replica");
        Await(atLeader, "GET k", MasterDown);
        Await(atFollower, "GET k", MasterDown);
        Assert.All(["PING", "EVAL return(redis.call('GET','k')) 0", "KEYS *"], line => Assert.Equal(MasterDown, Ask(atLeader, line)));
        Assert.Contains("master_link_status:down", Ask(atLeader, "INFO replication"), StringComparison.Ordinal);
        Assert.Equal(("+OK", "\"1\""), (Ask(atFollower, "CONFIG SET replica-serve-stale-data yes"), Ask(atFollower, "GET k")));
        Assert.Equal(("+OK", "\"1\""), (Ask(atLeader, "REPLICAOF NO ONE"), Ask(atLeader, "GET k")));
    }

    [Fact]
    public void OnlyANewClusterRefusesAWrongLine()
    {
        var refusal = Assert.Throws<NodeStartException>(() => Start("1", WrongLine).Dispose());
        Assert.Equal(64, refusal.ExitCode);
        Assert.Matches(":1: ts-compaction-policy: .* correct it or remove it", refusal.Message);
        Start("1", "ts-compaction-policy avg:1h:30d").Dispose();

        using var existing = Start("1", WrongLine);
        using var member = Start("2", WrongLine, "--join", $"127.0.0.1:{existing.Port}");
        _ = member.LogWith("ts-compaction-policy has no effect");
    }

    [Fact]
    public void AListBeginsNoClusterWithAWrongLine()
    {
        var port = Ports.Free();
        File.WriteAllText(_directory.Sub("conf"), WrongLine);
        var options = new NodeOptions { DataDirectory = _directory.Sub("1"), Arguments = ["--config", _directory.Sub("conf"), "--join", $"127.0.0.1:{port}"] };
        using var node = NodeProcess.Spawn(options, port);
        _ = node.LogWith("A new cluster does not begin with such a line");
    }

    [Fact]
    public void ANewNodeWithClusterEnabledWaitsForSlotsThroughARestart()
    {
        Start("1", "cluster-enabled yes").Dispose();
        using var node = Start("1", "cluster-enabled yes");
        using var client = node.Connect(Patience);
        Assert.StartsWith("-CLUSTERDOWN", Ask(client, "SET k 1"), StringComparison.Ordinal);
        Assert.Contains("cluster_state:fail", Ask(client, "CLUSTER INFO"), StringComparison.Ordinal);
        Assert.Equal(("+OK", "+OK"), (Ask(client, "CLUSTER ADDSLOTSRANGE 0 16383"), Ask(client, "SET k 1")));
        Assert.Contains("cluster_state:ok", Ask(client, "CLUSTER INFO"), StringComparison.Ordinal);
    }

    [Fact]
    public void AnEmptyClusterThatHasBegunWithoutClusterEnabledDoesNotWait()
    {
        using (var own = Start("1", "cluster-mode"))
        using (var first = own.Connect(Patience))
        {
            Assert.Equal(("+OK", ":1"), (Ask(first, "SET k 1"), Ask(first, "DEL k")));
        }

        using var node = Start("1", "cluster-enabled yes");
        using var client = node.Connect(Patience);
        Assert.Equal("+OK", Ask(client, "SET k 1"));
    }

    [Fact]
    public async Task TheTwinOfADisabledCommandIsDisabledInScriptsAndOverHttp()
    {
        var http = Ports.Free();
        using var node = Start("1", "rename-command FLUSHALL \"\"\nrename-command SLAVEOF secret", "--http", $"127.0.0.1:{http}");
        using var client = node.Connect(Patience);
        Assert.Equal("+OK", Ask(client, "MSET tmp:1 1 keep 1"));
        Assert.All(["PDEL *", "pdel ?*", "EVAL return(redis.call('PDEL','*')) 0"], line => Assert.Matches("^-ERR .*disabled.*'flushall'", Ask(client, line)));
        Assert.Matches("^-ERR .*disabled.*'slaveof'", Ask(client, "RAFT UNFOLLOW"));
        using var web = new HttpClient();
        using var answer = await web.GetAsync(new Uri($"http://127.0.0.1:{http}/PDEL/*"), TestContext.Current.CancellationToken);
        Assert.Contains("same as 'flushall'", await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken), StringComparison.Ordinal);
        Assert.Equal((":1", "[\"keep\"]"), (Ask(client, "PDEL tmp:*"), Ask(client, "KEYS *")));
    }

    private static string Ask(RespClient client, string line) => client.Text([.. line.Split(' ').Select(static word => (RespArgument)word)]);

    private static void Await(RespClient client, string line, string reply) => Until(() => Ask(client, line) == reply, () => Ask(client, line));

    private NodeProcess Start(string name, string lines, params string[] flags)
    {
        File.WriteAllText(_directory.Sub(name + ".conf"), lines);
        return NodeProcess.Start(_directory.Sub(name), ["--config", _directory.Sub(name + ".conf"), .. flags]);
    }
}
