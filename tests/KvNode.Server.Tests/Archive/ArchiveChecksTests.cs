using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Archive.Writing;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests.Archive;

/// <summary>The nodes' own checks of the archive, step by step on models of the node and of the target.</summary>
public sealed class ArchiveChecksTests : IDisposable
{
    private const long Minute = 60_000;

    private readonly TempDirectory _directory = new("checks");
    private readonly ModelStore _store = new();
    private readonly ArchiveLosses _losses = new(NullLogger.Instance);

    // It begins as an LZ4 frame does, and is longer than a backup's seal.
    private readonly ModelSource _node = new() { Front = [0x04, 0x22, 0x4D, 0x18, .. new byte[70_000]] };

    private List<string> Backups => Names(FullBackup.Ending);

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(FullBackup.Ending, true, "was written with")]
    [InlineData(FullBackup.Ending, false, "has vanished")]
    [InlineData(Segment.Ending, true, "were written with")]
    [InlineData(Segment.Ending, false, "lacks the segment with entry 2")]
    public void ANewLeaderFindsACutOrMissingObjectByTheListingAlone(string ending, bool isCut, string message)
    {
        _ = Fill(Member());
        Harm(Names(ending)[0], bytes => isCut ? bytes[..^1] : null);
        var (next, verified) = (Member(), _node.Verified);
        _ = next.Uploader.Upload();
        next.Check();
        Assert.Contains(message, next.Checks.Auditor.Finding?.Text, StringComparison.Ordinal);
        Assert.Equal((verified, 1L), (_node.Verified, _losses.Count));
        RequireRepair(next);
    }

    [Theory]
    [InlineData(FullBackup.Ending)]
    [InlineData(Segment.Ending)]
    public void ALeaderFindsAChangedByteWhenItReadsAgain(string ending)
    {
        var leader = Fill(Member());
        var name = Names(ending)[0];
        Harm(name, static bytes => [.. bytes[..^1], (byte)~bytes[^1]]);
        leader.Work(afterMs: 10_000);
        Assert.Equal(0, _losses.Count);
        leader.Work(afterMs: Minute);
        Assert.Contains($"{name} is damaged", leader.Checks.Auditor.Finding?.Text, StringComparison.Ordinal);
        RequireRepair(leader);
    }

    /// <summary>Release 1.1.0 writes no inventory.</summary>
    [Fact]
    public void ObjectsOfUnknownSizeAreReadAtOnce()
    {
        _ = Fill(Member());
        Harm(Names("inventory")[0], static _ => null);
        Harm(Backups[0], static bytes => bytes[..^1]);
        var next = Member();
        next.Work();
        Assert.Contains("is damaged", _losses.Last, StringComparison.Ordinal);
        RequireRepair(next);
    }

    [Fact]
    public void OverlapsOutagesAndRetentionAreNoDamage()
    {
        var (old, leader) = (Fill(Member()), Member());
        for (var round = 0; round < 100; round++)
        {
            _node.Write(2);
            leader.Work(afterMs: round % 3 * 60 * Minute);
            if (round % 7 == 0)
            {
                old.Uploader.UploadLast();
            }

            _store.StepsLeft = round % 5 == 0 ? round / 5 : long.MaxValue;
            _ = Record.Exception(() => leader.Work(afterMs: Minute));
            _store.StepsLeft = long.MaxValue;
            Assert.Null(leader.Checks.Auditor.Finding);
        }

        Assert.Equal("", _losses.Last);
        Assert.Equal(2, Backups.Count);
    }

    [Fact]
    public void ATargetThatDamagesEachBackupGetsFewerAndFewer()
    {
        var leader = Fill(Member());
        for (var second = 0; second < 600; second += 5)
        {
            Backups.ForEach(name => Harm(name, static bytes => bytes[..1000]));
            _ = leader.Uploader.Upload();
            leader.Check();
            _node.TimeMs += 5000;
            if (leader.Keeper.Step())
            {
                leader.Checks.Ask();
            }
        }

        Assert.InRange(Backups.Count, 5, 8);
    }

    [Theory]
    [InlineData(FullBackup.Ending, "lifecycle rule")]
    [InlineData(Segment.Ending, "a gap from entry 2 on")]
    public void OlderObjectsThatExpireTooEarlyAreALoss(string ending, string message)
    {
        var leader = Fill(Member(everyMinutes: 120));
        leader.Work(afterMs: 120 * Minute);
        Harm(Names(ending)[0], static _ => null);
        leader.Work(afterMs: 60 * Minute);
        Assert.Contains(message, _losses.Last, StringComparison.Ordinal);
        leader.Work(afterMs: 60 * Minute);
        Assert.Equal(1, _losses.Count);
    }

    [Fact]
    public void AfterEachNewKeyTheNewestStateNeedsOnlyThatOne()
    {
        _ = Fill(Member());
        var keys = Keys(1);
        var leader = Fill(Member(keys));
        RequireRestorable(Keys(1));
        keys.Replace(Keys(2, 1));
        _ = Fill(leader);
        RequireRestorable(Keys(2));
        Assert.Equal((3, 1, 0L), (Backups.Count, Histories.In(_store).Count, _losses.Count));

        // Neither of these takes the archive for damaged or empty.
        var before = _store.Objects.ToList();
        Assert.All([null, Keys(1)], wrong => Assert.Throws<ArchiveKeyException>(() => Member(wrong).Work()));
        Assert.Equal(before, [.. _store.Objects]);
    }

    [Fact]
    public void AFollowerFindsOutWhetherItCouldGoOn()
    {
        _ = Fill(Member(Keys(1)));
        using var other = new ModelStore();
        Assert.Null(Follow(Member(Keys(1, 2))));
        Assert.Contains("the same --backup-to", Follow(Member(Keys(1), other)), StringComparison.Ordinal);
        Assert.Contains("there is no --backup-key-file", Follow(Member()), StringComparison.Ordinal);
        Assert.Contains("the same --backup-key-file", Follow(Member(Keys(2, 1))), StringComparison.Ordinal);

        // A copy of the archive stays behind.
        _node.Write(1);
        Assert.Contains("the same --backup-to", Follow(Member(Keys(1))), StringComparison.Ordinal);
    }

    [Fact]
    public void AFollowerTellsACopyFromTheArchiveWhileNobodyWrites()
    {
        var leader = Member();
        _ = Fill(leader);
        using var copy = new ModelStore();
        _store.Objects.ToList().ForEach(pair => copy.Objects[pair.Key] = pair.Value);
        var (sharing, apart) = (Member(), Member(null, copy));
        for (var upload = 0; upload < 3; upload++)
        {
            var told = Told(leader.Uploader.Run!.End.UntilMs);
            sharing.Checks.Step(_node.Term, run: null, told);
            apart.Checks.Step(_node.Term, run: null, told);
            Assert.Null(sharing.Checks.Target.Problem);
            leader.Work(afterMs: 5000);
        }

        Assert.Contains("the same --backup-to", apart.Checks.Target.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public void AnOlderEndOfADeposedLeaderIsNoProblem()
    {
        var (leader, follower) = (Member(), Member());
        _ = Fill(leader);
        var (name, earlier) = _store.Objects.Single(static pair => pair.Key.EndsWith("/end", StringComparison.Ordinal));
        leader.Work(afterMs: 5000);
        _store.Objects[name] = earlier;
        Look();
        _node.TimeMs += 5000;
        Look();
        leader.Work();
        Look();

        void Look()
        {
            follower.Checks.Step(_node.Term, run: null, Told(leader.Uploader.Run!.End.UntilMs));
            Assert.Null(follower.Checks.Target.Problem);
        }
    }

    [Fact]
    public void AFollowerTakesSegmentsWhoseEndIsNotNotedYet()
    {
        var leader = Member();
        _ = Fill(leader);
        var (name, earlier) = _store.Objects.Single(static pair => pair.Key.EndsWith("/end", StringComparison.Ordinal));
        _ = Fill(leader);
        _store.Objects[name] = earlier;
        Assert.Null(Follow(Member()));
    }

    [Fact]
    public void ATargetThatWasEmptiedWhileAllNodesWereDownIsALoss()
    {
        _ = Fill(Member());
        _store.Objects.Clear();
        _ = Fill(Member());
        Assert.Contains("Was it emptied", _losses.Last, StringComparison.Ordinal);
        Assert.Equal(1, _losses.Count);
    }

    [Fact]
    public void ADirectoryThatIsNoLongerMountedStaysAProblem()
    {
        // A link to another file system stands in for the mount.
        var (mount, disk) = (_directory.Sub("mount"), Directory.CreateDirectory($"/dev/shm/kvnode-{Guid.NewGuid():N}"));
        try
        {
            using var target = new DirectoryStore(Path.Join(mount, "archive"), keepsReserve: false);
            _ = Directory.CreateSymbolicLink(mount, disk.FullName);
            Assert.Null(Fill(Member(target: target)).Checks.Target.Problem);
            Directory.Delete(mount);
            Assert.All([1, 2], _ => Assert.Contains($"{mount} is not mounted", Fill(Member(target: target)).Checks.Target.Problem, StringComparison.Ordinal));
            Directory.Delete(mount, recursive: true);
            _ = Directory.CreateSymbolicLink(mount, disk.FullName);
            Assert.Null(Fill(Member(target: target)).Checks.Target.Problem);
        }
        finally
        {
            disk.Delete(recursive: true);
        }
    }

    [Theory]
    [InlineData("here:1", true, false, true)]
    [InlineData("there:1", true, false, true)]
    [InlineData("there:1", true, true, false)]
    [InlineData("here:1", false, false, false)]
    public void ANewClusterBesideAHistoryWithDataSaysSoForADay(string address, bool hasData, bool goesOn, bool warns)
    {
        var old = Member();
        (hasData ? Fill(old) : old).Work();
        var fresh = Member(source: new ModelSource { Cluster = 0xB2, Address = address, TimeMs = _node.TimeMs + 1000 });
        fresh.Work();
        if (goesOn)
        {
            old.Work(afterMs: 20_000);
        }

        fresh.Work(afterMs: 20_000);
        Assert.Equal(warns, fresh.Checks.Target.Problem?.Contains($"--history {new HistoryId(_node.Cluster, 1)}", StringComparison.Ordinal) ?? false);
        fresh.Work(afterMs: (long)ArchiveLimits.PredecessorWarningTime.TotalMilliseconds);
        Assert.Null(fresh.Checks.Target.Problem);
    }

    [Fact]
    public void AHistoryWithAnotherKeyIsNotTakenForNone()
    {
        _ = Fill(Member(Keys(1)));
        var fresh = Member(source: new ModelSource { Cluster = 0xB2, TimeMs = _node.TimeMs + Minute });
        fresh.Work();
        Assert.Contains("without the data of history", fresh.Checks.Target.Problem, StringComparison.Ordinal);
    }

    private static ArchiveKeys Keys(params byte[] fillers) => new([.. fillers.Select(static filler => new ArchiveKey([.. Enumerable.Repeat(filler, ArchiveKey.Bytes)]))]);

    private static Jobs Fill(Jobs leader)
    {
        leader.Work(afterMs: 10_000);
        for (var segment = 0; segment < 3; segment++)
        {
            leader.Source.Write(2);
            leader.Work(afterMs: 10_000);
        }

        return leader;
    }

    private string? Follow(Jobs follower)
    {
        follower.Checks.Step(_node.Term, run: null, Told(untilMs: 1));
        Assert.Null(follower.Checks.Target.Problem);
        _node.TimeMs += 5000;
        follower.Checks.Step(_node.Term, run: null, Told(untilMs: 2));
        return follower.Checks.Target.Problem;
    }

    private ArchiveStatus Told(long untilMs) => new(FullBackupMs: 0, (ulong)_node.Log.Count, untilMs, Error: null);

    private List<string> Names(string ending) => [.. _store.Objects.Keys.Where(name => name.EndsWith(ending, StringComparison.Ordinal))];

    private void Harm(string name, Func<byte[], byte[]?> change)
    {
        _ = _store.Objects.Remove(name, out var bytes);
        if (change(bytes!) is { } changed)
        {
            _store.Objects[name] = changed;
        }
    }

    private void RequireRepair(Jobs leader)
    {
        var before = Backups.Count;
        leader.Work(afterMs: 1000);
        Assert.Null(leader.Checks.Auditor.Finding);
        _ = Fill(leader);
        Assert.Equal(before + 1, Backups.Count);
        RequireRestorable(keys: null);
    }

    private void RequireRestorable(ArchiveKeys? keys)
    {
        using var store = new KeyedStore(_store, keys);
        var history = Histories.Choose(store);
        var (backup, last) = (history.RangeAtEnd().Backups[^1], (ulong)_node.Log.Count);
        using var state = backup.Open(store);
        _node.VerifyState(state, backup.Name);
        Assert.Equal(_node.Log.Skip((int)backup.Position.Index).Select(static entry => entry.Id), history.EntriesAfter(backup, last).Select(static entry => entry.Id));
    }

    private Jobs Member(ArchiveKeys? keys = null, IObjectStore? target = null, ModelSource? source = null, int everyMinutes = 24 * 60)
    {
        var (store, node, log) = (new KeyedStore(target ?? _store, keys), source ?? _node, NullLogger.Instance);
        var uploader = new LogUploader(store, node, _losses, log);
        var auditor = new BackupAuditor(store, node, _losses, static () => true, log);
        var options = new ArchiveOptions { EverySeconds = everyMinutes * 60, KeepDays = 1 };
        return new Jobs(
            node,
            uploader,
            new BackupKeeper(store, node, options, () => uploader.Run, () => auditor.Finding, _losses, log),
            new ArchiveChecks(store, auditor, new TargetWatch(store, node, Directory.CreateDirectory(_directory.Sub($"{node.Cluster}")).FullName, _losses, log)));
    }

    private sealed record Jobs(ModelSource Source, LogUploader Uploader, BackupKeeper Keeper, ArchiveChecks Checks)
    {
        public void Work(long afterMs = 0)
        {
            Source.TimeMs += afterMs;
            _ = Uploader.Upload();
            if (Keeper.Step())
            {
                Checks.Ask();
            }

            Check();
        }

        public void Check() => Checks.Step(Source.Term, Uploader.Run, told: null);
    }
}
