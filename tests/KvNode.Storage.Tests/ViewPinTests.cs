using System.Buffers.Binary;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Views on several threads keep what they show, and hold up nothing else.</summary>
/// <remarks>They keep every core busy, and so nothing runs beside them.</remarks>
[Collection(nameof(WholeProcess))]
public sealed class ViewPinTests : IDisposable
{
    private const int Readers = 3;
    private const int Members = 64;
    private const int ReplacedByBatch = 8;

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private ulong _index;
    private volatile bool _isDone;
    private long _looks;

    // A view that one reader has opened, and the next one closes.
    private StoreReadView? _handedOver;

    public ViewPinTests() => _store = Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task ViewsThatChangeThreadsKeepTheirBuffersThroughFlushes()
    {
        await RaceAsync(rounds: 30, () =>
        {
            Advance();
            _store.Checkpoint();
            Advance();
        });

        Assert.True(SpinWait.SpinUntil(() => _store.KeptBufferBytes == 0, TimeSpan.FromMinutes(2)));
    }

    [Fact]
    public Task SweepsLeaveEachViewItsItems() => RaceAsync(rounds: 100, () =>
    {
        for (var i = 0; i < 20; i++)
        {
            Advance();
        }
    });

    [Fact]
    public void SweepsGoOnWhileSomeViewIsAlwaysOpen()
    {
        Advance();
        var older = _store.OpenView();
        for (var i = 0; i < 200; i++)
        {
            Advance();
            var newer = _store.OpenView();
            Check(older);
            older.Dispose();
            older = newer;
        }

        Assert.InRange(Steps(older), Members, 3 * Members);
        older.Dispose();
    }

    [Fact]
    public void ALongViewHoldsUpSweepsUntilAnotherThreadClosesIt()
    {
        const int Batches = 50;
        Advance();
        var view = _store.OpenView();
        for (var i = 0; i < Batches; i++)
        {
            Advance();
        }

        Check(view);
        var closer = new Thread(view.Dispose);
        closer.Start();
        closer.Join();
        Advance();
        using var later = _store.OpenView();
        Assert.Equal(Members, Steps(later));
    }

    [Fact]
    public void TwoViewsAndABatchAllocateNothing()
    {
        OpenAll();
        Assert.Equal(0, Allocations.WhenWarm(OpenAll));

        void OpenAll()
        {
            using var first = _store.OpenView();
            using var second = _store.OpenView();
            _ = _store.BeginBatch();
            _store.Publish(++_index, term: 1, clockMs: 0);
        }
    }

    private static byte[] Name(ulong number)
    {
        var name = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(name, number);
        return name;
    }

    /// <summary>The index of a view says which members it has.</summary>
    private static void Check(StoreReadView view)
    {
        Assert.True(view.TryGet("index"u8, out var index));
        Assert.Equal(Name(view.Index), index);
        using var members = view.Map("window"u8).Scan();
        for (var i = 0UL; i < Members; i++)
        {
            Assert.True(members.MoveNext());
            Assert.Equal(Name((view.Index * ReplacedByBatch) + i), members.Value);
        }

        Assert.False(members.MoveNext());
    }

    /// <summary>Items that a walk passes, deleted ones included. No walk has noted a dead stretch for it.</summary>
    private static int Steps(StoreReadView view)
    {
        var items = view.Layers.Top.Items.OpenCursor(view.Layers.Sequence, view.Layers.Top.FirstCollectionId)!;
        var steps = 0;
        for (var more = items.SeekAtOrAfter(default); more; more = items.MoveNext())
        {
            steps++;
        }

        return steps;
    }

    /// <summary>Moves a window of members on.</summary>
    private void Advance()
    {
        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        batch.View.SetString("index"u8, Name(_index));
        using var window = batch.View.Map("window"u8);
        var first = _index * ReplacedByBatch;
        for (var number = _index == 1 ? first : first + Members - ReplacedByBatch; number < first + Members; number++)
        {
            _ = window.Set(Name(number), Name(number));
            _ = number >= Members && window.Remove(Name(number - Members));
        }
    }

    private async Task RaceAsync(int rounds, Action write)
    {
        Advance();
        var readers = Enumerable.Range(0, Readers)
            .Select(_ => Task.Factory.StartNew(Read, TestContext.Current.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default)).ToArray();
        for (var round = 0; round < rounds && !readers.Any(static reader => reader.IsCompleted); round++)
        {
            // Some look falls into every round.
            var looks = Interlocked.Read(ref _looks);
            write();
            SpinWait.SpinUntil(() => Interlocked.Read(ref _looks) > looks || readers.Any(static reader => reader.IsCompleted));
        }

        _isDone = true;
        try
        {
            await Task.WhenAll(readers);
        }
        finally
        {
            _handedOver?.Dispose();
        }
    }

    private void Read()
    {
        while (!_isDone)
        {
            using var own = _store.OpenView();
            using var handed = Interlocked.Exchange(ref _handedOver, _store.OpenView());
            Check(own);

            // The writer gets its turn while the views are open, also on one core.
            _ = Thread.Yield();
            Check(handed ?? own);
            Check(own);
            _ = Interlocked.Increment(ref _looks);
        }
    }
}
