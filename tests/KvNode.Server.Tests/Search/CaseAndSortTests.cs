using System.Text;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Stop words as parameters, letters beyond the stored lower case, and the field of SORTBY.</summary>
public sealed class CaseAndSortTests : IDisposable
{
    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public CaseAndSortTests()
    {
        _client = _node.Connect();
        Assert.Equal("OK", Ask("FT.CREATE", "i", "SCHEMA", "t", "TEXT", "SORTABLE", "g", "TAG", "c", "TAG", "CASESENSITIVE", "n", "NUMERIC", "m", "AS", "size", "NUMERIC"));
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("@t:$p @n:[1 3]", "[0]")]
    [InlineData("$p shoe", "[0]")]
    [InlineData("$p | shoe", "[1 k]")]
    [InlineData("-$p", "[1 k]")]
    [InlineData("~$p shoe", "[1 k]")]
    [InlineData("@t:it @n:[1 3]", "[1 k]")]
    public void AStopWordInAParameterMatchesNothing(string query, string found)
    {
        _ = Ask("HSET", "k", "t", "it is a shoe", "n", "2");
        Assert.Equal(found, Ask("FT.SEARCH", "i", query, "NOCONTENT", "PARAMS", "2", "p", "it", "DIALECT", "2"));
    }

    [Theory]
    [InlineData("ｎｈｋ", "[2 a b]")]
    [InlineData("ＮｈＫ", "[2 a b]")]
    [InlineData("ｎｈ*", "[3 a b c]")]
    [InlineData("*ｈｋ", "[2 a b]")]
    [InlineData("%ｎｈｘ%", "[3 a b c]")]
    [InlineData("w'ｎ?ｋ'", "[2 a b]")]
    [InlineData("\"ｎｈｋ news\"", "[1 a]")]
    [InlineData("\"news ＮＨＫ\"", "[1 b]")]
    [InlineData("ⅷ", "[1 c]")]
    [InlineData("@g:{ｎｈｋ}", "[1 a]")]
    [InlineData("@c:{ｎｈｋ}", "[0]")]
    public void LettersFromU2000OnMatchInEitherCase(string query, string found)
    {
        _ = Ask("HSET", "a", "t", "ＮＨＫ news", "g", "ＮＨＫ", "c", "ＮＨＫ", "n", "1");
        _ = Ask("HSET", "b", "t", "news ｎｈｋ", "n", "2");
        _ = Ask("HSET", "c", "t", "ＡＢＣ ＮＨＡ Ⅷ ｚ", "n", "3");
        Assert.Equal(found, Ask("FT.SEARCH", "i", query, "NOCONTENT", "SORTBY", "n", "DIALECT", "2"));
    }

    [Fact]
    public void TheReplyHasTheFieldOfSortByUnderItsAlias()
    {
        _ = Ask("HSET", "k", "m", "5");
        Assert.Equal("[1 k [size 5 m 5]]", Ask("FT.SEARCH", "i", "*", "SORTBY", "size", "DIALECT", "2"));
        Assert.Equal("[1 k [m 5]]", Ask("FT.SEARCH", "i", "*", "SORTBY", "n", "DIALECT", "2"));
    }

    [Theory]
    [InlineData("Maße", "Mast")]
    [InlineData("ﬁg", "fog")]
    [InlineData("ａ", "Ｂ")]
    public void ASortableTextSortsWithItsCaseFolded(string first, string second)
    {
        _ = Ask("HSET", "b", "t", second);
        _ = Ask("HSET", "a", "t", first);
        Assert.Equal("[2 a b]", Ask("FT.SEARCH", "i", "*", "NOCONTENT", "SORTBY", "t", "DIALECT", "2"));
    }

    private string Ask(params string[] words) => Show(Wire.ToJson(_client.Say(Array.ConvertAll(words, static word => Wire.Text(Encoding.UTF8.GetBytes(word))))));
}
