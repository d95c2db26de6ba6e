using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A start that does not read the segments whose entries are in the store.</summary>
public sealed class WalStoredSegmentTests
{
    private const int SegmentBytes = 1 << 20;
    private const int EntryBytes = 20_000;

    private static readonly WalOptions Options = new() { SegmentBytes = SegmentBytes, Background = false };

    [Fact]
    public void StoredSegmentsAreReadOnlyWhenSomebodyNeedsThemAndSearchedOnce()
    {
        var disk = LogOf(entries: 500);
        var before = disk.BytesRead;
        using var log = Open(disk, new StoredEntries(0, 499));

        // The first one has an election. The last two are the active and the blank one.
        Assert.InRange(disk.BytesRead - before, 0, 4 * SegmentBytes);
        for (var index = 200UL; index > 100; index--)
        {
            Assert.Equal((byte)index, log.ReadEntries(index, index, long.MaxValue)[0].Payload.Span[0]);
        }

        Assert.InRange(disk.BytesRead - before, 0, (7 * SegmentBytes) + (100 * 2 * LogMap.MarkEveryBytes));
    }

    [Fact]
    public void DamageInAStoredSegmentIsFoundByItsReaderAndByTheCheck()
    {
        var disk = LogOf(entries: 150);
        var last = WalRecovery.Inspect(disk).Used[1].IndexMax;
        disk.Raw(WalFormat.SegmentName(2))[SegmentBytes / 2] ^= 1;
        _ = Assert.Throws<LogCorruptException>(() => WalRecovery.Inspect(disk));
        _ = Assert.Throws<LogCorruptException>(() => Open(disk, new StoredEntries(0, last)));
        using var log = Open(disk, new StoredEntries(0, last + 1));
        _ = Assert.Throws<LogCorruptException>(() => log.ReadEntries(1, last, long.MaxValue));
    }

    [Fact]
    public void AStartReadsItsCommittedSegmentsOnce()
    {
        const int Entries = 1000;
        var disk = LogOf(Entries);
        var before = disk.BytesRead;
        using var log = OpenBeforeReplay(disk);
        Assert.Equal(Enumerable.Range(1, Entries).Select(static index => (byte)index), Replay(log));

        // The inspection reads the first one for its election, and the last three.
        Assert.InRange(disk.BytesRead - before, Entries * EntryBytes, (Entries * EntryBytes) + (6 * SegmentBytes));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(WalFormat.SectorBytes)]
    [InlineData(SegmentBytes / 2)]
    public void TheReplayFindsDamageInASegmentThatTheInspectionLeftOut(int zeroedBytes)
    {
        var disk = LogOf(entries: 300);
        disk.Raw(WalFormat.SegmentName(2)).AsSpan(SegmentBytes / 2, zeroedBytes).Clear();
        _ = Assert.Throws<LogCorruptException>(() => WalRecovery.Inspect(disk));
        using var log = OpenBeforeReplay(disk);
        var failure = Assert.Throws<LogCorruptException>(() => Replay(log));
        Assert.Matches($"^the log is damaged: .*{WalFormat.SegmentName(2)} at byte [0-9]+: .", failure.Message);
    }

    [Fact]
    public void TheInspectionReadsTheSegmentsThatAreNotCommitted()
    {
        var disk = LogOf(entries: 300, commitMax: 60);
        disk.Raw(WalFormat.SegmentName(3))[SegmentBytes / 2] ^= 1;
        _ = Assert.Throws<LogCorruptException>(() => OpenBeforeReplay(disk));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TheLogIsTheSameAsAfterAWholeInspectionThroughElectionsCutsAndSnapshots(bool isReplayed)
    {
        var skipped = 0L;
        for (var seed = 0; seed < 150; seed++)
        {
            var random = new Random(seed);
            var disk = new SimDisk();
            var stored = WriteAsFollower(disk, random);
            using var whole = WriteAheadLog.Open(disk.Clone(), WalRig.SmallSegments, newLogId: 1);
            var image = isReplayed ? WalRecovery.InspectBeforeReplay(disk, stored with { Durable = stored.Installed }) : WalRecovery.Inspect(disk, stored: stored);
            using var quick = WriteAheadLog.Open(disk, WalRig.SmallSegments, newLogId: 1, image);
            skipped += whole.Image.Frames - quick.Image.Frames;
            Assert.Equal(whole.Image.Used, quick.Image.Used);
            Assert.Equal((whole.Image.State, whole.Image.Marker, whole.BeforeFirst), (quick.Image.State, quick.Image.Marker, quick.BeforeFirst));
            Assert.Equal(whole.CopyTermRuns(), quick.CopyTermRuns());
            Assert.Equal(Content(whole), Content(quick));
            Assert.Equal(whole.Retire(stored.Durable / 2), quick.Retire(stored.Durable / 2));
            Assert.Equal(Content(whole), Content(quick));
        }

        Assert.True(skipped > 1000, $"only {skipped} frames were skipped");

        static IEnumerable<(EntryId, int)> Content(WriteAheadLog log) => log.LoadTail(log.FirstIndex).Select(static entry => (entry.Id, entry.Payload.Length));
    }

    private static StoredEntries WriteAsFollower(SimDisk disk, Random random)
    {
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, newLogId: 1);
        log.Append([WalRecord.Of(new HardState(1, 0))]);
        var installed = 0UL;
        for (var i = 0; i < 150; i++)
        {
            var term = log.HardState.Term;
            var open = (ulong)random.NextInt64((long)log.Commit, (long)log.Last.Index + 1);
            switch (random.Next(150))
            {
                case 0:
                    installed = open + 5;
                    log.Append([WalRecord.SnapshotMarker(new EntryId(term, installed))]);
                    break;
                case < 6:
                    log.Append([WalRecord.Of(new HardState(term + 1, 0)), WalRecord.Truncate(open + 1)]);
                    break;
                case < 30:
                    log.Append([WalRecord.Commit(open)]);
                    break;
                default:
                    log.Append([WalRecord.Entry(new EntryId(term, log.Last.Index + 1), EntryKind.Normal, new byte[random.Next(1500)])]);
                    break;
            }
        }

        log.Sync();
        return new StoredEntries(installed, log.Commit);
    }

    private static WriteAheadLog Open(SimDisk disk, StoredEntries stored) => WriteAheadLog.Open(disk, Options, newLogId: 1, WalRecovery.Inspect(disk, stored: stored));

    private static WriteAheadLog OpenBeforeReplay(SimDisk disk) => WriteAheadLog.Open(disk, Options, newLogId: 1, WalRecovery.InspectBeforeReplay(disk, stored: default));

    /// <returns>The first byte of each entry.</returns>
    private static List<byte> Replay(WriteAheadLog log)
    {
        var found = new List<byte>();
        log.Replay(after: default, ulong.MaxValue, entries =>
        {
            foreach (var entry in entries)
            {
                found.Add(entry.Payload.Span[0]);
            }
        });
        return found;
    }

    private static SimDisk LogOf(ulong entries, ulong commitMax = ulong.MaxValue)
    {
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, Options, newLogId: 1);
        log.Append([WalRecord.Of(new HardState(1, 1))]);
        var payload = new byte[EntryBytes];
        for (var index = 1UL; index <= entries; index++)
        {
            Array.Fill(payload, (byte)index);
            log.Append([WalRecord.Entry(new EntryId(1, index), EntryKind.Normal, payload), WalRecord.Commit(Math.Min(index - 1, commitMax))]);
            log.Sync();
        }

        return disk;
    }
}
