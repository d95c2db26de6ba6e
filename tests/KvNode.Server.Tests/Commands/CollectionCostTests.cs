using System.Diagnostics;
using KvNode.Commands.Types.SortedSets;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Commands for a few members cost the same in a collection of a million as in one of a thousand.</summary>
/// <remarks>The tests compare processor times of one run, taken in turn. So a slow machine is slow for both.</remarks>
public sealed class CollectionCostTests(LargeCollections collections) : IClassFixture<LargeCollections>
{
    private const int Calls = 100;
    private const int Rounds = 7;

    // Cache misses make the large collection up to three times as costly. A walk over it costs a thousand times as much.
    private const int TimesMax = 30;

    private readonly LoneNode _node = collections.Node;

    /// <summary>Of each line: <c>{key}</c> is the collection, <c>{old}</c> a random member or id, and <c>{new}</c> one that it never had.</summary>
    [Theory]
    [InlineData("hash", "HSET {key} {new} v; HDEL {key} {new}")]
    [InlineData("hash", "HSET {key} {old} v; HINCRBY {key} n 1")]
    [InlineData("hash", "HGET {key} {old}; HMGET {key} {old} {new}; HLEN {key}")]
    [InlineData("hash", "HSCAN {key} 0 COUNT 5; HRANDFIELD {key}")]
    [InlineData("list", "LPUSH {key} {new}; RPUSH {key} {new}; LPOP {key}; RPOP {key}")]
    [InlineData("list", "LINDEX {key} {old}; LRANGE {key} {old} {old}; LSET {key} {old} v")]
    [InlineData("set", "SADD {key} {new}; SREM {key} {new}")]
    [InlineData("set", "SISMEMBER {key} {old}; SCARD {key}; SSCAN {key} 0 COUNT 5; SRANDMEMBER {key}")]
    [InlineData("set", "SPOP {key} 2; SADD {key} {new} {new}x")]
    [InlineData("zset", "ZADD {key} {old} {new}; ZREM {key} {new}")]
    [InlineData("zset", "ZINCRBY {key} 1 {old}; ZSCORE {key} {old}")]
    [InlineData("zset", "ZRANGEBYSCORE {key} {old} +inf LIMIT 0 3; ZREVRANGE {key} 0 2; ZRANGE {key} 0 2")]
    [InlineData("zset", "ZADD {key} -1 {new}; ZPOPMIN {key}; ZADD {key} inf {new}; ZPOPMAX {key}")]
    [InlineData("zset", "ZRANK {key} {old}; ZRANGE {key} {old} {old}; ZCOUNT {key} {old} +inf")]
    [InlineData("stream", "XADD {key} {new}-1 f v; XDEL {key} {new}-1")]
    [InlineData("stream", "XRANGE {key} {old} {old}; XREVRANGE {key} {old} - COUNT 1; XREAD COUNT 1 STREAMS {key} {old}; XLEN {key}")]
    [InlineData("stream", "XREADGROUP GROUP g c COUNT 1 STREAMS {key} >; XACK {key} g {next}")]
    public void ACollectionOfAMillionCostsAsOneOfAThousand(string type, string commands)
    {
        using var client = _node.Connect();
        var (few, many) = ($"{type}{LargeCollections.Few}", $"{type}{LargeCollections.Many}");
        if (type == "stream")
        {
            _ = client.Ask("XGROUP", "CREATE", few, "g", "0");
            _ = client.Ask("XGROUP", "CREATE", many, "g", "0");
        }

        MakeRanksQuick(client, type, many);
        var random = new Random(1);
        var (costs, costsOfMany) = (new List<double>(), new List<double>());
        for (var round = 0; round < Rounds; round++)
        {
            costs.Add(Cost(client, Pipeline(commands, few, LargeCollections.Few, round, random)));
            costsOfMany.Add(Cost(client, Pipeline(commands, many, LargeCollections.Many, round, random)));
        }

        var (cost, costOfMany) = (Median(costs), Median(costsOfMany));
        Console.WriteLine($"{costOfMany / cost:f2} times {1000 * cost / Calls:f1} us: {commands}");
        Assert.True(costOfMany <= TimesMax * cost, $"{costOfMany} ms, and {cost} ms for {LargeCollections.Few} members: {commands}");
    }

    /// <summary>A walk over 4,000 members would take thirteen times as long as one over 300.</summary>
    [Theory]
    [InlineData("ZCOUNT", "0 0")]
    [InlineData("ZLEXCOUNT", "- +")]
    public void AWideCountInAMiddleSortedSetWalksNoRange(string command, string range)
    {
        using var client = _node.Connect();
        Dictionary<int, List<double>> costs = new() { [300] = [], [4000] = [] };
        foreach (var members in costs.Keys)
        {
            _ = client.Ask(Encode($"ZADD {command}{members} {string.Join(' ', Enumerable.Range(0, members).Select(static i => $"0 member{i}"))}"));
        }

        // The sizes take turns, so that both meet equally warm code.
        for (var round = 1; round <= Rounds; round++)
        {
            foreach (var (members, rounds) in costs)
            {
                // The counts must follow the writes.
                var count = Encode($"{command} {command}{members} {range}");
                _ = client.Ask("ZADD", $"{command}{members}", "0", $"new{round}");
                Assert.Equal($":{members + round}\r\n", client.Ask(count));
                rounds.Add(Cost(client, [.. Enumerable.Repeat(count, Calls)]));
            }
        }

        var (cost, costOfMany) = (Median(costs[300]), Median(costs[4000]));
        Assert.True(costOfMany <= 5 * cost, $"{costOfMany} ms, and {cost} ms for 300 members");
    }

    /// <summary>Whatever is not done in pieces, or on a thread of its own, lets the other client have one turn at most.</summary>
    [Theory]
    [InlineData("HGETALL hash1000000")]
    [InlineData("HRANDFIELD hash1000000 1000000")]
    [InlineData("LRANGE list1000000 0 -1")]
    [InlineData("SORT list1000000 ALPHA LIMIT 0 1")]
    [InlineData("SMEMBERS set1000000")]
    [InlineData("SINTER set1000000 set1000000")]
    [InlineData("SDIFF set1000000 set1000000")]
    [InlineData("ZRANGE zset1000000 0 -1 WITHSCORES")]
    [InlineData("ZREVRANGEBYSCORE zset1000000 +inf -inf")]
    [InlineData("ZUNION 1 zset1000000")]
    [InlineData("XRANGE stream1000000 - +")]
    [InlineData("XREAD STREAMS stream1000000 0")]
    [InlineData("XREAD BLOCK 0 STREAMS stream1000000 0")]
    public void OthersAreServedDuringALargeRead(string command)
    {
        const int ServedMin = 15;
        BusyMachine.RequireInTime(() =>
        {
            // The turns divide the read's time. The limit holds if there are at least so many of them.
            var clock = Stopwatch.StartNew();
            var served = ServedDuring(command);
            clock.Stop();
            return [new($"the mean wait for a turn during {command}", clock.Elapsed / (served + 1), clock.Elapsed / ServedMin)];
        });
    }

    /// <summary>Each new score leaves a deleted item in the write buffer.</summary>
    [Fact]
    public void OthersDoNotWaitForAWalkOverDeletedItems()
    {
        const int Members = 1_000;
        const int Scores = 400_000;
        var waitMax = TimeSpan.FromMilliseconds(20);
        using (var client = _node.Connect())
        {
            var random = new Random(1);
            for (var i = 0; i < Scores; i += Members)
            {
                var pairs = Enumerable.Range(0, Members).SelectMany(member => (byte[][])[Wire.Bytes($"{random.NextDouble()}"), Wire.Bytes($"{member}")]);
                _ = client.Ask(Wire.Encode([Wire.Bytes("ZADD"), Wire.Bytes("scores"), .. pairs]).Raw);
            }
        }

        // Other work of the machine costs the thread time too: only what is slow each time is slow.
        BusyMachine.RequireInTime(() =>
        {
            using var client = _node.Connect();
            _node.Forget();
            Assert.Equal("*2\r\n", client.Ask("ZRANGE", "scores", "500", "501")[..4]);
            return [new("the longest turn", _node.Turns.Longest, waitMax)];
        });
    }

    /// <summary>No single round decides, neither a costly one nor a cheap one.</summary>
    private static double Median(List<double> costs) => costs.Order().ElementAt(costs.Count / 2);

    private static byte[][] Pipeline(string commands, string key, int members, int round, Random random)
    {
        var raw = new List<byte[]>();
        for (var i = 0; i < Calls; i++)
        {
            var number = (round * Calls) + i + 1;
            var line = commands.Replace("{key}", key, StringComparison.Ordinal).Replace("{old}", $"{random.Next(1, members)}", StringComparison.Ordinal)
                .Replace("{new}", $"{100_000_000 + number}", StringComparison.Ordinal).Replace("{next}", $"{number}", StringComparison.Ordinal);
            raw.AddRange(line.Split("; ").Select(Encode));
        }

        return [.. raw];
    }

    private static Task<string> BeginAsync(LoneNode.LoneClient client, string command) => client.Begin(Encode(command));

    private static byte[] Encode(string command) => Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]).Raw;

    /// <summary>Both clients run on the node's own thread, so that their turns do not wait for a CPU while the read has one.</summary>
    private int ServedDuring(string command)
    {
        using var reader = _node.Connect();
        using var other = _node.Connect();
        var served = 0;
        _node.Turns.Run(async () =>
        {
            var reading = BeginAsync(reader, command);
            while (!reading.IsCompleted)
            {
                Assert.Equal("+OK\r\n", await BeginAsync(other, "SET k v"));
                Assert.Equal("$1\r\nv\r\n", await BeginAsync(other, "GET k"));
                served++;
            }
        }).GetAwaiter().GetResult();
        return served;
    }

    /// <summary>In milliseconds.</summary>
    private double Cost(LoneNode.LoneClient client, byte[][] pipeline)
    {
        var before = _node.Worked;
        _ = client.Ask(pipeline);
        return (_node.Worked - before).TotalMilliseconds;
    }

    /// <summary>The first question about a rank walks, and lets the next entries count the members.</summary>
    private void MakeRanksQuick(LoneNode.LoneClient client, string type, string key)
    {
        while (type == "zset" && !IsRankQuick())
        {
            _ = client.Ask("ZRANK", key, "1");
            _ = client.Ask("SET", "k", "v");
        }

        bool IsRankQuick()
        {
            using var view = _node.Store.OpenView();
            using var set = view.SortedSet(Wire.Bytes(key));
            return set.IsRankQuick;
        }
    }
}
