using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>A POST whose path names a command. Its body is a value, whatever it looks like.</summary>
public sealed class UpstashPathTests(UpstashPathTests.Fixture fixture) : IClassFixture<UpstashPathTests.Fixture>, IDisposable
{
    private const string Token = "Authorization: Bearer secret\r\n";
    private const string Ok = """{"result":"OK"}""";

    private readonly RespClient _client = fixture.Client;
    private readonly HttpWire _wire = fixture.Node.Connect();

    public void Dispose() => _wire.Dispose();

    [Theory]
    [InlineData("/set/comment", "FLUSHALL")]
    [InlineData("/SET/comment", """["FLUSHALL"]""")]
    [InlineData("/sync/set/comment", "DEL/bystander")]
    [InlineData("/%73et/comment", "FLUSHALL")]
    [InlineData("//set/comment", "/FLUSHDB")]
    [InlineData("/0/set/comment", "a+b%20c/d?e.txt\r\n\0\u00ff")]
    [InlineData("/set/comment?_token=secret", "FLUSHALL")]
    public void TheBodyIsTheLastArgument(string target, string body)
    {
        Assert.Equal("+OK", _client.Text("MSET", "bystander", "1", "comment", "old"));
        Assert.Equal(Ok, Post(target, body).Body);
        Assert.Equal(body, _wire.Get("/GET/comment.bin", Token).Body);
        Assert.Equal(":1", _client.Text("EXISTS", "bystander"));
    }

    [Theory]
    [InlineData("/set/timed/v/EX/1000", "")]
    [InlineData("/set/timed?EX=1000", "v")]
    [InlineData("/set/timed?NX&EX=1000", "v")]
    [InlineData("/set/timed/v?EX=1000", "")]
    public void OptionsComeFromThePathOrTheQuery(string target, string body)
    {
        _ = _client.Text("DEL", "timed");
        Assert.Equal(Ok, Post(target, body).Body);
        Assert.Equal("\"v\"", _client.Text("GET", "timed"));
        Assert.InRange(long.Parse(_client.Text("TTL", "timed")[1..]), 1, 1000);
    }

    [Fact]
    public void KeysKeepTheirPlusSignsAndExtensions()
    {
        Assert.Equal(Ok, Post("/set/a+b%2fc%ff.json", "v").Body);
        Assert.Equal("\"v\"", _client.Text("GET", (byte[])[.. "a+b/c"u8, 0xff, .. ".json"u8]));
        Assert.Equal(Ok, Post("/3/set/pipeline", "[1]").Body);
        Assert.Equal("""{"result":"[1]"}""", Post("/3/get/pipeline").Body);
        Assert.Equal("""{"result":null}""", Post("/get/pipeline").Body);
    }

    [Theory]
    [InlineData("/set/missing?NX", "", "wrong number of arguments")]
    [InlineData("/set/missing", "", "wrong number of arguments")]
    [InlineData("/set/missing?colour=red", "v", "syntax error")]
    [InlineData("/cf.add/filter", """["SET","missing","v"]""", "unknown command 'cf.add'")]
    [InlineData("/99/set/missing", "v", "out of range")]
    [InlineData("/client?OFF", "REPLY", "not allowed")]
    [InlineData("/debug/sleep", "0", "not allowed")]
    [InlineData("/", """["SET","missing","v"] ["DEL","bystander"]""", "behind its array")]
    [InlineData("/pipeline", """[["SET","missing","v"]],["DEL","bystander"]""", "behind its array")]
    [InlineData("/?arguments=base64", """["U0VU","bWlzc2luZw==","?"]""", "base64")]
    public void AWrongRequestChangesNothingAndSaysWhy(string target, string body, string reason)
    {
        var answer = Post(target, body);
        Assert.Equal(400, answer.Status);
        Assert.Contains(reason, answer.Body, StringComparison.Ordinal);
        Assert.Equal("""{"result":0}""", Post("/exists/missing").Body);
    }

    /// <summary>The prefix is the name of a command here, and <c>default_root</c> names one too.</summary>
    [Theory]
    [InlineData("/")]
    [InlineData("/sync")]
    [InlineData("/sync/")]
    [InlineData("/sync?x=1")]
    [InlineData("/some/proxy/")]
    public void AnyOtherPathHasItsCommandInTheBody(string target)
    {
        Assert.Equal("""{"ECHO":"a b"}""", Post(target, "ECHO/a+b").Body);
        Assert.Equal("""{"result":"a"}""", Post(target, "\u00ef\u00bb\u00bf[\"ECHO\",\"a\"]").Body);
    }

    [Fact]
    public void ALongBodyArrivesWhole()
    {
        var value = string.Concat(Enumerable.Range(0, 500_000).Select(static i => $"{i}/"));
        Assert.Equal(Ok, Post("/set/long?EX=1000", value).Body);
        Assert.True(value == _client.Call("GET", "long").Text);
    }

    [Fact]
    public void ArgumentsInJsonCanBeAnyBytes()
    {
        Assert.Equal(Ok, Post("/?arguments=base64", """["U0VU","/wA=",7]""").Body);
        Assert.Equal("\"7\"", _client.Text("GET", (byte[])[0xff, 0]));
    }

    [Fact]
    public void AWrongTokenChangesNothing()
    {
        Assert.Equal(401, _wire.Ask("POST", "/set/missing/v", "Authorization: Bearer other\r\n").Status);
        Assert.Equal(":0", _client.Text("EXISTS", "missing"));
    }

    private HttpAnswer Post(string target, string body = "") => _wire.Ask("POST", target, Token, body);

    /// <summary>One node for all tests.</summary>
    public sealed class Fixture : IDisposable
    {
        public Fixture()
        {
            Client = Node.Node.Connect();
            Assert.Equal("+OK", Client.Text("CONFIG", "SET", "requirepass", "secret"));
        }

        internal HttpNode Node { get; } = new("""{"path_prefix":"/sync","default_root":"/GET/index.html","acl":[{"disabled":["DEBUG"]}]}""");

        internal RespClient Client { get; }

        public void Dispose()
        {
            Client.Dispose();
            Node.Dispose();
        }
    }
}
