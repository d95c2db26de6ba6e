using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The setting <c>redis-version</c>, beside the real Redis 8.8.</summary>
public sealed class RedisVersionTests : IDisposable
{
    private const string Version = "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, string.match(redis.call('INFO', 'server'), 'redis_version:([%d.]+)')}";

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("version");

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void TheClusterAnswersAsRedis8OnlyWhenAsked()
    {
        using (var first = NodeProcess.Start(_directory.Path))
        {
            using var admin = first.Connect(Patience);
            Assert.Equal("7.4.7", admin.Call("EVAL", Version, 0)[0].Text);
            _ = admin.Call("FUNCTION", "LOAD", Library("before"));
            Assert.Equal("+OK", admin.Text("CONFIG", "SET", "redis-version", "8.8"));
            Assert.Contains("redis_version:8.8.0\r", admin.Call("INFO").Text, StringComparison.Ordinal);
            _ = admin.Call("FUNCTION", "LOAD", Library("after"));
            Assert.Equal(0, first.Terminate());
        }

        using var node = NodeProcess.Start(_directory.Path);
        using var client = node.Connect(Patience);
        using var redis = _servers.Start(Oracle.Redis8, []).Connect(Patience);
        Assert.Equal("7.4.7", client.Call("FCALL", "before", 0).Text);
        Assert.Equal("8.8.0", client.Call("FCALL", "after", 0).Text);
        Assert.Contains("Redis ver. 8.8.0", client.Call("LOLWUT").Text, StringComparison.Ordinal);
        Assert.Equal(redis.Text("EVAL", Version, 0), client.Text("EVAL", Version, 0));
        Assert.Equal(redis.Text("XADD", "s", 1, "f", "v"), client.Text("XADD", "s", 1, "f", "v"));
        Assert.Equal(redis.Call("XINFO", "STREAM", "s").Count, client.Call("XINFO", "STREAM", "s").Count);
        Assert.Equal(redis.Call("HELLO", 3).Field("version")!.Text, client.Call("HELLO", 3).Field("version")!.Text);
    }

    private static string Library(string name) => $"#!lua name={name}\nredis.register_function('{name}', function() return redis.REDIS_VERSION end)";
}
