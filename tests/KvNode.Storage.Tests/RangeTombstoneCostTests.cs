using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The records that a removal by pattern leaves in the buffer, and the steps of later walks.</summary>
public sealed class RangeTombstoneCostTests : IDisposable
{
    private const int Keys = 30_000;

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private ulong _index;

    public RangeTombstoneCostTests() => _store = Store.Open(_directory.Path, new StoreOptions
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

    [Theory]
    [InlineData("k:*", Keys, PatternRemoval.SinglesMin, 1)]
    [InlineData("*[0-4]", Keys / 2, PatternRemoval.SinglesMin, 1)]
    [InlineData("k:001*", 100, 100, 0)]
    [InlineData("k:*0[0-4]", Keys / 20, Keys / 20, 0)]
    public void ManyKeysTakeOneRecord(string pattern, int removed, int singles, int ranges)
    {
        Fill();
        using (var batch = new TestBatch(_store, ++_index))
        {
            Assert.Equal(removed, batch.View.RemoveMatching(Encoding.ASCII.GetBytes(pattern)));
            Assert.Equal((singles, ranges), (batch.View.Layers.Top.Keys, batch.View.Layers.Top.Ranges.Length));
        }

        Assert.Equal(Keys - removed, _store.CountKeys());
        _store.Checkpoint();
        using var view = _store.OpenView();
        Assert.Equal(Keys - removed, view.Layers.Disk.CountKeys(0).Keys);
    }

    [Fact]
    public void TheFirstWalkJumpsOverADeletedPrefix()
    {
        Fill();
        using (var batch = new TestBatch(_store, ++_index))
        {
            _ = batch.View.RemoveMatching("k:*"u8);
        }

        using var view = _store.OpenView();
        using var keys = view.Scan();
        while (keys.Step())
        {
            Assert.False(keys.IsLive);
        }

        Assert.Equal(PatternRemoval.SinglesMin + 1, view.KeysWalked);
    }

    [Fact]
    public void ManyRemovalsLeaveFewRangeTombstones()
    {
        Fill();
        using var batch = new TestBatch(_store, ++_index);
        for (var i = 0; i < Keys / 100; i++)
        {
            Assert.Equal(100, batch.View.RemoveMatching(Encoding.ASCII.GetBytes($"k:{i:d3}*"), singlesMin: 10));
        }

        Assert.Equal(9, batch.View.Layers.Top.Ranges.Length);
        Assert.True(batch.View.Layers.Top.IsWornOut);
    }

    private void Fill()
    {
        using (var batch = new TestBatch(_store, ++_index))
        {
            for (var i = 0; i < Keys; i++)
            {
                batch.View.SetString(Encoding.ASCII.GetBytes($"k:{i:d5}"), "v"u8);
            }
        }

        _store.Checkpoint();
    }
}
