using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>Somebody deletes, moves or replaces files of a single node.</summary>
public sealed class LostFileTests : IDisposable
{
    private static readonly string[] Small = ["--wal-segment-size", "1mb", "--write-buffer", "1mb"];

    private readonly TempDirectory _directory = new("lost");

    public static TheoryData<string, bool> Losses
    {
        get
        {
            TheoryData<string, bool> losses = new() { { "delete the directory", true }, { "delete the log directory", true }, { "delete the active segment", true } };
            foreach (var kind in FileLoss.Kinds)
            {
                losses.Add(kind, false);
            }

            return losses;
        }
    }

    private string Data => _directory.Sub("data");

    private string Wal => Path.Combine(Data, "wal");

    private string Logs => _directory.Sub("logs");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(Losses))]
    public void TheRescueBackupHasEveryAcknowledgedWriteAndNoNodeStartsInSilence(string kind, bool hasLogDirectory) => Seeds.Run(kind, random =>
    {
        using var node = NodeProcess.Start(Data, hasLogDirectory ? [.. Small, "--log-dir", Logs] : Small);
        var load = StartLoad(node, random, valueBytesMax: 100);
        FileLoss.Cause(kind, node, hasLogDirectory ? Logs : null);
        var backup = AwaitRescue(node);
        load.Join();

        var refusal = Assert.Throws<NodeStartException>(node.Restart);
        Assert.Equal(ExitCodes.NoInput, refusal.ExitCode);
        Assert.Contains(backup, refusal.Message, StringComparison.Ordinal);
        Assert.Contains(backup, Recover().Errors, StringComparison.Ordinal);
        using var restored = Restore(backup, _directory.Sub("new"));
        _ = load.Verify(restored.Port);
    });

    /// <summary>The log needs a new segment before the node's next look, so the loss first shows as an error, or not at all.</summary>
    [Theory]
    [InlineData("delete the directory")]
    [InlineData("replace wal")]
    public void ALossRightBeforeARollIsRescuedToo(string kind)
    {
        using var node = NodeProcess.Start(Data, Small);
        using var client = node.Connect();
        var acknowledged = 0;
        Waiting.Until(() => Directory.GetFiles(Wal, "*.wal").Length > 1, "the next segment is not made");
        FileLoss.Cause(kind, node);
        _ = Assert.ThrowsAny<IOException>(() =>
        {
            while (acknowledged < 1000 && client.Text("SET", $"key{acknowledged}", new string('x', 400_000)) == "+OK")
            {
                acknowledged++;
            }
        });

        using var restored = Restore(AwaitRescue(node), _directory.Sub("new"));
        Assert.InRange(Ask(restored, "DBSIZE").Integer, acknowledged, acknowledged + 1);
    }

    [Fact]
    public void AnIdleNodeNoticesAnOldSegment()
    {
        using var node = NodeProcess.Start(Data, "--wal-segment-size", "1mb");
        Assert.All(Enumerable.Range(0, 4), i => Assert.False(Ask(node, "SET", $"key{i}", new string('x', 400_000)).IsError));
        FileLoss.Cause("delete the oldest segment", node);
        _ = AwaitRescue(node);
    }

    [Fact]
    public void AStopRightAfterTheLossIsNotCleanAndTheBackupRestoresInPlace()
    {
        using var node = StartWithKey();
        FileLoss.WhileFrozen(node, () =>
        {
            Directory.Delete(Data, recursive: true);
            node.Process.Signal(Posix.SignalTerminate);
        });

        using var restored = Restore(AwaitRescue(node), Data);
        Assert.Equal("value", Ask(restored, "GET", "key").Text);
    }

    [Fact]
    public void ALossDuringTheLastFlushIsRescued()
    {
        var faults = new FaultControl(_directory, Path.Combine(Data, "lmdb"));
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = Data, Environment = faults.Environment });
        Assert.False(Ask(node, "SET", "key", "value").IsError);
        faults.Set("fsync=delay:3000");
        node.Process.Signal(Posix.SignalTerminate);
        Waiting.Until(() => Record.Exception(() => node.Connect().Dispose()) is SocketException, "the node does not stop");
        FileLoss.Cause("delete the store", node);

        using var restored = Restore(AwaitRescue(node), _directory.Sub("new"));
        Assert.Equal("value", Ask(restored, "GET", "key").Text);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ANodeThatCannotWriteItsBackupKeepsTheDataUntilItIsStopped(bool isHelped)
    {
        using var node = StartWithKey();
        var obstacle = Path.Combine(Data, "rescue");
        File.WriteAllText(obstacle, "");
        FileLoss.Cause("delete the store", node);
        _ = node.LogWith("tries again until it is stopped");
        if (!isHelped)
        {
            Assert.Equal(ExitCodes.NoInput, node.Terminate());
            Assert.Contains("No backup was written", Assert.Throws<NodeStartException>(node.Restart).Message, StringComparison.Ordinal);
            return;
        }

        File.Delete(obstacle);
        using var restored = Restore(AwaitRescue(node), _directory.Sub("new"));
        Assert.Equal("value", Ask(restored, "GET", "key").Text);
    }

    [Fact]
    public void AMovedDirectoryHasEveryAcknowledgedWriteItself() => Seeds.Run(nameof(AMovedDirectoryHasEveryAcknowledgedWriteItself), random =>
    {
        using var node = NodeProcess.Start(Data, Small);
        var load = StartLoad(node, random, valueBytesMax: 5000);
        FileLoss.Cause("move the directory", node);
        _ = AwaitRescue(node);
        load.Join();
        using var moved = NodeProcess.Start(Data + ".old", Small);
        _ = load.Verify(moved.Port);
    });

    [Fact]
    public void HarmlessActsStopNothing() => Seeds.Run(nameof(HarmlessActsStopNothing), random =>
    {
        using var node = NodeProcess.Start(Data, [.. Small, "--log-keep", "4mb"]);
        var load = StartLoad(node, random, valueBytesMax: 5000);
        Assert.False(Ask(node, "RAFTSNAPSHOT").IsError);
        Assert.False(Ask(node, "RAFT", "COMPACT").IsError);
        Waiting.Until(() => Ask(node, "INFO", "persistence").Text.Contains("store_compact_last_status:ok", StringComparison.Ordinal), "the compaction does not end");
        Waiting.Until(() => Directory.GetFiles(Wal, "*.spare").Length > 0, "the log keeps no spare");
        load.Stop();
        FileLoss.WhileFrozen(node, () =>
        {
            // The paths lead to the same files after a copy by hard links has taken the directory's place.
            _ = Tool.RunOk("cp", ["-al", Data, Data + ".links"]);
            Directory.Delete(Data, recursive: true);
            Directory.Move(Data + ".links", Data);
            Array.ForEach(Directory.GetDirectories(Path.Combine(Data, "snapshots")), static backup => Directory.Delete(backup, recursive: true));
            Array.ForEach([.. Directory.GetFiles(Wal).Except(FileLoss.UsedSegments(Wal))], File.Delete);
            Array.ForEach(["LOCK", "dump.kvnode", "identity.draft", "lmdb/lock.mdb"], name => File.Delete(Path.Combine(Data, name)));
        });

        _ = node.LogWith("has locked it again");
        Assert.Equal(ExitCodes.InUse, Assert.Throws<NodeStartException>(node.Restart).ExitCode);
        load.Start(node.Port);
        Waiting.ForAnswers(load, 4000, node);
        load.Stop();
        Assert.Equal(ExitCodes.Success, node.Terminate());
        using var again = node.Restart();
        _ = load.Verify(again.Port);
    });

    [Theory]
    [InlineData("wal")]
    [InlineData("identity")]
    [InlineData("wal identity")]
    public void RecoverBringsBackAStoppedNodeWithout(string names)
    {
        using var node = StartWithKey();
        Assert.Equal(ExitCodes.Success, node.Terminate());
        _ = Tool.RunOk("rm", ["-r", .. names.Split(' ').Select(name => Path.Combine(Data, name))]);
        Assert.Contains("kvnode recover --force-new-cluster", Assert.Throws<NodeStartException>(node.Restart).Message, StringComparison.Ordinal);

        var recovered = Recover();
        Assert.True(recovered.ExitCode == ExitCodes.Success, recovered.Errors);
        Assert.Equal(names != "identity", recovered.Text.Contains("WARNING: all writes after entry ", StringComparison.Ordinal));
        _ = Tool.RunOk(Repository.NodeBinary, ["check", Data]);
        using var again = node.Restart();
        Assert.Equal(6, Ask(again, "APPEND", "key", "s").Integer);
        again.Kill9();
        using var last = node.Restart();
        Assert.Equal("values", Ask(last, "GET", "key").Text);
    }

    [Fact]
    public void RecoverGivesUpNoLogThatIsElsewhereAndSetsADamagedOneAside()
    {
        using var node = StartWithKey("--log-dir", Logs);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        var refused = Recover();
        Assert.Equal(ExitCodes.NoInput, refused.ExitCode);
        Assert.Contains($"--log-dir '{Logs}'", refused.Errors, StringComparison.Ordinal);

        var wal = Path.Combine(Logs, "wal");
        File.WriteAllText(FileLoss.UsedSegments(wal)[0], "");
        Assert.Contains($"The damaged files are in '{Logs}/aside-", Recover("--log-dir", Logs).Text, StringComparison.Ordinal);
        using var again = node.Restart();
        Assert.Equal("value", Ask(again, "GET", "key").Text);
    }

    [Fact]
    public void AStoppedNodeWithoutItsStoreReplaysAWholeLogAndRefusesAShortenedOne()
    {
        using var node = StartWithKey(Small);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Directory.Delete(Path.Combine(Data, "lmdb"), recursive: true);
        using var again = node.Restart();
        Assert.Equal("value", Ask(again, "GET", "key").Text);

        Assert.All(Enumerable.Range(0, 8), i => Assert.False(Ask(again, "SET", $"key{i}", new string('x', 400_000)).IsError));
        Assert.False(Ask(again, "RAFTSHRINKLOG").IsError);
        Waiting.Until(() => !File.Exists(Path.Combine(Wal, "0000000000000001.wal")), "the log keeps its first segment");
        Assert.Equal(ExitCodes.Success, again.Terminate());
        Directory.Delete(Path.Combine(Data, "lmdb"), recursive: true);
        Assert.Equal(ExitCodes.BadData, Assert.Throws<NodeStartException>(node.Restart).ExitCode);
        Assert.Equal(ExitCodes.BadData, Recover().ExitCode);
    }

    private static WriteLoad StartLoad(NodeProcess node, Random random, int valueBytesMax)
    {
        var load = new WriteLoad(writers: 3, random) { ValueBytesMax = valueBytesMax };
        load.Start(node.Port);
        Waiting.ForAnswers(load, 1000, node);
        return load;
    }

    /// <returns>The backup that the node's last line names.</returns>
    private static string AwaitRescue(NodeProcess node)
    {
        Assert.True(node.WaitForExit() == ExitCodes.NoInput, node.ErrorText);
        Assert.DoesNotContain("Stopped cleanly", node.ErrorText, StringComparison.Ordinal);
        var backup = Assert.Single(Directory.GetDirectories(Path.Combine(node.Options.DataDirectory, "rescue")));
        Assert.Contains($"kvnode restore '{backup}'", node.ErrorText, StringComparison.Ordinal);
        return backup;
    }

    private static NodeProcess Restore(string backup, string data)
    {
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", backup, "--data", data]);
        return NodeProcess.Start(data);
    }

    private static RespValue Ask(NodeProcess node, params ReadOnlySpan<RespArgument> words)
    {
        using var client = node.Connect();
        return client.Call(words);
    }

    private NodeProcess StartWithKey(params string[] flags)
    {
        var node = NodeProcess.Start(Data, flags);
        Assert.False(Ask(node, "SET", "key", "value").IsError);
        return node;
    }

    private ToolResult Recover(params string[] flags) => Tool.Run(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", Data, .. flags]);
}
