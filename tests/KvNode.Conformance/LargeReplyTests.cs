using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A reply may be larger than what a client's replies may take in memory: the client gets it in pieces.</summary>
public sealed class LargeReplyTests
{
    // The shortest reply is then a fifth longer than the output buffer.
    private const int Items = 48_000;

    [Fact]
    public void LargeRepliesGoToTheClientInPieces()
    {
        using var directory = new TempDirectory("large");
        using var node = NodeProcess.Start(directory.Sub("data"), "--max-value", "1mb", "--client-output-buffer", "2mb");
        using var client = node.Connect(TimeSpan.FromMinutes(1));
        for (var i = 0; i < Items; i += 1000)
        {
            Fill(client, i, 1000);
        }

        foreach (var line in (string[])
            [
                "SMEMBERS set", "LRANGE list 0 -1", "HKEYS hash", "HVALS hash", "HGETALL hash", "SUNION set none", "SINTER set set", "SDIFF set none",
                "ZRANGE zset 0 -1", "ZRANGEBYSCORE zset -inf +inf", "ZRANGE zset - + BYLEX", "XRANGE stream - +", "XREAD STREAMS stream 0",
            ])
        {
            // Another command waits behind it.
            client.Send([.. line.Split(' ').Select(static word => (RespArgument)word)]);
            client.Send("PING");
            client.Flush();
            var names = Words(client.Read()).Where(static word => word.StartsWith("an item", StringComparison.Ordinal)).Distinct();
            Assert.Equal(Enumerable.Range(0, Items).Select(Name), names);
            Assert.Equal("+PONG", client.Read().ToString());
        }

        var value = new string('v', 1 << 20);
        Assert.Equal("+OK", client.Text("SET", "string", value));
        Assert.Equal(Enumerable.Repeat(value, 20), client.Call(["MGET", .. Enumerable.Repeat<RespArgument>("string", 20)]).Texts());
        Assert.Equal("-WRONGTYPE Operation against a key holding the wrong kind of value", client.Text("SMEMBERS", "list"));
    }

    private static void Fill(RespClient client, int first, int count)
    {
        RespArgument[] names = [.. Enumerable.Range(first, count).Select(static number => (RespArgument)Name(number))];
        client.Send(["SADD", "set", .. names]);
        client.Send(["RPUSH", "list", .. names]);
        client.Send(["HSET", "hash", .. names.SelectMany(static name => (RespArgument[])[name, name])]);
        client.Send(["ZADD", "zset", .. names.SelectMany(static name => (RespArgument[])["0", name])]);
        for (var i = 0; i < count; i++)
        {
            client.Send("XADD", "stream", $"{first + i + 1}", "field", names[i]);
        }

        client.Flush();
        for (var replies = 4 + count; replies > 0; replies--)
        {
            Assert.False(client.Read().IsError);
        }
    }

    private static IEnumerable<string> Words(RespValue reply) => reply.Items is { } items ? items.SelectMany(Words) : [reply.Text];

    private static string Name(int number) => $"an item with a name that is not short {number:d8}";
}
