using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The number of keys, asked for while buffers go to disk.</summary>
public sealed class KeyCounterTests : IDisposable
{
    private readonly string _directory = Path.Combine(Path.GetTempPath(), "kvnode-count-" + Guid.NewGuid().ToString("N"));

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    /// <summary>Between the commit of a flush and the end of its buffer a view finds the same writes in both.</summary>
    [Fact]
    public async Task TheCountIsExactWhileAFlushEnds()
    {
        using var store = Open();
        var met = 0;
        for (var i = 1UL; met < 20; i++)
        {
            using (var view = store.OpenView())
            {
                // From here on the counter looks only at what changes.
                Assert.Equal((long)(i - 1), view.Count);
            }

            using (var batch = new TestBatch(store, i))
            {
                batch.View.SetString(Encoding.ASCII.GetBytes($"{i}"), "v"u8);
            }

            var flush = Task.Run(store.Checkpoint, TestContext.Current.CancellationToken);
            while (store.DurableIndex < i)
            {
                using var view = store.OpenView();
                if (view.Layers.Flushing is not null && view.Layers.Disk.State.AppliedIndex == i)
                {
                    met++;
                    Assert.Equal((long)i, view.Count);
                }
            }

            await flush;
        }
    }

    /// <summary>Half of the keys are on disk, and ten of each half expire between two counts. A view that another one has overtaken pays no more.</summary>
    [Fact]
    public void ACountLooksOnlyAtTheKeysThatHaveExpiredSinceTheLast()
    {
        const int Half = 20_000;
        using var store = Open();
        var index = 0UL;
        foreach (var place in (string[])["disk", "buffer"])
        {
            store.Checkpoint();
            using var batch = new TestBatch(store, ++index, clockMs: 1);
            for (var i = 0; i < Half; i++)
            {
                batch.View.SetString(Encoding.ASCII.GetBytes($"{place}{i}"), "v"u8, 2 + (i * 7919 % Half / 10));
            }
        }

        for (var clockMs = 2; clockMs < 50; clockMs += 2)
        {
            new TestBatch(store, ++index, clockMs: clockMs).Dispose();
            using var earlier = store.OpenView();
            using (var batch = new TestBatch(store, ++index, clockMs: clockMs + 1))
            {
                batch.View.SetString(Encoding.ASCII.GetBytes($"{clockMs}"), "v"u8);
            }

            using var later = store.OpenView();
            var expiring = (2 * Half) - (20 * clockMs);
            (earlier.Layers.Steps, later.Layers.Steps) = (0, 0);
            Assert.Equal(new KeyCounts(expiring + (clockMs / 2), expiring), later.Counts);
            Assert.Equal(new KeyCounts(expiring + 20 + (clockMs / 2) - 1, expiring + 20), earlier.Counts);
            Assert.InRange(earlier.Layers.Steps + (clockMs == 2 ? 0 : later.Layers.Steps), 1, 100);
        }
    }

    /// <summary>The buffer has keys before, between and behind those of the disk, and replaces or deletes some of these.</summary>
    [Fact]
    public void ManyChangesAreCountedByOneWalkOverTheDisk()
    {
        const int Keys = 6000;
        using var store = Open();
        using (var batch = new TestBatch(store, 1))
        {
            for (var i = 1000; i < Keys - 1000; i += 2)
            {
                batch.View.SetString(Name(i), "v"u8, expireAtMs: i % 4 * 1000);
            }
        }

        store.Checkpoint();
        using (var batch = new TestBatch(store, 2))
        {
            for (var i = 0; i < Keys; i += 3)
            {
                batch.View.SetString(Name(i), "v"u8);
                _ = i % 5 == 0 && batch.View.Remove(Name(i));
            }
        }

        var live = Enumerable.Range(0, Keys).Where(static i => i % 3 == 0 ? i % 5 != 0 : i % 2 == 0 && i is >= 1000 and < Keys - 1000).ToArray();
        using var view = store.OpenView();
        Assert.Equal(new KeyCounts(live.Length, live.Count(static i => i % 3 != 0 && i % 4 != 0)), view.Counts);

        // Some keys are chains on disk.
        static byte[] Name(int number) => Encoding.ASCII.GetBytes($"{number:d4}".PadRight(number % 7 * 100, '.'));
    }

    [Fact]
    public void DeletedExpiredAndSystemKeysLeaveAStoreWithoutKeys()
    {
        using var store = Open();
        using (var batch = new TestBatch(store, 1))
        {
            _ = batch.View.SetPinned("v"u8);
            batch.View.Database = StoreLimits.Databases - 1;
            batch.View.SetString("deleted"u8, "v"u8);
            batch.View.SetString("expiring"u8, "v"u8, expireAtMs: 5);
        }

        store.Checkpoint();
        using (var batch = new TestBatch(store, 2))
        {
            batch.View.Database = StoreLimits.Databases - 1;
            _ = batch.View.Remove("deleted"u8);
        }

        Assert.True(store.HasKeys());
        new TestBatch(store, 3, clockMs: 5).Dispose();
        Assert.False(store.HasKeys());
    }

    [Fact]
    public void EachViewCountsWhatItsWalkFinds() => Seeds.Run(nameof(EachViewCountsWhatItsWalkFinds), random =>
    {
        using var store = Open();
        var (views, flush) = (new List<StoreReadView>(), Task.CompletedTask);
        for (var round = 0; round < 600; round++)
        {
            using (var batch = new TestBatch(store, store.AppliedIndex + 1))
            {
                batch.View.AdvanceClock(batch.View.ClockMs + random.Next(3));
                batch.View.BeginCommand();
                var mark = batch.View.Mark();
                Change(batch.View);
                CheckSometimes(batch.View);
                if (random.Next(5) == 0)
                {
                    batch.View.UndoTo(mark);
                }
            }

            flush = flush.IsCompleted && random.Next(20) == 0 ? Task.Run(store.Checkpoint) : flush;
            views.Insert(random.Next(views.Count + 1), store.OpenView());
            views.ForEach(CheckSometimes);
            if (views.Count > 3)
            {
                views[0].Dispose();
                views.RemoveAt(0);
            }
        }

        views.ForEach(static view => view.Dispose());
        flush.Wait();

        void Change(WriteView view)
        {
            for (var write = random.Next(12); write > 0; write--)
            {
                view.Database = random.Next(2);
                var key = Encoding.ASCII.GetBytes($"{random.Next(150)}");
                if (random.Next(150) == 0)
                {
                    _ = view.RemoveMatching([key[0], (byte)'*'], singlesMin: 0);
                }
                else if (random.Next(6) != 0 || !view.Remove(key))
                {
                    view.SetString(key, "v"u8, random.Next(4) == 0 ? 0 : view.ClockMs + random.Next(1, 60));
                }
            }
        }

        void CheckSometimes(KeyspaceView view)
        {
            if (random.Next(3) == 0)
            {
                view.Database = random.Next(2);
                var found = default(KeyCounts);
                using var keys = view.Scan();
                while (keys.MoveNext())
                {
                    found += new KeyCounts(1, keys.Info.ExpireAtMs == 0 ? 0 : 1);
                }

                Assert.Equal(found, view.Counts);
            }
        }
    });

    /// <summary>A script that asks in a loop looks at no key twice.</summary>
    [Fact]
    public void TheWriterRemembersItsCountBesideThatOfAReader()
    {
        const int Keys = 10_000;
        using var store = Open();
        using (var batch = new TestBatch(store, 1, clockMs: 1))
        {
            for (var i = 0; i < Keys; i++)
            {
                batch.View.SetString(Encoding.ASCII.GetBytes($"{i}"), "v"u8, i == 0 ? 2 : 0);
            }
        }

        using (var view = store.OpenView())
        {
            Assert.Equal(Keys, view.Count);
        }

        using var later = new TestBatch(store, 2);
        later.View.AdvanceClock(3);
        Assert.Equal(Keys - 1, later.View.Count);
        var allocated = Allocations.OfThread;
        Assert.Equal(Keys - 1, later.View.Count);
        Assert.InRange(Allocations.OfThread - allocated, 0, Keys);
    }

    /// <summary>A script may ask after each of its writes, and lose these writes again.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void TheWriterCountsItsOwnWrites(int seed)
    {
        var random = new Random(seed);
        var keys = new HashSet<int>();
        using var store = Open();
        for (var i = 1UL; i <= 100; i++)
        {
            using (var batch = new TestBatch(store, i))
            {
                for (var command = 0; command < 10; command++)
                {
                    batch.View.BeginCommand();
                    var before = keys.ToHashSet();
                    var mark = batch.View.Mark();
                    WriteSome(batch.View);
                    if (random.Next(3) == 0)
                    {
                        batch.View.UndoTo(mark);
                        keys = before;
                        Assert.Equal(keys.Count, batch.View.Count);
                    }
                }
            }

            if (random.Next(5) == 0)
            {
                store.Checkpoint();
            }

            using var view = store.OpenView();
            Assert.Equal(keys.Count, view.Count);
        }

        void WriteSome(WriteView view)
        {
            for (var write = random.Next(8); write > 0; write--)
            {
                var key = random.Next(200);
                if (random.Next(100) == 0)
                {
                    view.Clear();
                    keys.Clear();
                }
                else if (random.Next(3) == 0)
                {
                    Assert.Equal(keys.Remove(key), view.Remove(Encoding.ASCII.GetBytes($"{key}")));
                }
                else
                {
                    view.SetString(Encoding.ASCII.GetBytes($"{key}"), "v"u8, random.Next(2) * 1_000_000);
                    _ = keys.Add(key);
                }

                if (random.Next(2) == 0)
                {
                    Assert.Equal(keys.Count, view.Count);
                }
            }
        }
    }

    private Store Open() => Store.Open(_directory, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });
}
