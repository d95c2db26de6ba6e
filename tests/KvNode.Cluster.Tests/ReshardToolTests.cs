using System.Net.Sockets;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>The actions of <c>kvnode shards</c> at real nodes. <c>ReshardPlanTests</c> has their plans.</summary>
public sealed class ReshardToolTests : IDisposable
{
    private const int Keys = 3_000;
    private const string Password = "reshard-password";

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    private readonly TempDirectory _directory = new("reshard");
    private readonly List<IDisposable> _processes = [];
    private string _password = "";

    public void Dispose()
    {
        _processes.ForEach(static process => process.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public void CreateContinuesAfterEachKillAndADrainSurvivesItsLeader()
    {
        var nodes = Array.ConvertAll(["x", "x", "y", "y", "z", "z"], zone => StartNode("--meet", "wait", "--availability-zone", zone));
        string[] create = ["create", .. nodes.Select(AddressOf)];
        var dry = Succeed([.. create, "--dry-run"]);
        Assert.Matches(@"form shard \S+ of (\S+ \([xyz]\),? ?){3}\n", dry);
        Assert.Contains("has 3 of its 3 members on host 127.0.0.1, whose failure stops the shard", dry, StringComparison.Ordinal);
        Assert.DoesNotContain("in zone", dry, StringComparison.Ordinal);
        Assert.All(nodes, node => Assert.Equal("", Field(node, "shards")));

        // The node 2 has met the others when the first run dies, and is no replica yet or is becoming one.
        KillWhen(create, _ => HasMetOrRestarts(nodes[2]));
        KillWhen(create, static tool => tool.OutputText.Contains("has joined", StringComparison.Ordinal));
        KillWhen(create, static tool => tool.OutputText.Contains("are queued", StringComparison.Ordinal));
        Assert.EndsWith("Done: 2 shards have 8192, 8192 slots.\n", Succeed(create), StringComparison.Ordinal);
        Assert.StartsWith("Nothing to do.", Succeed(create), StringComparison.Ordinal);
        var shards = nodes.GroupBy(node => Field(node, "raft_cluster_id"), StringComparer.Ordinal).Select(static shard => shard.ToArray()).ToArray();
        Assert.Equal([[nodes[0], nodes[2], nodes[4]], [nodes[1], nodes[3], nodes[5]]], shards);

        // The tag {a} has slot 15495.
        Until(() => Array.Exists(shards[1], node => Field(node, "raft_role") == "leader"));
        Fill(shards[1][0], "{a}");
        SetRate(shards[1][0], "1");
        var drain = Spawn(["drain", AddressOf(shards[1][0])]);
        Until(() => drain.OutputText.Contains("copying", StringComparison.Ordinal));
        var leader = shards[1].First(node => Field(node, "raft_role") == "leader");
        leader.Kill9();
        var survivor = shards[1].First(node => node != leader);
        SetRate(survivor, "0");
        Assert.True(drain.WaitForExit(Patience) == 0, drain.OutputText + drain.ErrorText);
        Assert.Equal(($":{Keys}", ""), (Text(nodes[0], "DBSIZE"), Field(nodes[0], "shards")));
        Assert.StartsWith("Nothing to do", Succeed(["drain", AddressOf(survivor)]), StringComparison.Ordinal);
    }

    [Fact]
    public void AClusterWithDataGrowsAndShrinksAndEachFailureHasItsReason()
    {
        // The new nodes have no password until they have met the first.
        var (a, b, c) = (StartNode(), StartNode(), StartNode());
        Assert.Equal("+OK", Text(a, "CONFIG", "SET", "requirepass", Password));
        string[] add = ["add", "--accept", "meet", AddressOf(a), AddressOf(b), AddressOf(c)];
        Fail(add, "NOAUTH");
        _password = Password;
        Fill(a, "key:");
        Fail(["create", AddressOf(a), AddressOf(b), "--members", "1"], "has keys. 'kvnode shards add' grows");
        Fail(["add", AddressOf(b), AddressOf(a)], "has keys. New nodes must be empty");
        Fail([.. add, $"localhost:{c.Port}"], "have the same --advertise address");
        Fail([.. add, $"127.0.0.1:{Ports.Free()}", "--wait", "1"], "giving up after");

        // MEET's own words reach the operator.
        var weak = StartNode("--durability", "low");
        var refusal = Text(weak, "CLUSTER", "MEET", "127.0.0.1", $"{a.Port}");
        Assert.StartsWith("-ERR this cluster cannot become a new shard", refusal, StringComparison.Ordinal);
        Fail(["add", "--accept", "meet", AddressOf(a), AddressOf(weak)], refusal[1..]);

        Assert.Contains("spread-keys", Succeed([.. add, "--no-rebalance"]), StringComparison.Ordinal);
        Assert.Equal($":{Keys}", Text(a, "DBSIZE"));

        // The second run follows the jobs of the first, and fails with them.
        SetRate(a, "1");
        KillWhen(add, static tool => tool.OutputText.Contains("copying", StringComparison.Ordinal));
        var rebalance = Spawn(["rebalance", AddressOf(b)]);
        Until(() => rebalance.OutputText.Contains("copying", StringComparison.Ordinal));
        Assert.Contains("wait for the running move of 5461 slots", rebalance.OutputText, StringComparison.Ordinal);
        Assert.Equal("+OK", Text(a, "CLUSTER", "CANCELSLOTMIGRATIONS"));
        Assert.Equal(1, rebalance.WaitForExit(Patience));
        Assert.Contains("was cancelled: cancelled by CLUSTER CANCELSLOTMIGRATIONS", rebalance.LogWith("not done"), StringComparison.Ordinal);

        // A target with other users fails its job. The other job succeeds.
        SetRate(a, "0");
        Assert.Equal("+OK", Text(c, "ACL", "SETUSER", "extra"));
        Fail(add, $"to {AddressOf(c)} has failed: ");
        Assert.Equal(":1", Text(c, "ACL", "DELUSER", "extra"));
        Assert.DoesNotContain($"to {AddressOf(b)}", Succeed(add), StringComparison.Ordinal);
        Assert.Equal(Keys, ((NodeProcess[])[a, b, c]).Sum(node => int.Parse(Text(node, "DBSIZE")[1..])));

        Assert.EndsWith($"Done: one cluster, {AddressOf(b)}, has all slots.\n", Succeed(["drain", AddressOf(a), AddressOf(c)]), StringComparison.Ordinal);
        Assert.Equal(($":{Keys}", ":2"), (Text(b, "DBSIZE"), Text(b, "DEL", "key:1", "key:2")));
        Fail(["drain", AddressOf(b)], "no shard would be left");
    }

    private static string AddressOf(NodeProcess node) => $"127.0.0.1:{node.Port}";

    private static void Until(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(isSo, Patience));

    private NodeProcess StartNode(params string[] flags)
    {
        var node = NodeProcess.Start(_directory.Sub($"node{_processes.Count}"), [.. ShardedCluster.Options.Arguments, ClusterOptions.SecretFlag, "0123456789abcdef", .. flags]);
        _processes.Add(node);
        return node;
    }

    private RespClient Connect(NodeProcess node)
    {
        var client = node.Connect();
        _ = _password.Length > 0 ? client.Call("AUTH", _password) : null;
        return client;
    }

    private string Text(NodeProcess node, params ReadOnlySpan<RespArgument> words)
    {
        using var client = Connect(node);
        return client.Call(words).ToString();
    }

    /// <returns>Empty if INFO lacks it.</returns>
    /// <summary>A node that becomes a replica closes its port for a moment.</summary>
    private bool HasMetOrRestarts(NodeProcess node)
    {
        try
        {
            return Field(node, "shards") is not "";
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            return true;
        }
    }

    private string Field(NodeProcess node, string name)
    {
        using var client = Connect(node);
        return RaftInfo.Parse(client.Call("INFO", "raft", "shards").Text).Fields.GetValueOrDefault(name, "");
    }

    /// <summary>At the rate 1 a move stands still after its first piece. 0 is no limit.</summary>
    private void SetRate(NodeProcess node, string rate) => Until(() => Text(node, "CONFIG", "SET", "slot-move-rate", rate) == "+OK");

    private void Fill(NodeProcess node, string prefix)
    {
        using var client = Connect(node);
        for (var key = 0; key < Keys; key++)
        {
            client.Send("SET", $"{prefix}{key}", new string('v', 1_000));
        }

        client.Flush();
        Assert.All(Enumerable.Range(0, Keys), _ => Assert.Equal("+OK", client.Read().ToString()));
    }

    private ChildProcess Spawn(string[] words)
    {
        var tool = new ChildProcess(new ChildStart
        {
            Program = Repository.NodeBinary,
            Arguments = ["shards", .. words],
            Environment = new Dictionary<string, string>(StringComparer.Ordinal) { ["REDISCLI_AUTH"] = _password },
        });
        _processes.Add(tool);
        return tool;
    }

    private void KillWhen(string[] words, Func<ChildProcess, bool> isTime)
    {
        var tool = Spawn(words);
        Until(() => tool.HasExited || isTime(tool));
        Assert.Equal("", tool.ErrorText);
        tool.Kill9();
    }

    private string Succeed(string[] words)
    {
        var tool = Spawn(words);
        Assert.True(tool.WaitForExit(Patience) == 0, tool.OutputText + tool.ErrorText);
        return tool.OutputText;
    }

    private void Fail(string[] words, string reason)
    {
        var tool = Spawn(words);
        Assert.True(tool.WaitForExit(Patience) == 1, tool.OutputText + tool.ErrorText);
        Assert.Contains(reason, tool.ErrorText, StringComparison.Ordinal);
    }
}
