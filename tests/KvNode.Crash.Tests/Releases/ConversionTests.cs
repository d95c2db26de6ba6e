using KvNode.Server.Tools;
using KvNode.Server.Upgrade;
using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;

namespace KvNode.Crash.Tests;

/// <summary>The conversion of release 0.1.0's files when the power, the disk or the files fail.</summary>
public sealed class ConversionTests : IDisposable
{
    private const long SegmentBytes = 1 << 20;

    private readonly RecordedRelease _release = new(First);

    public void Dispose() => _release.Dispose();

    [Fact]
    public void CrashAtEachStepLeavesFilesThatOpenWhole() => Seeds.Run(nameof(CrashAtEachStepLeavesFilesThatOpenWhole), random =>
    {
        var journal = ConvertUnderJournal(out var begin);
        var image = new CrashImage(journal);
        var end = journal.Records.Index().First(static pair => pair.Item is { Kind: JournalKind.RemoveDirectory, Path: var path }
            && path.EndsWith("upgrade.moving", StringComparison.Ordinal)).Index + 1;
        var (place, data, log) = (_release["image"], _release["image/data"], _release["image/log"]);
        var outcomes = new HashSet<string>(StringComparer.Ordinal);
        var cuts = Enumerable.Range(begin, end - begin + 1).Where(cut => journal.Records[cut - 1].Kind
            is JournalKind.Rename or JournalKind.Unlink or JournalKind.MakeDirectory or JournalKind.RemoveDirectory).ToArray();
        foreach (var cut in cuts)
        {
            // The first mode is a kill, the others are power failures.
            foreach (var mode in (LossMode[])[LossMode.NothingLost, cut == cuts[^1] || random.Next(2) == 0 ? LossMode.AllLost : LossMode.Sectors])
            {
                if (Directory.Exists(place))
                {
                    Directory.Delete(place, recursive: true);
                }

                image.Build(place, cut, mode, random);
                _ = Check(data, log, $"cut {cut}, {mode}");
                var conversion = new Conversion(data, log);
                _ = conversion.IsNeeded ? conversion.Run(SegmentBytes) > 0 : conversion.TryFinish();
                _ = outcomes.Add(Check(data, log, $"cut {cut}, {mode}, converted"));
            }
        }

        // Each image ends with the same keys, entries, term and vote, and a node finds all in the last one.
        Assert.InRange(cuts.Length, 15, 100);
        _ = Assert.Single(outcomes);
        using var node = NodeProcess.Start(data, "--log-dir", log);
        _release.AssertHasAll(node);
    });

    [Fact]
    public void DiskWithoutRoomIsRefusedAndNothingChanges()
    {
        var disk = Directory.CreateDirectory(_release["disk"]).FullName;
        Tmpfs.Mount(disk, "3m");
        try
        {
            _ = Tool.RunOk("cp", ["-a", "--sparse=never", _release["killed"], disk]);
            var before = _release.Listing("disk/killed");
            AssertRefused("disk/killed", ExitCodes.InputOutput, "needs about 2 MiB of free space");
            Assert.Equal(before, _release.Listing("disk/killed"));

            Tmpfs.Resize(disk, "6m");
            using var node = _release.Start("disk/killed");
            _release.AssertHasAll(node);
        }
        finally
        {
            _ = Tool.Run("umount", ["-l", disk]);
        }
    }

    [Fact]
    public void DiskThatFillsUpMeanwhileLeavesTheEarlierFiles()
    {
        using var control = new TempDirectory("fault");
        var faults = new FaultControl(control, _release["killed/wal"]);
        faults.Set("write=ENOSPC allocate=ENOSPC");
        var before = _release.Listing("killed");
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(_release.Options("killed") with { Environment = faults.Environment }));
        Assert.Equal(ExitCodes.InputOutput, refusal.ExitCode);
        Assert.Contains("could not be converted, and is unchanged", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, _release.Listing("killed"));
    }

    [Theory]
    [InlineData("wal/0000000000000001.wal", "value-100", "the log is damaged")]
    [InlineData("lmdb/data.mdb", "user:100", "out of order")]
    public void DamagedFileIsRefusedAndNothingChanges(string file, string text, string message)
    {
        var bytes = File.ReadAllBytes(_release[$"killed/{file}"]);
        bytes[bytes.AsSpan().IndexOf(System.Text.Encoding.ASCII.GetBytes(text))] = (byte)'z';
        File.WriteAllBytes(_release[$"killed/{file}"], bytes);
        var before = _release.Listing("killed");
        Assert.EndsWith("\ndamaged\n", _release.Check("killed").Text, StringComparison.Ordinal);
        AssertRefused("killed", ExitCodes.BadData, message);
        Assert.Equal(before, _release.Listing("killed"));
    }

    [Fact]
    public void ForgottenLogDirectoryIsRefusedAndNothingChanges()
    {
        Directory.Move(_release["apart-log"], _release["elsewhere"]);
        var before = _release.Listing("apart");
        AssertRefused("apart", ExitCodes.NoInput, "correct --log-dir");
        Assert.Equal(before, _release.Listing("apart"));
    }

    [Fact]
    public void LogThatBeginsAtItsFirstEntryNeedsNoStore()
    {
        Directory.Delete(_release["killed/lmdb"], recursive: true);
        using var node = _release.Start("killed");
        _release.AssertHasAll(node);
    }

    private void AssertRefused(string name, int exitCode, string message)
    {
        var refusal = Assert.Throws<NodeStartException>(() => _release.Start(name));
        Assert.Contains(message, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(exitCode, refusal.ExitCode);
    }

    /// <returns>The lines about the store, the entries, and the term.</returns>
    private static string Check(string data, string log, string what)
    {
        using var output = new StringWriter();
        Assert.True(CheckTool.Run(data, log, output) == ExitCodes.Success, $"{what}: {output}");
        return string.Join('\n', output.ToString().Split('\n').Where(static line => line.Contains(" entr", StringComparison.Ordinal)
            || line.StartsWith("log: term", StringComparison.Ordinal)));
    }

    /// <param name="begin">The number of records that describe the earlier files.</param>
    private PowerLossJournal ConvertUnderJournal(out int begin)
    {
        var (root, path) = (Directory.CreateDirectory(_release["root"]).FullName, _release["journal"]);
        Directory.Move(_release["apart"], _release["root/data"]);
        Directory.Move(_release["apart-log"], _release["root/log"]);
        begin = PowerLossJournal.NoteExisting(path, root);
        using var node = NodeProcess.Start(_release.Options("root/data", "--log-dir", _release["root/log"]) with
        {
            Environment = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["LD_PRELOAD"] = Shim.PowerLoss,
                ["POWERLOSS_DIR"] = root,
                ["POWERLOSS_JOURNAL"] = path,
            },
        });
        node.FreezeAndKill9();
        return PowerLossJournal.Read(path);
    }
}
