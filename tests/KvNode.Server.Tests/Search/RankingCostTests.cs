using KvNode.Commands;
using KvNode.Search;
using KvNode.Search.Indexes;
using KvNode.Search.Queries;
using KvNode.Storage.Tests;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>A ranking costs by its matches, and its statistics cost a write nothing of its budget.</summary>
public sealed class RankingCostTests : IDisposable
{
    private const int Documents = 4000;

    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fourth } };

    public void Dispose() => _node.Dispose();

    [Fact]
    public void ARankingReadsOnlyThePostingsThatItNeeds()
    {
        _node.Run("FT.CREATE i SCHEMA w TEXT t TAG v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2");
        _node.Repeat(Documents, "'HSET', i, 'w', 'shoes red shoelace' .. i .. ' rare' .. i % 400 .. ' some' .. i % 40, 't', 'all,u' .. i % 400, 'v', 'a'");
        var rare = StepsOf("rare7 @t:{u7}");
        Assert.InRange(StepsOf("shoe @t:{u7}"), 1, 3 * rare);
        Assert.InRange(StepsOf("@t:{u7} red"), 1, 3 * rare);
        Assert.InRange(StepsOf("rare7 @t:{all}"), 1, Documents / 2);
        Assert.InRange(StepsOf("~(rare7 | rare8)"), 1, 3 * rare);
        Assert.InRange(StepsOf("some7"), 1, 2 * rare);
        Assert.InRange(StepsOf("(~@w:(shoe | red | rare7))=>[KNN 10 @v $q]") - StepsOf("*=>[KNN 10 @v $q]"), 1, 3 * rare);
    }

    [Fact]
    public void AWriteIsChargedNoMoreThanAtLevelThree()
    {
        using var old = new SearchNode();
        Assert.All([old, _node], static node => node.Run("FT.CREATE i SCHEMA w TEXT t TAG"));
        foreach (var line in (string[])[$"HSET a w {Text(500)} t x,y", $"HSET b w {Text(600)}", $"HSET a w {Text(400)}", "HSET a t z", "RENAME a c", "DEL b"])
        {
            var before = ChargeOf(old, line);
            var (work, bytes) = ChargeOf(_node, line);
            Assert.InRange(work, 1, before.Work);
            Assert.InRange(bytes, 1, before.Bytes);
        }
    }

    [Fact]
    public void AWriteReadsTheColdPagesOfItsCountsTogether()
    {
        _node.Run("FT.CREATE i SCHEMA w TEXT", $"HSET a w {Text(20_000)}");
        _node.Log.Store.Checkpoint();
        var disk = new ColdDisk(_node.Log.Store);
        _node.Run($"HSET b w {Many(100, static i => $"{200 * i}shoes", ",")}");
        Assert.InRange(disk.Reads, 90, 200);
        Assert.InRange(disk.RoundTrips, 1, 25);
        Assert.Equal(2, _node.Count("200shoes"));
    }

    [Theory]
    [InlineData("800 801", false)]
    [InlineData("800 1066", false)]
    [InlineData("800 1067", true)]
    [InlineData("800 799", true)]
    [InlineData("800 799 700", false)]
    [InlineData("800 799 699", true)]
    public void OnlyALengthFarFromItsBoundRewritesThePostings(string lengths, bool rewrites)
    {
        _node.Run("FT.CREATE i SCHEMA w TEXT");
        var postings = new List<string>();
        foreach (var length in lengths.Split(' '))
        {
            _node.Repeat(1, $"'HSET', 'a', 'w', 'kept' .. string.rep(' x', {length} - 1)");
            postings.Add(_node.Records().Single(static record => record.Name.StartsWith("wkept", StringComparison.Ordinal)).Value);
        }

        Assert.Equal(rewrites, postings[^1] != postings[^2]);
    }

    private static string Text(int words) => Many(words, static i => $"{i}shoes", ",");

    private static (long Work, long Bytes) ChargeOf(SearchNode node, string line)
    {
        Assert.Matches("^\\*1\r\n[^-]", node.Log.Apply(FeedNode.Transaction(line)));
        return (node.Log.Node.Writer.Meter.Work, node.Log.Node.Writer.Meter.WrittenBytes);
    }

    /// <summary>Of finding the best ten.</summary>
    private long StepsOf(string text)
    {
        using var view = _node.Log.Store.OpenView();
        var state = _node.Log.Node.State;
        var budget = new QueryBudget(view, state.OwnMemory);
        var query = new Query(new IndexView(view, state.Feature<SearchFeature>()["i"].Schema, budget), Wire.Bytes(text));
        for (var args = new SearchArgs([.. Words("DIALECT 2 PARAMS 2 q a").Select(Wire.Bytes)], 0); args.HasMore;)
        {
            Assert.True(query.TryReadOption(args.Option(), args));
        }

        query.Parse();
        _ = query.Run(needsScores: true);
        Assert.Equal(10, query.Best(10).Count);
        return budget.Steps;
    }
}
