using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.StoreFaults;

namespace KvNode.Cluster.Tests;

/// <summary>Each file of a member has a row in the inventory, and no marker misleads <c>recover</c>, <c>restore</c> or the start after them.</summary>
public sealed class DataDirectoryTests : IDisposable
{
    private const string Value = "a value that is easy to find";
    private const string Loading = "loading-0000000000000007";
    private const string Restoring = "restoring-0000000000000007";

    private readonly Harness.Cluster _cluster = Harness.Cluster.Start(2);

    private ClusterNode Node => _cluster.Nodes[0];

    private ClusterNode Other => _cluster.Nodes[1];

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void AFileWithoutARowIsFound()
    {
        using var archive = new TempDirectory("archive");
        FillAndStop();
        Assert.Equal(ExitCodes.Success, Recover().ExitCode);
        Node.Arguments = [.. Node.Arguments, "--backup-to", archive.Path, "--maxmemory", "1gb"];
        RequireServesAlone();
        _cluster.WaitUntil(() => File.Exists(PathOf("archive-target")), "the node has no archive");
        Assert.Equal(ExitCodes.Success, Node.Terminate());
        Assert.All(_cluster.Nodes, static node => Assert.Empty(Inventory.FindUnlisted(node.Data)));

        Put("unlisted");
        Put("lmdb/unlisted");
        Assert.Equal(["unlisted", "lmdb/unlisted"], Inventory.FindUnlisted(Node.Data));
    }

    [Theory]
    [InlineData("Damage", "which is damaged")]
    [InlineData("Difference", "which differed from the majority")]
    public void RecoverDropsAPendingRepair(string cause, string warning)
    {
        FillAndStop();
        Put("repair", $"Due {cause} first 1\nthe finding\n");
        AwaitRepairAndStop();

        // The part of a snapshot that has arrived.
        _ = Directory.CreateDirectory(PathOf("lmdb/repair/lmdb.new"));
        File.WriteAllBytes(PathOf("lmdb/repair/lmdb.new/data.mdb"), File.ReadAllBytes(FileOf(Other))[..8192]);
        var recovered = Recover();
        Assert.Equal(ExitCodes.Success, recovered.ExitCode);
        RequireServesAlone();
        Assert.Contains($"{warning}.\nThe finding was: the finding\n", recovered.Text, StringComparison.Ordinal);
        Assert.False(Path.Exists(PathOf("repair")) || Path.Exists(PathOf("lmdb/repair")));
    }

    [Fact]
    public void RecoverTakesAStoreThatHasArrivedWhole()
    {
        FillAndStop();
        _ = Directory.CreateDirectory(PathOf("lmdb/repair/lmdb"));
        File.Copy(FileOf(Node), PathOf("lmdb/repair/lmdb/data.mdb"));
        File.WriteAllBytes(FileOf(Node), new byte[8192]);
        Put("repair", "Done Damage first 1\nthe finding\n");
        var recovered = Recover();
        Assert.Equal(ExitCodes.Success, recovered.ExitCode);
        Assert.DoesNotContain("awaited a repair", recovered.Text, StringComparison.Ordinal);
        RequireServesAlone();
    }

    [Theory]
    [InlineData("zeros")]
    [InlineData("deleted")]
    public void RecoverLeavesAMemberWithoutAStoreToItsRepair(string damage)
    {
        FillAndStop(dropsLog: true);
        File.WriteAllBytes(FileOf(Node), new byte[8192]);
        if (damage == "deleted")
        {
            Directory.Delete(PathOf("lmdb"), recursive: true);
        }

        AwaitRepairAndStop();
        var refused = Recover();
        Assert.Equal(ExitCodes.BadData, refused.ExitCode);
        Assert.Contains("awaits a repair", refused.Errors, StringComparison.Ordinal);

        Other.Spawn();
        Node.Spawn();
        _cluster.WaitUntil(() => Node.Process.ErrorText.Contains("The store is repaired", StringComparison.Ordinal), "no repair");
    }

    [Fact]
    public void RecoverRefusesAnUnfinishedStateAndADamagedMarker()
    {
        FillAndStop();
        var identity = File.ReadAllBytes(PathOf("identity"));
        foreach (var (marker, reason) in new[] { (Loading, "has not finished"), (Restoring, "has not finished"), ("repair", "is damaged. To go on, delete") })
        {
            Put(marker);
            var refused = Recover();
            Assert.Equal(ExitCodes.BadData, refused.ExitCode);
            Assert.Contains(reason, refused.Errors, StringComparison.Ordinal);
            Assert.Equal(identity, File.ReadAllBytes(PathOf("identity")));
            File.Delete(PathOf(marker));
        }
    }

    [Theory]
    [InlineData("recover")]
    [InlineData("restore")]
    public void ANewClusterStartsBesideTheMarkersOfTheOldOne(string tool)
    {
        FillAndStop();
        string[] kept = ["unconfirmed", "skipped-1@1", "loading-screen-large.png"];
        string[] deleted = ["repair", "rejoin", "files-lost", "files-lost.member", .. tool == "restore" ? (string[])["refused", Loading, Restoring] : []];
        Array.ForEach([.. kept, .. deleted], name => Put(name));
        Put("repair", "Due Difference first 1\nthe finding\n");
        Put("rejoin", $"7 0 {Other.Advertised}\n");

        var result = tool == "recover" ? Recover() : RestoreInPlace();
        Assert.True(result.ExitCode == ExitCodes.Success, result.Errors);
        Assert.Equal(kept, kept.Concat(deleted).Where(name => File.Exists(PathOf(name))));
        RequireServesAlone();
    }

    private string PathOf(string name) => Path.Combine(Node.Data, name);

    private void Put(string name, string text = "") => File.WriteAllText(PathOf(name), text);

    private ToolResult Recover() => RunOnNode("recover", "--force-new-cluster");

    private ToolResult RestoreInPlace()
    {
        _ = Tool.RunOk("rm", ["-r", PathOf("identity"), PathOf("lmdb"), PathOf("wal")]);
        return RunOnNode("restore", PathOf("dump.kvnode"));
    }

    private ToolResult RunOnNode(params string[] words) => Tool.Run(Repository.NodeBinary, [.. words, "--data", Node.Data, ClusterOptions.AdvertiseFlag, Node.Advertised]);

    private void FillAndStop(bool dropsLog = false)
    {
        using var client = new RetryingClient(() => _cluster.Nodes);
        _ = client.Pipeline([["SET", "key", Value]]);
        _cluster.WaitUntil(() => !dropsLog || TryDropLog(), "the node keeps its log");
        _ = _cluster.WaitUntilLevel();
        _cluster.WaitUntil(() => File.Exists(PathOf("position")) && !Harness.Cluster.Ask(Node, "SAVE").IsError, "the node has no position or no backup");
        Assert.Equal((ExitCodes.Success, ExitCodes.Success), (Node.Terminate(), Other.Terminate()));

        bool TryDropLog()
        {
            _ = client.Pipeline([["SET", "bulk", Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(300_000))]]);
            return !Harness.Cluster.Ask(Node, "RAFTSHRINKLOG").IsError && Node.TryInfo()!.FirstLog > 1;
        }
    }

    private void AwaitRepairAndStop()
    {
        Node.Start();
        _cluster.WaitUntil(() => Field(Node, "store_health") == "repairing", "the node awaits no repair");
        Assert.Equal(ExitCodes.InUse, Recover().ExitCode);
        Node.Kill9();
        Assert.True(Directory.Exists(PathOf("lmdb/repair")));
        Assert.Empty(Inventory.FindUnlisted(Node.Data));
    }

    private void RequireServesAlone()
    {
        Node.Start();
        _cluster.WaitUntil(() => Harness.Cluster.Ask(Node, "SET", "alone", "again").ToString() == "+OK", "the node takes no write");
        Assert.Equal((Value, 1), (Harness.Cluster.Ask(Node, "GET", "key").Text, Node.TryInfo()!.Members));
    }
}
