using KvNode.Commands;
using KvNode.Testing;
using static KvNode.Crash.Tests.UpgradeSteps;

namespace KvNode.Crash.Tests;

/// <summary><c>--hold-cluster-level</c> among nodes of today's program.</summary>
public sealed class LevelHoldTests : IDisposable
{
    private const int Held = ClusterLevel.Minimum;
    private const int Newest = ClusterLevel.OfThisProgram;

    private static readonly string[] Hold = ["--hold-cluster-level", $"{Held}"];

    private readonly TempDirectory _directory = new("hold");
    private readonly int[] _ports = [Ports.Free(), Ports.Free()];
    private readonly List<NodeProcess> _started = [];

    public void Dispose()
    {
        _started.ForEach(static node => node.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public void NewNodeKeepsItsLevelThroughARestoreAndARecoveryUntilItIsReleased()
    {
        var node = Start(0, Hold);
        Assert.Equal("OK", Ask(node, "SET", "key", "value").Text);
        _ = Tool.RunOk(Repository.NodeBinary, ["backup", AddressOf(0), _directory.Sub("state.bin")]);
        node.Kill9();
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", _directory.Sub("state.bin"), "--data", DataOf(1), "--advertise", AddressOf(1)]);
        Recover(1);

        node = Start(1, Hold);
        _ = node.LogWith($"holds the cluster level at {Held}, and its binary has level {Newest}");
        Assert.Equal((Held, Held, Newest), (Info(node, "raft_cluster_level"), Info(node, "raft_level_hold"), Info(node, "raft_program_level")));
        node.Kill9();

        node = Start(1);
        WaitForTodaysLevel(node);
        Assert.Equal(0, Info(node, "raft_level_hold"));
        Assert.Equal("value", Ask(node, "GET", "key").Text);
    }

    [Fact]
    public void AHoldBelowTheMinimumEndsTheStartBeforeAFileChanges()
    {
        using var release = new RecordedRelease(RecordedRelease.Sixth);
        var before = release.Listing("killed");
        var refusal = Assert.Throws<NodeStartException>(() => release.Start("killed", "--hold-cluster-level", $"{Held - 1}").Dispose());
        Assert.Equal(ExitCodes.Usage, refusal.ExitCode);
        Assert.Contains($"set the hold to {Held} or remove it", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, release.Listing("killed"));

        using var node = release.Start("killed", Hold);
        release.AssertHasAll(node);
        Assert.Equal(Held, Info(node, "raft_cluster_level"));
    }

    [Fact]
    public void OneMemberHoldsTheLevelWhicheverNodeLeads()
    {
        string[] list = ["--join", $"{AddressOf(0)},{AddressOf(1)}"];
        var (first, second) = (Start(0, [.. list, .. Hold]), Start(1, list));
        Lead(second);
        AssertHeldBy(0, second);

        // The hold changes sides while both are down. The first node campaigns sooner, and learns of both changes at once.
        first.Kill9();
        second.Kill9();
        (first, second) = (Start(0, "--election-timeout", "300"), Start(1, Hold));
        AssertHeldBy(1, first);

        second.Kill9();
        WaitForTodaysLevel(first, Start(1));
    }

    [Fact]
    public void LateHoldWarnsAMemberAndKeepsANewNodeOut()
    {
        // Only the log has the level, and the recovery must find it there.
        Start(0).Kill9();
        Recover(0);
        var member = Start(0, Hold);
        _ = member.LogWith($"--hold-cluster-level {Held} comes too late: the cluster is at level {Newest}");
        Assert.Equal("OK", Ask(member, "SET", "key", "value").Text);

        var joiner = Spawn(1, ["--join", AddressOf(0), .. Hold]);
        Assert.Equal(ExitCodes.JoinRefused, joiner.WaitForExit());
        _ = joiner.LogWith("remove its --hold-cluster-level");
    }

    /// <summary>A package starts its service before the operator can give it any flag.</summary>
    [Fact]
    public void UnusedNodeOfTheNewestLevelJoinsAHeldCluster()
    {
        Assert.Equal(ExitCodes.Success, Start(1).Terminate());
        var first = Start(0, Hold);
        Lead(Start(1, ["--join", AddressOf(0), .. Hold]));
        first.Kill9();
        AssertHeldBy(1, Start(0));
    }

    /// <summary>Waits until the leader has noted the other member's level, which is when the cluster's would rise.</summary>
    private void AssertHeldBy(int holder, NodeProcess other)
    {
        Waiting.Until(
            () => Ask(other, "INFO", "raft").Text.Split("\r\n").Any(line =>
                line.Contains($"addr={AddressOf(1 - holder)},", StringComparison.Ordinal) && line.EndsWith($",level={Newest}", StringComparison.Ordinal)),
            "the leader does not note the member's level");
        Assert.Equal(Held, Info(other, "raft_cluster_level"));
        Assert.EndsWith(AddressOf(holder), InfoText(other, "raft_level_held_back_by"), StringComparison.Ordinal);
    }

    private void Recover(int number) =>
        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", DataOf(number), "--advertise", AddressOf(number)]);

    private NodeProcess Start(int number, params string[] flags)
    {
        var node = Spawn(number, flags);
        node.WaitUntilReady(node.Options.StartTimeout);
        return node;
    }

    private NodeProcess Spawn(int number, string[] flags)
    {
        _started.Add(NodeProcess.Spawn(new NodeOptions { DataDirectory = DataOf(number), Arguments = flags }, _ports[number]));
        return _started[^1];
    }

    private string DataOf(int number) => _directory.Sub($"node{number}");

    private string AddressOf(int number) => $"127.0.0.1:{_ports[number]}";
}
