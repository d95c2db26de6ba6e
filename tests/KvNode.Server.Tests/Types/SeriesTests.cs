using System.Globalization;
using KvNode.Commands.Types.Common;
using KvNode.Commands.Types.TimeSeries;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class SeriesTests : IDisposable
{
    private static readonly string[] Aggregators = [.. PlainSeries.Aggregators];

    private readonly CommandRunner _runner = new();

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData("TS.MADD a 30 1 a 10 2 none 1 1", "[30,'-ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM','-ERR TSDB: the key is not a TSDB key']")]
    [InlineData("TS.ADD a 20 2 ON_DUPLICATE SUM; TS.DECRBY a 1 TIMESTAMP 20; TS.GET a", "[20,'4']")]
    [InlineData("TS.ALTER a DUPLICATE_POLICY LAST IGNORE 5 1; TS.MADD a 25 4 a 25 4.5 a 31 4.5", "[20,25,31]")]
    [InlineData("TS.ALTER a RETENTION 10; TS.MADD a 9 1 a 11 1 a 21 1; TS.ALTER a RETENTION 0; TS.RANGE a - +", "[[11,'1'],[20,'3'],[21,'1']]")]
    [InlineData("TS.RANGE a 0 99 FILTER_BY_TS 20 10 20 FILTER_BY_VALUE 2 9", "[[20,'3']]")]
    [InlineData("TS.REVRANGE a 1 99 ALIGN start AGGREGATION last 4 BUCKETTIMESTAMP ~ EMPTY", "[[19,'3'],[15,'1.5'],[11,'1.5']]")]
    [InlineData("TS.RANGE a 11 17 AGGREGATION max 4 EMPTY", "[[8,'NaN'],[12,'NaN'],[16,'NaN']]")]
    [InlineData("TS.CREATE d; TS.CREATERULE a d AGGREGATION sum 10; TS.MADD a 21 1 a 22 2; RENAME a z; TS.ADD z 30 5; TS.RANGE d - + LATEST", "[[20,'3'],[30,'5']]")]
    [InlineData("TS.CREATE d; TS.CREATERULE a d AGGREGATION sum 10; COPY a c; DEL d; TS.CREATE d; TS.MADD a 21 1 a 30 2 c 21 1 c 30 2; TS.GET d LATEST", "[]")]
    [InlineData("TS.QUERYINDEX room=(x,y) kind!=t", "['b']")]
    [InlineData("RENAME a z; COPY b c; DEL b; TS.QUERYINDEX room=x", "['c','z']")]
    [InlineData("TS.ALTER a LABELS room y; TS.MGET SELECTED_LABELS kind FILTER room=x kind=", "[['b',[['kind',null]],[10,'2']]]")]
    [InlineData("SWAPDB 0 1; TS.CREATE n LABELS a 1 b 2 c 3; SWAPDB 0 1; TS.QUERYINDEX room=x", "['a','b']")]
    [InlineData("TS.MRANGE - + WITHLABELS FILTER room=x GROUPBY room REDUCE sum", "[['room=x',[['room','x'],['__reducer__','sum'],['__source__','a,b']],[[10,'3.5'],[20,'3']]]]")]
    public void CommandsAnswerAsTheManualSays(string commands, string reply)
    {
        _ = Run("TS.ADD a 10 1.5 LABELS room x kind t; TS.ADD a 20 3; TS.ADD b 10 2 LABELS room x");
        Assert.Equal(reply.Replace('\'', '"'), Wire.ToJson(Run(commands)).ToJsonString());
    }

    [Theory]
    [InlineData("TS.ADD n 1 inf", "invalid value")]
    [InlineData("TS.ADD n 1 nanx", "invalid value")]
    [InlineData("TS.ADD a 0 nan ON_DUPLICATE MAX", "either current or new value is NaN")]
    [InlineData("TS.INCRBY a nan", "invalid increase/decrease value")]
    [InlineData("TS.ALTER a IGNORE 1 nan", "Couldn't parse IGNORE")]
    [InlineData("TS.CREATERULE a n AGGREGATION min,max 1", "exactly one aggregation type")]
    [InlineData("TS.ADD n -1 1", "must be a nonnegative integer")]
    [InlineData("TS.ADD n 1 1 CHUNK_SIZE 40", "CHUNK_SIZE value")]
    [InlineData("TS.ADD a 20000000 1e308 ON_DUPLICATE SUM", "invalid value")]
    [InlineData("TS.INCRBY a 1 TIMESTAMP 5", "equal to or higher")]
    [InlineData("TS.ALTER a RETENTION 1 LABELS a b,c", "Couldn't parse LABELS")]
    [InlineData("TS.ALTER a LINKS abcdefg", "Couldn't parse LINKS")]
    [InlineData("TS.CREATERULE a a AGGREGATION avg 1", "should be different")]
    [InlineData("TS.RANGE a - + AGGREGATION avg 2 EMPTY", "at most 10000000 buckets")]
    [InlineData("TS.MGET FILTER a!=b", "at least one matcher")]
    public void BadInputChangesNothing(string command, string error)
    {
        var before = ":1\r\n" + Run("TS.ADD a 0 1; TS.ADD a 20000000 1e308; DUMP a");
        Assert.Contains(error, _runner.Run(command), StringComparison.Ordinal);
        Assert.Equal(before, Run("DBSIZE") + Run("DUMP a"));
    }

    [Fact]
    public void LabelsAndRulesEndAtTheirBounds()
    {
        Assert.Equal("+OK\r\n", Run($"TS.CREATE s LABELS a {new string('v', 16_379)}"));
        Assert.Contains("at most 16384 bytes", Run($"TS.CREATE t LABELS a {new string('v', 16_380)}"), StringComparison.Ordinal);
        var replies = Enumerable.Range(0, 65).Select(i => Run($"TS.CREATE d{i}; TS.CREATERULE s d{i} AGGREGATION min 1")).ToArray();
        Assert.Equal(["+OK\r\n", "-ERR TSDB: a series has at most 64 rules\r\n"], replies[63..]);
    }

    [Fact]
    public void ASlowGaugeIsSmallAndRetentionGivesItsSpaceBack()
    {
        const int Count = 20_000;
        var random = new Random(1);
        var level = 2000;
        var samples = Enumerable.Range(1, Count).Select(i => FormattableString.Invariant($"s {(i * 10_000L) + random.Next(20)} {(level += random.Next(-9, 10)) / 100.0}"));
        _ = Run($"TS.CREATE s; TS.MADD {string.Join(' ', samples)}");
        Assert.Equal(Count, Samples("TS.RANGE s - +").Count);
        Assert.InRange(StoredBytes(), 2 * Count, 4 * Count);
        _ = Run("TS.ALTER s RETENTION 300000000; TS.ADD s 499000000 1");
        Assert.InRange(StoredBytes(), 1, 1000);
    }

    [Fact]
    public void StaleEntriesOfTheIndexGoAsNewOnesCome()
    {
        for (var i = 0; i < 300; i++)
        {
            _ = Run($"TS.CREATE s{i} LABELS a {i}; DEL s{i - 10}");
        }

        using var view = _runner.Store.Store.OpenView();
        view.Database = KeyspaceView.SystemDatabase;
        Assert.InRange(view.CountItems("T"u8), 10, 25);
    }

    [Theory]
    [InlineData("COMPRESSED")]
    [InlineData("UNCOMPRESSED")]
    public void AnySamplesSurviveBothEncodingsAndNoDamagedPayloadHarms(string encoding) => Seeds.Run(nameof(AnySamplesSurviveBothEncodingsAndNoDamagedPayloadHarms), random =>
    {
        var model = new SortedDictionary<long, double> { [0] = double.Epsilon, [long.MaxValue] = double.MinValue };
        for (var i = 0; i < 900; i++)
        {
            model[random.NextInt64() >> random.Next(63)] = AnyValue(random);
        }

        var words = model.OrderBy(_ => random.Next()).Select(static pair => FormattableString.Invariant($"s {pair.Key} {pair.Value:R}"));
        var payload = Wire.Bytes((string)Wire.ToJson(Run($"FLUSHALL; TS.CREATE s ENCODING {encoding} LABELS a b; TS.MADD {string.Join(' ', words)}; DUMP s"))!);
        Assert.Equal("+OK\r\n", Restore("r", payload));
        Assert.Equal(model.Select(static pair => (pair.Key, pair.Value)), Samples("TS.RANGE r - +"));
        Assert.Equal("*2\r\n", Run("TS.QUERYINDEX a=b")[..4]);
        for (var i = 0; i < 300; i++)
        {
            using var damaged = new RespWriter();
            var bytes = payload[..^RdbPayload.FooterBytes];
            bytes[random.Next(10, i % 2 == 0 ? 150 : bytes.Length)] = (byte)random.Next(256);
            damaged.Raw(bytes);
            RdbPayload.Close(damaged);
            Assert.Equal(Restore($"d{i}", damaged.Written.ToArray()) == "+OK\r\n", Run($"TS.REVRANGE d{i} - + COUNT 1")[0] == '*');
        }
    });

    /// <summary>A file keeps the open bucket of a rule, which the source's samples no longer show.</summary>
    [Fact]
    public void ARuleGoesOnAfterARoundTripThroughRedisFormat()
    {
        _ = Run("TS.CREATE s RETENTION 1");
        Array.ForEach(Aggregators, kind => Run($"TS.CREATE {kind}; TS.CREATERULE s {kind} AGGREGATION {kind} 10"));
        _ = Run("TS.MADD s 5 9 s 11 1 s 12 nan s 13 7 s 16 2");
        var before = Aggregators.Select(Latest).ToArray();
        using var payload = new RespWriter();
        using (var view = _runner.Store.Store.OpenView())
        {
            payload.Raw([RdbTypes.Module]);
            new SeriesCodec().Write(payload, view, "s"u8, step: null);
        }

        RdbPayload.Close(payload);
        Assert.Equal(":1\r\n+OK\r\n", Run("DEL s") + Restore("s", payload.Written.ToArray()));
        Assert.Equal(before, Aggregators.Select(Latest));
        Assert.Equal("*2\r\n:10\r\n+3.5\r\n", Run("TS.ADD s 19 4; TS.ADD s 20 0; TS.GET avg"));

        // Redis's format has other sums for a variance, which round otherwise in the last digit.
        string Latest(string kind)
        {
            var reply = Run($"TS.GET {kind} LATEST");
            return kind.Contains('.', StringComparison.Ordinal) ? reply[..Math.Min(reply.Length, 24)] : reply;
        }
    }

    /// <summary>Redis 8.6 saves a flag in each rule, because a bucket with only NaNs has a start but no result.</summary>
    [Theory]
    [InlineData(0, "[]")]
    [InlineData(1, "[10,\"7\"]")]
    public void AFileOfVersion9SaysWhetherAnOpenBucketHasAResult(int hasResult, string latest)
    {
        using var payload = new RespWriter();
        void Numbers(params long[] numbers) => Array.ForEach(numbers, number => ModuleParts.WriteNumber(payload, number));
        const long OtherNan = unchecked((long)0xFFF8_0000_0000_0123);
        payload.Raw([RdbTypes.Module]);
        RdbWriter.WriteNumber(payload, ModuleParts.IdOf("TSDB-TYPE", 9));
        ModuleParts.WriteText(payload, "s"u8);
        Numbers(0, 48, 1, 12);
        ModuleParts.WriteReal(payload, double.NaN);
        Numbers(1, 1, 0, 0);
        ModuleParts.WriteReal(payload, 0);
        Numbers(0, 1);
        ModuleParts.WriteText(payload, "d"u8);
        Numbers(10, 0, (long)Aggregator.Sum, 10, hasResult);
        ModuleParts.WriteReal(payload, 7);
        Numbers(1, 12, 1, 48);
        ModuleParts.WriteText(payload, [.. BitConverter.GetBytes(12L), .. BitConverter.GetBytes(OtherNan), .. new byte[32]]);
        payload.Raw([ModuleParts.End]);
        RdbPayload.Close(payload);

        var expected = Run("TS.ADD s 12 nan CHUNK_SIZE 48 ENCODING UNCOMPRESSED; TS.CREATE d; TS.CREATERULE s d AGGREGATION sum 10; DUMP s");
        Assert.Equal(":1\r\n+OK\r\n", Run("DEL s") + Restore("s", payload.Written.ToArray()));
        Assert.Equal(expected, Run("DUMP s"));
        Assert.Equal(latest, Wire.ToJson(Run("TS.GET d LATEST")).ToJsonString());
    }

    [Fact]
    public void TheNewestSampleTakesAnyOtherValue() => Seeds.Run(nameof(TheNewestSampleTakesAnyOtherValue), random =>
    {
        var model = new PlainSeries();
        var words = new List<string>();
        var (time, value) = (0L, 0.0);
        for (var i = 0; i < 5000; i++)
        {
            time += random.Next(3) == 0 ? random.Next(1, 1000) : 0;
            value = random.Next(3) switch { 0 => AnyValue(random), 1 => Math.Round(value + random.Next(-2, 3), 2), _ => model.Samples.GetValueOrDefault(time - 1, value) };
            model.Add(time, value);
            words.Add(FormattableString.Invariant($"s {time} {value:R}"));
        }

        _ = Run($"FLUSHALL; TS.CREATE s DUPLICATE_POLICY LAST; TS.MADD {string.Join(' ', words)}");
        Assert.Equal(model.Samples.Select(static pair => (pair.Key, pair.Value)), Samples("TS.RANGE s - +"));
    });

    [Fact]
    public void ReplacingTheNewestSampleStoresNoBlock()
    {
        _ = Run("TS.ADD s 1 1; TS.ADD s 2 1.5; TS.INCRBY s 1 TIMESTAMP 2; TS.INCRBY s 0.25 TIMESTAMP 2");
        Assert.Equal([(1, 1), (2, 2.75)], Samples("TS.RANGE s - +"));
        Assert.Equal(0, StoredBytes());
    }

    [Fact]
    public void RangesAndRulesEqualAPlainCalculation() => Seeds.Run(nameof(RangesAndRulesEqualAPlainCalculation), random =>
    {
        var model = new PlainSeries();
        var (duration, alignment) = (random.Next(5, 90), random.Next(200));
        _ = Run("FLUSHALL; TS.CREATE s DUPLICATE_POLICY LAST");
        Array.ForEach(Aggregators, kind => Run($"TS.CREATE {kind}; TS.CREATERULE s {kind} AGGREGATION {kind} {duration} {alignment}"));
        for (var round = 0; round < 60; round++)
        {
            Change(model, random);
            var end = (int)model.Samples.Keys.LastOrDefault() + 100;
            var from = random.Next(3) == 0 ? 0 : random.Next(end);
            var to = from + random.Next(random.Next(2) == 0 ? 200 : end);
            var (filters, kept) = DrawFilters(model, random);
            string Query(string kinds) => $"s {from} {to} {filters} ALIGN 3 AGGREGATION {kinds} {round + 1}";
            foreach (var kind in Aggregators)
            {
                model.RequireBuckets(Samples($"TS.RANGE {kind} - + LATEST"), kind, duration, alignment);
                kept.RequireBuckets(Samples($"TS.RANGE {Query(kind)}"), kind, round + 1, 3, from, to);
                kept.RequireBuckets(Samples($"TS.RANGE {Query(kind)} EMPTY"), kind, round + 1, 3, from, to, withEmpty: true);
                kept.RequireBuckets([.. Samples($"TS.REVRANGE {Query(kind)}").AsEnumerable().Reverse()], kind, round + 1, 3, from, to);
            }

            // With EMPTY all aggregators have the same buckets, in both directions.
            var column = round % Aggregators.Length;
            var all = Query(string.Join(',', Aggregators));
            var single = Samples($"TS.RANGE {Query(Aggregators[column])} EMPTY");
            Assert.Equal(single, Samples($"TS.RANGE {all} EMPTY", column));
            Assert.Equal(single, Samples($"TS.REVRANGE {all} EMPTY", column).AsEnumerable().Reverse(), IsClose);
            Assert.Equal(model.Samples.Select(static pair => (pair.Key, pair.Value)), Samples("TS.RANGE s - +"));
        }
    });

    private static bool IsClose((long Time, double Value) one, (long Time, double Value) other) =>
        one.Equals(other) || (one.Time == other.Time && Math.Abs(one.Value - other.Value) < 1e-4);

    private static double AnyValue(Random random) => random.Next(7) switch
    {
        0 => double.NaN,
        1 or 2 => random.NextSingle(),
        3 or 4 => Math.Round(random.NextDouble() * 99, random.Next(9)),
        _ => random.NextInt64(),
    };

    /// <returns>The options, and the samples that pass them.</returns>
    private static (string Options, PlainSeries Kept) DrawFilters(PlainSeries model, Random random)
    {
        var options = "";
        if (random.Next(3) == 0)
        {
            var min = random.Next(-100, 100);
            var max = min + random.Next(random.Next(2) == 0 ? 5 : 100);
            options += $" FILTER_BY_VALUE {min} {max}";
            model = model.Where((_, value) => value >= min && value <= max);
        }

        if (random.Next(4) == 0)
        {
            long[] times = [random.Next(2000), .. model.Samples.Keys.OrderBy(_ => random.Next()).Take(random.Next(40))];
            options += $" FILTER_BY_TS {string.Join(' ', times)}";
            model = model.Where((time, _) => times.Contains(time));
        }

        return (options, model);
    }

    private void Change(PlainSeries model, Random random)
    {
        var last = model.Samples.Keys.LastOrDefault();
        if (random.Next(4) == 0)
        {
            var from = Math.Max(0, last - random.Next(random.Next(2) == 0 ? 700 : (int)last + 1));
            var to = from + random.Next(900);
            Assert.Equal($":{model.Samples.Keys.Where(time => time >= from && time <= to).ToList().Count(model.Samples.Remove)}\r\n", Run($"TS.DEL s {from} {to}"));
            return;
        }

        // Some rounds have so many NaNs that these fill whole buckets.
        var nanShare = random.Next(3) * 0.45;
        var words = new List<string>();
        for (var i = 0; i < 50; i++)
        {
            var time = random.Next(4) == 0 ? random.NextInt64(last + 1) : last += random.Next(random.Next(30) == 0 ? 200 : 6);
            var number = random.Next(5) == 0 ? random.NextDouble() : random.Next(-999, 999) / 10.0;
            var value = random.NextDouble() < nanShare ? double.NaN : number;
            model.Add(time, value);
            words.Add(FormattableString.Invariant($"s {time} {value:R}"));
        }

        Assert.DoesNotContain("-", Run($"TS.MADD {string.Join(' ', words)}"), StringComparison.Ordinal);
    }

    /// <returns>The last reply.</returns>
    private string Run(string commands) => commands.Split("; ").Select(command => _runner.Run(command)).ToList()[^1];

    private string Restore(string key, byte[] payload) => _runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes(key), Wire.Bytes("0"), payload);

    private List<(long Time, double Value)> Samples(string command, int column = 0) =>
        [.. Wire.ToJson(Run(command)).AsArray().Select(sample => ((long)sample![0]!, double.Parse((string)sample[1 + column]!, CultureInfo.InvariantCulture)))];

    private long StoredBytes()
    {
        using var view = _runner.Store.Store.OpenView();
        var (items, bytes) = view.SampleItems("s"u8, long.MaxValue);
        return bytes + (items * Collection.BytesOfItem(0, 0));
    }
}
