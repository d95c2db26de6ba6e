using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Members that start on snapshots of their volumes, and the commands that their logs name.</summary>
public sealed class RestoredVolumeTests : IDisposable
{
    private const string Waits = "it has lost entries or votes, so it needs the word of more members";

    private readonly Harness.Cluster _cluster = Harness.Cluster.Start(3);
    private readonly TempDirectory _snapshots = new("snapshots");

    private ClusterNode A => _cluster.Nodes[0];

    private ClusterNode B => _cluster.Nodes[1];

    private ClusterNode C => _cluster.Nodes[2];

    public void Dispose()
    {
        _cluster.Dispose();
        _snapshots.Dispose();
    }

    [Fact]
    public void AMemberThatIsRestoredInPlaceWaitsForTheOneThatHasItsWrite()
    {
        Snapshot(A);
        Write("known");
        Stop(C);
        Write("paid");
        Stop(A, B);
        Restore(A);
        Start(A, C);
        Assert.Contains($"has none from {B.Advertised}", A.Process.LogWith(Waits), StringComparison.Ordinal);

        // The evidence outlasts the member that gave it.
        Stop(A, C);
        A.Start();
        _ = A.Process.LogWith(Waits);
        Start(C, B);
        RequireKeys("known", "paid");
    }

    [Fact]
    public void ARestoredMemberCatchesUpWhileTheOthersServe()
    {
        Snapshot(A);
        Write("later");
        Stop(A);
        Restore(A);
        A.Start();
        RequireKeys("later");
        _ = A.Process.LogWith("has gone back in time");
        _ = A.Process.LogWith("has caught up at entry");

        // An ordinary restart with one member dead serves.
        Stop(A, B, C);
        Start(A, C);
        Write("without B");
    }

    [Fact]
    public void AClaimEndsTheWaitForAMemberThatIsGone()
    {
        Snapshot(A);
        Write("known");
        Stop(A, B);
        Restore(A);
        A.Start();
        _ = A.Process.LogWith($"'kvnode claim --data {A.Data}'");
        Follow(A, "claim");
        A.Start();
        RequireKeys("known");
    }

    /// <summary>With one election both histories have a term of the same number. With several, the lost one has the higher term and the longer log.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(4)]
    public void TheOnlyMemberOfALostHistoryExitsAndJoinsAgain(int elections)
    {
        Write("common");
        Snapshot(B, C);
        for (var election = 0; election < elections; election++)
        {
            var leader = _cluster.WaitForLeader();
            _cluster.WaitUntil(() => Ask(leader, "RAFT", "TRANSFER") == "+OK" || leader.TryInfo()?.IsLeader == false, "the leader stays");
            Write($"old:{election}");
        }

        Write("lost");
        Stop(A, B, C);
        Restore(B, C);
        Start(B, C);
        Write("new");

        A.Spawn();
        while (A.IsRunning)
        {
            Assert.DoesNotMatch("^:", Ask(A, "EXISTS", "new", "lost"));
        }

        Assert.Equal(ExitCodes.BadData, A.WaitForExit());
        A.Arguments = [.. A.Arguments, "--rejoin"];
        A.Spawn(B.Advertised);
        Assert.Equal(ExitCodes.BadData, A.WaitForExit());
        Assert.All([B, C], static node => Assert.DoesNotContain("has gone back in time:", node.Process.ErrorText, StringComparison.Ordinal));

        Follow(A, "set-aside");
        A.Arguments = A.Arguments[..^1];
        A.Start();
        RequireKeys("common", "new");
        Assert.Equal(":0", Ask(A, "EXISTS", "lost"));
        _ = Assert.Single(Directory.GetDirectories(A.Data, "aside-*"));
        _cluster.WaitUntil(() => Harness.Cluster.Ask(B, "INFO", "events").Text.Contains("kind=aside,", StringComparison.Ordinal), "no event shows the folder");
    }

    [Fact]
    public void VolumesOfDifferentAgesUnderNewNamesGoOnWithTheNewestLog()
    {
        using var elsewhere = Harness.Cluster.Plan(3);
        foreach (var node in _cluster.Nodes)
        {
            Write($"before {node.Index}");
            Snapshot(node);
        }

        Stop(A, B, C);
        foreach (var node in elsewhere.Nodes)
        {
            _ = Tool.RunOk("cp", ["-a", $"{SnapshotOf(node)}/.", node.Data]);
            node.Start(elsewhere.List);
        }

        foreach (var node in elsewhere.Nodes)
        {
            elsewhere.WaitUntil(() => Ask(node, "EXISTS", "before 0", "before 1", "before 2") == ":3", $"{node} lacks keys");
        }
    }

    [Fact]
    public void AMemberWithDamagedSeatsNeedsBothOthers()
    {
        Write("key");
        Stop(A, B);
        var path = Path.Combine(A.Data, "seats");
        var bytes = File.ReadAllBytes(path);
        bytes[^1] ^= 1;
        File.WriteAllBytes(path, bytes);
        A.Start();
        _ = A.Process.LogWith(Waits);
        B.Start();
        RequireKeys("key");
    }

    [Fact]
    public void OfTwoSurvivorsOfFiveOnlyTheNewerOneAdvisesANewCluster()
    {
        var (fourth, fifth) = (_cluster.Join(), _cluster.Join());
        Stop(A);
        Write("newest");
        Stop(B, C, fourth, fifth);
        Start(A, B);
        _ = B.Process.LogWith("'kvnode recover --force-new-cluster");
        Assert.DoesNotContain("kvnode recover", A.Process.LogWith($"first follow the advice in the log of {B.Advertised}"), StringComparison.Ordinal);

        Follow(B, "recover");
        B.Start();
        Follow(A, "set-aside");
        A.Start();
        RequireKeys("newest");
        _cluster.WaitForVoters(2);
    }

    /// <summary>Stops the node, and runs the last command of that name in its log.</summary>
    private static void Follow(ClusterNode node, string tool)
    {
        var words = Regex.Matches(node.Process.ErrorText, $"'kvnode ({tool} [^']*)'", RegexOptions.None, TimeSpan.FromMinutes(1))[^1].Groups[1].Value.Split(' ');
        if (node.IsRunning)
        {
            Stop(node);
        }

        _ = Tool.RunOk(Repository.NodeBinary, words);
    }

    private static void Start(params ClusterNode[] nodes) => Array.ForEach(nodes, static node => node.Start());

    private static void Stop(params ClusterNode[] nodes) => Assert.All(nodes, static node => Assert.Equal(ExitCodes.Success, node.Terminate()));

    /// <summary>A node without a leader may close the connection, and one that starts or ends has none.</summary>
    private static string Ask(ClusterNode node, params ReadOnlySpan<RespArgument> words)
    {
        try
        {
            return Harness.Cluster.Ask(node, words).ToString();
        }
        catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
        {
            return e.Message;
        }
    }

    private string SnapshotOf(ClusterNode node) => _snapshots.Sub($"{node.Index}");

    /// <summary>Freezes the nodes meanwhile, as the snapshot of a volume does.</summary>
    private void Snapshot(params ClusterNode[] nodes)
    {
        _cluster.WaitUntil(() => nodes.All(static node => File.Exists(Path.Combine(node.Data, "seats"))), "a member stores no seat");
        Array.ForEach(nodes, static node => node.Pause());
        Array.ForEach(nodes, node => Volumes.Copy(node.Data, SnapshotOf(node)));
        Array.ForEach(nodes, static node => node.Resume());
    }

    private void Restore(params ClusterNode[] nodes) => Array.ForEach(nodes, node => Volumes.RestoreInPlace(SnapshotOf(node), node.Data));

    /// <summary>Afterwards each running member has the key, and has told the others so.</summary>
    private void Write(string key)
    {
        _cluster.WaitUntil(() => Ask(_cluster.WaitForLeader(), "SET", key, "1") == "+OK", $"{key} is not written");
        RequireKeys(key);
        var running = _cluster.Nodes.Where(static node => node.IsRunning).ToList();
        var index = _cluster.WaitForLeader().TryInfo()!.Commit;
        _cluster.WaitUntil(() => running.TrueForAll(node => running.TrueForAll(other => other == node || HeldFile.Of(node, other) >= index)), "a member knows too little");
    }

    private void RequireKeys(params string[] keys)
    {
        foreach (var node in _cluster.Nodes.Where(static node => node.IsRunning))
        {
            _cluster.WaitUntil(() => Ask(node, ["EXISTS", .. keys.Select(static key => (RespArgument)key)]) == $":{keys.Length}", $"{node} lacks keys");
        }
    }
}
