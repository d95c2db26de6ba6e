using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A node that is started with a redis.conf.</summary>
public sealed class RedisConfTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly TempDirectory _directory = new("redis-conf");
    private readonly int _port = Ports.Free();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void AFileWithEverySettingOfRedisStarts()
    {
        using var redis = StartRedis();
        using var asked = redis.Connect();
        var pairs = asked.Call("CONFIG", "GET", "*").Texts().Chunk(2).Where(static pair => pair[0] is not ("replicaof" or "slaveof"));
        var all = string.Concat(pairs.Select(static pair => pair[0] is "bind" or "dir" ? "" : $"{pair[0]} \"{pair[1]}\"\n"));
        using var node = Start(all + "appendfsync no\nmaxmemory 1gb\nrequirepass 's3 cret'\nunixsocket s\nunixsocketperm 600\nloglevel notice\n"
            + "user ann on \">a b\" ~a* +@all -@dangerous \"(~b +get)\"");
        using var client = new RespClient(_port, Patience);
        Assert.Equal("-NOAUTH Authentication required.", client.Text("GET", "k"));
        Assert.Equal("+OK", client.Text("AUTH", "s3 cret"));
        Assert.Equal(("1073741824", "always", _directory.Path), (Setting(client, "maxmemory"), Setting(client, "appendfsync"), Setting(client, "dir")));
        Assert.True(OperatingSystem.IsWindows() || File.GetUnixFileMode(_directory.Sub("s")) == (UnixFileMode.UserRead | UnixFileMode.UserWrite));
        Assert.Equal(("+OK", "nil"), (client.Text("AUTH", "ann", "a b"), client.Text("GET", "b")));
        Assert.StartsWith("-NOPERM", client.Text("GET", "c"), StringComparison.Ordinal);
        var line = Assert.Single(node.LogWith("have no effect").Split('\n'), static line => line.Contains("These settings have no effect", StringComparison.Ordinal));
        Assert.Contains("appendfsync", line, StringComparison.Ordinal);
    }

    [Fact]
    public void AChangedLineCountsAndAnUnchangedLineDoesNotUndoConfigSet()
    {
        using (var node = Start("maxmemory 1gb\nmaxmemory-policy allkeys-lru\nnotify-keyspace-events \"\""))
        using (var client = new RespClient(_port, Patience))
        {
            Assert.Equal("allkeys-lru", Setting(client, "maxmemory-policy"));
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "notify-keyspace-events", "xE"));
        }

        using var again = Start("maxmemory 2gb\nnotify-keyspace-events \"\"");
        using var later = new RespClient(_port, Patience);
        Assert.Equal(
            ("2147483648", "noeviction", "xE"), (Setting(later, "maxmemory"), Setting(later, "maxmemory-policy"), Setting(later, "notify-keyspace-events")));
        WaitForLine(again, "other values than this node for: notify-keyspace-events");
    }

    [Fact]
    public void ReplicaOfCopiesOnceAndARestartDoesNotUndoTheSwitch()
    {
        using var redis = StartRedis("--requirepass", "theirs");
        using var source = redis.Connect();
        Assert.Equal(("+OK", "+OK"), (source.Text("AUTH", "theirs"), source.Text("SET", "k", "old")));
        var text = $"replicaof 127.0.0.1 {redis.Port}\nmasterauth theirs";
        using (var node = Start(text))
        using (var client = new RespClient(_port, Patience))
        {
            Assert.True(SpinWait.SpinUntil(() => client.Text("GET", "k") == "\"old\"", Patience), node.ErrorText);
            Assert.Equal(("+OK", ":1"), (client.Text("REPLICAOF", "NO", "ONE"), client.Text("DEL", "k")));
        }

        using (var node = Start(text))
        using (var client = new RespClient(_port, Patience))
        {
            Assert.Equal("+OK", client.Text("SET", "k", "new"));
        }

        using var changed = Start($"replicaof localhost {redis.Port}\nmasterauth theirs");
        using var later = new RespClient(_port, Patience);
        Assert.Equal(":4", later.Text("APPEND", "k", "!"));
        WaitForLine(changed, "other values than this node for: replicaof");
    }

    [Fact]
    public void TheNodeStopsFollowingWhenTheLineIsGone()
    {
        using var redis = StartRedis();
        using (var node = Start($"replicaof 127.0.0.1 {redis.Port}"))
        using (var client = new RespClient(_port, Patience))
        {
            Assert.StartsWith("-READONLY", client.Text("SET", "k", "v"), StringComparison.Ordinal);
        }

        using var again = Start("");
        using var later = new RespClient(_port, Patience);
        Assert.Equal("+OK", later.Text("SET", "k", "v"));
    }

    private static RedisProcess StartRedis(params string[] arguments)
    {
        var redis = RedisProcess.TryStart(arguments);
        if (redis is null)
        {
            TestSkip.Because("redis-server is not installed");
        }

        return redis;
    }

    private static string Setting(RespClient client, string name) => client.Call("CONFIG", "GET", name)[1].Text;

    private static void WaitForLine(ChildProcess node, string text)
    {
        bool HasLine() => node.ErrorText.Contains(text, StringComparison.Ordinal);
        Assert.True(SpinWait.SpinUntil(() => node.HasExited || HasLine(), Patience) && HasLine(), node.ErrorText);
    }

    private ChildProcess Start(string text)
    {
        File.WriteAllText(_directory.Sub("redis.conf"), $"{text}\nbind 127.0.0.1 -::1\nport {_port}\ndir ./\n");
        var node = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["--config", "redis.conf"], WorkingDirectory = _directory.Path });
        try
        {
            WaitForLine(node, "Listening on");
            return node;
        }
        catch
        {
            node.Dispose();
            throw;
        }
    }
}
