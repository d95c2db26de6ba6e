using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Search;
using KvNode.Search.Expressions;
using KvNode.Search.Records;
using KvNode.Search.Schemas;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

public sealed class IndexFilterTests : IDisposable
{
    private readonly SearchNode _node = new();

    public IndexFilterTests() => _node.Log.Level = ClusterLevel.Fourth;

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("@age > 16", "a")]
    [InlineData("@n > 16", "a")]
    [InlineData("@age != 17", "b")]
    [InlineData("!(@age == 17)", "b c")]
    [InlineData("@none == @other", "")]
    [InlineData("@age == NULL", "c")]
    [InlineData("NULL != @age", "a b")]
    [InlineData("lower(@land) != 'de'", "c")]
    [InlineData("!exists(@land)", "b")]
    [InlineData("@age < 10 || upper(@land) == 'FR'", "b c")]
    [InlineData("startswith(@__key, 'b') && log2(@age) == 3 && 2^@age == 256", "b")]
    public void ItChoosesHashesAndJsonAlike(string filter, string keys)
    {
        _node.Run("HSET a n 17 land DE", $"FT.CREATE i FILTER `{filter}` SCHEMA n AS age NUMERIC", "HSET b n 8", "HSET c land fr");
        Assert.Equal(keys, Find("*"));
        Assert.Equal($"[key_type HASH prefixes [] filter {filter} default_score 1]", _node.Info("index_definition"));
        _node.Run("FLUSHALL", """JSON.SET a $ {"n":17,"land":"DE"}""", $"FT.CREATE i FILTER `{filter}` ON JSON SCHEMA $.n AS age NUMERIC");
        _node.Run("""JSON.SET b $ {"n":8,"land":null}""", """JSON.SET c $ {"land":"fr"}""");
        Assert.Equal(keys, Find("*"));
        Assert.Equal("0", _node.Info("hash_indexing_failures"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DocumentsEnterAndLeaveAsTheyChange(bool isJson) => Seeds.Run(nameof(DocumentsEnterAndLeaveAsTheyChange), random =>
    {
        string[] keys = ["a", "b", "c", "d", "x"];
        _node.Run($"FT.CREATE i ON {(isJson ? "JSON" : "HASH")} FILTER `@__key != 'x' && (@n > 1 || !exists(@off))` SCHEMA n NUMERIC t TEXT");
        for (var round = 1; round <= 800; round++)
        {
            _ = _node.Ask(NextWrite(random, keys, isJson));
            _node.Wait(random.Next(5));
            var chosen = Array.FindAll(keys, key => key != "x" && _node.Ask($"EXISTS {key}") == "1" && (Read(key, "n") == "2" || Read(key, "off") == "nil"));
            Assert.Equal(string.Join(' ', chosen), Find("*"));
            Assert.Equal(string.Join(' ', chosen.Where(key => Read(key, "t") == "1")), Find("1"));
            if (round % 300 == 0)
            {
                _node.Log.Restart();
            }
        }

        _node.Run("PDEL ?");
        _node.RequireNoRecords();

        string Read(string key, string field) => isJson ? Show(JsonNode.Parse(_node.Ask($"JSON.GET {key}"))![field]) : _node.Ask($"HGET {key} {field}");
    });

    [Fact]
    public void ManyDocumentsLeaveAtOnceAndADropSparesThem()
    {
        _node.Run("FT.CREATE i FILTER !exists(@off) SCHEMA t TEXT", "HSET in t w1");
        _node.Repeat(2000, $"'HSET', i, 't', '{Many(20, static i => $"w{i}")}'");
        _node.Repeat(2000, "'HSET', i, 'off', 1");
        Assert.Equal(1, _node.Count("w1"));
        _node.Run("FT.DROPINDEX i DD");
        _ = _node.Settle();
        Assert.Equal("2000", _node.Ask("DBSIZE"));
    }

    [Fact]
    public void ADocumentForWhichItFailsIsReported()
    {
        _node.Run("FT.CREATE i FILTER `@n + 1 > 0 && !contains(@t, @t)` SCHEMA g TAG", "HSET a n x");
        Assert.Contains("the filter fails: Could not convert `x` to a number", _node.Info("Index Errors"), StringComparison.Ordinal);
        _node.Run($"HSET a n 1 t {new string('a', 100_000)}");
        Assert.Contains("the filter fails: it takes too long", _node.Info("Index Errors"), StringComparison.Ordinal);
        Assert.Equal("1", _node.Info("hash_indexing_failures"));
        _node.Run("HSET a n -5");
        Assert.Equal("0", _node.Info("hash_indexing_failures"));
        _node.Run("HDEL a t", "HSET a n 1");
        Assert.Equal("a", Find("*"));
    }

    [Fact]
    public void AScriptPaysForTheKeysThatItRejects()
    {
        const string Script = "EVAL `for i = 1, 20 do redis.call('HSET', 'a', 'n', i) end` 0";
        _node.Run("CONFIG SET work-budget 2", Script, $"FT.CREATE i FILTER `{Many(500, static i => $"@n == -{i}", "||")}` SCHEMA t TAG");
        Assert.Contains("work-budget", _node.Ask(Script), StringComparison.Ordinal);
    }

    [Fact]
    public void AWrongFilterAndAnOldLevelAreRefused()
    {
        Assert.All(["", "@a ==", "$p", "nothing(1)", Many(20_000, static _ => "1", "+")],
            filter => Assert.StartsWith("-Invalid expression of FILTER: ", _node.Ask($"FT.CREATE i FILTER `{filter}` SCHEMA t TAG"), StringComparison.Ordinal));
        _node.Log.Level = ClusterLevel.Third;
        Assert.Equal("-ERR KvNode's search lacks FILTER below cluster level 4", _node.Ask("FT.CREATE i FILTER 1 SCHEMA t TAG"));
        Assert.Equal("[]", _node.Ask("FT._LIST"));
    }

    /// <summary>Stored state depends on each bit, error and step. A change of expressions needs a new cluster level for an index's FILTER.</summary>
    [Fact]
    public void TheResultsAndTheWorkOfExpressionsAreFrozen()
    {
        const string Unary = "exists abs ceil floor sqrt exp log log2 to_number to_str lower upper strlen split minute hour day month year monthofyear dayofyear dayofmonth dayofweek timefmt ! -";
        var values = @"NULL @missing 0 3 0.1 -2.5 709.3 1700000000 1e300 inf '' '7' 'aÄßςⒶⓑ\,x' '13.4,52.5' '2.3,48.8' '%s|' '%F%a'".Split(' ');
        string[] forms =
        [
            .. Unary.Split(' ').Select(static name => $"{name}({{0}})"),
            .. "|| && == != <= >= < > + - * / % ^".Split(' ').Select(static sign => $"{{0}}{sign}{{1}}"),
            .. "startswith contains split format geodistance timefmt".Split(' ').Select(static name => $"{name}({{0}},{{1}})"),
            "substr('hello',{0},{1})", "case({0},{1},2)", "!{0}=={1}||1+2*-3^2^2<4&&0",
        ];
        var expressions = forms.SelectMany(form => values.SelectMany(left => values.Select(right => string.Format(CultureInfo.InvariantCulture, form, left, right))));
        var schema = new Schema([.. Words("FT.CREATE i FILTER 1 SCHEMA t TAG").Select(Wire.Bytes)]);
        var results = expressions.Distinct(StringComparer.Ordinal).Select(expression => Evaluate(expression, new DocumentFilter(schema)));
        Assert.Equal("0B4BDF18E8BD9DDD", Convert.ToHexString(SHA256.HashData(Wire.Bytes(string.Join('\n', results))), 0, 8));
    }

    private static string Evaluate(string expression, DocumentFilter budget)
    {
        var text = new Scanner(Encoding.UTF8.GetBytes(expression), budget);
        try
        {
            var value = new ExpressionParser<Value>(text, budget, static _ => static row => row, static _ => []) { IsOfIndex = true }.Read()(default);
            return $"{value.IsNull} {string.Concat((value.List ?? [value]).Select(static part => Wire.Text(part.AsSortKey)))} {budget.Work}";
        }
        catch (SearchException e)
        {
            return e.Message;
        }
    }

    private static string NextWrite(Random random, string[] keys, bool isJson)
    {
        var key = keys[random.Next(keys.Length)];
        var field = random.GetItems(["n", "t", "off", "other"], 1)[0];
        var value = random.Next(1, 3);
        return random.Next(14) switch
        {
            0 => $"RENAME {key} {keys[random.Next(keys.Length)]}",
            1 => $"PEXPIRE {key} {random.Next(100)}",
            2 => "FOLLOW.STEP di",
            3 or 4 => isJson ? $"JSON.DEL {key} $.{field}" : $"HDEL {key} {field}",
            < 8 when isJson => $"JSON.SET {key} $ {{}} NX",
            5 => $"FIELDS.EXPIRE 0 {key}",
            6 or 7 => $"HPEXPIRE {key} {random.Next(1, 10)} FIELDS 2 off {field}",
            _ when isJson => field == "t" ? $"JSON.SET {key} $.t \"{value}\"" : $"JSON.SET {key} $.{field} {value}",
            _ => $"HSET {key} {field} {value}",
        };
    }

    private string Find(string query) => string.Join(' ', _node.Call("FT.SEARCH", "i", query, "NOCONTENT").AsArray().Skip(1).Select(Show).Order(StringComparer.Ordinal));
}
