using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>A copy that a reader keeps from a feed equals the keys, whatever happens to the cluster.</summary>
public sealed class FeedCopyTests
{
    [Fact]
    public void TheReaderNeverListsAgainThroughFailoversRestartsAndAJoin() => Seeds.Run(nameof(TheReaderNeverListsAgainThroughFailoversRestartsAndAJoin), random =>
    {
        using var cluster = Start(3);
        using var other = Start(1);
        using var copy = new FeedCopy(() => cluster.Nodes, "feed", FeedLoad.Prefix);
        var cases = FeedLoad.Cases.Select(line => line.Replace("<other>", $"127.0.0.1 {other.Nodes[0].Port}", StringComparison.Ordinal));
        using var load = new FeedLoad(() => cluster.Nodes, random, cases, copy);
        var clock = Stopwatch.StartNew();
        do
        {
            Action<Harness.Cluster>[] faults = [KillLeader, KillLeader, RestartLeader, KillAll, ReplaceLeaderBySnapshot];
            random.Shuffle(faults);
            foreach (var fault in faults)
            {
                load.WaitForProgress();
                fault(cluster);
                load.WaitForProgress();
                cluster.Heal();
            }
        }
        while (clock.Elapsed < Soak.Time(TimeSpan.Zero));

        load.WaitForAllCases();
        load.StopAndCheck();
        Assert.Equal(1, copy.Listings);
        Assert.All((string[])["put", "del", "expired"], op => Assert.NotEqual(0, copy.Seen(op)));
        cluster.RequireEqualStreams("feed");
    });

    [Fact]
    public void TheReaderListsAgainWhenItsStreamIsReplaced() => Seeds.Run(nameof(TheReaderListsAgainWhenItsStreamIsReplaced), random =>
    {
        using var cluster = Start(3);
        using var copy = new FeedCopy(() => cluster.Nodes, "feed", FeedLoad.Prefix);
        string[] resets = [.. WriteRowCases.All.Where(FeedLoad.IsFlush), "DEL feed", "RENAME feed t", "MOVE x 1; SWAPDB 1 0"];
        using var load = new FeedLoad(() => cluster.Nodes, random, [.. resets, .. random.GetItems(FeedLoad.PlainCases.ToArray(), 20)], copy);
        load.WaitForProgress();
        KillLeader(cluster);
        load.WaitForAllCases();
        cluster.Heal();
        load.StopAndCheck();
        Assert.InRange(copy.Listings, resets.Length + 1, int.MaxValue);
        cluster.RequireEqualStreams("feed");
    });

    [Fact]
    public void AReaderThatHasSeenUndoneWritesGetsAResetAfterARestore() => Seeds.Run(nameof(AReaderThatHasSeenUndoneWritesGetsAResetAfterARestore), random =>
    {
        using var directory = new TempDirectory("feed");
        using var cluster = Start(1);
        using var copy = new FeedCopy(() => cluster.Nodes, "feed", FeedLoad.Prefix);
        var (node, file) = (cluster.WaitForLeader(), directory.Sub("state.bin"));
        using var before = new FeedLoad(() => cluster.Nodes, random, FeedLoad.PlainCases, copy);
        before.WaitForProgress();
        _ = Tool.RunOk(Repository.NodeBinary, ["backup", $"127.0.0.1:{node.Port}", file]);
        Assert.Equal("+OK", Moves.Text(node, "SET", $"{FeedLoad.Prefix}undone", 1));
        before.StopAndCheck();

        node.Kill9();
        node.Wipe();
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", file, "--data", node.Data, ClusterOptions.AdvertiseFlag, node.Advertised]);
        node.Start();
        FeedCopy.RequireExact("the restore", copy);
        Assert.Equal((1, ":0"), (copy.Seen("reset"), Moves.Text(node, "EXISTS", $"{FeedLoad.Prefix}undone")));
        using var after = new FeedLoad(() => cluster.Nodes, random, FeedLoad.PlainCases, copy);
        _ = cluster.Join();
        after.StopAndCheck();
        cluster.RequireEqualStreams("feed");
    });

    /// <summary>The streams <c>{bar}</c> and <c>{baz}</c> stay at one shard each, and <c>{foo}</c> moves with the keys.</summary>
    [Fact]
    public void CopiesStayExactWhileSlotsMoveAndLeadersDie() => Seeds.Run(nameof(CopiesStayExactWhileSlotsMoveAndLeadersDie), random =>
    {
        using var sharded = ShardedCluster.Start([3, 1]);
        using var client = new RetryingClient(() => sharded.Nodes);
        Move(sharded, from: 0, "{baz}", static () => { });
        _ = client.Require("EVAL", "for i = 1, 5000 do redis.call('SET', KEYS[1] .. i, string.rep('v', 100)) end", 1, "{foo}filler");
        _ = client.Require("SET", $"{FeedLoad.Prefix}unchanged", 1);
        using var first = new FeedCopy(() => sharded.Nodes, "{bar}", FeedLoad.Prefix);
        using var second = new FeedCopy(() => sharded.Nodes, "{baz}", FeedLoad.Prefix);
        using var moving = new FeedCopy(() => sharded.Nodes, "{foo}", FeedLoad.Prefix);
        moving.CatchUp();
        var clock = Stopwatch.StartNew();
        for (var move = 0; move < 2 || clock.Elapsed < Soak.Time(TimeSpan.Zero); move++)
        {
            using var load = new FeedLoad(() => sharded.Nodes, random, FeedLoad.PlainCases, first, second);
            load.WaitForProgress();
            Move(sharded, from: move % 2, "{foo}", () =>
            {
                load.WaitForProgress();
                KillLeader(sharded[0]);
            });
            sharded[0].Heal();
            load.StopAndCheck();
            FeedCopy.RequireExact("the move", moving);
            Assert.Equal(move + 1, moving.Seen("end"));
        }

        sharded[0].RequireEqualStreams("{bar}");
    });

    [Fact]
    public void AFullCacheReportsEachEvictionAndASlowReaderIsTold()
    {
        const string Fill = "for i = 1, 100 do redis.call('SET', KEYS[1] .. i, string.rep('v', 1000)) end";
        using var cluster = Start(3);
        using var client = new RetryingClient(cluster);
        using var copy = new FeedCopy(() => cluster.Nodes, "feed", "cache:");
        _ = client.Require("CONFIG", "SET", "maxmemory", "2mb", "maxmemory-policy", "allkeys-lru");
        for (var round = 0; round < 40; round++)
        {
            copy.CatchUp();
            Write(round);
            if (round == 30)
            {
                KillLeader(cluster);
            }
        }

        cluster.Heal();
        FeedCopy.RequireExact("evictions", copy);
        Assert.Equal((1, 0), (copy.Listings, copy.Seen("del")));
        Assert.InRange(copy.Seen("evicted"), 1500, int.MaxValue);

        // These entries take more than a quarter of the limit.
        for (var round = 40; round < 46; round++)
        {
            Write(round);
        }

        FeedCopy.RequireExact("a gap", copy);
        Assert.Equal(1, copy.Seen("FEEDGAP"));
        cluster.RequireEqualStreams("feed");

        void Write(int round) => cluster.WaitUntil(() => !client.Call("EVAL", Fill, 1, $"cache:{round}:").IsError, "the cache stays full");
    }

    private static void KillLeader(Harness.Cluster cluster) => cluster.WaitForLeader().Kill9();

    private static void RestartLeader(Harness.Cluster cluster) => cluster.WaitForLeader().RestartWith();

    private static void KillAll(Harness.Cluster cluster)
    {
        cluster.Nodes.ToList().ForEach(static node => node.Kill9());
        cluster.Heal();
    }

    /// <summary>The new node knows the feed only from a snapshot, and leads.</summary>
    private static void ReplaceLeaderBySnapshot(Harness.Cluster cluster)
    {
        using var client = new RetryingClient(cluster);
        cluster.WaitUntil(
            () => !client.Call("SET", "ballast", new byte[1 << 20]).IsError && cluster.Nodes.All(static node => !Ask(node, "RAFTSHRINKLOG").IsError && node.TryInfo()?.FirstLog > 1),
            "a log keeps its first entry");
        var (former, joiner) = (cluster.WaitForLeader(), cluster.Join());
        _ = joiner.Process.LogWith("took over a snapshot");
        cluster.WaitUntil(() => joiner.TryInfo()?.IsLeader == true || !Ask(joiner, "RAFT", "TRANSFER", joiner.Advertised).IsError, "the node does not lead");
        cluster.Remove(former);
        cluster.Drop(former);
    }

    /// <summary>Moves a key's slot to the other shard. A slot of more than one piece stands still until <paramref name="meanwhile"/> has returned.</summary>
    private static void Move(ShardedCluster sharded, int from, string key, Action meanwhile)
    {
        using var source = new RetryingClient(() => [sharded[from].WaitForLeader()]);
        using var target = new RetryingClient(sharded[1 - from]);
        _ = source.Require("CONFIG", "SET", "slot-move-rate", 1);
        Moves.Begin(sharded, sharded[from], sharded[1 - from], source.Require("CLUSTER", "KEYSLOT", key).Text);
        meanwhile();
        _ = source.Require("CONFIG", "SET", "slot-move-rate", 0);
        _ = target.Require("EXISTS", key);
        Moves.WaitForEnd(sharded, sharded[from].WaitForLeader(), "success");
    }
}
