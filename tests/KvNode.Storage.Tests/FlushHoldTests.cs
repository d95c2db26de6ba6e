using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The flush of a replayed buffer waits for the node's first reply.</summary>
public sealed class FlushHoldTests : IDisposable
{
    private const long MiB = 1 << 20;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly DiskTestDirectory _directory = new();

    private static StoreOptions Options => new()
    {
        Layouts = TestLayouts.All,
        WriteBufferBytes = MiB,
        FlushInterval = TimeSpan.FromHours(1),
        FirstReplyWait = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    };

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(1.4)]
    [InlineData(2.5)]
    public void AReplayIsFlushedAfterTheFirstReply(double buffers)
    {
        using var store = OpenHeld(buffers);
        store.NoteFirstReply();
        AwaitFlush(store);
    }

    [Fact]
    public void ANodeWithoutClientsFlushesToo()
    {
        using var store = Store.Open(_directory.Path, Options with { FirstReplyWait = TimeSpan.FromMilliseconds(1) });
        Replay(store, 2.5);
        AwaitHeld(store);
        store.EndReplay();
        AwaitFlush(store);
    }

    [Fact]
    public void WritersEndTheHoldBeforeTheyRunOutOfRoom()
    {
        using var store = OpenHeld(2.5);
        FillTo(store, 2.7);
        AwaitFlush(store);
    }

    [Fact]
    public async Task AReplayThatDoesNotFitIsFlushedWithinTheMemoryLimit()
    {
        using var store = Store.Open(_directory.Path, Options);
        var bytesMax = 0L;
        await InTimeAsync(() =>
        {
            store.BeginReplay();
            while (store.AppliedIndex < 1000)
            {
                Write(store);
                bytesMax = Math.Max(bytesMax, store.Status.BufferBytes);
            }
        });
        Assert.InRange(bytesMax, 3 * MiB, 3.5 * MiB);

        // A flush that has made room does not end the hold of the later ones.
        store.RequestFlush();
        Assert.True(SpinWait.SpinUntil(() => store.Flusher.Hold.IsWaiting, Patience));
    }

    [Fact]
    public void ASmallReplayHoldsNothing()
    {
        using var store = Store.Open(_directory.Path, Options);
        store.BeginReplay();
        Write(store);
        store.EndReplay();
        store.RequestFlush();
        AwaitFlush(store);
    }

    [Fact]
    public async Task ACheckpointDoesNotWaitForAClient()
    {
        using var store = OpenHeld(2.5);
        await InTimeAsync(store.Checkpoint);
        Assert.Equal(store.AppliedIndex, store.DurableIndex);
    }

    [Fact]
    public async Task AnInstallOrACompactionDoesNotWaitForAClient()
    {
        using var store = OpenHeld(2.5);
        await InTimeAsync(() => store.Flusher.Suspend(TestContext.Current.CancellationToken));
        store.Flusher.Resume();
    }

    [Fact]
    public async Task AStopFlushesTheHeldBuffer()
    {
        var store = OpenHeld(2.5);
        var applied = store.AppliedIndex;
        await InTimeAsync(store.Dispose);
        using var again = Store.Open(_directory.Path, Options);
        Assert.Equal(applied, again.DurableIndex);
    }

    private static Task InTimeAsync(Action action) => Task.Run(action, TestContext.Current.CancellationToken).WaitAsync(Patience, TestContext.Current.CancellationToken);

    private static void Replay(Store store, double buffers)
    {
        store.BeginReplay();
        FillTo(store, buffers);
    }

    private static void AwaitHeld(Store store)
    {
        Assert.True(SpinWait.SpinUntil(() => store.Flusher.Hold.IsWaiting || store.DurableIndex > 0, Patience));
        Assert.Equal(0UL, store.DurableIndex);
    }

    private static void AwaitFlush(Store store) => Assert.True(SpinWait.SpinUntil(() => store.DurableIndex > 0, Patience));

    private static void FillTo(Store store, double buffers)
    {
        while (store.Status.BufferBytes < buffers * MiB && store.DurableIndex == 0)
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

    private Store OpenHeld(double buffers)
    {
        var store = Store.Open(_directory.Path, Options);
        Replay(store, buffers);
        store.EndReplay();

        // The entry with which a leader begins its term.
        Write(store);
        AwaitHeld(store);
        return store;
    }
}
