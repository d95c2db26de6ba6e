using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Values of all forms, on nodes that flush at different times. A Redis gets each write that the work budget does not refuse.</summary>
public sealed class ThresholdTests
{
    private const int StepsPerRound = 150;

    // All nodes run again at the end of a cycle.
    private const int RoundsPerCycle = 4;

    // So many bytes of BITCOUNT use up a budget of 2 ms.
    private const int PaddingBytes = 8_000_000;

    // Keys that expire around a range tombstone, and draws. Redis cannot do the same, so they are in another database.
    private const string Churn = """
        redis.call('COPY', 's0', 'drawn', 'DB', 3, 'REPLACE')
        redis.call('SELECT', 3)
        redis.call('SET', 'popped', table.concat(redis.call('SPOP', 'drawn', 3), ' '))
        redis.call('PDEL', ARGV[1])
        for i = 1, 1500 do redis.call('SET', 'e:' .. math.random(9999), i, 'PX', i * 3) end
        """;

    // The leader must stay, however slow the machine is.
    private static readonly string[] Flags = ["--wal-segment-size", "1mb", "--log-keep", "4mb", "--election-timeout", "20000"];

    [Fact]
    public void UnlikeNodesAndAReplicaHoldWhatRedisHolds() => Seeds.Run(nameof(UnlikeNodesAndAReplicaHoldWhatRedisHolds), random =>
    {
        using var oracle = RedisProcess.Start(Oracle.Redis7);
        using var replica = RedisProcess.Start(Oracle.Redis7);
        using var cluster = Harness.Cluster.Start(1, new ClusterOptions { Arguments = [.. Flags, "--write-buffer", "1mb"] });
        var (serving, killed) = (cluster.Nodes[0], Join(cluster, "64mb"));
        var rebuilt = Join(cluster, "3mb");
        using var node = Harness.Cluster.Connect(serving, TimeSpan.FromSeconds(60));
        using var redis = oracle.Connect(TimeSpan.FromSeconds(60));
        using var copy = replica.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", copy.Text("REPLICAOF", "127.0.0.1", serving.Port));
        Assert.False(node.Call("SLOTSINFO").IsError);
        Assert.True(TryRun(node, redis, [["SETRANGE", "padding", $"{PaddingBytes}", "x"]]));

        var (load, refused) = (new ThresholdLoad(random), 0);
        var end = DateTime.UtcNow + Soak.Time(TimeSpan.Zero);
        for (var round = 0; round == 0 || round % RoundsPerCycle != 0 || DateTime.UtcNow < end; round++)
        {
            var isTight = round % 2 == 1;
            Assert.Equal("+OK", node.Text("CONFIG", "SET", "work-budget", isTight ? 2 : 5000));
            for (var i = 0; i < StepsPerRound; i++)
            {
                var hasRun = TryRun(node, redis, NextStep(load, random, isTight));
                Assert.True(hasRun || isTight, "the default budget refuses a write");
                refused += hasRun ? 0 : 1;
                if (i % 15 == 0)
                {
                    var churn = node.Call("EVAL", Churn, 0, i % 30 == 0 ? "e:*" : "e:*7");
                    Assert.True(!churn.IsError || IsRefusal(churn), churn.Text);
                }
            }

            Disturb(cluster, node, round % RoundsPerCycle, killed, rebuilt);
        }

        Assert.InRange(refused, 20, int.MaxValue);
        var expected = ThresholdLoad.StateOf(redis);
        Assert.Equal(expected, ThresholdLoad.StateOf(node));
        Assert.Equal("+OK", node.Text("SET", "last", 1));
        cluster.WaitUntil(() => copy.Text("EXISTS", "last") == ":1", "the replica stays behind");
        Assert.Equal(expected[1..], ThresholdLoad.StateOf(copy)[1..].Where(static line => !line.StartsWith("last ", StringComparison.Ordinal)));
        cluster.RequireEqualAndSound();
    });

    private static ClusterNode Join(Harness.Cluster cluster, string writeBuffer)
    {
        var node = cluster.Add();
        node.Arguments = [.. Flags, "--write-buffer", writeBuffer];
        node.Start(cluster.Nodes[0].Advertised);
        cluster.WaitForVoters(cluster.Nodes.Count);
        return node;
    }

    /// <summary>One node replays its log, and one misses so much of it that it gets a snapshot.</summary>
    private static void Disturb(Harness.Cluster cluster, RespClient leader, int round, ClusterNode killed, ClusterNode rebuilt)
    {
        if (round == 0)
        {
            rebuilt.Kill9();
        }
        else if (round == 1)
        {
            // More than the log keeps, whatever the load has drawn.
            for (var i = 0; i < 12; i++)
            {
                Assert.Equal(":0", leader.Text("SREM", "nothing", new byte[1 << 20]));
            }

            Assert.Equal("+OK", leader.Text("RAFTSHRINKLOG"));
            rebuilt.Start();
            _ = cluster.WaitUntilLevel();
            _ = rebuilt.Process.LogWith("took over a snapshot");
        }
        else if (round == 2)
        {
            killed.Kill9();
            killed.Start();
        }
    }

    /// <summary>A command, a script or a transaction.</summary>
    /// <param name="isTight">Padding then uses up most of the budget, so that it ends at any point of the other commands.</param>
    private static string[][] NextStep(ThresholdLoad load, Random random, bool isTight)
    {
        string[][] padding = isTight ? [["BITCOUNT", "padding", "0", $"{PaddingBytes - (int)Math.Pow(2, 13 + (7 * random.NextDouble()))}"]] : [];
        return random.Next(4) switch
        {
            0 => [ThresholdLoad.ScriptOf([.. padding, load.NextPlain(), load.NextPlain(), load.NextPlain()])],
            1 => [["MULTI"], ThresholdLoad.ScriptOf(padding), load.Next(), load.Next(), load.Next(), ["EXEC"]],
            _ => [load.Next()],
        };
    }

    /// <returns>False when the budget has refused the step.</returns>
    private static bool TryRun(RespClient node, RespClient redis, string[][] step)
    {
        var found = step.Select(command => ThresholdLoad.Call(node, command)).ToArray()[^1];
        if (IsRefusal(found))
        {
            return false;
        }

        var expected = step.Select(command => ThresholdLoad.Call(redis, ThresholdLoad.ForRedis(command))).ToArray()[^1];

        // The reads of a transaction are refused one by one.
        var replies = step.Length > 1 && found.Count == expected.Count ? expected.Items!.Zip(found.Items!) : [(expected, found)];
        foreach (var (right, reply) in replies.Where(static pair => !IsRefusal(pair.Item2) && $"{pair.Item1}" != $"{pair.Item2}"))
        {
            Assert.Fail($"{string.Join("; ", step.Select(static command => string.Join(' ', command.Select(Cut))))}\n redis {Cut($"{right}")}\n node  {Cut($"{reply}")}");
        }

        return true;
    }

    private static bool IsRefusal(RespValue reply) => reply.IsError && reply.Text.Contains("work-budget", StringComparison.Ordinal);

    private static string Cut(string text) => text.Length <= 200 ? text : $"{text[..100]}…({text.Length})";
}
