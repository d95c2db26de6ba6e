using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Real nodes say so when the archive is not what their operator believes.</summary>
public sealed class ArchiveTrustTests : IDisposable
{
    private const string Secret = "a value that nobody may read";

    private readonly TempDirectory _folder = new("archive");

    private string Target => _folder.Sub("target");

    private string KeyFile => _folder.Sub("key");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void ANewLeaderReplacesACutBackupAndTheKeyChangesWhileItRuns()
    {
        File.WriteAllLines(KeyFile, [new string('1', 64)]);
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target, "--backup-key-file", KeyFile] });
        var leader = cluster.WaitForLeader();
        Assert.False(Ask(leader, "SET", "key", Secret).IsError);
        _ = leader.Process.LogWith("Read back the full backup");
        leader.Kill9();
        var cut = Assert.Single(Files("*.bin"));
        File.WriteAllBytes(cut, File.ReadAllBytes(cut)[..^20]);
        Assert.Contains($"DAMAGE: {cut}", Run(ExitCodes.BadData, "check", Target, "--backup-key-file", KeyFile), StringComparison.Ordinal);

        // The next leader may have read the backup before the cut, so the one after it is tried.
        leader.Start();
        cluster.WaitUntil(() => TryLead(leader), "the node does not lead");
        cluster.WaitUntil(() => cluster.Nodes.Any(node => Field(node, "archive_last_loss").Contains(cut, StringComparison.Ordinal)), "nobody names the damage");
        cluster.WaitUntil(() => Files("*.bin").Length > 1 && cluster.Nodes.All(static node => Field(node, "archive_error") == ""), "the damage stays");

        var backups = Files("*.bin").Length;
        File.WriteAllLines(KeyFile, [new string('2', 64), new string('1', 64)]);
        cluster.Nodes.ToList().ForEach(static node => node.Process.Process.Signal(Posix.SignalHangUp));
        cluster.WaitUntil(() => Files("*.bin").Length > backups, "no full backup has the new key");
        cluster.Nodes.ToList().ForEach(static node => node.Terminate());
        Assert.All(Files("*"), static file => Assert.True(File.ReadAllBytes(file).AsSpan().StartsWith("KVNCRYPT"u8), file));
        Assert.Contains(Secret, Run(ExitCodes.Success, "log", Target, "--values", "--backup-key-file", KeyFile), StringComparison.Ordinal);
        Assert.Contains("no --backup-key-file", Run(ExitCodes.Usage, "restore", Target, "--data", _folder.Sub("new")), StringComparison.Ordinal);
        File.WriteAllLines(KeyFile, [new string('2', 64)]);
        Assert.Contains("restored 1 keys", Run(ExitCodes.Success, "restore", Target, "--data", _folder.Sub("new"), "--backup-key-file", KeyFile), StringComparison.Ordinal);
    }

    [Fact]
    public void TheLeaderNamesAMemberWithoutATargetOrWithAnotherOne()
    {
        using var cluster = Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        var leader = cluster.WaitForLeader();
        var member = cluster.SomeFollower(leader);
        _ = member.Process.LogWith("is on the file system of --data");
        Restart(member);
        _ = member.Process.LogWith("has no --backup-to any more");
        WaitForError(cluster, leader, $"member {member.Advertised} has no --backup-to");
        Restart(member, "--backup-to", _folder.Sub("other"));
        WaitForError(cluster, leader, "All nodes need the same --backup-to");
        Restart(member, "--backup-to", Target);
        cluster.WaitUntil(() => cluster.Nodes.All(static node => Field(node, "archive_error") == ""), "the error stays");
    }

    [Fact]
    public void AFormerLeaderWithADirectoryOfItsOwnIsNamedWithoutAWrite()
    {
        // The scrub's entries would move the index.
        using var cluster = Start(2, new ClusterOptions { ArgumentsOf = index => ["--backup-to", _folder.Sub($"own{index}"), "--scrub-interval", "0"] });
        var former = cluster.WaitForLeader();
        _ = former.Process.LogWith("Archived a full backup");
        WaitForError(cluster, cluster.SomeFollower(former), $"own{former.Index} does not have what the leader has archived");
    }

    [Fact]
    public void ANodeThatHasLostItsDiskSaysThatTheArchiveHasItsData()
    {
        using var cluster = Start(1, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--backup-to", Target] });
        var node = cluster.WaitForLeader();
        Assert.False(Ask(node, "SET", "key", Secret).IsError);
        _ = node.Process.LogWith("Archived a full backup");
        Assert.Equal(0, node.Terminate());
        var history = Path.GetFileName(Assert.Single(Directory.GetDirectories(Target)));
        node.Wipe();
        node.Start();
        _ = node.Process.LogWith($"run kvnode restore with --history {history}");
        Assert.Contains(history, Field(node, "archive_error"), StringComparison.Ordinal);
    }

    private static string Field(ClusterNode node, string name) => RaftInfo.Parse(Ask(node, "INFO", "persistence").Text).Fields.GetValueOrDefault(name, "");

    private static void Restart(ClusterNode node, params string[] flags)
    {
        node.Arguments = ClusterOptions.Small;
        node.RestartWith(flags);
    }

    private static void WaitForError(Harness.Cluster cluster, ClusterNode leader, string text) => cluster.WaitUntil(
        () => TryLead(leader) && Field(leader, "archive_error").Contains(text, StringComparison.Ordinal), $"archive_error does not say: {text}");

    private static bool TryLead(ClusterNode node) => node.TryInfo()?.IsLeader == true || !Ask(node, "RAFT", "TRANSFER", node.Advertised).IsError;

    private static string Run(int exitCode, params string[] arguments)
    {
        var result = Tool.Run(Repository.NodeBinary, arguments);
        Assert.True(result.ExitCode == exitCode, $"exit code {result.ExitCode}: {result.Text}{result.Errors}");
        return result.Text + result.Errors;
    }

    private string[] Files(string pattern) =>
        [.. Directory.GetFiles(Target, pattern, SearchOption.AllDirectories).Where(static file => !file.EndsWith(".draft", StringComparison.Ordinal))];
}
