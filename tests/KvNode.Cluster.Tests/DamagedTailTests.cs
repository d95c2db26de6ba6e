using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.LogDamage;

namespace KvNode.Cluster.Tests;

/// <summary>A start finds damage in the part of the log that the store lacks, or in a small file. A member goes on, or its message names one command that works.</summary>
public sealed class DamagedTailTests
{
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
        var damaged = File.ReadAllBytes(FlipIn(a, value));

        c.Start();
        a.Start();
        _ = a.Process.LogWith(Cut);
        Assert.Contains(Directory.GetFiles(Assert.Single(Directory.GetDirectories(a.Data, "aside-*")), "*.wal", SearchOption.AllDirectories),
            file => File.ReadAllBytes(file).SequenceEqual(damaged));
        RequireToolsKnow(Directory.GetDirectories(a.Data, "aside-*")[0]);
        Assert.True(Harness.Cluster.Ask(c, "GET", "paid").IsError);
        cluster.WaitUntil(() => EventsAt(a, "cut").Length > 0, "no event shows the cut");
        Assert.EndsWith(",done=0", Assert.Single(EventsAt(a, "cut")), StringComparison.Ordinal);

        // The log is sound now, so only the note keeps the node from voting.
        a.Kill9();
        a.Start();
        Assert.True(Harness.Cluster.Ask(c, "GET", "paid").IsError);
        b.Start();
        RequireCaughtUp(cluster, a, id, value);
        _ = a.Process.LogWith("has caught up at entry");
        cluster.WaitUntil(() => EventsAt(b, "cut") is [var cut] && cut.EndsWith(",done=1", StringComparison.Ordinal), "no event shows that the cut has healed");
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void AMetricHasTheTimeOfTheLastCut()
    {
        using var cluster = Harness.Cluster.Start(3);
        var node = cluster.Nodes[1];
        var id = Flush(cluster, node);
        var value = Write(cluster, "paid");
        _ = Write(cluster, "later");
        _ = cluster.WaitUntilLevel();
        node.Kill9();
        _ = FlipIn(node, value);
        var (port, before) = (Ports.Free(), DateTimeOffset.UtcNow.ToUnixTimeSeconds());
        node.Arguments = [.. node.Arguments, "--http", $"127.0.0.1:{port}"];
        node.Start();
        _ = node.Process.LogWith(Cut);
        RequireCaughtUp(cluster, node, id, value);

        var metrics = Containers.Probe.Get(new Uri($"http://127.0.0.1:{port}/metrics"), TimeSpan.FromMinutes(1)).Text;
        var seconds = long.Parse(metrics.Split("\nkvnode_log_last_cut_timestamp_seconds ")[1].Split('\n')[0]);
        Assert.InRange(seconds, before, DateTimeOffset.UtcNow.ToUnixTimeSeconds());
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
        _ = FlipIn(node, values[5]);
        Restart(values[^1]);

        Assert.Equal(ExitCodes.Success, node.Terminate());
        Array.ForEach(Segments(node), static segment => Flip(segment, 20));
        Restart(values[^1]);

        var value = Write(cluster, "paid");
        _ = cluster.WaitUntilLevel();
        node.Kill9();
        _ = FlipIn(node, value);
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
        _ = FlipIn(node, value);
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
        var damaged = File.ReadAllBytes(FlipIn(node, lost));
        var message = StartAdvice.OfRefusedStart(node, ExitCodes.BadData);
        Assert.Matches($@"entries {index} to {index + 1} \(2 in all\), after 20.*, up to 20", message);
        Assert.Equal(damaged, File.ReadAllBytes(Segments(node)[^1]));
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

    private static string[] EventsAt(ClusterNode node, string kind) =>
        Array.FindAll(Harness.Cluster.Ask(node, "INFO", "events").Text.Split("\r\n"), line => line.Contains($"kind={kind},", StringComparison.Ordinal));

    private static void RequireToolsKnow(string aside)
    {
        var listed = Tool.Run(Repository.NodeBinary, ["log", aside]);
        foreach (var path in (string[])[aside, Path.Combine(aside, "wal"), Path.Combine(aside, "wal/")])
        {
            var log = Tool.Run(Repository.NodeBinary, ["log", path]);
            Assert.Equal((listed.ExitCode, listed.Text), (log.ExitCode, log.Text));
            Assert.Contains("commands listed", log.Errors, StringComparison.Ordinal);
            var check = Tool.Run(Repository.NodeBinary, ["check", path]);
            Assert.Equal(ExitCodes.NoInput, check.ExitCode);
            Assert.EndsWith($"is a set-aside folder, which no node uses any more. kvnode log {path.TrimEnd('/')} lists the writes in its log", check.Errors.TrimEnd(), StringComparison.Ordinal);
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

    private static void RequireCaughtUp(Harness.Cluster cluster, ClusterNode node, string? id, string value)
    {
        using var client = new RetryingClient(() => [node]);
        cluster.WaitUntil(() => node.TryInfo() is { Leader.Length: > 0 }, "the node finds no leader");
        Assert.Equal(value, client.Pipeline([["GETRANGE", "paid", 0, value.Length - 1]])[0].Text);
        Assert.Equal(id ?? node.TryInfo()!.NodeId, node.TryInfo()!.NodeId);
    }
}
