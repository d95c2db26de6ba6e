using System.Collections.Concurrent;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>The log's thread and the one that writes in its place.</summary>
public sealed class PersistStageTests
{
    /// <summary>A lone node's first entry is written by another thread as soon as its campaign's state is durable, while the
    /// log's own thread is on its way back to sleep.</summary>
    [Fact]
    public void TheThreadGoesOnWhenAnotherWritesRightAfterIt()
    {
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, newLogId: 1);
        using var isSyncing = new ManualResetEventSlim();
        using var goOn = new ManualResetEventSlim();
        using var persisted = new BlockingCollection<ulong>();
        Thread? other = null;
        PersistStage? stage = null;
        stage = new PersistStage(log, new PersistOptions(), sequence =>
        {
            if (sequence == 1)
            {
                disk.Fault = (operation, _) =>
                {
                    if (operation == DiskOperation.SyncData)
                    {
                        isSyncing.Set();
                        goOn.Wait();
                    }
                };
                other = new Thread(() => Assert.True(stage!.TryRunHere(Entry(2), out _)));
                other.Start();
                isSyncing.Wait();
            }

            persisted.Add(sequence);
        });
        var thread = new Thread(stage.Run);
        thread.Start();
        stage.Submit(new PersistRequest { Sequence = 1, HardState = new HardState(1, 0) }, install: null);
        Assert.Equal(1ul, Next(persisted));
        Thread.Sleep(50);
        goOn.Set();
        other!.Join();
        stage.Submit(Entry(3), install: null);
        Assert.Equal(3ul, Next(persisted));
        stage.Close();
        thread.Join();
    }

    /// <summary>The thread that polls the sockets writes while that is short. It cannot wait for room on a full disk, and nothing may be
    /// left lying.</summary>
    [Fact]
    public void TheThreadTakesOverWhatAnotherCannotFinish()
    {
        using var log = WriteAheadLog.Open(new SimDisk(), WalRig.SmallSegments, newLogId: 1);
        using var persisted = new BlockingCollection<ulong>();
        var refusal = (string?)null;
        var stage = new PersistStage(
            log,
            new PersistOptions { EntryRefusal = () => Volatile.Read(ref refusal), ResumeInterval = TimeSpan.FromMilliseconds(1), ShortSyncMicroseconds = long.MaxValue },
            persisted.Add);
        stage.Submit(new PersistRequest { Sequence = 1, HardState = new HardState(1, 0) }, install: null, wakes: false);
        stage.RunHereIfShort();
        Assert.Equal([1ul], persisted);
        _ = Next(persisted);

        var thread = new Thread(stage.Run);
        thread.Start();
        Volatile.Write(ref refusal, "the store is full");
        stage.Submit(
            new PersistRequest { Sequence = 2, Entries = new[] { new LogEntry(new EntryId(1, 1), EntryKind.Normal, new byte[10]) } },
            install: null,
            wakes: false);
        stage.RunHereIfShort();

        // The thread may have taken the write first.
        Assert.True(SpinWait.SpinUntil(() => stage.Refusal is not null, EngineHarness.Patience));
        Assert.Empty(persisted);
        Volatile.Write(ref refusal, null);
        Assert.Equal(2ul, Next(persisted));

        stage.Submit(Entry(3), install: null, wakes: false);
        stage.RunHereIfShort();
        Assert.Equal(3ul, Next(persisted));
        stage.Close();
        thread.Join();
    }

    [Fact]
    public void AWriteThatFindsNoRoomIsRememberedWhenSmallerOnesStillDo()
    {
        using var log = WriteAheadLog.Open(new SimDisk { Capacity = 60_000 }, WalRig.SmallSegments, newLogId: 1);
        log.Append([WalRecord.Of(new HardState(1, 0))]);
        var stage = new PersistStage(log, new PersistOptions(), static _ => { });
        var large = new PersistRequest { Sequence = 1, Entries = new[] { new LogEntry(new EntryId(1, 1), EntryKind.Normal, new byte[100_000]) } };
        Assert.True(stage.TryRunHere(large, out var refusal));
        Assert.NotNull(refusal);
        Assert.Null(stage.Refusal);
        Assert.Equal(refusal, stage.TakeLastRefusal());
        Assert.Null(stage.TakeLastRefusal());
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1000, true)]
    public void LongWritesAndThoseToABusyDiskAreTheThreads(long shortBytes, bool isBusy)
    {
        using var log = WriteAheadLog.Open(new SimDisk(), WalRig.SmallSegments, newLogId: 1);
        using var persisted = new BlockingCollection<ulong>();
        var writer = 0;
        var stage = new PersistStage(log, new PersistOptions { ShortWriteBytes = shortBytes, IsDiskBusy = () => isBusy }, sequence =>
        {
            writer = Environment.CurrentManagedThreadId;
            persisted.Add(sequence);
        });
        var thread = new Thread(stage.Run);
        thread.Start();
        stage.Submit(new PersistRequest { Sequence = 1, HardState = new HardState(1, 0) }, install: null, wakes: false);
        stage.RunHereIfShort();
        Assert.Equal(1ul, Next(persisted));
        Assert.Equal(thread.ManagedThreadId, writer);
        stage.Close();
        thread.Join();
    }

    /// <summary>Two leaders of one term would be the price: their entries look the same to every check.</summary>
    [Theory]
    [InlineData(Durability.Low)]
    [InlineData(Durability.Medium)]
    [InlineData(Durability.High)]
    public void AVoteSurvivesPowerLossAtEveryDurability(Durability durability)
    {
        var disk = new SimDisk();
        using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, newLogId: 1);
        var stage = new PersistStage(log, new PersistOptions { Durability = durability }, static _ => { });
        stage.Submit(new PersistRequest { Sequence = 1, HardState = new HardState(5, 2) }, install: null);
        Assert.True(stage.TryBegin());
        Assert.True(stage.TryFinish());
        for (var seed = 0; seed < 20; seed++)
        {
            using var again = WriteAheadLog.Open(disk.AfterPowerLoss(new Random(seed)), WalRig.SmallSegments, newLogId: 1);
            Assert.Equal(new HardState(5, 2), again.HardState);
        }
    }

    /// <summary>Elections rest on it: who has a change in its log knows the one before to be committed. Wherever the writing
    /// ends.</summary>
    /// <summary>Such a follower would fill its memory and its log with entries that it cannot apply.</summary>
    [Fact]
    public void ANodeTakesNoEntriesWhileItsStoreIsFullAndStillVotes()
    {
        using var log = WriteAheadLog.Open(new SimDisk(), WalRig.SmallSegments, newLogId: 1);
        var refusal = (string?)"the store is full";
        var stage = new PersistStage(log, new PersistOptions { EntryRefusal = () => refusal }, static _ => { });
        stage.Submit(new PersistRequest { Sequence = 1, HardState = new HardState(1, 0) }, install: null);
        Assert.True(stage.TryBegin() && stage.TryFinish());
        var entry = new LogEntry(new EntryId(1, 1), EntryKind.Normal, new byte[10]);
        stage.Submit(new PersistRequest { Sequence = 2, Entries = new[] { entry } }, install: null);
        Assert.True(stage.TryBegin());
        Assert.False(stage.TryFinish());
        Assert.Equal(refusal, stage.Refusal);
        refusal = null;
        Assert.True(stage.TryFinish());
        Assert.Null(stage.Refusal);
        Assert.NotEqual(0ul, log.Last.Index);
    }

    [Fact]
    public void AChangeIsNeverOnDiskWithoutTheCommitOfTheOneBefore()
    {
        for (var last = 1; last <= 4; last++)
        {
            var disk = new SimDisk();
            using var log = WriteAheadLog.Open(disk, WalRig.SmallSegments, newLogId: 1);
            log.Append([WalRecord.Of(new HardState(1, 0)), WalRecord.SnapshotMarker(new EntryId(1, 5))]);
            log.Sync();
            var stage = new PersistStage(log, new PersistOptions { FrameBytesMax = 1 }, static _ => { });
            stage.Submit(
                new PersistRequest { Sequence = 1, Entries = new[] { Change(6, 4), Change(7, 5) }, Commit = 6 }, install: null);
            Assert.True(stage.TryBegin());
            var writes = 0;
            disk.Fault = (operation, _) =>
            {
                writes += operation == DiskOperation.Write ? 1 : 0;
                if (writes == last)
                {
                    disk.Kill();
                }
            };
            _ = Record.Exception(() => stage.TryFinish());
            using var again = WriteAheadLog.Open(disk.AfterKill(), WalRig.SmallSegments, newLogId: 1);
            Assert.True(again.Last.Index < 7 || again.Commit >= 6, $"the log ends at {again.Last}, committed is {again.Commit}");
        }
    }

    /// <summary>The state machine's thread has failed and ends the node: the log must not restart at a state that is not there.</summary>
    [Fact]
    public void ANodeThatFailsInstallsNothing()
    {
        var position = new EntryId(1, 5);
        using var log = WriteAheadLog.Open(new SimDisk(), WalRig.SmallSegments, newLogId: 1);
        log.Append([WalRecord.Of(new HardState(1, 0)), WalRecord.SnapshotMarker(position)]);
        var apply = new ApplyStage(
            new FakeMachine(position), new PendingProposals(), EngineState.Decode(default), position.Index, new NodeStart(1, 1), static _ => { });
        var stage = new PersistStage(log, new PersistOptions(), static _ => { });
        stage.Submit(
            new PersistRequest { Sequence = 1, Snapshot = new EntryId(1, 100) },
            () => apply.Replace(100, new EngineState(), static () => Assert.Fail("installed")));
        Assert.True(stage.TryBegin());
        apply.Abandon();
        _ = Assert.Throws<InvalidOperationException>(() => stage.TryFinish());
        Assert.Equal(position, log.BeforeFirst);
    }

    private static LogEntry Change(ulong index, ulong node) => new(
        new EntryId(1, index),
        EntryKind.Configuration,
        new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, node, "n")]).Encode());

    private static ulong Next(BlockingCollection<ulong> persisted)
    {
        Assert.True(persisted.TryTake(out var sequence, TimeSpan.FromSeconds(60)), "nothing was written any more");
        return sequence;
    }

    /// <summary>Sequence 2 writes entry 1, and so on.</summary>
    private static PersistRequest Entry(ulong sequence) => new()
    {
        Sequence = sequence,
        Entries = new[] { new LogEntry(new EntryId(1, sequence - 1), EntryKind.Empty, default) },
    };
}
