using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary><c>--announce</c> in each reply that names a node. Nobody calls these addresses; KvNode.Clients.Tests has clients that do.</summary>
public sealed class AnnounceTests : IDisposable
{
    private readonly TempDirectory _directory = new("announce");
    private readonly List<NodeProcess> _nodes = [];

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public void EachReplyNamesTheAnnouncedAddressAlsoOfAnotherShardAndOfAMemberThatIsDown()
    {
        int[] sentinels = [Ports.Free(), Ports.Free()];
        var a = Start("a.invalid:1", "--sentinel-addr", $"127.0.0.1:{sentinels[0]}");
        var b = Start("b.invalid:2", "--join", $"127.0.0.1:{a.Port}", "--follower", "moved", "--sentinel-addr", $"127.0.0.1:{sentinels[1]}");
        var c = Start("c.invalid:3", "--join", $"127.0.0.1:{a.Port}", "--follower", "try");
        var shard = Start("d.invalid:4");
        Expect(a.Port, "SENTINEL CKQUORUM mymaster", "OK 3");
        Expect(shard.Port, $"CLUSTER MEET 127.0.0.1 {a.Port}", "+OK");
        Expect(a.Port, $"RAFT TRANSFER 127.0.0.1:{a.Port}", "+OK");

        Expect(b.Port, "SET foo 1", "-MOVED 12182 a.invalid:1");
        Expect(c.Port, "SET foo 1", "-TRY a.invalid:1");
        Expect(c.Port, "MULTI;GET foo;EXEC", "-TRY a.invalid:1");
        Expect(shard.Port, "GET foo", "-MOVED 12182 a.invalid:1");
        Expect(b.Port, "RAFTLEADER", "a.invalid:1");
        Expect(b.Port, "ROLE", "\"a.invalid\", :1");
        Expect(a.Port, "ROLE", "\"b.invalid\", \"2\"", "\"c.invalid\", \"3\"");
        Expect(b.Port, "INFO replication", "master_host:a.invalid", "master_port:1\\x0d");
        Expect(a.Port, "INFO replication", "ip=b.invalid,port=2,", "ip=c.invalid,port=3,");
        Expect(c.Port, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "[\"a.invalid\", \"1\"]");
        Expect(c.Port, "SENTINEL MASTERS", "\"ip\", \"a.invalid\", \"port\", \"1\"", "\"num-slaves\", \"2\"");
        Expect(c.Port, "SENTINEL REPLICAS mymaster", "b.invalid:2", "c.invalid:3", "\"master-host\", \"a.invalid\"");
        Expect(c.Port, "SENTINEL SENTINELS mymaster", "\"a.invalid\", \"port\", \"1\"", "\"b.invalid\", \"port\", \"2\"");
        Expect(c.Port, "SENTINEL MONITOR mymaster b.invalid 2 2", "+OK");
        Expect(sentinels[1], "SENTINEL SENTINELS mymaster", $"\"a.invalid\", \"port\", \"{sentinels[0]}\"");
        Expect(sentinels[1], "INFO sentinel", "address=a.invalid:1,slaves=2");
        foreach (var port in (int[])[b.Port, shard.Port])
        {
            Expect(port, "CLUSTER NODES", "a.invalid:1@", "b.invalid:2@", "c.invalid:3@", "d.invalid:4@");
            Expect(port, "CLUSTER SLOTS", ":16383, [\"a.invalid\", :1,", "\"b.invalid\", :2", "\"c.invalid\", :3");
            Expect(port, "CLUSTER SHARDS", ":1, \"ip\", \"a.invalid\", \"endpoint\", \"a.invalid\"", "d.invalid");
        }

        Assert.DoesNotContain(".invalid", Ask(b.Port, "RAFT SERVER LIST") + Ask(b.Port, "RAFTPEERS") + Ask(b.Port, "INFO raft"), StringComparison.Ordinal);

        using var subscriber = new RespClient(sentinels[1], Patience);
        _ = subscriber.Call("SUBSCRIBE", "+switch-master");
        a.Kill9();
        Assert.Matches(@"^mymaster [abc]\.invalid \d [abc]\.invalid \d$", subscriber.Read()[2].Text);

        // This process has never met the dead member, and it announces another address.
        c.Kill9();
        string[] arguments = [.. c.Options.Arguments.Select(static word => word == "c.invalid:3" ? "e.invalid:5" : word)];
        _nodes.Add(NodeProcess.Spawn(c.Options with { Arguments = arguments }, c.Port));
        _nodes[^1].WaitUntilReady(Patience);
        Assert.All([b.Port, c.Port, shard.Port], port => Expect(port, "CLUSTER NODES", "a.invalid:1@0 slave,fail", "b.invalid:2@", "e.invalid:5@"));
    }

    [Fact]
    public void TheRedisThatANodeFollowsListsItUnderThatAddress()
    {
        using var servers = new RedisServers();
        var source = servers.Start();
        using var node = NodeProcess.Start(_directory.Sub("data"), "--replica-announce-ip", "a.invalid", "--replica-announce-port", "1");
        Expect(node.Port, $"REPLICAOF 127.0.0.1 {source.Port}", "+OK");
        Expect(source.Port, "INFO replication", "ip=a.invalid,port=1,");
    }

    /// <param name="commands">With semicolons between them.</param>
    /// <returns>The last reply.</returns>
    private static string Ask(int port, string commands)
    {
        using var client = new RespClient(port, Patience);
        return commands.Split(';').Select(command => client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)])).ToList()[^1];
    }

    /// <summary>Waits for a reply that has these parts, and no node's real address.</summary>
    private static void Expect(int port, string commands, params string[] parts)
    {
        var reply = "";
        Until(
            () => !(reply = Ask(port, commands)).Contains("127.0.0.1", StringComparison.Ordinal) && Array.TrueForAll(parts, part => reply.Contains(part, StringComparison.Ordinal)),
            () => $"{commands}: {reply}");
    }

    /// <summary>No election may come by itself while the test expects the first node to lead.</summary>
    private NodeProcess Start(string announced, params string[] arguments)
    {
        _nodes.Add(NodeProcess.Start(_directory.Sub($"{_nodes.Count}"), ["--cluster-mode", "--election-timeout", "5000", "--announce", announced, .. arguments]));
        return _nodes[^1];
    }
}
