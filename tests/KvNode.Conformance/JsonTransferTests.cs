using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>JSON documents reach other servers. No package has RedisJSON, so a second node stands for a Redis with the module.</summary>
public sealed class JsonTransferTests : IDisposable
{
    private static readonly string[] Writes =
    [
        "JSON.MSET a $ [1,true,[]] b $ {}", "JSON.NUMINCRBY a $[0] 0.1; JSON.NUMMULTBY a $[0] 3; JSON.TOGGLE a $[1]", "JSON.MERGE b $.x 1; EXPIRE b 9000",
        "JSON.SET b $ [1]; JSON.ARRAPPEND b $ 2 3; JSON.DEL b $[0]", "SET c text", "JSON.SET new $ 1; EXPIRE new 9000; RENAME new c", "COPY b c REPLACE; PERSIST b",
        "JSON.CLEAR a; JSON.DEL a; SET a text", "SELECT 1; JSON.SET d $ 2; MOVE d 0; SELECT 0", .. WriteRowCases.OfJson,
    ];

    private readonly TempDirectory _directory = new("json");
    private readonly NodeProcess _source;
    private readonly NodeProcess _target;

    public JsonTransferTests()
    {
        _source = NodeProcess.Start(_directory.Sub("source"), "--durability", "low");
        _target = NodeProcess.Start(_directory.Sub("target"), "--durability", "low");
        SampleKeys.Run(_source.Port, "JSON.SET old $ [0.5,{}]; EXPIRE old 9000");
    }

    public void Dispose()
    {
        _source.Dispose();
        _target.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AReplicaGetsTheDocumentsAndARedisWithoutTheModuleGetsTheRest()
    {
        using var servers = new RedisServers();
        using var source = _source.Connect(Patience);
        using var target = _target.Connect(Patience);
        var redis = servers.Start("--replicaof", "127.0.0.1", $"{_source.Port}");
        Assert.Equal("+OK", target.Text("REPLICAOF", "127.0.0.1", _source.Port));
        WaitForLink(redis);
        Until(() => target.Text("EXISTS", "old") == ":1");
        foreach (var writes in Writes)
        {
            SampleKeys.Run(_source.Port, $"MULTI; {writes}; INCR steps; EXEC");
            Until(() => Content(source) == Content(target), () => $"after {writes}: {Content(target)}");
        }

        Assert.True(target.Call("TTL", "c").Integer > 0);
        Until(redis, "GET steps", $"\"{Writes.Length}\"");
        Assert.Equal(":2", Do(redis, "DBSIZE"));
        Assert.Contains("sync_full:2\r", source.Call("INFO", "stats").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void SyncCopiesDocumentsAndCompareJudgesThem()
    {
        using var source = _source.Connect(Patience);
        using var target = _target.Connect(Patience);
        var (from, to, file) = ($"127.0.0.1:{_source.Port}", $"127.0.0.1:{_target.Port}", _directory.Sub("dump.rdb"));

        // A scan reads a large document by JSON.GET.
        Assert.Equal("+OK", source.Text("JSON.SET", "large", "$", $"\"{new string('a', 3 << 20)}\""));
        _ = Tool.RunOk("redis-cli", ["-p", $"{_source.Port}", "--rdb", file]);
        foreach (var arguments in (string[][])[[from, to, "--once"], [from, to, "--scan"], [file, to]])
        {
            Assert.Equal("+OK", target.Text("FLUSHALL"));
            _ = SampleKeys.Program(0, ["sync", .. arguments]);
            Assert.All((string[])["old", "large"], key => Assert.Equal(Content(source, key), Content(target, key)));
        }

        Assert.Equal("+OK+OK", source.Text("JSON.SET", "k", "$", """{"a":1,"b":2}""") + target.Text("JSON.SET", "k", "$", """{"b":2,"a":1}"""));
        _ = SampleKeys.Program(0, "compare", from, to);
        Assert.Equal("+OK", target.Text("JSON.SET", "k", "$.a", "3"));
        Assert.DoesNotContain("its type is", SampleKeys.Program(1, "compare", from, to), StringComparison.Ordinal);
    }

    private static string Content(RespClient server) => string.Join('\n', server.Call("KEYS", "*").Texts().Select(key => Content(server, key)));

    private static string Content(RespClient server, string key) => $"{key} {server.Call("PEXPIRETIME", key)} {server.Call("JSON.GET", key)} {server.Call("GET", key)}";
}
