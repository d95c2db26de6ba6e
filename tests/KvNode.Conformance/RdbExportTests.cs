using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A node's data as an RDB file, which a real Redis loads.</summary>
public sealed class RdbExportTests : IClassFixture<NodeFixture>, IDisposable
{
    private const string Library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

    private readonly TempDirectory _directory = new("export");
    private readonly NodeFixture _fixture;
    private readonly RespClient _node;

    public RdbExportTests(NodeFixture fixture)
    {
        _fixture = fixture;
        _node = fixture.ConnectEmptied();
        Do("FUNCTION FLUSH");
    }

    private string File => _directory.Sub("dump.rdb");

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void TheFileHasStreamsWithTheirGroupsAndFunctions()
    {
        Do("SET a 1 PXAT 99999999999999", "SELECT 3", "XGROUP CREATE empty g $ MKSTREAM");
        _ = _node.Call("EVAL", "for i = 1, 5000 do redis.call('XADD', KEYS[1], i .. '-1', 'f', string.rep('v', i % 90)) end", 1, "s");
        Do("XGROUP CREATE s g 0", "XREADGROUP GROUP g ann COUNT 4000 STREAMS s >", "XREADGROUP GROUP g bob COUNT 3 STREAMS s >");
        Do("XGROUP CREATECONSUMER s g idle", "XACK s g 2-1", "XDEL s 3-1", "PEXPIREAT s 99999999999999");
        _ = _node.Call("FUNCTION", "LOAD", Library);
        Assert.Equal(0, Export("--rdb").ExitCode);

        using var redis = Load();
        using var loaded = redis.Connect();
        Assert.Equal(":99999999999999", loaded.Text("PEXPIRETIME", "a"));
        Assert.Equal(":1", loaded.Text("FCALL", "one", 0));
        _ = loaded.Call("SELECT", 3);
        Assert.Equal(":99999999999999", loaded.Text("PEXPIRETIME", "s"));
        Assert.Equal(_node.Text("XREVRANGE", "s", "+", "-"), loaded.Text("XREVRANGE", "s", "+", "-"));
        foreach (var key in (string[])["s", "empty"])
        {
            var (ours, theirs) = (_node.Call("XINFO", "STREAM", key, "FULL", "COUNT", 0), loaded.Call("XINFO", "STREAM", key, "FULL", "COUNT", 0));
            foreach (var field in (string[])["length", "last-generated-id", "max-deleted-entry-id", "entries-added", "entries", "groups"])
            {
                Assert.Equal(StreamTests.Print(ours.Field(field)!, withTimes: true), StreamTests.Print(theirs.Field(field)!, withTimes: true));
            }
        }
    }

    [Fact]
    public void AFileOfFunctionsHasNoKeys()
    {
        Do("SET a 1");
        _ = _node.Call("FUNCTION", "LOAD", Library);
        Assert.Equal(0, Export("--functions-rdb").ExitCode);
        using var redis = Load();
        using var loaded = redis.Connect();
        Assert.Equal((":1", ":0"), (loaded.Text("FCALL", "one", 0), loaded.Text("DBSIZE")));
    }

    [Fact]
    public void AReplicaGetsFunctionsWithItsCopyAndLater()
    {
        _ = Tool.Require("redis-server");
        _ = _node.Call("FUNCTION", "LOAD", Library);
        using var redis = RedisProcess.TryStart("--replicaof", "127.0.0.1", $"{_fixture.Node.Port}")!;
        using var replica = redis.Connect();
        WaitFor("\"lib\"");
        Do("FUNCTION FLUSH");
        _ = _node.Call("FUNCTION", "LOAD", Library.Replace("=lib", "=other", StringComparison.Ordinal));
        WaitFor("\"other\"");
        Assert.Equal(1, replica.Call("FUNCTION", "LIST").Count);

        void WaitFor(string name) =>
            Assert.True(SpinWait.SpinUntil(() => replica.Text("FUNCTION", "LIST").Contains(name, StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
    }

    /// <summary>redis-cli before 6.2 asks so.</summary>
    [Fact]
    public void APlainSyncGetsStreamsAndTheOldestVersionThatHoldsTheData()
    {
        Do("SET a 1");
        Assert.StartsWith("REDIS0006", Sync(), StringComparison.Ordinal);
        Do("XADD events * f v");
        Assert.Matches("(?s)^REDIS0010.*events", Sync());

        string Sync()
        {
            using var client = _fixture.Node.Connect();
            client.Send("SYNC");
            client.Flush();
            return Encoding.Latin1.GetString(client.ReadFile());
        }
    }

    [Fact]
    public void AnEntryThatWouldCrashSomeRedisIsNamed()
    {
        _ = _node.Call("XADD", "events", "7-1", "f", new string('x', 16_378));
        var export = Export("--rdb");
        Assert.NotEqual(0, export.ExitCode);
        Assert.Matches("entry 7-1 has a field or value of 16378 bytes.*'events'", export.Errors);
        Assert.Contains("entry 7-1", _node.Text("MIGRATE", "127.0.0.1", _fixture.Redis.Port, "events", 0, 60_000), StringComparison.Ordinal);
        Assert.Equal(":1", _node.Text("XLEN", "events"));

        // The advice of the error holds, and the two servers can be compared.
        string[] servers = [$"127.0.0.1:{_fixture.Node.Port}", $"127.0.0.1:{_fixture.Redis.Port}"];
        _ = Tool.RunOk(Repository.NodeBinary, ["sync", .. servers, "--once"]);
        _ = Tool.RunOk(Repository.NodeBinary, ["compare", .. servers]);
    }

    private ToolResult Export(string flag) => Tool.Run("redis-cli", ["-p", $"{_fixture.Node.Port}", flag, File]);

    private RedisProcess Load()
    {
        _ = Tool.Require("redis-server");
        var redis = RedisProcess.TryStart("--dir", _directory.Path, "--sanitize-dump-payload", "yes")!;
        using var client = redis.Connect();
        Assert.True(SpinWait.SpinUntil(() => !client.Call("DBSIZE").IsError, TimeSpan.FromMinutes(1)));
        return redis;
    }

    private void Do(params string[] commands)
    {
        foreach (var command in commands)
        {
            Assert.False(_node.Call([.. command.Split(' ').Select(static word => (RespArgument)word)]).IsError, command);
        }
    }
}
