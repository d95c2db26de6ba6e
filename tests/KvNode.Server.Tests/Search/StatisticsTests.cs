using System.Globalization;
using System.Security.Cryptography;
using KvNode.Commands;
using KvNode.Search.Queries;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>An index of level 3 gains the counts and norms that one of level 4 has from its start, and both answer alike all the time.</summary>
public sealed class StatisticsTests : IDisposable
{
    private const string Create = "FT.CREATE i PREFIX 1 p: SCHEMA title TEXT WEIGHT 10 body TEXT code TEXT NOSTEM t TAG";
    private const int Documents = 200;

    private static readonly string[] Vocabulary = ["run", "runs", "running", "shoe", "shoes", "happy", "happiness", "dying", "died", "red"];
    private static readonly string[] Scorers = ["BM25STD", "BM25STD.NORM", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX"];
    private static readonly string[] Queries = ["running", "@body:shoe | dies", "happy @t:{u3}", "~(red | x7)", "ru* @t:{u1*}", "x1 x2* shoes", "x9", "x3* @t:{u7} @t:{a*}", "*"];

    private readonly SearchNode _old = new();
    private readonly SearchNode _fresh = new() { Log = { Level = ClusterLevel.Fourth } };

    public void Dispose()
    {
        _old.Dispose();
        _fresh.Dispose();
    }

    [Fact]
    public void AnUpgradeAmongWritesEndsWithTheRecordsOfAFreshIndex() => Seeds.Run(nameof(AnUpgradeAmongWritesEndsWithTheRecordsOfAFreshIndex), random =>
    {
        Both(Create);
        Fill(random);
        Both("FOLLOW.STEP di");
        Assert.Empty(StatisticsOf(_old));
        _old.Log.Level = ClusterLevel.Fourth;
        var steps = 0;
        for (; !StatisticsOf(_old).Exists(static record => record is { Name: "u", Value: ['\0', '\0', ..] }); steps++)
        {
            Assert.InRange(steps, 0, 20);
            Change(random);
            Assert.True(_old.NeedsStep());
            RequireEqualAnswers();
            Both("FOLLOW.STEP di");
            _old.Log.Restart();
        }

        Assert.InRange(steps, 3, 20);
        Assert.Equal(StatisticsOf(_fresh), StatisticsOf(_old));
        Both("FT.ALTER i SCHEMA ADD late TEXT WEIGHT 3");
        Assert.Equal(_fresh.Settle(), _old.Settle());
        Assert.Equal(_fresh.Records(), _old.Records());
        Both("PDEL p:*");
        _old.RequireNoRecords();
    });

    [Theory]
    [InlineData("SWAPDB 0 1;SWAPDB 0 1")]
    [InlineData("FT.ALTER i SCHEMA ADD late TEXT")]
    [InlineData("PDEL p:*;HSET p:new body shoes")]
    public void AnUpgradeSurvivesAChangeOfTheWholeIndex(string lines)
    {
        Both(Create);
        Fill(new Random(1));
        _old.Log.Level = ClusterLevel.Fourth;
        Both(["FOLLOW.STEP di", .. lines.Split(';')]);
        _ = _old.Settle();
        _ = _fresh.Settle();
        Assert.Equal(_fresh.Records(), _old.Records());
    }

    [Fact]
    public void AnIndexGetsStatisticsWithItsFirstTextField()
    {
        _fresh.Run("FT.CREATE i LANGUAGE german SCHEMA t TAG", "HSET a t x w kindern", "HSET b t x w kindes");
        Assert.Empty(StatisticsOf(_fresh));
        _fresh.Run("FT.ALTER i SCHEMA ADD w TEXT", "FT.CREATE j LANGUAGE german SCHEMA t TAG w TEXT");
        Assert.Equal((2, 1, 2), (_fresh.Count("kinder"), _fresh.Settle(), _fresh.Count("kinder")));
        Assert.Equal(_fresh.Records("j"), _fresh.Records());
    }

    [Theory]
    [InlineData(IndexStatistics.SampledDocuments, 0)]
    [InlineData(IndexStatistics.SampledDocuments + 1, 0.02)]
    [InlineData(8 * IndexStatistics.SampledDocuments, 0.05)]
    public void ALargeIndexWithoutStatisticsEstimatesTheMeanWeightOfItsWords(int documents, double tolerance)
    {
        Both(Create, $"EVAL `for i = 1, {documents} do redis.call('HSET', 'p:' .. i, i % 2 == 0 and 'title' or 'body', 'x' .. i) end` 0");
        Assert.InRange(ScoreOf(_old) / ScoreOf(_fresh), 1 - tolerance, 1 + tolerance);

        static double ScoreOf(SearchNode node) => double.Parse(Show(node.Call(Words("FT.SEARCH i x1 WITHSCORES"))[2]), CultureInfo.InvariantCulture);
    }

    [Fact]
    public void AFixedLogGivesFrozenStatistics()
    {
        Both(Create);
        Fill(new Random(1));
        Change(new Random(2));
        var records = CopyNode.Encode(_fresh.Records().SelectMany(static record => (string[])[record.Name, record.Value]));
        Assert.Equal("F43F312B7BC2321AA8E06A4ED4E46C3E", Convert.ToHexString(SHA256.HashData(records), 0, 16));
    }

    internal static bool IsOfStatistics((string Name, string Value) record) => record.Name[0] is 'c' or 'f' or 'l' or 'u';

    private static List<(string Name, string Value)> StatisticsOf(SearchNode node) => node.Records().FindAll(IsOfStatistics);

    private static string Text(Random random, int words) => Many(words, _ => random.Next(12) == 0 ? Vocabulary[random.Next(Vocabulary.Length)] : $"x{random.Next(500)}", ",");

    private static string Write(Random random, int i) =>
        $"HSET p:{i} title {Text(random, random.Next(1, 5))} body {Text(random, random.Next(60, 140))} code {Text(random, 3)} late {Text(random, 2)} t all,u{i % 20}";

    private void Fill(Random random) => Both([.. Enumerable.Range(0, Documents).Select(i => Write(random, i))]);

    private void Change(Random random)
    {
        for (var i = 0; i < 8; i++)
        {
            Both(Write(random, random.Next(Documents + 50)), $"HSET {Key()} title {Text(random, 4)}", $"HSET {Key()} t u1", $"DEL {Key()}");
        }

        // The expired fields stay stored, so queries patch the statistics.
        Both($"PEXPIRE {Key()} 1", $"HPEXPIRE {Key()} 1 FIELDS 2 body t", $"HPEXPIRE {Key()} 1 FIELDS 1 title");
        var undone = FeedNode.Transaction(Write(random, 1), Write(random, Documents - 1), $"MSET {Many(20_000, static i => $"{i} 1")}");
        Both("CONFIG SET work-budget 2");
        foreach (var node in (SearchNode[])[_old, _fresh])
        {
            Assert.StartsWith("-EXECABORT", node.Log.Apply(undone), StringComparison.Ordinal);
            node.Wait(1);
        }

        string Key() => $"p:{random.Next(Documents)}";
    }

    private void Both(params string[] lines)
    {
        _old.Run(lines);
        _fresh.Run(lines);
    }

    /// <summary>The best few come by the bounds of scores, and the whole list by exact scores.</summary>
    private void RequireEqualAnswers()
    {
        foreach (var line in Queries.SelectMany(static query => Scorers.Select(scorer => $"FT.SEARCH i `{query}` SCORER {scorer} NOCONTENT WITHSCORES DIALECT 2 LIMIT 0")))
        {
            var all = _fresh.Call(Words($"{line} 1000")).AsArray();
            var best = $"[{string.Join(' ', all.Take(7).Select(Show))}]";
            Assert.Equal((line, best, best), (line, _fresh.Ask($"{line} 3"), _old.Ask($"{line} 3")));
            Assert.Equal(Show(all), _old.Ask($"{line} 1000"));
        }
    }
}
