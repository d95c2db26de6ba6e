using System.Security.Cryptography;
using KvNode.Commands;
using KvNode.Search.Records.Texts;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>An index of level 5 has positions and blocks of postings. It must answer as one of level 4, which has neither.</summary>
public sealed class TextRecordTests : IDisposable
{
    private const string Create = "FT.CREATE i PREFIX 1 p: SCHEMA title TEXT WEIGHT 10 body TEXT note TEXT NOINDEX t TAG n NUMERIC";
    private const int Documents = SegmentPacker.DocumentsMin + 300;

    private static readonly string[] Vocabulary = ["run", "runs", "running", "shoe", "shoes", "red", "the", "of"];

    private static readonly string[] Queries =
    [
        "running", "@title:shoe | red", "x1 | x2 | x30", "x1 x2", "red @t:{u1}", "x1*", "-x1", "@t:{u1}", "\"red shoes\"", "\"x1 the x2\"", "@title:\"x1 x1\"",
        "\"x1 x2 x1\" | \"x40 red\"", "\"run running\" @n:[0 400]",
    ];

    private readonly SearchNode _plain = new() { Log = { Level = ClusterLevel.Fourth } };
    private readonly SearchNode _node = new() { Log = { Level = ClusterLevel.Fifth } };

    public void Dispose()
    {
        _plain.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData(ClusterLevel.Fourth)]
    [InlineData(ClusterLevel.Fifth)]
    public void AnswersStayTheSameThroughStepsAndEdits(int firstLevel) => Seeds.Run(nameof(AnswersStayTheSameThroughStepsAndEdits), random =>
    {
        _node.Log.Level = firstLevel;
        Fill(random);
        Assert.True(_node.NeedsStep());
        _node.Log.Level = ClusterLevel.Fifth;
        for (var round = 0; round < 12; round++)
        {
            Change(random, count: round % 4 == 3 ? 60 : 3);
            RequireEqualAnswers();
            Both("FOLLOW.STEP di");
            Wait(400);
            if (round == 6)
            {
                _node.Log.Restart();
            }
        }

        _ = (_plain.Settle(), _node.Settle());
        RequireEqualAnswers();
        Assert.NotEqual(0, CountOf('y'));
        Assert.Equal(_node.Count("x* | run* | sho* | red"), CountOf('x'));
        Assert.Equal(_plain.Records(), _node.Records().FindAll(static record => !"axzyji".Contains(record.Name[0], StringComparison.Ordinal)));
        _node.Run("PDEL p:*");
        _node.RequireNoRecords();
    });

    [Fact]
    public void ASegmentIsPackedAgainWhenAnEighthOfItIsMarked()
    {
        Fill(new Random(1));
        _ = _node.Settle();
        Assert.Equal((Documents / SegmentMarks.Documents, 0), (CountOf('z'), CountOf('j')));
        Both([.. Enumerable.Range(300, 31).Select(static i => $"HSET p:{i} body x1,x2,fresh n {-i}"), "HSET p:400 t u0 n 7"]);
        Wait(SegmentPacker.StaleDelayMs);
        Assert.Equal((false, 1), (_node.NeedsStep(), CountOf('j')));
        Both("DEL p:331");
        Assert.False(_node.NeedsStep());
        Wait(SegmentPacker.StaleDelayMs);
        Assert.Equal((1, 0, 0), (_node.Settle(), CountOf('j'), CountOf('i')));
        Assert.Contains(_node.Records(), static record => record.Name.StartsWith("ywfresh", StringComparison.Ordinal));
        RequireEqualAnswers();
    }

    [Theory]
    [InlineData(SegmentPacker.DocumentsMin - 1, 0)]
    [InlineData(SegmentPacker.DocumentsMin, 4)]
    public void ASmallIndexNeedsNoStep(int documents, int segments)
    {
        _node.Run(Create);
        _node.Repeat(documents, "'HSET', 'p:' .. i, 'body', 'red x' .. i");
        Assert.Equal((Math.Sign(segments), segments, segments), (_node.Settle(), CountOf('z'), CountOf('y')));
        Assert.Equal(documents, _node.Count("red"));
    }

    [Fact]
    public void TwoWordsWithOneHashMakeNoPhrase()
    {
        var known = new Dictionary<uint, string>();
        var random = new Random(1);
        var word = "";
        while (known.TryAdd(WordSequence.HashOf(Wire.Bytes(word)), word))
        {
            word = random.GetString("bcdfghjklmnpqrtvwxz", 12);
        }

        var twin = known[WordSequence.HashOf(Wire.Bytes(word))];
        _node.Run(Create, $"HSET p:1 body `{twin} red`", $"HSET p:2 body `{twin} red blue {word}`", $"HSET p:3 body `{twin} red`", $"HSET p:3 title {word}");
        Assert.Equal((0, 3, 1), (_node.Count($"\"{word} red\""), _node.Count($"\"{twin} red\""), CountOf('x')));
    }

    [Fact]
    public void APhraseDoesNotCrossValuesOrFields()
    {
        _node.Run("FT.CREATE i ON JSON SCHEMA $.a[*] AS a TEXT $.b AS b TEXT", """JSON.SET j $ `{"a":["red","the","shoes on blue"],"b":"sky"}`""");
        Assert.Equal([0, 1, 0, 0], ((string[])["\"red shoes\"", "\"shoes blue\"", "\"blue sky\"", "@b:\"shoes blue\""]).Select(_node.Count));
        _node.Run("""JSON.SET j $.b `"red shoes"`""");
        Assert.Equal([1, 1, 0], ((string[])["\"red shoes\"", "\"shoes blue\"", "@a:\"red shoes\""]).Select(_node.Count));
    }

    [Fact]
    public void APhraseOfPairedCharactersIsFoundByItsPositions() => Seeds.Run(nameof(APhraseOfPairedCharactersIsFoundByItsPositions), random =>
    {
        string Characters(int count) => Many(count, _ => ((string[])["法", "律", "学", "学", " ", "x", " the "])[random.Next(7)], "");
        static string Utf8(string text) => Wire.Text(System.Text.Encoding.UTF8.GetBytes(text));

        Both(["FT.CREATE i LANGUAGE chinese SCHEMA w TEXT", .. Enumerable.Range(0, 200).Select(i => Utf8($"HSET p:{i} w `{Characters(30)}`"))]);
        Assert.All(Enumerable.Range(0, 200).Select(_ => Utf8($"FT.SEARCH i `\"法{Characters(random.Next(1, 5))}\"` NOCONTENT LIMIT 0 200")),
            line => Assert.Equal(_plain.Ask(line), _node.Ask(line)));
    });

    /// <summary>Positions are free, so they must not take far more memory than the write has paid for.</summary>
    [Theory]
    [InlineData(200, 1)]
    [InlineData(2000, 0)]
    public void AVeryRepetitiveTextHasNoPositionsAndIsRead(int words, int sequences)
    {
        _node.Run(Create, $"HSET p:1 body {Many(words, static _ => "red", ",")},shoes");
        Assert.Equal((sequences, 1, 0), (CountOf('x'), _node.Count("\"red shoes\""), _node.Count("\"shoes red\"")));
    }

    /// <summary>A query that may stay on its socket loop has done little work.</summary>
    [Fact]
    public void APhraseAndTheNewestOfATagTakeLittleWork()
    {
        _node.Run(Create);
        _node.Repeat(20_000, "'HSET', 'p:' .. i, 't', 'u' .. i % 2, 'n', i");
        _node.Repeat(200, $"'HSET', 'p:' .. i, 'body', '{Many(100, static i => $"word{i}")}'");
        _node.Run("PEXPIRE p:19999 1");
        _node.Log.ClockMs++;
        _node.Run("SET other 1");
        _node.IsPrompt = true;
        Assert.Equal((200, 0), (_node.Count("\"word7 word8\""), _node.Count("\"word8 word7\"")));
        Assert.Equal("[9999 p:19997 p:19995]", _node.Ask("FT.SEARCH i @t:{u1} SORTBY n DESC NOCONTENT LIMIT 0 2"));
        Assert.Equal("[9999 p:1 p:3]", _node.Ask("FT.SEARCH i @t:{u1} NOCONTENT LIMIT 0 2"));
    }

    [Fact]
    public void TheNewestOfATagAreFoundAlsoIfAllAreOld()
    {
        _node.Run(Create);
        _node.Repeat(1000, "'HSET', 'p:' .. i, 't', i <= 100 and 'old' or 'new', 'n', i");
        Assert.Equal("[100 p:100 p:99]", _node.Ask("FT.SEARCH i @t:{old} SORTBY n DESC NOCONTENT LIMIT 0 2"));
    }

    [Fact]
    public void AFixedLogGivesFrozenRecords()
    {
        Fill(new Random(1));
        _ = _node.Settle();
        Change(new Random(2), count: 60);
        Assert.All("axzyji", kind => Assert.NotEqual(0, CountOf(kind)));
        var records = CopyNode.Encode(_node.Records().SelectMany(static record => (string[])[record.Name, record.Value]));
        Assert.Equal("9A5E3273DE35A15113EA3238FBADA205", Convert.ToHexString(SHA256.HashData(records), 0, 16));
    }

    private static string Text(Random random, int words) =>
        Many(words, _ => random.Next(4) == 0 ? Vocabulary[random.Next(Vocabulary.Length)] : $"x{(int)Math.Pow(200, random.NextDouble())}", ",");

    private static string Write(Random random, int i) =>
        $"HSET p:{i} title {Text(random, random.Next(1, 4))} body {Text(random, random.Next(1, 20))} note {Text(random, 3)} t u{i % 3} n {i}";

    private int CountOf(char kind) => _node.Records().Count(record => record.Name[0] == kind);

    private void Fill(Random random) => Both([Create, .. Enumerable.Range(0, Documents).Select(i => Write(random, i))]);

    private void Change(Random random, int count)
    {
        for (var i = 0; i < count; i++)
        {
            Both(Write(random, random.Next(Documents + 300)), $"HSET {Key()} title {Text(random, 4)}", $"HDEL {Key()} body", $"HSET {Key()} t u1", $"DEL {Key()}");
        }

        // The expired keys and fields stay stored, so queries leave them out or patch their records.
        Both($"PEXPIRE {Key()} 1", $"HPEXPIRE {Key()} 1 FIELDS 2 body t", $"HPEXPIRE {Key()} 1 FIELDS 1 title");
        Wait(1);

        string Key() => $"p:{random.Next(Documents)}";
    }

    private void Wait(long milliseconds)
    {
        _plain.Wait(milliseconds);
        _node.Wait(milliseconds);
    }

    private void Both(params string[] lines)
    {
        _plain.Run(lines);
        _node.Run(lines);
    }

    private void RequireEqualAnswers()
    {
        foreach (var line in Queries.Select(static query => $"FT.SEARCH i `{query}` NOCONTENT WITHSCORES LIMIT 0 2000"))
        {
            Assert.Equal((line, _plain.Ask(line)), (line, _node.Ask(line)));
        }

        // A second clause makes the query list its matches.
        Assert.Equal(_node.Ask("FT.SEARCH i `@t:{u1} -@n:[1e9 inf]` SORTBY n DESC NOCONTENT"), _node.Ask("FT.SEARCH i @t:{u1} SORTBY n DESC NOCONTENT"));
    }
}
