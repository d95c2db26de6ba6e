using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.Moves;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>Moves of slots where a disk or <c>maxmemory</c> has little room.</summary>
public sealed class ShardRoomTests
{
    /// <summary>With the default write buffer, which is larger than the disk.</summary>
    private static readonly ClusterOptions LargeBuffer = new() { Arguments = ["--cluster-mode", "--wal-segment-size", "1mb", "--compression", "false"], DiskSize = "200m" };

    [Fact]
    public void AMoveLeavesTheReserveOfEachMemberOfTheTarget()
    {
        using var sharded = Start([1, 3], LargeBuffer);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].WaitForLeader());
        var small = sharded[1].SomeFollower(b);
        Fill(a, "{foo}", 4_000, valueBytes: 10_000);
        small.ResizeDisk("40m");
        Assert.Equal("+OK", Move(a, b));
        WaitForEnd(sharded, a, "failed", $"bytes of these slots: the disk of its member {small.Advertised} has ");
        Assert.Equal((":0", "the target has no room for the 40"), (Stored(b), Last(a, "message")[..33]));

        // The room goes while the move runs.
        small.ResizeDisk("200m");
        BeginSlowMove(sharded, a, b);
        small.ResizeDisk("40m");

        // The leader trusts its members' last answers for half a second.
        Thread.Sleep(600);
        Assert.Equal("+OK", Text(a, "CONFIG", "SET", "slot-move-rate", "0"));
        WaitForEnd(sharded, a, "failed", $"the target is full: the disk of its member {small.Advertised} has ");
        sharded.WaitUntil(() => Stored(small) == ":0" && Field(b, "trim_slots") == "0", "the target keeps the keys of a failed move");
        Assert.InRange(new DriveInfo(small.Data).AvailableFreeSpace + new FileInfo(Path.Join(small.Data, "store.reserve")).Length, 8 << 20, 30 << 20);

        // The pages of the deleted keys count as room.
        Assert.Equal(":3900", Text(a, "EVAL", "local n = 0 for i = 100, 3999 do n = n + redis.call('DEL', KEYS[1] .. i) end return n", "1", "{foo}"));
        Assert.Equal("+OK", Move(a, b));
        WaitForEnd(sharded, a, "success");
        Assert.Equal(":1", Text(b, "DEL", "{foo}0"));
        sharded[1].RequireEqualStates();
        Assert.DoesNotContain("No space", small.AllLog(), StringComparison.OrdinalIgnoreCase);
    }

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("noeviction")]
    public void AMoveCostsTheClientsOfTheTargetNeitherKeysNorWrites(string policy)
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal("+OK", Text(b, "CONFIG", "SET", "maxmemory", "1000000", "maxmemory-policy", policy));
        Assert.Equal("+OK", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "5061", "5061", "NODE", IdOf(b)));
        WaitForEnd(sharded, a, "success");
        Fill(b, "{bar}", 400, valueBytes: 1_000);
        Fill(a, "{foo}", 600, valueBytes: 1_000);
        Assert.Equal("+OK", Move(a, b));
        WaitForEnd(sharded, a, "failed", "bytes of these slots: its maxmemory of 1000000 leaves ");

        // The clients need all of the limit while an import stands still.
        Assert.Equal(":1", Text(a, "EVAL", "for i = 400, 599 do redis.call('DEL', KEYS[1] .. i) end return 1", "1", "{foo}"));
        BeginSlowMove(sharded, a, b);
        Fill(b, "{bar}", 900, valueBytes: 1_000);
        WaitForEnd(sharded, a, "failed", "the target is full: its maxmemory of 1000000 leaves 0 bytes");
        sharded.WaitUntil(() => Field(b, "trim_slots") == "0" && !Info(b).ContainsKey("import_state"), "the target keeps the keys of a failed move");
        Assert.Equal((":400", ":900", 0), (Text(a, "DBSIZE"), Text(b, "DBSIZE"), Number(b, "evicted_keys")));
    }

    /// <param name="isLogFull">False: only the store refuses writes.</param>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void AMoveIsCancelledAtAFullSourceAndFailsAtAFullTarget(bool isLogFull)
    {
        using var sharded = Start([1, 1], isLogFull ? LargeBuffer with { DiskSize = "60m" } : new ClusterOptions { Arguments = ["--cluster-mode", "--write-buffer", "1mb"], DiskSize = "60m" });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        GiveBarTo(sharded, a, b);
        Fill(a, "{foo}", 5_000);
        BeginSlowMove(sharded, a, b);
        FillDisk(sharded, a, "zap");

        // The end of the move frees the log's reserve. That is room enough for a store that has not yet released its own.
        sharded.WaitUntil(() => isLogFull || a.AllLog().Contains("reserved", StringComparison.Ordinal), "the store gets no reserve");
        Assert.Equal("+OK", Text(a, "CLUSTER", "CANCELSLOTMIGRATIONS"));
        Assert.Equal(("cancelled", ":1"), (Last(a, "state"), Text(a, "EXISTS", "{foo}0")));
        sharded.WaitUntil(() => a.AllLog().Contains("reserved", StringComparison.Ordinal), "the node does not say that it uses a reserve");
        FreeDisk(a);
        sharded.WaitUntil(() => !Text(a, "DEL", "{foo}0").StartsWith('-') && !File.Exists(ReserveOf(a)), "the source stays full");

        // The move shall not end before the target is quite full.
        BeginSlowMove(sharded, a, b);
        sharded.Links.Partition(sharded[0].Indices, sharded[1].Indices);
        FillDisk(sharded, b, "bar");
        sharded.Links.HealAll();
        WaitForEnd(sharded, a, "failed");

        // If the partition lasts 30 seconds, the copy starts over, and the target's log refuses its first step.
        Assert.Matches("the target is full|the target's log takes no writes", Last(a, "message"));
        sharded.WaitUntil(() => Last(b, "state") == "failed", "the target keeps its import");
        FreeDisk(b);
        sharded.WaitUntil(() => Field(b, "trim_slots") == "0" && Text(b, "SET", "bar", "1") == "+OK", "the target stays full");
    }

    [Fact]
    public void AFullSourceHandsItsSlotsOverAndDeletesTheirKeys()
    {
        // The log's segment takes more writes than the store will find room for.
        using var sharded = Start([1, 1], new ClusterOptions { Arguments = ["--cluster-mode"], DiskSize = "60m" });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Fill(a, "{foo}", 5_000);
        sharded.Links.Partition(sharded[0].Indices, sharded[1].Indices);
        Assert.Equal("+OK", Move(a, b));
        FillDisk(sharded, a, "zap");
        sharded.Links.HealAll();
        WaitForEnd(sharded, a, "success");
        Assert.Equal((":5000", ":1"), (Text(b, "DBSIZE"), Text(b, "DEL", "{foo}0")));
    }

    /// <summary>The flush of small, scattered keys rewrites most of the store.</summary>
    [Theory]
    [InlineData(1, 300, 1)]
    [InlineData(1, 300, 3000)]
    [InlineData(3, 20_000, 1)]
    public void AShardThatItsClientsHaveFilledGetsRoomByGivingSlotsAway(int members, int valueBytes, int keysPerWrite)
    {
        using var sharded = Start([members, 1], new ClusterOptions { Arguments = ["--cluster-mode", "--compression", "false"], DiskSize = "60m" });
        var (a, b) = (sharded[0].WaitForLeader(), sharded[1].Nodes[0]);
        b.ResizeDisk("400m");
        var (random, value) = (new Random(1), new string('v', valueBytes));
        sharded.WaitUntil(
            () =>
            {
                using var client = Connect(a, SmallNode.Patience);
                var writes = Enumerable.Range(0, 2_000_000 / valueBytes / keysPerWrite).Select(_ => ScatteredWrite(random, keysPerWrite, value));
                return string.Concat(SmallNode.Pipeline(client, [.. writes])).Contains("MISCONF", StringComparison.Ordinal);
            },
            "the disk does not fill");

        var keys = Ask(a, "DBSIZE").Integer;
        sharded.WaitUntil(() => Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "8191", "NODE", IdOf(b)) == "+OK", "a full shard begins no move");
        WaitForEnd(sharded, a, "success");
        sharded.WaitUntil(() => Text(a, "SET", "foo", value) == "+OK", "the source stays full");
        Fill(a, "{foo}", 100, valueBytes);
        Assert.Equal(keys + 101, Ask(a, "DBSIZE").Integer + Ask(b, "DBSIZE").Integer);
    }

    /// <summary>A member whose log finds the disk full falls behind, and then has no room for a snapshot.</summary>
    [Fact]
    public void AShardRefusesWritesBeforeItsDiskIsFullAndResumesAfterDeletions()
    {
        using var sharded = Start([1], new ClusterOptions { Arguments = ["--cluster-mode", .. ClusterOptions.Small], DiskSize = "60m" });
        var node = sharded[0].Nodes[0];
        var (random, value, keys) = (new Random(1), new byte[1 << 20], 0);
        for (var filling = 0; filling < 2; filling++)
        {
            sharded.WaitUntil(() => File.Exists(Path.Join(node.Data, "store.reserve")) && Text(node, "SET", "foo", "1") == "+OK", "the node takes no writes");
            sharded.WaitUntil(() => Write().Contains("its last space is kept", StringComparison.Ordinal), "the node takes writes into the last MiB of its disk");
            while (keys > 0)
            {
                Assert.False(Ask(node, "DEL", $"large:{--keys}").IsError);
            }
        }

        Assert.DoesNotContain("No space", node.AllLog(), StringComparison.OrdinalIgnoreCase);

        string Write()
        {
            random.NextBytes(value);
            var reply = Ask(node, "SET", $"large:{keys}", value);
            keys += reply.IsError ? 0 : 1;
            return reply.ToString();
        }
    }

    /// <summary>The default segments are a large part of this disk, whose reserve is 40 MiB.</summary>
    [Fact]
    public void AShardOnItsReserveShrinksItsLogAndKeepsItsSpaceForAMove()
    {
        using var sharded = Start([1], new ClusterOptions { Arguments = ["--cluster-mode", "--wal-segment-size", "64mb", "--compression", "false"], DiskSize = "400m" });
        var node = sharded[0].Nodes[0];
        Fill(node, "key", 2_500, valueBytes: 20_000);
        sharded.WaitUntil(() => Number(node, "store_live_bytes") > 45 << 20 && Number(node, "raft_log_bytes") > 16 << 20, "the node does not flush");

        var other = Path.Join(node.Data, "other");
        File.OpenHandle(other, FileMode.Create, FileAccess.Write, preallocationSize: new DriveInfo(node.Data).AvailableFreeSpace - (18 << 20)).Dispose();
        sharded.WaitUntil(() => Number(node, "raft_log_bytes") < 8 << 20, "the log keeps its segments");
        Assert.Equal(15 << 20, new FileInfo(Path.Join(node.Data, "store.reserve")).Length);
        Assert.DoesNotContain("No space", node.AllLog(), StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    public void AFullTargetDropsSealedSlotsAndNothingElseUnsealsThem()
    {
        using var sharded = Start([1, 1], LargeBuffer with { DiskSize = "60m" });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        GiveBarTo(sharded, a, b);
        Fill(a, "{foo}", 100);
        sharded.Links[a.Index, b.Index].HeldAt = [.. "MOVE.TAKE"u8];
        Assert.Equal("+OK", Move(a, b));
        sharded.WaitUntil(() => sharded.Links[a.Index, b.Index].IsHeld, "the source sends no TAKE");
        sharded.Links.Partition(sharded[0].Indices, sharded[1].Indices);
        FillDisk(sharded, b, "bar");
        Assert.Equal("+OK", Text(a, "CLUSTER", "CANCELSLOTMIGRATIONS"));
        Assert.Equal(("sealed", "closing"), (Last(a, "state"), Last(b, "state")));
        Assert.StartsWith("-MOVED", Text(a, "GET", "{foo}0"), StringComparison.Ordinal);
        sharded.Links.HealAll();
        WaitForEnd(sharded, a, "cancelled");
        Assert.Equal(":1", Text(a, "DEL", "{foo}0"));
    }

    /// <summary>One flush of all deletions would write a copy of each page.</summary>
    [Fact]
    public void HalfOfTheKeysLeaveANearlyFullSourceAndUsedMemoryShowsIt()
    {
        using var sharded = Start([1, 1], LargeBuffer);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Fill(a, "key", 60_000, valueBytes: 300);
        Assert.Equal("+OK", Text(a, "RAFTSHRINKLOG"));
        var (before, disk) = (Number(a, "used_memory"), new DriveInfo(a.Data));
        a.ResizeDisk($"{disk.TotalSize - disk.AvailableFreeSpace + (10 << 20)}");
        Assert.Equal("+OK", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "8191", "NODE", IdOf(b)));
        WaitForEnd(sharded, a, "success");
        Assert.InRange(Number(a, "used_memory"), before * 0.48, before * 0.52);
        sharded.WaitUntil(() => Number(b, "used_memory") > before * 0.48, "the target does not count its keys");
        Assert.Equal("+OK", Text(a, "SET", "foo", "1"));
    }

    /// <summary>An MSET whose keys share a slot, and lie far apart in the store.</summary>
    private static RespArgument[] ScatteredWrite(Random random, int keys, string value)
    {
        var tag = random.Next();
        return ["MSET", .. Enumerable.Range(0, keys).SelectMany(_ => (RespArgument[])[$"{random.Next()}{{{tag}}}", value])];
    }

    private static long Number(ClusterNode node, string field) => long.Parse(RaftInfo.Parse(Ask(node, "INFO").Text).Fields[field], CultureInfo.InvariantCulture);

    private static string ReserveOf(ClusterNode node) => Path.Join(node.Data, "move.reserve");

    private static void GiveBarTo(ShardedCluster sharded, ClusterNode source, ClusterNode target)
    {
        Assert.Equal("+OK", Text(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "5061", "5061", "NODE", IdOf(target)));
        WaitForEnd(sharded, source, "success");
    }

    /// <summary>Another file takes all free space. Then a client writes until even a short value is refused.</summary>
    private static void FillDisk(ShardedCluster sharded, ClusterNode node, string tag)
    {
        sharded.WaitUntil(() => new FileInfo(ReserveOf(node)) is { Exists: true, Length: 4 << 20 }, "the node keeps no space for its log");
        using (var other = File.OpenHandle(Path.Join(node.Data, "other"), FileMode.Create, FileAccess.Write))
        {
            var page = new byte[4096];
            while (Record.Exception(() => RandomAccess.Write(other, page, RandomAccess.GetLength(other))) is not IOException)
            {
            }
        }

        using var client = Connect(node);
        var key = 0;
        foreach (var bytes in (int[])[20_000, 1])
        {
            string reply;
            while ((reply = client.Text("SET", $"{{{tag}}}{key++}", new string('v', bytes))) == "+OK")
            {
            }

            Assert.StartsWith("-MISCONF", reply, StringComparison.Ordinal);
        }
    }

    private static void FreeDisk(ClusterNode node) => File.Delete(Path.Join(node.Data, "other"));
}
