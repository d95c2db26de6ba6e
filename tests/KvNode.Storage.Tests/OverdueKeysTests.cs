using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>An import writes keys that have expired by the store's own clock.</summary>
public sealed class OverdueKeysTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void EachIsFoundOnceAlsoIfAFlushComesFirst(bool flushes)
    {
        using var directory = new DiskTestDirectory();
        using var store = Store.Open(Path.Combine(directory.Path, "data"), new StoreOptions
        {
            Layouts = TestLayouts.All,
            FlushInterval = TimeSpan.FromDays(1),
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
        store.WatchExpiry(isOn: true);
        var (index, found) = (0UL, new List<string>());
        Batch(1000, static view => view.SetString("own"u8, "1"u8, expireAtMs: 1900));
        store.Checkpoint();
        Batch(2000, static view =>
        {
            // This keeps the key that was found already on the disk.
            ImportClock.Set(view, 1000);
            using var writes = new ImportedWrites(view);
            view.SetString("first"u8, "1"u8, expireAtMs: 1500);
            view.SetString("second"u8, "1"u8, expireAtMs: 1600);
        });
        for (var i = 0; i < 4; i++)
        {
            if (flushes)
            {
                store.Checkpoint();
            }

            Batch(2000, static _ => { });
        }

        Assert.Equal(["own", "first", "second"], found);

        void Batch(long clockMs, Action<WriteView> write)
        {
            var (view, expired) = (store.BeginBatch(), new List<ExpiredKey>());
            view.AdvanceClock(clockMs);
            view.TakeExpired(expired, most: 1);
            found.AddRange(expired.Select(static key => Encoding.ASCII.GetString(key.Key)));
            write(view);
            store.Publish(++index, term: 1, clockMs, "x"u8);
        }
    }
}
