using System.Globalization;
using System.Text.Json.Nodes;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A long reply takes another way than a short one: <see cref="CommandRunner"/> compares the two.</summary>
public sealed class LongReplyTests
{
    private const int Commands = 1_500;

    private static readonly string[] Forms =
    [
        "GET string", "GETREV string", "DUMP string", "DUMP hash", "GETRANGE string # #", "SUBSTR string # #",
        "MGET s1 s2 string #", "HGETALL hash", "HKEYS hash", "HVALS hash", "HGETALL s1", "SMEMBERS s1", "LRANGE list # #", "LRANGE list x 1",
        "SINTER s1 s2", "SUNION s1 s2 none", "SDIFF s1 s2", "SDIFF s1 s2 s1", "SUNION s1 hash", "SORT_RO list", "SORT_RO z1 BY none DESC", "SORT_RO s1 DESC LIMIT # #", "SORT_RO list BY none ALPHA GET # GET string",
        "ZRANGE z1 # #", "ZRANGE z1 # # REV WITHSCORES", "ZRANGE z1 9223372036854775807 -9223372036854775808", "ZREVRANGE z2 # #", "ZRANGE z1 # # BYSCORE WITHSCORES", "ZRANGE z1 # (# BYSCORE REV LIMIT # #", "ZRANGEBYSCORE z2 # # LIMIT # #",
        "ZREVRANGEBYSCORE z1 # #", "ZRANGEBYLEX z2 [# [#", "ZRANGEBYLEX z2 - + LIMIT # #", "ZREVRANGEBYLEX z2 [# (#", "ZRANGEBYLEX z1 [# +", "ZRANGE z1 # #x", "ZRANGE s1 # #",
        "JSON.GET json", "JSON.GET json $", "JSON.GET json $[#]", "JSON.GET none", "JSON.GET s1", "JSON.MGET json none s1 json $", "JSON.MGET json .", "JSON.MGET json $[#]",
        "TS.RANGE series # #", "TS.REVRANGE series - + COUNT #", "TS.MRANGE # + FILTER a=b", "TS.MREVRANGE - # FILTER a=b GROUPBY a REDUCE sum", "TS.MGET FILTER a=b", "TS.QUERYINDEX a=b",
        "TS.QUERYLABELS LABELS", "TS.NRANGE 2 series series # #", "TS.NREVRANGE 1 series - + AGGREGATION min,max #", "TS.READ series # MAX_COUNT #",
        "ZUNION 2 z1 z2 WITHSCORES", "ZINTER 2 z1 s1", "ZDIFF 2 z1 s2 WITHSCORES", "ZUNION 1 hash",
        "XRANGE stream # #", "XRANGE stream - + COUNT #", "XREVRANGE stream # #", "XREVRANGE stream + - COUNT #", "XRANGE none # # COUNT 0", "XRANGE stream x #",
        "XREAD STREAMS stream none #  0", "XREAD COUNT # STREAMS stream stream # #", "XREAD STREAMS stream 99", "XREAD STREAMS stream s1 # #",
        "GEOSEARCH geo FROMLONLAT 15 37 BYRADIUS #00 km ASC WITHDIST", "GEORADIUS_RO geo 15 37 200 km COUNT # WITHCOORD WITHHASH", "GEOSEARCH geo FROMLONLAT 15 37 BYBOX #00 #00 km DESC",
    ];

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void ALongReplyHasTheBytesOfAShortOne(int protocol) => Seeds.Run(nameof(ALongReplyHasTheBytesOfAShortOne), random =>
    {
        using var runner = new CommandRunner(protocol);
        foreach (var line in (string[])["SET string value", "JSON.SET json $ [1,2]", "TS.ADD series 1 2 LABELS a b", "TS.ADD series 3 4", "ZADD z2 0 a 0 4 0 40 0 5 0 7", "XADD stream 1-1 f v", "XADD stream 3-1 f v g w", "XADD stream 8-1 f v", "GEOADD geo 15 37 a 15.5 37 b 16 38 c 14 36 d"])
        {
            Assert.False(runner.Run(line).StartsWith('-'), line);
        }

        for (var i = 0; i < 12; i++)
        {
            foreach (var line in (string[])["HSET hash # #", "SADD s1 #", "SADD s2 #", "RPUSH list #", "ZADD z1 # #"])
            {
                _ = runner.Run(Fill(line, random));
            }
        }

        var missing = CommandTable.Default.Rows.ToArray().Where(static row => row is ReadCommand { Long: not null } && !CommandRunner.IsRandom(row)).Select(static row => row.Name)
            .Except(Forms.Select(static form => form.Split(' ')[0])).Except(["GEORADIUSBYMEMBER_RO"]);
        Assert.Empty(missing);
        for (var i = 0; i < Commands; i++)
        {
            _ = runner.Run(Fill(Forms[i % Forms.Length], random));
        }
    });

    /// <summary>Many random items are written while they are drawn.</summary>
    [Theory]
    [InlineData("HRANDFIELD hash", 2)]
    [InlineData("HRANDFIELD hash", 3)]
    [InlineData("SRANDMEMBER set", 3)]
    [InlineData("ZRANDMEMBER zset", 2)]
    [InlineData("ZRANDMEMBER zset", 3)]
    public void ManyRandomItemsAreAllDifferent(string command, int protocol)
    {
        const int Members = 100;
        using var runner = new CommandRunner(protocol);
        for (var i = 0; i < Members; i++)
        {
            _ = runner.Run($"HSET hash {i} {i}");
            _ = runner.Run($"SADD set {i}");
            _ = runner.Run($"ZADD zset {i} {i}");
        }

        foreach (var count in (int[])[17, 60, Members, Members + 1])
        {
            var drawn = Wire.ToJson(runner.Run($"{command} {count}")).AsArray().Select(static member => $"{member}").ToArray();
            Assert.Equal(Math.Min(count, Members), drawn.Distinct().Count());
            Assert.Equal(drawn.Distinct(), drawn);
            if (!command.StartsWith('S'))
            {
                var pairs = Wire.ToJson(runner.Run($"{command} {count} {(command[0] == 'H' ? "WITHVALUES" : "WITHSCORES")}")).AsArray();
                var words = pairs.SelectMany(static pair => pair is JsonArray two ? two : (IEnumerable<JsonNode?>)[pair]).Select(static word => $"{word}").ToArray();
                Assert.Equal(2 * Math.Min(count, Members), words.Length);
                Assert.All(words.Chunk(2), static pair => Assert.Equal(pair[0], pair[1]));
            }
        }
    }

    /// <summary>The reply can be too long on one node and short enough on another, so it must not change what the command does.</summary>
    [Theory]
    [InlineData("RPUSH", "LPOP k 3000")]
    [InlineData("RPUSH", "RPOP k 3000")]
    [InlineData("RPUSH", "LMPOP 1 k LEFT COUNT 3000")]
    [InlineData("SADD", "SPOP k 3000")]
    [InlineData("ZADD", "ZPOPMIN k 3000")]
    [InlineData("ZADD", "ZMPOP 1 k MAX COUNT 3000")]
    public void AWriteTakesEffectWhenItsReplyIsTooLong(string add, string take)
    {
        using var runner = new CommandRunner();
        var members = Enumerable.Range(0, 3000).SelectMany(number => add == "ZADD" ? (string[])["1", $"{number}"] : [$"{number}"]);
        _ = runner.Run($"{add} k {string.Join(' ', members)}");
        Assert.Equal(":1\r\n", runner.Run("EXISTS k"));
        using var reply = new RespWriter { BytesMax = 4096 + 100 };
        reply.Ok();
        runner.Store.Write(db =>
        {
            var (raw, ranges) = Wire.Encode([.. take.Split(' ').Select(Wire.Bytes)]);
            var args = new CommandArgs(raw, ranges);
            _ = CommandTable.Default.TryFindRow(args, out var command);
            var cx = new WriteContext(args, db, reply) { Channels = new Channels(), State = null! };
            reply.BeginWrite();
            ((WriteCommand)command!).Run(ref cx);
            Assert.False(reply.TryEndWrite());
        });
        Assert.Equal("+OK\r\n", Wire.Text(reply.Written));
        Assert.Equal(":0\r\n", runner.Run("EXISTS k"));
    }

    /// <summary>A number for each <c>#</c>, but for the one that stands for an element.</summary>
    private static string Fill(string form, Random random) => string.Concat(form.Replace("GET #", "GET \0", StringComparison.Ordinal)
        .Select(letter => letter == '#' ? random.Next(-2, 12).ToString(CultureInfo.InvariantCulture) : $"{letter}")).Replace('\0', '#');
}
