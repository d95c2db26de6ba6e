using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Each node answers a query with all acknowledged writes, and a new leader ends the steps of the old one.</summary>
public sealed class SearchTests
{
    private const int Documents = 10_000;
    private const int Tags = 200;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);
    private static readonly RespArgument[] Create = ["FT.CREATE", "i", "PREFIX", 1, "p:", "SCHEMA", "t", "TAG", "n", "NUMERIC"];

    [Fact]
    public void AnIndexIsBuiltQueriedAndDroppedWhileLeadersDie() => Seeds.Run(nameof(AnIndexIsBuiltQueriedAndDroppedWhileLeadersDie), static random =>
    {
        using var cluster = Start(3);
        using var client = new RetryingClient(cluster);
        var model = Enumerable.Range(0, Documents).ToDictionary(static i => i, static i => i % Tags);
        _ = client.Require("EVAL", $"for i = 0, {Documents - 1} do redis.call('HSET', 'p:' .. i, 't', i % {Tags}, 'n', i) end", 0);
        KillLeaderDuring(cluster, Create, indexes: 1);
        WriteAndCompare();
        cluster.Heal();
        WriteAndCompare();
        var reports = cluster.Nodes.Select(static node => Ask(node, "FT.INFO", "i").ToString());
        cluster.WaitUntil(() => reports.Distinct(StringComparer.Ordinal).Count() == 1, "the nodes have different counters");

        KillLeaderDuring(cluster, ["FT.DROPINDEX", "i", "DD"], indexes: 0);
        _ = client.Require("HSET", "p:9999", "t", "later");
        cluster.Heal();

        // It waits for the end of the drop.
        _ = client.Call(Create);
        Assert.Equal((1, "[:1, \"p:9999\"]"), (client.Require("DBSIZE").Integer, client.Require("FT.SEARCH", "i", "*", "NOCONTENT").ToString()));
        cluster.RequireEqualStates();

        void WriteAndCompare()
        {
            foreach (var node in cluster.Nodes.Where(static node => node.IsServing))
            {
                using var reader = new RetryingClient(() => [node]);
                for (var i = 0; i < 4; i++)
                {
                    var (written, gone) = (random.Next(Documents), random.Next(Documents));
                    var tag = model[written] = gone % Tags;
                    _ = model.Remove(gone);
                    _ = client.Pipeline([["HSET", $"p:{written}", "t", tag, "n", written], ["PEXPIRE", $"p:{gone}", i % 2]]);
                    cluster.WaitUntil(() => client.Require("EXISTS", $"p:{gone}").Integer == 0, "a key does not expire");
                    string[] keys = [.. model.Where(pair => pair.Value == tag).Select(static pair => pair.Key).Order().Select(static number => $"p:{number}")];
                    Assert.Equal([$"{keys.Length}", .. keys], reader.Require("FT.SEARCH", "i", $"@t:{{{tag}}}", "NOCONTENT", "SORTBY", "n", "LIMIT", 0, Documents).Texts());
                    Assert.Equal(model.Count, reader.Require("FT.SEARCH", "i", "@n>=0", "LIMIT", 0, 0)[0].Integer);
                }
            }
        }
    });

    [Fact]
    public async Task AQueryWaitsForTheBackfillUntilItsClientOrItsNodeEnds()
    {
        int[] httpPorts = [Ports.Free(), Ports.Free(), Ports.Free()];
        using var cluster = Start(3, new ClusterOptions { Arguments = [ClusterOptions.LeaderWaitFlag, "60000"], ArgumentsOf = i => ["--http", $"127.0.0.1:{httpPorts[i]}"] });
        var leader = BeginLongBackfill(cluster);
        var followers = cluster.Nodes.Where(node => node != leader).ToArray();
        using var leaving = SendQuery(leader, then: ["DEL", "p:z"]);
        using var stopped = SendQuery(followers[0], then: ["DEL", "p:z"]);
        using var patient = SendQuery(followers[1], then: ["HSET", "p:later", "t", "b"]);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Patience };
        var url = new Uri($"http://127.0.0.1:{httpPorts[followers[1].Index]}/FT.SEARCH/i/@n==1/NOCONTENT/TIMEOUT/0");
        var overHttp = http.GetStringAsync(url, TestContext.Current.CancellationToken);
        RequireWaiting(followers[1], 2);

        leaving.Socket.Close();
        followers[0].RestartWith();
        Assert.Empty(stopped.ReadToEnd());
        RequireWaiting(leader, 0);

        leader.Kill9();
        cluster.Links.HealAll();
        Assert.Equal("[:1, \"p:z\"]", patient.Read().ToString());
        Assert.Equal("""{"FT.SEARCH":[1,"p:z"]}""", await overHttp);

        RespClient SendQuery(ClusterNode node, RespArgument[] then)
        {
            var client = Connect(node, Patience);
            client.Send("FT.SEARCH", "i", "*", "NOCONTENT", "TIMEOUT", 0);
            client.Send(then);
            client.Flush();
            RequireWaiting(node, 1);
            return client;
        }

        void RequireWaiting(ClusterNode node, int queries) => cluster.WaitUntil(
            () => Ask(node, "INFO", "clients").Text.Contains($"slow_reads_waiting:{queries}\r", StringComparison.Ordinal), $"{node} does not have {queries} waiting queries");
    }

    [Fact]
    public void AShardHasNoIndex()
    {
        using var sharded = new ShardedCluster();
        var (a, b) = (sharded.Add(1).Nodes[0], sharded.Add(1).Nodes[0]);
        Assert.Equal("OK", Ask(a, Create).Text);
        Assert.All([ShardedCluster.Meet(a, b), ShardedCluster.Meet(b, a)], static reply => Assert.Contains("it has a search index", reply.Text, StringComparison.Ordinal));
        Assert.Equal(("OK", "OK"), (Ask(a, "FT.DROPINDEX", "i").Text, ShardedCluster.Meet(b, a).Text));
        Assert.All([a, b], static node => Assert.StartsWith("ERR FT.CREATE is not allowed in a shard", Ask(node, Create).Text, StringComparison.Ordinal));
    }

    /// <summary>Its 300 steps take a minute or more, unless the links are healed. The only document comes last.</summary>
    /// <returns>The leader.</returns>
    private static ClusterNode BeginLongBackfill(Harness.Cluster cluster)
    {
        using var client = new RetryingClient(cluster);
        _ = client.Require("HSET", "p:z", "n", 1);
        foreach (var numbers in Enumerable.Range(0, 300_000).Chunk(10_000))
        {
            _ = client.Require(["MSET", .. numbers.SelectMany(static number => (RespArgument[])[$"p:{number}", ""])]);
        }

        _ = cluster.WaitUntilLevel();
        foreach (var from in cluster.Indices)
        {
            Array.ForEach(cluster.Others(from), to => cluster.Links[from, to].DelayMilliseconds = 100);
        }

        // Unlike FT.CREATE, SWAPDB answers before the backfill ends.
        _ = client.Require([.. Create[..2], "SKIPINITIALSCAN", .. Create[2..]]);
        _ = client.Pipeline([["MULTI"], ["SWAPDB", 0, 1], ["SWAPDB", 0, 1], ["EXEC"]]);
        return cluster.WaitForLeader();
    }

    /// <summary>The leader dies as soon as the first of the command's ten or more steps shows.</summary>
    private static void KillLeaderDuring(Harness.Cluster cluster, RespArgument[] command, int indexes)
    {
        var leader = cluster.WaitForLeader();
        using var sender = Connect(leader);
        using var watcher = new RetryingClient(() => [leader]);
        sender.Send(command);
        sender.Flush();
        cluster.Require(SpinWait.SpinUntil(() => watcher.Require("FT._LIST").Count == indexes, TimeSpan.FromMinutes(2)), "the command does not begin");
        leader.Kill9();
    }
}
