using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Streams with their groups go to a redis-server and come back: by DUMP and RESTORE, and as the commands of a snapshot.</summary>
public sealed class StreamTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    [Fact]
    public void PayloadsOfStreamsAreRedisPayloads() => Seeds.Run(nameof(PayloadsOfStreamsAreRedisPayloads), random =>
    {
        using var node = fixture.ConnectEmptied();
        using var redis = fixture.Redis.Connect();
        Assert.Equal("+OK", redis.Text("FLUSHALL"));
        for (var round = 0; round < 40; round++)
        {
            Fill(node, random, random.Next(4) == 0 ? 400 : 12);
            Assert.Equal("+OK", redis.Text("RESTORE", "k", "0", node.Call("DUMP", "k").Bytes!, "REPLACE"));
            Assert.Equal(Content(node, "k"), Content(redis, "k"));
            _ = redis.Call("XADD", "k", "999-*", "more", "1");
            Assert.Equal("+OK", node.Text("RESTORE", "back", "0", redis.Call("DUMP", "k").Bytes!, "REPLACE"));
            Assert.Equal(Content(redis, "k"), Content(node, "back"));
            _ = node.Call("DEL", "k");
        }
    });

    [Fact]
    public void ASnapshotBecomesCommandsThatMakeTheSameStreamAtARedis()
    {
        using var directory = new TempDirectory("streams");
        using var node = NodeProcess.Start(directory.Sub("data"));
        using var client = node.Connect();
        using var redis = fixture.Redis.Connect();
        Assert.Equal("+OK", redis.Text("FLUSHALL"));
        Fill(client, new Random(1), 300);
        Assert.Equal("+OK", client.Text("XGROUP", "CREATE", "empty", "g", "7-7", "MKSTREAM"));
        Assert.Equal("+OK", client.Text("XSETID", "empty", "9-9"));

        // Deleted entries stay pending.
        foreach (var deletion in (string[])["XDEL holes 1-1 3-1 5-1", "XTRIM trimmed MAXLEN 2", "XTRIM emptied MAXLEN 0"])
        {
            var key = deletion.Split(' ')[1];
            var readers = ((string[])["g", "h"]).SelectMany(group => (string[])[$"XGROUP CREATE {key} {group} 0", $"XREADGROUP GROUP {group} c STREAMS {key} >"]);
            string[] lines = [.. Enumerable.Range(1, 5).Select(ms => $"XADD {key} {ms}-1 f v"), .. readers, deletion];
            Assert.All(lines, line => Assert.False(client.Call([.. line.Split(' ')]).IsError));
        }

        Assert.Equal("+OK", client.Text("RAFTSNAPSHOT"));
        var state = Directory.GetFiles(directory.Sub("data"), "state.bin", SearchOption.AllDirectories).Single();
        var commands = Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", state]);
        var piped = Tool.RunOk("redis-cli", ["-p", $"{fixture.Redis.Port}", "--pipe"], commands.Output);
        Assert.Contains("errors: 0", piped.Text, StringComparison.Ordinal);
        foreach (var key in (string[])["k", "empty", "holes", "trimmed", "emptied"])
        {
            Assert.Equal(Content(client, key, withTimes: false), Content(redis, key, withTimes: false));
        }
    }

    /// <summary>Everything that there is to know, but for the shape of Redis's tree, and what Redis 7.0 lacks or estimates otherwise.</summary>
    private static string Content(RespClient client, string key, bool withTimes = true)
    {
        var content = client.Call("XINFO", "STREAM", key, "FULL", "COUNT", "0");
        Assert.False(content.IsError, content.ToString());
        return Print(content, withTimes);
    }

    private static bool IsNewer(string field) =>
        field is "lag" or "active-time" or "nacked-count" or "idmp-duration" or "idmp-maxsize" or "pids-tracked" or "iids-tracked" or "iids-added" or "iids-duplicates";

    internal static string Print(RespValue value, bool withTimes)
    {
        if (value.Items is not { } items)
        {
            return value.ToString();
        }

        var parts = new List<string>();
        for (var i = 0; i < items.Length; i++)
        {
            if (items[i].Text is "radix-tree-keys" or "radix-tree-nodes" || IsNewer(items[i].Text) || (!withTimes && items[i].Text == "seen-time"))
            {
                i++;
                continue;
            }

            parts.Add(Print(items[i], withTimes));
        }

        return $"[{string.Join(", ", parts)}]";
    }

    /// <summary>Entries of all sizes, some deleted, and groups that have read some of them. What is pending is still there.</summary>
    private static void Fill(RespClient client, Random random, int entries)
    {
        for (var i = 0; i < entries; i++)
        {
            var value = new byte[(int)Math.Pow(6_000, random.NextDouble())];
            random.NextBytes(value.AsSpan(random.Next(value.Length)));
            var fields = Enumerable.Range(0, random.Next(1, 4)).SelectMany(field => (RespArgument[])[$"field{field}", random.Next(3) == 0 ? $"{random.NextInt64() >> random.Next(64)}" : value]);
            Assert.False(client.Call(["XADD", "k", $"{1 + (i / 3)}-*", .. fields]).IsError);
            if (random.Next(10) == 0)
            {
                _ = client.Call("XDEL", "k", $"{1 + (i / 3)}-0");
            }
        }

        foreach (var group in (string[])["g", "long group name"])
        {
            Assert.Equal("+OK", client.Text("XGROUP", "CREATE", "k", group, $"{random.Next(3)}"));
            _ = client.Call("XREADGROUP", "GROUP", group, "alice", "COUNT", $"{random.Next(1, entries)}", "STREAMS", "k", ">");
            _ = client.Call("XREADGROUP", "GROUP", group, "bob", "COUNT", "5", "STREAMS", "k", ">");
            _ = client.Call("XACK", "k", group, "1-1", "2-1", "2-2", "3-0");
            _ = client.Call("XGROUP", "CREATECONSUMER", "k", group, "idle");
        }
    }
}
