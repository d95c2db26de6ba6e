using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Commands that remove many elements take no record of the write buffer for each.</summary>
public sealed class RemovalCostTests : IDisposable
{
    private const int Elements = 3000;

    private readonly CommandRunner _runner = new();

    public RemovalCostTests() => _runner.Store.Write(static db => db.Removal.SinglesMin = 10);

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData(ClusterLevel.Second, Elements, 20)]
    [InlineData(ClusterLevel.Third, Elements + 1, 20)]
    [InlineData(ClusterLevel.Third, Elements - 200, 210)]
    public void APopOfMostMembersWritesOnlyThoseThatStay(int level, int count, int recordsMax)
    {
        var names = Enumerable.Range(0, Elements).Select(static i => $"m{i:d5}").ToArray();
        _runner.Level = level;
        _ = _runner.Run($"SADD s {string.Join(' ', names)}");
        _ = _runner.Run("PEXPIRE s 5000");
        _runner.Store.Store.Checkpoint();
        var popped = Ask($"SPOP s {count}");
        Assert.InRange(CountRecords(), 1, recordsMax);
        Assert.Equal(Math.Min(count, Elements), popped.Length);
        BeforeAndAfterAFlush(() =>
        {
            Assert.Equal(names.Except(popped), Ask("SMEMBERS s"));
            Assert.Equal($":{Elements - popped.Length}\r\n", _runner.Run("SCARD s"));
            Assert.Equal(count < Elements ? ":5000\r\n" : ":-2\r\n", _runner.Run("PTTL s"));
        });
    }

    /// <summary>Two consumers have the entries by turns, and each has claimed one of the other's since the flush.</summary>
    [Theory]
    [InlineData(ClusterLevel.First)]
    [InlineData(ClusterLevel.Third)]
    public void AConsumerGoesWithoutARecordForEachOfItsEntries(int level)
    {
        _runner.Level = level;
        _ = _runner.Run("XGROUP CREATE s g 0 MKSTREAM");
        for (var id = 1; id <= Elements; id++)
        {
            _ = _runner.Run($"XADD s {id} f v");
            _ = _runner.Run($"XREADGROUP GROUP g {(id % 2 == 0 ? "even" : "odd")} STREAMS s >");
        }

        _runner.Store.Store.Checkpoint();
        _ = _runner.Run("XCLAIM s g even 0 1001");
        _ = _runner.Run("XCLAIM s g odd 0 1002");
        Assert.Equal($":{Elements / 2}\r\n", _runner.Run("XGROUP DELCONSUMER s g even"));
        Assert.InRange(CountRecords(), 1, 50);
        BeforeAndAfterAFlush(() =>
        {
            Assert.Equal(
                Enumerable.Range(1, Elements).Where(static id => (id % 2 == 1) != (id is 1001 or 1002)).Select(static id => $"{id}-0 odd"),
                Wire.ToJson(_runner.Run($"XPENDING s g - + {Elements}")).AsArray().Select(static entry => $"{entry![0]} {entry[1]}"));
            Assert.Equal(":0\r\n", _runner.Run("XACK s g 1001 2000"));
            using var view = _runner.Store.Store.OpenView();
            Assert.Equal(view.CountItems("s"u8), view.SampleItems("s"u8, long.MaxValue).Items);
        });
    }

    /// <summary>The runs of tombstones are too short for a walk to jump over them.</summary>
    [Fact]
    public void WalksOverDeletedKeysBringTheFlushThatRemovesThem()
    {
        const int Keys = 2000;
        _runner.Store.PutMany(Enumerable.Range(0, Keys).Select(static i => ($"{i:d5}", "v")));
        _runner.Store.Store.Checkpoint();
        _ = _runner.Run($"DEL {string.Join(' ', Enumerable.Range(0, Keys).Where(static i => i % 25 != 0).Select(static i => $"{i:d5}"))}");
        using var view = _runner.Store.Store.OpenView();
        for (var walks = 0; !view.Layers.Top.IsWornOut; walks++)
        {
            Assert.InRange(walks, 0, 4000);
            Assert.Equal(Keys / 25, Ask("KEYS *").Length);
        }
    }

    private string[] Ask(string line) => [.. Wire.ToJson(_runner.Run(line)).AsArray().Select(static name => name!.ToString())];

    private int CountRecords()
    {
        using var view = _runner.Store.Store.OpenView();
        return view.Layers.Top.Records;
    }

    private void BeforeAndAfterAFlush(Action check)
    {
        check();
        _runner.Store.Store.Checkpoint();
        check();
    }
}
