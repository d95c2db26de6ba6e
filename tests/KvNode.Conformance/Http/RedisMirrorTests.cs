using System.Globalization;
using System.Text.Json;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>RAFT MIRROR with a plain Redis behind the real Webdis.</summary>
public sealed class RedisMirrorTests : IDisposable
{
    private const int Commands = 500;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    // These commands stay within one database.
    private static readonly string[] Families = ["strings", "hashes", "sets", "lists", "sorted sets", "streams"];

    private readonly TempDirectory _directory = new("redis-mirror");
    private readonly int _port = Ports.Free();
    private NodeProcess _node;
    private RedisProcess _redis;
    private ChildProcess _webdis;

    public RedisMirrorTests()
    {
        _ = Tool.Require("redis-server");
        _ = Tool.Require("webdis");
        _redis = RedisProcess.TryStart()!;
        _webdis = StartWebdis();
        _node = NodeProcess.Start(_directory.Sub("data"));
    }

    public void Dispose()
    {
        _node.Dispose();
        _webdis.Dispose();
        _redis.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void BothHoldTheSameAfterRandomWrites(bool isBoth) => Seeds.Run(nameof(BothHoldTheSameAfterRandomWrites), random =>
    {
        Write(random);
        using (var client = _node.Connect())
        {
            RespArgument[] add = ["RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{_port}", ""];
            Assert.Equal("+OK", client.Text([.. add, isBoth ? "BOTH" : "REPLACE"]));
        }

        WaitUntilEqual();
        Write(random);
        WaitUntilEqual();

        // The line breaks, and the node ends.
        _webdis.Dispose();
        Write(random);
        _node.Kill9();
        _node.Dispose();
        _node = NodeProcess.Start(_directory.Sub("data"));
        _webdis = StartWebdis();
        WaitUntilEqual();
        Assert.Equal("0", Figure("set_aside"));
    });

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void AllTypesComeFromANewerServer(Oracle oracle)
    {
        _webdis.Dispose();
        _redis.Dispose();
        _redis = RedisProcess.Start(oracle);
        _webdis = StartWebdis();
        using var client = _node.Connect();
        using var redis = _redis.Connect();
        NewerWrites.Round(redis, oracle, number: 1);
        NewerWrites.Round(client, oracle, number: 2, isPlain: true);
        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{_port}", "", "BOTH"));
        WaitUntilEqual();
        Assert.Equal("0", Figure("set_aside"));
    }

    [Fact]
    public void OneSiteWinsAndADeletionReachesTheOther()
    {
        using var client = _node.Connect();
        using var redis = _redis.Connect();
        _ = client.Text("SET", "ns*:k", "node");
        _ = redis.Text("MSET", "ns*:k", "redis", "ns:other", "1");
        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{_port}", "ns*:", "BOTH", "WINS", "THERE"));
        Until(() => client.Text("GET", "ns*:k") == "\"redis\"");
        Assert.Equal("1", Figure("conflicts"));

        _ = client.Text("SET", "ns*:k", "node", "PX", "100000000");
        Until(() => redis.Text("GET", "ns*:k") == "\"node\"");
        Assert.Equal(client.Text("PEXPIRETIME", "ns*:k"), redis.Text("PEXPIRETIME", "ns*:k"));
        _ = redis.Text("DEL", "ns*:k");
        Until(() => client.Text("EXISTS", "ns*:k") == ":0");

        // No node can store the first key. It stays there, and does no harm here.
        var longKey = "ns*:" + new string('k', 1 << 16);
        _ = redis.Text("MSET", longKey, "1", "ns*:n", "\0\r\n\xff");
        Until(() => client.Text("EXISTS", "ns*:n") == ":1");
        Until(() => _node.ErrorText.Contains("has a key of more than", StringComparison.Ordinal));
        _ = _node.LogWith("the sites differ in \"ns*:kkk");
        _ = redis.Text("DEL", longKey);
        _ = client.Text("FLUSHALL");
        Until(() => redis.Text("KEYS", "*") == "[\"ns:other\"]");
        Assert.Equal("1", Figure("conflicts"));
    }

    [Fact]
    public void AValueWaitsForAFullRedisAndOneThatItCannotStoreIsLogged()
    {
        using var client = _node.Connect();
        using var redis = _redis.Connect();
        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{_port}", "k:"));
        Assert.Equal("+OK", redis.Text("CONFIG", "SET", "maxmemory", "1"));
        _ = client.Text("SET", "k:1", "1");
        Until(() => Figure("set_aside") != "0" || Figure("problem").Contains("OOM", StringComparison.Ordinal));
        Assert.Equal("0", Figure("set_aside"));
        Assert.Equal("+OK", redis.Text("CONFIG", "SET", "maxmemory", "0"));
        Until(() => redis.Text("GET", "k:1") == "\"1\"");

        Assert.Equal("+OK", client.Text("JSON.SET", "k:2", "$", "1"));
        Until(() => _node.ErrorText.Contains("1 more differ", StringComparison.Ordinal));
        _ = _node.LogWith("the sites differ in \"k:2\"");
    }

    [Fact]
    public void NoKeyOfARedisIsLostUnaskedAndItsEvictionPausesTheMirror()
    {
        using var client = _node.Connect();
        using var redis = _redis.Connect();
        RespArgument[] add = ["RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{_port}", "k:"];
        _ = redis.Text("EVAL", "for i = 1, 25000 do redis.call('SET', 'other' .. i, 1) end", "0");
        _ = redis.Text("SET", "k:1", "1");
        Assert.Contains("has keys with this prefix", client.Text(add), StringComparison.Ordinal);
        _ = redis.Text("RENAME", "k:1", "j:1");
        Assert.Equal("+OK", client.Text(add));

        Assert.Equal("+OK", client.Text([.. add, "BOTH"]));
        Assert.Equal("+OK", redis.Text("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru"));
        Assert.Contains("the other site evicts", client.Text([.. add, "BOTH"]), StringComparison.Ordinal);
        Until(() => Figure("problem").Contains("the other site evicts", StringComparison.Ordinal));
    }

    /// <summary>A Redis has the keys of its last file after a restart, or none.</summary>
    [Theory]
    [InlineData("HERE")]
    [InlineData("THERE")]
    public void ARedisThatHasRestartedTakesNothingBack(string winner)
    {
        using var client = _node.Connect();
        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://127.0.0.1:{_port}", "k:", "BOTH", "WINS", winner));
        _ = client.Text("MSET", "k:older", "2", "k:gone", "1", "k:deleted", "1");
        WaitUntilEqual();

        _webdis.Dispose();
        _redis.Dispose();
        _ = client.Text("DEL", "k:deleted");
        _redis = RedisProcess.TryStart()!;
        using (var redis = _redis.Connect())
        {
            _ = redis.Text("MSET", "k:older", "1", "k:deleted", "1", "k:new", "3");
        }

        _webdis = StartWebdis();
        Until(() => client.Text("EXISTS", "k:new") == ":1");
        WaitUntilEqual();
        Assert.Equal("[\"2\", \"1\", nil, \"3\"]", client.Text("MGET", "k:older", "k:gone", "k:deleted", "k:new"));
    }

    private ChildProcess StartWebdis()
    {
        var settings = _directory.Sub("webdis.json");
        File.WriteAllText(settings, JsonSerializer.Serialize(new Dictionary<string, object>(StringComparer.Ordinal)
        {
            ["redis_host"] = "127.0.0.1",
            ["redis_port"] = _redis.Port,
            ["http_host"] = "127.0.0.1",
            ["http_port"] = _port,
            ["threads"] = 1,
            ["pool_size"] = 2,
            ["daemonize"] = false,
            ["database"] = 0,
            ["verbosity"] = 0,
            ["logfile"] = _directory.Sub("webdis.log"),
        }));
        return new ChildProcess(new ChildStart { Program = "webdis", Arguments = [settings] });
    }

    private void Write(Random random)
    {
        using var client = _node.Connect();
        using var redis = _redis.Connect();
        RandomWrites.Send(client, random, Commands, Families);
        RandomWrites.Send(redis, random, Commands, Families);
    }

    private void WaitUntilEqual()
    {
        var difference = "";
        Assert.True(SpinWait.SpinUntil(() => Figure("keys_behind") == "0" && IsEqual(out difference), Patience), difference + _node.ErrorText);
    }

    private bool IsEqual(out string difference)
    {
        var run = Tool.Run(Repository.NodeBinary, ["compare", $"127.0.0.1:{_node.Port}", $"127.0.0.1:{_redis.Port}"]);
        difference = run.Text;
        return run.ExitCode == 0;
    }

    private static void Until(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(isSo, Patience));

    private string Figure(string name)
    {
        using var client = _node.Connect();
        var fields = client.Call("RAFT", "MIRROR", "LIST").Items![0].Items!;
        return fields.SkipWhile(item => item.Text != name).ElementAt(1).Text.ToString(CultureInfo.InvariantCulture);
    }
}
