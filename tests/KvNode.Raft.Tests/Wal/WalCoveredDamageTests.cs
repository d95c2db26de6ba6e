using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Damage in a part of the log that the store covers: at a start, and in an open log.</summary>
public sealed class WalCoveredDamageTests
{
    private const ulong Node = 0x1122_3344_5566_7788;

    [Theory]
    [InlineData("header")]
    [InlineData("frame")]
    [InlineData("zeros")]
    [InlineData("cut")]
    [InlineData("missing")]
    public void AStartKeepsAllThatTheStoreLacksOrChangesNothing(string kind)
    {
        var (dropped, refused) = (0, 0);
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            var disk = RandomLog(random);
            var sound = WalRecovery.Inspect(disk);
            var index = (ulong)random.NextInt64((long)sound.BeforeFirst.Index, (long)sound.Commit + 1);
            Assert.True(sound.Map.TryTerm(index, out var term));
            var machine = new FakeMachine(new EntryId(term, index)) { InstalledAt = sound.BeforeFirst };
            using var whole = WriteAheadLog.Open(disk.Clone(), WalRig.SmallSegments, Node);
            var at = random.Next(1, sound.Used.Count - 1);
            Damage(disk, sound.Used[at].Id, kind);

            var (before, isCovered) = (disk.Names(), sound.Used.Take(at + 1).All(segment => segment.IndexMax <= index));
            try
            {
                using var log = Start(disk, machine);
                Assert.Equal((whole.Last, whole.HardState, whole.Commit), (log.Last, log.HardState, log.Commit));
                Assert.Equal(Replayed(whole, machine.Durable), Replayed(log, machine.Durable));
                dropped += log.Image.DroppedDamage is null ? 0 : 1;
                Assert.True(log.Image.DroppedDamage is null || WalRecovery.Inspect(disk).Used[0].Id > sound.Used[at].Id);
            }
            catch (LogCorruptException e)
            {
                Assert.False(isCovered, $"seed {seed}: {e.Message}");
                Assert.Equal(before.Where(IsSegment), disk.Names().Where(IsSegment).Intersect(before));
                refused++;
            }
        }

        Assert.True(dropped > 50 && refused > 0, $"{dropped} logs were dropped, and {refused} refused");

        static bool IsSegment(string name) => WalFormat.TryParseName(name, WalFormat.SegmentSuffix, out _);
    }

    /// <summary>Its damaged frame may hold the last vote.</summary>
    [Fact]
    public void AStartNeverDropsTheActiveSegment()
    {
        var disk = LogOf(entries: 40);
        var sound = WalRecovery.Inspect(disk);
        Damage(disk, sound.Used[0].Id, "frame");
        Damage(disk, sound.Used[^1].Id, "frame");
        Assert.Equal(sound.Used[^1].Id, Assert.Throws<LogCorruptException>(() => Start(disk, new FakeMachine(sound.Last))).Segment);
    }

    [Fact]
    public void AStartDropsNothingForTheStoreOfAnotherLog()
    {
        var disk = LogOf(entries: 40);
        Damage(disk, segment: 1, "header");
        _ = Assert.Throws<LogCorruptException>(() => Start(disk, new FakeMachine(new EntryId(2, 40))));
        Assert.Contains(WalFormat.SegmentName(1), disk.Names());
    }

    [Fact]
    public void APowerLossWhileAStartDropsSegmentsLosesNothing()
    {
        for (var (at, isDone) = (1, false); !isDone; at++)
        {
            var disk = LogOf(entries: 40);
            Damage(disk, segment: 3, "header");
            disk = disk.Clone();
            var (machine, last) = (new FakeMachine(new EntryId(1, 35)), disk.Operations + at);
            disk.Fault = (_, number) =>
            {
                if (number >= last)
                {
                    throw new PowerLossException();
                }
            };
            isDone = Record.Exception(() => Start(disk, machine).Dispose()) is null;
            using var log = Start(disk.AfterPowerLoss(new Random(at)), machine);
            Assert.Equal(5, Replayed(log, machine.Durable).Count);
        }
    }

    [Fact]
    public void TheCheckFindsABitInEachWrittenSectorAndNothingElse()
    {
        var disk = LogOf(entries: 20);
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node);
        var check = new SegmentCheck(log, static () => { });
        Assert.Empty(check.FindDamage());
        foreach (var segment in log.Image.Used)
        {
            var bytes = disk.Raw(WalFormat.SegmentName(segment.Id));
            for (var at = 100; at < bytes.AsSpan().LastIndexOfAnyExcept((byte)0); at += WalFormat.SectorBytes)
            {
                bytes[at] ^= 1;
                Assert.Equal(segment.Id, Assert.Single(check.FindDamage()).Segment);
                bytes[at] ^= 1;
            }
        }
    }

    [Fact]
    public void TheCheckTakesNoRetiredOrGrowingSegmentForDamage()
    {
        for (var seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            var rig = new WalRig(new SimDisk(), WalRig.OptionsFor(seed));
            rig.Open();
            rig.RunRandomly(random, steps: 30, syncAlways: false);
            Action work = null!;
            work = () =>
            {
                rig.Disk.AfterRead = null;
                rig.RunRandomly(random, random.Next(6), syncAlways: false);
                rig.Disk.AfterRead = work;
            };
            work();
            Assert.Empty(new SegmentCheck(rig.Log!, static () => { }).FindDamage());
            rig.Close();
        }
    }

    [Fact]
    public void TheCheckReadsALargeFrameInLittleMemory()
    {
        const int PayloadBytes = 5 << 20;
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node);
        var payload = new byte[PayloadBytes];
        new Random(1).NextBytes(payload);
        log.Append([WalRecord.Entry(new EntryId(1, 1), EntryKind.Normal, payload)]);
        var check = new SegmentCheck(log, static () => { });
        var allocated = Testing.Allocations.OfThread;
        Assert.Empty(check.FindDamage());
        Assert.InRange(Testing.Allocations.OfThread - allocated, 0, PayloadBytes / 10);
        foreach (var at in (int[])[2000, 100_000, PayloadBytes])
        {
            disk.Raw(WalFormat.SegmentName(1))[at] ^= 1;
            _ = Assert.Single(check.FindDamage());
            disk.Raw(WalFormat.SegmentName(1))[at] ^= 1;
        }
    }

    [Fact]
    public void StoredEntriesLeaveAtOnceAndTheirSegmentWaitsForTheOthers()
    {
        var disk = LogOf(entries: 3);
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node);
        log.CloseSegment(1);
        Assert.True(log.TryMarkDamaged(1, out var through));
        Assert.False(log.TryMarkDamaged(1, out _));
        Assert.Equal(3UL, through);

        log.DropDamaged(2);
        Assert.Equal((new EntryId(1, 2), true), (log.BeforeFirst, log.HasDamage));
        Assert.Empty(log.ReadEntries(2, 3, long.MaxValue));
        Assert.Equal(3UL, Assert.Single(log.ReadEntries(3, 3, long.MaxValue)).Id.Index);

        // A new leader replaces the entry that was not committed.
        log.Append([WalRecord.Truncate(3), WalRecord.Entry(new EntryId(2, 3), EntryKind.Empty, default), WalRecord.Entry(new EntryId(2, 4), EntryKind.Empty, default)]);
        log.Sync();
        log.DropDamaged(4);
        Assert.Equal((new EntryId(1, 2), false), (log.BeforeFirst, log.HasDamage));
        Assert.Equal([new EntryId(2, 3)], log.CopyTermRuns());
        Assert.Equal((log.BeforeFirst, new HardState(1, Node)), (WalRecovery.Inspect(disk).BeforeFirst, WalRecovery.Inspect(disk).HardState));
    }

    [Fact]
    public async Task AReaderFlushesTheStoreBeforeTheLogGoes()
    {
        var disk = new SimDisk();
        await using var node = await new EngineHarness(disk).StartAsync();
        await node.CommitAsync(1);
        var (log, last) = (node.Engine.OpenLog(), node.Machine.Last);
        Damage(disk, segment: 1, "zeros");

        node.Machine.OnCheckpoint = static () => throw new IOException("the disk is full");
        _ = Assert.Throws<LogCorruptException>(() => log.Read(1, last.Index, new byte[4096]));
        log.Scrub(static () => { });
        await node.CommitAsync(2);
        Assert.Equal(1UL, node.Engine.Status.FirstLogIndex);

        node.Machine.OnCheckpoint = null;
        Assert.Empty(log.Read(1, last.Index, new byte[4096]));
        Assert.Equal(last, log.BeforeFirst);
        await node.CommitAsync(3);
        Assert.Equal(2, log.Read(last.Index + 1, last.Index + 2, new byte[4096]).Count);
        Assert.False(node.Fatal.IsCompleted);
    }

    [Fact]
    public async Task ASegmentThatTheDiskCannotReadGoesToo()
    {
        var disk = new SimDisk();
        await using var node = await new EngineHarness(disk).StartAsync();
        await node.CommitAsync(1);
        var last = node.Machine.Last;
        disk.AfterRead = static () => throw SimDisk.Error(SimDisk.Eio);
        Assert.Empty(node.Engine.OpenLog().Read(1, last.Index, new byte[4096]));
        Assert.Equal(last.Index + 1, node.Engine.Status.FirstLogIndex);
        await node.CommitAsync(2);
    }

    private static WriteAheadLog Start(SimDisk disk, FakeMachine machine) =>
        EngineStart.OpenOwnLog(disk, WalRig.SmallSegments, machine, NodeIdentity.OpenOrCreate(new SimDisk(), Node, nowMs: 0), Node);

    private static List<EntryId> Replayed(WriteAheadLog log, EntryId after)
    {
        var found = new List<EntryId>();
        log.Replay(after, ulong.MaxValue, entries => found.AddRange(entries.ToArray().Select(static entry => entry.Id)));
        return found;
    }

    private static void Damage(SimDisk disk, ulong segment, string kind)
    {
        var name = WalFormat.SegmentName(segment);
        switch (kind)
        {
            case "header":
                disk.Raw(name)[50] ^= 1;
                break;
            case "frame":
                disk.Raw(name)[SegmentHeader.Bytes + 90] ^= 1;
                break;
            case "zeros":
                disk.Raw(name).AsSpan().Clear();
                break;
            case "cut":
                disk.SetRaw(name, disk.Raw(name)[..1024]);
                break;
            default:
                disk.RemoveRaw(name);
                break;
        }
    }

    /// <summary>With elections, truncations and snapshot markers.</summary>
    private static SimDisk RandomLog(Random random)
    {
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node);
        log.Append([WalRecord.Of(new HardState(1, 0))]);
        for (var i = 0; i < 80; i++)
        {
            var (term, open) = (log.HardState.Term, (ulong)random.NextInt64((long)log.Commit, (long)log.Last.Index + 1));
            log.Append(random.Next(100) switch
            {
                0 => [WalRecord.SnapshotMarker(new EntryId(term, open + 5))],
                < 10 => [WalRecord.Of(new HardState(term + 1, (ulong)i)), WalRecord.Truncate(open + 1)],
                < 30 => [WalRecord.Commit(open)],
                _ => [WalRecord.Entry(new EntryId(term, log.Last.Index + 1), EntryKind.Normal, new byte[random.Next(1500)])],
            });
        }

        log.Sync();
        return disk;
    }

    private static SimDisk LogOf(ulong entries)
    {
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, Node);
        log.Append([WalRecord.Of(new HardState(1, Node))]);
        for (var index = 1UL; index <= entries; index++)
        {
            log.Append([WalRecord.Entry(new EntryId(1, index), EntryKind.Normal, new byte[1000]), WalRecord.Commit(index - 1)]);
            log.Sync();
        }

        return disk;
    }
}
