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
