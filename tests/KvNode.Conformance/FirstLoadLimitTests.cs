using System.Text.RegularExpressions;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The keys of a Redis take more than the <c>maxmemory</c> of the node.</summary>
public sealed partial class FirstLoadLimitTests : IDisposable
{
    private const int Hashes = 600;

    private static readonly string[] Limit = ["--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru"];

    private readonly TempDirectory _directory = new("first-load");
    private readonly RedisServers _servers = new();
    private readonly RedisProcess _redis;

    public FirstLoadLimitTests()
    {
        _redis = _servers.Start(Oracle.Redis8);
        Fill("h");
    }

    [GeneratedRegex("(?<=Set maxmemory to )[0-9]+mb", RegexOptions.None, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Remedy { get; }

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ALoadOfFilesStopsWithTheValueToSet()
    {
        _ = Do(_redis, "SAVE");
        File.Copy(Path.Combine(_redis.Directory, "dump.rdb"), _directory.Sub("dump.rdb"));
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(_directory.Path, Limit).Dispose());
        Assert.Equal(64, refusal.ExitCode);
        Assert.Equal(File.ReadAllBytes(Path.Combine(_redis.Directory, "dump.rdb")), File.ReadAllBytes(_directory.Sub("dump.rdb")));

        using var node = NodeProcess.Start(_directory.Path, [.. Limit, "--maxmemory", Remedy.Match(refusal.Message).Value]);
        using var client = node.Connect(Patience);
        Assert.Equal(("+OK", $":{Hashes + 1}"), (client.Text("SET", "k", "1"), client.Text("DBSIZE")));
    }

    [Fact]
    public void AFullSyncStopsAndIsRepeatedOnlyUnderAnotherLimit()
    {
        using (var first = NodeProcess.Start(_directory.Path, Limit))
        using (var before = first.Connect(Patience))
        {
            Assert.Equal(("+OK", "+OK"), (before.Text("SET", "own", "1"), before.Text("REPLICAOF", "127.0.0.1", $"{_redis.Port}")));
            _ = first.LogWith("Set maxmemory to");
        }

        using var node = NodeProcess.Start(_directory.Path, Limit);
        using var client = node.Connect(Patience);
        Assert.Equal(["own"], client.Call("KEYS", "*").Texts());
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", Remedy.Match(client.Call("INFO", "replication").Text).Value));
        Until(() => client.Text("DBSIZE") == $":{Hashes}");
        Assert.Contains("sync_full:2\r", Info(_redis), StringComparison.Ordinal);

        // The source's later writes exceed the limit too.
        Fill("later");
        Until(() => client.Text("DBSIZE") == $":{2 * Hashes}", () => client.Text("DBSIZE"));
        Assert.Contains("evicted_keys:0\r", client.Call("INFO", "stats").Text, StringComparison.Ordinal);
    }

    private void Fill(string prefix) => Do(_redis, $"EVAL for\ti=1,{Hashes}\tdo\tfor\tf=1,100\tdo\tredis.call('HSET','{prefix}'..i,'field'..f,('v'):rep(40))end\tend\treturn(1) 0");
}
