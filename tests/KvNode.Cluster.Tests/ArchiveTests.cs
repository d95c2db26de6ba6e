using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Continuous backup by real nodes. Each test ends with a restore, which must give the cluster's last state.</summary>
public sealed class ArchiveTests : IDisposable
{
    private readonly TempDirectory _folder = new("archive");

    private string Target => _folder.Sub("target");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void AFrozenS3StopsNoWriteAndTheNextLeaderGoesOnWithoutAGap()
    {
        const string Location = $"s3://{S3Server.Bucket}/some/prefix";
        using var s3 = S3Server.Start();
        var environment = S3Server.EnvironmentFor(s3.Endpoint);
        environment["AWS_REGION"] = "us-east-1";
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Location], Environment = environment });
        var leader = cluster.WaitForLeader();
        cluster.WaitUntil(() => cluster.Nodes.All(static node => Field(node, "archive_last_backup_time") != "0"), "a node knows of no full backup");

        // More than --log-keep: the followers keep what is not archived.
        s3.Process.Signal(Posix.SignalStop);
        Write(leader, mebibytes: 5);
        leader.Kill9();
        var next = cluster.WaitForLeader(leader);
        Write(next, mebibytes: 0);
        s3.Process.Signal(Posix.SignalContinue);
        WaitUntilArchived(cluster, cluster.SomeFollower(next));

        RequireRestore(cluster, DigestOf(next), Location, environment);
        Assert.Equal(2, s3.Request("GET", "?list-type=2").Text.Split(".bin</Key>").Length);
    }

    /// <summary>With these segments a node keeps 8 MiB for its archive. An upload that waited for its interval, or for 8 MiB, would come too late.</summary>
    [Fact]
    public void ALeaderUploadsLongBeforeItsSmallLogIsFull()
    {
        using var cluster = Start(1, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        var node = cluster.WaitForLeader();
        WaitUntilArchived(cluster, node);
        BusyMachine.RequireInTime(() =>
        {
            // The first round ends with an upload, so the interval begins anew.
            _ = WriteUntilUpload();
            return [new MeasuredTime("an upload after 3 MiB", WriteUntilUpload(), TimeSpan.FromSeconds(3))];
        });

        TimeSpan WriteUntilUpload()
        {
            var (clock, index) = (Stopwatch.StartNew(), node.TryInfo()!.Applied);
            Write(node, mebibytes: 3);
            cluster.WaitUntil(() => ulong.Parse(Field(node, "archive_index")) > index, "the archive stays behind");
            return clock.Elapsed;
        }
    }

    [Fact]
    public void AShortOutageLeavesNoGapAndAStopArchivesTheLastWrite()
    {
        using var cluster = Start(1, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        var node = cluster.WaitForLeader();
        WaitUntilArchived(cluster, node);
        BreakTarget();
        Write(node, mebibytes: 5);
        Assert.False(Ask(node, "RAFTSHRINKLOG").IsError);
        node.Kill9();
        MendTarget();
        node.Start();
        _ = node.Process.LogWith("Archiving to");
        Write(node, mebibytes: 0);
        var digest = DigestOf(node);
        Assert.Equal(0, node.Terminate());

        RequireRestore(cluster, digest, Target);
        _ = Assert.Single(Directory.GetFiles(Target, "*.bin", SearchOption.AllDirectories));
    }

    [Fact]
    public void AStoppingFollowerLeavesItsEntriesToTheLeaderOrUploadsThemOrFails()
    {
        const string Warning = "stops without archiving";
        using var cluster = Start(4, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        WaitUntilArchived(cluster, cluster.WaitForLeader());
        BreakTarget();
        Write(cluster.WaitForLeader(), mebibytes: 0);

        // After a stall there may be no leader to ask, and then the warning is right.
        cluster.WaitUntil(
            () =>
            {
                var follower = cluster.SomeFollower(cluster.WaitForLeader());
                _ = DigestOf(follower);
                var log = Stop(follower);
                follower.Start();
                return !log.Contains(Warning, StringComparison.Ordinal);
            },
            "a follower warns although its leader has the entries");

        var digest = Assert.Single(cluster.Nodes.Select(static node => DigestOf(node)).Distinct(StringComparer.Ordinal));
        var leader = cluster.WaitForLeader();
        var followers = cluster.Nodes.Where(node => node != leader).ToList();
        followers[0].Kill9();
        leader.Kill9();
        cluster.WaitUntil(() => followers[1..].TrueForAll(static node => node.TryInfo() is { IsLeader: false }), "a minority has a leader");
        Assert.Contains(Warning, Stop(followers[1]));
        MendTarget();
        _ = Stop(followers[2]);
        RequireRestore(cluster, digest, Target);

        static string Stop(ClusterNode node)
        {
            var code = node.Terminate();
            Assert.Equal(node.Process.ErrorText.Contains(Warning, StringComparison.Ordinal) ? ExitCodes.Stale : 0, code);
            return node.Process.ErrorText;
        }
    }

    [Fact]
    public void ALongOutageFillsNoDiskAndALeaderThatGotASnapshotClosesTheGap()
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        var leader = cluster.WaitForLeader();
        var late = cluster.SomeFollower(leader);
        cluster.WaitUntil(() => Field(leader, "archive_last_backup_time") != "0", "there is no full backup");
        BreakTarget();
        late.Kill9();
        Write(leader, mebibytes: 30);
        cluster.WaitUntil(() => cluster.Nodes.Any(static node => node.AllLog().Contains("The archive is not up to date", StringComparison.Ordinal)), "nobody warns");
        Assert.InRange(long.Parse(Field(leader, "aof_current_size")), 0, 20 << 20);

        late.Start();
        cluster.WaitUntil(() => Field(late, "archive_error") != "", "a follower does not know of the problem");
        cluster.WaitUntil(() => late.TryInfo()?.IsLeader == true || !Ask(late, "RAFT", "TRANSFER", late.Advertised).IsError, "the node does not lead");
        MendTarget();
        _ = late.Process.LogWith("has a gap");
        _ = late.Process.LogWith("Archived a full backup");
        WaitUntilArchived(cluster, late);
        RequireRestore(cluster, DigestOf(late), Target);
    }

    [Fact]
    public void MembersUploadTheEntriesThatTheirLeaderGotAsASnapshotAndNoteTheirStop()
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        var leader = cluster.WaitForLeader();
        var late = cluster.SomeFollower(leader);
        late.Kill9();
        Write(leader, mebibytes: 3);
        WaitUntilArchived(cluster, leader);
        Assert.False(Ask(leader, "RAFTSHRINKLOG").IsError);

        // The outage keeps the former leader from uploading before the new one looks.
        BreakTarget();
        Write(leader, mebibytes: 0);
        late.Start();
        _ = DigestOf(late);
        cluster.WaitUntil(() => late.TryInfo()?.IsLeader == true || !Ask(late, "RAFT", "TRANSFER", late.Advertised).IsError, "the node does not lead");
        _ = late.Process.LogWith("The archive is not up to date");
        MendTarget();
        WaitUntilArchived(cluster, late);

        Assert.Contains("does not end with a clean shutdown", Tool.RunOk(Repository.NodeBinary, ["check", Target]).Text);
        Assert.All(cluster.Nodes, static node => Assert.Equal(0, node.Terminate()));
        Assert.Contains("ends with a clean shutdown", Tool.RunOk(Repository.NodeBinary, ["check", Target]).Text);
    }

    [Fact]
    public void ShardsThatStopOneAfterTheOtherAreRestoredWithAllWrites()
    {
        using var sharded = ShardedCluster.Start([1, 1], new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--cluster-mode", "--backup-to", Target] });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal("+OK", Moves.Move(a, b));
        Moves.WaitForEnd(sharded, a, "success");
        sharded.WaitUntil(() => Field(a, "archive_last_backup_time") != "0" && Field(b, "archive_last_backup_time") != "0", "a shard has no full backup");
        Assert.Equal(0, a.Terminate());
        Moves.Fill(b, "{foo}", 100);
        Assert.Equal(0, b.Terminate());

        var report = Tool.RunOk(Repository.NodeBinary, ["restore", Target, "--all-shards", "--detach", "--data", _folder.Sub("restored")]).Text;
        Assert.Contains("restored 100 keys", report);
        Assert.DoesNotContain("left out", report);
    }

    private static string Field(ClusterNode node, string name) => RaftInfo.Parse(Ask(node, "INFO", "persistence").Text).Fields[name];

    private static void WaitUntilArchived(Harness.Cluster cluster, ClusterNode node)
    {
        var index = cluster.WaitForLeader().TryInfo()!.Applied;
        cluster.WaitUntil(
            () => ulong.Parse(Field(node, "archive_index")) >= index && Field(node, "archive_last_backup_time") != "0" && Field(node, "archive_error") == "",
            "the archive stays behind");
    }

    /// <summary>One small write follows the large ones.</summary>
    private static void Write(ClusterNode node, int mebibytes)
    {
        using var client = Connect(node, TimeSpan.FromSeconds(60));
        for (var i = 0; i < mebibytes * 16; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"key:{i % 64}", new string((char)('a' + (i % 26)), 60_000)));
        }

        Assert.False(client.Call("INCR", "count").IsError);
    }

    /// <summary>A file stands in the directory's place. The archiver may make the directory anew in between.</summary>
    private void BreakTarget()
    {
        Directory.Move(Target, _folder.Sub("aside"));
        for (var attempt = 0; Record.Exception(() => File.WriteAllText(Target, "")) is not null; attempt++)
        {
            Directory.Move(Target, _folder.Sub($"made-anew-{attempt}"));
        }
    }

    private void MendTarget()
    {
        // One step, as a mount is.
        _ = Tool.RunOk("ln", ["-sfn", _folder.Sub("aside"), _folder.Sub("link")]);
        _ = Tool.RunOk("mv", ["-T", _folder.Sub("link"), Target]);
    }

    private void RequireRestore(Harness.Cluster cluster, string digest, string location, Dictionary<string, string>? environment = null)
    {
        using var restore = new ChildProcess(new ChildStart
        {
            Program = Repository.NodeBinary,
            Arguments = ["restore", location, "--data", _folder.Sub("restored")],
            Environment = environment ?? [],
        });
        cluster.Require(restore.WaitForExit(TimeSpan.FromMinutes(2)) == 0, restore.ErrorText);
        using var node = NodeProcess.Start(_folder.Sub("restored"));
        Assert.Equal(digest, DigestOf(node));
    }
}
