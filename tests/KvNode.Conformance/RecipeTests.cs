using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The recipes of <c>docs/migration.md</c> and its reference, typed as they stand, with the addresses of our own servers.</summary>
public sealed class RecipeTests : IDisposable
{
    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("recipe");

    public static IReadOnlyList<string> Pages { get; } =
        [Path.Combine(Repository.Root, "docs", "migration.md"), Path.Combine(Repository.Root, "docs", "reference", "migration.md")];

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EachTranscriptOfThePagesHasItsTest() => Assert.Equal(8, TranscriptBlock.ReadAll(Pages.SelectMany(File.ReadLines)).Count);

    [Theory]
    [InlineData("no")]
    [InlineData("yes")]
    public void ANodeTakesThePlaceOfAStoppedRedis(string appendOnly)
    {
        _ = Tool.Require("redis-cli");
        var redis = _servers.Start(Oracle.Redis8, "--appendonly", appendOnly);
        SampleKeys.AddSmall(redis.Port);
        var count = Do(redis, "DBSIZE");
        var config = _directory.Sub("redis.conf");
        File.WriteAllLines(config, ["bind 127.0.0.1", $"port {redis.Port}", $"dir {redis.Directory}", $"appendonly {appendOnly}", "daemonize yes"]);
        var blocks = TranscriptBlock.ReadAll(Section("Start on Redis's directory").Select(line =>
            line.Replace("6379", $"{redis.Port}", StringComparison.Ordinal)
                .Replace("<keys>", count[1..], StringComparison.Ordinal)
                .Replace("/etc/redis/redis.conf", config, StringComparison.Ordinal)));

        Assert.All(blocks[0].Steps, static step => RunStep(step, "FAKETTY=1 " + step.Command));
        var start = Assert.Single(blocks[1].Steps);
        using var node = new ChildProcess(new ChildStart { Program = Repository.UnconfinedNodeBinary, Arguments = start.Command.Split(' ')[1..] });
        Until(() => start.BeginsLike(node.ErrorText), () => node.ErrorText);
        Assert.All(blocks[2].Steps, static step => RunStep(step, "FAKETTY=1 " + step.Command));
        Assert.Equal(":13", Do(redis, "INCR number"));
    }

    [Theory]
    [InlineData("Copy a running Redis", Oracle.Redis7, "")]
    [InlineData("Copy a running Redis", Oracle.Valkey9, "")]
    [InlineData("A source with a password", Oracle.Redis8, "CONFIG SET requirepass secret")]
    [InlineData("Cutover by FAILOVER", Oracle.Valkey9, "")]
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

    private static IEnumerable<string> Section(string heading) =>
        Pages.SelectMany(File.ReadLines)
            .SkipWhile(line => !line.EndsWith($"# {heading}", StringComparison.Ordinal)).Skip(1).TakeWhile(static line => !line.StartsWith('#'));

    private static void RunStep(TranscriptStep step, string command)
    {
        var run = Tool.Run("bash", ["-c", $"kvnode() {{ \"$0\" \"$@\"; }}; {command}", Repository.NodeBinary], timeout: Patience);
        Assert.True(run.ExitCode == 0 && step.Matches(run.Text), $"$ {command}\n{run.Text}{run.Errors}\nis not what the page says");
    }

    private void Follow(string heading, params (string Written, string Used)[] addresses)
    {
        _ = Tool.Require("redis-cli");
        using var node = NodeProcess.Start(_directory.Sub("data"));
        foreach (var step in Assert.Single(TranscriptBlock.ReadAll(Section(heading))).Steps)
        {
            // A port of ours may have the digits of one on the page, so the node gets a variable.
            var command = addresses.Aggregate(step.Command.Replace("4920", "$NODE", StringComparison.Ordinal),
                static (text, pair) => text.Replace(pair.Written, pair.Used, StringComparison.Ordinal));
            RunStep(step, $"NODE={node.Port}; {command}");
        }

        using var client = node.Connect(Patience);
        Assert.Equal(":13", client.Text("INCR", "number"));
    }
}
