using KvNode.Commands.Feeds;
using KvNode.Commands.Stats;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Both sides of each bound, and the cost of a feed.</summary>
public sealed class FeedLimitTests : IDisposable
{
    private readonly FeedNode _node = new();

    public void Dispose() => _node.Dispose();

    [Fact]
    public void FeedsAreFewAndHaveShortNames()
    {
        const string TooLong = "-ERR the key and the prefix of a feed have at most 1024 bytes";
        var name = new string('k', 1024);
        Assert.Equal($"{TooLong}\r\n{TooLong}\r\n+OK", _node.Run($"FEED CREATE {name}k p", $"FEED CREATE f {name}k", $"FEED CREATE {name} {name}"));
        Assert.All(Enumerable.Range(2, 63), i => Assert.Equal("+OK", _node.Run($"FEED CREATE f{i} p")));
        Assert.Equal("-ERR there cannot be more than 64 feeds\r\n+OK", _node.Run("FEED CREATE f p", "FEED CREATE f2 p MAXLEN 1"));
    }

    [Fact]
    public void ALongStringHasNoValue()
    {
        _node.Create("p: VALUES");
        _ = _node.Run("SETRANGE p:a 65535 x", "APPEND p:a y");
        Assert.Equal([$"2-0 op put key p:a type string value {new string('\0', 65_535)}x left 0", "3-0 op put key p:a type string left 0"], _node.Entries());
    }

    [Theory]
    [InlineData("MAXLEN 3", 3)]
    [InlineData("MAXBYTES 252", 3)]
    [InlineData("MAXBYTES 251", 2)]
    [InlineData("MAXBYTES 1", 1)]
    public void TrimmingIsExact(string bound, int length)
    {
        _node.Create($"p: {bound}");
        _node.Repeat(9, "'SET', 'p:' .. i, 1");
        Assert.Equal(($":{length}\r\n", 84 * length), (_node.Read("XLEN f"), (int)_node.Record().Extent.Bytes));
    }

    [Fact]
    public void FeedsShareAQuarterOfMaxmemory()
    {
        _node.Create("p: VALUES");
        _node.Repeat(3000, "'SET', 'p:' .. i, ('v'):rep(1000)");
        Assert.Equal("+OK", _node.Run("CONFIG SET maxmemory 8000000"));
        Assert.InRange(_node.Record().Extent.Bytes, 1_998_800, 2_000_000);
        _node.Log.Restart();
        _ = _node.Run("FEED CREATE g q:");
        Assert.InRange(_node.Record().Extent.Bytes, 998_800, 1_000_000);
    }

    [Fact]
    public void OneResetStandsForTooManyKeysAndALongTrimTakesSteps()
    {
        _node.Create();
        var many = $"MSET {string.Join(' ', Enumerable.Range(0, 100_000).Select(static i => $"p:{i} 1"))} p:0 2";
        _ = _node.Run(many) + _node.Run(many) + _node.Run("SET p:more 1", "PDEL p:*");
        Assert.Equal((200_003, 2), (_node.Record().Extent.Length, _node.Record().Resets));
        _ = _node.Run("FEED CREATE f p: MAXLEN 1");
        Assert.Equal((":3\r\n", 1, ":1\r\n"), (_node.Read("XLEN f"), _node.Settle(), _node.Read("XLEN f")));
    }

    /// <summary>A key counts as its name, its value and 128 bytes.</summary>
    [Theory]
    [InlineData(65_402, 1)]
    [InlineData(65_403, 2)]
    public void FeedsShareTheMemoryOfAStep(int valueBytes, int resets)
    {
        _ = _node.Run([.. "abcdefgh".Select(static key => $"FEED CREATE {key} p: VALUES MAXLEN 1")]);
        _node.Repeat(128, $"'SET', 'p:' .. 1000 + i, ('v'):rep({valueBytes})");
        Assert.Equal((1, resets), ((int)_node.Record("g").Resets, (int)_node.Record("h").Resets));
    }

    [Theory]
    [InlineData(1001, 1, 1000)]
    [InlineData(65, 65_536, 64)]
    public void APageIsBounded(int keys, int valueBytes, int listed)
    {
        _node.Repeat(keys, $"'SET', 'p:' .. i, ('v'):rep({valueBytes})");
        _node.Create("p: VALUES");
        Assert.Equal(listed, _node.Ask("FEED LIST f")[1]!.AsArray().Count);
    }

    [Fact]
    public void AnEntryAllocatesNothingAndNobodyWatchesWithoutAFeed()
    {
        _node.Create("p: VALUES");
        _ = Allocated("p:");
        Assert.InRange(Allocated("p:") - Allocated("q:"), long.MinValue, 8 * 500);
        _ = _node.Run("FEED DROP f") + _node.Run("SET p:a 1");
        Assert.Null(_node.Log.Node.Writer.KeyWatcher);

        long Allocated(string prefix)
        {
            var writes = SlotNode.Lines([.. Enumerable.Range(0, 500).Select(i => $"SET {prefix}{i} v")]);
            var before = Testing.Allocations.OfThread;
            _ = _node.Log.Apply(writes);
            return Testing.Allocations.OfThread - before;
        }
    }

    [Fact]
    public void InfoAndMetricsShowEachFeed()
    {
        using var runner = new CommandRunner();
        _ = runner.Run("FEED CREATE f,\u00ff p: MAXLEN 9");
        Assert.Contains(
            "feeds:1\r\nfeed0:db=0,key=f%2C%FF,prefix=p:,values=0,length=1,bytes=66,maxlen=9,maxbytes=268435456,resets=1,walking=0,last_id=1-0\r\n",
            runner.Run("INFO feeds"), StringComparison.Ordinal);
        var metrics = new MetricsText();
        FeedReport.WriteMetrics(metrics, runner.Node);
        Assert.Contains("kvnode_feed_bytes{db=\"0\",key=\"f%2C%FF\",prefix=\"p:\"} 66\n", metrics.ToString(), StringComparison.Ordinal);
    }
}
