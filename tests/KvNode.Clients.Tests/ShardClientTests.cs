using KvNode.Testing;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>The cluster clients of four libraries count, while their slots move and the leaders of source and target are killed.</summary>
public sealed class ShardClientTests(MoveUnderClients move) : IClassFixture<MoveUnderClients>
{
    public static TheoryData<string> Names { get; } = [.. MoveUnderClients.Programs.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void CountsRightThroughAMoveAndTwoFailovers(string name)
    {
        Libraries.RequireInstalled();
        var program = move.Running[name];
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
        Console.WriteLine(program.OutputText);
    }

    [Fact]
    public Task StackExchangeCountsRightThroughAMoveAndTwoFailovers() => move.StackExchange.WaitAsync(Nodes.Patience, TestContext.Current.CancellationToken);

    [Fact]
    public void RedisBenchmarkReachesBothShards()
    {
        ClusterOfThree[] shards = [move.Source, move.Target];
        var result = Tool.RunOk("redis-benchmark", ["--cluster", "-p", $"{move.Source.Ports[1]}", "-t", "set,get,incr,mset", "-n", "400", "-c", "4", "--csv"]);
        Assert.Contains("Cluster has 2 master nodes", result.Text, StringComparison.Ordinal);
        long[] counts = [.. shards.Select(static shard => shard.Ask("KEYS", "counter:{*").Texts().Sum(key => shard.Ask("GET", key).Integer))];
        Assert.All(counts, static count => Assert.True(count > 0));

        // Each of its clients may send one request more.
        Assert.InRange(counts.Sum(), 400, 404);
    }
}

/// <summary>Two shards of three nodes. All slots but the last move, and the key <c>new leader</c> says that they have arrived.</summary>
public sealed class MoveUnderClients : IAsyncLifetime
{
    private readonly TempDirectory _directory = new("shard-clients");

    public MoveUnderClients()
    {
        var target = Task.Run(() => new ClusterOfThree(_directory.Sub("target"), "--cluster-mode"));
        (Source, Target) = (new ClusterOfThree(_directory.Sub("source"), "--cluster-mode"), target.Result);
    }

    public static Dictionary<string, string[]> Programs { get; } = new(StringComparer.Ordinal)
    {
        ["ioredis"] = ["node", "shards.js", "ioredis"],
        ["redis"] = ["node", "shards.js", "redis"],
        ["redis-py"] = ["/usr/bin/python3", "shards.py"],
    };

    internal ClusterOfThree Source { get; }

    internal ClusterOfThree Target { get; }

    internal Dictionary<string, ChildProcess> Running { get; } = [];

    internal Task StackExchange { get; private set; } = Task.CompletedTask;

    public async ValueTask InitializeAsync()
    {
        Target.Require("CLUSTER", "MEET", "127.0.0.1", Source.Ports[0]);
        Source.Require("EVAL", "for i = 1, 5000 do redis.call('SET', KEYS[1] .. i, string.rep('v', 100)) end", "1", "{filler}");
        var ready = new TaskCompletionSource();
        StackExchange = Task.Run(() => CountAsync(ready));
        foreach (var (name, command) in Programs.Where(static _ => Libraries.AreInstalled))
        {
            Running[name] = Libraries.Run(0, command[0], command[1], [.. command[2..], .. Source.Ports[1..].Select(static port => $"{port}")]);
        }

        await Task.WhenAny(ready.Task, StackExchange);
        await Libraries.WaitUntilReadyAsync(Running.Values);

        // At this rate the move stands still after its first piece.
        Source.Require("CONFIG", "SET", "slot-move-rate", "1");
        Source.Require("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "16382", "NODE", Target.Ask("CLUSTER", "MYID").Text);
        ClusterOfThree.Until(() => Target.Ask("INFO", "moves").Text.Contains("import_state:importing", StringComparison.Ordinal), "no import begins");
        Source.KillFirstAsLeader();
        Target.KillFirstAsLeader();
        Source.Require("CONFIG", "SET", "slot-move-rate", "0");
        ClusterOfThree.Until(() => Source.Ask("CLUSTER", "GETSLOTMIGRATIONS").Items?[0].Field("state")!.Text == "success", "the move does not succeed");
        Target.Require("SET", "new leader", "1");
    }

    public ValueTask DisposeAsync()
    {
        foreach (var (_, program) in Running)
        {
            program.Dispose();
        }

        Source.Dispose();
        Target.Dispose();
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>As <c>scripts/shards.js</c>.</summary>
    private async Task CountAsync(TaskCompletionSource ready)
    {
        var options = ConfigurationOptions.Parse(StackExchangeUser.Configuration(Source.Ports[1..], "resp3"));
        (options.BacklogPolicy, options.ConfigCheckSeconds) = (BacklogPolicy.FailFast, 1);
        await using var connection = await ConnectionMultiplexer.ConnectAsync(options);
        var database = connection.GetDatabase();
        var (last, unknown) = (new long[8], new long[8]);
        for (var (turn, left) = (0, 20); left > 0; turn++)
        {
            var at = turn % last.Length;
            try
            {
                var number = await database.StringIncrementAsync($"count:se:{at}");
                Assert.InRange(number, last[at] + 1, last[at] + 1 + unknown[at]);
                (unknown[at], last[at]) = (unknown[at] - (number - last[at] - 1), number);
                left -= await database.KeyExistsAsync("new leader") ? 1 : 0;
            }
            catch (RedisException)
            {
                unknown[at]++;
                await Task.Delay(10);
            }

            if (turn == last.Length)
            {
                ready.SetResult();
            }
        }

        Console.WriteLine($"StackExchange.Redis: {last.Sum()} increments, {unknown.Sum()} failed");
    }
}
