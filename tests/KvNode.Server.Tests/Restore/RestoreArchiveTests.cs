using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Testing;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary>The moment that <c>kvnode restore</c> finds in an archive, also in one with gaps and damage.</summary>
public sealed class RestoreArchiveTests : LetterArchive
{
    // The count has the load of a whole batch while the key exists.
    private const string Grow = "SETRANGE zeros 44000000 x";
    private const string CountBits = "EVAL redis.call('BITCOUNT','zeros') 0";

    [Fact]
    public void ATimeOrAnIndexEndsTheReplayAtTheNearestBackup()
    {
        _ = (Backup(2), Log(3, 6), Backup(5), Log(7, 9));
        Assert.Equal("abcdefghi", Restore(ToEnd));
        Assert.Contains("backup of entry 5@1 and 4 later", Said, StringComparison.Ordinal);
        Assert.Equal("abcd", Restore(ToEnd with { BeforeEntry = 5 }));
        Assert.Equal("abcde", Restore(ToEnd with { BeforeEntry = 6 }));
        Assert.Equal("ab", Restore(ToEnd with { BeforeEntry = 3 }));
        Assert.Equal("abcdefghi", Restore(ToEnd with { BeforeEntry = 10 }));
        Assert.Equal("abcd", Restore(ToEnd with { ToTimeMs = TimeOf(5) - 1 }));
        Assert.Equal("abcdefg", Restore(ToEnd with { ToTimeMs = TimeOf(7) }));
        Assert.Equal("abcdefghi", Restore(ToEnd with { ToTimeMs = TimeOf(9) + 500 }));
        Assert.Equal(Own.Cluster, Origin.ParentOf(LastDirectory, Raft.Identity.NodeIdentity.TryRead(LastDirectory)!.ClusterId));
    }

    [Fact]
    public void AMomentBeforeTheStartInAGapOrBeyondTheEndIsRefused()
    {
        _ = (Backup(2), Log(3, 4), Backup(8), Log(9, 10));
        Assert.All<ulong>([1, 2, 6, 8, 12], index => Refuse(ExitCodes.NoInput, "a gap from entry 5 on", ToEnd with { BeforeEntry = index }));
        Assert.All(
            [TimeOf(2) - 1, TimeOf(4) + 501, TimeOf(8) - 1, TimeOf(10) + 501],
            timeMs => Refuse(ExitCodes.NoInput, "does not have the state at", ToEnd with { ToTimeMs = timeMs }));
        Assert.Equal("abcd", Restore(ToEnd with { BeforeEntry = 5 }));

        _ = Log(13, 14);
        Refuse(ExitCodes.NoInput, "--before-entry 11 restores", ToEnd);
        Assert.Equal("abcdefghij", Restore(ToEnd with { BeforeEntry = 11 }));
    }

    [Fact]
    public void ABackupWithoutAClockDoesNotStandForAllEarlierTimes()
    {
        _ = (Backup(1, clockMs: 0), Log(2, 3));
        Refuse(ExitCodes.NoInput, "does not have the state at", ToEnd with { ToTimeMs = FirstMs });
        Assert.Equal("a", Restore(ToEnd with { ToTimeMs = TimeOf(1) + 1 }));
    }

    [Fact]
    public void ADamagedBackupGivesWayToTheOneBeforeIt()
    {
        var (first, _, second) = (Backup(2), Log(3, 6), Backup(5));
        Flip(second.Name, ^5);
        Assert.Equal("abcdef", Restore(ToEnd));
        Assert.Contains($"WARNING: {Store.Location}/{second.Name}", Said, StringComparison.Ordinal);
        Flip(first.Name, ^5);
        Refuse(ExitCodes.BadData, first.Name, ToEnd);
    }

    [Fact]
    public void ADamagedSegmentIsNamedWithTheLastMomentBeforeIt()
    {
        _ = (Backup(2), Log(3, 4));
        Flip(Log(5, 6).Name, ^9);
        Refuse(ExitCodes.BadData, "--before-entry 5 restores", ToEnd);
        Assert.Equal("abcd", Restore(ToEnd with { BeforeEntry = 5 }));
    }

    [Fact]
    public void DamagedDroppedSwappedAndRepeatedObjectsGiveAnErrorOrTheRightState() => Seeds.Run(nameof(RestoreArchiveTests), random =>
    {
        _ = (Backup(2), Log(3, 5), Log(6, 8), Backup(7), Log(9, 11), Log(10, 12), Log(13, 14));
        new HistoryLabel(FirstMs, 0, "here:1").Write(Store, Own);
        new LogEnd(new EntryId(1, 14), 0, TimeOf(15)).Write(Store, Own);
        var files = Directory.GetFiles(Store.Location, "*", SearchOption.AllDirectories)
            .Order(StringComparer.Ordinal).Select(path => (Path: path, Bytes: File.ReadAllBytes(path))).ToArray();
        for (var round = 0; round < 60; round++)
        {
            var (one, other, at) = (files[random.Next(files.Length)], files[random.Next(files.Length)], random.Next(int.MaxValue));
            Action[] harms =
            [
                () => Flip(Path.GetRelativePath(Store.Location, one.Path), at % one.Bytes.Length),
                () => File.WriteAllBytes(one.Path, one.Bytes[..(at % one.Bytes.Length)]),
                () => File.Delete(one.Path),
                () => File.WriteAllBytes(one.Path, [.. one.Bytes, .. one.Bytes]),
                () => File.WriteAllBytes(one.Path, other.Bytes),
                () => Array.ForEach([(one.Path, other.Bytes), (other.Path, one.Bytes)], static file => File.WriteAllBytes(file.Path, file.Bytes)),
            ];
            harms[round % harms.Length]();
            var last = random.Next(2, 15);
            var options = last == 14 ? ToEnd : random.Next(2) == 0 ? ToEnd with { BeforeEntry = (ulong)last + 1 } : ToEnd with { ToTimeMs = TimeOf(last) + 100 };
            string? restored = null;
            var failure = Record.Exception(() => restored = Restore(options)) is { } e ? Failure.Of(e) : null;
            Assert.True(
                failure is null ? restored == Letters[..last] : failure.ExitCode is ExitCodes.BadData or ExitCodes.NoInput && !Directory.Exists(options.DataDirectory),
                $"harm {round % harms.Length} to {one.Path} and {other.Path}, restore to {last}: {restored}{failure}");
            Array.ForEach(files, static file => File.WriteAllBytes(file.Path, file.Bytes));
        }
    });

    /// <summary>A node forwards a write again when its leader changes, so the log can have it twice.</summary>
    [Fact]
    public void ACopyOfAWriteRunsOnce()
    {
        _ = (Backup(1), Segment.Write(Store, Own, 1, [Entry(2), Entry(2) with { Id = new EntryId(1, 3) }, Entry(4)], 0));
        Assert.Equal("abd", Restore(ToEnd));
    }

    [Fact]
    public void AnEntryCanBeLeftOutIfABackupStandsBeforeIt()
    {
        _ = (Backup(2), Log(3, 6), Backup(5));
        Assert.Equal("abcef", Restore(ToEnd with { SkippedEntry = new EntryId(1, 4) }));
        Assert.All<EntryId>([new(1, 2), new(2, 4), new(1, 7)], entry => Refuse(ExitCodes.NoInput, "--skip-entry", ToEnd with { SkippedEntry = entry }));
    }

    /// <summary>By their own loads, entry 3 would run too much without entry 2, and entry 6 too little without entry 5.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(5)]
    public void EntriesAfterASkippedOneRunTheWritesThatTheyRanInTheCluster(ulong skipped)
    {
        LoggedEntry[] entries =
        [
            Paced(2, Grow), Paced(3, $"APPEND k b;{CountBits};APPEND k c;APPEND k abandoned"), Paced(4, "APPEND k c", repeats: true),
            Paced(5, "DEL zeros"), Paced(6, $"{CountBits};APPEND k d"), Paced(7, "DEL zeros"),
        ];
        _ = (Backup(1), Segment.Write(Store, Own, 1, entries, 0));
        Assert.Equal("abcd", Restore(ToEnd));
        Assert.Equal("abcd", Restore(ToEnd with { SkippedEntry = new EntryId(1, skipped) }));
        Assert.DoesNotContain("--skipped-by-nodes", Said, StringComparison.Ordinal);
    }

    [Fact]
    public void AnEntryThatFailsWasSkippedByTheNodesToo()
    {
        LoggedEntry[] entries = [Paced(2, Grow), Paced(3, "DEL zeros;SLOTS.DEL 99999"), Paced(4, $"{CountBits};APPEND k b"), Paced(5, "APPEND k b;DEL zeros", repeats: true)];
        _ = (Backup(1), Segment.Write(Store, Own, 1, entries, 0));
        Assert.Equal("ab", Restore(ToEnd with { SkippedEntry = new EntryId(1, 3) }));
    }

    [Fact]
    public void TheOperatorSaysThatTheNodesHaveSkippedAnEntryThatNoLongerFails()
    {
        _ = (Backup(1), Segment.Write(Store, Own, 1, [Paced(2, Grow), Paced(3, $"{CountBits};APPEND k b") with { Id = new EntryId(2, 3) }], 0));
        Assert.Equal("a", Restore(ToEnd with { SkippedEntry = new EntryId(1, 2) }));
        Assert.Contains("restore again with --skipped-by-nodes", Said, StringComparison.Ordinal);
        Assert.Equal("ab", Restore(ToEnd with { SkippedEntry = new EntryId(1, 2), IsSkippedByNodes = true }));
    }

    [Fact]
    public void AnIndexThatTwoHistoriesHaveNeedsTheNameOfOne()
    {
        var later = new HistoryId(0xB2, 1);
        new HistoryLabel(FirstMs, 0, "here:1").Write(Store, Own);
        new HistoryLabel(TimeOf(20), Own.Cluster, "here:1").Write(Store, later);
        _ = (Backup(2), Log(3, 6), Backup(4, later), Log(5, 9, later));
        Refuse(ExitCodes.Usage, "--history", ToEnd with { BeforeEntry = 6 });
        Assert.Equal("abcde", Restore(ToEnd with { BeforeEntry = 6, History = $"{Own}" }));
        Assert.Equal("abcdefg", Restore(ToEnd with { BeforeEntry = 8 }));
    }

    [Fact]
    public void ALevelBeyondThisProgramsEndsTheRestoreAndLeavesNoNode()
    {
        var change = new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, 7, "h:1", ClusterLevel.OfThisProgram + 1)]);
        _ = (Backup(1), Segment.Write(Store, Own, 1, [new LoggedEntry(new EntryId(1, 2), EntryKind.Configuration, change.Encode()), Entry(3)], 0));
        var options = ToEnd;
        _ = Assert.Throws<LevelTooLowException>(() => Restore(options));
        _ = Assert.Throws<InvalidDataException>(() => RestoreTarget.RefuseUnfinished(options.DataDirectory));
        Assert.Equal("a", Restore(options with { BeforeEntry = 2 }));
    }
}
