using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary><c>kvnode set-aside</c> keeps a member's files, whatever is damaged, and the next start joins in that member's place.</summary>
public sealed class SetAsideTests
{
    [Fact]
    public void TheNodeJoinsWhileItsFirstMemberIsDownAndItsDataCanBeRead()
    {
        using var logs = new TempDirectory("logs");
        using var cluster = Harness.Cluster.Start(5, new ClusterOptions { ArgumentsOf = index => index == 0 ? ["--log-dir", logs.Path] : [] });
        var node = cluster.Nodes[0];
        Assert.Equal(ExitCodes.InUse, SetAside(node, "--log-dir", logs.Path).ExitCode);
        var id = FillAndKill(cluster, node);

        // The tool finds the log without its flag.
        var report = SetAside(node).Text;
        Assert.Equal(report, SetAside(node).Text);
        Assert.Equal(report, SetAside(node, "--log-dir", logs.Path).Text);
        Assert.Single(Directory.GetDirectories(node.Data, "aside-*"));
        var first = cluster.Nodes.Single(other => report.Contains($"cluster of {other.Advertised},", StringComparison.Ordinal));
        first.Kill9();
        node.Start();
        RequireReplaced(cluster, node, id);
        Assert.Equal("1", ReadFromAside(report));
        Assert.Empty(Inventory.FindUnlisted(node.Data));
    }

    [Fact]
    public void AnyFileMayBeDamagedAndOnlyALossOfAllNeedsJoin()
    {
        using var cluster = Harness.Cluster.Start(3);
        var node = cluster.Nodes[1];
        var id = FillAndKill(cluster, node);
        var others = string.Join(", ", cluster.Nodes.Where(other => other != node).Select(static other => other.Advertised).Order(StringComparer.Ordinal));
        string[][] losses = [["identity"], ["position", "seats", "held", "users"], ["position", "lmdb"], ["position", "wal"], ["identity", "lmdb"]];
        foreach (var lost in losses)
        {
            using var copy = new TempDirectory("copy");
            _ = Tool.RunOk("cp", ["-a", node.Data + "/.", copy.Path]);
            Spoil(copy.Path, lost);
            var result = Tool.Run(Repository.NodeBinary, ["set-aside", "--data", copy.Path]);
            Assert.True(result.Text.Contains($"cluster of {others} as", StringComparison.Ordinal), $"{string.Join(' ', lost)}: {result.Text}{result.Errors}");
        }

        Spoil(node.Data, Directory.GetFileSystemEntries(node.Data));
        var files = Contents(node.Data);
        var refused = SetAside(node);
        Assert.Equal(ExitCodes.BadData, refused.ExitCode);
        Assert.Contains("add --join", refused.Errors, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Success, SetAside(node, "--join", cluster.Nodes[2].Advertised).ExitCode);
        Assert.Subset(Contents(node.Data), files);

        // A list that begins with the node itself would let it begin a cluster.
        node.Start($"{node.Advertised},{cluster.Nodes[0].Advertised}");
        RequireReplaced(cluster, node, id);
    }

    [Fact]
    public void AStartFinishesAnInterruptedMoveAndALinkedFolderKeepsItsDisk()
    {
        using var disk = new TempDirectory("disk");
        using var cluster = Harness.Cluster.Start(3);
        var node = cluster.Nodes[0];
        var id = FillAndKill(cluster, node);
        Directory.Move(Path.Combine(node.Data, "wal"), disk.Sub("wal"));
        _ = Directory.CreateSymbolicLink(Path.Combine(node.Data, "wal"), disk.Sub("wal"));
        var report = SetAside(node).Text;

        // The files as a crash leaves them before the last rename.
        var aside = Assert.Single(Directory.GetDirectories(node.Data, "aside-*"));
        File.Move(Path.Combine(aside, "identity"), Path.Combine(node.Data, "identity"));
        File.WriteAllText(Path.Combine(node.Data, "unfinished-" + Path.GetFileName(aside)), "");
        Assert.Equal(ExitCodes.BadData, Tool.Run(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", node.Data]).ExitCode);

        node.Start();
        RequireReplaced(cluster, node, id);
        Assert.True(File.Exists(Path.Combine(aside, "identity")));
        Assert.NotEmpty(Directory.GetFiles(disk.Sub("wal")));
        Assert.Equal("1", ReadFromAside(report));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AtANewAddressTheNodeReplacesItsFormerMemberUnlessThatOneRuns(bool doesOriginalRun)
    {
        using var cluster = Harness.Cluster.Start(3);
        var original = cluster.Nodes[1];
        var id = FillAndKill(cluster, original);
        var moved = cluster.Add();
        _ = Tool.RunOk("cp", ["-a", original.Data + "/.", moved.Data]);
        if (doesOriginalRun)
        {
            original.Start();
            cluster.WaitUntil(() => original.TryInfo() is { Leader.Length: > 0 }, "the original finds no leader");
        }
        else
        {
            cluster.Drop(original);
        }

        // The second run finds no identity any more.
        Assert.Equal(ExitCodes.Success, SetAside(moved).ExitCode);
        Assert.Equal(ExitCodes.Success, SetAside(moved).ExitCode);
        moved.Start();
        RequireReplaced(cluster, moved, id);
    }

    [Theory]
    [InlineData("wal")]
    [InlineData("lmdb")]
    public void ARejoinKeepsTheFilesThatWereSetAsideWithinAMountPoint(string folder)
    {
        using var cluster = Harness.Cluster.Start(3);
        var node = cluster.Nodes[1];
        var id = FillAndKill(cluster, node);
        var path = Path.Combine(node.Data, folder);
        Directory.Move(path, path + ".old");
        Tmpfs.Mount(Directory.CreateDirectory(path).FullName, "256m");
        try
        {
            _ = Tool.RunOk("cp", ["-a", path + ".old/.", path]);
            var report = SetAside(node).Text;
            node.Start();
            RequireReplaced(cluster, node, id);

            id = node.TryInfo()!.NodeId;
            cluster.Remove(node);
            cluster.WaitUntil(() => node.TryInfo()?.Fields["raft_removed"] == "1", "the node does not learn of its removal");
            Assert.Equal(ExitCodes.Success, node.Terminate());
            node.Arguments = [.. node.Arguments, "--rejoin"];
            node.Start(cluster.Nodes[0].Advertised);
            cluster.WaitUntil(() => node.TryInfo() is { } info && info.NodeId != id, "the node keeps its state");
            RequireReplaced(cluster, node, id);
            Assert.Equal("1", ReadFromAside(report));
        }
        finally
        {
            _ = Tool.RunOk("umount", ["--lazy", path]);
        }
    }

    [Fact]
    public void ASingleNodeAndAnEmptyDirectoryAreRefused()
    {
        using var cluster = Harness.Cluster.Plan(2);
        var node = cluster.Nodes[0];
        Assert.Equal(ExitCodes.NoInput, SetAside(node).ExitCode);
        node.Start();
        Assert.Equal("+OK", Harness.Cluster.Ask(node, "SET", "paid", "1").ToString());
        node.Kill9();
        var refused = SetAside(node, "--join", cluster.Nodes[1].Advertised);
        Assert.Equal(ExitCodes.BadData, refused.ExitCode);
        Assert.Contains("nobody to join", refused.Errors, StringComparison.Ordinal);
        node.Start();
        Assert.Equal("1", Harness.Cluster.Ask(node, "GET", "paid").Text);
    }

    /// <returns>The node's id.</returns>
    internal static string FillAndKill(Harness.Cluster cluster, ClusterNode node)
    {
        using var client = new RetryingClient(() => cluster.Nodes);
        _ = client.Pipeline([["SET", "old", "1"]]);
        _ = cluster.WaitUntilLevel();

        // A clean stop flushes the store, so the store and the log each know the members.
        node.RestartWith();
        _ = client.Pipeline([["SET", "paid", "1"]]);
        _ = cluster.WaitUntilLevel();
        var id = node.TryInfo()!.NodeId;
        node.Kill9();
        return id;
    }

    internal static void RequireReplaced(Harness.Cluster cluster, ClusterNode node, string formerId)
    {
        var count = cluster.Nodes.Count;
        cluster.WaitUntil(() => node.TryInfo() is { } own && (own.Voters, own.Members) == (count, count) && !File.Exists(Path.Combine(node.Data, "rejoin")), "no vote");
        Assert.NotEqual(formerId, node.TryInfo()!.NodeId);
        Assert.Single(cluster.Nodes.Select(static one => one.TryInfo()?.ClusterId).OfType<string>().Distinct(StringComparer.Ordinal));
        cluster.WaitUntil(() => Harness.Cluster.Ask(node, "EXISTS", "paid").ToString() == ":1", "the new member lacks the data");
    }

    private static ToolResult SetAside(ClusterNode node, params string[] flags) => Tool.Run(Repository.NodeBinary, ["set-aside", "--data", node.Data, .. flags]);

    /// <summary>Runs the commands of the tool's report.</summary>
    private static string ReadFromAside(string report)
    {
        using var work = new TempDirectory("aside");
        foreach (var line in report.Split('\n').Where(static line => line.StartsWith("  kvnode ", StringComparison.Ordinal)))
        {
            _ = Tool.RunOk(Repository.NodeBinary, [.. line.Trim().Split(' ').Skip(1).Select(word => word is "BACKUP" or "NEW" ? work.Sub(word) : word)]);
        }

        using var node = NodeProcess.Start(work.Sub("NEW"));
        using var client = node.Connect();
        return client.Call("GET", "paid").Text;
    }

    private static void Spoil(string data, string[] names)
    {
        foreach (var path in names.Select(name => Path.Combine(data, name)))
        {
            var files = Directory.Exists(path) ? Directory.GetFiles(path) : Directory.GetFiles(data, Path.GetFileName(path) + "*");
            Array.ForEach(files, static file => File.WriteAllText(file, new string('x', 10_000) + file));
        }
    }

    private static HashSet<string> Contents(string data) =>
        [.. Directory.GetFiles(data, "*", SearchOption.AllDirectories).Where(static file => Path.GetFileName(file) is not ("LOCK" or "lock.mdb")).Select(File.ReadAllText)];
}
