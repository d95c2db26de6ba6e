using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A start finds damage in the part of the log that the store lacks, or in a small file. A member goes on, or its message names one command that works.</summary>
public sealed class DamagedTailTests
{
    private const string Cut = "has set the damaged files aside in";

    [Fact]
    public void AMemberCutsItsLogAndHelpsNoElectionThatLosesAWrite()
    {
        using var cluster = Harness.Cluster.Start(3);
        var (a, b, c) = (cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]);
        var id = Flush(cluster, a);
        c.Kill9();
        var value = Write(cluster, "paid");
        a.Kill9();
        b.Kill9();
        var damaged = FlipInLog(a, value);

        c.Start();
        a.Start();
        _ = a.Process.LogWith(Cut);
        Assert.Contains(Directory.GetFiles(Assert.Single(Directory.GetDirectories(a.Data, "aside-*")), "*.wal", SearchOption.AllDirectories),
            file => File.ReadAllBytes(file).SequenceEqual(damaged));
        Assert.True(Harness.Cluster.Ask(c, "GET", "paid").IsError);

        // The log is sound now, so only the note keeps the node from voting.
        a.Kill9();
        a.Start();
        Assert.True(Harness.Cluster.Ask(c, "GET", "paid").IsError);
        b.Start();
        RequireCaughtUp(cluster, a, id, value);
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void AMemberGoesOnAfterDamageInTheReplayABrokenHeaderAndABrokenStore()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = ["--wal-segment-size", "1mb"] });
        var node = cluster.Nodes[1];
        var id = Flush(cluster, node);

        // The start leaves committed segments in the middle to its replay.
        var values = Enumerable.Range(0, 12).Select(_ => Write(cluster, "paid", padding: 400_000)).ToArray();
        _ = cluster.WaitUntilLevel();
        node.Kill9();
        _ = FlipInLog(node, values[5]);
        Restart(values[^1]);

        Assert.Equal(ExitCodes.Success, node.Terminate());
        Array.ForEach(FileLoss.UsedSegments(Path.Combine(node.Data, "wal")), static segment => Flip(segment, 20));
        Restart(values[^1]);

        var value = Write(cluster, "paid");
        _ = cluster.WaitUntilLevel();
        node.Kill9();
        _ = FlipInLog(node, value);
        File.WriteAllBytes(StoreFaults.FileOf(node), new byte[8192]);
        Restart(value);
        _ = node.Process.LogWith("The store is repaired");
        cluster.RequireEqualAndSound();

        void Restart(string last)
        {
            node.Spawn();
            cluster.WaitUntil(() => node.Process.ErrorText.Contains(Cut, StringComparison.Ordinal), "the node cuts nothing");
            RequireCaughtUp(cluster, node, id, last);
        }
    }

    [Fact]
    public void WithoutRoomAMemberWaits()
    {
        using var cluster = Harness.Cluster.Start(2, new ClusterOptions { DiskSize = "64m" });
        var node = cluster.Nodes[1];
        _ = Flush(cluster, node);
        var value = Write(cluster, "paid");
        node.Kill9();
        _ = FlipInLog(node, value);
        var ballast = Path.Combine(node.Data, "ballast");
        _ = Tool.Run("dd", ["if=/dev/zero", $"of={ballast}", "bs=4096"]);
        node.Spawn();
        _ = node.Process.LogWith("waits until the disk has room");
        File.Delete(ballast);
        _ = node.Process.LogWith(Cut);
        RequireCaughtUp(cluster, node, id: null, value);
    }

    [Fact]
    public void ASingleNodeChangesNothingAndSaysWhatRecoverLoses()
    {
        using var cluster = Harness.Cluster.Start(1);
        var node = cluster.Nodes[0];
        var kept = Write(cluster, "paid");
        var lost = Write(cluster, "paid");
        var index = node.TryInfo()!.LastLog;
        _ = Write(cluster, "paid");
        node.Kill9();
        var damaged = FlipInLog(node, lost);
        var message = StartAdvice.OfRefusedStart(node, ExitCodes.BadData);
        Assert.Matches($@"entries {index} to {index + 1} \(2 in all\), after 20.*, up to 20", message);
        Assert.Equal(damaged, File.ReadAllBytes(FileLoss.UsedSegments(Path.Combine(node.Data, "wal"))[^1]));
        Assert.Empty(Directory.GetDirectories(node.Data, "aside-*"));

        Assert.Contains($"entries {index} to {index + 1}", StartAdvice.Follow(message), StringComparison.Ordinal);
        node.Start();
        RequireCaughtUp(cluster, node, id: null, kept);
    }

    [Fact]
    public void EachOtherExitOfAMemberNamesOneCommandThatWorks()
    {
        using var cluster = Harness.Cluster.Start(3);
        var node = cluster.Nodes[0];
        _ = Write(cluster, "paid");
        var rot = new string('x', 100);

        // The start ignores or rewrites these.
        string[] harmless = ["position", "users", "held", "log-dir", "home", "origin", "archive-target", "config-applied", "unused-revision", "empty-revision", "replicas.tail"];
        Follow(ExitCodes.BadData, "delete '", () => Array.ForEach([.. harmless, "repair"], name => File.WriteAllText(PathOf(name), rot)));
        Follow(ExitCodes.BadData, "set-aside", () => File.WriteAllText(PathOf("rejoin"), rot));
        Follow(ExitCodes.BadData, "set-aside", () => File.WriteAllText(PathOf("refused"), rot));
        Follow(ExitCodes.NoInput, "set-aside", () => Directory.Delete(PathOf("wal"), recursive: true));
        Follow(ExitCodes.BadData, "set-aside", () =>
        {
            File.WriteAllText(PathOf("position"), rot);
            File.WriteAllText(PathOf("repair"), "Due Difference first 1\nthe finding\n");
        });

        // Without a store, the members are only in the log, after the damage.
        Follow(ExitCodes.BadData, "set-aside", () =>
        {
            File.Delete(PathOf("position"));
            Directory.Delete(PathOf("lmdb"), recursive: true);
            Flip(FileLoss.UsedSegments(PathOf("wal"))[0], 20);
        });

        string PathOf(string name) => Path.Combine(node.Data, name);

        void Follow(int exitCode, string advice, Action damage)
        {
            Assert.Equal(ExitCodes.Success, node.Terminate());
            damage();
            var message = StartAdvice.OfRefusedStart(node, exitCode);
            Assert.Contains(advice, message, StringComparison.Ordinal);
            _ = StartAdvice.Follow(message);
            node.Start();
            SetAsideTests.RequireReplaced(cluster, node, formerId: "");
        }
    }

    /// <summary>A clean stop puts the members into the store.</summary>
    /// <returns>The node's id.</returns>
    private static string Flush(Harness.Cluster cluster, ClusterNode node)
    {
        _ = cluster.WaitUntilLevel();
        node.RestartWith();
        _ = Write(cluster, "first");
        _ = cluster.WaitUntilLevel();
        return node.TryInfo()!.NodeId;
    }

    /// <returns>The beginning of the value, which no other one has.</returns>
    private static string Write(Harness.Cluster cluster, string key, int padding = 0)
    {
        var value = Guid.NewGuid().ToString();
        using var client = new RetryingClient(() => cluster.Nodes);
        _ = client.Pipeline([["SET", key, value + new string('x', padding)]]);
        return value;
    }

    /// <returns>The damaged segment.</returns>
    private static byte[] FlipInLog(ClusterNode node, string value)
    {
        var needle = Encoding.ASCII.GetBytes(value);
        var segment = FileLoss.UsedSegments(Path.Combine(node.Data, "wal")).First(file => File.ReadAllBytes(file).AsSpan().IndexOf(needle) >= 0);
        return Flip(segment, File.ReadAllBytes(segment).AsSpan().IndexOf(needle));
    }

    private static byte[] Flip(string file, int offset)
    {
        var bytes = File.ReadAllBytes(file);
        bytes[offset] ^= 1;
        File.WriteAllBytes(file, bytes);
        return bytes;
    }

    private static void RequireCaughtUp(Harness.Cluster cluster, ClusterNode node, string? id, string value)
    {
        using var client = new RetryingClient(() => [node]);
        cluster.WaitUntil(() => node.TryInfo() is { Leader.Length: > 0 }, "the node finds no leader");
        Assert.Equal(value, client.Pipeline([["GETRANGE", "paid", 0, value.Length - 1]])[0].Text);
        Assert.Equal(id ?? node.TryInfo()!.NodeId, node.TryInfo()!.NodeId);
    }
}
