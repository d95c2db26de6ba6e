using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>What clients that wait or listen see since Redis 7.2. Each test runs at the node (null) and at the newer servers.</summary>
public sealed class NewerSessionTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    public static TheoryData<Oracle?> Servers { get; } = new((Oracle?)null, Oracle.Redis8, Oracle.Valkey9);

    [Theory]
    [MemberData(nameof(Servers))]
    public void AWaitingClientThatHasLostItsRightsTakesNothing(Oracle? server)
    {
        using var admin = Connect(server);
        using var first = Connect(server);
        using var second = Connect(server);
        foreach (var (rule, error) in new[] { ("resetkeys", "No permissions to access a key"), ("-blpop", "User w has no permissions to run the 'blpop' command") })
        {
            Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "w", "on", "nopass", "~*", "+@all"));
            Assert.Equal("+OK", first.Text("AUTH", "w", "x"));
            Block(admin, 1, first, "BLPOP", "jobs", "0");
            Block(admin, 2, second, "BLPOP", "jobs", "0");
            Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "w", rule));
            Assert.Equal(":1", admin.Text("RPUSH", "jobs", "a"));
            Assert.Equal($"-NOPERM {error}", first.Read().ToString());
            Assert.Equal(["jobs", "a"], second.Read().Texts());
            Assert.Equal("w", admin.Call("ACL", "LOG", "1")[0].Field("username")!.Text);
        }
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public void AMessageToOneselfComesAfterTheReply(Oracle? server)
    {
        using var client = Connect(server);
        _ = client.Call("HELLO", "3");
        Assert.Equal('>', client.Call("SUBSCRIBE", "own").Type);
        for (var i = 0; i < 300; i++)
        {
            var reply = i % 2 == 0 ? client.Call("PUBLISH", "own", $"{i}") : client.Call("EVAL", "return redis.call('PUBLISH', 'own', ARGV[1])", "0", $"{i}");
            Assert.Equal(':', reply.Type);
            Assert.Equal(["message", "own", $"{i}"], client.Read().Texts());
        }
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public void AScriptCountsSubscribers(Oracle? server)
    {
        const string Call = "return redis.call(unpack(ARGV))";
        const string UntilNobodyListens = "for i = 1, 100 do if redis.call('PUBLISH', 'counted', i) == 0 then return i end end return 100";
        using var client = Connect(server);
        using var subscriber = Connect(server);
        Assert.Equal(":1", client.Text("EVAL", UntilNobodyListens, 0));
        _ = subscriber.Call("SUBSCRIBE", "counted");
        Assert.Equal(":100", client.Text("EVAL", UntilNobodyListens, 0));
        Assert.All(Enumerable.Range(1, 100), i => Assert.Equal(i, subscriber.Read()[2].Integer));

        _ = subscriber.Call("PSUBSCRIBE", "count*");
        _ = subscriber.Call("SSUBSCRIBE", "counted");
        Assert.Equal(":2", client.Text("EVAL", Call, 0, "PUBLISH", "counted", "m"));
        Assert.Equal(":1", client.Text("EVAL", Call, 0, "SPUBLISH", "counted", "m"));
        foreach (var eval in (string[])["EVAL", "EVAL_RO"])
        {
            Assert.Equal(["counted", "1", "counter", "0"], client.Call(eval, Call, 0, "PUBSUB", "NUMSUB", "counted", "counter").Texts());
            Assert.Equal(["counted", "1"], client.Call(eval, Call, 0, "PUBSUB", "SHARDNUMSUB", "counted").Texts());
            Assert.Equal(["counted"], client.Call(eval, Call, 0, "PUBSUB", "CHANNELS", "count*").Texts());
            Assert.Equal(["counted"], client.Call(eval, Call, 0, "PUBSUB", "SHARDCHANNELS").Texts());
            Assert.Equal(":1", client.Text(eval, Call, 0, "PUBSUB", "NUMPAT"));
        }
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public void APauseOfWritesBlocksWritersAndLetsReadingScriptsPass(Oracle? server)
    {
        const string Reader = "#!lua flags=no-writes\nreturn 1";
        using var admin = Connect(server);
        using var writer = Connect(server);
        var name = admin.Call("SCRIPT", "LOAD", Reader).Text;
        _ = admin.Call("FUNCTION", "LOAD", "#!lua name=p\nredis.register_function{function_name='look', callback=function() return 1 end, flags={'no-writes'}}");
        Assert.Equal("+OK", admin.Text("CLIENT", "PAUSE", "600000", "WRITE"));
        try
        {
            Block(admin, 1, writer, "EVAL", "#!lua\nreturn 2", "0");
            using var reader = Connect(server);
            Assert.Equal(":1", reader.Text("EVAL", Reader + " -- a new one", "0"));
            Assert.Equal(":1", reader.Text("EVALSHA", name, "0"));
            Assert.Equal(":1", reader.Text("FCALL", "look", "0"));
            Assert.True(HasBlocked(admin, 1));
        }
        finally
        {
            Assert.Equal("+OK", admin.Text("CLIENT", "UNPAUSE"));
        }

        Assert.Equal(":2", writer.Read().ToString());
        Assert.True(HasBlocked(admin, 0));
    }

    private static void Block(RespClient admin, int blocked, RespClient client, params RespArgument[] command)
    {
        client.Send(command);
        client.Flush();
        Assert.True(SpinWait.SpinUntil(() => HasBlocked(admin, blocked), TimeSpan.FromMinutes(1)));
    }

    private static bool HasBlocked(RespClient admin, int count) =>
        admin.Call("INFO", "clients").Text.Contains($"\nblocked_clients:{count}\r", StringComparison.Ordinal);

    private RespClient Connect(Oracle? server) => server is { } oracle ? fixture.Server(oracle).Connect() : fixture.Node.Connect();
}
