using System.Diagnostics;
using System.Net;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Shards as one system: where their leaders are, and what an operator sees of them. Each address of loopback is a host.</summary>
public sealed class ShardViewTests : IDisposable
{
    private const string Password = "secret";

    private readonly TempDirectory _directory = new("shard-view");
    private readonly List<NodeProcess> _nodes = [];

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public void LeadersSpreadAroundAMoveAndAnOperatorsChoice()
    {
        var shards = Enumerable.Range(0, 3).AsParallel().Select(_ => StartShard(hosts: 3)).ToArray();
        var (a, b, c) = (shards[0], shards[1], shards[2]);
        Assert.All([b, c], shard => Until(() => !Ask(shard[0], "CLUSTER", "MEET", "127.0.0.1", $"{a[0].Port}").IsError));
        StartSlowMove(a[0], b[0]);
        var terms = (TermOf(a), TermOf(b));
        Assert.Equal([0, 0, 0], shards.Select(HostOfLeader));
        Assert.All(shards, static shard => Assert.Equal("+OK", Ask(shard[0], "CONFIG", "SET", "spread-leaders", "yes").ToString()));
        Until(() => HostOfLeader(c) > 0);

        // A follower shows the progress at another shard's leader.
        Until(() => Shards(b[1]).Text.Contains('%', StringComparison.Ordinal));
        var view = Shards(b[1]);
        Assert.Equal(0, view.ExitCode);
        Assert.Matches($@"{IdOf(a[0])}  ok +{AddressOf(a[0])} +300 +[\d.]+[BKM] +none +16384 +0-16383\n", view.Text);
        Assert.Matches($@"{IdOf(c[0])}  {AddressOf(c[0])} +follower +\d+ +\d+\.\d\d[KMGT]\n", view.Text);
        Assert.Matches($@"{IdOf(a[0])}  {IdOf(b[0])}  copying +\d+% +\d+ +\S+ +0-9999", view.Text);
        Assert.Equal(terms, (TermOf(a), TermOf(b)));

        Assert.Equal("+OK", Ask(a[0], "CONFIG", "SET", "slot-move-rate", "0").ToString());
        var clock = Stopwatch.StartNew();
        Until(AreSpread);
        Console.WriteLine($"the leaders have spread {clock.ElapsedMilliseconds} ms after the move went on");

        // The planner would rather move the shard with the lesser id.
        var (chosen, other) = string.CompareOrdinal(IdOf(a[0]), IdOf(b[0])) < 0 ? (a, b) : (b, a);
        Assert.Equal("+OK", Ask(other[0], "CONFIG", "SET", "spread-leaders", "no").ToString());
        var host = HostOfLeader(other);
        Assert.Equal("+OK", Ask(chosen[0], "RAFT", "TRANSFER", AddressOf(chosen[host])).ToString());
        Stalls.Sleep(TimeSpan.FromSeconds(4));
        Assert.Equal("+OK", Ask(other[0], "CONFIG", "SET", "spread-leaders", "yes").ToString());
        Until(AreSpread);
        Assert.Equal(host, HostOfLeader(chosen));

        bool AreSpread() => shards.Select(HostOfLeader).Order().SequenceEqual([0, 1, 2]);
    }

    [Fact]
    public void TheViewShowsAShardThatIsDownAndSlotsWithoutOne()
    {
        var (a, b) = (StartShard(hosts: 1)[0], StartShard(hosts: 1)[0]);
        Assert.Equal(("+OK", "+OK"), (Ask(a, "SET", "key", "value").ToString(), Ask(a, "SAVE").ToString()));
        Until(() => Shards(a).Text.Contains($"{AddressOf(a)}  1 ", StringComparison.Ordinal));
        Assert.Matches($@" ok +{AddressOf(a)} +1 +\S+ +\d+s +16384 +0-16383\n", Shards(a).Text);
        Until(() => !Ask(b, "CLUSTER", "MEET", "127.0.0.1", $"{a.Port}").IsError);
        var (shard, node) = (IdOf(a), Ask(a, "CLUSTER", "MYID").Text);
        a.Kill9();
        var view = Shards(b);
        Assert.Equal(1, view.ExitCode);
        Assert.Matches($@"{shard}  DOWN +- +- +- +- +16384 +0-16383\n{IdOf(b)}  ok +{AddressOf(b)} +[0-] ", view.Text);
        Assert.Contains($"WARNING: shard {shard}: no leader of shard {shard} answers", view.Text, StringComparison.Ordinal);

        Until(() => !Ask(b, "CLUSTER", "FORGET", node).IsError);
        Assert.Equal((1, true), (Shards(b).ExitCode, Shards(b).Text.Contains("no shard has the slots 0-16383", StringComparison.Ordinal)));
        Assert.Matches("NOAUTH", Tool.Run(Repository.NodeBinary, ["shards", AddressOf(b)]).Errors);
        Assert.Matches("write kvnode shards", Tool.Run(Repository.NodeBinary, ["shards", AddressOf(b), "more"]).Errors);
    }

    [Fact]
    public void TheViewDoesNotShowTheWholeLogAsADeadMembersLag()
    {
        var shard = StartShard(hosts: 3);
        var (leader, next, dead) = (shard[0], shard[1], shard[2]);
        Assert.All(Enumerable.Range(0, 100), i => Assert.Equal("+OK", Ask(leader, "SET", "key", i).ToString()));
        Until(() => RowOfDead() is [_, _, "follower", "0", _]);
        dead.Kill9();
        Until(() => RowOfDead() is [_, _, "unreachable", _, _]);

        // The order in which its two connections end decides whether the leader keeps its position. A new leader never has it.
        Assert.Matches(@"^[-\d]$", RowOfDead()[3]);

        Assert.Equal("+OK", Ask(leader, "RAFT", "TRANSFER", AddressOf(next)).ToString());
        Until(() => InfoOf(next).IsLeader && RowOfDead() is [_, _, "unreachable", _, _]);
        Assert.Equal("-", RowOfDead()[3]);

        string[] RowOfDead() => Shards(next).Text.Split('\n').Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(cells => cells.Contains(AddressOf(dead)), []);
    }

    /// <summary>The only piece leaves at once, and the move then waits until the rate would have allowed it.</summary>
    [Fact]
    public void AMoveThatWaitsForItsRateIsNotShownAsComplete()
    {
        var (a, b) = (StartShard(hosts: 1)[0], StartShard(hosts: 1)[0]);
        Until(() => !Ask(b, "CLUSTER", "MEET", "127.0.0.1", $"{a.Port}").IsError);
        Assert.Equal("+OK", Ask(a, "SET", "b", new string('x', 10_000)).ToString());
        Assert.Equal("+OK", Ask(a, "CONFIG", "SET", "slot-move-rate", "50").ToString());
        Until(() => !Ask(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "9999", "NODE", Ask(b, "CLUSTER", "MYID").Text).IsError);
        Until(() => Number("percent") > 0);
        Assert.InRange(Number("percent"), 1, 50);
        Assert.InRange(Number("seconds_left"), 100, 1000);

        long Number(string name) => Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field(name)?.Integer ?? -1;
    }

    [Fact]
    public void TheViewWarnsOfAFailedMoveUntilTheNextOneHasEnded()
    {
        var (a, b) = (StartShard(hosts: 1)[0], StartShard(hosts: 1)[0]);
        Until(() => !Ask(b, "CLUSTER", "MEET", "127.0.0.1", $"{a.Port}").IsError);
        Assert.Equal("+OK", Ask(b, "ACL", "SETUSER", "extra").ToString());
        Move("failed");
        Assert.Matches($"WARNING: shard {IdOf(a)}: its last move, of 10 slots to shard {IdOf(b)}, has failed: .*'extra'", Shards(b).Text);
        Assert.Equal("+OK", Ask(a, "ACL", "SETUSER", "extra").ToString());
        Move("success");
        Assert.DoesNotContain("has failed", Shards(b).Text, StringComparison.Ordinal);

        void Move(string end)
        {
            Until(() => !Ask(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "9", "NODE", Ask(b, "CLUSTER", "MYID").Text).IsError);
            Until(() => Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text == end);
        }
    }

    [Fact]
    public void NewShardsServeNothingUntilTheyHaveMetByThemselves()
    {
        int[] ports = [Ports.Free(), Ports.Free(), Ports.Free()];
        var http = Ports.Free();
        var second = StartListed(1, "--http", $"127.0.0.1:{http}");
        var first = StartListed(0);
        _ = second.LogWith($"--meet: 127.0.0.1:{ports[2]}: ");
        Assert.All([first, second], static node => Assert.All(
            [Ask(node, "SET", "key", "x"), Ask(node, "GET", "key"), Ask(node, "EVAL", "return redis.call('SET', 'key', 'x')", "0")],
            static reply => Assert.StartsWith("-CLUSTERDOWN this cluster serves no keys until", reply.ToString(), StringComparison.Ordinal)));
        Assert.Equal(503, Containers.Probe.Get(new Uri($"http://127.0.0.1:{http}/readyz"), TimeSpan.FromMinutes(1)).Status);

        var third = StartListed(2);
        Assert.All([second, third], node => Until(() => Ask(node, "SET", "key", "x").ToString() == $"-MOVED 12539 {AddressOf(first)}"));
        Assert.Equal("+OK", Ask(first, "SET", "key", "x").ToString());
        Assert.Equal(200, Containers.Probe.Get(new Uri($"http://127.0.0.1:{http}/readyz"), TimeSpan.FromMinutes(1)).Status);

        // The first one loses its disk, and must not take all slots again.
        first.Kill9();
        var empty = StartListed(0);
        Until(() => Ask(empty, "INFO", "shards").Text.Contains("shards:4", StringComparison.Ordinal));
        Assert.True(Ask(empty, "SET", "key", "y").IsError);

        NodeProcess StartListed(int at, params string[] flags)
        {
            var list = string.Join(',', ports.Select(static port => $"127.0.0.1:{port}"));
            var node = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub($"{_nodes.Count}"), Arguments = ["--meet", list, .. flags] }, ports[at]);
            _nodes.Add(node);
            node.WaitUntilReady(TimeSpan.FromMinutes(1));
            return node;
        }
    }

    [Fact]
    public void SlotStatsAreValkeys()
    {
        using var valkey = RedisProcess.Start(Oracle.Valkey9, "--cluster-enabled", "yes", "--cluster-require-full-coverage", "no", "--cluster-port", $"{Ports.Free()}");
        var (a, b) = (StartShard(hosts: 1)[0], StartShard(hosts: 1)[0]);
        Until(() => !Ask(b, "CLUSTER", "MEET", "127.0.0.1", $"{a.Port}").IsError);
        Assert.Equal("+OK", Ask(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "16001", "16383", "NODE", Ask(b, "CLUSTER", "MYID").Text).ToString());
        Until(() => Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text == "success");
        using RespClient theirs = valkey.Connect(), ours = Connect(a);
        Assert.Equal("+OK", theirs.Text("CLUSTER", "ADDSLOTSRANGE", "0", "16000"));
        Until(() => !theirs.Call("GET", "b").IsError);
        string[] lines =
        [
            "", "SLOTSRANGE 1", "SLOTSRANGE 0 0", "slotsrange 0 16383", "SLOTSRANGE 0 1 2", "SLOTSRANGE 2 1", "SLOTSRANGE a 1", "SLOTSRANGE -1 1", "SLOTSRANGE 0 16384",
            "SLOTSRANGE 16001 16002", "ORDERBY key-count", "ORDERBY KEY-COUNT LIMIT 5", "orderby key-count asc limit 16384", "ORDERBY key-count LIMIT 3 DESC",
            "ORDERBY key-count ASC DESC", "ORDERBY key-count LIMIT 1 LIMIT 2", "ORDERBY key-count LIMIT 0", "ORDERBY key-count LIMIT 16385", "ORDERBY key-count LIMIT x",
            "ORDERBY key-count LIMIT", "ORDERBY key-count more", "ORDERBY cpu-usec", "no such",
        ];
        var replies = Array.ConvertAll([theirs, ours], client =>
        {
            // More keys than one stretch of the walk takes.
            Array.ForEach([.. Enumerable.Range(0, 5000)], i => client.Send("SET", i % 3 == 0 ? $"{{{i % 7}}}{i}" : $"key:{i}", "x"));
            client.Flush();
            Assert.InRange(Enumerable.Range(0, 5000).Count(_ => !client.Read().IsError), 4000, 4999);
            return Array.ConvertAll(["2", "3"], protocol => client.Call("HELLO", protocol).IsError ? [] : Array.ConvertAll(lines, line =>
            {
                client.Send([.. $"CLUSTER SLOT-STATS {line}".Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(static word => (RespArgument)word)]);
                client.Flush();
                return System.Text.Encoding.ASCII.GetString(client.ReadRaw());
            })).SelectMany(static texts => texts).ToArray();
        });
        Assert.Equal(2 * lines.Length, replies[0].Length);
        Assert.Equal(replies[0], replies[1]);
    }

    private static string AddressOf(NodeProcess node) => $"{node.Options.Address}:{node.Port}";

    private static string IdOf(NodeProcess node) => Ask(node, "CLUSTER", "MYSHARDID").Text[..16];

    private static RespClient Connect(NodeProcess node)
    {
        var client = node.Connect();
        _ = client.Call("AUTH", Password);
        return client;
    }

    private static RespValue Ask(NodeProcess node, params ReadOnlySpan<RespArgument> words)
    {
        using var client = Connect(node);
        return client.Call(words);
    }

    private static ToolResult Shards(NodeProcess node) => Tool.Run(Repository.NodeBinary, ["shards", $"redis://:{Password}@{AddressOf(node)}"]);

    private static Harness.RaftInfo InfoOf(NodeProcess node) => Harness.RaftInfo.Parse(Ask(node, "INFO", "raft").Text);

    private static int HostOfLeader(NodeProcess[] shard) => Array.FindIndex(shard, static node => InfoOf(node).IsLeader);

    private static ulong TermOf(NodeProcess[] shard) => shard.Max(static node => InfoOf(node).Term);

    private static void StartSlowMove(NodeProcess source, NodeProcess target)
    {
        using var client = Connect(source);
        Array.ForEach([.. Enumerable.Range(0, 300)], i => client.Send("SET", $"key:{i}", new string('x', 10_000)));
        client.Flush();
        Assert.All(Enumerable.Range(0, 300), _ => Assert.False(client.Read().IsError));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "slot-move-rate", "2000"));
        Assert.Equal("+OK", client.Text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "9999", "NODE", Ask(target, "CLUSTER", "MYID").Text));
    }

    private void Until(Func<bool> condition)
    {
        for (var clock = Stopwatch.StartNew(); !condition(); Thread.Sleep(100))
        {
            if (clock.Elapsed > TimeSpan.FromMinutes(2))
            {
                Assert.Fail(string.Join('\n', _nodes.Select(static node => $"--- {AddressOf(node)}\n{node.ErrorText}")));
            }
        }
    }

    /// <summary>The node on the first host leads. A busy machine must not cause an election.</summary>
    private NodeProcess[] StartShard(int hosts)
    {
        var first = Start(host: 1);
        NodeProcess[] shard = [first, .. Enumerable.Range(2, hosts - 1).Select(host => Start(host, "--join", AddressOf(first)))];
        Until(() => InfoOf(first).Voters == hosts);
        Assert.Equal("+OK", Ask(first, "CONFIG", "SET", "requirepass", Password).ToString());
        return shard;
    }

    private NodeProcess Start(int host, params string[] flags)
    {
        var node = NodeProcess.Start(new NodeOptions
        {
            DataDirectory = _directory.Sub($"{Guid.NewGuid():N}"),
            Address = IPAddress.Parse($"127.0.0.{host}"),
            Arguments = ["--cluster-mode", "--spread-leaders", "no", "--election-timeout", "10000", .. flags],
        });
        lock (_nodes)
        {
            _nodes.Add(node);
        }

        return node;
    }
}
