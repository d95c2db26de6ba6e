using System.Globalization;
using System.Net.Sockets;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Clients that wait for elements of lists, sorted sets and streams while the leader dies.</summary>
public sealed class WaitingTests
{
    private const int ClientsPerNode = 4;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    /// <summary>How a client waits, and how another one adds the element with a number.</summary>
    private static readonly (string Wait, string Add)[] Kinds =
    [
        ("BLPOP list 0", "RPUSH list {0}"),
        ("BZPOPMIN board 0", "ZADD board {0} member:{0}"),
        ("XREADGROUP GROUP workers all COUNT 1 BLOCK 0 STREAMS stream >", "XADD stream * number {0}"),
    ];

    [Fact]
    public void AWaitGoesOnThroughAnElectionAndTheNextLeaderServesItOnce()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        _ = Call(leader, "XGROUP CREATE stream workers $ MKSTREAM");
        var survivors = cluster.Nodes.Where(node => node != leader).ToArray();
        var waiting = Kinds.Select(kind => survivors
            .SelectMany(node => Enumerable.Range(0, ClientsPerNode).Select(_ => Wait(node, kind.Wait))).ToArray()).ToArray();
        cluster.WaitUntil(() => survivors.All(static node => CountBlocked(node) == Kinds.Length * ClientsPerNode), "the clients do not wait");

        leader.Kill9();
        _ = cluster.WaitForLeader(leader);
        for (var i = 0; i < Kinds.Length; i++)
        {
            RequireEachServedOnce(cluster, survivors, waiting[i], Kinds[i].Add);
        }

        Assert.All(survivors, static node => Assert.Equal(0, CountBlocked(node)));
        Array.ForEach([.. waiting.SelectMany(static clients => clients)], static client => client.Dispose());
    }

    [Fact]
    public void AFollowerFinishesItsChainOfMovesAndCountsOnlyItsOwnClientsErrors()
    {
        using var cluster = Harness.Cluster.Start(3);
        var leader = cluster.WaitForLeader();
        var follower = cluster.Nodes.First(node => node != leader);
        using RespClient first = Wait(follower, "BLMOVE a b LEFT LEFT 0"), second = Wait(follower, "BLMOVE b c LEFT LEFT 0");
        cluster.WaitUntil(() => CountBlocked(follower) == 2, "the clients do not wait");
        _ = Call(leader, "RPUSH a x");
        using var client = Harness.Cluster.Connect(follower, Patience);
        Assert.Equal(":1", client.Text("LLEN", "c"));

        Assert.True(client.Call("EVAL", "return redis.call('incr', 'c')", "0").IsError);
        foreach (var node in cluster.Nodes)
        {
            using var observer = Harness.Cluster.Connect(node, Patience);
            Assert.Equal(":1", observer.Text("LLEN", "c"));
            var info = observer.Call("INFO", "commandstats", "errorstats").Text;
            Assert.Equal(node == follower, info.Contains("errorstat_WRONGTYPE:count=1\r", StringComparison.Ordinal));
            Assert.Equal(node == follower, info.Contains("cmdstat_incr:calls=1,", StringComparison.Ordinal));
        }
    }

    /// <summary>One element at a time: each time one client more has an answer, and the others wait.</summary>
    private static void RequireEachServedOnce(Harness.Cluster cluster, ClusterNode[] nodes, RespClient[] clients, string add)
    {
        for (var i = 1; i <= clients.Length; i++)
        {
            _ = Call(nodes[i % nodes.Length], string.Format(CultureInfo.InvariantCulture, add, i));
            cluster.WaitUntil(() => clients.Count(static client => client.Socket.Poll(0, SelectMode.SelectRead)) == i, $"element {i} is not taken once");
        }

        Assert.Equal(Enumerable.Range(1, clients.Length), clients.Select(static client => Number(client.Read())).Order());
    }

    private static RespClient Wait(ClusterNode node, string command)
    {
        var client = Harness.Cluster.Connect(node, Patience);
        client.Send(Words(command));
        client.Flush();
        return client;
    }

    /// <summary>Element, score or field: each kind of reply ends with the number.</summary>
    private static int Number(RespValue reply) =>
        reply.Items is { } items ? Number(items[^1]) : int.Parse(reply.Text, CultureInfo.InvariantCulture);

    private static RespValue Call(ClusterNode node, string command)
    {
        var reply = Harness.Cluster.Ask(node, Words(command));
        Assert.False(reply.IsError, reply.ToString());
        return reply;
    }

    private static RespArgument[] Words(string command) => [.. command.Split(' ').Select(static word => (RespArgument)word)];

    private static int CountBlocked(ClusterNode node)
    {
        const string Field = "blocked_clients:";
        var line = Call(node, "INFO clients").Text.Split("\r\n").Single(static line => line.StartsWith(Field, StringComparison.Ordinal));
        return int.Parse(line[Field.Length..], CultureInfo.InvariantCulture);
    }
}
