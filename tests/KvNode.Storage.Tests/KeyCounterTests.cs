using System.Text;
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
        using var store = Store.Open(_directory, new StoreOptions
        {
            Layouts = TestLayouts.All,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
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

    /// <summary>The count of a reader is of no use to the writer once a key has expired. A script that asks in a loop looks at all keys
    /// once.</summary>
    [Fact]
    public void TheWriterRemembersItsCountBesideThatOfAReader()
    {
        const int Keys = 10_000;
        using var store = Store.Open(_directory, new StoreOptions
        {
            Layouts = TestLayouts.All,
            FlushInterval = TimeSpan.FromHours(1),
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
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
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        Assert.Equal(Keys - 1, later.View.Count);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 0, Keys);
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
        using var store = Store.Open(_directory, new StoreOptions
        {
            Layouts = TestLayouts.All,
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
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
}
