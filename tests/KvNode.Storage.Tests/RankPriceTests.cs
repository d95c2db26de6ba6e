using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Each budget pays for the count of a collection, though a node rarely has to make it.</summary>
public sealed class RankPriceTests
{
    private const long Items = 100_000;
    private const long Price = Items * WorkMeter.VisitPrice;

    private readonly WorkMeter _meter = new();

    [Fact]
    public void ABatchBearsEachCollectionOfItsWritesOnce()
    {
        Assert.Equal(0, Ask(id: 1, isCounted: false, isWriting: false));
        var load = Ask(id: 1, isCounted: false, isWriting: true);
        Assert.InRange(load, 1, Price);
        Assert.Equal(0, Ask(id: 1, isCounted: true, isWriting: true));
        Assert.Equal(load, Ask(id: 2, isCounted: true, isWriting: true));
        _meter.BeginBatch();
        Assert.Equal(load, Ask(id: 1, isCounted: true, isWriting: true));
    }

    [Fact]
    public void OnlyARealCountInterruptsARead()
    {
        using var quota = ReadQuota.Enter(new NoQuota());
        _ = Ask(id: 1, isCounted: true, isWriting: false);
        _ = Assert.Throws<ReadInterruptedException>(() => Ask(id: 1, isCounted: false, isWriting: false));
    }

    private long Ask(ulong id, bool isCounted, bool isWriting)
    {
        _meter.Start(workMax: Price);
        _meter.CountRanks(id, Items, isCounted, isWriting);
        Assert.Equal((Price, 0L), (_meter.Work, _meter.Load));
        return _meter.TakeCountLoad();
    }

    private sealed class NoQuota : ReadQuota
    {
        public override void Spend(long work) => throw new ReadInterruptedException();

        public override void Hold(ReadMemory part, long bytes) => throw new ReadInterruptedException();
    }
}
