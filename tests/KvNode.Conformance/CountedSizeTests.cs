using System.Globalization;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>A <c>maxmemory</c> that was chosen for Redis or Valkey holds as much data here.</summary>
public sealed class CountedSizeTests
{
    // Lua that fills the key k, whose number is i. The loops go element by element, so that collections outgrow their heads.
    private static readonly (string Name, int Keys, string Fill)[] Shapes =
    [
        ("short strings", 5000, "c('SET', k, 'value-' .. i)"),
        ("sessions", 5000, "c('SET', k, ('x'):rep(100), 'EX', 9999)"),
        ("tiny hashes", 2000, "c('HSET', k, 'name', 'ann', 'visits', i)"),
        ("small hashes", 200, "for n = 1, 100 do c('HSET', k, 'field' .. n, n) end"),
        ("hashes with TTLs", 200, "for n = 1, 50 do c('HSETEX', k, 'EX', 9999, 'FIELDS', 1, 'field' .. n, 'value') end"),
        ("a large hash", 1, "for n = 1, 20000 do c('HSET', k, 'field' .. n, 'value' .. n) end"),
        ("tiny sets of integers", 1000, "for n = 1, 40 do c('SADD', k, 1000000000 + n) end"),
        ("small sets of integers", 100, "for n = 1, 400 do c('SADD', k, 1000000000 + n) end"),
        ("small sets of words", 200, "for n = 1, 100 do c('SADD', k, 'member-' .. n) end"),
        ("a large set", 1, "for n = 1, 20000 do c('SADD', k, 'member-' .. n) end"),
        ("tiny sorted sets", 1000, "for n = 1, 20 do c('ZADD', k, n, 'user' .. n) end"),
        ("small sorted sets", 300, "for n = 1, 100 do c('ZADD', k, n, n) end"),
        ("small sorted sets of words", 200, "for n = 1, 100 do c('ZADD', k, n, 'member-' .. n) end"),
        ("a large sorted set", 1, "for n = 1, 20000 do c('ZADD', k, n, 'member-' .. n) end"),
        ("tiny lists", 1000, "for n = 1, 40 do c('RPUSH', k, 1000000 + n) end"),
        ("a list of ids", 1, "for n = 1, 30000 do c('RPUSH', k, 1000000 + n) end"),
        ("a stream", 1, "for n = 1, 20000 do c('XADD', k, '*', 'temperature', n % 40, 'humidity', n % 100) end"),
    ];

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void DataCountsAboutWhatItTakesThere(Oracle oracle)
    {
        using var directory = new TempDirectory("counted");
        using var redis = RedisProcess.Start(oracle, []);
        using var node = NodeProcess.Start(directory.Path, ["--maxmemory", "1gb"]);
        using var theirs = redis.Connect(Patience);
        using var ours = node.Connect(Patience);
        var ratios = Array.ConvertAll(Shapes, shape => (shape.Name, Ratio: (double)Growth(ours, shape) / GrowthFromEmpty(theirs, shape)));
        Assert.True(Array.TrueForAll(ratios, static shape => shape.Ratio is > 0.33 and < 1.1), string.Join('\n', ratios));
    }

    /// <summary>Redis frees an outgrown table of keys at some later time, which would be subtracted from the next shape.</summary>
    private static long GrowthFromEmpty(RespClient client, (string Name, int Keys, string Fill) shape)
    {
        Assert.Equal("+OK", client.Text("FLUSHALL", "SYNC"));
        return Growth(client, shape);
    }

    private static long Growth(RespClient client, (string Name, int Keys, string Fill) shape)
    {
        var script = $"local c = redis.call for i = 1, ARGV[2] do local k = ARGV[1] .. ':' .. i {shape.Fill} end return 1";

        // The first run allocates what a command needs once, such as its statistics.
        Assert.Equal(":1", client.Text("EVAL", script, "0", $"first {shape.Name}", "1"));
        var before = UsedBytes(client);
        Assert.Equal(":1", client.Text("EVAL", script, "0", $"key{Array.IndexOf(Shapes, shape)}", $"{shape.Keys}"));
        return UsedBytes(client) - before;
    }

    private static long UsedBytes(RespClient client) =>
        long.Parse(client.Call("INFO", "memory").Text.Split("\nused_memory:")[1].Split('\r')[0], CultureInfo.InvariantCulture);
}
