using System.Globalization;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>INFO users, and the slow writes of one node.</summary>
public sealed class UserLoadTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    private const string Loop = "for i = 1, tonumber(ARGV[1]) do end return 1";

    [Fact]
    public void AUserHasTheCommandsAndBytesOfItsOpenAndClosedConnections()
    {
        using var admin = fixture.ConnectEmptied();
        using var open = LogIn(admin, "counted");
        using (var closed = LogIn(admin, "counted"))
        {
            Assert.Equal("+OK", closed.Text("SET", "a", "12345"));
            Assert.Equal("\"12345\"", open.Text("GET", "a"));
            Assert.Equal(2, LoadOf(admin, "counted")["connections"]);
            Assert.Equal("+PONG", closed.Text("PING"));
        }

        // The replies to both logins count too.
        RedisServers.Until(() => LoadOf(admin, "counted") is var load && (load["connections"], load["commands"]) == (1, 3), () => admin.Call("INFO", "users").Text);
        Assert.Equal((31 + 20 + 14, 5 + 5 + 5 + 11 + 7), (LoadOf(admin, "counted")["bytes_in"], LoadOf(admin, "counted")["bytes_out"]));

        // The AUTH is the former user's last command.
        Assert.Equal("+OK", open.Text("AUTH", "default", ""));
        Assert.Equal("+PONG", open.Text("PING"));
        Assert.Equal((0, 4), (LoadOf(admin, "counted")["connections"], LoadOf(admin, "counted")["commands"]));
        Assert.DoesNotContain("user_counted", admin.Call("INFO").Text, StringComparison.Ordinal);
        Assert.Equal("+OK", admin.Text("CONFIG", "RESETSTAT"));
        Assert.All(LoadOf(admin, "counted").Values, static value => Assert.Equal(0, value));
    }

    [Theory]
    [InlineData(1, "GET|secret")]
    [InlineData(1, "EVAL|return redis.call('GET', 'secret')|0")]
    [InlineData(1, "EVAL|while true do end|0")]
    [InlineData(1, "EVAL|for i = 1, 1e6 do redis.call('SET', 'a' .. i, i) end|0")]
    [InlineData(0, "INCRBY|a|x")]
    [InlineData(1, "EVAL_RO|while true do end|0")]
    [InlineData(1, "FUNCTION|LOAD|#!lua name=endless\nwhile true do end")]
    [InlineData(0, "NOPE")]
    [InlineData(0, "NOPE|' needs more than words")]
    [InlineData(0, "EVAL|return redis.error_reply('my script used more than its budget of jobs')|0")]
    public void OnlyRightsAndLimitsRefuse(int refused, string command)
    {
        using var admin = fixture.ConnectEmptied();
        var user = $"limited{Guid.NewGuid():N}";
        using var client = LogIn(admin, user, "resetkeys", "~a*", "work-budget=1");
        Assert.True(client.Call([.. command.Split('|').Select(static word => (RespArgument)word)]).IsError);
        Assert.Equal(refused, LoadOf(admin, user)["refused"]);
    }

    [Fact]
    public async Task ARefusalOfATransactionOrOfABlockedPopCountsOnce()
    {
        using var admin = fixture.ConnectEmptied();
        using var client = LogIn(admin, "popper", "work-budget=1");
        var waiting = Task.Run(() => client.Call("BZMPOP", "0", "1", "jobs", "MIN", "COUNT", "100000"), TestContext.Current.CancellationToken);
        RedisServers.Until(() => admin.Call("INFO", "clients").Text.Contains("blocked_clients:1", StringComparison.Ordinal), static () => "the pop does not wait");
        Assert.False(admin.Call("EVAL", "for i = 1, 50000 do redis.call('ZADD', 'jobs', i, i) end", "0").IsError);
        Assert.True((await waiting).IsError);
        Assert.Equal(1, LoadOf(admin, "popper")["refused"]);

        Assert.Equal("+OK", client.Text("MULTI"));
        Assert.Equal("+QUEUED", client.Text("ZPOPMIN", "jobs", "100000"));
        Assert.True(client.Call("EXEC").IsError);
        Assert.Equal(2, LoadOf(admin, "popper")["refused"]);
    }

    [Fact]
    public void ALoginBeyondMaxClientsIsARefusalOfThatUser()
    {
        using var admin = fixture.ConnectEmptied();
        using var first = LogIn(admin, "single", "maxclients=1");
        Assert.True(admin.Call("AUTH", "single", "x").IsError);
        Assert.Equal((1, 1), (LoadOf(admin, "single")["connections"], LoadOf(admin, "single")["refused"]));
    }

    [Fact]
    public void AnOddNameLeavesTheLineParseable()
    {
        using var admin = fixture.ConnectEmptied();
        using var client = LogIn(admin, "a:b,c=d%\"");
        Assert.Equal(1, LoadOf(admin, "a%3Ab%2Cc%3Dd%25\"")["connections"]);
    }

    /// <summary>After many quick calls, only one call of a command in 64 is timed.</summary>
    [Fact]
    public void ASlowCallOfAQuickScriptIsLoggedAndCountsOnceForItsUser()
    {
        using var admin = fixture.ConnectEmptied();
        using var client = LogIn(admin, "scripted");
        var sha = client.Call("SCRIPT", "LOAD", Loop).Text;
        Assert.All(Enumerable.Range(0, 500), _ => Assert.Equal(":1", client.Text("EVALSHA", sha, "0", "1")));
        var before = LoadOf(admin, "scripted")["usec"];
        Assert.Equal(":1", client.Text("EVALSHA", sha, "0", "30000000"));

        var entry = Assert.Single(admin.Call("SLOWLOG", "GET", "-1", "withuser").Items!, static entry => entry[3].Texts() is [_, _, _, "30000000", ['(', 'w', ..]]);
        Assert.Equal((8, "scripted"), (entry.Count, entry[7].Text));
        Assert.Equal($"(write of user scripted at node {entry[6].Text})", entry[3][4].Text);
        Assert.InRange(LoadOf(admin, "scripted")["usec"] - before, entry[2].Integer, entry[2].Integer + 1);
        Assert.All(admin.Call("SLOWLOG", "GET").Items!, static plain => Assert.Equal(6, plain.Count));
        Assert.All(admin.Call("SLOWLOG", "GET", "WITHUSER").Items!, static entry => Assert.Equal(8, entry.Count));
        Assert.True(admin.Call("SLOWLOG", "GET", "1", "2", "WITHUSER").IsError);
    }

    private static Dictionary<string, long> LoadOf(RespClient admin, string user)
    {
        var line = Assert.Single(admin.Call("INFO", "users").Text.Split("\r\n"), line => line.StartsWith($"user_{user}:", StringComparison.Ordinal));
        return line.Split(':')[1].Split(',').Select(static field => field.Split('='))
            .ToDictionary(static field => field[0], static field => long.Parse(field[1], CultureInfo.InvariantCulture), StringComparer.Ordinal);
    }

    private RespClient LogIn(RespClient admin, string user, params RespArgument[] rules)
    {
        Assert.Equal("+OK", admin.Text(["ACL", "SETUSER", user, "on", "nopass", "~*", "+@all", .. rules]));
        var client = fixture.Node.Connect();
        Assert.Equal("+OK", client.Text("AUTH", user, "x"));
        return client;
    }
}
