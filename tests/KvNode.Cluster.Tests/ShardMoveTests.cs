using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.Moves;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>CLUSTER MIGRATESLOTS between real shards. The keys <c>{foo}…</c> have slot 12182, and <c>{bar}…</c> slot 5061.</summary>
public sealed class ShardMoveTests
{
    [Fact]
    public void SlotsMoveThereAndBackWithTheirKeysAndRevisions()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Fill(a, "{foo}", 5_000);
        Assert.Equal("+OK", Text(a, "SET", "bar", "stays"));
        Assert.Equal("+OK", Text(a, "SET", "foo", "lock", "EX", "1000"));
        var locked = Ask(a, "GETREV", "foo");
        using var blocked = Connect(a);
        blocked.Send("BLPOP", "{foo}queue", "0");
        blocked.Flush();

        Assert.Equal("+OK", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE\0", FooSlot, "13000", "7", "7", "NODE", IdOf(b), "slotsrange", "8", "9", "node", IdOf(b)));
        WaitForEnd(sharded, a, "success");
        var jobs = Ask(a, "CLUSTER", "GETSLOTMIGRATIONS");
        Assert.Equal(
            ["name", "operation", "slot_ranges", "target_node", "source_node", "create_time", "last_update_time", "last_ack_time", "state", "message", "cow_size", "remaining_repl_size"],
            jobs[0].Texts().Where(static (_, at) => at % 2 == 0));
        Assert.Equal(["EXPORT", "8-9", IdOf(b), IdOf(a)], ((string[])["operation", "slot_ranges", "target_node", "source_node"]).Select(name => jobs[0].Field(name)!.Text));
        Assert.Equal(("7-7 12182-13000", "success"), (jobs[1].Field("slot_ranges")!.Text, jobs[1].Field("state")!.Text));
        Assert.Equal(("IMPORT", jobs[0].Field("name")!.Text, "success"), (Last(b, "operation"), Last(b, "name"), Last(b, "state")));
        Assert.Equal($"-MOVED {FooSlot} {b.Advertised}", blocked.Read().ToString());
        Assert.Equal($"-MOVED {FooSlot} {b.Advertised}", Text(a, "GET", "foo"));
        Assert.Equal((":1", ":5001", locked.ToString()), (Stored(a), Stored(b), Text(b, "GETREV", "foo")));
        Assert.InRange(Ask(b, "TTL", "foo").Integer, 1, 1000);
        Assert.Equal("+OK", Text(b, "SET", "foo", "next holder"));
        Assert.True(Ask(b, "GETREV", "foo")[1].Integer > locked[1].Integer);
        sharded.WaitUntilAgreed();
        Assert.Equal("7-9 12182-13000", SlotsAt(a, sharded[1]));

        Assert.Equal(":1", Text(b, "DEL", "{foo}0"));
        Assert.Equal("+OK", Move(b, a));
        WaitForEnd(sharded, b, "success");
        Assert.Equal((":5001", ":0", "next holder"), (Stored(a), Stored(b), Ask(a, "GET", "foo").Text));
        a.RestartWith();
        Assert.Equal(jobs[1].ToString(), Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[2].ToString());
    }

    [Fact]
    public void AMoveThatCannotBeSaysWhyAndTheSourceKeepsItsSlots()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Fill(a, "{foo}", 5_000);
        Assert.StartsWith("-ERR Unknown node name: 1111", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "1", "1", "NODE", IdOf(b), "SLOTSRANGE", "2", "2", "NODE", new string('1', 40)), StringComparison.Ordinal);
        Assert.StartsWith("-ERR Target node can not be this node", Move(a, a), StringComparison.Ordinal);
        Assert.Equal($"-ERR Slots are not served by this node: {FooSlot}-{FooSlot}", Move(b, a));
        Assert.Equal("-ERR No migrations ongoing", Text(a, "CLUSTER", "CANCELSLOTMIGRATIONS"));
        Assert.StartsWith("-ERR unknown command", Text(a, "MOVE.SEAL", "1", "1"), StringComparison.Ordinal);
        Assert.Equal(0, Ask(a, "CLUSTER", "GETSLOTMIGRATIONS").Count);

        Assert.Equal("+OK", Text(b, "ACL", "SETUSER", "only-here"));
        Assert.Equal("+OK", Move(a, b));
        WaitForEnd(sharded, a, "failed", "other users or functions than the source: user 'only-here' is missing at the source");

        // The same at CLOSING.
        Assert.Equal(":1", Text(b, "ACL", "DELUSER", "only-here"));
        BeginSlowMove(sharded, a, b);
        Assert.Equal("+OK", Text(a, "ACL", "SETUSER", "late"));
        Assert.Equal("+OK", Text(a, "CONFIG", "SET", "slot-move-rate", "0"));
        WaitForEnd(sharded, a, "failed", "user 'late' is missing at the target");
        Assert.Equal("+OK", Text(a, "ACL", "SETUSER", "late", "~x", "~y", "+get", "+set"));
        Assert.Equal("+OK", Text(b, "ACL", "SETUSER", "late", "+set", "~y", "+get"));
        Assert.Equal("+OK", Move(a, b));
        WaitForEnd(sharded, a, "failed", "user 'late' differs");

        // The same rights in another order.
        Assert.Equal("+OK", Text(b, "ACL", "SETUSER", "late", "~x"));
        sharded.WaitUntil(() => Ask(a, "INFO", "shards").Text.Contains("other_users_or_functions:0", StringComparison.Ordinal), "INFO shows other users");

        BeginSlowMove(sharded, a, b);
        Assert.Equal($"-ERR Slot {FooSlot} is already being migrated", Move(a, b));
        Assert.Equal((":0", 0), (Text(b, "CLUSTER", "COUNTKEYSINSLOT", FooSlot), Ask(b, "KEYS", "*").Count));
        Assert.Equal(("copying", FooSlot, "importing"), (Field(a, "move_state"), Field(a, "move_slots"), Field(b, "import_state")));
        Assert.NotNull(Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("seconds_left"));
        Assert.Contains("takes part in a move", Text(a, "CLUSTER", "FORGET", IdOf(b)), StringComparison.Ordinal);
        Assert.Equal("+OK", Text(a, "CLUSTER", "CANCELSLOTMIGRATIONS"));
        WaitForEnd(sharded, a, "cancelled");
        sharded.WaitUntil(() => Stored(b) == ":0", "the target keeps the keys of a cancelled move");
        Assert.Equal((":5000", ":1"), (Text(a, "DBSIZE"), Text(a, "EXISTS", "{foo}0")));
    }

    [Fact]
    public void FlushAllAtEitherSideBeginsANewAttempt()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Fill(a, "{foo}old", 5_000);
        BeginSlowMove(sharded, a, b);
        Assert.Equal("+OK", Text(a, "FLUSHALL"));
        Fill(a, "{foo}", 5_000);
        Assert.Equal("+OK", Text(a, "CONFIG", "SET", "slot-move-rate", "0"));
        WaitForEnd(sharded, a, "success");
        sharded.WaitUntil(() => Ask(b, "KEYS", "*old*").Count == 0, "keys from before FLUSHALL have moved");

        Fill(b, "{foo}", 5_000);
        BeginSlowMove(sharded, b, a);
        Assert.Equal("+OK", Text(a, "EVAL", "return redis.call('FLUSHALL')", "0"));
        Assert.Equal("+OK", Text(b, "CONFIG", "SET", "slot-move-rate", "0"));
        WaitForEnd(sharded, b, "success");
        Assert.Equal((":5000", ":0"), (Stored(a), Stored(b)));
        _ = b.Process.LogWith("begins anew: all keys of the target were deleted");
    }

    [Fact]
    public void AJobSurvivesTheLeadersOfBothShards()
    {
        using var sharded = Start([3, 3]);
        var (source, target) = (sharded[0].WaitForLeader(), sharded[1].WaitForLeader());
        var (asked, named) = (sharded[0].SomeFollower(source), sharded[1].SomeFollower(target));
        Fill(source, "{foo}", 10_000);
        Assert.Equal("+OK", Text(source, "CONFIG", "SET", "slot-move-rate", "1"));
        Assert.Equal("+OK", Move(asked, named));
        Assert.Equal($"{FooSlot}-{FooSlot}", Last(asked, "slot_ranges"));
        sharded.WaitUntil(() => Info(named).GetValueOrDefault("import_bytes", "0") != "0", "the target gets no piece");
        source.Kill9();
        source = sharded[0].WaitForLeader();
        sharded.WaitUntil(() => Info(source).GetValueOrDefault("move_bytes_sent", "0") != "0", "no new attempt");

        sharded[1].WaitForLeader().Kill9();
        sharded.WaitUntil(() => !sharded.AskFollowing(source, "SET", "{foo}0", "changed").IsError, "the source takes no write");
        sharded.WaitUntil(() => !sharded.AskFollowing(source, "CONFIG", "SET", "slot-move-rate", "0").IsError, "the source takes no setting");
        WaitForEnd(sharded, source, "success");
        target = sharded[1].WaitForLeader();
        Assert.Equal((":0", ":10000", "changed"), (Stored(source), Stored(target), Ask(target, "GET", "{foo}0").Text));
        foreach (var node in sharded.Nodes.Where(static node => !node.IsRunning))
        {
            node.Start();
        }

        sharded[0].RequireEqualStates();
        sharded[1].RequireEqualStates();
    }

    [Fact]
    public async Task ValkeyCliRebalancesWhileAClientCountsWithoutAnError()
    {
        var cli = Path.Combine(Path.GetDirectoryName(RedisProcess.ProgramOf(Oracle.Valkey9))!, "valkey-cli");
        using var sharded = Start([1, 1, 1]);
        var first = sharded[0].Nodes[0];
        Fill(first, "key", 3_000);
        using var stop = new CancellationTokenSource();
        var counting = Task.Factory.StartNew(() =>
        {
            for (var count = 1; !stop.IsCancellationRequested; count++)
            {
                Array.ForEach(["foo", "bar", "zap"], key => Assert.Equal($":{count}", sharded.AskFollowing(first, "INCR", key).ToString()));
            }
        }, TestContext.Current.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        try
        {
            _ = Tool.RunOk(cli, ["--cluster", "rebalance", first.Advertised, "--cluster-use-empty-primaries", "--cluster-use-atomic-slot-migration"]);
        }
        finally
        {
            await stop.CancelAsync();
            await counting;
        }

        sharded.WaitUntilAgreed();
        _ = Tool.RunOk(cli, ["--cluster", "check", first.Advertised]);
        long[] sizes = [.. sharded.Nodes.Select(static node => Ask(node, "DBSIZE").Integer)];
        Assert.Equal(3_003, sizes.Sum());
        Assert.All(sizes, static size => Assert.InRange(size, 900, 1_100));
    }
}
