using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Damaged queries, expressions, options and definitions get one whole reply, and an error changes nothing.</summary>
public sealed class SearchFuzzTests
{
    private const string Parameters = "PARAMS 6 q ab p red n 2";

    private static readonly string[] Definitions =
    [
        "ON HASH PREFIX 2 h k SCORE 0.5 STOPWORDS 1 the LANGUAGE english NOHL SCHEMA t TAG SEPARATOR , INDEXMISSING INDEXEMPTY w TEXT WEIGHT 2 SORTABLE UNF n NUMERIC g GEO "
            + "v VECTOR HNSW 8 TYPE INT8 DIM 2 DISTANCE_METRIC COSINE M 4",
        "ON JSON SCHEMA $.t[*] AS t TAG INDEXMISSING INDEXEMPTY $..w AS w TEXT NOSTEM $.n[?(@>0)] AS n NUMERIC $.g AS g GEO $.v AS v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2",
    ];

    private static readonly string[] Queries =
    [
        "( red | -shoes ) ~ @w:( run* *ing *un* ) =>{ $weight: 2 ; }", "\"red shoes\" | %%rad%% | w'r?d*' | $p", "@t:{ a | b\\-c | $p | a* | *b | \"\" } | ismissing( @t )",
        "@n:[ ( 0 +inf ] @n!= $n | @g:[ 13 52 100 km ]", "* =>[ KNN 2 @v $q EF_RUNTIME 5 AS d ]", "@v:[ VECTOR_RANGE 9 $q ] =>{ $YIELD_DISTANCE_AS: d }",
    ];

    private static readonly string[] Expressions =
    [
        "- @n ^ 2 % 3 / ( 1 + $n ) >= 1e3 || ! exists( @t ) && @w != NULL", "format( '%s%%%s' , substr( upper( @w ) , 1 , -2 ) , split( @t , ',' , 'a' ) )",
        "case( contains( @w , 'e' ) , timefmt( 1 , '%F' ) , month( 2 ) )", "geodistance( @g , 13 , 52 ) * log( to_number( @n ) )",
    ];

    private static readonly string[] Options =
    [
        "WITHSCORES WITHSORTKEYS RETURN 4 $.t AS x n SORTBY n DESC LIMIT 0 1 INFIELDS 1 w FILTER n 0 9 GEOFILTER g 13 52 99 km VERBATIM SCORER BM25 DIALECT 2",
        "RETURN 1 w SLOP 1 INORDER INKEYS 3 h1 h2 j1 HIGHLIGHT FIELDS 1 w TAGS < > SUMMARIZE FRAGS 2 LEN 1 SEPARATOR / DIALECT 2",
        "ADDSCORES LOAD 2 @__key @w APPLY split(@t) AS s GROUPBY 1 @s REDUCE QUANTILE 2 @n 0.5 AS a REDUCE FIRST_VALUE 4 @w BY @n DESC REDUCE RANDOM_SAMPLE 2 @s 2 "
            + "REDUCE STDDEV 1 @n SORTBY 2 @a DESC MAX 3 LIMIT 0 2 WITHCURSOR COUNT 1 MAXIDLE 5",
    ];

    private static readonly string[] Hybrids =
    [
        "SEARCH red SCORER BM25 YIELD_SCORE_AS a VSIM @v $q KNN 4 K 2 EF_RUNTIME 5 FILTER 3 @t:{a} POLICY ADHOC YIELD_SCORE_AS b COMBINE RRF 4 CONSTANT 1 WINDOW 2 NOSORT",
        "2 SEARCH * VSIM @v ab RANGE 2 RADIUS 9 COMBINE LINEAR 4 ALPHA 1 BETA 2 YIELD_SCORE_AS c LOAD 2 @__score @n FILTER @c GROUPBY 1 @n SORTBY 1 @n LIMIT 0 1",
    ];

    private static readonly string[] Edges = ["", "0", "-1", "-0", "180", "85.05", "1e308", "1e-320", "inf", "-inf", "nan", "2147483647", "9223372036854775807", "''", "\\", "\0", "\u00ff", "\r\n", "*"];

    [Fact]
    [Trait("Soak", "Parsers")]
    public void ADamagedQueryGetsOneReply() => Fuzz.Run(nameof(ADamagedQueryGetsOneReply), static random =>
    {
        using var node = Filled();
        var (before, answers) = (node.Log.Store.ComputeDigest(), new int[5]);
        for (var i = 0; i < 7500; i++)
        {
            var index = $"{random.Next(2)}";
            answers[i % 5] += Call(node, (i % 5) switch
            {
                0 => ["FT.SEARCH", index, string.Join(' ', Damage(random, Queries)), .. Words($"{Parameters} WITHSCORES DIALECT {random.Next(1, 3)}")],
                1 => ["FT.AGGREGATE", index, "*", "APPLY", string.Join(' ', Damage(random, Expressions)), .. Words($"AS a SORTBY 1 @a GROUPBY 1 @a {Parameters}")],
                2 => ["FT.SEARCH", index, Queries[random.Next(Queries.Length)], .. Words(Parameters), .. Damage(random, Options[..^1])],
                3 => ["FT.HYBRID", index, .. Damage(random, Hybrids), .. Words(Parameters)],
                _ => ["FT.AGGREGATE", index, "~red", .. Damage(random, Options[^1..])],
            }) is JsonArray ? 1 : 0;
        }

        Assert.All(answers, static count => Assert.InRange(count, 20, 1480));
        Assert.Equal(before, node.Log.Store.ComputeDigest());
    });

    [Fact]
    [Trait("Soak", "Parsers")]
    public void ADamagedDefinitionGivesAnIndexOrChangesNothing() => Fuzz.Run(nameof(ADamagedDefinitionGivesAnIndexOrChangesNothing), static random =>
    {
        using var node = Filled();
        for (var i = 0; i < 1000; i++)
        {
            if (Show(Call(node, ["FT.CREATE", "i", .. Damage(random, Definitions)])) == "OK")
            {
                var before = node.Ask("FT.INFO i");
                Assert.Equal(Show(Call(node, ["FT.ALTER", "i", .. Damage(random, ["SCHEMA ADD $.w AS x TEXT WEIGHT 1 SORTABLE"])])) != "OK", before == node.Ask("FT.INFO i"));
                node.Run("FT.SEARCH i red WITHSCORES", "FT.DROPINDEX i");
            }

            Assert.Equal(("[0 1]", 0), (node.Ask("FT._LIST"), node.Records().Count));
        }
    });

    [Fact]
    [Trait("Soak", "Parsers")]
    public void ADamagedFilterOrTextInAnotherLanguageGetsOneReply() => Fuzz.Run(nameof(ADamagedFilterOrTextInAnotherLanguageGetsOneReply), static random =>
    {
        using var node = Filled();
        node.Log.Level = ClusterLevel.Fourth;
        string[] filters = [.. Expressions.Select(static expression => expression.Replace('$', '@'))];
        var pieces = Wire.Text("法,律,ｶ,ﾞ,。,’,l,a,3,.,-, ,',*,\",\\,%,w',$p,|,\u00AD"u8).Split(',');
        node.Run("FT.CREATE text LANGUAGE french SCHEMA w TEXT");
        for (var i = 0; i < 1000; i++)
        {
            if (Show(Call(node, ["FT.CREATE", "i", "FILTER", string.Join(' ', Damage(random, filters)), .. Words(Definitions[i % 2])])) == "OK")
            {
                node.Run("FT.SEARCH i red", "FT.DROPINDEX i");
            }

            var text = string.Concat(random.GetItems(pieces, random.Next(8)));
            Assert.Equal("0", Show(Call(node, ["HSET", "h2", "w", text])));
            _ = Call(node, ["FT.SEARCH", "text", text, "PARAMS", "2", "p", text, .. Words($"SLOP 1 HIGHLIGHT SUMMARIZE LEN 2 DIALECT {1 + (i % 2)}")]);
        }
    });

    [Fact]
    public void NoRepetitionOverflowsTheStack()
    {
        using var node = Filled();
        foreach (var part in (string[])["(", "-", "~", "!", "%", "@w:", "@w|", "x|", "x ", "-x ", "1^", "1+", "abs(", "@t:{", "[?(@"])
        {
            var text = Many(30_000, _ => part, "") + "1";
            Array.ForEach([$"FT.SEARCH 0 `{text}`", $"FT.SEARCH 0 `{text}` DIALECT 2", $"FT.AGGREGATE 0 * FILTER `{text}`", $"FT.SEARCH 1 * RETURN 1 `${text}`"], line => Call(node, Words(line)));
        }
    }

    private static SearchNode Filled()
    {
        var node = new SearchNode();
        node.Run(
            $"FT.CREATE 0 {Definitions[0]}", $"FT.CREATE 1 {Definitions[1]}", "HSET h1 t a,b w `red shoes running` n 1 g 13,52 v ab", "HSET h2 t `` w \u00ff\u00c3 n inf v \0\0", "HSET h3 x 1",
            """JSON.SET j1 $ `{"t":["a",true],"w":["red shoes",""],"n":[1,2],"g":"13,52","v":[97,98]}`""", """JSON.SET j2 $ {"w":null,"v":[3e38,0]}""", "JSON.SET j3 $ 1");
        return node;
    }

    private static List<string> Damage(Random random, string[] samples)
    {
        var (words, others) = (samples[random.Next(samples.Length)].Split(' ').ToList(), samples[random.Next(samples.Length)].Split(' '));
        for (var left = random.Next(1, 3); left > 0 && words.Count > 0; left--)
        {
            var at = random.Next(words.Count);
            var word = words[at];
            words.RemoveRange(at, random.Next(10) == 0 ? words.Count - at : 1);
            words.InsertRange(at, random.Next(4) switch
            {
                0 => random.GetItems(others, random.Next(3)),
                1 => [Wire.Text(Mutation.Of(random, Wire.Bytes(word)))],
                _ => random.GetItems(Edges, 1),
            });
        }

        return words;
    }

    private static JsonNode Call(SearchNode node, string[] words)
    {
        try
        {
            return node.Call(words);
        }
        catch (Exception failure)
        {
            throw new InvalidOperationException($"{failure.Message}, for `{string.Join("` `", words)}`", failure);
        }
    }
}
