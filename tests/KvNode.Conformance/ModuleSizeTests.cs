using System.Globalization;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>Bloom filters and time series on a node of 256 MiB, and at its <c>maxmemory</c>. A soak run loads 100 million samples.</summary>
public sealed class ModuleSizeTests : IDisposable
{
    private const int MemoryMiB = 256;
    private const int SamplesOfCommand = 1000;

    private readonly TempDirectory _directory = new("sizes");
    private readonly NodeProcess _node;
    private readonly RespClient _client;

    public ModuleSizeTests()
    {
        _node = NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub("data"), Arguments = ["--durability", "low"] }.WithMemory(MemoryMiB));
        _client = _node.Connect(Patience);
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void ASeriesNeedNotFitInTheMemory()
    {
        var count = Soak.IsOn ? 100_000_000L : 200_000;
        Assert.Equal("+OK", _client.Text("TS.CREATE", "gauge"));
        for (var first = 0L; first < count; first += SamplesOfCommand)
        {
            AddSamples("gauge", first);
            RequireWithinMemory();
        }

        Assert.Equal(count, Aggregate("count"));
        Assert.Equal(count / SamplesOfCommand * 499_500, Aggregate("sum"));
        Assert.Equal("234", _client.Call("TS.RANGE", "gauge", 123_234, "+", "COUNT", 1)[0][1].Text);
        RequireWithinMemory();

        long Aggregate(string kind) => long.Parse(_client.Call("TS.RANGE", "gauge", "-", "+", "AGGREGATION", kind, count)[0][1].Text, CultureInfo.InvariantCulture);
    }

    [Fact]
    public void AFilterOfAGigabyteCostsByItsItems()
    {
        RespArgument[] items = [.. Enumerable.Range(0, 2000).Select(static number => (RespArgument)number)];
        Assert.Equal("+OK", _client.Text("BF.RESERVE", "seen", "0.01", 800_000_000));
        Assert.InRange(_client.Call("BF.INFO", "seen", "SIZE")[0].Integer, 1L << 30, 2L << 30);
        Assert.All(_client.Call(["BF.MADD", "seen", .. items[..1000]]).Items!, static isNew => Assert.Equal(1, isNew.Integer));
        Assert.Equal(items.Select(static (_, i) => i < 1000 ? 1L : 0), _client.Call(["BF.MEXISTS", "seen", .. items]).Items!.Select(static found => found.Integer));
        Assert.Contains("BF.SCANDUMP", _client.Call("DUMP", "seen").Text, StringComparison.Ordinal);
        Assert.Equal("+OK", _client.Text("BF.RESERVE", "smaller", "0.01", 50_000_000));
        Assert.Contains("BF.SCANDUMP", _client.Call("DUMP", "smaller").Text, StringComparison.Ordinal);
        Assert.InRange(_client.Call("MEMORY", "USAGE", "seen", "SAMPLES", 0).Integer, 1, 2 << 20);
        RequireWithinMemory();
    }

    /// <summary>The index of labels and the rules hear nothing of an eviction.</summary>
    [Fact]
    public void EvictionTakesWholeValuesAndQueriesFindTheRest()
    {
        const int Count = 300;
        const int BytesMax = 1 << 20;
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "maxmemory", BytesMax, "maxmemory-policy", "allkeys-lru"));
        for (var i = 0; i < Count; i++)
        {
            SampleKeys.Run(_node.Port, $"MULTI; TS.CREATE raw{i} LABELS kind raw; TS.CREATE sum{i}; TS.CREATERULE raw{i} sum{i} AGGREGATION sum 100; EXEC");
            AddSamples($"raw{i}", first: 0);
            Assert.False(_client.Call(["BF.INSERT", $"seen{i}", "CAPACITY", 5000, "ITEMS", .. Enumerable.Range(0, 50).Select(static item => (RespArgument)item)]).IsError);
        }

        Until(() => UsedBytes() <= BytesMax);
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "maxmemory", 0));
        var series = _client.Call("KEYS", "raw*").Texts().ToList();
        var filters = _client.Call("KEYS", "seen*").Texts().ToList();
        Assert.InRange(series.Count, 1, Count - 1);
        Assert.InRange(filters.Count, 1, Count - 1);
        Assert.Equal(series, _client.Call("TS.QUERYINDEX", "kind=raw").Texts());
        Assert.All(filters, key => Assert.Equal(":1", _client.Text("BF.EXISTS", key, 49)));
        Assert.All(series, key => Assert.Equal(SamplesOfCommand, _client.Call("TS.RANGE", key, "-", "+").Items!.Length));

        // A rule whose destination is gone writes nothing, and makes no key.
        var keys = _client.Text("DBSIZE");
        Assert.All(series, key => Assert.Equal(":5000", _client.Text("TS.ADD", key, 5000, 1)));
        Assert.Equal(keys, _client.Text("DBSIZE"));
    }

    private long UsedBytes() => long.Parse(_client.Call("INFO", "memory").Text.Split("\nused_memory:")[1].Split('\r')[0], CultureInfo.InvariantCulture);

    private void AddSamples(string key, long first)
    {
        var samples = Enumerable.Range(0, SamplesOfCommand).SelectMany(i => (RespArgument[])[key, first + i, i]);
        Assert.Equal(first + SamplesOfCommand - 1, _client.Call(["TS.MADD", .. samples])[SamplesOfCommand - 1].Integer);
    }

    private void RequireWithinMemory() => Assert.InRange(_node.Process.PrivateMemoryBytes >> 20, 1, MemoryMiB);
}
