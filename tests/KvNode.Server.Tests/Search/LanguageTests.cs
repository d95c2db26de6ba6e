using System.Text;
using KvNode.Commands;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

public sealed class LanguageTests : IDisposable
{
    private readonly SearchNode _node = new();

    public LanguageTests() => _node.Log.Level = ClusterLevel.Fourth;

    public void Dispose() => _node.Dispose();

    [Fact]
    public void EachLanguageFindsAnotherFormOfAWord() => Assert.All(LanguageSamples.All, sample =>
    {
        _node.Run("FLUSHALL");
        Create($"LANGUAGE {sample.Language}", sample.Text, "other");
        Assert.Equal("0", Find(sample.Query));
    });

    /// <param name="found">Queries with <c>;</c> between them.</param>
    [Theory]
    [InlineData("german", "„Häuser“—an der Straße", "haus;haeuser;\"STRASSE\";straß*;*aße;w'STRA?SE';%straßen%;»haus«;\"häuser der\";\"straß\"*", "\"haus\";strass\\-e;»haus—see«")]
    [InlineData("german", "Ha\u0308u\u00ADser\u00A0und Auﬂage, Ergebnisse, gpt-4, a\\-b", "\"häuser\";auflage;ergebnis;gpt-4;a\\-b", "ser;b;gpt-3")]
    [InlineData("french", "L’homme qu'elle aime, un cœur", "homme;d'hommes;d’homme;d\\'homme;@t:d'homm*;\"l'homme\";elle;coeur", "\"d'homme\";-d'homme;aujourd'homme")]
    [InlineData("turkish", "IŞIK İstanbul'da", "\"ışık\";istanbul;İSTANBUL;i\u0307stanbul;IŞ*", "\"işik\";\"ISTANBUL\"")]
    [InlineData("greek", "ΟΔΟΣ, κύματα", "\"οδός\";οδού;κύμα", "\"οδού\"")]
    [InlineData("portuguese", "As execuções", "execução", "\"execução\"")]
    [InlineData("chinese", "我们在北京学习法律。", "我;法;律;学习法律;北京法律;北京 法律;法律，北京;法律　北京;「法律」;法律\\?;学习法*;*习法*;\"北京 学习\";\"学习法\"*", "律法;\"北京法律\";法律师;\"北京 法律\";上海，法律;。;-法律")]
    [InlineData("chinese", "北京，京都。大学", "北京;京都;\"京都 大学\"", "北京都;都大")]
    [InlineData("chinese", "新iPhone 手机，ＧＰＴ４和维生素A，running😀", "iphone;新iphone手机;新iph*;*phone手机;gpt4;ＩＰＨＯＮＥ;维生素A;runs;😀", "手机iphone;新iph;A手机;手机A;维生素C")]
    [InlineData("japanese", "ｶﾞｲﾄﾞと𠮷野家・か\u3099っこう", "ガイド;𠮷;𠮷野家;がっこう", "カイト;家が;かっこう")]
    [InlineData("korean", "\u1112\u1161\u11AB글을", "한글", "하")]
    [InlineData("chinese STOPWORDS 2 的 ＸＸ", "目的，北京", "目的;\"的\";北京 xx", "的")]
    [InlineData("english", "我们在北京学习法律。 “shoes” Straße", "*法律*;“shoes”;straße", "法律;shoes;strasse")]
    public void QueriesAreSplitAndSpelledAsTextsAre(string language, string text, string found, string missed)
    {
        Create($"LANGUAGE {language}", text);
        Assert.All(found.Split(';'), query => Assert.Equal("0", Find(query)));
        Assert.All(missed.Split(';'), query => Assert.Equal("", Find(query)));
    }

    [Fact]
    public void AStretchOfCharactersIsOneWordForSlopHighlightAndParameters()
    {
        Create("LANGUAGE chinese", "我们在北京学习法律。学习很难");
        Assert.Equal("0", Find("在北京 法律", "SLOP 2 INORDER"));
        Assert.Equal("", Find("在北京 法律", "SLOP 1"));
        Assert.Equal("", Find("法律 北京", "INORDER"));
        Assert.Equal("0", Find("$p", "PARAMS 2 p 学习法律"));
        Assert.Equal("[1 0 [t <b>我</b>们在北京<b>学习法律</b>。<b>学习</b>很难]]", Ask("FT.SEARCH i `我 学习法律` HIGHLIGHT"));
        Assert.Equal("[1 0 [t 京学习<b>法律</b>。学... ]]", Ask("FT.SEARCH i 法律 HIGHLIGHT SUMMARIZE LEN 6"));
        Assert.All(["%法律%", "w'法?'"], query => Assert.Contains("lacks fuzzy words and wildcards", Ask($"FT.SEARCH i {query} DIALECT 2"), StringComparison.Ordinal));
    }

    [Fact]
    public void CharactersAreFoundAndMarkedWhereATextHasThem() => Seeds.Run(nameof(CharactersAreFoundAndMarkedWhereATextHasThem), random =>
    {
        string[] texts = [.. Enumerable.Range(0, 10).Select(_ => NextText())];
        Create("LANGUAGE japanese", texts);
        for (var round = 0; round < 300; round++)
        {
            var key = random.Next(texts.Length);
            var text = texts[key] = NextText();
            Assert.Equal("0", Ask($"HSET {key} t `{text}`"));
            var query = random.GetString("法律の", random.Next(1, 8));
            Assert.Equal(KeysWhere(other => other.Contains(query, StringComparison.Ordinal)), Find($"\"{query}\""));
            Assert.Equal(KeysWhere(other => HasWords(other, query)), Find(query));

            int[] starts = [.. Enumerable.Range(0, text.Length).Where(at => text.AsSpan(at).StartsWith(query, StringComparison.Ordinal))];
            var marked = string.Concat(text.Select((letter, at) => Array.Exists(starts, start => at >= start && at < start + query.Length) ? $"<{letter}>" : $"{letter}"));
            Assert.Equal($"[1 {key} [t {marked.Replace("><", "", StringComparison.Ordinal)}]]", Ask($"FT.SEARCH i `~\"{query}\"` INKEYS 1 {key} HIGHLIGHT TAGS < >"));
        }

        _node.Run("PDEL ?");
        _node.RequireNoRecords();

        string NextText() => random.GetString("法法律律のの。 ax", random.Next(1, 30));

        string KeysWhere(Predicate<string> test) => string.Join(' ', Enumerable.Range(0, texts.Length).Where(i => test(texts[i])));
    });

    /// <summary>RedisVL splits a question at blanks, and escapes its punctuation.</summary>
    [Theory]
    [InlineData("chinese", "我们在北京学习法律。", "请问，在哪里学习法律？")]
    [InlineData("chinese", "新iPhone很贵", "哪里可以买iphone\\?")]
    [InlineData("german", "Die Häuser am See", "welches | haus\\?")]
    [InlineData("french", "Les journaux de Saint-Denis", "saint\\-denis")]
    public void AQuestionRanksByTheWordsThatItShares(string language, string text, string question)
    {
        Create($"LANGUAGE {language}", "other", text);
        Assert.Equal("[2 1 0]", Ask($"FT.SEARCH i `(~@t:({question}))` NOCONTENT DIALECT 2"));
    }

    [Fact]
    public void TheSettingGivesItsLanguageToNewIndexesThatNameNone()
    {
        _node.Run("FT.CREATE earlier SCHEMA t TEXT", "CONFIG SET search-default-language german", "FT.CREATE named LANGUAGE english SCHEMA t TEXT");
        Create("", "Die Häuser am See");
        _node.Run("CONFIG SET search-default-language french", "FT.ALTER i SCHEMA ADD u TEXT");
        _node.Log.Restart();
        Assert.Equal("1", Ask("HSET 1 u 我们在北京学习法律。"));
        Assert.Equal("0 1", Find("haus | 法律"));
        Assert.Equal("[key_type HASH prefixes [] default_language german default_score 1]", _node.Info("index_definition"));
        Assert.All(["earlier", "named"], name => Assert.Equal("[key_type HASH prefixes [] default_score 1]", _node.Info("index_definition", name)));
    }

    [Fact]
    public void OnlyEnglishIsKnownBelowLevelFour()
    {
        _node.Log.Level = ClusterLevel.Third;
        Assert.Equal("-ERR KvNode's search lacks the language German below cluster level 4", Ask("FT.CREATE i LANGUAGE German SCHEMA t TEXT"));
        Create("LANGUAGE english", "“shoes”");
        _node.Log.Level = ClusterLevel.Fourth;
        Assert.Equal("1", Ask("HSET 1 t “shoes”"));
        Assert.Equal("0 1", Find("“shoes”"));
        Assert.Equal("-ERR KvNode's search lacks the language tamil", Ask("FT.CREATE j LANGUAGE tamil SCHEMA t TEXT"));
    }

    private static bool HasWords(string text, string query)
    {
        if (query.Length < 4)
        {
            return text.Contains(query, StringComparison.Ordinal);
        }

        return Enumerable.Range(0, query.Length).All(at => HasPair(at - 1) || HasPair(at));

        bool HasPair(int at) => at >= 0 && at + 2 <= query.Length && text.AsSpan().Contains(query.AsSpan(at, 2), StringComparison.Ordinal);
    }

    private static string Utf8(string text) => Wire.Text(Encoding.UTF8.GetBytes(text));

    private string Ask(string line) => Encoding.UTF8.GetString(Wire.Bytes(_node.Ask(Utf8(line))));

    /// <summary>The key of a text is its position.</summary>
    private void Create(string options, params string[] texts) =>
        _node.Run([Utf8($"FT.CREATE i {options} SCHEMA t TEXT"), .. texts.Select(static (text, i) => Utf8($"HSET {i} t `{text}`"))]);

    private string Find(string query, string options = "") =>
        string.Join(' ', _node.Call(Words(Utf8($"FT.SEARCH i `{query}` NOCONTENT DIALECT 2 {options}"))).AsArray().Skip(1).Select(Show).Order(StringComparer.Ordinal));
}
