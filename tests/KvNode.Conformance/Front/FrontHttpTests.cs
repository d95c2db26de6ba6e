using KvNode.Conformance.Http;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Requests over HTTP at a node with a balancer port. They go to the second shard, which has the tag <c>{c}</c>.</summary>
[Collection<SharedShards>]
public sealed class FrontHttpTests : IDisposable
{
    private const string All = "KvNode-Shards: all\r\n";
    private const string This = "KvNode-Shards: this\r\n";

    private readonly ShardSet _shards;
    private readonly RespClient _front;
    private readonly HttpWire _wire;

    public FrontHttpTests(FrontFixture fixture)
    {
        fixture.Reset();
        _shards = fixture.Shards;
        _front = _shards.Front();
        _front.Expect("SET {a} 1", "+OK");
        _front.Expect("SET {b} 2", "+OK");
        _front.Expect("SET {c} 3", "+OK");
        _wire = new HttpWire(HttpNode.AddressOf(_shards.Nodes[1]));
    }

    public void Dispose() => _wire.Dispose();

    [Fact]
    public void EachRequestOfAConnectionChoosesItsShards()
    {
        for (var i = 0; i < 20; i++)
        {
            Assert.Equal("""{"KEYS":["{a}","{b}","{c}"]}""", _wire.Get("/KEYS/*", All).Body);
            Assert.Equal("""{"GET":"1"}""", _wire.Get("/GET/{a}", All).Body);
            Assert.Equal("""{"KEYS":["{c}"]}""", _wire.Get("/KEYS/*", This).Body);
            Assert.Contains("MOVED", _wire.Get("/GET/{a}", This).Body, StringComparison.Ordinal);
            Assert.Equal("""{"KEYS":["{a}","{b}","{c}"]}""", _wire.Get("/KEYS/*").Body);
        }

        Assert.Equal(400, _wire.Get("/KEYS/*", "KvNode-Shards: own\r\n").Status);
    }

    [Fact]
    public void WithoutTheHeaderCommandsAboutTheNodeAnswerAsAtItsDataPort()
    {
        var id = _shards.Data(1).Call("CLUSTER", "MYID").Text;
        Assert.Equal($$"""[{"result":"1"},{"result":"{{id}}"}]""", Post("/pipeline", """[["GET","{a}"],["CLUSTER","MYID"]]""").Body);
        Assert.Matches("cluster_enabled:1(?s:.*)db0:keys=1,", _wire.Get("/INFO/cluster/keyspace.txt").Body);
        Assert.Matches("cluster_enabled:0(?s:.*)db0:keys=3,", _wire.Get("/INFO/cluster/keyspace.txt", All).Body);
        Assert.Equal("""{"SAVE":[true,"OK"]}""", _wire.Get("/SAVE").Body);
        Assert.Contains("only at a data port", _wire.Get("/SAVE", All).Body, StringComparison.Ordinal);
    }

    [Fact]
    public void EachFormOfRequestReachesAnotherShard()
    {
        Assert.Equal("""[{"result":2},{"result":["2","2","3"]}]""", Post("/pipeline", """[["INCR","{a}"],["MGET","{a}","{b}","{c}"]]""").Body);
        Assert.Equal("""[{"result":3},{"result":4}]""", Post("/multi-exec", """[["INCR","{b}"],["INCR","{b}"]]""").Body);
        var across = Post("/multi-exec", """[["INCR","{a}"],["INCR","{b}"]]""");
        Assert.Equal((400, true), (across.Status, across.Body.Contains("CROSSSLOT", StringComparison.Ordinal)));

        var value = new string('x', 1 << 20);
        Assert.Equal("""{"SET":[true,"OK"]}""", _wire.Ask("PUT", "/SET/{a}", All, value).Body);
        Assert.Equal(value, _wire.Get("/GET/{a}.txt", All).Body);

        _wire.Send("GET /SUBSCRIBE/news HTTP/1.1\r\nHost: localhost\r\n\r\n");
        Assert.Equal(200, _wire.Receive(hasBody: false).Status);
        Assert.Equal("""{"SUBSCRIBE":["subscribe","news",1]}""", _wire.ReadChunk());
        _front.Expect("PUBLISH news hello", ":1");
        Assert.Equal("""{"SUBSCRIBE":["message","news","hello"]}""", _wire.ReadChunk());
    }

    [Fact]
    public void AUserHasItsRightsAtEachShardAndForItsOwnRequestsOnly()
    {
        const string Ann = All + "Authorization: Bearer ann:pw\r\n";
        _front.Expect("ACL SETUSER ann on >pw ~{a} +get", "+OK");
        try
        {
            Assert.Equal("""{"GET":"2"}""", _wire.Get("/GET/{b}", All).Body);
            Assert.Contains("NOPERM", _wire.Get("/GET/{b}", Ann).Body, StringComparison.Ordinal);
            Assert.Equal("""{"GET":"1"}""", _wire.Get("/GET/{a}", Ann).Body);
            Assert.Equal("""{"INCR":2}""", _wire.Get("/INCR/{a}", All).Body);
            Assert.Equal(401, _wire.Get("/GET/{a}", All + "Authorization: Basic YW5uOm5v\r\n").Status);
            Assert.Equal(403, _wire.Get("/MULTI", All).Status);
        }
        finally
        {
            _front.Expect("ACL DELUSER ann", ":1");
        }
    }

    [Fact]
    public void AScriptsOwnErrorArrivesUnchanged()
    {
        var answer = Post("/pipeline", """[["EVAL","redis.call('incr',KEYS[1]) return {err='MOVED 1 a:1'}","1","{a}"],["GET","{a}"]]""");
        Assert.Equal("""[{"error":"MOVED 1 a:1"},{"result":"2"}]""", answer.Body);
    }

    [Fact]
    public void AClientThatLeavesEndsItsWaitAtAnotherShard()
    {
        var owner = _shards.Data(2);
        _wire.Send($"GET /BLPOP/{{a}}list/0 HTTP/1.1\r\nHost: localhost\r\n{All}\r\n");
        RedisServers.Until(() => owner.Call("INFO", "clients").Text.Contains("\nblocked_clients:1", StringComparison.Ordinal));
        _wire.Dispose();
        RedisServers.Until(() => owner.Call("INFO", "clients").Text.Contains("\nblocked_clients:0", StringComparison.Ordinal));
    }

    private HttpAnswer Post(string path, string body) => _wire.Ask("POST", path, body: body);
}
