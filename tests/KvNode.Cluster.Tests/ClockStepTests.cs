using System.Diagnostics;
using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>The clocks of real nodes step together.</summary>
public sealed class ClockStepTests : IDisposable
{
    private const long Hours = 8 * 3600;
    private const long LifeMs = 1_800_000;

    private static readonly ClusterOptions WithFaults = new() { WithFaults = true };

    private readonly TempDirectory _folder = new("clock");

    // Each key that must last, and when the test began to write it.
    private readonly Dictionary<string, Stopwatch> _keys = new(StringComparer.Ordinal);

    private static long NowMs => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void ANodeThatOnceStartedAheadHasTheRightTimeAgainAlsoAfterARecovery()
    {
        using var cluster = Start(1, WithFaults);
        var node = cluster.WaitForLeader();
        Assert.Equal("+OK", Moves.Text(node, "SET", "old", "v", "EX", 3600));
        Restart(cluster, Hours);
        Assert.Equal(":0", Moves.Text(node, "EXISTS", "old"));
        Lock(node, "ahead");
        Restart(cluster, 0);
        WaitForTime(cluster, 0);
        _ = node.Process.LogWith("ms back. TIME and absolute times follow them");
        Assert.InRange(long.Parse(node.TryInfo()!.Fields["raft_clock_offset_ms"], CultureInfo.InvariantCulture) / 1000, Hours - 600, Hours + 1);
        RequireDeadlines(node);
        Assert.Equal(":0", Moves.Text(node, "EXISTS", "old"));

        // A power-off of ten minutes still counts.
        Assert.Equal("+OK", Moves.Text(node, "SET", "short", "v", "EX", 300));
        Assert.Equal(0, node.Terminate());
        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", node.Data, "--advertise", node.Advertised]);
        node.Faults.Set("clock=+600");
        node.Start();
        WaitForTime(cluster, 600);
        Assert.Equal((":0", ":1"), (Moves.Text(node, "EXISTS", "short"), Moves.Text(node, "EXISTS", "session")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void TheFirstWritesAfterAStartWithTheRightClocksKeepTheirKeys(int nodes)
    {
        using var cluster = Start(nodes, WithFaults);
        _ = cluster.WaitUntilLevel();
        Restart(cluster, Hours);
        Lock(cluster.WaitForLeader(), "ahead");
        _ = cluster.WaitUntilLevel();
        Restart(cluster, 0);
        foreach (var node in cluster.Nodes)
        {
            Assert.Equal("+OK", Moves.Text(node, "SET", "first", "v", "PXAT", NowMs + LifeMs));
            Assert.Equal(":1", Moves.Text(node, "EXISTS", "first"));
            RequireDeadlines(node);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ABootIn1970AndItsCorrectionShortenNoTtl(bool isCorrectedByABoot)
    {
        using var cluster = Start(1, WithFaults);
        var node = cluster.WaitForLeader();
        Lock(node, "before");
        var id = Ask(node, "XADD", "stream", "*", "f", "v").Text;
        var epoch = 60 - (NowMs / 1000);
        Restart(cluster, epoch);
        WaitForTime(cluster, epoch);
        Lock(node, "meanwhile");
        Assert.Equal($"{id.Split('-')[0]}-1", Ask(node, "XADD", "stream", "*", "f", "v").Text);
        if (isCorrectedByABoot)
        {
            Restart(cluster, 0);
        }

        node.Faults.Set("");
        WaitForTime(cluster, 0);
        RequireDeadlines(node);
    }

    [Fact]
    public void ALockThatIsTakenJustAfterAStepAheadLastsThroughAFailoverAndTheStepBack()
    {
        using var cluster = Start(3, WithFaults);
        var leader = cluster.WaitForLeader();
        Lock(leader, "before");
        _ = cluster.WaitUntilLevel();
        SetClocks(cluster, Hours);
        Lock(leader, "after");
        leader.Kill9();
        var next = cluster.WaitForLeader(leader);
        WaitForTime(cluster, Hours);
        RequireLocks(next);

        leader.Start();
        SetClocks(cluster, 0);
        WaitForTime(cluster, 0);
        Assert.All(cluster.Nodes, RequireDeadlines);
        cluster.RequireEqualStates();
    }

    [Fact]
    public void ARestoreToATimeFindsOneMomentOrSaysThatThereAreTwo()
    {
        var target = _folder.Sub("target");
        using var cluster = Start(1, WithFaults with { Arguments = [.. ClusterOptions.Small, "--backup-to", target] });
        var node = cluster.WaitForLeader();
        Assert.Equal("+OK", Moves.Text(node, "SET", "key", "first"));
        cluster.WaitUntil(() => Moves.Text(node, "INFO", "persistence").Contains("archive_last_backup_time:1", StringComparison.Ordinal), "there is no full backup");

        // The step must not reach back to the early time.
        var earlyMs = TimeMsOf(node);
        cluster.WaitUntil(() => TimeMsOf(node) > earlyMs + 12_000, "the time stands still");
        SetClocks(cluster, -11);
        var firstPassMs = 0L;
        cluster.WaitUntil(HasSteppedBack, "TIME does not go back");
        Assert.Equal("+OK", Moves.Text(node, "SET", "key", "second"));
        var twiceMs = TimeMsOf(node);
        cluster.WaitUntil(() => TimeMsOf(node) > twiceMs + 100, "the time stands still");
        Assert.Equal("+OK", Moves.Text(node, "SET", "key", "third"));
        Assert.Equal(0, node.Terminate());

        var refusal = Tool.Run(Repository.NodeBinary, ["restore", target, "--data", _folder.Sub("refused"), "--to-time", Text(twiceMs)]);
        Assert.SkipWhen(twiceMs >= firstPassMs, "the machine was so slow that the write came after the repeated time");
        Assert.NotEqual(0, refusal.ExitCode);
        Assert.Contains("names 2 moments", refusal.Errors, StringComparison.Ordinal);
        Assert.Equal(["first", "first", "second"], [Restored(earlyMs), Restored(twiceMs, "--occurrence", "1"), Restored(twiceMs, "--occurrence", "2")]);

        bool HasSteppedBack()
        {
            var timeMs = TimeMsOf(node);
            firstPassMs = Math.Max(firstPassMs, timeMs);
            return node.TryInfo()?.Fields["raft_clock_offset_ms"] is not (null or "0");
        }

        static string Text(long timeMs) => DateTimeOffset.FromUnixTimeMilliseconds(timeMs).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

        string Restored(long timeMs, params string[] flags)
        {
            var data = _folder.Sub($"restored-{timeMs}{string.Concat(flags)}");
            _ = Tool.RunOk(Repository.NodeBinary, ["restore", target, "--data", data, "--to-time", Text(timeMs), .. flags]);
            using var restored = NodeProcess.Start(data);
            using var client = restored.Connect();
            return client.Call("GET", "key").Text;
        }
    }

    [Fact]
    public void SlotsMoveToAndFromAShardWhoseClockWasAhead()
    {
        using var sharded = ShardedCluster.Start([1, 1], ShardedCluster.Options with { WithFaults = true });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Restart(sharded[0], Hours);
        Lock(a, "foo");
        SetClocks(sharded[0], 0);
        WaitForTime(sharded[0], 0);
        var deadline = Moves.Text(a, "PEXPIRETIME", "foo");
        foreach (var (source, target) in ((ClusterNode, ClusterNode)[])[(a, b), (b, a)])
        {
            sharded.WaitUntilAgreed();
            Assert.Equal("+OK", Moves.Move(source, target));
            Moves.WaitForEnd(sharded, source, "success");
            Assert.Equal(deadline, Moves.Text(target, "PEXPIRETIME", "foo"));
            RequireLocks(target);
        }
    }

    private static void SetClocks(Harness.Cluster cluster, long seconds)
    {
        cluster.Nodes.ToList().ForEach(node => node.Faults.Set($"clock={seconds:+0;-0}"));

        // The injector reads its control file every 20 ms.
        Thread.Sleep(40);
    }

    private static void Restart(Harness.Cluster cluster, long clockSeconds)
    {
        Assert.All(cluster.Nodes, static node => Assert.Equal(0, node.Terminate()));
        foreach (var node in cluster.Nodes)
        {
            node.Faults.Set($"clock={clockSeconds:+0;-0}");
            node.Start();
        }

        cluster.WaitUntil(() => cluster.Nodes.All(static node => !Ask(node, "TIME").IsError), "a node finds no leader");
    }

    /// <returns>0: the node has no leader.</returns>
    private static long TimeMsOf(ClusterNode node) => Ask(node, "TIME") is { IsError: false } time
        ? (long.Parse(time[0].Text, CultureInfo.InvariantCulture) * 1000) + (long.Parse(time[1].Text, CultureInfo.InvariantCulture) / 1000)
        : 0;

    private static void WaitForTime(Harness.Cluster cluster, long clockSeconds) => cluster.WaitUntil(
        () => cluster.Nodes.Where(static node => node.IsServing).All(node => Math.Abs(TimeMsOf(node) - NowMs - (clockSeconds * 1000)) < 500),
        $"TIME does not follow the clocks to {clockSeconds} s");

    private void Lock(ClusterNode node, string key)
    {
        _keys[key] = Stopwatch.StartNew();
        Assert.Equal("+OK", Moves.Text(node, "SET", key, "held", "NX", "PX", LifeMs));
    }

    /// <summary>The cluster's time may run a tenth faster than the test's, and a new leader may move it by less than a step.</summary>
    private void RequireLocks(ClusterNode node)
    {
        foreach (var (key, age) in _keys)
        {
            var leftMs = Ask(node, "PTTL", key).Integer;
            Assert.InRange(leftMs, LifeMs - (age.ElapsedMilliseconds * 11 / 10) - 10_000, LifeMs);
        }
    }

    /// <summary>Sets a deadline by the test's clock, as Spring Session does.</summary>
    private void RequireDeadlines(ClusterNode node)
    {
        var deadlineMs = NowMs + LifeMs;
        Assert.Equal(("+OK", ":1"), (Moves.Text(node, "SET", "session", "v"), Moves.Text(node, "PEXPIREAT", "session", deadlineMs)));
        Assert.Equal(deadlineMs, Ask(node, "PEXPIRETIME", "session").Integer);
        var leftMs = Ask(node, "PTTL", "session").Integer;
        Assert.InRange(leftMs, deadlineMs - NowMs - 10_000, LifeMs + 10_000);
        RequireLocks(node);
    }
}
