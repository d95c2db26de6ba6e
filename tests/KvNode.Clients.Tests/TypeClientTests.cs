using KvNode.Testing;
using NRedisStack;
using NRedisStack.DataTypes;
using NRedisStack.Literals.Enums;
using NRedisStack.RedisStackCommands;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Client libraries send each command of Bloom filters and time series by their typed methods.</summary>
public sealed class TypeClientTests
{
    [Fact]
    public void NodeRedisParsesEachReply()
    {
        Libraries.RequireInstalled();
        Run("node", "redis-types.js");
    }

    /// <summary>RedisVL brings a newer redis-py than Debian has.</summary>
    [Fact]
    public void RedisPyParsesEachReply() => Run(Tool.OfVariable("REDISVL_PYTHON", "Python with RedisVL"), "redis_py_types.py");

    [Theory]
    [InlineData(RedisProtocol.Resp2)]
    [InlineData(RedisProtocol.Resp3)]
    public void NRedisStackParsesEachReply(RedisProtocol protocol)
    {
        using var directory = new TempDirectory("types");
        using var node = Nodes.Start(directory.Path);
        var patienceMs = (int)Nodes.Patience.TotalMilliseconds;
        using var redis = ConnectionMultiplexer.Connect($"127.0.0.1:{node.Port},protocol={protocol},connectTimeout={patienceMs},syncTimeout={patienceMs}");
        Filter(redis.GetDatabase().BF());
        Record(redis.GetDatabase().TS());
        Query(redis.GetDatabase().TS());
    }

    private static void Run(string interpreter, string script)
    {
        using var directory = new TempDirectory("types");
        using var node = Nodes.Start(directory.Path);
        using var program = Libraries.Run(0, interpreter, script, $"{node.Port}");
        Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText);
    }

    private static void Filter(BloomCommands bloom)
    {
        Assert.True(bloom.Reserve("f", 0.001, 50));
        Assert.True(bloom.Add("f", "a"));
        Assert.Equal([false, true], bloom.MAdd("f", "a", "b"));
        Assert.Equal([true], bloom.Insert("f", ["c"], nocreate: true));
        for (var chunk = bloom.ScanDump("f", 0); chunk.Item1 != 0; chunk = bloom.ScanDump("f", chunk.Item1))
        {
            Assert.True(bloom.LoadChunk("g", chunk.Item1, chunk.Item2));
        }

        Assert.True(bloom.Exists("g", "c"));
        Assert.Equal([true, false], bloom.MExists("g", ["b", "d"]));
        Assert.Equal((3, 50, 2), (bloom.Card("g"), bloom.Info("g").Capacity, bloom.Info("g").ExpansionRate));
    }

    private static void Record(TimeSeriesCommands series)
    {
        Assert.True(series.Create("s", new TsCreateParamsBuilder().AddLabels([new TimeSeriesLabel("room", "a")]).build()));
        Assert.True(series.Create("d", new TsCreateParamsBuilder().build()));
        Assert.True(series.Alter("s", new TsAlterParamsBuilder().AddRetentionTime(9000).build()));
        Assert.True(series.CreateRule("s", new TimeSeriesRule("d", 10, TsAggregation.Avg)));
        _ = series.Add("s", new TsAddParamsBuilder().AddTimestamp(1).AddValue(1.5).build());
        Assert.Equal(2, series.MAdd([("s", 2, 2.5), ("s", 11, 4)]).Count);
        _ = series.IncrBy("s", new TsIncrByParamsBuilder().AddValue(3).AddTimestamp(12).build());
        _ = series.DecrBy("s", new TsDecrByParamsBuilder().AddValue(1).AddTimestamp(13).build());
        Assert.Equal(1, series.Del("s", 12, 12));
        Assert.Equal(5, series.Get("d", latest: true)!.Val);
        Assert.Equal([2, 5], series.Range("s", "-", "+", aggregation: TsAggregation.Avg, timeBucket: 10).Select(static sample => sample.Val));
        Assert.Equal([6], series.RevRange("s", "-", "+", count: 1).Select(static sample => sample.Val));
        Assert.Equal(["s"], series.QueryIndex(["room=a"]));
        Assert.Equal(6, Assert.Single(series.MGet(["room=a"], withLabels: true)).value.Val);
        Assert.Equal(4, Assert.Single(series.MRange("-", "+", ["room=a"], withLabels: true)).values.Count);
        Assert.Equal("room=a", Assert.Single(series.MRevRange("-", "+", ["room=a"], withLabels: true, groupbyTuple: ("room", TsReduce.Max))).key);
        var info = series.Info("s", debug: true);
        Assert.Equal((4, 9000, "d"), (info.TotalSamples, info.RetentionTime, Assert.Single(info.Rules!).DestKey));
        Assert.True(series.DeleteRule("s", "d"));
    }

    /// <summary>NaN, and the queries of Redis 8.10.</summary>
    private static void Query(TimeSeriesCommands series)
    {
        _ = series.Add("s", new TsAddParamsBuilder().AddTimestamp(14).AddValue(double.NaN).build());
        Assert.Equal(double.NaN, series.Get("s")!.Val);
        Assert.Equal([1], series.Range("s", "-", "+", aggregation: TsAggregation.CountNan, timeBucket: 10).Select(static sample => sample.Val));
        Assert.Empty(series.MRange(20, 30, ["room=a"], flags: TimeSeriesRangeFlags.ExcludeEmpty));
        Assert.Equal(["room"], series.QueryLabelNames());
        Assert.Equal(["a"], series.QueryLabelValues("room", ["room=a"]));
        Assert.Equal([double.NaN, 2], series.NRange(["s", "d"], "-", "+")[0].Values);
        TsAggregations[] aggregators = [new(TsAggregation.Max, TsAggregation.CountAll), TsAggregation.Sum];
        Assert.Equal([6, 3, double.NaN], series.NRevRange(["s", "d"], "-", "+", aggregations: aggregators, timeBucket: 10)[0].Values);
        Assert.Equal([4, 6], series.Read("s", 3, 2).Select(static sample => sample.Val));
    }
}
