using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The life of a change feed, from outside.</summary>
public sealed class FeedTests
{
    [Fact]
    public void AReaderCanRepeatItsCreateInAFullStore()
    {
        using var directory = new TempDirectory("feed");
        using var node = NodeProcess.Start(directory.Sub("data"));
        using var client = node.Connect(RedisServers.Patience);
        SampleKeys.Run(node.Port, "FEED CREATE outbox outbox:; CONFIG SET maxmemory 2mb");
        var value = new string('v', 100_000);
        Assert.Contains(Enumerable.Range(0, 1000), i => client.Text("SET", $"outbox:{i}", value).StartsWith("-OOM", StringComparison.Ordinal));
        Assert.Equal("+OK", client.Text("FEED", "CREATE", "outbox", "outbox:"));
    }

    [Fact]
    public void AReaderResumesAfterACrashAndGetsEachChangeOnce()
    {
        using var directory = new TempDirectory("feed");
        string position;
        using (var crashing = NodeProcess.Start(directory.Sub("data")))
        {
            SampleKeys.Run(crashing.Port, "SET user:1 ada; FEED CREATE changes user: VALUES");
            using var early = crashing.Connect();
            var page = early.Call("FEED", "LIST", "changes");
            Assert.Equal(["key", "user:1", "type", "string", "value", "ada"], Assert.Single(page[1].Items!).Texts());
            position = page[0].Text;
            SampleKeys.Run(crashing.Port, "MULTI; DEL user:1; SET other 1; SADD user:2 a; PEXPIRE user:2 100; EXEC");
            crashing.Kill9();
        }

        using var node = NodeProcess.Start(directory.Sub("data"));
        using var client = node.Connect(RedisServers.Patience);
        Assert.Equal("op del key user:1 left 1", Next());
        Assert.Matches(@"^op put key user:2 type set pxat \d+ left 0$", Next());
        Assert.Equal("op expired key user:2 left 0", Next());
        Assert.Equal(":1", client.Text("FEED", "DROP", "changes"));
        Assert.Equal("op end left 0", Next());

        string Next()
        {
            var entry = client.Call("XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", "changes", position)[0][1][0];
            position = entry[0].Text;
            return string.Join(' ', entry[1].Texts());
        }
    }
}
