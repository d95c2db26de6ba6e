using KvNode.Native;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>How much the write buffers take while a flush is held up.</summary>
public sealed class BufferSizeTests : IDisposable
{
    private const long MiB = 1 << 20;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly DiskTestDirectory _directory = new();
    private readonly HeldFlushes _flushes = new();

    private static StoreOptions Options => new()
    {
        Layouts = TestLayouts.All,
        WriteBufferBytes = MiB,
        FirstBufferPart = 0.4,
        FlushInterval = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    };

    public void Dispose()
    {
        _flushes.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task AReplayOfTwoFullBuffersAndTheFirstWritesWaitForNoFlush()
    {
        using var store = Store.Open(_directory.Path, Options);
        await WithoutFlushAsync(store, () =>
        {
            store.BeginReplay();
            FillTo(store, 3.1);
            store.EndReplay();
            FillTo(store, 3.45);
            Assert.InRange(store.Status.BufferBytes, store.BufferSize.BytesMax + (1.4 * MiB), 3.5 * MiB);
        });
        store.Checkpoint();
        Assert.Equal(1.5 * MiB, store.BufferSize.BytesMax);
    }

    [Fact]
    public async Task AReplayOfGrownBuffersGrowsThemUntilWritesEnd()
    {
        using (var before = Store.Open(_directory.Path, Options with { WriteBufferBytes = 64 * MiB }))
        {
            FillTo(before, 10);
        }

        using var store = Store.Open(_directory.Path, Options with { WriteBufferBytesMax = 4 * MiB, AvailableMemory = static () => 1024 * MiB });
        await WithoutFlushAsync(store, () =>
        {
            store.BeginReplay();
            FillTo(store, 3.1);
            Assert.Equal(MiB, store.WriteBufferBytes);
            FillTo(store, 12);
            store.EndReplay();
            Assert.Equal(4 * MiB, store.WriteBufferBytes);
        });
        store.Checkpoint();
        Assert.Equal(MiB, store.WriteBufferBytes);
    }

    [Fact]
    public async Task AStallCountsWhileItLasts()
    {
        using var store = Store.Open(_directory.Path, Options);
        var writer = Task.CompletedTask;
        await WithoutFlushAsync(store, () =>
        {
            FillTo(store, 0.5);
            Assert.True(_flushes.TryFind((int)Patience.TotalMilliseconds));
            store.BeginBatch().SetString("long"u8, new byte[2 * MiB]);
            store.Publish(store.AppliedIndex + 1, 1, 1);
            Assert.Equal(0, store.Status.StallMicroseconds);
            writer = Task.Run(() => Write(store), TestContext.Current.CancellationToken);
            Assert.True(SpinWait.SpinUntil(() => store.Status.StallMicroseconds > 0, Patience));
            Assert.False(writer.IsCompleted);
        });
        await writer;
    }

    [Fact]
    public void TheSizeFollowsTheNeedAndTheMeans()
    {
        using var spares = new SpareMemory(0);
        var size = new BufferSize(_directory.Path, Options with { WriteBufferBytesMax = 8 * MiB, BatchBytesInMemory = 0 }, spares);
        size.Adapt(100 * MiB, isTooSmall: false);
        AssertSize(1);
        size.Adapt(100 * MiB, isTooSmall: true);
        AssertSize(8);
        size.Adapt(5 * MiB, isTooSmall: true);
        AssertSize(8);
        size.Settle(5 * MiB, isTooSmall: true, activeBytes: 0);
        AssertSize(5);
        size.Settle(100 * MiB, isTooSmall: false, activeBytes: 2 * MiB);
        AssertSize(5);
        size.Settle(100 * MiB, isTooSmall: false, activeBytes: MiB);
        AssertSize(4);
        size.Adapt(0, isTooSmall: true);
        AssertSize(1);

        void AssertSize(long mebibytes) => Assert.Equal((mebibytes * MiB, mebibytes * MiB * 3 / 2, mebibytes * MiB * 3), (size.Bytes, size.Spill.FromBytes, spares.BytesMax));
    }

    [Theory]
    [InlineData(1200, 99_000, 99_000, 2000, 100)]
    [InlineData(99_000, 5600, 99_000, 2000, 200)]
    [InlineData(99_000, 38_400, 99_000, 500_000, 300)]
    [InlineData(99_000, 99_000, 2400, 2000, 400)]
    [InlineData(99_000, 99_000, 99_000, 500, 500)]
    public void TheScarcestMeansBoundsTheSize(long memory, long dataDisk, long logDisk, long live, long expected) =>
        Assert.Equal(expected, new BufferMeans(memory, dataDisk, logDisk, live, File: 3 * live).BufferBytes);

    [Theory]
    [InlineData(1, 30)]
    [InlineData(26, 260)]
    [InlineData(3600, 1200)]
    public void TheTimerWaitsLongerAfterALongFlush(int flushSeconds, int pauseSeconds) =>
        Assert.Equal(TimeSpan.FromSeconds(pauseSeconds), FlushTimer.PauseAfter(TimeSpan.FromSeconds(flushSeconds), TimeSpan.FromSeconds(30)));

    [Fact]
    public void AStopThatIsLateLeavesTheStoreAsOfTheLastFlush()
    {
        using (var store = Store.Open(_directory.Path, Options with { StopTime = TimeSpan.Zero }))
        {
            Write(store);
            store.Checkpoint();
            Write(store);
        }

        using var again = Store.Open(_directory.Path, Options);
        Assert.Equal((1UL, 1L), (again.DurableIndex, again.CountKeys()));
    }

    private static void FillTo(Store store, double mebibytes)
    {
        while (store.Status.BufferBytes < mebibytes * MiB)
        {
            Write(store);
        }
    }

    private static void Write(Store store)
    {
        var value = new byte[10_000];
        Random.Shared.NextBytes(value);
        store.BeginBatch().SetString(BitConverter.GetBytes(store.AppliedIndex), value);
        store.Publish(store.AppliedIndex + 1, 1, 1);
    }

    private async Task WithoutFlushAsync(Store store, Action write)
    {
        _flushes.Hold(store);
        try
        {
            await Task.Run(write, TestContext.Current.CancellationToken).WaitAsync(Patience, TestContext.Current.CancellationToken);
        }
        finally
        {
            _flushes.LetGo();
        }
    }
}
