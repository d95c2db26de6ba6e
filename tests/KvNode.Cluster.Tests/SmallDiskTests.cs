using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Members whose disks have little room, for a snapshot or for the writes in flight. The values cannot be compressed.</summary>
public sealed class SmallDiskTests
{
    private const int ValueBytes = 100_000;

    [Fact]
    public void FollowerCatchesUpWithAllDisksHalfFull()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { DiskSize = "120m" });
        var behind = LeaveBehind(cluster, keys: 480);
        behind.Start();
        cluster.RequireEqualStates();
        Assert.DoesNotContain("stays behind", AllLogs(cluster), StringComparison.Ordinal);
    }

    [Fact]
    public void FollowerWithoutRoomSaysHowManyBytesAreMissingAndCatchesUpWhenItHasThem()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { DiskSize = "120m" });
        var behind = LeaveBehind(cluster, keys: 750);
        using (var disk = new LeastFreeSpace(cluster.WaitForLeader().Data))
        {
            behind.Start();
            cluster.WaitUntil(
                () => AllLogs(cluster).Contains("its disk has no room for the snapshot", StringComparison.Ordinal),
                "the leader does not say what is wrong");

            // Its attempt at a copy stays out of the reserve, or it would refuse the writes of its clients meanwhile.
            Assert.InRange(disk.Bytes, (120 << 20) / 10, long.MaxValue);
        }

        var log = behind.Process.LogWith("this node stays behind");
        Console.WriteLine(log);
        Assert.Matches(@"warning 2501 this node stays behind: the state that node \w+ sends takes 7\d{7} bytes of disk or more, and \d{8} bytes are missing", log);
        Assert.Equal("+OK", Harness.Cluster.Ask(cluster.WaitForLeader(), "SET", "meanwhile", "1").ToString());

        // The leader's disk has no room for a copy either, and needs none.
        behind.ResizeDisk("240m");
        cluster.RequireEqualStates();
        cluster.WaitUntil(() => AllLogs(cluster).Contains("straight from the store", StringComparison.Ordinal), "the leader has made a copy");
        Assert.DoesNotContain("damaged", AllLogs(cluster), StringComparison.Ordinal);
    }

    [Fact]
    public void FollowerWithoutRoomGetsANewSnapshotWhenTheKeysAreDeleted()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { DiskSize = "120m" }.WithElectionTimeout(ClusterOptions.MediumElectionMs));
        var behind = LeaveBehind(cluster, keys: 750);
        behind.Start();
        _ = behind.Process.LogWith("this node stays behind");
        Assert.Equal("+OK", Harness.Cluster.Ask(cluster.WaitForLeader(), "FLUSHALL").ToString());

        // Without a new snapshot, the leader would offer the old one for 90 seconds.
        cluster.WaitUntil(() => behind.AllLog().Contains("took over a snapshot", StringComparison.Ordinal), "the leader keeps offering the old snapshot");
        cluster.RequireEqualStates();
    }

    /// <summary>From the second filling on, the room is in the store's free pages, and the log has only the reserve.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task LargeWritesInFlightMeetTheReserveAndNeverTheEndOfADisk(bool isShard)
    {
        var options = new ClusterOptions { DiskSize = "150m", Arguments = isShard ? ["--cluster-mode", "--auto-compact", "false"] : ["--auto-compact", "false"] };
        using var cluster = Harness.Cluster.Start(3, options.WithElectionTimeout(ClusterOptions.LongElectionMs));
        for (var filling = 0; filling < 3; filling++)
        {
            var leader = cluster.WaitForLeader();
            var stored = await Task.WhenAll(Enumerable.Range(0, 8).Select(writer =>
                Task.Factory.StartNew(() => WriteUntilRefused(leader, writer), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
            Assert.InRange(stored.Sum(), 90, 150);
            Assert.Equal("+OK", Harness.Cluster.Ask(cluster.WaitForLeader(), "FLUSHALL").ToString());
            cluster.WaitUntil(() => Harness.Cluster.Ask(cluster.WaitForLeader(), "SET", "resumed", "1").ToString() == "+OK", "writes do not resume");
        }

        cluster.RequireEqualStates();
        Assert.False(AllLogs(cluster).Contains("No space", StringComparison.OrdinalIgnoreCase), AllLogs(cluster));
    }

    /// <summary>A refusal may end again, when the log gives up segments.</summary>
    /// <returns>The MiB that it has stored.</returns>
    private static int WriteUntilRefused(ClusterNode node, int writer)
    {
        using var client = Harness.Cluster.Connect(node, TimeSpan.FromSeconds(60));
        var value = new byte[1 << 20];
        new Random(writer).NextBytes(value);
        var stored = 0;
        for (var refusals = 0; refusals < 10;)
        {
            var reply = client.Text("SET", $"{writer}:{stored}", value);
            Assert.Matches(@"^\+OK|its last space is kept", reply);
            (stored, refusals) = reply == "+OK" ? (stored + 1, 0) : (stored, refusals + 1);
            Thread.Sleep(refusals > 0 ? 150 : 0);
        }

        return stored;
    }

    private static string AllLogs(Harness.Cluster cluster) => string.Concat(cluster.Nodes.Select(static node => node.AllLog()));

    /// <summary>Fills the disks, ends a follower, and writes more than the log keeps.</summary>
    private static ClusterNode LeaveBehind(Harness.Cluster cluster, int keys)
    {
        var leader = cluster.WaitForLeader();
        using var client = Harness.Cluster.Connect(leader, TimeSpan.FromSeconds(60));
        Write(client, keys, seed: 1);
        cluster.WaitUntilLevel();
        var behind = cluster.SomeFollower(leader);
        var applied = behind.TryInfo()!.Applied;
        behind.Kill9();
        Write(client, 100, seed: 2);
        Assert.Equal("+OK", client.Text("RAFTSHRINKLOG"));
        var first = leader.TryInfo()!.FirstLog;
        cluster.Require(first > applied, $"the log still begins at {first}, the follower is at {applied}");
        return behind;
    }

    private static void Write(RespClient client, int keys, int seed)
    {
        var random = new Random(seed);
        var value = new byte[ValueBytes];
        for (var i = 0; i < keys; i++)
        {
            random.NextBytes(value);
            Assert.Equal("+OK", client.Text("SET", $"k{i:d4}", value));
        }
    }

    /// <summary>Looks at a disk each millisecond.</summary>
    private sealed class LeastFreeSpace : IDisposable
    {
        private readonly Thread _thread;
        private volatile bool _isOver;
        private long _bytes = long.MaxValue;

        public LeastFreeSpace(string directory)
        {
            _thread = new Thread(() =>
            {
                for (var drive = new DriveInfo(directory); !_isOver; Thread.Sleep(1))
                {
                    Volatile.Write(ref _bytes, Math.Min(_bytes, drive.AvailableFreeSpace));
                }
            });
            _thread.Start();
        }

        public long Bytes => Volatile.Read(ref _bytes);

        public void Dispose()
        {
            _isOver = true;
            _thread.Join();
        }
    }
}
