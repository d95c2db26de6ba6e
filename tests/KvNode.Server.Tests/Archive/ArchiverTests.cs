using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Writing;
using KvNode.Raft;
using KvNode.Raft.Snapshots;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

/// <summary>The two jobs of the archiver, step by step on models of the node and of the target.</summary>
public sealed class ArchiverTests
{
    private const long Hour = 3_600_000;
    private const long Day = 24 * Hour;

    private readonly ModelStore _store = new();
    private readonly ModelSource _node = new();
    private readonly ArchiveLosses _losses = new(NullLogger.Instance);

    private History Archived => Histories.Choose(_store);

    [Fact]
    public void TheFirstFullBackupComesAtOnceAndTheScheduleSurvivesLeaders()
    {
        Lead().Work();
        _ = Assert.Single(Archived.Backups);
        for (var hour = 1; hour <= 50; hour++)
        {
            _node.Term++;
            _node.TimeMs += Hour;
            _node.Write(2);
            Lead().Work();
            Assert.Equal(1 + (hour / 24), Archived.Backups.Count);
        }

        Assert.Equal(50, Archived.Segments.Count);
        Assert.Empty(Archived.Gaps);
        Assert.Equal(101, RequireRightStates(Archived));
    }

    [Fact]
    public void ALeaderThatEndsAtAnyStepLeavesRightStatesAndTheNextOneNoGap()
    {
        for (var steps = 0; ; steps++)
        {
            var test = new ArchiverTests();
            test._store.StepsLeft = steps;
            var leader = test.Lead(keepDays: 1);
            for (var round = 0; round < 4; round++)
            {
                _ = Record.Exception(leader.Work);
                test._node.TimeMs += Day;
                test._node.Write(3);
            }

            var wasKilled = test._store.StepsLeft < 0;
            test._store.StepsLeft = long.MaxValue;
            Histories.In(test._store).ForEach(id => test.RequireRightStates(History.Load(test._store, id)));

            test._node.Term++;
            test._node.Write(1);
            test.Lead(keepDays: 1).Work();
            Assert.Equal((ulong)test._node.Log.Count, test.Archived.RangeAtEnd().Last);
            Assert.Empty(test.Archived.Gaps);
            Assert.Equal(1, test.Archived.Id.Branch);
            Assert.All(test._store.Drafts, static name => Assert.EndsWith("/label", name));
            Assert.Equal(0, test._node.OpenSnapshots);
            _ = test.RequireRightStates(test.Archived);
            if (!wasKilled)
            {
                Assert.True(steps > 50);
                return;
            }
        }
    }

    [Fact]
    public void ADeposedLeaderThatGoesOnDoesNoHarm()
    {
        var (old, next) = (Lead(), Lead());
        old.Work();
        _node.Write(3);
        next.Work();
        _node.Write(3);
        old.Uploader.UploadLast();
        _node.Write(3);
        next.Work();
        Assert.Equal(3, Archived.Segments.Count);
        Assert.Equal(10, RequireRightStates(Archived));

        // This one has not heard of the last entries, and has no majority to tell it.
        _node.Log.RemoveRange(5, 5);
        _node.HasMajority = false;
        Assert.False(Lead().Uploader.Upload());
        _ = Assert.Single(Histories.In(_store));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(false, false)]
    public void TheLastUploadOutlastsTheNextLeadersCleanUp(bool nextUploads, bool hasLed)
    {
        var old = Lead();
        old.Work();
        _node.Write(3);
        _store.BeforeCommit = () =>
        {
            _store.BeforeCommit = null;
            if (nextUploads)
            {
                Lead().Work();
            }
            else
            {
                _store.DeleteDrafts(Archived.Id.LogFolder);
            }
        };
        Action upload = hasLed ? old.Uploader.UploadLast : Lead().Uploader.UploadRest;
        upload();
        Assert.Null(_store.BeforeCommit);
        Assert.Equal(4, RequireRightStates(Archived));
        Assert.Equal("", _losses.Last);
    }

    [Fact]
    public void AStoppingNodeAppendsItsEntriesWithoutAQuorumAndDisturbsNoLeader()
    {
        var leader = Lead();
        leader.Work();
        var run = leader.Uploader.Run;
        _node.Write(3, bytes: ArchiveLimits.SegmentBytesMax / 3);
        _node.HasMajority = false;
        Lead().Uploader.UploadRest();
        Assert.Equal(4, RequireRightStates(Archived));

        _node.HasMajority = true;
        _node.Write(2);
        leader.Work();
        Assert.Same(run, leader.Uploader.Run);
        Assert.Equal(6, RequireRightStates(Archived));
    }

    [Theory]
    [InlineData("behind", null)]
    [InlineData("diverged", "that this cluster does not have")]
    [InlineData("truncated", "no longer has entry 5")]
    [InlineData("other target", "has no log of this cluster")]
    public void AStoppingNodeThatCannotContinueTheArchiveWritesNothing(string state, string? problem)
    {
        var leader = Lead();
        leader.Work();
        _node.Write(3);
        leader.Work();
        _node.Log.RemoveRange(2, state is "behind" or "diverged" ? 2 : 0);
        _node.Term++;
        _node.Write(state == "behind" ? 0 : 5);
        _node.BeforeFirst = state == "truncated" ? _node.Log[6].Id : default;
        if (state == "other target")
        {
            _store.Objects.Clear();
        }

        var before = _store.Objects.ToList();
        var failure = Record.Exception(Lead().Uploader.UploadRest);
        Assert.EndsWith(problem ?? "no failure", failure?.Message ?? "no failure");
        Assert.Equal(before, _store.Objects.ToList());
    }

    [Fact]
    public void OnlyAConfirmedLeaderMovesTheTimeWhileNobodyWrites()
    {
        var leader = Lead();
        _node.Write(1);
        leader.Work();
        var confirmedMs = _node.TimeMs += Hour;
        leader.Work();
        _node.TimeMs += Hour;
        _node.HasMajority = false;
        leader.Work();
        Assert.Equal(confirmedMs, Archived.RangeAtEnd().UntilMs);
        Assert.Empty(Archived.Segments);
    }

    [Fact]
    public void NoSegmentPromisesATimeOfWhichALaterOneHasEntries()
    {
        var leader = Lead();
        leader.Work();
        _node.Write(5, bytes: ArchiveLimits.SegmentBytesMax / 3);
        _node.Write(1, bytes: ArchiveLimits.SegmentBytesMax + 1);
        _node.TimeMs += 1000;
        leader.Work();
        Assert.Equal([3UL, 5, 6, 7], Archived.Segments.Select(static segment => segment.Last));
        Assert.All(Archived.Segments[..^1], segment => Assert.True(segment.UntilMs < _node.Log[(int)segment.Last].TimeMs));
        Assert.Equal(_node.TimeMs, Archived.Segments[^1].UntilMs);
    }

    [Fact]
    public void AFullBackupClosesTheGapThatALongOutageLeaves()
    {
        var leader = Lead();
        leader.Work();
        _node.Write(3);
        leader.Work();
        _store.StepsLeft = 0;
        _node.Write(10);
        _ = Assert.Throws<IOException>(leader.Work);
        _node.BeforeFirst = _node.Log[8].Id;
        _store.StepsLeft = long.MaxValue;

        _ = leader.Uploader.Upload();
        Assert.True(leader.Keeper.HasGap(leader.Uploader.Run!));
        Assert.Null(Assert.Single(Archived.Gaps).BeforeMs);
        _ = leader.Keeper.Step();
        Assert.False(leader.Keeper.HasGap(leader.Uploader.Run!));
        _node.Write(2);
        leader.Work();
        Assert.Equal([(1UL, 4UL), (14UL, 16UL)], Archived.Ranges.Select(static range => (range.First, range.Last)));
        Assert.Equal(7, RequireRightStates(Archived));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ALeaderThatGotASnapshotWaitsForTheMemberThatHasTheEntries(bool memberUploads)
    {
        Lead().Work();
        _node.Write(5);
        var untilMs = Archived.ActiveUntilMs;
        var late = new ModelSource { BeforeFirst = _node.Log[^1].Id, TimeMs = _node.TimeMs, MembersMayUpload = true };
        late.Log.AddRange(_node.Log.Skip(1));
        var leader = Lead(source: late);
        leader.Work();
        leader.Uploader.UploadLast();
        Assert.Equal((1UL, untilMs), (Archived.Last, Archived.ActiveUntilMs));

        if (memberUploads)
        {
            // The leader's retry must not delete the member's draft.
            _store.BeforeCommit = () =>
            {
                _store.BeforeCommit = null;
                leader.Work();
                _ = Assert.Single(_store.Drafts);
            };
            Lead().Uploader.UploadRest();
        }

        late.TimeMs += (long)ArchiveLimits.MemberUploadTimeout.TotalMilliseconds;
        leader.Work();
        Assert.Equal(memberUploads ? (6, 0, 0L) : (2, 1, 1L), (RequireRightStates(Archived), Archived.Gaps.Count, _losses.Count));
    }

    /// <param name="logged">For each of three voters: the last index of its log, or a dash if it has not stopped. The archive ends at 4.</param>
    [Theory]
    [InlineData("555", 4, true)]
    [InlineData("44-", 4, true)]
    [InlineData("45-", 4, false)]
    [InlineData("4--", 4, false)]
    [InlineData("555", 5, false)]
    public void AStopIsCleanOnlyIfNoMemberCanHaveAcknowledgedMore(string logged, ulong applied, bool isClean)
    {
        var leader = Lead();
        _node.Write(3);
        leader.Work();
        Stop();
        Assert.Equal(isClean, CleanStop.TimeOf(Archived) is not null);
        leader.Uploader.NoteStart(0);
        Assert.Null(CleanStop.TimeOf(Archived));

        // Nodes of release 1.2.0 go on beside the notes.
        Stop();
        _node.TimeMs++;
        leader.Work();
        Assert.Null(CleanStop.TimeOf(Archived));

        void Stop()
        {
            foreach (var (node, last) in logged.TrimEnd('-').Index())
            {
                leader.Uploader.NoteStop(new StopNote((ulong)node, applied, (ulong)(last - '0'), _node.TimeMs, [(0, true), (1, true), (2, true)]));
            }
        }
    }

    [Theory]
    [InlineData(".log", Hour)]
    [InlineData(".bin", 60_000)]
    [InlineData("", 60_000)]
    public void AFullBackupFollowsWhenObjectsVanish(string ending, long withinMs)
    {
        var leader = Lead();
        leader.Work();
        _node.Write(3);
        leader.Work();
        _store.Objects.Keys.Where(name => name.EndsWith(ending, StringComparison.Ordinal)).ToList().ForEach(_store.Delete);
        _node.TimeMs += withinMs;
        _node.Write(3);
        leader.Work();
        Assert.Equal(7UL, Archived.RangeAtEnd().Last);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ADiskThatWasUnmountedForSecondsHasTheNewestStateAtOnce(bool isLogGone)
    {
        var leader = Lead();
        var mounted = ArchiveAndUnmount(leader);
        _node.Write(3);
        leader.Work();
        Assert.Equal(7UL, Archived.RangeAtEnd().Last);
        Assert.NotNull(Archived.Label);

        _store.Objects.Clear();
        mounted.ForEach(pair => _store.Objects.Add(pair.Key, pair.Value));
        _node.BeforeFirst = isLogGone ? _node.Log[^1].Id : default;
        _node.Write(3);
        leader.Work();
        Assert.Equal(10UL, Archived.RangeAtEnd().Last);
        Assert.Equal(isLogGone ? 5 : 10, RequireRightStates(Archived));
    }

    [Fact]
    public void ATargetThatReturnsAfterTheLeadersLookGetsNoGap()
    {
        var leader = Lead();
        var mounted = ArchiveAndUnmount(leader);
        _node.Write(3);
        _node.DuringBarrier = () => mounted.ForEach(pair => _store.Objects.TryAdd(pair.Key, pair.Value));

        leader = Lead();
        leader.Work();
        leader.Work();
        Assert.Empty(Archived.Gaps);
        Assert.Equal(7, RequireRightStates(Archived));
    }

    /// <summary>A power failure at a low durability level, or a data directory that was put back, loses committed entries.</summary>
    [Theory]
    [InlineData(0, 2)]
    [InlineData(9, 2)]
    [InlineData(9, 1)]
    public void AClusterThatLostArchivedEntriesBeginsANewHistory(int written, ulong term)
    {
        var leader = Lead();
        leader.Work();
        _node.Write(5);
        leader.Work();
        var before = _store.Objects.ToList();
        _node.Log.RemoveRange(3, 3);
        _node.Term = term;
        _node.Write(written);
        Lead().Work();
        _node.Write(1);
        Lead().Work();
        Assert.Equal(2, Archived.Id.Branch);
        Assert.Equal(2, RequireRightStates(Archived));
        Assert.All(before, pair => Assert.Same(pair.Value, _store.Objects[pair.Key]));
    }

    /// <summary>Two copies of a cluster have each taken a write, and then elected the same term. Their last entries are equal.</summary>
    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void AnEmptyLastEntryHidesNoDivergedWrite(bool hasDiverged, int branch)
    {
        var leader = Lead();
        leader.Work();
        _node.Write(1);
        leader.Work();
        _node.Log.Add(new LoggedEntry(new EntryId(++_node.Term, 3), EntryKind.Empty, default));
        leader.Work();
        if (hasDiverged)
        {
            _node.Log[1] = _node.Log[1] with { Payload = (byte[])[.. _node.Log[1].Payload.Span, 1] };
        }

        _node.Write(1);
        Lead().Work();
        Assert.Equal(branch, Archived.Id.Branch);
        _ = RequireRightStates(Archived);
    }

    [Fact]
    public void ADamagedEndOrLabelIsWrittenAgain()
    {
        var leader = Lead();
        leader.Work();
        _node.Write(3);
        leader.Work();
        var id = Archived.Id;
        _store.Objects[LogEnd.NameIn(id)] = _store.Objects[HistoryLabel.NameIn(id)] = [1, 2, 3];
        _ = Assert.Throws<InvalidDataException>(() => Archived);
        _node.Write(3);
        Lead().Work();
        Assert.Equal(7, RequireRightStates(Archived));
    }

    [Theory]
    [InlineData(1, 5)]
    [InlineData(2, 24)]
    [InlineData(1, 70)]
    public void RetentionKeepsEachMomentOfItsDaysAndLittleMore(int keepDays, int everyHours)
    {
        var other = new ModelSource { Cluster = 0xB2 };
        Lead(source: other).Work();
        var foreign = _store.Objects.Keys.ToList();
        var leader = Lead(keepDays, everyHours);
        var firstMs = _node.TimeMs;
        for (var hour = 0; hour < 200; hour++, _node.TimeMs += Hour, _node.Write(hour % 7 < 3 ? 0 : 1))
        {
            leader.Work();
            var range = Assert.Single(History.Load(_store, new HistoryId(_node.Cluster, 1)).Ranges);
            Assert.True(range.FromMs <= Math.Max(firstMs, _node.TimeMs - (keepDays * Day)));
            Assert.True(range.Backups[0].TakenMs >= _node.TimeMs - (keepDays * Day) - ((everyHours + 2) * Hour));
            Assert.Equal(_node.TimeMs, range.UntilMs);
        }

        var history = History.Load(_store, new HistoryId(_node.Cluster, 1));
        _ = RequireRightStates(history);
        Assert.True(history.Segments[0].Last >= history.Ranges[0].First);
        Assert.All(foreign, name => Assert.Contains(name, _store.Objects.Keys));
        Assert.Equal("", _losses.Last);
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, true)]
    public void BackupsGoOnWhereNothingIsDeleted(int keepDays, bool refuses)
    {
        _store.RefusesDeletes = refuses;
        var leader = Lead(keepDays);
        for (var day = 0; day < 5; day++, _node.TimeMs += Day, _node.Write(1))
        {
            leader.Work();
        }

        Assert.Equal(5, Archived.Backups.Count);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ASnapshotIsClosedWhenItsReaderHangsOrTheDiskFills(bool hangs)
    {
        var (time, free) = (new FakeTimeProvider(), 1000L);
        using var lease = _node.Lease(new DiskRoom(() => (free, 2000)), time);
        free = 500;
        time.Advance(ArchiveLimits.SnapshotIdleMax);
        Assert.Equal(1, lease.Read(new byte[1]));
        free = hangs ? free : 499;
        time.Advance(TimeSpan.FromSeconds(1) + (hangs ? ArchiveLimits.SnapshotIdleMax : TimeSpan.Zero));
        Assert.Equal(0, _node.OpenSnapshots);
        _ = Assert.Throws<IOException>(() => lease.Read(new byte[1]));
    }

    /// <summary>Archives a full backup and three writes, and then leaves the target empty.</summary>
    /// <returns>The objects that the target has had.</returns>
    private List<KeyValuePair<string, byte[]>> ArchiveAndUnmount(Leader leader)
    {
        leader.Work();
        _node.Write(3);
        leader.Work();
        var mounted = _store.Objects.ToList();
        _store.Objects.Clear();
        return mounted;
    }

    /// <returns>How many states the history has.</returns>
    private int RequireRightStates(History history)
    {
        foreach (var backup in history.Backups)
        {
            using var bytes = new MemoryStream();
            using (var state = backup.Open(_store))
            {
                state.CopyTo(bytes);
            }

            var last = history.RangeAtIndex(backup.Position.Index).Last;
            Assert.Equal(ModelSource.StateOf(_node.Log.Take((int)last)), ModelSource.StateOf(history.EntriesAfter(backup, last), bytes.ToArray()));
        }

        return history.Ranges.Sum(static range => (int)(range.Last - range.First + 1));
    }

    private Leader Lead(int keepDays = 7, int everyHours = 24, ModelSource? source = null)
    {
        var uploader = new LogUploader(_store, source ?? _node, _losses, NullLogger.Instance);
        var options = new ArchiveOptions { EverySeconds = everyHours * 3600, KeepDays = keepDays };
        return new Leader(uploader, new BackupKeeper(_store, source ?? _node, options, () => uploader.Run, static () => null, _losses, NullLogger.Instance));
    }

    private sealed record Leader(LogUploader Uploader, BackupKeeper Keeper)
    {
        public void Work()
        {
            _ = Uploader.Upload();
            _ = Keeper.Step();
        }
    }
}
