using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>What nobody can see any more leaves the disk: in the background, in steps, also after a crash.</summary>
public sealed class RemovalTests : IDisposable
{
    private readonly DiskTestDirectory _directory = new();
    private ulong _index;

    private string Data => Path.Combine(_directory.Path, "data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ADeletedCollectionIsGoneAtOnceAndItsItemsInSteps()
    {
        const int Fields = (2 * FlushPass.RemovalsMax) + 500;
        using var store = NamedState.Open(Data);
        Write(store, view => FillHash(view, "h"u8, Fields));
        store.Checkpoint();
        Write(store, view =>
        {
            Assert.True(view.Remove("h"u8));
            using var again = view.Map("h"u8);
            Assert.Equal(0, again.Count);
            Assert.False(again.TryGet("f0"u8, out _));
            Assert.True(again.Set("f0"u8, "new"u8));
        });
        store.Checkpoint();
        Eventually(() => Records(Data, "c") == 1);
        using var view = store.OpenView();
        using var hash = view.Map("h"u8);
        Assert.True(hash.TryGet("f0"u8, out var value));
        Assert.True(value.SequenceEqual("new"u8));
    }

    [Fact]
    public void ACollectionOfTheSystemIsSound()
    {
        using (var store = NamedState.Open(Data))
        {
            Write(store, static view =>
            {
                view.Database = KeyspaceView.SystemDatabase;
                FillHash(view, "h"u8, 10);
            });
            store.Checkpoint();
        }

        Assert.Empty(Store.Verify(Data, TestLayouts.All).Findings);
    }

    [Fact]
    public void RemovalGoesOnAfterACrash()
    {
        var image = Path.Combine(_directory.Path, "image");
        using (var store = NamedState.Open(Data))
        {
            Write(store, view => FillHash(view, "h"u8, 3 * FlushPass.RemovalsMax));
            store.Checkpoint();
            Write(store, view => view.Remove("h"u8));

            // The second attempt is the first removal after the flush: the image is of the moment between them.
            var attempts = 0;
            store.Flusher.Failpoint = () =>
            {
                if (++attempts == 2)
                {
                    NamedState.CopyDirectory(Data, image);
                }
            };
            store.Checkpoint();
            Eventually(() => Records(Data, "c") == 0);
        }

        Assert.Empty(Store.Verify(image, TestLayouts.All).Findings);
        Assert.InRange(Records(image, "c"), FlushPass.RemovalsMax, 3 * FlushPass.RemovalsMax);
        using var again = NamedState.Open(image);
        Write(again, view => view.SetString("a"u8, "1"u8));
        again.Checkpoint();
        Eventually(() => Records(image, "c") == 0);
    }

    /// <summary>The thread that seals full buffers is busy with removals. Writes must not fill the memory meanwhile.</summary>
    [Fact]
    public void AFullBufferHoldsWritesUpUntilItIsSealed()
    {
        const int BufferBytes = 1 << 20;
        using var removing = new ManualResetEventSlim();
        using var disk = new ManualResetEventSlim();
        using var store = Store.Open(
            Data, new StoreOptions { Layouts = TestLayouts.All, WriteBufferBytes = BufferBytes, Fatal = static e => throw new InvalidOperationException("the store gave up", e) });
        Write(store, view => FillHash(view, "h"u8, 3 * FlushPass.RemovalsMax));
        store.Checkpoint();
        Write(store, view => view.Remove("h"u8));
        var attempts = 0;
        store.Flusher.Failpoint = () =>
        {
            if (++attempts == 2)
            {
                removing.Set();
                disk.Wait();
            }
        };
        store.Checkpoint();
        removing.Wait(TestContext.Current.CancellationToken);
        var most = 0L;
        var writer = new Thread(() =>
        {
            for (var i = 0; i < 50; i++)
            {
                Write(store, view => view.SetString("s"u8, new byte[BufferBytes / 2]));
                most = Math.Max(most, store.Status.BufferBytes);
            }
        });
        writer.Start();
        Eventually(() => !writer.IsAlive || writer.ThreadState.HasFlag(ThreadState.WaitSleepJoin));
        disk.Set();
        writer.Join();
        Assert.InRange(most, 2 * BufferBytes, 6 * BufferBytes);
    }

    /// <summary>Each flush syncs the log first, so removal must not flush a few writes each time.</summary>
    [Fact]
    public void RemovalFlushesNoSmallBuffer()
    {
        using var store = NamedState.Open(Data);
        Write(store, view => FillHash(view, "h"u8, 8 * FlushPass.RemovalsMax));
        store.Checkpoint();
        Write(store, view => view.Remove("h"u8));
        var attempts = 0;
        store.Flusher.Failpoint = () =>
        {
            // Not for ever: closing the store flushes until nothing is left.
            if (++attempts is > 1 and < 20)
            {
                Write(store, view => view.SetString("a"u8, "1"u8));
            }
        };
        store.Checkpoint();
        Eventually(() => Records(Data, "c") == 0);
        Assert.InRange(attempts, 8, int.MaxValue);
        Assert.InRange(store.Status.Flushes, 2, 4);
    }

    [Fact]
    public void DueKeysLeaveTheDiskInOrderOfTimeAndInSteps()
    {
        const int Due = FlushPass.DueKeysMax + 500;
        using var store = NamedState.Open(Data);
        Write(store, view =>
        {
            for (var i = 0; i < Due; i++)
            {
                view.SetString(Encoding.ASCII.GetBytes($"k{i}"), "v"u8, expireAtMs: 100);
            }

            view.SetString("later"u8, "v"u8, expireAtMs: 201);
            FillHash(view, "due"u8, 30);
            Assert.True(view.SetExpiry("due"u8, 200));
        });
        store.Checkpoint();
        Assert.Equal(Due + 2, Count(store));
        Write(store, view => view.AdvanceClock(200));
        Assert.Equal(1, Count(store));
        Assert.Equal(Due + 2, Records(Data, "d"));
        store.Checkpoint();
        Eventually(() => Records(Data, "d") == 1 && Records(Data, "e") == 1 && Records(Data, "c") == 0);
        Assert.Equal(1, Count(store));
        CloseAndVerify(store);
    }

    [Fact]
    public void AnEmptiedDatabaseGetsATableAndTheOldOneIsUsedAgain()
    {
        using var store = NamedState.Open(Data);
        for (var round = 0; round < 60; round++)
        {
            Write(store, view =>
            {
                FillHash(view, "h"u8, 10);
                for (var i = 0; i < 1500; i++)
                {
                    view.SetString(Encoding.ASCII.GetBytes($"k{i}"), "v"u8, expireAtMs: round % 2 == 0 ? 1000 : 0);
                }
            });
            if (round % 3 == 0)
            {
                store.Checkpoint();
            }

            Write(store, view =>
            {
                view.Clear();
                Assert.Equal(0, view.Count);
                view.SetString("left"u8, "v"u8);
            });
            Assert.Equal(1, Count(store));
        }

        store.Checkpoint();
        Eventually(() => Records(Data, "c") == 0 && Records(Data, "e") == 0);
        CloseAndVerify(store);
    }

    [Fact]
    public void WithoutAFreeTableADatabaseIsEmptiedKeyByKey()
    {
        using var store = NamedState.Open(Data);
        Write(store, view =>
        {
            for (var round = 0; round < Tables.KeyTables; round++)
            {
                for (var i = 0; i < 1100; i++)
                {
                    view.SetString(Encoding.ASCII.GetBytes($"{round}/{i}"), "v"u8);
                }

                view.Clear();
                Assert.Equal(0, view.Count);
            }

            view.SetString("left"u8, "v"u8);
        });
        store.Checkpoint();
        Assert.Equal(1, Count(store));
        CloseAndVerify(store);
    }

    private static void FillHash(WriteView view, ReadOnlySpan<byte> key, int fields)
    {
        using var hash = view.Map(key);
        for (var i = 0; i < fields; i++)
        {
            Assert.True(hash.Set(Encoding.ASCII.GetBytes($"f{i}"), "v"u8));
        }
    }

    private static long Count(Store store)
    {
        using var view = store.OpenView();
        return view.Count;
    }

    private static void Eventually(Func<bool> condition) =>
        Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromSeconds(60)), "it did not happen within a minute");

    private void CloseAndVerify(Store store)
    {
        store.Dispose();
        Assert.Empty(Store.Verify(Data, TestLayouts.All).Findings);
    }

    // Read past LMDB's lock file, for the store may be open.
    private static long Records(string directory, string table)
    {
        using var environment = Lmdb.LmdbEnvironment.Open(Path.Combine(directory, "lmdb"),
            Lmdb.LmdbEnvironment.ReadOnlyFlags, 1 << 30, 1 << 20, 1);
        using var transaction = environment.BeginRead();
        Assert.True(transaction.TryOpenDatabase(Encoding.ASCII.GetBytes(table), create: false, out var records));
        return (long)transaction.Statistics(records).Entries;
    }

    private void Write(Store store, Action<WriteView> write)
    {
        using var batch = new TestBatch(store, ++_index);
        batch.View.BeginCommand();
        write(batch.View);
    }
}
