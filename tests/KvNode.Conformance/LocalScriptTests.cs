using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The effects of a script that only the node of its client has.</summary>
public sealed class LocalScriptTests : IDisposable
{
    private const string NameOfReturnOne = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";

    private readonly TempDirectory _directory = new("scripts");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void RedisLogWritesOneLineAndAReplayNone()
    {
        using (var node = NodeProcess.Start(_directory.Sub("data")))
        {
            using var client = node.Connect();
            const string Script = "for i = 1, 2000 do redis.log(redis.LOG_DEBUG, 'hidden') end redis.log(redis.LOG_WARNING, 'two\\nlines', 7)";
            Assert.Equal(":1", client.Text("EVAL", Script + " return redis.call('INCR', 'n')", 0));
            Assert.Matches(@"warn\w* 5154 A script of user default says: two\\\w+lines 7\n", node.LogWith("lines 7"));
            _ = client.Call("EVAL", "for i = 1, 5000 do redis.log(redis.LOG_NOTICE, 'many') end", 0);
            var log = node.LogWith("further lines of this run are dropped");
            Assert.Equal((1000, 0), (log.AsSpan().Count("says: many"), log.AsSpan().Count("hidden")));
            node.Kill9();
        }

        using var restarted = NodeProcess.Start(_directory.Sub("data"));
        using var reader = restarted.Connect();
        Assert.Equal("\"1\"", reader.Text("EVAL_RO", "redis.log(redis.LOG_NOTICE, 'read') return redis.call('GET', 'n')", 0));
        Assert.Equal(1, restarted.LogWith("says: read").AsSpan().Count("says:"));
    }

    [Fact]
    public void EvalShaRoFindsTheScriptOfEvalRoUntilAFlushAndNoWriteDoes()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect();
        Assert.Equal(":1", client.Text("EVAL_RO", "return 1", 0));
        Assert.Equal(":1", client.Text("EVALSHA_RO", NameOfReturnOne, 0));
        Assert.StartsWith("-NOSCRIPT", client.Text("EVALSHA", NameOfReturnOne, 0), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Text("SCRIPT", "FLUSH"));
        Assert.StartsWith("-NOSCRIPT", client.Text("EVALSHA_RO", NameOfReturnOne, 0), StringComparison.Ordinal);
    }
}
