using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.TimeSeries;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>The settings <c>ts-*</c> and <c>bf-*</c> give new keys their options.</summary>
public sealed class ModuleSettingsTests : IDisposable
{
    private const string Policy = "CONFIG SET ts-compaction-policy avg:10m:0m";
    private const string Call = "EVAL `return redis.pcall(unpack(ARGV))` 0";
    private const string NoKey = "-NOPERM No permissions to access a key that ts-compaction-policy creates";

    private readonly SlotNode _shard = new();
    private readonly LoneNode.LoneClient _client;

    public ModuleSettingsTests()
    {
        _shard.Node.Level = ClusterLevel.Sixth;
        _client = _shard.Node.Connect();
    }

    public void Dispose()
    {
        _client.Dispose();
        _shard.Dispose();
    }

    [Theory]
    [InlineData("ts-duplicate-policy last", "TS.ADD a 1 1 ; TS.ADD a 1 2", "TS.RANGE a - +", "[[1 2]]")]
    [InlineData("ts-duplicate-policy last", "TS.ADD a 1 1 DUPLICATE_POLICY sum ; TS.ADD a 1 2", "TS.RANGE a - +", "[[1 3]]")]
    [InlineData("ts-retention-policy 1000", "TS.ADD a 1 1 ; TS.ADD a 50 1 ; TS.ADD a 5000 1", "TS.RANGE a - +", "[[5000 1]]")]
    [InlineData("ts-retention-policy 1000", "TS.CREATE a ; TS.ALTER a LABELS b c ; TS.MADD a 1 1 a 5000 1", "TS.RANGE a - +", "[[5000 1]]")]
    [InlineData("ts-retention-policy 1000", "TS.CREATE a RETENTION 0 ; TS.ALTER a LABELS b c ; TS.MADD a 1 1 a 5000 1", "TS.RANGE a - +", "[[1 1] [5000 1]]")]
    [InlineData("ts-duplicate-policy last ts-ignore-max-time-diff 5 ts-ignore-max-val-diff 0.5", "TS.ADD a 1 1 ; TS.MADD a 3 1.25 a 4 2 a 10 2", "TS.RANGE a - +", "[[1 1] [4 2] [10 2]]")]
    [InlineData("ts-compaction-policy avg:10m:0m", "TS.ADD n 1 1 ; TS.ADD n 50 1 ; TS.ADD n 5000 1", "TS.RANGE n_AVG_10 - +", "[[0 1] [50 1]]")]
    [InlineData("ts-compaction-policy Std.P:1s:0;max:1M:1h:5m", "TS.INCRBY i 1 ; TS.DECRBY d 1 ; TS.CREATE c ; TS.ADD c 1 1", "KEYS *", "[c d d_MAX_60000_5 d_STD.P_1000 i i_MAX_60000_5 i_STD.P_1000]")]
    [InlineData("ts-compaction-policy sum:10m:0:5m", "TS.ADD n 6 1 ; TS.MADD n 14 2 n 15 4", "TS.RANGE n_SUM_10_5 - +", "[[5 3]]")]
    [InlineData("ts-compaction-policy avg:10m:0", "TS.ADD n 1 1 LABELS a b", "TS.MGET WITHLABELS FILTER aggregation=AVG", "[[n_AVG_10 [[a b] [aggregation AVG] [time_bucket 10]] []]]")]
    [InlineData("bf-initial-size 7", "BF.ADD f x", "BF.INFO f CAPACITY", "[7]")]
    [InlineData("bf-initial-size 7", "BF.INSERT f CAPACITY 9 ITEMS x", "BF.INFO f CAPACITY", "[9]")]
    [InlineData("bf-expansion-factor 5", "BF.RESERVE f 0.1 9", "BF.INFO f EXPANSION", "[5]")]
    [InlineData("bf-expansion-factor 0 bf-initial-size 1", "BF.MADD f x", "BF.ADD f y", "-ERR non scaling filter is full")]
    [InlineData("bf-expansion-factor 0", "BF.INSERT f CAPACITY 1 EXPANSION 2 ITEMS x", "BF.ADD f y", "-ERR non scaling filter is full")]
    [InlineData("bf-expansion-factor 0", "PING", "BF.RESERVE f 0.1 9 EXPANSION 2", "-Nonscaling filters cannot expand")]
    public void ANewKeyGetsTheOptionsThatItsCommandDoesNotName(string settings, string writes, string read, string reply)
    {
        Assert.DoesNotContain("-", Ask($"CONFIG SET {settings} ; {writes}"), StringComparison.Ordinal);
        Assert.Equal(reply, Ask(read));
    }

    [Fact]
    public void AFilterGetsTheErrorRate()
    {
        _ = Ask("BF.ADD plain x ; BF.INSERT named ERROR 0.0001 ITEMS x ; CONFIG SET bf-error-rate 0.0001 ; BF.ADD f x");
        Assert.Equal(Ask("BF.DEBUG named"), Ask("BF.DEBUG f"));
        Assert.NotEqual(Ask("BF.DEBUG plain"), Ask("BF.DEBUG f"));
    }

    [Fact]
    public void OnlyADestinationGetsTheEncodingAndItHasTheRetentionOfItsRule()
    {
        _ = Ask("CONFIG SET ts-compaction-policy avg:10m:2s ts-encoding uncompressed ts-chunk-size-bytes 128 ts-retention-policy 7 ts-duplicate-policy min ; TS.ADD n 1 1");
        Assert.Matches("retentionTime 7 .* chunkSize 128 chunkType compressed duplicatePolicy min ", Ask("TS.INFO n"));
        Assert.Matches("retentionTime 2000 .* chunkSize 128 chunkType uncompressed duplicatePolicy min .* sourceKey n ", Ask("TS.INFO n_AVG_10"));
    }

    [Theory]
    [InlineData("ts-duplicate-policy", "LAST", "block", "last")]
    [InlineData("ts-compaction-policy", "AVG:60000m:0;;twa:90s:48h:0m;", "", "avg:1M:0d;twa:90s:2d")]
    [InlineData("ts-ignore-max-val-diff", "0.5", "0.000000", "0.500000")]
    [InlineData("ts-ignore-max-val-diff", "0.1234567", "0.000000", "0.1234567")]
    [InlineData("bf-error-rate", "0.9", "0.01", "0.25")]
    public void AValueIsShownAsRedisShowsIt(string name, string value, string before, string after) =>
        Assert.Equal($"[{name} {before}] OK [{name} {after}]", Ask($"CONFIG GET {name} ; CONFIG SET {name} {value} ; CONFIG GET {name}"));

    [Theory]
    [InlineData("ts-duplicate-policy newest", "Invalid duplicate policy: newest")]
    [InlineData("ts-encoding gorilla", "Invalid encoding: gorilla")]
    [InlineData("ts-retention-policy -1", "must be between 0 and")]
    [InlineData("ts-chunk-size-bytes 100", "multiple of 8")]
    [InlineData("ts-chunk-size-bytes 40", "between 48 and 1048576")]
    [InlineData("ts-ignore-max-val-diff inf", "finite")]
    [InlineData("ts-compaction-policy avg:1s:0;avg:0s:0", "rule 2 is wrong")]
    [InlineData("ts-compaction-policy avg:1s", "rule 1 is wrong")]
    [InlineData("ts-compaction-policy avg:10:0", "rule 1 is wrong")]
    [InlineData("ts-compaction-policy mean:1s:0", "rule 1 is wrong")]
    [InlineData("ts-compaction-policy avg:1s:999999999999999d", "rule 1 is wrong")]
    [InlineData("ts-num-threads 4", "immutable")]
    [InlineData("bf-error-rate 1", "range (0.000000, 1.000000)")]
    [InlineData("bf-initial-size 0", "range [1, 1073741824]")]
    [InlineData("bf-expansion-factor x", "Invalid value for `bf-expansion-factor`")]
    public void AWrongValueChangesNothing(string setting, string reason)
    {
        Assert.Contains(reason, Ask($"CONFIG SET ts-ignore-max-time-diff 9 {setting}"), StringComparison.Ordinal);
        Assert.Equal("[ts-ignore-max-time-diff 0]", Ask("CONFIG GET ts-ignore-max-time-diff"));
    }

    [Fact]
    public void TheSettingsNeedTheSixthLevel()
    {
        _shard.Node.Level = ClusterLevel.Fifth;
        Assert.EndsWith("it needs cluster level 6 1 [a]", Ask($"{Policy} ; TS.ADD a 1 1 ; KEYS *"), StringComparison.Ordinal);
    }

    [Fact]
    public void StoredCopiedAndRestoredSeriesKeepTheirOptions()
    {
        _ = Ask("TS.ADD a 1 1");
        var (before, payload) = (Ask("TS.INFO a"), Ask("DUMP a"));
        _ = Ask($"{Policy} ts-retention-policy 1000 ts-duplicate-policy last ts-chunk-size-bytes 128 ; COPY a b ; COPY a x ; RENAME x c");
        Assert.Equal("+OK\r\n", _client.Ask("RESTORE", "d", "0", payload));
        Assert.All((string[])["a", "b", "c", "d"], key => Assert.Equal(before, Ask($"TS.INFO {key}")));
        Assert.Equal("[a b c d]", Ask("KEYS *"));
    }

    /// <summary>A series of Redis 7 follows the server's setting unless its command has named a policy.</summary>
    [Fact]
    public void APayloadWithoutAPolicyGetsThatOfTheCluster()
    {
        using var keyspace = new TestKeyspace();
        keyspace.Write(static db =>
        {
            using var series = db.Series("a"u8);
            series.Append(new Sample(1, 1));
        });
        using var view = keyspace.Store.OpenView();
        using var payload = new RespWriter();
        RdbWriter.WriteType(payload, RdbTypes.Module);
        new SeriesCodec().Write(payload, view, "a"u8, step: null);
        RdbPayload.Close(payload);

        Assert.Equal("+OK\r\n", _client.Ask("RESTORE", "a", "0", Wire.Text(payload.Written)));
        _ = Ask("CONFIG SET ts-duplicate-policy last");
        Assert.Equal("+OK\r\n", _client.Ask("RESTORE", "b", "0", Wire.Text(payload.Written)));
        Assert.Matches("duplicatePolicy block .* duplicatePolicy last ", Ask("TS.INFO a ; TS.INFO b"));
    }

    [Fact]
    public void APolicyOverwritesNoKey()
    {
        var skipped = new List<string>();
        _shard.Node.Services.Executor.State.PolicyRuleSkipped = key => skipped.Add(Wire.Text(key));
        _ = Ask($"{Policy};min:10m:0;max:10m:0;max:10m:1s ; SET n_AVG_10 mine ; TS.CREATE n_MIN_10 ; TS.ADD n 1 1 ; TS.ADD n 50 1");
        Assert.Equal("mine [] [[0 1]]", Ask("GET n_AVG_10 ; TS.RANGE n_MIN_10 - + ; TS.RANGE n_MAX_10 - +"));
        Assert.Contains("rules [[n_MAX_10 10 MAX 0]] ", Ask("TS.INFO n"), StringComparison.Ordinal);
        Assert.Equal(["n_AVG_10", "n_MIN_10", "n_MAX_10"], skipped);
    }

    [Fact]
    public void ADestinationNeedsTheRightToWriteIt()
    {
        _ = Ask($"{Policy};max:10m:0 ; TS.CREATE old ; ACL SETUSER u on nopass +@all ~n ~n_AVG_10 %R~n_MAX_10 ~old %W~w* ; AUTH u x");
        Assert.Equal($"{NoKey} {NoKey} OK QUEUED [{NoKey}] 0", Ask($"TS.ADD n 1 1 ; {Call} TS.INCRBY n 1 ; MULTI ; TS.ADD n 1 1 ; EXEC ; EXISTS n n_AVG_10"));
        Assert.Matches("context multi object n_MAX_10 .*context lua object n_MAX_10 .*reason key context toplevel object n_MAX_10 ", Ask("ACL LOG"));
        Assert.Equal("1 1 [old w w_AVG_10 w_MAX_10]", Ask("TS.ADD old 1 1 ; TS.ADD w 1 1 ; KEYS *"));
    }

    [Fact]
    public void InAShardADestinationNeedsTheSlotOfItsSeries()
    {
        _shard.Set(SlotState.Foreign);
        Assert.Matches("^OK -CROSSSLOT .* hash tag -CROSSSLOT .* hash tag 0$", Ask($"{Policy} ; TS.ADD a 1 1 ; {Call} TS.ADD a 1 1 ; EXISTS a"));
        Assert.Equal("1 2", Ask("TS.ADD {a} 1 1 ; EXISTS {a} {a}_AVG_10"));
    }

    [Fact]
    public void ASeriesWhoseDestinationCannotBeStoredIsNotCreated()
    {
        _ = Ask(Policy);
        Assert.Contains("too long for the names", Ask($"TS.ADD {new string('k', CommandLimits.KeyBytesMax)} 1 1"), StringComparison.Ordinal);
        Assert.Contains("no room", Ask($"TS.ADD k 1 1 LABELS a {new string('v', CommandLimits.SeriesLabelBytesMax - 10)}"), StringComparison.Ordinal);
        Assert.Equal("[]", Ask("KEYS *"));
    }

    [Fact]
    public void WatchersHearOfADestinationButOfNoSampleInIt()
    {
        using var watcher = _shard.Node.Connect();
        using var listener = _shard.Node.Connect();
        _ = Ask($"{Policy} notify-keyspace-events Kdn");
        _ = watcher.Ask("WATCH", "n_AVG_10");
        _ = listener.Ask(SlotNode.Lines("HELLO 3", "PSUBSCRIBE *"));
        _ = Ask("TS.ADD n 1 1 ; PUBLISH end last");
        Assert.EndsWith("*-1\r\n", watcher.Ask(SlotNode.Lines("MULTI", "SET a 1", "EXEC")), StringComparison.Ordinal);
        var messages = listener.AskUntil("last\r\n");
        Assert.Contains("n_AVG_10\r\n$3\r\nnew\r\n", messages, StringComparison.Ordinal);
        Assert.Equal(1, messages.AsSpan().Count("ts.add"));
    }

    private string Ask(string pipeline)
    {
        byte[][] commands = [.. pipeline.Split(" ; ").Select(static line => CopyNode.Encode(Words(line)))];
        return Show(Wire.ToJson($"*{commands.Length}\r\n{_client.Ask(commands)}"))[1..^1];
    }
}
