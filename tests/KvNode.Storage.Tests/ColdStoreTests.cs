using System.Text;
using KvNode.Native;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>A store whose pages are not in memory: what it reads, and how much of it at a time.</summary>
public sealed class ColdStoreTests : IDisposable
{
    private const int Keys = 20_000;

    // Nine keys share a leaf.
    private const int Leaves = Keys / 9;

    private readonly DiskTestDirectory _directory = new();
    private Store _store;
    private long _availableBytes;

    public ColdStoreTests()
    {
        _store = Open();
        Write(step: 1, new byte[400]);
        _store.Checkpoint();
    }

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AViewThatMustNotWaitNamesOnePageAfterTheOther()
    {
        var disk = new ColdDisk(_store);
        using var view = _store.OpenView();
        var cold = view.Cold = new ColdPages();
        for (var depth = 0; depth < 3; depth++)
        {
            _ = Assert.Throws<ColdPageException>(() => view.Exists(Key(7)));
            Assert.Equal(1, cold.Count);
            cold.Fetch();
        }

        Assert.True(view.Exists(Key(7)));
        Assert.Equal((3, 0), (disk.Reads, disk.Faults));
    }

    [Fact]
    public void ARecordThatWasReadLatelyIsColdAgainAfterItsEviction()
    {
        var disk = new ColdDisk(_store);
        using var view = _store.OpenView();
        Assert.True(SpinWait.SpinUntil(
            () => Enumerable.Range(0, Keys).All(i => view.Exists(Key(i))) && view.Layers.Disk.Leaves!.TryGet(0, Key(7), KeyHash.Of(0, Key(7)), out _),
            TimeSpan.FromMinutes(1)));
        disk.Evict();
        view.Cold = new ColdPages();
        _ = Assert.Throws<ColdPageException>(() => view.Exists(Key(7)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AWalkReadsAheadAndOnlyItsBranchesAlone(bool isDescending)
    {
        var disk = new ColdDisk(_store);
        Assert.Equal(Keys, Walk(isDescending, Keys));
        Assert.InRange(disk.Reads, Leaves, Leaves + 30);
        Assert.InRange(disk.Faults, 1, 30);
        Assert.InRange(disk.MostInFlight, 100, 1000);
    }

    [Fact]
    public void BusyCachedPagesShareTheirQuestionsToTheKernel()
    {
        var disk = new ColdDisk(_store);
        disk.CacheAllButFirst(_store.Status.FileBytes);
        Assert.Equal(Keys, Walk(isDescending: false, Keys));
        Assert.InRange(disk.Questions, 1, Leaves / 4);
    }

    [Fact]
    public void AShortWalkReadsLittleAhead()
    {
        var disk = new ColdDisk(_store);
        _ = Walk(isDescending: false, 12);
        Assert.InRange(disk.Reads, 4, 6);
    }

    [Fact]
    public void AWalkAsksForTheNextLongValuesTogether()
    {
        Write(step: 40, new byte[10_000]);
        _store.Checkpoint();
        var disk = new ColdDisk(_store);
        _ = Walk(isDescending: false, Keys);
        Assert.InRange(disk.Reads, Leaves + (3 * Keys / 40), Leaves + (3 * Keys / 40) + 30);
    }

    [Fact]
    public void AFlushAndACountReadManyPagesAtATime()
    {
        var disk = new ColdDisk(_store);
        Write(step: 20, new byte[400]);
        Assert.Equal(0, disk.Reads);
        Assert.Equal(Keys, _store.CountKeys());
        AssertReadTogether(faults: 0);

        // The writer begins with the way to the table's last key, page by page.
        disk.Evict();
        _store.Checkpoint();
        AssertReadTogether(faults: 2);

        void AssertReadTogether(int faults)
        {
            Assert.InRange(disk.Reads, Keys / 20, (Keys / 20) + 30);
            Assert.Equal((faults, ColdPages.ReadsMax), (disk.Faults, disk.MostInFlight));
        }
    }

    /// <summary>One or two leaves in ten are cold, so 64 keys would have about one read.</summary>
    [Fact]
    public void AFlushReadsTheColdValuesBesideItsNewKeysTogetherAndOnce()
    {
        Write(step: 10, new byte[3000]);
        _store.Dispose();
        _store = Open();
        var disk = new ColdDisk(_store);
        Assert.InRange(InsertBeside("aaa"), Keys / 10, Keys);
        Assert.InRange(disk.RoundTrips, 1, Keys / 100);
        disk.Evict();
        Assert.InRange(InsertBeside("---"), 1, Leaves * 3 / 2);

        long InsertBeside(string suffix)
        {
            var reads = disk.Reads;
            var batch = _store.BeginBatch();
            for (var i = 0; i < Keys; i += 10)
            {
                batch.SetString([.. Key(i), .. Encoding.ASCII.GetBytes(suffix)], "1"u8);
            }

            _store.Publish(_store.AppliedIndex + 1, 1, 1);
            disk.ShowColdPage();
            _store.Checkpoint();
            return disk.Reads - reads;
        }
    }

    [Fact]
    public void AFlushReadsTogetherAlsoIfFewPagesAreCold()
    {
        var disk = new ColdDisk(_store);
        using (var view = _store.OpenView())
        {
            Assert.All(Enumerable.Range(0, Keys).Where(static i => i % 90 >= 18), i => Assert.True(view.Exists(Key(i))));
        }

        var (reads, roundTrips) = (disk.Reads, disk.RoundTrips);
        Write(step: 1, new byte[400]);
        disk.ShowColdPage();
        _store.Checkpoint();
        Assert.InRange(disk.Reads - reads, Leaves / 12, Leaves / 4);
        Assert.InRange(disk.RoundTrips - roundTrips, 1, 30);
    }

    [Theory]
    [InlineData(20, 2, true)]
    [InlineData(20, 1, false)]
    [InlineData(32, 2, false)]
    public void AFlushThatNeedsManyPagesReadsAFileThatFitsIntoMemory(int step, int filesInMemory, bool readsAll)
    {
        _availableBytes = filesInMemory * _store.Status.FileBytes;
        var disk = new ColdDisk(_store);
        Write(step, new byte[400]);
        _store.Checkpoint();
        Assert.Equal(readsAll, disk.Reads >= Leaves);
        Assert.InRange(disk.MostInFlight, 1, 128);
    }

    [Fact]
    public void AReplayThatIsBlockedReadsTheFile()
    {
        _availableBytes = long.MaxValue;
        var disk = new ColdDisk(_store);
        _store.BeginReplay();
        for (var batch = 0; batch < 600 && disk.Reads < Leaves; batch++)
        {
            _store.BeginBatch().SetString(Key(0), [1]);

            // In the place of page faults.
            Thread.Sleep(100);
            _store.Publish(_store.AppliedIndex + 1, 1, 1);
        }

        Assert.InRange(disk.Reads, Leaves, 2 * Leaves);
    }

    /// <summary>The apply thread takes over at the end of a replay. It has used less CPU time than the replaying one, which must not count as a wait.</summary>
    [Fact]
    public void ABatchOnAnotherThreadIsNoReasonToReadTheFile()
    {
        _availableBytes = long.MaxValue;
        var disk = new ColdDisk(_store);
        var warmer = new ReplayWarmer(_store.Options);
        Thread.SpinWait(1_000_000);
        warmer.BeginBatch(_store.Disk);
        warmer.EndBatch();

        // The warmer judges no shorter interval.
        Thread.Sleep(300);
        var other = new Thread(() => warmer.BeginBatch(_store.Disk));
        other.Start();
        other.Join();
        Assert.Equal(0, disk.Reads);
    }

    [Theory]
    [InlineData(900, 100, false)]
    [InlineData(400, 600, false)]
    [InlineData(990, 300, true)]
    public void AReplayReadsTheFileOnlyIfItWaitsWithinItsBatches(int blockedSeconds, int secondsInBatches, bool readsAll)
    {
        _availableBytes = long.MaxValue;
        var disk = new ColdDisk(_store);
        new ReplayWarmer(_store.Options).Look(_store.Disk, TimeSpan.FromSeconds(1000), TimeSpan.FromSeconds(blockedSeconds), TimeSpan.FromSeconds(secondsInBatches));
        Assert.Equal(readsAll, disk.Reads >= Leaves);
    }

    /// <summary>The kernel's own cache. A file system that keeps all in memory has nothing to drop.</summary>
    [Fact]
    public void ALookupBringsOnlyItsOwnPagesFromTheDisk()
    {
        var before = ReopenCold();
        Assert.True(_store.HasColdPages);
        using var view = _store.OpenView();
        Assert.All(Enumerable.Range(1, 10), i => Assert.True(view.Exists(Key(i * Keys / 11))));
        Assert.InRange(CountCached() - before, int.MinValue, 30);
    }

    [Fact]
    public void TheScrubLeavesThePageCacheAsItWas()
    {
        var before = ReopenCold();
        Assert.Equal(Keys, Scrub());
        Assert.InRange(CountCached() - before, int.MinValue, Leaves / 10);
    }

    /// <summary>Readers check a page and a long value only once.</summary>
    [Theory]
    [InlineData("key:000000001234", 15)]
    [InlineData("rots here", 0)]
    public void TheScrubFindsDamageThatComesWhileTheStoreIsOpen(string text, int offset)
    {
        var batch = _store.BeginBatch();
        batch.SetString("long"u8, [.. new byte[10_000], .. "rots here"u8]);
        _store.Publish(_store.AppliedIndex + 1, 1, 1);
        _store.Checkpoint();
        Assert.Equal(Keys + 1, Scrub());

        var path = Store.DataFileIn(_directory.Path);
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        var bytes = new byte[RandomAccess.GetLength(file)];
        _ = RandomAccess.Read(file, bytes, 0);
        RandomAccess.Write(file, "X"u8, bytes.AsSpan().IndexOf(Encoding.ASCII.GetBytes(text)) + offset);
        Assert.True(StoreDamage.Explains(Assert.ThrowsAny<Exception>(() => Scrub()).GetBaseException()));
    }

    /// <returns>The number of records.</returns>
    private long Scrub()
    {
        var (hasher, range, records) = (new RangeHasher(), new RangeDigest(0, [], 0), 0L);
        do
        {
            using var view = _store.OpenView();
            range = hasher.Hash(view, range.End);
            records += range.Records;
        }
        while (range.End.Length > 0);

        return records;
    }

    /// <returns>The pages that the start has read.</returns>
    private int ReopenCold()
    {
        _store.Dispose();
        using (var file = File.OpenHandle(Store.DataFileIn(_directory.Path)))
        {
            PageCache.Drop(file, 0, 0);
        }

        // The start would read all leaves of so small a file.
        _store = Open(PageScope.Branches);
        var cached = CountCached();
        Assert.SkipWhen(cached > Leaves / 2, "the file system has kept the file in memory");
        return cached;
    }

    private unsafe int CountCached()
    {
        var pages = new byte[_store.Status.FileBytes / Environment.SystemPageSize];
        PageCache.FindCached(_store.Disk.Map.Start, pages);
        return pages.Count(static page => (page & 1) != 0);
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"key:{number:D12}");

    private Store Open(PageScope? scope = null) => Store.Open(_directory.Path, new StoreOptions
    {
        StartScope = scope,
        Layouts = TestLayouts.All,
        AvailableMemory = () => _availableBytes,
        FlushInterval = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    private void Write(int step, byte[] value)
    {
        var batch = _store.BeginBatch();
        for (var i = 0; i < Keys; i += step)
        {
            batch.SetString(Key(i), value);
        }

        _store.Publish(_store.AppliedIndex + 1, 1, 1);
    }

    private int Walk(bool isDescending, int keysMax)
    {
        using var view = _store.OpenView();
        using var keys = view.Scan(new KeyRange { Descending = isDescending });
        var count = 0;
        while (count < keysMax && keys.MoveNext())
        {
            count += keys.Value.Length == 0 ? 0 : 1;
        }

        return count;
    }
}
