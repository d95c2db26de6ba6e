using System.Text;
using System.Text.RegularExpressions;
using KvNode.Search;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>Escapes, numbers, patterns and brackets in queries. A case names the values that it must find, and those that it must not.</summary>
public sealed class QuerySyntaxTests : IDisposable
{
    private readonly SearchNode _node = new();

    public QuerySyntaxTests() => _node.Run("FT.CREATE i SCHEMA g TAG w TEXT n NUMERIC v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2");

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("@g:{$p}", @"ann\@example\.org", "ann@example.org", "ann")]
    [InlineData("@g:{$p}", "ann@example.org", "ann@example.org", @"ann\@example\.org")]
    [InlineData("@g:{$p}", @"CORP\bob", @"CORP\bob", "CORPbob")]
    [InlineData("@g:{$p}", @"CORP\\bob", @"CORP\bob", "CORPbob")]
    [InlineData("@g:{$p}", @"\\host\c$\", @"\\host\c$\", "hostc$")]
    [InlineData("@g:{$p*}", @"x\ y\-", @"x y-z;x\ y\-z", "x y")]
    [InlineData("-@g:{*$p}", @"\.org", "borg", "b.org")]
    [InlineData("@w:$p", @"x\-y", @"x\-y;x\\\-y", "x")]
    [InlineData("@w:$p", "x-y", @"x\-y", "x")]
    [InlineData("$p*", @"x\-y", @"x\-yz", "x")]
    [InlineData("%$p%", @"x\-y\-z", @"x\-y\-q", "x")]
    [InlineData("w'$p'", @"x\??", @"x\?é", "xyz")]
    public void AParameterMatchesEscapedAndRaw(string query, string parameter, string found, string others) =>
        Check(query, $"PARAMS 2 p `{parameter}` DIALECT 2", found, others);

    [Theory]
    [InlineData(@"@g:{""CORP\bob""}", @"CORP\bob", "CORPbob")]
    [InlineData(@"@g:{CORP\\bob | 'C:\7'}", @"CORP\bob;C:\7", "CORPbob;C:7")]
    [InlineData(@"@g:{""CORP\b""*}", @"CORP\bob", "CORPbob")]
    [InlineData(@"@g:{""CORP\ömer""}", @"CORP\Ömer", "CORP")]
    [InlineData(@"@g:{M\ünchen\_1\ \|\*}", "München_1 |*", "München_1 |x")]
    [InlineData(@"@g:{""say \""x\""""}", @"say ""x""", "say x")]
    [InlineData("w'm?nchen'", "München;manchen", "muenchen;mnchen")]
    [InlineData("w\"MÜ*\"", "München", "w")]
    [InlineData("@g:{w'??'}", "北京;😀x;\0x", "ü;北")]
    [InlineData("%münchen%", "Munchen;MÜNCHEN", "muenchen")]
    [InlineData("\"x-y\"*", @"x\-yz;x-y", "x")]
    [InlineData("@w:*'hoe'", "shoe", "shoes")]
    public void BackslashesAndPatternsFollowRedis(string query, string found, string others) => Check(query, "DIALECT 2", found, others);

    [Theory]
    [InlineData("gpt-4", @"about gpt-4;gpt \-4", "about gpt-3;4")]
    [InlineData("gpt-4o", "gpt-4o", "gpt-3;gpt-4")]
    [InlineData("gpt-4*", "gpt-4;gpt-4o", "gpt-3")]
    [InlineData("@w:(gpt-3.5)", "gpt-3.5", "gpt-4.5;gpt-3")]
    [InlineData("2024-01-15", "2024-01-15", "2024-02-16")]
    [InlineData("3.5", @"3.5;3\.5", "3;5;35")]
    [InlineData("3.5*", @"3.55;3\.55", "33.5")]
    [InlineData("%3.5%", @"3\.6", @"4\.6")]
    [InlineData("1.2.3", "1.2.3", "1.2")]
    [InlineData("1e3", "1E3", "1000")]
    [InlineData("1e-3", @"1e-3;1e\-3", "1e-4")]
    [InlineData("x -4", @"x \-4", "x;x 4")]
    [InlineData("x +4", "x 4", "x")]
    [InlineData("-inf", @"\-inf", "x")]
    [InlineData("x -(4) - 5 -3d -info", "x", "x 4;x 5;x 3d;x info")]
    [InlineData("(gpt 3.5 turbo)=>{$slop: 0; $inorder: true}", "gpt-3.5-turbo", "gpt 5.3 turbo")]
    public void ANumberIsATermInBothDialects(string query, string found, string others)
    {
        Check(query, "DIALECT 1", found, others);
        Check(query, "DIALECT 2", found, others);
    }

    [Fact]
    public void OptionalStopWordsLeaveAllVectors() => Check("(~@w:(the))=>[KNN 9 @v $q]", "PARAMS 2 q a DIALECT 2", "x;y", "");

    [Fact]
    public void AFilterOfStopWordsLeavesNoVector() => Check("(@w:(it))=>[KNN 9 @v $q]", "PARAMS 2 q a DIALECT 2", "", "x;y");

    [Fact]
    public void AWildcardMatchesAsARegularExpression() => Seeds.Run(nameof(AWildcardMatchesAsARegularExpression), random =>
    {
        string[] tags = [.. Enumerable.Range(0, 60).Select(_ => random.GetString("xü北", random.Next(1, 6)))];
        Store(tags);
        for (var i = 0; i < 200; i++)
        {
            var pattern = random.GetString("xü北?**", random.Next(1, 7));
            var model = new Regex($"^{pattern.Replace('?', '.').Replace("*", ".*", StringComparison.Ordinal)}$");
            Assert.Equal(tags.Where(tag => model.IsMatch(tag)), Find($"@g:{{w'{pattern}'}}", "DIALECT 2").Select(at => tags[at]));
        }
    });

    [Theory]
    [InlineData(200, "DIALECT 1")]
    [InlineData(200, "DIALECT 2")]
    [InlineData(10_000, "DIALECT 2")]
    [InlineData(10_000, "DIALECT 1 SLOP 0")]
    public void EachIdMayHaveOneMoreBracket(int ids, string options)
    {
        Store(["first", "id-0", $"id-{ids - 1}", $"id-{ids}"]);
        var open = new string('(', ids);
        Assert.Equal([0, 1, 2], Find(open + "@g:{first}" + Many(ids, static i => $@" | @g:{{id\-{i}}})"), options));
        Assert.Equal([0, 1, 2], Find(Many(ids, static i => $@"(@g:{{id\-{i}}} |") + "first" + new string(')', ids), options));
        Assert.Equal([3], Find(open + "id" + Many(ids, static i => $@" (-@g:{{id\-{i}}}))"), options));
    }

    [Fact]
    public void ABracketKeepsItsAttributes()
    {
        Store(["x y q z", "x q y z"]);
        Assert.Equal([0], Find("((x y)=>{$slop: 0} z) q", "DIALECT 2"));
        Assert.Equal([1], Find("((x y) z)=>{$slop: 0}", "DIALECT 2"));
        const string Scores = "NOCONTENT WITHSCORES DIALECT 2";
        Assert.Equal(_node.Ask($"FT.SEARCH i x=>{{$weight:4}}|z {Scores}"), _node.Ask($"FT.SEARCH i (x|none)=>{{$weight:4}}|z {Scores}"));
    }

    /// <summary>The server's threads have 2 MiB.</summary>
    [Theory]
    [InlineData("(x|", "(x ")]
    [InlineData("(~", "(x ")]
    [InlineData("(-", "(-")]
    public void TheDeepestQueryFitsHalfOfAStack(string even, string odd)
    {
        Store(["x"]);
        var query = Many(SearchLimits.OperatorDepthMax, i => i % 2 == 0 ? even : odd) + "x" + new string(')', SearchLimits.OperatorDepthMax);
        var reply = "";
        var thread = new Thread(() => reply = _node.Ask($"FT.SEARCH i `{query}` HIGHLIGHT RETURN 1 n DIALECT 2"), maxStackSize: 1 << 20);
        thread.Start();
        thread.Join();
        Assert.Equal("[1 0 [n 0]]", reply);
    }

    private static string Utf8(string text) => Wire.Text(Encoding.UTF8.GetBytes(text));

    private void Store(string[] values) => _node.Run([.. values.Select(static (value, i) => Utf8($"HSET {i} g `{value}` w `{value}` n {i} v a"))]);

    private int[] Find(string query, string options)
    {
        var reply = _node.Ask(Utf8($"FT.SEARCH i `{query}` {options} NOCONTENT SORTBY n LIMIT 0 99"));
        Assert.StartsWith("[", reply, StringComparison.Ordinal);
        return [.. reply[1..^1].Split(' ').Skip(1).Select(int.Parse)];
    }

    private void Check(string query, string options, string found, string others)
    {
        var values = $"{found};{others}".Split(';', StringSplitOptions.RemoveEmptyEntries);
        Store(values);
        Assert.Equal(found, string.Join(';', Find(query, options).Select(at => values[at])));
    }
}
