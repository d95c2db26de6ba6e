using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A payload of DUMP makes the same key at a redis-server, and the reverse.</summary>
public sealed class DumpTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    [Fact]
    public void ValuesGoToRedisAndBack() => Seeds.Run(nameof(ValuesGoToRedisAndBack), random =>
    {
        using var node = fixture.ConnectEmptied();
        using var redis = fixture.Redis.Connect();
        Assert.Equal("+OK", redis.Text("FLUSHALL"));
        for (var round = 0; round < 300; round++)
        {
            var command = Command(random);
            _ = node.Call(command);
            _ = redis.Call(command);
            Assert.Equal("+OK", Carry(node, redis, "there"));
            Assert.Equal("+OK", Carry(redis, node, "here"));
            Assert.Equal(Content(redis, "k"), Content(redis, "there"));
            Assert.Equal(Content(redis, "k"), Content(node, "here"));
            _ = node.Call("DEL", "k");
            _ = redis.Call("DEL", "k");
        }
    });

    private static string Carry(RespClient from, RespClient to, string key) =>
        to.Text("RESTORE", key, "0", from.Call("DUMP", "k").Bytes!, "REPLACE");

    private static string Content(RespClient client, string key) => client.Text("TYPE", key) switch
    {
        "+string" => client.Text("GET", key),
        "+set" => string.Join('|', client.Call("SMEMBERS", key).Texts().Order(StringComparer.Ordinal)),
        "+zset" => string.Join('|', client.Call("ZRANGE", key, "0", "-1", "WITHSCORES").ScoredTexts()),
        _ => Fields(client, key),
    };

    private static string Fields(RespClient client, string key) =>
        string.Join('|', client.Call("HGETALL", key).Items!.Select(static item => item.ToString()).Chunk(2).Select(static pair => $"{pair[0]}={pair[1]}").Order(StringComparer.Ordinal));

    /// <summary>Numbers of all sizes, texts that can be compressed and others, few fields and many.</summary>
    private static RespArgument[] Command(Random random)
    {
        RespArgument Value()
        {
            var bytes = new byte[(int)Math.Pow(30_000, random.NextDouble())];
            random.NextBytes(bytes.AsSpan(random.Next(bytes.Length)));
            return random.Next(3) == 0 ? $"{random.NextInt64() >> random.Next(64)}" : bytes;
        }

        if (random.Next(3) == 0)
        {
            return ["SET", "k", Value()];
        }

        if (random.Next(2) == 0)
        {
            var members = (int)Math.Pow(300, random.NextDouble());
            return ["ZADD", "k", .. Enumerable.Range(0, members).SelectMany(i => (RespArgument[])[Score(random), members > 50 ? $"{i}" : Value()])];
        }

        var fields = (int)Math.Pow(700, random.NextDouble());
        if (random.Next(3) == 0)
        {
            return ["SADD", "k", .. Enumerable.Range(0, fields).Select(i => fields % 2 == 0 ? $"{i * 37L * fields * fields}" : $"m{i}")];
        }

        return ["HSET", "k", .. Enumerable.Range(0, fields).SelectMany(i => (RespArgument[])[$"{i * 37}", fields > 50 ? "v" : Value()])];
    }

    private static RespArgument Score(Random random) => random.Next(4) switch
    {
        0 => random.Next(2) == 0 ? "inf" : "-inf",
        1 => $"{random.Next(-9, 1_000_000)}",
        _ => $"{random.NextDouble() * Math.Pow(10, random.Next(-9, 20)):R}",
    };
}
