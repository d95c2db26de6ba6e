using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary><c>kvnode restore</c> when its process is killed, the power fails or the disk is full.</summary>
public sealed class RestoreCrashTests : IDisposable
{
    private readonly RecordedRelease _release = new(RecordedRelease.Second);

    /// <summary>Makes an archive whose entries must be replayed: a key that is in its backup is deleted later.</summary>
    public RestoreCrashTests()
    {
        using (var before = _release.Start("stopped"))
        using (var writer = before.Connect())
        {
            Assert.Equal("+OK", writer.Text("SET", "deleted later", "1"));
        }

        using var node = _release.Start("stopped", "--backup-to", From);
        Waiting.Until(() => Directory.Exists(From) && Directory.GetFiles(From, "*.bin", SearchOption.AllDirectories).Length > 0, "there is no full backup");
        using var client = node.Connect();
        Assert.Equal(":1", client.Text("DEL", "deleted later"));
        Assert.Equal(ExitCodes.Success, node.Terminate());
    }

    private string From => _release["archive"];

    public void Dispose() => _release.Dispose();

    /// <summary>The journal begins with the remains of a killed restore, so the steps that delete them are cut too.</summary>
    [Fact]
    public void ACrashAtEachStepLeavesTheWholeStateOrNoneAndASecondRunWorks() => Seeds.Run(nameof(RestoreCrashTests), random =>
    {
        var first = RestoreUnderJournal("first", out _);
        var unmark = first.Records.Index().Last(static pair => pair.Item.Kind == JournalKind.Unlink && pair.Item.Path.Contains("restoring-", StringComparison.Ordinal)).Index;
        new CrashImage(first).Build(_release["second"], unmark, LossMode.NothingLost, random);
        AssertNodeRefuses("second");
        var whole = Check(_release["first/data"], _release["first/log"]);
        CutEverywhere(first, begin: 1, whole, random, mayBeEmpty: true);
        CutEverywhere(RestoreUnderJournal("second", out var begin), begin, whole, random, mayBeEmpty: false);

        using var node = NodeProcess.Start(_release["image/data"], "--log-dir", _release["image/log"]);
        _release.AssertHasAll(node);
    });

    [Fact]
    public void AFullDiskEndsTheRestoreAndNoNodeStartsOnIt()
    {
        using var control = new TempDirectory("fault");
        var faults = new FaultControl(control, _release["full/log/wal"]);
        faults.Set("write=ENOSPC allocate=ENOSPC");
        var failed = Restore("full", faults.Environment.Select(static pair => $"{pair.Key}={pair.Value}"));
        Assert.True(failed.ExitCode == ExitCodes.InputOutput, failed.Errors);
        Assert.Empty(Directory.GetFiles(_release["full/data/lmdb"]));
        AssertNodeRefuses("full");
        Assert.Equal(ExitCodes.Success, Restore("full", []).ExitCode);
    }

    /// <returns>The line about the store.</returns>
    private static string Check(string data, string log)
    {
        using var output = new StringWriter();
        Assert.True(CheckTool.Run(data, log, output) == ExitCodes.Success, output.ToString());
        return output.ToString().Split(", in ")[0];
    }

    private void CutEverywhere(PowerLossJournal journal, int begin, string whole, Random random, bool mayBeEmpty)
    {
        var (place, data, log) = (_release["image"], _release["image/data"], _release["image/log"]);
        var image = new CrashImage(journal);
        var cuts = Enumerable.Range(begin, journal.Records.Count - begin + 1).Where(cut => journal.Records[cut - 1].Kind
            is JournalKind.Create or JournalKind.Rename or JournalKind.Unlink or JournalKind.SyncEnd).ToArray();
        Assert.InRange(cuts.Length, 20, 200);

        // A short run takes the first and last steps, and a quarter of the others.
        foreach (var cut in cuts.Where((_, i) => Soak.IsOn || i < 4 || i >= cuts.Length - 3 || random.Next(4) == 0))
        {
            // The first mode is a kill, the others are power failures.
            LossMode[] modes = [LossMode.NothingLost, LossMode.AllLost, LossMode.Sectors];
            foreach (var mode in Soak.IsOn || cut >= cuts[^3] ? modes : [modes[random.Next(modes.Length)]])
            {
                if (Directory.Exists(place))
                {
                    Directory.Delete(place, recursive: true);
                }

                image.Build(place, cut, mode, random);
                var isMarked = Directory.Exists(data) && Directory.GetFiles(data, "restoring-*").Length > 0;
                var isEmpty = Directory.GetFiles(place, "*", SearchOption.AllDirectories).All(static file => Path.GetFileName(file) == "LOCK");
                Assert.False(isEmpty && !mayBeEmpty, $"cut {cut}, {mode}: a node would start without the data");
                if (isMarked || isEmpty)
                {
                    Assert.NotEqual(cuts[^1], cut);
                    Assert.Equal(ExitCodes.Success, new RestoreTool(new RestoreOptions(From, data, log, "127.0.0.1:1"), TextWriter.Null).Run());
                }

                Assert.Equal(whole, Check(data, log));
            }
        }
    }

    private void AssertNodeRefuses(string root)
    {
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(_release[$"{root}/data"], "--log-dir", _release[$"{root}/log"]));
        Assert.Contains("run kvnode restore again", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.BadData, refusal.ExitCode);
    }

    private ToolResult Restore(string root, IEnumerable<string> environment) =>
        Tool.Run("env", [.. environment, Repository.NodeBinary, "restore", From, "--data", _release[$"{root}/data"], "--log-dir", _release[$"{root}/log"]]);

    /// <param name="begin">The number of records that describe the files which were there.</param>
    private PowerLossJournal RestoreUnderJournal(string root, out int begin)
    {
        var path = _release[$"{root}.journal"];
        begin = PowerLossJournal.NoteExisting(path, Directory.CreateDirectory(_release[root]).FullName);
        var result = Restore(root, [$"LD_PRELOAD={Shim.PowerLoss}", $"POWERLOSS_DIR={_release[root]}", $"POWERLOSS_JOURNAL={path}"]);
        Assert.True(result.ExitCode == ExitCodes.Success, result.Errors);
        return PowerLossJournal.Read(path);
    }
}
