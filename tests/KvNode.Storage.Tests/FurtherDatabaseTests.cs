using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The databases from 16 on, whose keys share one tree.</summary>
public sealed class FurtherDatabaseTests : IDisposable
{
    private const int Last = StoreLimits.DatabasesMax - 1;

    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void EachOfThousandsHasOnlyItsOwnKeys()
    {
        const int Used = 2000;
        using (var store = Open())
        {
            using (var batch = new TestBatch(store, 1))
            {
                for (var database = 0; database < Used; database++)
                {
                    batch.View.Database = database;
                    Array.ForEach(KeysOf(database), key => batch.View.SetString(Encoding.Latin1.GetBytes(key), "v"u8, expireAtMs: key.Length == 0 ? 1L << 45 : 0));
                }
            }

            AssertAll(store);
        }

        Assert.Empty(Store.Verify(_directory.Path, TestLayouts.All).Findings);
        using var again = Open();
        AssertAll(again);

        // Around the length at which a key gets a link.
        static string[] KeysOf(int database) => ["", $"k{database}", new string('\xFF', 495 + (database % 20))];

        static void AssertAll(Store store)
        {
            using var view = store.OpenView();
            Assert.Equal(Enumerable.Range(0, Used), view.ListDatabases());
            for (view.Database = 0; view.Database < Used; view.Database++)
            {
                var keys = KeysOf(view.Database);
                Assert.Equal(new KeyCounts(3, 1), view.Counts);
                Assert.Equal(keys, Walk(view, default));
                Assert.Equal(Enumerable.Reverse(keys), Walk(view, new KeyRange { Descending = true }));
                Assert.Equal(keys[1..], Walk(view, new KeyRange { Start = "a"u8 }));
                Assert.True(view.Exists(Encoding.Latin1.GetBytes(keys[2])));
            }

            Assert.Empty(Walk(view, default));
        }
    }

    [Fact]
    public void AnUnusedOneHasNoTableAndNoRecord()
    {
        using var store = Open();
        Fill(store, index: 1, Last, keys: 1);
        store.Checkpoint();
        using var view = store.OpenView();
        for (view.Database = 0; view.Database < Last; view.Database++)
        {
            Assert.False(view.Exists("16383:0"u8));
        }

        Assert.Equal((1, 1), (view.Layers.Disk.Records, view.DatabaseTables.Further.Count));
        Assert.Equal([.. Enumerable.Range(0, StoreLimits.Databases), Last], view.ListDatabases());
    }

    [Fact]
    public void ALargeOneIsEmptiedAtOnceAndItsTableIsUsedAgain()
    {
        var tables = new HashSet<int>();
        using (var store = Open())
        {
            for (var index = 1UL; index < 16; index += 2)
            {
                Fill(store, index, Last, keys: 2000);
                store.Checkpoint();
                using (var batch = new TestBatch(store, index + 1))
                {
                    batch.View.Database = Last;
                    var sequence = batch.View.Sequence;
                    batch.View.ClearAll();
                    Assert.InRange(batch.View.Sequence - sequence, 0UL, 8UL);
                    _ = tables.Add(batch.View.Table);
                }

                store.Checkpoint();
                Assert.Equal(0, store.CountKeys());
            }
        }

        Assert.InRange(tables.Count, 2, 4);
        Assert.Empty(Store.Verify(_directory.Path, TestLayouts.All).Findings);
    }

    [Fact]
    public void DrawsAndEvictionFindEachKeyInItsDatabase()
    {
        using var store = Open();
        Fill(store, index: 1, database: 16, keys: 3000);
        Fill(store, index: 2, database: 17, keys: 200);
        Fill(store, index: 3, Last, keys: 3000);
        store.Checkpoint();
        using var view = store.OpenView();
        view.Database = 17;
        var random = new Random(1);
        var drawn = Enumerable.Range(0, 5000).Select(_ => view.TryDrawKey(random, out var key) ? Encoding.Latin1.GetString(key) : "none");
        Assert.Equal(Walk(view, default), drawn.Distinct().Order(StringComparer.Ordinal).ToList());

        var met = 0;
        Assert.False(new KeySweep(onlyExpiring: false, isByExpiry: false).Walk(view, (database, key, in _) =>
        {
            met += key.StartsWith(Encoding.Latin1.GetBytes($"{database}:")) ? 1 : 0;
            return SweepVerdict.Passed;
        }));
        Assert.Equal(6200, met);
    }

    [Theory]
    [InlineData(15, "0F")]
    [InlineData(16, "FF0010")]
    [InlineData(Last, "FF3FFF")]
    [InlineData(StoreLimits.DatabasesMax, "10")]
    [InlineData(StoreLimits.DatabasesMax + 16, "FF4010")]
    [InlineData(KeyspaceView.SystemDatabase, "20")]
    public void TheCodesAreFrozen(int database, string code) =>
        Assert.Equal((code, database), (Convert.ToHexString(DatabaseCode.Of(database)), DatabaseCode.Read(Convert.FromHexString(code))));

    private static void Fill(Store store, ulong index, int database, int keys)
    {
        using var batch = new TestBatch(store, index);
        batch.View.Database = database;
        for (var i = 0; i < keys; i++)
        {
            batch.View.SetString(Encoding.Latin1.GetBytes($"{database}:{i}"), "v"u8);
        }
    }

    private static List<string> Walk(KeyspaceView view, KeyRange range)
    {
        var found = new List<string>();
        using var keys = view.Scan(range);
        while (keys.MoveNext())
        {
            found.Add(Encoding.Latin1.GetString(keys.Key));
        }

        return found;
    }

    private Store Open() => Store.Open(_directory.Path, new StoreOptions { Layouts = TestLayouts.All, FlushInterval = TimeSpan.FromDays(1), Fatal = static e => throw e });
}
