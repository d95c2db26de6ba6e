using System.Text;
using KvNode.Commands;
using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;
using static KvNode.Crash.Tests.UpgradeSteps;

namespace KvNode.Crash.Tests;

/// <summary>Up, back and up again with the real program of the last release. While the level is held, it reads all that today's program stores.</summary>
/// <remarks>The tests begin with the release's recorded files, and write <see cref="RollbackSamples"/> in each round.</remarks>
public sealed class RollbackTests : IDisposable
{
    private const string Version = Last;
    private const int Level = ClusterLevel.Minimum;

    private static readonly string[] Hold = ["--hold-cluster-level", $"{Level}"];

    private readonly string _earlier = ProgramOf(Version);
    private readonly RecordedRelease _release = new(Version);
    private string[] _expected = [];
    private int _rounds;

    public void Dispose() => _release.Dispose();

    [Fact]
    public void EarlierProgramReadsTheStoreAndTheLogUntilTheHoldIsReleased()
    {
        // The variable stays through the rollback, as it does in a chart.
        var released = _release.Options("killed");
        var held = released with { Environment = new Dictionary<string, string>(StringComparer.Ordinal) { ["KVNODE_HOLD_CLUSTER_LEVEL"] = $"{Level}" } };
        var earlier = held with { Program = _earlier };
        using var slot = new NodeSlot(NodeProcess.Start(held));
        _release.AssertHasAll(slot.Current);

        // A clean stop leaves a round in the store, and a kill leaves it in the log.
        foreach (var (isKilled, next) in ((bool, NodeOptions)[])[(false, earlier), (true, held), (true, earlier), (false, released)])
        {
            WriteRound(slot.Current);
            Stop(slot.Current, isKilled);
            if (next == earlier)
            {
                _ = Tool.RunOk(_earlier, ["check", next.DataDirectory]);
            }

            slot.Replace(NodeProcess.Start(next));
            AssertHasAllRounds(slot.Current);
        }

        WaitForTodaysLevel(slot.Current);
        Stop(slot.Current, isKilled: false);
        Assert.Equal(ExitCodes.JoinRefused, Assert.Throws<NodeStartException>(() => NodeProcess.Start(earlier)).ExitCode);

        // The earlier program may fail at a new form before it looks at the level. It leaves the data whole then too.
        slot.Replace(NodeProcess.Start(released));
        Assert.DoesNotContain(Run(slot.Current, RollbackSamples.OfNewestLevel), IsError);
        _expected = ReadAll(slot.Current);
        Stop(slot.Current, isKilled: false);
        _ = Assert.Throws<NodeStartException>(() => NodeProcess.Start(earlier));
        slot.Replace(NodeProcess.Start(released));
        AssertHasAllRounds(slot.Current);
    }

    /// <summary>The offset is no client's write, so <see cref="RollbackSamples"/> cannot have it.</summary>
    [Fact]
    public void EarlierProgramKeepsTheOffsetOfACorrectedClock()
    {
        using var folder = new TempDirectory("clock");
        var held = new NodeOptions { DataDirectory = folder.Sub("data"), Arguments = Hold };
        var faults = new FaultControl(folder, held.DataDirectory);
        faults.Set("clock=+28800");
        using var slot = new NodeSlot(NodeProcess.Start(held with { Program = _earlier, Environment = faults.Environment }));
        Assert.DoesNotContain(Run(slot.Current, ["SET lock held EX 3600"]), IsError);
        Stop(slot.Current, isKilled: false);

        slot.Replace(NodeProcess.Start(held));
        Waiting.Until(() => Info(slot.Current, "raft_clock_offset_ms") != 0, "the clock stays ahead", pauseMs: 50);
        var deadline = DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1800;
        Assert.DoesNotContain(Run(slot.Current, [$"SET other value EXAT {deadline}"]), IsError);
        Stop(slot.Current, isKilled: true);

        slot.Replace(NodeProcess.Start(held with { Program = _earlier }));
        Assert.Equal(["1", $"{deadline}"], Run(slot.Current, ["EXISTS lock", "EXPIRETIME other"]), StringComparer.Ordinal);
    }

    [Fact]
    public void AnEditedUserAppliesUnderAHoldAndTheEarlierProgramReadsIt()
    {
        using var folder = new TempDirectory("users");
        var file = folder.Sub("users.acl");
        var options = new NodeOptions { DataDirectory = folder.Sub("data"), Arguments = ["--acl-file", file] };
        var held = options with { Arguments = [.. options.Arguments, .. Hold] };
        var earlier = options with { Program = _earlier };
        Expect(earlier, "ann ben cal", "ann ben cal");
        Expect(held, "ben cal", "ben cal");
        Expect(earlier, "cal", "cal");

        // No line brings back a user that either program has removed.
        Expect(held, "ben cal dan", "cal dan");
        Expect(earlier, "ann cal dan", "cal dan");

        void Expect(NodeOptions start, string inFile, string inCluster)
        {
            File.WriteAllLines(file, inFile.Split(' ').Select(static name => $"user {name} on >pw"));
            using var node = NodeProcess.Start(start);
            using var client = node.Connect();
            Assert.Equal(inCluster, string.Join(' ', client.Call("ACL", "USERS").Texts().Where(static name => name != "default")));
            Stop(node, isKilled: true);
        }
    }

    [Fact]
    public void BothProgramsContinueALogWhoseSegmentsDouble()
    {
        var earlier = new NodeOptions { DataDirectory = _release["young"], Arguments = ["--wal-segment-size", "16mb"], Program = _earlier };
        var held = new NodeOptions { DataDirectory = earlier.DataDirectory, Arguments = [.. earlier.Arguments, .. Hold] };

        // Larger than the second segment.
        var value = new byte[3 << 20];
        new Random(1).NextBytes(value);
        NodeOptions[] starts = [held, earlier, held, earlier];
        for (var round = 0; round < starts.Length; round++)
        {
            using var node = NodeProcess.Start(starts[round]);
            using var client = node.Connect();
            Assert.Equal("+OK", client.Text("SET", round, value));
            Assert.All(Enumerable.Range(0, round), key => Assert.True(value.AsSpan().SequenceEqual(client.Call("GET", key).Bytes)));
            Stop(node, isKilled: true);
            _ = Tool.RunOk(_earlier, ["check", held.DataDirectory]);
            _ = Tool.RunOk(Repository.NodeBinary, ["check", held.DataDirectory]);
        }
    }

    [Fact]
    public void EarlierProgramReadsTheBackupTheArchiveAndARestoredNode()
    {
        var (archive, backup) = (_release["new-archive"], _release["state.bin"]);
        string[] key = ["--backup-key-file", _release["backup.key"]];
        using (var node = _release.Start("stopped", ["--backup-to", archive, .. key, .. Hold]))
        {
            // The second round comes after the full backup.
            for (var i = 0; i < 2; i++)
            {
                WriteRound(node);
                WaitForArchive(node);
            }

            _ = Tool.RunOk(Repository.NodeBinary, ["backup", $"127.0.0.1:{node.Port}", backup]);
            Stop(node, isKilled: false);
        }

        _ = Tool.RunOk(_earlier, ["--parse-snapshot", backup]);
        AssertRestores(_earlier, "from-backup", backup);
        AssertRestores(_earlier, "from-archive", [archive, .. key]);
        AssertRestores(Repository.NodeBinary, "by-today", [archive, .. key]);
    }

    [Fact]
    public void ClusterGoesUpBackAndUpAgainNodeByNode()
    {
        string[] flags = ["--backup-to", _release["new-archive"]];
        using var second = new NodeSlot(_release.StartMember(2, _earlier, flags));
        using var third = new NodeSlot(_release.StartMember(3, program: null, flags));
        _release.AssertHasAll(second.Current);
        using var first = new NodeSlot(_release.StartMember(1, program: null, [.. flags, .. Hold]));
        NodeSlot[] slots = [first, second, third];
        LeadRound(second);

        // One member's hold is enough.
        Restart(2, program: null);
        LeadRound(third);

        // This member comes back without its disk. The leader's log lacks its beginning, so today's program sends a snapshot.
        Stop(second.Current, isKilled: true);
        Directory.Delete(_release["node2"], recursive: true);
        second.Replace(_release.StartMember(2, _earlier, [.. flags, "--join", $"{third.Current.Options.Address}:{third.Current.Port}"]));
        _ = second.Current.LogWith("took over a snapshot");
        _ = second.Current.LogWith("is a voter");
        AssertHasAllRounds(second.Current);
        Restart(1, _earlier);
        Restart(3, _earlier);
        LeadRound(first);
        _ = Tool.RunOk(_earlier, ["check", _release["new-archive"]]);

        Restart(3, program: null);
        Restart(2, program: null);
        Restart(1, program: null);
        WaitForTodaysLevel(first.Current, second.Current, third.Current);
        RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);

        void Restart(int number, string? program)
        {
            var slot = slots[number - 1];
            Stop(slot.Current, isKilled: number == 1);
            slot.Replace(_release.StartMember(number, program, flags));
            AssertHasAllRounds(slot.Current);
        }

        void LeadRound(NodeSlot leader)
        {
            Lead(leader.Current);
            WriteRound(leader.Current);
            WaitForArchive(leader.Current);
            RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);
        }
    }

    [Fact]
    public void MembersOfBothProgramsScrubTogetherAfterASnapshot()
    {
        using var second = _release.StartMember(2, program: null, Hold);
        using var third = new NodeSlot(_release.StartMember(3, program: null, Hold));
        _release.AssertHasAll(second);
        using var first = _release.StartMember(1, _earlier);

        // This member's log lacks its beginning, so the earlier program sends a snapshot.
        Lead(first);
        Stop(third.Current, isKilled: true);
        Directory.Delete(_release["node3"], recursive: true);
        third.Replace(_release.StartMember(3, program: null, [.. Hold, "--join", $"{first.Options.Address}:{first.Port}"]));
        _ = third.Current.LogWith("took over a snapshot");
        _ = third.Current.LogWith("is a voter");
        Scrub(first);
        Scrub(second);

        Stop(third.Current, isKilled: false);
        _ = Tool.RunOk(_earlier, ["check", _release["node3"]]);
        third.Replace(_release.StartMember(3, _earlier));
        _release.AssertHasAll(third.Current);
        Scrub(third.Current);
        RecordedClusterTests.AssertOneState(first, second, third.Current);

        void Scrub(NodeProcess leader)
        {
            Lead(leader);
            NodeProcess[] nodes = [first, second, third.Current];
            var passes = Array.ConvertAll(nodes, static node => Info(node, "scrub_passes"));
            Waiting.Until(
                () =>
                {
                    // A pass that a change of the leader has cut short does not count.
                    if (Info(leader, "scrub_in_progress") == 0)
                    {
                        _ = Ask(leader, "RAFT", "SCRUB", 100);
                    }

                    return nodes.Index().All(node => Info(node.Item, "scrub_passes") > passes[node.Index] && Info(node.Item, "scrub_last_pass_members") == nodes.Length);
                },
                "no pass of the scrub has all members",
                pauseMs: 200);
            Assert.All(nodes, static node => Assert.Equal(("ok", "ok"), (InfoText(node, "scrub_last_pass_status"), InfoText(node, "store_health"))));
        }
    }

    [Fact]
    public void AMemberGoesBackAfterItHasHealedItsLog()
    {
        _release.DamageLogOfSecondMember(number: 4, offset: 128 << 10);
        using var first = _release.StartMember(1, _earlier);
        using var third = _release.StartMember(3, program: null, Hold);
        using var second = new NodeSlot(_release.StartMember(2, program: null, Hold));
        _ = second.Current.LogWith("has set the damaged files aside");
        Lead(second.Current);
        WriteRound(second.Current);
        Stop(second.Current, isKilled: true);

        _ = Tool.RunOk(_earlier, ["check", _release["node2"]]);
        second.Replace(_release.StartMember(2, _earlier));
        Lead(second.Current);
        AssertHasAllRounds(second.Current);
        RecordedClusterTests.AssertOneState(first, second.Current, third);
    }

    /// <summary>Without the hold, the source would have a higher level than the target, and the move would fail.</summary>
    [Fact]
    public void HeldShardMovesSlotsToAnEarlierOneAndGoesBack()
    {
        using var target = _release.StartShard(2, _earlier);
        using (var held = _release.StartShard(1, program: null, Hold))
        {
            RecordedShardTests.FinishMove(held);
            Stop(held, isKilled: false);
        }

        using var source = _release.StartShard(1, _earlier);
        Waiting.Until(() => Ask(source, "CLUSTER", "INFO").Text.Contains("cluster_state:ok", StringComparison.Ordinal), "the shards do not find each other");
        _release.AssertShardsHaveAll(source);
    }

    /// <summary>Today's program runs the release's cluster with a hold. The release's program then takes each member over while it leads.</summary>
    [Fact]
    public void HeldClusterGoesBackUnderLoadAndLosesNoWrite()
    {
        using var second = new NodeSlot(_release.StartMember(2, program: null, Hold));
        using var third = new NodeSlot(_release.StartMember(3, program: null, Hold));
        _release.AssertHasAll(second.Current);
        using var first = new NodeSlot(_release.StartMember(1, program: null, Hold));
        NodeSlot[] slots = [first, second, third];
        using var load = new NumberedLoad(slots);
        using (new CacheLoad(slots, new Random(1)))
        {
            foreach (var (index, slot) in slots.Index())
            {
                Lead(slot.Current);
                load.WaitForMore();
                Stop(slot.Current, isKilled: index != 1);
                slot.Replace(_release.StartMember(index + 1, _earlier));
                load.WaitForMore();
            }
        }

        Assert.All(slots, slot => load.AssertAllAt(slot.Current));
        RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);
    }

    private static void Stop(NodeProcess node, bool isKilled)
    {
        if (isKilled)
        {
            node.Kill9();
        }
        else
        {
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }
    }

    private static bool IsError(string reply) => reply.StartsWith("ERROR", StringComparison.Ordinal) || reply.StartsWith("Invalid argument", StringComparison.Ordinal);

    private static string InRound(string command, int round) => command.Replace("#", $"{round}", StringComparison.Ordinal);

    private string[] Run(NodeProcess node, IEnumerable<string> commands)
    {
        Waiting.Until(() => !Ask(node, "DBSIZE").IsError, "the node finds no leader");
        return [.. AskAllShards(node, Encoding.UTF8.GetBytes(string.Concat(commands.Select(command => $"{InRound(command, _rounds)}\n"))))];
    }

    private void WriteRound(NodeProcess node)
    {
        _rounds++;
        Assert.DoesNotContain(Run(node, RollbackSamples.OfBothPrograms.Select(static sample => sample.Write)), IsError);
        Assert.All(Run(node, RollbackSamples.OfNewestLevel), static reply => Assert.StartsWith("ERROR", reply, StringComparison.Ordinal));
        _expected = ReadAll(node);
        Assert.DoesNotContain(_expected, IsError);
        Assert.Equal(Level, Info(node, "raft_cluster_level"));
    }

    private string[] ReadAll(NodeProcess node) =>
    [
        .. Run(node, Enumerable.Range(1, _rounds).SelectMany(static round => RollbackSamples.OfBothPrograms.Select(sample => InRound(sample.Read, round)))),
        .. AskAllShards(node, File.ReadAllBytes(_release["reads"])),
    ];

    private void AssertHasAllRounds(NodeProcess node) => Assert.Equal(_expected, ReadAll(node), StringComparer.Ordinal);

    /// <summary>This program restores, and the earlier one serves the result.</summary>
    private void AssertRestores(string program, string name, params string[] source)
    {
        _ = Tool.RunOk(program, ["restore", .. source, "--data", _release[name]]);
        using var node = NodeProcess.Start(_release.Options(name) with { Program = _earlier });
        AssertHasAllRounds(node);
    }
}
