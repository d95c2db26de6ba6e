using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>At <c>--balancer-addr</c> three nodes pass for one master.</summary>
public sealed partial class BalancerPortTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly Harness.Cluster _cluster = Start(
        3, new ClusterOptions { Arguments = ["--balancer-addr", "127.0.0.1:0"] }.WithElectionTimeout(ClusterOptions.LongElectionMs));

    private readonly List<RespClient> _clients = [];

    public void Dispose()
    {
        _clients.ForEach(static client => client.Dispose());
        _cluster.Dispose();
    }

    [Fact]
    public void EveryNodeIsAMasterThereAndKeepsItsRoleAtTheDataPort()
    {
        var leader = _cluster.WaitForLeader();
        foreach (var node in _cluster.Nodes)
        {
            var client = AtBalancerPort(node);
            Assert.Contains("role:master\r\nconnected_slaves:0\r\nmaster_failover_state", client.Call("INFO").Text, StringComparison.Ordinal);
            Assert.Equal("master", client.Call("ROLE")[0].Text);
            Assert.Equal(0, client.Call("ROLE")[2].Count);
            Assert.Equal("master", client.Call("HELLO", "3").Field("role")!.Text);
            Assert.Equal("+OK", client.Text("SET", "key", node.Index));
            Assert.Equal(":2", client.Text("WAIT", 2, 30_000));
            Assert.Equal(2, Ask(node, "WAITAOF", 0, 2, 30_000)[1].Integer);

            var role = node == leader ? "master" : "slave";
            Assert.Equal(role, Ask(node, "ROLE")[0].Text);
            Assert.Contains($"role:{role}", Ask(node, "INFO").Text, StringComparison.Ordinal);
            Assert.InRange(Ask(node, "CLIENT", "ID").Integer, 1, int.MaxValue);
        }

        Assert.Equal("+OK", Ask(leader, "CONFIG", "SET", "requirepass", "secret").ToString());
        var stranger = AtBalancerPort(leader);
        Assert.StartsWith("-NOAUTH", stranger.Text("CLIENT", "LIST"), StringComparison.Ordinal);
        Assert.Equal("+OK", stranger.Text("AUTH", "secret"));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void ACursorOfAnAggregationWorksAtEveryNode(int protocol)
    {
        var pool = _cluster.Nodes.Select(AtBalancerPort).ToArray();
        Assert.Equal("+OK", pool[0].Text("FT.CREATE", "i", "SCHEMA", "n", "NUMERIC"));

        // Each page needs several answers between the members.
        for (var i = 0; i < 12; i++)
        {
            Assert.Equal(":2", pool[0].Text("HSET", $"k{i}", "n", i, "body", new string('x', 40_000)));
        }

        Assert.All(pool, client => Assert.False(client.Call("HELLO", protocol).IsError));
        Assert.Equal(Pages(_ => pool[0]), Pages(page => pool[page % pool.Length]));

        var id = Open()[1].Integer;
        Assert.Equal("+OK", pool[0].Text("ACL", "SETUSER", "other", "on", "nopass", "+@all", "~*"));
        _cluster.WaitUntil(() => !pool[2].Call("AUTH", "other", "x").IsError, "the user is missing");
        Assert.Equal($"-Cursor not found, id: {id}", pool[2].Text("FT.CURSOR", "READ", "i", id));
        Assert.Equal("+OK", pool[1].Text("FT.CURSOR", "DEL", "i", id));
        Assert.Equal("-Cursor does not exist", pool[0].Text("FT.CURSOR", "DEL", "i", id));

        id = Open()[1].Integer;
        Assert.Equal("+OK", pool[0].Text("ACL", "SETUSER", "default", "resetkeys", "~other"));
        Assert.StartsWith("-NOPERM", pool[1].Text("FT.CURSOR", "READ", "i", id), StringComparison.Ordinal);
        Assert.Equal("-Cursor does not exist", pool[0].Text("FT.CURSOR", "DEL", "i", id));

        RespValue Open() => pool[0].Call("FT.AGGREGATE", "i", "*", "LOAD", "*", "WITHCURSOR", "COUNT", 2);

        List<string> Pages(Func<int, RespClient> clientOf)
        {
            var page = Open();
            List<string> pages = [page[0].ToString()];
            while (page[1].Integer != 0)
            {
                page = clientOf(pages.Count).Call("FT.CURSOR", "READ", "i", page[1].Integer);
                Assert.False(page.IsError, page.ToString());
                pages.Add(page[0].ToString());
            }

            return pages;
        }
    }

    [Fact]
    public void ClientCommandsReachTheConnectionsOfAllNodes()
    {
        var admin = AtBalancerPort(_cluster.Nodes[1]);
        _cluster.WaitUntil(() => !admin.Call("CLIENT", "LIST").IsError, "the members do not answer");

        // The lines of each node need several pages, and each name is longer than a page.
        var workers = _cluster.Nodes.SelectMany(node => Enumerable.Range(0, 10).Select(i => i == 0 ? Own(Connect(node)) : AtBalancerPort(node))).ToArray();
        foreach (var worker in workers)
        {
            Assert.Equal("+OK", worker.Text("CLIENT", "SETNAME", "worker"));
            Assert.Equal("+OK", worker.Text("CLIENT", "SETINFO", "LIB-NAME", new string('x', 40_000)));
        }

        var ids = IdsIn(admin.Call("CLIENT", "LIST", "NAME", "worker"));
        Assert.Equal(30, ids.Length);
        Assert.Distinct(ids);
        Assert.All(ids, static id => Assert.InRange(id, 1, (1L << 53) - 1));
        Assert.Equal(10, IdsIn(workers[0].Call("CLIENT", "LIST", "NAME", "worker")).Length);

        var far = workers[^1];
        var farId = far.Call("CLIENT", "ID").Text;
        Assert.Equal($"{Assert.Single(IdsIn(admin.Call("CLIENT", "LIST", "ID", farId)))}", farId);
        Assert.StartsWith("-ERR The client ID", admin.Text("CLIENT", "TRACKING", "ON", "REDIRECT", farId), StringComparison.Ordinal);
        far.Send("BLPOP", "jobs", 0);
        far.Flush();
        _cluster.WaitUntil(() => admin.Text("CLIENT", "UNBLOCK", farId, "ERROR") == ":1", "the client does not block");
        Assert.StartsWith("-UNBLOCKED", far.Read().ToString(), StringComparison.Ordinal);

        _ = admin.Call("MULTI");
        _ = admin.Call("CLIENT", "KILL", "ID", farId);
        _ = admin.Call("CLIENT", "KILL", "ID", farId);
        Assert.Equal("[:1, :0]", admin.Text("EXEC"));
        var address = workers[0].Call("CLIENT", "INFO").Text.Split(' ')[1]["addr=".Length..];
        Assert.Equal("+OK", admin.Text("CLIENT", "KILL", address));
        Assert.Equal("-ERR No such client", admin.Text("CLIENT", "KILL", address));
        Assert.Equal("-ERR syntax error", admin.Text("CLIENT", "LIST", "NAME"));
        Assert.StartsWith("-ERR the filters are longer", admin.Text("CLIENT", "LIST", "NAME", new string('x', 40_000)), StringComparison.Ordinal);

        Assert.Equal("+OK", admin.Text("CLIENT", "SETNAME", "worker"));
        Assert.Equal(":28", admin.Text("CLIENT", "KILL", "NAME", "worker"));
        Assert.Equal(":1", admin.Text("CLIENT", "KILL", "NAME", "worker", "SKIPME", "no"));
        Assert.All(_clients, static client => Assert.Empty(client.ReadToEnd()));
    }

    [Fact]
    public void ASilentMemberFailsTheCommandsThatConcernIt()
    {
        var leader = _cluster.WaitForLeader();
        var followers = _cluster.Nodes.Where(node => node != leader).ToArray();
        var admin = AtBalancerPort(followers[0]);
        var reachable = AtBalancerPort(leader).Call("CLIENT", "ID").Text;
        var unreachable = AtBalancerPort(followers[1]).Call("CLIENT", "ID").Text;
        var silence = $"member {followers[1].Advertised} does not answer";
        followers[1].Pause();
        Assert.Equal("+OK", admin.Text("SET", "key", 1));
        Assert.Equal(":1", admin.Text("WAIT", 2, 200));

        followers[1].Kill9();
        Assert.True(SpinWait.SpinUntil(() => admin.Call("CLIENT", "LIST").Text.Contains($"id={reachable} ", StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
        Assert.StartsWith($"-UNKNOWN {silence}", admin.Text("CLIENT", "UNBLOCK", unreachable), StringComparison.Ordinal);
        Assert.StartsWith($"-UNKNOWN {silence}", admin.Text("CLIENT", "KILL", "TYPE", "pubsub"), StringComparison.Ordinal);
        Assert.Equal(":1", admin.Text("CLIENT", "KILL", "ID", reachable));

        // This node may be the one that is cut off.
        leader.Kill9();
        Assert.StartsWith("-ERR the list would be incomplete: member", admin.Text("CLIENT", "LIST"), StringComparison.Ordinal);
    }

    private static long[] IdsIn(RespValue list)
    {
        Assert.False(list.IsError, list.Text);
        return [.. list.Text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => long.Parse(line.Split(' ')[0]["id=".Length..]))];
    }

    [GeneratedRegex(@"balancer's clients on 127\.0\.0\.1:(?<port>\d+)")]
    private static partial Regex Listening();

    private RespClient AtBalancerPort(ClusterNode node) =>
        Own(new RespClient(int.Parse(Listening().Match(node.Process.LogWith("balancer's clients")).Groups["port"].Value), Patience));

    private RespClient Own(RespClient client)
    {
        _clients.Add(client);
        return client;
    }
}
