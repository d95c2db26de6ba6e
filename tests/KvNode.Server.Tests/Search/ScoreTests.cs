using System.Globalization;
using KvNode.Commands;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Scores are those of Redis 8, with stored statistics and without them.</summary>
public sealed class ScoreTests : IDisposable
{
    private readonly SearchNode[] _nodes = [new(), new() { Log = { Level = ClusterLevel.Fourth } }];

    public void Dispose() => Array.ForEach(_nodes, static node => node.Dispose());

    /// <summary>RediSearch's tests expect these numbers for texts of these lengths.</summary>
    [Fact]
    public void OptionalWordsStarsAndPatternsHaveAllDigitsOfRedis()
    {
        Run("FT.CREATE i SCHEMA w TEXT", "HSET a w `one small boat`", "HSET b w `one red boat two oars`");
        Expect("`boat ~red`", "b 0.79423967791787 a 0.20309236747952", digits: 14);
        Expect("`boat | ~red`", "b 0.79423967791787 a 0.20309236747952", digits: 14);
        Expect("*", "a 1.11392405292503 b 0.907216493325", digits: 14);
        Expect("*rs", "b 0.6288345545057", digits: 14);
    }

    /// <summary>The explanations in RediSearch's tests have these frequencies, norms and distances.</summary>
    [Theory]
    [InlineData("TFIDF", "a 2 b 1 c 0.67")]
    [InlineData("TFIDF.DOCNORM", "a 1 b 0.33 c 0.17")]
    [InlineData("BM25", "a 0.7 b 0.35 c 0.23")]
    [InlineData("BM25STD", "a 0.54 b 0.52 c 0.51")]
    [InlineData("BM25STD.NORM", "a 1 b 0.97 c 0.95")]
    [InlineData("BM25STD.NORM LIMIT 2 1", "c 0.95")]
    [InlineData("BM25STD.NORM SORTBY w LIMIT 0 1", "c 0.95")]
    [InlineData("BM25STD.TANH", "a 0.13 b 0.13 c 0.13")]
    [InlineData("BM25STD.TANH BM25STD_TANH_FACTOR 1", "a 0.49 b 0.48 c 0.47")]
    [InlineData("DISMAX", "a 20 b 20 c 20")]
    [InlineData("DOCSCORE", "a 1 b 1 c 1")]
    public void EachScorerHasItsFormula(string scorer, string expected)
    {
        Run("FT.CREATE i SCHEMA w TEXT WEIGHT 10", "HSET a w `red ship`", "HSET b w `red old ship`", "HSET c w `red big old ship`");
        Expect($"`red ship` SCORER {scorer}", expected, digits: 2);
    }

    /// <summary>valkey-search's tests have these numbers from Redis 8.6, for the same counts and lengths.</summary>
    [Fact]
    public void ATagScoresByItsRarityAndARangeDoesNot()
    {
        Run("FT.CREATE i SCHEMA w TEXT g TAG n NUMERIC", "HSET a w `shoe red` g sale,new n 1", "HSET b w `shoe old` g new", "HSET c w shoe g sale", "HSET d w `red hat`");
        Run([.. Enumerable.Range(5, 6).Select(static i => $"HSET e{i} g other n {i}")]);
        Expect("@g:{sale}", "c 1.26059 a 0.84195");
        Expect("`* @g:{sale}=>{$weight:2}`", "c 2.52118 a 1.68389");
        Expect("@g:{sale|new}", "a 1.68389 c 1.26059 b 0.84195");
        Expect("`shoe ~@g:{sale}`", "c 2.2349 a 1.49268 b 0.65074");
        Expect("`shoe | @n:[5 5]`", "c 0.97431 a 0.65074 b 0.65074 e5 0");
        Expect("`(shoe=>{$weight:4} | @g:{sale}=>{$weight:2})=>{$weight:3}`", "c 19.2553 a 12.8605 b 7.8089", digits: 4);
        Expect("`(shoe hat) | @g:{sale}`", "c 1.26059 a 0.84195");
        Expect("`shoe @n:[1 1] -hat` SCORER DISMAX", "a 2");
        Assert.All(_nodes, static node => Assert.Equal("[2 a c]", node.Ask("FT.SEARCH i @g:{sale} NOCONTENT")));
        Assert.All(_nodes, static node => Assert.Equal("[3 a c b]", node.Ask("FT.SEARCH i @g:{sale|new} NOCONTENT")));
    }

    [Fact]
    public void TheExactFormScoresInAdditionToItsStem()
    {
        Run("FT.CREATE i SCHEMA w TEXT", "HSET a w universe", "HSET b w university", "HSET c w school");

        // ln(4 / 1.5) for one document of three, and ln(4 / 2.5) for two.
        Expect("university", "b 1.45083 a 0.47");
        Expect("university=>{$weight:2}", "b 2.43166 a 0.47");
        Expect("schools", "c 0.98083");
        Expect("univ*", "a 0.98083 b 0.98083");
        Expect("university VERBATIM", "b 0.98083");
    }

    [Fact]
    public void AFieldsWeightIsWholeAndAFifthOfItCountsForAStem()
    {
        Run("FT.CREATE i SCORE 0.5 SCHEMA t TEXT WEIGHT 10.9 w TEXT WEIGHT 0.5", "HSET a t shoes w `shoes red`", "HSET b w `walks walked walking red`");
        Expect("@w:shoes SCORER DISMAX", "a 11");
        Expect("shoe SCORER DISMAX", "a 3");
        Expect("`(shoe | red=>{$weight:2}) red` SCORER DISMAX", "a 4 b 3");
        Expect("(red=>{$weight:2})=>{$weight:3} SCORER DISMAX", "a 3 b 3");
        Expect("red SCORER TFIDF", "b 0.16667 a 0.04545");
        Expect("red SCORER DOCSCORE", "a 0.5 b 0.5");
    }

    [Fact]
    public void TagsOfAnIndexWithoutTextRankByTheirWeights()
    {
        Run("FT.CREATE i SCHEMA g TAG", "HSET a g x", "HSET b g y");
        Expect("*", "a 1 b 1");
        Expect("@g:{x}|@g:{y}=>{$weight:2}", "b 1.38629 a 0.69315");
        Expect("(@g:{x}=>{$weight:0}|@g:{y}=>{$weight:1e308})=>{$weight:1e308} SCORER TFIDF", "a 0 b 0");
        Assert.All(_nodes, static node => Assert.Equal("[2 b a]", node.Ask("FT.SEARCH i ~@g:{y} NOCONTENT")));
    }

    [Fact]
    public void TheLanguageOfAQueryStemsOnlyItsOwnWords()
    {
        Run("FT.CREATE i SCHEMA w TEXT", "HSET a w kind", "HSET b w kinds", "HSET c w kindern");
        Expect("kinder LANGUAGE german SCORER DISMAX", "a 1 b 1");
        Expect("kinder", "");
    }

    [Fact]
    public void ATagAddsNothingInAHybridQuery()
    {
        Run("FT.CREATE i SCHEMA w TEXT g TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2", "HSET a w red g x v A", "HSET b w blue g y v A");
        var reply = _nodes[1].Call(Words("FT.HYBRID i SEARCH `~red @g:{x}` VSIM @v $q COMBINE LINEAR 4 ALPHA 1 BETA 0 PARAMS 2 q A"));
        Assert.Equal("[[__key a __score 0.69314718056] [__key b __score 0]]", Show(reply[3]));
    }

    private void Run(params string[] lines) => Array.ForEach(_nodes, node => node.Run(lines));

    private void Expect(string query, string expected, int digits = 5) => Assert.All(_nodes, node =>
    {
        var results = node.Call(Words($"FT.SEARCH i {query} NOCONTENT WITHSCORES DIALECT 2")).AsArray().Skip(1).Select(Show).Chunk(2);
        Assert.Equal(expected, string.Join(' ', results.Select(pair => $"{pair[0]} {Math.Round(double.Parse(pair[1], CultureInfo.InvariantCulture), digits)}")));
    });
}
