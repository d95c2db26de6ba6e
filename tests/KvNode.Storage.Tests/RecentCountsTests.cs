using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The counts of a plain INFO: exact while that is cheap, and of bounded cost otherwise.</summary>
public sealed class RecentCountsTests : IDisposable
{
    private const int Many = 4 * RecentCounts.StepsMax;

    private readonly string _directory = Path.Combine(Path.GetTempPath(), "kvnode-recent-" + Guid.NewGuid().ToString("N"));
    private readonly Store _store;

    public RecentCountsTests() => _store = Store.Open(_directory, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromHours(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    public void Dispose()
    {
        _store.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void AFewChangesAreCountedExactly()
    {
        Put("old", Many);
        _store.Checkpoint();
        Put("new", 100, expireAtMs: 1000);
        Assert.Equal(new KeyCounts(Many + 100, 100), Count(stepsMax: RecentCounts.StepsMax * 2));
    }

    [Fact]
    public void ManyChangesGiveTheLastCountUntilSomebodyCounts()
    {
        Put("old", 2 * Many);
        _store.Checkpoint();
        Put("new", Many);
        Assert.Equal(2 * Many, Count().Keys);

        Assert.Equal(3 * Many, _store.CountKeys());
        Put("last", 1);
        Assert.Equal((3 * Many) + 1, Count().Keys);
    }

    [Fact]
    public void ADatabaseThatWasJustLoadedHasTheKeysOfTheBuffer()
    {
        Put("new", Many, expireAtMs: 1000);
        Assert.Equal(new KeyCounts(Many, Many), Count());
    }

    [Fact]
    public void AKeyAndATtlThatTheSampleMissesAreNotLeftOut()
    {
        Put("rare", 1, database: 1, expireAtMs: 1000);
        Put("new", Many);
        Assert.Equal(new KeyCounts(1, 1), Count(database: 1));
        Assert.Equal(default, Count(database: 2));
    }

    [Fact]
    public void KeysThatCameAndWentLeaveTheDatabaseEmpty()
    {
        Put("brief", Many);
        using (var batch = new TestBatch(_store, _store.AppliedIndex + 1))
        {
            Assert.Equal(Many, batch.View.RemoveMatching("brief*"u8, singlesMin: Many));
        }

        Assert.Equal(default, Count());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ManyExpiredKeysGiveTheLastCount(bool areOnDisk)
    {
        Put("brief", Many, expireAtMs: 1000);
        if (areOnDisk)
        {
            _store.Checkpoint();
        }

        Assert.Equal(Many, _store.CountKeys());
        using var view = _store.OpenView();
        view.HideExpired(1000);
        Assert.Equal(Many, new RecentCounts(view).Count().All.Keys);
        Assert.Equal(0, view.Count);
    }

    [Fact]
    public void ALongDeletedRangeGivesTheLastCount()
    {
        Put("old", Many);
        _store.Checkpoint();
        using (var batch = new TestBatch(_store, _store.AppliedIndex + 1))
        {
            Assert.Equal(Many, batch.View.RemoveMatching("old*"u8, singlesMin: 0));
        }

        Assert.Equal(Many, Count().Keys);
    }

    [Fact]
    public void AllDatabasesShareOneBound()
    {
        for (var database = 0; database < StoreLimits.Databases; database++)
        {
            Put("old", 1000, database);
        }

        _store.Checkpoint();
        for (var database = 0; database < StoreLimits.Databases; database++)
        {
            Put("new", RecentCounts.StepsMax / StoreLimits.Databases, database);
        }

        using var view = _store.OpenView();
        var recent = new RecentCounts(view);
        Assert.True(recent.Count().All.Keys > 1000);
        view.Database = 1;
        Assert.Equal(1000, recent.Count().All.Keys);
    }

    private void Put(string prefix, int keys, int database = 0, long expireAtMs = 0)
    {
        using var batch = new TestBatch(_store, _store.AppliedIndex + 1, clockMs: 1);
        batch.View.Database = database;
        for (var i = 0; i < keys; i++)
        {
            batch.View.SetString(Encoding.ASCII.GetBytes($"{prefix}{i}"), "v"u8, expireAtMs);
        }
    }

    private KeyCounts Count(int database = 0, int stepsMax = 10)
    {
        using var view = _store.OpenView();
        view.Database = database;
        view.Layers.Steps = 0;
        var counts = new RecentCounts(view).Count().All;
        Assert.InRange(view.Layers.Steps, 0, stepsMax);
        return counts;
    }
}
