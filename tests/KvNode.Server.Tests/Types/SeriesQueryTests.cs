using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The replies for NaN, for several aggregators, and of the queries of Redis 8.10. A blank stands for the end of a line of RESP.</summary>
public sealed class SeriesQueryTests
{
    private const string Data = "TS.ADD a 10 1 LABELS room x kind t; TS.MADD a 12 3 a 15 nan a 21 NaN a 40 7; TS.ADD b 12 2.5 LABELS room y; SET text 1";

    [Theory]
    [InlineData("TS.ADD b 13 -nan; TS.GET b", "*2 :13 +NaN", "*2 :13 ,nan")]
    [InlineData("TS.RANGE a 0 19 AGGREGATION min,MAX,countNaN 10", "*1 *4 :10 +1 +3 +1", "*1 *4 :10 ,1 ,3 ,1")]
    [InlineData(
        "TS.MRANGE 0 11 AGGREGATION sum,countAll 10 EXCLUDEEMPTY FILTER room=(x,y)",
        "*1 *3 $1 a *0 *1 *3 :10 +1 +1", "%1 $1 a *3 %0 %1 $11 aggregators *2 $3 sum $8 countall *1 *3 :10 ,1 ,1")]
    [InlineData("TS.QUERYLABELS LABELS", "*2 $4 kind $4 room", "~2 $4 kind $4 room")]
    [InlineData("TS.QUERYLABELS VALUES room FILTER kind=t", "*1 $1 x", "~1 $1 x")]
    [InlineData("TS.NRANGE 2 a b - + COUNT 2", "*2 *2 :10 *2 +1 +NaN *2 :12 *2 +3 +2.5", "*2 *2 :10 *2 ,1 ,nan *2 :12 *2 ,3 ,2.5")]
    [InlineData("TS.NREVRANGE 2 a b - + AGGREGATION min,max sum 20", "*2 *2 :40 *3 +7 +7 +NaN *2 :0 *3 +1 +3 +2.5", "*2 *2 :40 *3 ,7 ,7 ,nan *2 :0 *3 ,1 ,3 ,2.5")]
    [InlineData("TS.READ a 11 MAX_COUNT 2", "*2 *2 :12 +3 *2 :15 +NaN", "*2 *2 :12 ,3 *2 :15 ,nan")]
    [InlineData("TS.READ none 0", "*0", "*0")]
    public void RepliesHaveTheseBytes(string commands, string inResp2, string inResp3)
    {
        Assert.Equal(inResp2 + " ", Run(commands, protocol: 2).Replace("\r\n", " ", StringComparison.Ordinal));
        Assert.Equal(inResp3 + " ", Run(commands, protocol: 3).Replace("\r\n", " ", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("TS.RANGE a - + AGGREGATION avg 10", "[[10,'2'],[40,'7']]")]
    [InlineData("TS.RANGE a - + AGGREGATION countnan 10", "[[10,'1'],[20,'1']]")]
    [InlineData("TS.ADD a 40 24 ON_DUPLICATE SUM; TS.RANGE a 20 39 AGGREGATION sum,last,twa,countall 10 EMPTY", "[[20,'0','3','16','1'],[30,'0','3','25.5','0']]")]
    [InlineData("TS.REVRANGE a 20 29 AGGREGATION last,countnan,max 10", "[[20,'3','1','NaN']]")]
    [InlineData("TS.RANGE a 12 21 FILTER_BY_VALUE -inf inf", "[[12,'3']]")]
    [InlineData("TS.RANGE a - + FILTER_BY_TS 15", "[[15,'NaN']]")]
    [InlineData("TS.ADD a 15 4 ON_DUPLICATE FIRST; TS.ADD a 12 nan ON_DUPLICATE LAST; TS.ADD a 21 nan ON_DUPLICATE SUM; TS.RANGE a 12 21", "[[12,'3'],[15,'4'],[21,'NaN']]")]
    [InlineData("TS.ALTER b DUPLICATE_POLICY LAST IGNORE 9 9; TS.MADD b 13 3 b 14 nan b 15 nan b 16 3", "[12,14,15,16]")]
    [InlineData("TS.ALTER b LABELS room x; TS.MRANGE 12 15 FILTER room=x GROUPBY room REDUCE sum", "[['room=x',[],[[12,'5.5'],[15,'NaN']]]]")]
    [InlineData("TS.ALTER b LABELS room x; TS.MRANGE 12 15 FILTER room=x GROUPBY room REDUCE countNaN", "[['room=x',[],[[12,'0'],[15,'1']]]]")]
    [InlineData("TS.ALTER b LABELS room x; TS.MRANGE 12 15 FILTER room=x GROUPBY room REDUCE countAll", "[['room=x',[],[[12,'2'],[15,'1']]]]")]
    [InlineData("TS.CREATE d; TS.CREATERULE b d AGGREGATION max 10; TS.MADD b 20 1 b 21 nan b 30 nan b 40 nan; TS.RANGE d - + LATEST", "[[20,'1']]")]
    [InlineData("TS.CREATE s RETENTION 9; TS.CREATE d; TS.CREATERULE s d AGGREGATION twa 10; TS.MADD s 1 4 s 50 nan s 45 2; TS.RANGE d - + LATEST", "[[0,'4'],[40,'2']]")]
    [InlineData("TS.MADD b 21 100000001 b 22 100000002 b 23 100000003; TS.RANGE b 20 + AGGREGATION var.s,std.s 10", "[[20,'1','1']]")]
    [InlineData(
        "TS.CREATE s RETENTION 100; TS.CREATE d; TS.CREATERULE s d AGGREGATION sum 1000; TS.MADD s 100 1 s 500 1 s 950 1 s 940 1 s 1020 1 s 960 1; TS.RANGE d - + LATEST",
        "[[0,'5'],[1000,'1']]")]
    [InlineData("TS.ALTER a LABELS floor 1; DEL b; TS.QUERYLABELS LABELS", "['floor']")]
    [InlineData("COPY a c; TS.QUERYLABELS VALUES room", "['x','y']")]
    [InlineData("SWAPDB 0 1; TS.QUERYLABELS LABELS", "[]")]
    [InlineData("TS.NRANGE 2 b b - +", "[[12,['2.5','2.5']]]")]
    [InlineData("TS.READ a +", "[[40,'7']]")]
    [InlineData("TS.READ a $", "[]")]
    [InlineData("TS.ADD a 9223372036854775807 1; TS.READ a $", "[]")]
    [InlineData("TS.READ a - max_count 1 block 0 1", "[[10,'1']]")]
    public void CommandsAnswerAsTheManualSays(string commands, string reply) => Assert.Equal(reply.Replace('\'', '"'), Wire.ToJson(Run(commands)).ToJsonString());

    /// <summary>A script of cluster level 5 must keep the results of release 1.4.0, because it can store them.</summary>
    [Theory]
    [InlineData("TS.RANGE v 30 50 FILTER_BY_VALUE 0 100 AGGREGATION twa 20", "[[40,'6.975']]", "[[40,'108.06500000000001']]")]
    [InlineData("TS.REVRANGE v 30 50 FILTER_BY_TS 1 41 AGGREGATION twa 20", "[[40,'6.975']]", "[[40,'108.06500000000001']]")]
    [InlineData("TS.RANGE v 25 45 FILTER_BY_VALUE 0 100 AGGREGATION last 10 EMPTY", "[[20,'5'],[30,'5'],[40,'7']]", "[[20,'500'],[30,'500'],[40,'7']]")]
    [InlineData("TS.NRANGE 1 v 35 59 FILTER_BY_VALUE 0 100 AGGREGATION last 10 EMPTY", "[[30,['5']],[40,['7']]]", "[[30,['500']],[40,['7']],[50,['7']]]")]
    [InlineData("TS.MRANGE 35 45 FILTER_BY_TS 41 AGGREGATION last 10 EMPTY FILTER is=v", "[['v',[],[[40,'7']]]]", "[['v',[],[[30,'500'],[40,'7']]]]")]
    [InlineData("TS.RANGE e - + AGGREGATION avg 10 EMPTY", "[[0,'5'],[10,'7'],[20,'NaN'],[30,'NaN'],[40,'NaN']]", "[[0,'5'],[10,'7'],[40,'NaN']]")]
    [InlineData("TS.REVRANGE e 11 + AGGREGATION last,sum 10 EMPTY", "[[40,'7','0'],[30,'7','0'],[20,'7','0'],[10,'7','7']]", "[[40,'7','0'],[10,'7','7']]")]
    [InlineData("TS.RANGE e 11 + AGGREGATION twa 15 EMPTY", "[[0,'7'],[15,'7'],[30,'NaN']]", "[[0,'7'],[30,'NaN']]")]
    public void FiltersDropNeighborsAndNansBoundEmptyBuckets(string query, string reply, string atLevel5)
    {
        var commands = $"TS.CREATE v LABELS is v; TS.CREATE e; TS.MADD v 1 5 v 21 500 v 41 7 v 61 500; TS.MADD e 1 5 e 11 7 e 41 nan; {query}";
        Assert.Equal(reply.Replace('\'', '"'), Wire.ToJson(Run(commands)).ToJsonString());
        Assert.Equal(atLevel5.Replace('\'', '"'), Wire.ToJson(Run(commands, level: ClusterLevel.Fifth)).ToJsonString());
    }

    [Theory]
    [InlineData("TS.ADD b 13 nan; TS.INCRBY b 1", "ERR TSDB: cannot increment/decrement NaN value")]
    [InlineData("TS.RANGE a - + FILTER_BY_VALUE nan 1", "ERR TSDB: Couldn't parse MIN")]
    [InlineData("TS.RANGE a - + AGGREGATION min, 1", "ERR TSDB: Empty aggregation type in list")]
    [InlineData("TS.RANGE a - + AGGREGATION min,mid 1", "ERR TSDB: Unknown aggregation type")]
    [InlineData("TS.RANGE a - + AGGREGATION min,min,min,min,min,min,min,min,min,min,min,min,min,min,min,min,min 1", "ERR TSDB: Too many aggregation types")]
    [InlineData("TS.MRANGE - + AGGREGATION min,max 1 FILTER room=x GROUPBY room REDUCE sum", "ERR TSDB: GROUPBY is not allowed when multiple aggregators are specified")]
    [InlineData("TS.MRANGE - + EXCLUDEEMPTY FILTER room=x GROUPBY room REDUCE sum", "ERR TSDB: EXCLUDEEMPTY is not allowed with GROUPBY")]
    [InlineData("TS.QUERYLABELS NAMES", "ERR TSDB: unknown subtype, must be one of LABELS|VALUES")]
    [InlineData("TS.QUERYLABELS VALUES", "ERR wrong number of arguments for 'ts.querylabels' command")]
    [InlineData("TS.QUERYLABELS LABELS room=x", "ERR TSDB: unknown argument, expected FILTER")]
    [InlineData("TS.QUERYLABELS LABELS FILTER", "ERR TSDB: FILTER given with no filter expressions")]
    [InlineData("TS.NRANGE 0 a - +", "ERR TSDB: numkeys must be a positive integer")]
    [InlineData("TS.NRANGE 9223372036854775807 a - +", "ERR wrong number of arguments for 'ts.nrange' command")]
    [InlineData("TS.NRANGE 2 a b - + AGGREGATION min 1", "ERR TSDB: the number of AGGREGATION arguments must be equal to numkeys")]
    [InlineData("TS.NRANGE 2 a none - +", "ERR TSDB: the key does not exist")]
    [InlineData("TS.READ a -1", "TSDB: invalid timestamp")]
    [InlineData("TS.READ a 0 BLOCK 1", "ERR wrong number of arguments for 'ts.read' command")]
    [InlineData("TS.READ a 0 BLOCK -1 1", "TSDB: BLOCK milliseconds must be a non-negative integer")]
    [InlineData("TS.READ a 0 BLOCK 1 0", "TSDB: BLOCK min_count must be a positive integer")]
    [InlineData("TS.READ a 0 BLOCK 1 10001", "TSDB: BLOCK min_count must be at most 10000")]
    [InlineData("TS.READ a 0 BLOCK 1 3 MAX_COUNT 2", "TSDB: BLOCK min_count must be <= MAX_COUNT")]
    [InlineData("TS.READ a 0 MAX_COUNT 0", "TSDB: MAX_COUNT must be a positive integer")]
    [InlineData("TS.READ text 0", "WRONGTYPE Operation against a key holding the wrong kind of value")]
    public void BadInputGetsItsError(string commands, string error) => Assert.Equal($"-{error}\r\n", Run(commands));

    [Fact]
    public void AJoinEndsAtItsBoundOfKeys()
    {
        static string Join(int keys) => Run($"TS.NRANGE {keys} {string.Join(' ', Enumerable.Repeat("b", keys))} - +");
        Assert.StartsWith("*1\r\n*2\r\n:12\r\n*256\r\n", Join(256), StringComparison.Ordinal);
        Assert.Equal("-ERR TSDB: numkeys must be at most 256\r\n", Join(257));
    }

    /// <summary>Such a reply is computed twice: once for its length, and once while it leaves.</summary>
    [Fact]
    public void ALongJoinHasAllItsRows()
    {
        var rows = Wire.ToJson(Run("TS.ADD a 9000 8; TS.NRANGE 2 a b - + AGGREGATION last,countall sum 1 EMPTY")).AsArray();
        Assert.Equal(8991, rows.Count);
        Assert.Equal("""[8999,["7","0","NaN"]]""", rows[^2]!.ToJsonString());
    }

    /// <returns>The last reply.</returns>
    private static string Run(string commands, int protocol = 2, int level = ClusterLevel.OfThisProgram)
    {
        using var runner = new CommandRunner(protocol) { Level = level };
        return $"{Data}; {commands}".Split("; ").Select(command => runner.Run(command)).ToList()[^1];
    }
}
