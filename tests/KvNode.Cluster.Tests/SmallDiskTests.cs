using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A follower that needs a snapshot where disks have little room. The values cannot be compressed.</summary>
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
