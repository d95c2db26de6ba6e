using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>The names and the values that a result has, in RESP2 and RESP3.</summary>
public sealed class ReplyValueTests : IDisposable
{
    private const string Document = """{"n":5.0,"s":"x","t":["b","a"],"z":null}""";

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public ReplyValueTests()
    {
        _client = _node.Connect();
        Assert.Equal("OK", Ask("FT.CREATE h SCHEMA n NUMERIC t TAG"));
        Assert.Equal("OK", Ask("FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC $.s AS s TAG SORTABLE $.t[*] AS t TAG"));
        Assert.Equal("OK", Ask($"JSON.SET d $ {Document}"));
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("5.0", "5", "5")]
    [InlineData("007", "7", "7")]
    [InlineData("1e3", "1000", "1000")]
    [InlineData("0.10", "0.1", "0.10000000000000001")]
    [InlineData("+inf", "inf", "inf")]
    [InlineData("1e18", "1000000000000000000", "1e+18")]
    [InlineData("1712345678.125", "1712345678.125", "1712345678.125")]
    [InlineData("9007199254740993", "9007199254740993", "9007199254740992")]
    public void ANumberHasTheFormOfRedisAndLosesNoDigit(string stored, string shown, string sortKey)
    {
        _ = Ask($"HSET k n {stored} t {stored}");
        Assert.Equal($"[1 k #{sortKey} [n {shown} t {stored}]]", Ask("FT.SEARCH h * SORTBY n WITHSORTKEYS RETURN 2 n t DIALECT 2"));
        Assert.Equal($"[[1 [n {shown}]] 0]", Ask("FT.AGGREGATE h * GROUPBY 1 @n WITHCURSOR"));
        Assert.Equal($"[1 k [n {stored} t {stored}]]", Ask("FT.SEARCH h *"));
    }

    [Fact]
    public void TheKeyIsAFieldUnlessTheHashHasOneOfThatName()
    {
        _ = Ask("HSET a n 1");
        _ = Ask("HSET b __key own");
        Assert.Equal("[2 a [__key a] b [__key own]]", Ask("FT.SEARCH h * RETURN 1 __key DIALECT 2"));
    }

    [Fact]
    public void TheDefaultNameOfAReducerKeepsItsUtf8()
    {
        var name = Wire.Text("ö"u8);
        Assert.Equal($"[1 [__generated_aliassumh{name}he 1]]", Ask($"FT.AGGREGATE j * APPLY 1 AS H{name}he GROUPBY 0 REDUCE SUM 1 @H{name}he"));
    }

    [Theory]
    [InlineData("SEARCH j * RETURN 5 n t __key AS k DIALECT 2", "n 5 t b k d")]
    [InlineData("SEARCH j * SORTBY n DIALECT 2", $"n 5 $ {Document}")]
    [InlineData("SEARCH j * SORTBY n RETURN 1 s DIALECT 2", "s x")]
    [InlineData("SEARCH j * DIALECT 3", $"$ [{Document}]")]
    [InlineData("SEARCH j * SORTBY n DIALECT 4", $"n [5.0] $ [{Document}]")]
    [InlineData("SEARCH j @t:{a} RETURN 6 t $.t $.s s $.z $.none DIALECT 3", """t ["b","a"] $.t [["b","a"]] $.s ["x"] s x $.z [null]""")]
    [InlineData("AGGREGATE j * LOAD 4 $.t AS a $.z APPLY upper(@a) AS u DIALECT 3", """a [["b","a"]] $.z [null] u B""")]
    [InlineData("AGGREGATE j * LOAD 2 t $.z WITHCURSOR DIALECT 3", """t ["b","a"] $.z [null]""")]
    [InlineData("AGGREGATE j * APPLY @n+1 AS m DIALECT 3", "n [5.0] m 6")]
    [InlineData("AGGREGATE j * GROUPBY 1 @t DIALECT 3", "t b")]
    [InlineData("AGGREGATE j * LOAD * DIALECT 3", $"$ [{Document}]")]
    public void JsonHasTheFirstMatchOrFromDialect3All(string command, string fields)
    {
        Assert.Contains($" [{fields}]]", Ask($"FT.{command}"), StringComparison.Ordinal);
        _ = Ask("HELLO 3");
        var map = string.Join(", ", fields.Split(' ').Chunk(2).Select(static pair => $"{pair[0]}: {pair[1]}"));
        Assert.Contains($"extra_attributes: {{{map}}},", Ask($"FT.{command}"), StringComparison.Ordinal);
    }

    [Fact]
    public void Dialect3SortsByTheFirstValue()
    {
        _ = Ask("""JSON.SET e $ {"n":[10,1]}""");
        Assert.Equal("[2 d #5 e #10]", Ask("FT.SEARCH j * SORTBY n WITHSORTKEYS NOCONTENT DIALECT 3"));
        Assert.Equal("[2 [n [5.0]] [n [[10,1]]]]", Ask("FT.AGGREGATE j * LOAD 1 n SORTBY 1 @n DIALECT 3"));
    }

    private string Ask(string line) => Show(Wire.ToJson(_client.Ask(Words(line))));
}
