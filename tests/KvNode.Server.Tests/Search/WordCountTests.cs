using KvNode.Commands;
using KvNode.Search;
using KvNode.Search.Indexes;
using KvNode.Search.Queries;
using KvNode.Search.Records.Texts;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>LIMIT 0 0 takes the total of one word from the stored counts. That total must be the length of the full, ranked list.</summary>
public sealed class WordCountTests : IDisposable
{
    private const int Documents = SegmentPacker.DocumentsMin + 100;

    // The largest count is that of a word without forms (red), of a stem (shoe), of one form (cats) and of several forms (running, happy).
    // No count is large enough for "walk".
    private static readonly (string Word, double Share)[] Vocabulary =
    [
        ("red", 0.7), ("shoe", 0.9), ("shoes", 0.008), ("cats", 0.9), ("cat", 0.008), ("running", 0.7), ("runs", 0.7), ("run", 0.004),
        ("happy", 0.5), ("happiness", 0.5), ("walk", 0.5), ("walks", 0.5), ("the", 0.5), ("rare", 0.004),
    ];

    private static readonly string[] Sought = [.. Vocabulary.Select(static entry => entry.Word), "walking", "shoed", "absent"];

    private static readonly string[] Queries =
    [
        "#", "# VERBATIM", "# LANGUAGE german", "\"#\"", "`* #` DIALECT 2", "@body:#", "@title|body|code:#", "@body|body|body:#", "# INFIELDS 2 title body",
        "# INKEYS 2 p:1 p:2", "`# @t:{u1}`",
    ];

    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fifth } };

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("code TEXT")]
    [InlineData("code TEXT NOSTEM")]
    public void TheTotalIsExactThroughEditsAndExpiry(string code) => Seeds.Run(nameof(TheTotalIsExactThroughEditsAndExpiry), random =>
    {
        Fill(random, code);
        _ = _node.Settle();
        RequireExactTotals(Queries);

        // No step follows, so the index keeps the records of the expired keys and fields.
        for (var i = 0; i < 4; i++)
        {
            _node.Run(Write(random, random.Next(Documents)), $"DEL p:{random.Next(Documents)}", $"HPEXPIRE p:{random.Next(Documents)} 1 FIELDS 1 body");
        }

        _node.Run("HSET p:a body `shoes cat run`", "HSET p:b body `shoe shoes cat cats run runs running red happy happiness`", "HSET p:c code `runs cats shoe`");
        _node.Run("PEXPIRE p:a 1", "PEXPIRE p:b 1", "PEXPIRE p:c 1");
        _node.Wait(2);
        RequireExactTotals(Queries);

        // A query does not list so many expired keys.
        _node.Repeat(CommandLimits.FollowStepKeysMax + 10, "'PEXPIRE', 'p:' .. i, 1");
        _node.Wait(2);
        RequireExactTotals("#");
    });

    [Fact]
    public void TheTotalIsExactWhileAnOlderIndexGetsItsCounts()
    {
        _node.Log.Level = ClusterLevel.Third;
        Fill(new Random(1), "code TEXT");
        RequireExactTotals("#");
        _node.Log.Level = ClusterLevel.Fourth;
        _node.Run("FOLLOW.STEP di");
        Assert.True(_node.NeedsStep());
        RequireExactTotals("#");
        _ = _node.Settle();
        RequireExactTotals("#");
    }

    [Fact]
    public void AFieldCountsOnlyAfterItsBackfill()
    {
        Fill(new Random(1), "note TEXT NOINDEX");
        var before = _node.Count("red");
        _node.Run("FT.ALTER i SCHEMA ADD code TEXT", "HSET p:new code red");
        Assert.Equal(before, _node.Count("red"));
        RequireExactTotals("#");
        _ = _node.Settle();
        Assert.InRange(_node.Count("red"), before + 2, Documents);
        RequireExactTotals("#");
    }

    [Fact]
    public void KeysThatWaitForASweepDoNotCount()
    {
        Fill(new Random(1), "code TEXT");
        _node.Run("PDEL p:*", "HSET p:new body red");
        Assert.True(_node.NeedsStep());
        Assert.Equal(1, _node.Count("red"));
        _node.Run("FT.DROPINDEX i DD");
        Assert.Equal("-i: no such index", _node.Ask("FT.SEARCH i red LIMIT 0 0"));
    }

    [Fact]
    public void ACommonWordTakesNoWalk()
    {
        _node.Run("FT.CREATE i SCHEMA title TEXT body TEXT note TEXT NOINDEX");
        _node.Repeat(4000, "'HSET', i, 'title', 'red happy running shoe', 'body', i <= 2 and 'rare shoes run' or 'happiness runs'");
        _node.Run("PEXPIRE 1 1");
        _node.Wait(2);
        foreach (var text in (string[])["red", "@title|body:red", "happy", "shoe", "shoes", "run", "running"])
        {
            using var view = _node.Log.Store.OpenView();
            var state = _node.Log.Node.State;
            var budget = new QueryBudget(view, state.OwnMemory);
            var query = new Query(new IndexView(view, state.Feature<SearchFeature>()["i"].Schema, budget), Wire.Bytes(text));
            query.Parse();
            Assert.Equal(3999, query.Count());
            Assert.InRange(budget.Steps, 1, 20 * SearchLimits.LookupSteps);
        }
    }

    /// <summary>A word goes into one field, and sometimes into a second one.</summary>
    private static string Write(Random random, int number)
    {
        string[] texts = ["x", "x", "x"];
        foreach (var (word, share) in Vocabulary)
        {
            for (var times = random.NextDouble() < share ? random.Next(1, 3) : 0; times > 0; times--)
            {
                texts[random.Next(texts.Length)] += $",{word}";
            }
        }

        return $"HSET p:{number} title {texts[0]} body {texts[1]} code {texts[2]} t u{number % 2}";
    }

    private void Fill(Random random, string lastField)
    {
        _node.Run($"FT.CREATE i PREFIX 1 p: SCHEMA title TEXT WEIGHT 10 body TEXT t TAG {lastField}");
        _node.Run([.. Enumerable.Range(0, Documents).Select(number => Write(random, number))]);
    }

    /// <param name="queries">Each has its options. Each word takes the place of <c>#</c>.</param>
    private void RequireExactTotals(params string[] queries)
    {
        foreach (var query in queries.SelectMany(static line => Sought.Select(word => line.Replace("#", word, StringComparison.Ordinal))))
        {
            var listed = _node.Call(Words($"FT.SEARCH i {query} NOCONTENT LIMIT 0 {2 * Documents}")).AsArray().Count - 1;
            Assert.Equal((query, $"[{listed}]"), (query, _node.Ask($"FT.SEARCH i {query} LIMIT 0 0")));
        }
    }
}
