using KvNode.Conformance.Front;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>A number in front of the path selects the database, in each form of request.</summary>
public sealed class RouteDatabaseTests(RouteDatabaseTests.Fixture fixture) : IClassFixture<RouteDatabaseTests.Fixture>, IDisposable
{
    private const string Upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    private const string Set = """["SET","k","v"]""";

    private readonly RespClient _client = fixture.Client;
    private readonly HttpWire _wire = fixture.Node.Connect();

    public void Dispose()
    {
        _wire.Dispose();
        Assert.Equal("+OK", _client.Text("FLUSHALL"));
    }

    [Theory]
    [InlineData("GET", "/3/SET/k/v", "", 3)]
    [InlineData("PUT", "/3/SET/k", "v", 3)]
    [InlineData("POST", "/3/set/k", "v", 3)]
    [InlineData("POST", "/3//set/k", "v", 3)]
    [InlineData("POST", "/3", Set, 3)]
    [InlineData("POST", "/3/", Set, 3)]
    [InlineData("POST", "/3?x=1", Set, 3)]
    [InlineData("POST", "/%33", Set, 3)]
    [InlineData("POST", "/0", Set, 0)]
    [InlineData("POST", "/3/pipeline", $"[{Set}]", 3)]
    [InlineData("POST", "//3//pipeline", $"[{Set}]", 3)]
    [InlineData("POST", "/kv/3/pipeline", $"[{Set}]", 3)]
    [InlineData("POST", "http://localhost/3/pipeline", $"[{Set}]", 3)]
    [InlineData("POST", "/3/multi-exec", $"[{Set}]", 3)]
    [InlineData("POST", "/3", "SET/k/v", 3)]
    [InlineData("POST", "/kv/3/", "/SET/k/v", 3)]
    [InlineData("POST", "/3", "4/SET/k/v", 4)]
    [InlineData("POST", "/", "3/SET/k/v", 3)]
    [InlineData("POST", "/proxy/3/pipeline", $"[{Set}]", 1)]
    public void ARequestRunsInTheDatabaseOfItsPath(string method, string target, string body, int database)
    {
        Assert.Equal(200, _wire.Ask(method, target, body: body).Status);
        Assert.Equal([database], Filled());

        // The next request of the connection has the default database again.
        Assert.Equal("""[{"result":"OK"}]""", _wire.Ask("POST", "/pipeline", body: """[["FLUSHDB"]]""").Body);
        Assert.Equal(database == 1 ? [] : [database], Filled());
    }

    [Theory]
    [InlineData("/3", Set, 3)]
    [InlineData("/3/.json", Set, 3)]
    [InlineData("/kv/3/.raw", "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n", 3)]
    [InlineData("/", Set, 1)]
    public void ASocketRunsInTheDatabaseOfItsPath(string target, string command, int database)
    {
        Assert.Equal(101, _wire.Get(target, Upgrade).Status);
        _wire.Send($"\u0081{(char)(0x80 | command.Length)}\0\0\0\0{command}");
        Assert.Contains("OK", _wire.Read(_wire.Read(2)[1]), StringComparison.Ordinal);
        Assert.Equal([database], Filled());
    }

    [Theory]
    [InlineData("POST", "/99", "", Set)]
    [InlineData("POST", "/99/pipeline", "", $"[{Set}]")]
    [InlineData("POST", "/99999999999/multi-exec", "", $"[{Set}]")]
    [InlineData("POST", "/99?strict=1", "", "SET/k/v")]
    [InlineData("POST", "/3/pipeline", "Authorization: Bearer fixed:pw\r\n", $"[{Set}]")]
    [InlineData("GET", "/99/.json", Upgrade, "")]
    public void NothingRunsIfTheDatabaseCannotBeSelected(string method, string target, string headers, string body)
    {
        var answer = _wire.Ask(method, target, headers, body);
        Assert.Equal(400, answer.Status);
        Assert.Contains("DB index is out of range", answer.Body, StringComparison.Ordinal);
        Assert.Empty(Filled());
    }

    [Fact]
    public void AUserReachesOnlyItsDatabasesAndHasOnlyItsConnections()
    {
        const string Login = "Authorization: Bearer third:pw\r\n";
        Assert.Equal("+OK", _client.Text("ACL", "SETUSER", "third", "on", ">pw", "~*", "db=3", "+@all", "-@admin", "maxclients=1"));
        foreach (var (method, target, body) in new[] { ("GET", "/SET/k/v", ""), ("POST", "/pipeline", $"[{Set}]"), ("POST", "/4", Set), ("POST", "/3", """["FLUSHALL"]""") })
        {
            Assert.Contains("No permissions to access database", _wire.Ask(method, target, Login, body).Body, StringComparison.Ordinal);
        }

        Assert.Equal(200, _wire.Ask("POST", "/3", Login, Set).Status);
        Assert.Equal([3], Filled());
        var asked = _wire.Ask("POST", "/permissions", Login, """[["KEYS","*"],["SELECT","1"],["FLUSHALL"]]""");
        Assert.Contains("[true,true,false]", asked.Body, StringComparison.Ordinal);

        using var second = fixture.Node.Connect();
        var refused = second.Ask("POST", "/3", Login, Set);
        Assert.Equal(503, refused.Status);
        Assert.Contains("max number of clients reached for this user", refused.Body, StringComparison.Ordinal);
    }

    [Fact]
    public void AUserListsOnlyItsKeys()
    {
        const string Login = "Authorization: Bearer own:pw\r\n";
        _client.Expect("ACL SETUSER own on >pw ~own:* +@all -@admin; SELECT 1; MSET own:1 1 pay:1 1; CONFIG SET acl-strict-keyspace yes", "+OK +OK +OK +OK");
        Assert.Equal("""{"KEYS":["own:1"]}""", _wire.Get("/KEYS/*", Login).Body);
        Assert.Equal("""[{"result":"OK"},{"result":["0",["own:1"]]}]""", _wire.Ask("POST", "/multi-exec", Login, """[["SET","own:1","2"],["SCAN","0"]]""").Body);
        Assert.Contains("NOPERM", _wire.Ask("POST", "/", Login, """["FLUSHDB"]""").Body, StringComparison.Ordinal);
        _client.Expect("DBSIZE; CONFIG SET acl-strict-keyspace auto", ":2 +OK");
    }

    [Fact]
    public void AHeaderHasTheCauseOfARefusedSelect() =>
        Assert.StartsWith("NOPERM%20", _wire.Ask("POST", "/3", "Authorization: Bearer fixed:pw\r\n", "GET/k").Headers["KvNode-Select-Error"], StringComparison.Ordinal);

    [Fact]
    public void AUserWithoutSelectMayNameTheDefaultDatabase()
    {
        Assert.Equal(200, _wire.Ask("POST", "/1/pipeline", "Authorization: Bearer fixed:pw\r\n", $"[{Set}]").Status);
        Assert.Equal([1], Filled());
    }

    private List<int> Filled() => [.. Enumerable.Range(0, 16).Where(database => _client.Text("SELECT", database) == "+OK" && _client.Text("DBSIZE") != ":0")];

    /// <summary>One node for all tests. Its default database is 1.</summary>
    public sealed class Fixture : IDisposable
    {
        public Fixture()
        {
            Client = Node.Node.Connect();
            Assert.Equal("+OK", Client.Text("ACL", "SETUSER", "fixed", "on", ">pw", "~*", "+@all", "-select"));
        }

        internal HttpNode Node { get; } = new("""{"path_prefix":"/kv","database":1,"websockets":true}""");

        internal RespClient Client { get; }

        public void Dispose()
        {
            Client.Dispose();
            Node.Dispose();
        }
    }
}
