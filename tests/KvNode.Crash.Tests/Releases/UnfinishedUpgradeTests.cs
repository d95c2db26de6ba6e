using KvNode.Commands;
using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;
using static KvNode.Crash.Tests.UpgradeSteps;

namespace KvNode.Crash.Tests;

/// <summary>The real program of the last release runs a cluster below today's minimum level, and its operator begins a rolling upgrade.</summary>
/// <remarks>The tests begin with the files of the release before the last one. Each follows the steps of the message that it provokes.</remarks>
public sealed class UnfinishedUpgradeTests : IDisposable
{
    private const int Old = ClusterLevel.Minimum - 1;

    private static readonly string[] OldHold = ["--hold-cluster-level", $"{Old}"];
    private static readonly string[] NewHold = ["--hold-cluster-level", $"{ClusterLevel.Minimum}"];

    private readonly string _earlier = ProgramOf(Last);
    private readonly RecordedRelease _release = new(Seventh);

    public void Dispose() => _release.Dispose();

    [Fact]
    public void AHeldClusterKeepsItsLevelAndItsWritesUntilItsHoldIsReleased()
    {
        using var first = new NodeSlot(_release.StartMember(1, _earlier, OldHold));
        using var second = new NodeSlot(_release.StartMember(2, _earlier, OldHold));
        using var third = new NodeSlot(_release.StartMember(3, _earlier, OldHold));
        NodeSlot[] slots = [first, second, third];
        using var load = new NumberedLoad(slots);
        load.WaitForMore();

        Assert.Equal(ExitCodes.Success, first.Current.Terminate());
        var files = _release.Listing("node1");
        _ = Refusal(ExitCodes.Usage, () => _release.StartMember(1, program: null, OldHold));
        Assert.Equal(files, _release.Listing("node1"));
        Assert.Contains($"its cluster is at level {Old}", Refusal(ExitCodes.JoinRefused, () => _release.StartMember(1, program: null, NewHold)), StringComparison.Ordinal);
        load.WaitForMore();

        // The operator goes on to a second member, against the advice. The two would be a quorum.
        second.Current.Kill9();
        _ = Refusal(ExitCodes.JoinRefused, () => _release.StartMember(2));
        _ = Refusal(ExitCodes.JoinRefused, () => _release.StartMember(1));
        first.Replace(_release.StartMember(1, _earlier, OldHold));
        second.Replace(_release.StartMember(2, _earlier, OldHold));
        load.WaitForMore();
        Assert.All(slots, static slot => Assert.Equal(Old, Info(slot.Current, "raft_cluster_level")));

        RestartEach(_earlier);
        RestartEach(program: null);
        load.AssertAllAt(first.Current);
        RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);

        void RestartEach(string? program)
        {
            foreach (var (index, slot) in slots.Index())
            {
                Assert.Equal(ExitCodes.Success, slot.Current.Terminate());
                slot.Replace(_release.StartMember(index + 1, program));
                load.WaitForMore();
            }

            WaitForTodaysLevel(first.Current, second.Current, third.Current);
        }
    }

    /// <summary>The running member has no hold, so its handshake shows the minimum level. With it, the new node would raise the level past the absent one's hold.</summary>
    [Fact]
    public void AnAbsentMembersLevelCountsUntilAllNodesAreStopped()
    {
        using var second = new NodeSlot(_release.StartMember(2, _earlier));
        using var third = new NodeSlot(_release.StartMember(3, _earlier));
        _release.AssertHasAll(third.Current);
        Assert.Equal(ExitCodes.Success, second.Current.Terminate());
        Assert.Contains("held back by 127.27.0.1:", Refusal(ExitCodes.JoinRefused, () => _release.StartMember(2)), StringComparison.Ordinal);

        Assert.Equal(ExitCodes.Success, third.Current.Terminate());
        second.Replace(_release.StartMember(2));
        third.Replace(_release.StartMember(3));
        _release.AssertHasAll(third.Current);

        // A forgotten old node does not keep a member out of a cluster that has risen, although that member's files are below the minimum.
        Assert.Equal(ExitCodes.Success, third.Current.Terminate());
        using var old = new RecordedRelease(Seventh);
        Directory.Delete(_release["node3"], recursive: true);
        Directory.Move(old["node3"], _release["node3"]);
        third.Replace(_release.StartMember(3, _earlier, OldHold));
        using var first = _release.StartMember(1);
        _release.AssertHasAll(first);
    }

    [Fact]
    public void AShardWaitsForAnotherOneThatIsHeld()
    {
        using var source = new NodeSlot(_release.StartShard(1, _earlier, OldHold));
        using var target = new NodeSlot(_release.StartShard(2, _earlier));
        WaitForTodaysLevel(target.Current);
        Assert.Equal(ExitCodes.Success, target.Current.Terminate());
        Assert.Contains("another shard is below level", Refusal(ExitCodes.JoinRefused, () => _release.StartShard(2)), StringComparison.Ordinal);

        target.Replace(_release.StartShard(2, _earlier));
        Assert.Equal(ExitCodes.Success, source.Current.Terminate());
        source.Replace(_release.StartShard(1, _earlier));
        WaitForTodaysLevel(source.Current);
        Assert.Equal(ExitCodes.Success, target.Current.Terminate());
        target.Replace(_release.StartShard(2));
        RecordedShardTests.FinishMove(source.Current);
        _release.AssertShardsHaveAll(source.Current);
    }

    /// <summary>Release 1.5.0 leaves neither notes nor records of the lines.</summary>
    [Fact]
    public void ASingleNodeRisesAndOnlyRecordsItsLines()
    {
        var file = _release["users.acl"];
        var options = new NodeOptions { DataDirectory = _release["single"], Arguments = ["--acl-file", file] };
        using var slot = new NodeSlot(Start(options with { Program = _earlier, Arguments = [.. options.Arguments, .. OldHold] }, "first"));
        slot.Current.Kill9();
        File.Delete(_release["single/access-lines"]);
        slot.Replace(Start(options, "edited"));
        Assert.Equal("OK", Ask(slot.Current, "AUTH", "ann", "first").Text);

        slot.Current.Kill9();
        slot.Replace(Start(options, "later"));
        Assert.Equal("OK", Ask(slot.Current, "AUTH", "ann", "later").Text);

        NodeProcess Start(NodeOptions start, string password)
        {
            File.WriteAllText(file, $"user default on nopass ~* &* +@all\nuser ann on >{password}\n");
            return NodeProcess.Start(start);
        }
    }

    /// <summary>Stand-ins for systemd name one unit, and run the installed program's question.</summary>
    [Fact]
    public void TheDebianPackageRefusesWhileTheOldNodeStillServes()
    {
        using var slot = new NodeSlot(NodeProcess.Start(_release.Options("stopped", OldHold) with { Program = _earlier }));
        var refused = RunPreinst();
        Assert.True(refused.ExitCode == 1 && refused.Errors.Contains($"kvnode@a.service runs at cluster level {Old}", StringComparison.Ordinal), refused.Errors);

        Assert.Equal(ExitCodes.Success, slot.Current.Terminate());
        Assert.Equal(0, RunPreinst().ExitCode);
        slot.Replace(NodeProcess.Start(_release.Options("stopped") with { Program = _earlier }));
        WaitForTodaysLevel(slot.Current);
        Assert.Equal(0, RunPreinst().ExitCode);

        ToolResult RunPreinst()
        {
            var tools = Directory.CreateDirectory(_release["tools"]).FullName;
            File.WriteAllText($"{tools}/systemctl", "#!/bin/sh\necho kvnode@a.service loaded active running\n");
            File.WriteAllText(
                $"{tools}/systemd-run",
                $"#!/bin/sh\ncase \"$*\" in *=-/etc/default/kvnode-a' /usr/bin/kvnode cli INFO raft') exec {_earlier} cli 127.0.0.1:{slot.Current.Port} INFO raft ;; esac\n");
            _ = Tool.RunOk("chmod", ["-R", "+x", tools]);
            var script = Path.Combine(Repository.Root, "src", "KvNode.Server", "Packaging", "deb", "preinst");
            return Tool.Run("env", [$"PATH={tools}:{Environment.GetEnvironmentVariable("PATH")}", "sh", script, "upgrade"]);
        }
    }

    /// <returns>The log of the node.</returns>
    private static string Refusal(int exitCode, Func<NodeProcess> start)
    {
        var refusal = Assert.Throws<NodeStartException>(() => start().Dispose());
        Assert.True(refusal.ExitCode == exitCode && refusal.Message.Contains("Start this node with its earlier binary again", StringComparison.Ordinal), refusal.Message);
        return refusal.Message;
    }
}
