using System.Net;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>An operator's tools at real shards. The key <c>foo</c> has slot 12182.</summary>
public sealed class ShardToolTests : IDisposable
{
    private readonly TempDirectory _directory = new("shard-tools");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void RedisCliFollowsAndChecksShardsOnIPv6()
    {
        Assert.SkipUnless(Ports.HasIPv6Loopback(), "this machine has no ::1");
        using NodeProcess first = StartOnIPv6("a"), second = StartOnIPv6("b");
        using RespClient a = first.Connect(), b = second.Connect();
        Assert.Equal(("+OK", ":0"), (a.Text("SET", "foo", "moved"), b.Text("DEL", "none")));
        Assert.Equal("+OK", b.Text("CLUSTER", "MEET", "::1", $"{first.Port}"));
        Assert.Equal("+OK", a.Text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "12182", "12182", "NODE", b.Call("CLUSTER", "MYID").Text));
        Assert.True(SpinWait.SpinUntil(() => b.Text("EXISTS", "foo") == ":1", TimeSpan.FromMinutes(2)));
        Assert.Equal($"-MOVED 12182 ::1:{second.Port}", a.Text("GET", "foo"));
        Assert.Contains($" ::1:{second.Port}@0 master ", a.Call("CLUSTER", "NODES").Text, StringComparison.Ordinal);
        Assert.Equal("moved\n", Tool.RunOk("redis-cli", ["-c", "-h", "::1", "-p", $"{first.Port}", "GET", "foo"]).Text);
        Assert.Contains("keys in 2 masters", Tool.RunOk("redis-cli", ["--cluster", "info", $"::1:{first.Port}"]).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void DelNodeRemovesAnEmptyShard()
    {
        using var sharded = Start([1, 1, 1]);
        var a = sharded[0].Nodes[0];
        string[] tools = ["redis-cli", Path.Combine(Path.GetDirectoryName(RedisProcess.ProgramOf(Oracle.Valkey9))!, "valkey-cli")];
        Assert.True(Ask(sharded[1].Nodes[0], "CLUSTER", "RESET").IsError);
        foreach (var (at, tool) in tools.Index())
        {
            var id = IdOf(sharded[2 - at].Nodes[0]);
            _ = Tool.RunOk(tool, ["--cluster", "del-node", a.Advertised, id]);
            sharded.WaitUntilAgreed([.. sharded.Shards.Take(2 - at)]);
            Assert.Equal(2 - at, LayoutAt(a).Length);
            Assert.Equal("+OK", Ask(a, "CLUSTER", "FORGET", id).ToString());
        }

        Assert.True(Ask(sharded[2].Nodes[0], "CLUSTER", "RESET", "HARD").IsError);
    }

    [Fact]
    public void DelNodeOfAReplicaLeavesItsEmptyShard()
    {
        // After an election the id could be the master's.
        using var sharded = Start([1, 2], Options with { Arguments = [.. Options.Arguments, ClusterOptions.ElectionTimeoutFlag, $"{ClusterOptions.LongElectionMs}"] });
        var (a, master) = (sharded[0].Nodes[0], sharded[1].WaitForLeader());
        var replica = sharded[1].SomeFollower(master);
        _ = Tool.RunOk("redis-cli", ["--cluster", "del-node", a.Advertised, IdOf(replica)]);
        sharded.WaitUntil(() => LayoutAt(a).Length < 3, "the replica stays");
        Assert.Contains(LayoutAt(a), words => words[0] == IdOf(master));
    }

    [Fact]
    public void ABackupNamesItsSlotsAndAFlagSavesAllShards()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal(("+OK", "+OK"), (Ask(a, "SET", "foo", "moves").ToString(), Ask(a, "SET", "bar", "stays").ToString()));
        Assert.Equal("+OK", Ask(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "10000", "16383", "NODE", IdOf(b)).ToString());
        sharded.WaitUntil(() => Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text == "success", "the job does not end");
        string[] saveOne = ["backup", a.Advertised, _directory.Sub("one.bin")];
        var one = Tool.Run(Repository.NodeBinary, saveOne);
        Assert.Equal((ExitCodes.OneShard, true), (one.ExitCode, File.Exists(saveOne[^1])));
        Assert.Matches(@"10000 of 16384 slots at epoch \d+: 0-9999\n.* --all-shards .* --one-shard", one.Text + one.Errors);
        _ = Tool.RunOk(Repository.NodeBinary, [.. saveOne, "--one-shard"]);

        var all = Directory.CreateDirectory(_directory.Sub("all")).FullName;
        string[] saveAll = ["backup", "--all-shards", b.Advertised, all];
        Assert.DoesNotContain("WARNING", Tool.RunOk(Repository.NodeBinary, saveAll).Text, StringComparison.Ordinal);
        foreach (var (node, value) in ((ClusterNode, string)[])[(a, "stays"), (b, "moves")])
        {
            var file = Path.Combine(all, $"shard-{Ask(node, "CLUSTER", "MYSHARDID").Text[..16]}.bin");
            Assert.Contains(value, Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", file]).Text, StringComparison.Ordinal);
        }

        // A shard is down, and then its slots have no owner. The earlier files stay.
        var (before, lost) = (Contents(), IdOf(a));
        Assert.Equal("+OK", Ask(b, "SET", "foo", "later").ToString());
        a.Kill9();
        Assert.NotEqual(0, Tool.Run(Repository.NodeBinary, saveAll).ExitCode);
        sharded.WaitUntil(() => !Ask(b, "CLUSTER", "FORGET", lost).IsError, "the lost shard is not forgotten");
        var result = Tool.Run(Repository.NodeBinary, saveAll);
        Assert.Equal(74, result.ExitCode);
        Assert.Contains("no shard's backup has the slots 0-9999", result.Errors, StringComparison.Ordinal);
        Assert.Equal(before, Contents());

        string[] Contents() => [.. Directory.GetFiles(all).Order(StringComparer.Ordinal).Select(static file => Convert.ToHexString(File.ReadAllBytes(file)))];
    }

    private NodeProcess StartOnIPv6(string name) =>
        NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub(name), Address = IPAddress.IPv6Loopback, Arguments = Options.Arguments });
}
