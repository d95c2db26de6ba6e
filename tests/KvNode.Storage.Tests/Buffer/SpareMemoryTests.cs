using KvNode.Native;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The memory of flushed buffers: who gets it next, and when the kernel does.</summary>
public sealed unsafe class SpareMemoryTests
{
    private const int Chunk = 4 << 20;

    private static readonly TimeSpan WaitMax = TimeSpan.FromMinutes(2);

    [Fact]
    public void AMappingComesBackAsZeros()
    {
        using var spares = new SpareMemory(2 * Chunk);
        var first = spares.Take(Chunk);
        new Span<byte>(first, Chunk).Fill(1);
        spares.Return(first, Chunk);
        Assert.Equal(Chunk, spares.SpareBytes);
        var second = spares.Take(Chunk);
        Assert.True(first == second);
        Assert.False(new Span<byte>(second, Chunk).ContainsAnyExcept((byte)0));
        spares.Return(second, Chunk);
    }

    [Fact]
    public void SpareMappingsMakeRoomForOtherSizes()
    {
        const int Odd = Chunk + 8;
        using var spares = new SpareMemory(3 * Chunk);
        foreach (var memory in Enumerable.Range(0, 5).Select(_ => (nint)spares.Take(Chunk)).ToArray())
        {
            spares.Return((byte*)memory, Chunk);
        }

        Assert.Equal(3 * Chunk, spares.SpareBytes);
        spares.Return(spares.Take(Odd), Odd);
        Assert.Equal(Chunk, spares.SpareBytes);
    }

    [Fact]
    public void APreparedMappingBecomesSpare()
    {
        using var spares = new SpareMemory(Chunk);
        spares.Prepare(Chunk);
        Assert.True(SpinWait.SpinUntil(() => spares.SpareBytes == Chunk, WaitMax));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AnIdleStoreKeepsNone(bool isHeldByView)
    {
        using var directory = new DiskTestDirectory();
        using var store = Store.Open(directory.Path, new StoreOptions
        {
            Layouts = TestLayouts.All,
            FlushInterval = isHeldByView ? TimeSpan.FromMilliseconds(100) : TimeSpan.FromHours(1),
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
        StoreReadView? view;
        using (var batch = new TestBatch(store, 1))
        {
            batch.View.SetString("k"u8, "v"u8);
            view = isHeldByView ? store.OpenView() : null;
        }

        store.Checkpoint();
        Assert.True(SpinWait.SpinUntil(() => !isHeldByView || store.KeptBufferBytes > 0, WaitMax));
        view?.Dispose();
        if (!isHeldByView)
        {
            // The flush thread has let the first buffer go when it has made a second flush.
            new TestBatch(store, 2).Dispose();
            store.Checkpoint();
        }

        Assert.True(SpinWait.SpinUntil(() => store.SpareBytes == 0, WaitMax));
    }
}
