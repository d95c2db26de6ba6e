using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A write that has got <c>-CORRUPT</c> is in the log of a single node. Nobody who has the true value executes it.</summary>
public sealed class RefusedWriteTests : IDisposable
{
    private const int Rounds = 3;

    // More work than a paced entry takes, so the writes behind it are postponed.
    private const string Work = "for i = 1, 1000000 do end ";

    private readonly RottenData _data = new();

    /// <summary>The log stays so short that a new member gets all of it, and no snapshot.</summary>
    public RefusedWriteTests()
    {
        using var node = _data.Start();
        using var client = node.Connect();
        Assert.Equal("+OK", client.Ask($"MSET k:string {RottenData.Mark} a 1 l 1"));
        Assert.Equal(ExitCodes.Success, node.Terminate());
    }

    private string Archive => _data.Sub("archive");

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ARestoreFromTheArchiveLeavesItOut(bool restarts)
    {
        using (var sound = _data.Start("--backup-to", Archive))
        {
            Waiting.Until(() => Directory.Exists(Archive) && Directory.EnumerateFiles(Archive, "*.bin", SearchOption.AllDirectories).Any(), "no full backup");
            Assert.Equal(ExitCodes.Success, sound.Terminate());
        }

        _data.Rot();
        if (restarts)
        {
            using var unarchived = _data.Start();
            WriteAroundRefusals(unarchived);
            Assert.Equal(ExitCodes.Success, unarchived.Terminate());
        }

        using (var damaged = _data.Start("--backup-to", Archive))
        {
            if (!restarts)
            {
                WriteAroundRefusals(damaged);
            }

            // Each start has another port, so the node uploads only once it knows that it is no copy.
            using var client = damaged.Connect();
            Assert.Equal("+OK", client.Ask("SET the-end 1"));
            Waiting.Until(() => Tool.RunOk(Repository.NodeBinary, ["log", Archive]).Text.Contains("the-end", StringComparison.Ordinal), "the log is not archived", pauseMs: 200);
            Assert.Equal(ExitCodes.Success, damaged.Terminate());
        }

        _ = Tool.RunOk(Repository.NodeBinary, ["restore", Archive, "--data", _data.Sub("restored")]);
        using var restored = NodeProcess.Start(_data.Sub("restored"), "--databases", "32");
        ExpectAcknowledged(restored);
    }

    [Fact]
    public void AMemberThatJoinsLaterLeavesItOut()
    {
        _data.Rot();
        using var damaged = _data.Start();
        WriteAroundRefusals(damaged);
        using var joined = NodeProcess.Start(_data.Sub("joined"), "--databases", "32", "--join", $"127.0.0.1:{damaged.Port}");

        // The new member has the true value, and repairs the first one.
        _ = damaged.LogWith("is repaired");
        ExpectAcknowledged(joined);
    }

    [Fact]
    public void TheReplayLeavesItOutAlthoughTheDamageIsGone()
    {
        var sound = File.ReadAllBytes(_data.DataFile);
        _data.Rot();
        using (var damaged = _data.Start())
        {
            WriteAroundRefusals(damaged);
            damaged.Kill9();
        }

        File.WriteAllBytes(_data.DataFile, sound);
        using var again = _data.Start();
        ExpectAcknowledged(again);
    }

    /// <summary>Each refused write shares its entry with acknowledged ones, of another database and another user.</summary>
    private static void WriteAroundRefusals(NodeProcess node)
    {
        using var client = node.Connect();
        Assert.Equal("+OK", client.Ask("ACL SETUSER ann on >secret +@all ~*"));
        Assert.Equal("+OK", client.Ask("AUTH ann secret"));
        for (var round = 0; round < Rounds; round++)
        {
            client.Send("SELECT", "1");
            client.Send("INCR", "other");
            client.Send("SELECT", "0");
            client.Send("EVAL", "redis.call('INCR', 'refused') redis.call('GET', 'k:string')", "0");
            client.Send("EVAL", "return redis.call('INCR', 'scripted')", "0");
            client.Send("MULTI");
            client.Send("EVAL", Work + "return redis.call('INCR', 'refused')", "0");
            client.Send("APPEND", "k:string", "more");
            client.Send("EXEC");
            client.Send("INCR", "plain");
        }

        client.Flush();
        var replies = Enumerable.Range(0, 10 * Rounds).Select(_ => client.Read().ToString()).ToList();
        Assert.Equal(2 * Rounds, replies.Count(static reply => reply.StartsWith("-CORRUPT", StringComparison.Ordinal)));
        ExpectAcknowledged(node);
    }

    private static void ExpectAcknowledged(NodeProcess node)
    {
        using var client = node.Connect();
        var expected = $"\"{Rounds}\"";
        Assert.Equal((":0", expected, expected), (client.Ask("EXISTS refused other"), client.Ask("GET plain"), client.Ask("GET scripted")));
        Assert.Equal("+OK", client.Ask("SELECT 1"));
        Assert.Equal((expected, ":1"), (client.Ask("GET other"), client.Ask("DBSIZE")));
    }
}
