using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The recipes of <c>docs/migration.md</c>, typed as they stand, with the addresses of our own servers.</summary>
public sealed class RecipeTests : IDisposable
{
    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("recipe");

    public static string Page { get; } = Path.Combine(Repository.Root, "docs", "migration.md");

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EachTranscriptOfThePageHasItsTest() => Assert.Equal(5, TranscriptBlock.ReadAll(File.ReadLines(Page)).Count);

    [Theory]
    [InlineData("Redis 7", Oracle.Redis7, "")]
    [InlineData("Redis 8", Oracle.Redis8, "CONFIG SET requirepass secret")]
    [InlineData("Valkey 9", Oracle.Valkey9, "")]
    [InlineData("A managed service", Oracle.Redis8, "ACL SETUSER app on >secret ~* +@all -sync -psync -replconf -migrate -config; ACL SETUSER default off")]
    public void OneServerMovesIn(string heading, Oracle oracle, string setup)
    {
        var source = _servers.Start(oracle);
        SampleKeys.AddSmall(source.Port);
        if (oracle != Oracle.Redis7)
        {
            SampleKeys.AddFieldTimes(source.Port);
        }

        SampleKeys.Run(source.Port, setup);
        Follow(heading, ("old-server:6379", Address(source)), ("old-server", "127.0.0.1"), (" 6379", $" {source.Port}"));
    }

    [Fact]
    public void AClusterMovesIn()
    {
        var cluster = _servers.StartCluster(masters: 3);
        _ = (Do(cluster[0], "HSET {b} a 1"), Do(cluster[1], "SET number 12"), Do(cluster[2], "RPUSH {a} 1"));
        Follow("A Redis Cluster", [.. cluster.Select(static (master, i) => ($"old-{i + 1}:6379", Address(master)))]);
    }

    private void Follow(string heading, params (string Written, string Used)[] addresses)
    {
        _ = Tool.Require("redis-cli");
        using var node = NodeProcess.Start(_directory.Sub("data"));
        var section = File.ReadLines(Page).SkipWhile(line => line != $"### {heading}").Skip(1).TakeWhile(static line => !line.StartsWith('#'));
        foreach (var step in Assert.Single(TranscriptBlock.ReadAll(section)).Steps)
        {
            // A port of ours may have the digits of one on the page, so the node gets a variable.
            var command = addresses.Aggregate(step.Command.Replace("4920", "$NODE", StringComparison.Ordinal),
                static (text, pair) => text.Replace(pair.Written, pair.Used, StringComparison.Ordinal));
            var run = Tool.Run("bash", ["-c", $"kvnode() {{ \"$0\" \"$@\"; }}; NODE={node.Port}; {command}", Repository.NodeBinary], timeout: Patience);
            Assert.True(run.ExitCode == 0 && step.Matches(run.Text), $"$ {command}\n{run.Text}{run.Errors}\nis not what the page says");
        }

        using var client = node.Connect(Patience);
        Assert.Equal(":13", client.Text("INCR", "number"));
    }
}
