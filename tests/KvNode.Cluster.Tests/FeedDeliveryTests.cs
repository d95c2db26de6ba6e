using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Each change gives one entry of a feed, at whichever node its reader is.</summary>
public sealed class FeedDeliveryTests
{
    private const int KeysPerScript = 1_000;

    /// <summary>Half of the keys are older than the feed. Leaders die while it reads their TTLs, and while keys are due.</summary>
    [Fact]
    public void EachKeyThatExpiresWhileLeadersDieGivesOneEntry()
    {
        const string Set = "redis.call('SET', 'timer:' .. i, '', 'EX', 86400)";
        var (keys, deaths) = Soak.IsOn ? (1_000_000, 10) : (12_000, 3);
        using var cluster = Start(3, Soak.IsOn ? new ClusterOptions { Arguments = [] } : null);
        using var client = new RetryingClient(cluster);
        var (position, resets, expiries, isOver) = ("0", 0, new int[keys], false);

        ForEachKey(client, 0, keys / 2, Set);
        _ = client.Require("FEED", "CREATE", "feed", "timer:", "MAXLEN", 4 * keys, "MAXBYTES", 1 << 30);
        cluster.WaitForLeader().Kill9();
        ForEachKey(client, keys / 2, keys / 2, Set);

        // The second reset says that the feed knows all TTLs.
        ReadUntil(() => resets >= 2);
        for (var first = 0; first < keys; first += keys / deaths)
        {
            cluster.Heal();
            var leader = cluster.WaitForLeader();

            // A repeated PEXPIRE cannot bring a key back, as a repeated SET could.
            ForEachKey(client, first, keys / deaths, "redis.call('PEXPIRE', 'timer:' .. i, 1 + i % 500, 'LT')");
            leader.Kill9();
        }

        cluster.Heal();
        ReadUntil(() => !expiries.Contains(0));
        cluster.WaitForLeader().RestartWith();
        _ = client.Require("SET", "timer:last", "", "PX", 1);
        ReadUntil(() => isOver);
        Assert.Equal((2, keys), (resets, expiries.Count(static count => count == 1)));
        cluster.RequireEqualStreams("feed");

        void ReadUntil(Func<bool> isSo)
        {
            while (!isSo())
            {
                var reply = client.Require("XREAD", "COUNT", 10_000, "BLOCK", 60_000, "STREAMS", "feed", position);
                Assert.False(reply.IsNull, $"nothing follows {position}; timer:{Array.IndexOf(expiries, 0)} has not expired");
                foreach (var entry in reply[0][1].Items!)
                {
                    position = entry[0].Text;
                    switch (entry[1].Field("op")!.Text, entry[1].Field("key")?.Text.Split(':')[1])
                    {
                        case ("reset", _): resets++; break;
                        case ("expired", "last"): isOver = true; break;
                        case ("expired", { } number): expiries[int.Parse(number)]++; break;
                        case var (op, _): Assert.Equal("put", op); break;
                    }
                }
            }
        }
    }

    [Fact]
    public async Task BlockedReadersAndGroupsAreServedAtEveryNode()
    {
        using var cluster = Start(3);
        using var client = new RetryingClient(cluster);
        _ = client.Require("FEED", "CREATE", "feed", "key:");
        var position = client.Require("FEED", "LIST", "feed")[0].Text;
        _ = client.Call("XGROUP", "CREATE", "feed", "workers", position);
        var readers = AtEachNode((reader, _) => reader.Require("XREAD", "COUNT", 3, "BLOCK", 0, "STREAMS", "feed", position));
        var workers = AtEachNode(static (worker, name) => worker.Require("XREADGROUP", "GROUP", "workers", name, "COUNT", 1, "BLOCK", 0, "STREAMS", "feed", ">"));
        cluster.WaitUntil(() => cluster.Nodes.All(static node => Ask(node, "INFO", "clients").Text.Contains("\nblocked_clients:2\r", StringComparison.Ordinal)), "a client does not wait");

        _ = client.Require("MSETNX", "key:c", 1, "key:a", 1, "other", 1, "key:b", 1);
        var revision = client.Require("GETREV", "key:a")[1].Text;
        string[] expected = [.. "abc".Select((name, at) => $"{revision}-{at} key:{name} {2 - at}")];
        Assert.All(await readers, entries => Assert.Equal(expected, entries));
        Assert.Equal(expected, (await workers).SelectMany(static entries => entries).Order(StringComparer.Ordinal));

        _ = client.Require("FEED", "CREATE", "feed", "key:", "MAXLEN", 1);
        _ = client.Require("DEL", "key:a", "key:b");
        foreach (var node in cluster.Nodes)
        {
            using var late = new RetryingClient(() => [node]);
            Assert.StartsWith("FEEDGAP ", late.Call("XREAD", "BLOCK", 0, "STREAMS", "feed", position).Text, StringComparison.Ordinal);
            Assert.StartsWith("FEEDGAP ", late.Call("XREADGROUP", "GROUP", "workers", "late", "BLOCK", 0, "STREAMS", "feed", ">").Text, StringComparison.Ordinal);
        }

        Task<string[][]> AtEachNode(Func<RetryingClient, int, RespValue> read) => Task.WhenAll(cluster.Nodes.Select(node => Task.Run(() =>
        {
            using var own = new RetryingClient(() => [node]);
            return Array.ConvertAll(read(own, node.Index)[0][1].Items!, static entry => $"{entry[0].Text} {entry[1].Field("key")!.Text} {entry[1].Field("left")!.Text}");
        })));
    }

    private static void ForEachKey(RetryingClient client, int first, int count, string statement)
    {
        for (var key = first; key < first + count; key += KeysPerScript)
        {
            _ = client.Require("EVAL", $"for i = ARGV[1] + 0, ARGV[1] + {KeysPerScript - 1} do {statement} end", 0, key);
        }
    }
}
