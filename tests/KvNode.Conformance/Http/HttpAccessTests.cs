
namespace KvNode.Conformance.Http;

/// <summary>Requests that must not do anything, and the status that says why.</summary>
public sealed class HttpAccessTests(HttpAccessTests.Fixture fixture) : IClassFixture<HttpAccessTests.Fixture>
{
    private const string Ann = "Authorization: Basic YW5uOnB3\r\n";

    private readonly HttpNode _node = fixture.Node;

    [Theory]
    [InlineData(403, "Host: evil.example\r\n")]
    [InlineData(403, "Host: localhost\r\nOrigin: https://evil.example\r\n")]
    [InlineData(403, "Host: localhost\r\nOrigin: null\r\n")]
    [InlineData(403, "Host: localhost\r\nSec-Fetch-Site: cross-site\r\n")]
    [InlineData(403, "Host: localhost\r\nReferer: https://evil.example/page\r\n")]
    [InlineData(403, "Host: localhost\r\nOrigin: https://evil.example\r\n" + Ann)]
    [InlineData(401, "Host: localhost\r\nAuthorization: Basic YW5uOm5v\r\n")]
    [InlineData(401, "Host: localhost\r\nAuthorization: nonsense\r\n")]
    [InlineData(401, "Host: localhost\r\nAuthorization: Basic YW5uOg==\r\n")]
    [InlineData(400, "Host: localhost\r\nOrigin: https://app.example\r\nAccess-Control-Request-Headers: a\u007f\r\n")]
    [InlineData(200, "Host: localhost\r\nOrigin: https://app.example\r\n")]
    [InlineData(200, "Host: localhost\r\nOrigin: http://localhost\r\nSec-Fetch-Site: same-origin\r\n")]
    [InlineData(200, "Host: 127.0.0.1\r\n")]
    public void OnlyTrustedPagesAndUsersChangeAnything(int status, string headers)
    {
        using var client = _node.Node.Connect();
        Assert.Equal("+OK", client.Text("SET", "guarded", "before"));
        using var wire = _node.Connect();
        wire.Send($"GET /SET/guarded/after HTTP/1.1\r\n{headers}\r\n");
        var answer = wire.Receive();
        Assert.Equal(status, answer.Status);
        Assert.Equal(status == 200 ? "after" : "before", client.Text("GET", "guarded").Trim('"'));
        Assert.Equal(
            status == 200 && headers.Contains("Origin:", StringComparison.Ordinal), answer.Headers.ContainsKey("Access-Control-Allow-Origin"));
    }

    [Fact]
    public void AUserLearnsItsPermissionsWithoutRunningAnything()
    {
        using var wire = _node.Connect();
        const string Commands = """[["SET","ann:asked","v"],["SET","other","v"],["SET"],["MULTI"],["NOSUCH"],["INFO"]]""";
        Assert.Equal("""{"user":"ann","is_shard":false,"allowed":[true,false,false,false,false,false]}""", wire.Ask("POST", "/permissions", Ann, Commands).Body);
        Assert.Equal("""{"user":"default","is_shard":false,"allowed":[true,true,false,false,false,true]}""", wire.Ask("POST", "/permissions", body: Commands).Body);
        Assert.Equal(400, wire.Ask("POST", "/permissions", body: "[[").Status);
        Assert.Equal(400, wire.Ask("POST", "/permissions", body: "[").Status);

        // A single command runs at any path, and a cluster without shards ignores the header.
        Assert.Equal("""{"result":0}""", wire.Ask("POST", "/permissions", "KvNode-Shards: all\r\n", """["EXISTS","ann:asked"]""").Body);
    }

    [Fact]
    public void AUserHasItsRightsForItsOwnRequestsOnly()
    {
        using var wire = _node.Connect();
        Assert.Contains("NOPERM", wire.Get("/SET/other/v", Ann).Body, StringComparison.Ordinal);
        Assert.Equal("{\"SET\":[true,\"OK\"]}", wire.Get("/SET/ann:a/v", Ann).Body);
        Assert.Equal("{\"SET\":[true,\"OK\"]}", wire.Get("/SET/other/v").Body);
        Assert.Equal("{\"ACL\":\"default\"}", wire.Get("/ACL/WHOAMI").Body);
        Assert.Equal(403, wire.Get("/metrics", Ann).Status);
        Assert.Contains("kvnode_raft_is_leader 1\n", wire.Get("/metrics").Body, StringComparison.Ordinal);
        Assert.Equal("ok\n", wire.Get("/readyz").Body);
    }

    /// <summary>A browser tells no difference between an address that somebody has typed and a link in a mail.</summary>
    [Theory]
    [InlineData("/SET/linked/v", 403)]
    [InlineData("/FLUSHALL", 403)]
    [InlineData("/SHUTDOWN", 403)]
    [InlineData("/CLIENT/KILL/TYPE/normal", 403)]
    [InlineData("/EVAL/return%201/0", 403)]
    [InlineData("/GET/linked", 200)]
    [InlineData("/INFO", 200)]
    public void ALinkCanOnlyRead(string target, int status)
    {
        using var wire = _node.Connect();
        Assert.Equal(status, wire.Get(target, "Sec-Fetch-Site: none\r\nSec-Fetch-Mode: navigate\r\n").Status);
        Assert.Equal("{\"EXISTS\":0}", wire.Get("/EXISTS/linked").Body);
    }

    /// <summary>The connection may be a proxy's, and the next request somebody else's.</summary>
    [Theory]
    [InlineData("/GET/guarded?type=\u007f", 200)]
    [InlineData("/GET/guarded?filename=a\u0001b", 200)]
    [InlineData("/CLIENT/%52EPLY/OFF", 403)]
    [InlineData("/CLIENT/REPL%59/SKIP", 403)]
    [InlineData("/REPLCONF/ACK/0", 403)]
    public void ARequestDoesNotSpoilTheNextOne(string target, int status)
    {
        using var wire = _node.Connect();
        Assert.Equal(status, wire.Get(target).Status);
        Assert.Equal("{\"ECHO\":\"next\"}", wire.Get("/ECHO/next").Body);
    }

    [Fact]
    public void AConnectionEndsWithItsUser()
    {
        using var client = _node.Node.Connect();
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "ben", "on", ">pw", "~*", "+@all"));
        using var wire = _node.Connect();
        const string Ben = "Authorization: Basic YmVuOnB3\r\n";
        Assert.Equal("{\"ACL\":\"ben\"}", wire.Get("/ACL/WHOAMI", Ben).Body);
        Assert.Equal(":1", client.Text("ACL", "DELUSER", "ben"));
        Assert.True(wire.IsClosed());
        using var again = _node.Connect();
        Assert.Equal(401, again.Get("/GET/k", Ben).Status);
    }

    [Theory]
    [InlineData("GET /SET/x/1 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /SET/smuggled/1 HTTP/1.1\r\nHost: localhost\r\n\r\n")]
    [InlineData("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\nContent-Length: 40\r\n\r\nGET/x\r\nGET /SET/smuggled/1 HTTP/1.1\r\nHost: localhost\r\n\r\n")]
    [InlineData("POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nZZ\r\nSET/smuggled/1\r\n0\r\n\r\n")]
    [InlineData("POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nFFFFFFFFFFFFFFFFFF\r\nSET/smuggled/1\r\n0\r\n\r\n")]
    [InlineData("PUT /SET/smuggled HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n")]
    [InlineData("GET /SET/smuggled/1\n HTTP/1.1\r\nHost: localhost\r\n\r\n")]
    [InlineData("\0\u0001nonsense\r\n\r\n")]
    [InlineData("*3\r\n$3\r\nSET\r\n$8\r\nsmuggled\r\n$1\r\n1\r\n")]
    public void AMalformedRequestChangesNothingAndEndsTheConnection(string request)
    {
        using var wire = _node.Connect();
        wire.Send(request);
        while (!wire.IsClosed())
        {
        }

        using var client = _node.Node.Connect();
        Assert.Equal(":0", client.Text("EXISTS", "smuggled"));
    }

    [Fact]
    public void ABodyThatIsTooLongIsNotRead()
    {
        using var wire = _node.Connect();
        wire.Send("PUT /SET/long HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000000\r\n\r\n");
        Assert.Equal(413, wire.Receive().Status);
        using var client = _node.Node.Connect();
        Assert.Equal(":0", client.Text("EXISTS", "long"));
    }

    [Fact]
    public void ABodyThatBreaksOffIsNoCommand()
    {
        using (var wire = _node.Connect())
        {
            wire.Send("PUT /SET/half HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n" + new string('x', 900_000));
        }

        using var client = _node.Node.Connect();
        OtherClients.WaitUntilGone(client);
        Assert.Equal(":0", client.Text("EXISTS", "half"));
    }

    [Fact]
    public void JsonCommandsAnswerAsUpstashDoes()
    {
        using var wire = _node.Connect();
        Assert.Equal("{\"result\":\"OK\"}", wire.Ask("POST", "/", body: """["SET","json","a\n\u00e9",  "EX", 100]""").Body);
        Assert.Equal("{\"result\":\"a\\n\u00c3\u00a9\"}", wire.Ask("POST", "/", body: """["GET","json"]""").Body);
        Assert.Equal("{\"result\":\"YQrDqQ==\"}", wire.Ask("POST", "/", "Upstash-Encoding: base64\r\n", """["GET","json"]""").Body);
        Assert.Equal(
            """[{"result":"OK"},{"error":"ERR value is not an integer or out of range"},{"result":["x",null]}]""",
            wire.Ask("POST", "/pipeline", body: """[["SET","s","x"],["INCR","s"],["MGET","s","none"]]""").Body);
        Assert.Equal("""[{"result":"OK"},{"result":2}]""", wire.Ask("POST", "/multi-exec", body: """[["SET","n",1],["INCR","n"]]""").Body);
        var refused = wire.Ask("POST", "/multi-exec", body: """[["SET","n",7],["NOSUCH"]]""");
        Assert.Equal(400, refused.Status);
        Assert.Contains("unknown command", refused.Body, StringComparison.Ordinal);
        Assert.Equal("{\"result\":\"2\"}", wire.Ask("POST", "/", body: """["GET","n"]""").Body);
        Assert.Equal(400, wire.Ask("POST", "/", body: """["GET","n" """).Status);
        foreach (var command in (string[])["[\"QUIT\"]", "[\"SUBSCRIBE\",\"c\"]", "[\"client\",\"reply\",\"off\"]"])
        {
            Assert.Equal(400, wire.Ask("POST", "/", body: command).Status);
        }

        Assert.Equal(403, wire.Get("/CLIENT/REPLY/OFF").Status);
    }

    [Fact]
    public void ATransactionThatCannotBeginRunsNoCommand()
    {
        using var client = _node.Node.Connect();
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "cat", "on", ">pw", "~*", "+@all", "-multi"));
        using var wire = _node.Connect();
        var refused = wire.Ask("POST", "/multi-exec", "Authorization: Bearer cat:pw\r\n", """[["SET","apart",1],["INCR","apart"]]""");
        Assert.Equal(400, refused.Status);
        Assert.Contains("NOPERM", refused.Body, StringComparison.Ordinal);
        Assert.Equal(":0", client.Text("EXISTS", "apart"));
    }

    [Fact]
    public void AUserWithoutSelectDoesNotWriteToTheDatabaseOfTheRequestBefore()
    {
        using var client = _node.Node.Connect();
        Assert.Equal("+OK", client.Text("ACL", "SETUSER", "dan", "on", ">pw", "~*", "+@all", "-select"));
        using var wire = _node.Connect();
        foreach (var (method, target, body) in ((string, string, string)[])[("POST", "/", """["SET","place","v"]"""), ("GET", "/SET/place/v", "")])
        {
            Assert.Equal("{\"GET\":null}", wire.Get("/3/GET/place").Body);
            Assert.Equal(200, wire.Ask(method, target, "Authorization: Bearer dan:pw\r\n", body).Status);
            Assert.Equal(":1", client.Text("DEL", "place"));
        }
    }

    /// <summary>One node for all tests.</summary>
    public sealed class Fixture : IDisposable
    {
        public Fixture()
        {
            using var client = Node.Node.Connect();
            Assert.Equal("+OK", client.Text("ACL", "SETUSER", "ann", "on", ">pw", "~ann:*", "+@all", "-info"));
        }

        internal HttpNode Node { get; } = new("""{"http_max_request_size":1048576,"origins":["https://app.example"]}""");

        public void Dispose() => Node.Dispose();
    }
}
