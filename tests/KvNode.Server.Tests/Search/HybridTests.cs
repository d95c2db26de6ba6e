using System.Globalization;
using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Users;
using KvNode.Search;
using KvNode.Storage;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>FT.HYBRID. For <c>red</c> the text ranks c before b. The vectors of a, b, c and d are at the distances 0, 1, 4 and 9.</summary>
public sealed class HybridTests : IDisposable
{
    private const string Both = "SEARCH red VSIM @v $q";

    private static readonly string[] Setup =
    [
        "FT.CREATE i SCHEMA w TEXT t TAG n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
        "HSET a w blue t x n 4 v AA", "HSET b w `red shoes` t y n 3 v AB", "HSET c w `red red` t x n 2 v AC", "HSET d w green t y n 1 v AD",
    ];

    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fourth } };

    public HybridTests() => _node.Run(Setup);

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("", "4: c b a d")]
    [InlineData("KNN 2 K 1", "3: a c b")]
    [InlineData("KNN 6 EF_RUNTIME 5 K 2 SHARD_K_RATIO 0.5", "3: b a c")]
    [InlineData("KNN 2 K 2 SHARD_K_RATIO 0.5 COMBINE RRF", "3: b a c")]
    [InlineData("RANGE 2 RADIUS 3.9", "3: b a c")]
    [InlineData("RANGE 4 RADIUS 4 EPSILON 0.1", "3: c b a")]
    [InlineData("FILTER @t:{y}", "3: b c d")]
    [InlineData("FILTER 5 @t:{$tag} POLICY BATCHES BATCH_SIZE 9", "3: b c d")]
    [InlineData("FILTER `blue @t:{y} | green`", "3: c d b")]
    [InlineData("FILTER @t:{y} FILTER @n<3", "2: c d")]
    [InlineData("YIELD_SCORE_AS s FILTER @s>0.15 LIMIT 0 1", "3: c")]
    [InlineData("KNN 2 K 9 COMBINE RRF 2 WINDOW 1", "2: a c")]
    [InlineData("RANGE 2 RADIUS 99 COMBINE RRF 2 WINDOW 2", "3: b a c")]
    [InlineData("COMBINE LINEAR 4 ALPHA 0 BETA -1", "4: d c b a")]
    [InlineData("LIMIT 1 2", "4: b a")]
    [InlineData("LIMIT 0 0", "4: ")]
    [InlineData("SORTBY 2 @t DESC", "4: b d c a")]
    public void OptionsChooseAndOrderTheDocuments(string options, string expected)
    {
        var reply = Call($"{Both} {options}");
        Assert.Equal(expected, $"{reply[1]}: {string.Join(' ', reply[3]!.AsArray().Select(static row => Show(row![1])))}");
    }

    [Theory]
    [InlineData("LIMIT 2 1", "[__key a __score 0.016393442623]")]
    [InlineData("COMBINE RRF 2 CONSTANT 1 LIMIT 0 1", "[__key c __score 0.75]")]
    [InlineData("COMBINE RRF 4 CONSTANT 1 YIELD_SCORE_AS f LIMIT 0 1", "[__key c f 0.75]")]
    [InlineData("COMBINE RRF 2 CONSTANT 1 YIELD_SCORE_AS n LOAD * LIMIT 0 1", "[n 0.75 t x v AC w red red]")]
    [InlineData("COMBINE RRF 2 CONSTANT 1 LOAD 7 @__score AS s @__key AS k @n LIMIT 0 1", "[s 0.75 k c n 2]")]
    [InlineData("KNN 2 K 2 YIELD_SCORE_AS s LOAD 2 @n @s", "[s 0.5 n 3] [s 1 n 4] [n 2]")]
    [InlineData("APPLY @m*2 AS d LOAD 3 @n AS m SORTBY 1 @__score LIMIT 0 1", "[m 1 d 2]")]
    [InlineData("GROUPBY 1 @t REDUCE SUM 1 @n AS sum LOAD 1 @t SORTBY 1 @sum", "[t y sum 4] [t x sum 6]")]
    public void ARowHasItsNamedScoresAndLoadedFields(string options, string rows) => Assert.Equal($"[{rows}]", Show(Call($"{Both} {options}")[3]));

    [Theory]
    [InlineData("0", 0.3, 0.7)]
    [InlineData("4 BETA 5 ALPHA 2", 2, 5)]
    public void LinearWeighsTheScoreOfSearchAndTheSimilarity(string options, double alpha, double beta)
    {
        var text = Number(_node.Call(Words("FT.SEARCH i red WITHSCORES SCORER BM25"))[2]);
        var row = Call($"2 SEARCH red YIELD_SCORE_AS s SCORER BM25 VSIM @v $q COMBINE LINEAR {options} FILTER @__key=='c'")[3]![0]!;
        Assert.Equal((alpha * text) + (beta / 5), Number(row[3]), tolerance: 1e-9);
        Assert.Equal(text, Number(row[5]), tolerance: 1e-9);
    }

    [Theory]
    [InlineData("COSINE", "[[s 1] [s 0.5] [s 0]]")]
    [InlineData("IP", "[[s 1.5] [s 0.5] [s 0]]")]
    public void ANearerVectorHasAHigherScore(string metric, string rows)
    {
        _node.Run($"FT.CREATE j ON JSON SCHEMA $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC {metric}");
        _node.Run("""JSON.MSET x $ {"v":[-1,0]} y $ {"v":[2,0]} z $ {"v":[0,1]}""");
        Assert.Equal(rows, Show(_node.Call("FT.HYBRID", "j", "SEARCH", "none", "VSIM", "@v", Blob(1f, 0f), "YIELD_SCORE_AS", "s", "LOAD", "0")[3]));
    }

    [Fact]
    public void AVectorInPlaceMayBeginWithADollarSign() => Assert.Equal(4, (long)Call("SEARCH red VSIM @v $\u0001")[1]!);

    [Theory]
    [InlineData("SEARCH many VSIM @v $q", 30, 10)]
    [InlineData("SEARCH many VSIM @v $q NOSORT", 30, 30)]
    [InlineData("SEARCH many VSIM @v $q KNN 2 K 21 LIMIT 0 99", 40, 40)]
    [InlineData("SEARCH * VSIM @v $q KNN 2 K 1 GROUPBY 1 @__key", 21, 10)]
    public void TheDefaultsAreTenNeighborsAWindowOfTwentyAndTenRows(string query, int total, int rows)
    {
        _node.Repeat(30, "'HSET', 'text' .. i, 'w', 'many'");
        _node.Repeat(30, "'HSET', 'vector' .. i, 'v', 'ZZ'");
        var reply = Call(query);
        Assert.Equal((total, rows), ((long)reply[1]!, reply[3]!.AsArray().Count));
    }

    [Theory]
    [InlineData("VSIM @v $q SEARCH red", "SEARCH argument is required")]
    [InlineData("SEARCH red SLOP 1 VSIM @v $q", "Unknown argument `SLOP` in SEARCH")]
    [InlineData("SEARCH `*=>[KNN 1 @v $q]` VSIM @v $q", "not allowed in FT.HYBRID SEARCH")]
    [InlineData("SEARCH red VSIM v $q", "Missing @ prefix")]
    [InlineData("SEARCH red VSIM @x $q", "Unknown field `x`")]
    [InlineData("SEARCH red VSIM @n $q", "Expected a VECTOR field")]
    [InlineData("SEARCH red VSIM @v $x", "No such parameter `x`")]
    [InlineData("SEARCH red VSIM @v $tag", "blob size (1)")]
    [InlineData(Both + " FILTER `@v:[VECTOR_RANGE 1 $q]`", "not allowed in FT.HYBRID VSIM FILTER")]
    [InlineData(Both + " FILTER 3 * POLICY ANY", "Expected ADHOC or BATCHES")]
    [InlineData(Both + " KNN 2 K 0", "Bad arguments for K")]
    [InlineData(Both + " KNN 4 K 1 K 2", "Duplicate K argument")]
    [InlineData(Both + " KNN 2 RADIUS 1", "Unknown argument `RADIUS` in KNN")]
    [InlineData(Both + " RANGE 2 EPSILON 1", "Missing required argument RADIUS")]
    [InlineData(Both + " COMBINE FUNCTION f", "Unknown COMBINE method")]
    [InlineData(Both + " COMBINE LINEAR 2 ALPHA 1", "Missing value for BETA")]
    [InlineData(Both + " COMBINE RRF 2 ALPHA 1", "Unknown argument `ALPHA` in RRF")]
    [InlineData(Both + " COMBINE RRF 2 WINDOW 1000001", "from 1 to 1000000")]
    [InlineData(Both + " COMBINE RRF 2 YIELD_SCORE_AS a YIELD_SCORE_AS b", "Duplicate YIELD_SCORE_AS")]
    [InlineData(Both + " YIELD_SCORE_AS a COMBINE RRF YIELD_SCORE_AS a", "name already exists")]
    [InlineData(Both + " LIMIT 0 1 COMBINE RRF", "It must follow VSIM")]
    [InlineData(Both + " NOSORT SORTBY 1 @n", "NOSORT is not allowed with SORTBY")]
    [InlineData(Both + " DIALECT 2", "DIALECT is not supported")]
    [InlineData(Both + " WITHCURSOR", "lacks WITHCURSOR")]
    public void AnErrorNamesItsCause(string query, string error) => Assert.Contains(error, Show(Call(query)), StringComparison.Ordinal);

    [Fact]
    public void ALargeQueryLeavesTheSocketLoopAndEndsAtItsTimeoutOrMemory()
    {
        _node.Repeat(SearchLimits.PromptStepsMax, "'HSET', i, 'w', 'red', 't', 'a,a'");
        Assert.Equal("-Timeout limit was reached", Show(Call($"{Both} APPLY split(@t) AS s GROUPBY 60 {Many(60, static _ => "@s")} TIMEOUT 1")));
        var large = $"{Both} COMBINE RRF 2 WINDOW 600 NOSORT APPLY $p AS p PARAMS 2 p {new string('x', 1 << 20)}";
        Assert.StartsWith("-ERR the query needs more than", Show(Call(large)), StringComparison.Ordinal);
        _node.IsPrompt = true;
        _ = Assert.Throws<LongWalkException>(() => Call(Both));
    }

    [Fact]
    public void AClientGetsBothProtocolsItsTransactionsWritesAndOnlyItsOwnKeys()
    {
        const string Query = "FT.HYBRID i SEARCH red VSIM @v AA LOAD 1 @n LIMIT 0 1";
        using var node = new LoneNode { Level = ClusterLevel.Fourth };
        using var client = node.Connect();
        _ = Ask(Setup);
        Assert.StartsWith("*8 +total_results :4 +results *1 *2 $1 n $1 2 +warnings *0 +execution_time $", Ask(Query), StringComparison.Ordinal);
        Assert.Contains("%4 +total_results :4 +results *1 %1 $1 n $1 2 +warnings *0 +execution_time ,", Ask("HELLO 3", Query), StringComparison.Ordinal);
        Assert.Contains(":3 +results *1 %1 $1 n $1 3 ", Ask("MULTI", "DEL c", Query, "DEL b", "EXEC"), StringComparison.Ordinal);
        Assert.Contains("not allowed from script", Ask($"EVAL redis.call(unpack(ARGV)) 0 {Query}"), StringComparison.Ordinal);
        Assert.Contains("VSIM", Ask("COMMAND DOCS FT.HYBRID"), StringComparison.Ordinal);
        Assert.Contains("total_results", Ask("ACL SETUSER u on nopass %R~* +@search +acl +echo", "AUTH u x", Query), StringComparison.Ordinal);
        Assert.Contains("no permissions to read all keys", Ask("ACL SETUSER u resetkeys ~a*", Query), StringComparison.Ordinal);

        string Ask(params string[] lines) => client.Ask(Array.ConvertAll(lines, static line => CopyNode.Encode(Words(line)))).Replace("\r\n", " ", StringComparison.Ordinal);
    }

    [Fact]
    public void ARuleAgainstTheCommandChangesNoEntryOfLevelThree()
    {
        var rights = UserRights.From(["on", "~*", "&*", "+@all", "-ft.hybrid"]);
        Assert.Equal((true, false), (rights.IsUnrestrictedAt(ClusterLevel.Third), rights.IsUnrestrictedAt(ClusterLevel.Fourth)));
    }

    private static double Number(JsonNode? reply) => double.Parse(Show(reply), CultureInfo.InvariantCulture);

    private JsonNode Call(string query) => _node.Call(Words($"FT.HYBRID i {query} PARAMS 4 q AA tag y"));
}
