using System.Collections.Concurrent;
using KvNode.Storage.Snapshots;
using Xunit;
using static KvNode.Storage.Tests.CompactionSupport;

namespace KvNode.Storage.Tests;

/// <summary>What a compaction gives back, what it keeps, and each way in which it can end.</summary>
public sealed class CompactionTests : IDisposable
{
    private const int Keys = 5000;
    private const int BufferBytes = 1 << 20;

    private readonly DiskTestDirectory _directory = new();
    private readonly ConcurrentQueue<Exception> _fatal = [];

    public static TheoryData<string> Steps => [.. Enum.GetNames<CompactionStep>()];

    private string Data => Path.Combine(_directory.Path, "data");

    private string DataFile => Store.DataFileIn(Data);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TheFileShrinksAfterMostKeysAreDeleted()
    {
        using var store = Open(bufferBytes: 64 << 20);
        store.Fill(0, 50_000, valueBytes: 400);
        store.Checkpoint();
        var full = store.Status.FileBytes;

        // The deletions are still in the write buffer when the compaction begins.
        store.Write(static view => Enumerable.Range(0, 50_000).Where(static i => i % 25 != 0).ToList().ForEach(i => view.Remove(Key(i))));
        var before = Digest(store);
        store.Compact();
        var status = store.Status;
        Assert.InRange(status.FreeBytes, 0, status.LiveBytes / 4);
        Assert.Equal(before, Digest(store));
        AssertNoCopyIsLeft();

        // On the portable path an open file is as long as its map.
        store.Dispose();
        Assert.InRange(new FileInfo(DataFile).Length, 1, full / 20);
        Assert.Equal((status.FileBytes, status.FileBytes), (new FileInfo(DataFile).Length, status.Compaction.NewFileBytes));
    }

    /// <summary>A compaction waits for the removals, and then measures the store. On a full disk it would refuse if it measured too early.</summary>
    [Fact]
    public void RemovalsArePendingUntilTheLastOnesAreCommitted()
    {
        using var store = Open(bufferBytes: 64 << 20);
        store.Fill(0, FlushPass.RemovalsMax + Keys, valueBytes: 10);
        store.Checkpoint();
        var werePending = new ConcurrentQueue<bool>();
        store.Disk.Watcher = new CommitWatcher(() => werePending.Enqueue(store.Flusher.HasRemovals));
        store.Write(static view => view.Clear());
        store.Checkpoint();
        Until(() => !store.Flusher.HasRemovals && !store.Flusher.IsFlushing);
        Assert.True(werePending.Last());
    }

    [Fact]
    public void PagesThatAreATenthFullCountAsMostlyFree()
    {
        using var store = Open(bufferBytes: 64 << 20);
        store.Fill(0, Keys, valueBytes: 900);
        store.Checkpoint();

        // LMDB merges pages after a deletion, but not after a shorter value.
        store.Fill(0, Keys, valueBytes: 60);
        store.Checkpoint();
        Assert.InRange(store.CompactedBytes, 1, store.LiveBytes / 5);
        AssertTheEstimateHolds(store);
    }

    [Fact]
    public void ThePeakOfTheDataOutlastsTheNextFlush()
    {
        using var store = Open(bufferBytes: 64 << 20);
        store.Fill(0, Keys, valueBytes: 900);
        store.Checkpoint();
        store.Fill(0, Keys, valueBytes: 60);
        store.Checkpoint();
        Assert.InRange(store.Compactor.TakePeakDataBytes(), 5 * store.CompactedBytes, long.MaxValue);
        Assert.InRange(store.Compactor.TakePeakDataBytes(), 0, 2 * store.CompactedBytes);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(1400)]
    [InlineData(2100)]
    [InlineData(4100)]
    public void TheEstimateOfTheCopyHoldsForValuesThatFitPagesBadly(int valueBytes)
    {
        using var store = Open(bufferBytes: 64 << 20);
        var (random, value) = (new Random(1), new byte[valueBytes]);
        store.Write(view =>
        {
            for (var number = 0; number < Keys; number++)
            {
                random.NextBytes(value);
                view.SetString(Key(number), value);
            }
        });
        store.Checkpoint();
        AssertTheEstimateHolds(store);
    }

    [Fact]
    public void TheCopyWaitsForTheRemovalOfAnEmptiedDatabase()
    {
        using var store = Open(bufferBytes: 64 << 20);
        store.Fill(0, 4 * FlushPass.RemovalsMax);
        store.Checkpoint();
        store.Write(static view => view.Clear());
        store.Compact();
        Assert.InRange(store.Status.FileBytes, 1, 200_000);
    }

    [Theory]
    [InlineData(nameof(CompactionStep.Copy))]
    [InlineData(nameof(CompactionStep.PauseFlushes))]
    public void ARemovalThatIsUnderWayGoesOnInTheNewFile(string step)
    {
        using var store = Open();
        using var swapped = new ManualResetEventSlim();
        store.Write(static view =>
        {
            using var hash = view.Map("big"u8);
            for (var field = 0; field < FlushPass.RemovalsMax * 3 / 2; field++)
            {
                _ = hash.Set(Key(field), "value"u8);
            }
        });
        store.OnceAt(Enum.Parse<CompactionStep>(step), () =>
        {
            var index = store.AppliedIndex;
            store.Flusher.Flushed = () => _ = store.DurableIndex == index || swapped.Wait(Patience);
            store.Write(static view => view.Remove("big"u8));
            store.Checkpoint();
        });
        store.Compact();
        Assert.True(store.LiveBytes > 0);
        swapped.Set();
        Until(() => store.LiveBytes == 0);
    }

    /// <summary>The copy takes the index of expiry from a later state than the keys. Its records have no checksums here, and do not fit their keys yet.</summary>
    [Fact]
    public void TimesOfExpiryThatChangeDuringTheCopyAreNoDamage()
    {
        using var store = OpenFilled();
        var expireAtMs = 1L << 45;
        store.Write(view => view.SetString("a"u8, "value"u8, expireAtMs));
        store.Compactor.Failpoint = step =>
        {
            if (step == CompactionStep.Copy)
            {
                store.Write(view => view.SetString("a"u8, "value"u8, ++expireAtMs));
                store.Checkpoint();
            }
        };
        store.Compact();
        Assert.Empty(_fatal);
    }

    [Fact]
    public void OpenViewsAndUnflushedWritesOutlastTheSwap()
    {
        using var store = OpenFilled();
        store.Checkpoint();
        using var view = store.OpenView();
        using (var cursor = view.Scan())
        {
            Assert.True(cursor.MoveNext());
            store.OnceAt(CompactionStep.Swap, () => store.Fill(Keys, 10));
            Assert.Null(store.Compactor.Start());
            Until(() => store.Compactor.Status.Phase == CompactionPhase.Freeing);
            Assert.Equal("the compacted file is the store already, and the node is freeing the old one", store.Compactor.Cancel("late"));
            Assert.Equal(Keys + 10, store.CountKeys());
            store.Checkpoint();
            for (var number = 1; number < Keys; number++)
            {
                Assert.True(cursor.MoveNext());
                Assert.Equal(number, BitConverter.ToInt32(cursor.Value.Join()));
            }

            Assert.False(cursor.MoveNext());
        }

        view.Dispose();
        store.AssertCompacted();
        AssertReopensAs(store, Digest(store));
    }

    [Fact]
    public void ItEndsWhileAWriterAddsKeysAheadOfItAsFastAsItCan()
    {
        using var store = OpenFilled();

        // The copy is far slower than the writer, so only back-pressure lets it arrive.
        store.Compactor.Failpoint = static _ => Thread.Sleep(15);
        Assert.Null(store.Compactor.Start());
        var keys = Keys;
        for (; store.Compactor.Status.Phase is not (CompactionPhase.None or CompactionPhase.Freeing); keys += 100)
        {
            Assert.True(keys < 5_000_000, "the compaction does not catch up");
            store.Fill(keys, 100);
        }

        store.AssertCompacted();
        Assert.Equal(keys, store.CountKeys());
        AssertReopensAs(store, Digest(store));
    }

    [Fact]
    public void FlushesGoOnAndReuseTheOldFileWhileItCopies()
    {
        using var store = OpenFilled();
        var flushes = 0;
        store.Compactor.Failpoint = step =>
        {
            for (var i = 0; i < 3 && step == CompactionStep.Copy && flushes < 30; i++, flushes++)
            {
                store.Fill(0, 500);
                store.Checkpoint();

                // The flusher reads the store's size after a checkpoint. A reader of the copy would stay, because its thread waits here.
                Until(() => store.Status.Readers == 0);
            }
        };
        store.Compact();
        Assert.InRange(flushes, 6, 32);
        Assert.Equal(Keys, store.CountKeys());
    }

    [Fact]
    public void TheMapOfTheCopyGrows()
    {
        var options = new DiskOptions { MapBytes = 256 << 10, MapBytesFloor = 256 << 10 };
        using var store = OpenFilled();
        store.Checkpoint();
        using var target = DiskKeyspace.Open(Path.Combine(_directory.Path, "copy"), options);
        var copy = new KeyspaceCopy(store.Disk, target, stepBytes: 100_000, TestContext.Current.CancellationToken);
        while (!copy.IsComplete)
        {
            copy.CopyStep();
        }

        copy.Finish();
        Assert.Equal(Keys, target.Statistics().Records);
        Assert.True(target.Statistics().MapBytes > options.MapBytes);
    }

    [Fact]
    public void ColdPagesOfChangedKeysAreReadManyAtATimeInBothFiles()
    {
        using var store = Open();
        using var target = NamedState.Open(Path.Combine(_directory.Path, "copy"));
        store.Fill(0, Keys, valueBytes: 400);
        store.Checkpoint();
        var copy = new KeyspaceCopy(store.Disk, target.Disk, stepBytes: long.MaxValue, TestContext.Current.CancellationToken);
        copy.CopyStep();
        using var changes = new ChangedKeys(_directory.Path) { Flush = 1 };
        for (var number = 0; number < Keys; number += 20)
        {
            changes.Add(0, Key(number), valueBytes: 400);
        }

        ColdDisk[] disks = [new(store), new(target)];
        copy.Apply(Assert.Single(changes.ReadBlocks()).Keys.Span);
        Assert.All(disks, static disk => Assert.Equal(ColdPages.ReadsMax, disk.MostInFlight));
        Assert.Equal((0, 0), (disks[0].Faults, disks[1].Faults));
    }

    [Fact]
    public void ACopyThatMissedAChangeIsRefused()
    {
        using var store = OpenFilled();
        store.Checkpoint();
        using var target = DiskKeyspace.Open(Path.Combine(_directory.Path, "copy"), new DiskOptions());
        var copy = new KeyspaceCopy(store.Disk, target, stepBytes: long.MaxValue, TestContext.Current.CancellationToken);
        copy.CopyStep();
        store.Fill(Keys, 1);
        store.Checkpoint();
        Assert.Contains("counts 5001 records, and its copy has 5000", Assert.Throws<DiskFormatException>(copy.Finish).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void ADamagedRecordIsNamedAndNotCopied()
    {
        using (var first = OpenFilled())
        {
            first.Write(static view => view.SetString("victim"u8, "a value that is easy to find"u8));
        }

        var bytes = File.ReadAllBytes(DataFile);
        bytes[bytes.AsSpan().IndexOf("easy to find"u8)] ^= 1;
        File.WriteAllBytes(DataFile, bytes);
        using var store = Open();
        Assert.Null(store.Compactor.Start());
        var status = store.AwaitCompaction();
        Assert.Equal(CompactionOutcome.Failed, status.LastOutcome);
        Assert.Contains("victim", status.LastError, StringComparison.Ordinal);
        Assert.Equal(status.LastError, Assert.Single(_fatal).Message);
        AssertNoCopyIsLeft();
    }

    [Fact]
    public void ItRefusesWithoutRoomAndWhileAnotherOneRuns()
    {
        using var store = OpenFilled();
        store.Checkpoint();
        Assert.Equal("no compaction is in progress", store.Compactor.Cancel("early"));
        var needed = store.CompactedBytes + (2 * BufferBytes) + (16 << 20);
        store.Compactor.FreeBytesOverride = () => needed - 1;
        Assert.Equal($"not enough disk space: the compaction needs {needed} bytes, and {needed - 1} are free", store.Compactor.Start());
        Assert.Equal(new CompactionStatus(), store.Compactor.Status);

        store.Compactor.FreeBytesOverride = () => needed;
        store.OnceAt(CompactionStep.Copy, () => Assert.Equal("a compaction is in progress already", store.Compactor.Start()));
        store.Compact();
    }

    [Theory]
    [MemberData(nameof(Steps))]
    public void ACancelAtAnyStepLeavesTheStoreWorking(string step) =>
        EndAt(step, CompactionOutcome.Cancelled, "on purpose", static store => Assert.Null(store.Compactor.Cancel("on purpose")));

    [Theory]
    [MemberData(nameof(Steps))]
    public void AnErrorAtAnyStepLeavesTheStoreWorking(string step) =>
        EndAt(step, CompactionOutcome.Failed, "on purpose", static _ => throw new IOException("on purpose"));

    [Fact]
    public void ItGivesUpBeforeTheDiskIsFull()
    {
        using var store = OpenFilled();
        var free = long.MaxValue;
        store.Compactor.FreeBytesOverride = () => free;
        store.OnceAt(CompactionStep.Copy, () => free = 1000);
        Assert.Null(store.Compactor.Start());
        Assert.StartsWith("the disk is nearly full: 1000 bytes are free", store.AwaitCompaction().LastError, StringComparison.Ordinal);
        AssertNoCopyIsLeft();
    }

    [Theory]
    [MemberData(nameof(Steps))]
    public void AnInstallAtAnyStepEndsIt(string step)
    {
        using var store = OpenFilled();
        using var reached = new ManualResetEventSlim();
        using var cancelled = new ManualResetEventSlim();
        At(store, step, () =>
        {
            reached.Set();

            // At() writes in the step after Prepare, and no write may run beside an install.
            Until(() => step == nameof(CompactionStep.Prepare) ? cancelled.IsSet : store.Files.IsInstalling);
        });
        Assert.Null(store.Compactor.Start());
        Assert.True(reached.Wait(Patience, TestContext.Current.CancellationToken));
        using (var install = StoreInstall.Begin(store, NamedState.Manifest(77)))
        {
            cancelled.Set();
            NamedState.Feed(install, NamedState.File(77));
            install.Commit();

            // The compaction may have come to its swap before the install told it.
            var status = store.AwaitCompaction();
            Assert.True(status.LastError == "the node is installing a snapshot" || status.LastOutcome == CompactionOutcome.Done, status.LastError);
            Assert.Equal("the node is installing a snapshot", store.Compactor.Start());
        }

        store.Compactor.Failpoint = null;
        store.Compact();
        store.Dispose();
        Assert.Equal((77UL, 77UL), NamedState.Reopen(Data));
    }

    [Theory]
    [MemberData(nameof(Steps))]
    public void ClosingTheStoreAtAnyStepEndsItAndFlushesAll(string step)
    {
        using var store = OpenFilled();
        using var reached = new ManualResetEventSlim();
        At(store, step, () =>
        {
            reached.Set();
            Until(() => store.Compactor.Start() == "the node is stopping");
        });
        Assert.Null(store.Compactor.Start());
        Assert.True(reached.Wait(Patience, TestContext.Current.CancellationToken));
        store.Fill(Keys, 10);
        var digest = Digest(store);
        store.Dispose();
        Assert.Equal("the node is stopping", store.Compactor.Status.LastError);
        AssertNoCopyIsLeft();
        AssertReopensAs(store, digest);
    }

    [Fact]
    public void AKillAtAnyStepLeavesTheWholeStore()
    {
        var images = new List<string>();
        using var store = OpenFilled();
        store.Checkpoint();
        var digest = Digest(store);
        store.Compactor.Failpoint = _ => TakeImage();
        store.Files.Failpoint = _ => TakeImage();
        store.Compact();
        Assert.InRange(images.Count, 10, 30);
        foreach (var image in images)
        {
            Assert.Empty(Store.Verify(image, TestLayouts.All).Findings);
            using var found = NamedState.Open(image);
            Assert.Equal(digest, Digest(found));
            NamedState.AssertOnlyOneStoreIn(image);
        }

        void TakeImage()
        {
            images.Add(Path.Combine(_directory.Path, $"image{images.Count}"));
            NamedState.CopyDirectory(Data, images[^1]);
        }
    }

    [Theory]
    [InlineData(nameof(InstallStep.RenameData), false)]
    [InlineData(nameof(InstallStep.SyncDirectory), true)]
    [InlineData(nameof(InstallStep.RenameLock), true)]
    public void AnErrorOfTheSwapIsFatalOnlyAfterTheRename(string step, bool isFatal)
    {
        using var store = OpenFilled();
        var digest = Digest(store);
        store.Files.Failpoint = at => _ = at.ToString() == step ? throw new IOException("on purpose") : 0;
        Assert.Null(store.Compactor.Start());
        Assert.Equal("on purpose", store.AwaitCompaction().LastError);
        Assert.Equal(isFatal, _fatal.TryDequeue(out _));
        if (!isFatal)
        {
            store.Fill(Keys, 1);
            store.Checkpoint();
            digest = Digest(store);
        }

        AssertReopensAs(store, digest);
    }

    private static void AssertTheEstimateHolds(Store store)
    {
        var estimate = store.CompactedBytes;
        store.Compact();
        Assert.InRange(store.LiveBytes, estimate / 2, estimate * 3 / 2);
    }

    private static StoreDigest Digest(Store store) => store.ComputeDigest(TestContext.Current.CancellationToken);

    /// <summary>Calls the action once at the step. A flush during the copy makes sure that there are changes to apply.</summary>
    private static void At(Store store, string step, Action action)
    {
        store.OnceAt(CompactionStep.Copy, () =>
        {
            store.Fill(0, 1, valueBytes: 50);
            store.Checkpoint();
        });
        var flush = store.Compactor.Failpoint;
        store.OnceAt(Enum.Parse<CompactionStep>(step), action);
        store.Compactor.Failpoint = flush + store.Compactor.Failpoint;
    }

    private void EndAt(string step, CompactionOutcome outcome, string error, Action<Store> end)
    {
        using var store = OpenFilled();
        At(store, step, () => end(store));
        Assert.Null(store.Compactor.Start());
        var status = store.AwaitCompaction();
        Assert.Equal((outcome, error), (status.LastOutcome, status.LastError));
        AssertNoCopyIsLeft();
        store.Fill(Keys, 10);
        store.Checkpoint();
        store.Compact();
        Assert.Equal(Keys + 10, store.CountKeys());
        AssertReopensAs(store, Digest(store));
    }

    private void AssertNoCopyIsLeft() => NamedState.AssertOnlyOneStoreIn(Data);

    private void AssertReopensAs(Store store, StoreDigest digest)
    {
        store.Dispose();
        Assert.Empty(_fatal);
        Assert.Empty(Store.Verify(Data, TestLayouts.All).Findings);
        using var again = Open();
        Assert.Equal(digest, Digest(again));
    }

    private Store OpenFilled()
    {
        var store = Open();
        store.Fill(0, Keys);
        return store;
    }

    private Store Open(long bufferBytes = BufferBytes) =>
        Store.Open(Data, new StoreOptions { Layouts = TestLayouts.All, WriteBufferBytes = bufferBytes, FlushInterval = TimeSpan.FromHours(1), Fatal = _fatal.Enqueue });

    private sealed class CommitWatcher(Action committed) : IDiskWatcher
    {
        public void Begin()
        {
        }

        public void Change(int table, ReadOnlySpan<byte> key, int valueBytes)
        {
        }

        public void Committed() => committed();
    }
}
