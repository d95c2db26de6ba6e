using System.Security.Cryptography;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>Garbage does not count as a script's memory, and all else does.</summary>
public sealed class GarbageTests
{
    private const string Join = "local function join() local s = '' for i = 1, 1000 do s = s .. 'abcdefghij,' end return #s end ";
    private const string Big = "local function big() return ('x'):rep(100000) end ";

    private static readonly ScriptSettings Small = Budgets.Default with { BytesMax = 1 << 20 };

    [Fact]
    public void AScriptJoinsManyPieces()
    {
        const string Source = "local s = '' for i = 1, 4000 do s = s .. 'abcdefghij,' end return #s";
        Assert.Equal(":44000\r\n", Reply(Run(Source, Budgets.Default)));
        Assert.Contains("script-memory", Reply(Run(Source, Budgets.Default with { FindsGarbage = false })), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("return 0 + join()")]
    [InlineData("local t = {} t[#t + 1] = join() return t[1]")]
    [InlineData("return ({n = join()}).n")]
    [InlineData("return select(2, pcall(join))")]
    [InlineData("pcall(string.gsub, 'a', 'a', error) return join()")]
    [InlineData("for k in pairs({1}) do for w in ('a'):gmatch('a') do return join() end end")]
    [InlineData("local function f(s, n) if n == 0 then return #s end return f(s .. 'abcdefghij,', n - 1) end return f('', 1000)")]
    [InlineData("local t = {} for i = 1, 11000 do t[i] = -i end table.sort(t, function(a, b) return #{a} * a < b end) return #t")]
    public void GarbageIsFoundAtAnyPlace(string source) => Assert.Equal(":11000\r\n", Reply(Run(Join + source, Small)));

    /// <summary>Each call keeps 100 KB that no variable has.</summary>
    [Theory]
    [InlineData("return {big(), f(n - 1) and 1}")]
    [InlineData("return {1, a = big(), b = f(n - 1)}")]
    [InlineData("return {[big()] = f(n - 1)}")]
    [InlineData("return big() ~= f(n - 1)")]
    [InlineData("return ({big()})[f(n - 1)] or 1")]
    [InlineData("({big()}).a = f(n - 1) return 1")]
    [InlineData("({})[big()] = f(n - 1) return 1")]
    [InlineData("return (function(s) return function() return s and 1 end end)(big())(f(n - 1))")]
    [InlineData("return (function(...) return 1 + f(n - 1) end)(unpack({1, big()}))")]
    [InlineData("for k in next, {1, big()} do f(n - 1) break end return 1")]
    [InlineData("for w in big():gmatch('x') do f(n - 1) break end return 1")]
    [InlineData("local t = {big()} for k, v in pairs(t) do t[k], v = nil, nil f(n - 1) end return 1")]
    [InlineData("big():gsub('^x', function() f(n - 1) end) return 1")]
    [InlineData("return setmetatable({big()}, {__index = setmetatable({}, {__index = function() return 1 + f(n - 1) end})}).a")]
    [InlineData("tostring({big()}) return f(n - 1)")]
    [InlineData("kept[n] = loadstring('return [[' .. ('x'):rep(2000) .. ']]') return f(n - 1)")]
    [InlineData("kept[n] = coroutine.wrap(function() local s = big() coroutine.yield() end) kept[n]() return f(n - 1)")]
    public void ValuesOutsideOfVariablesCount(string body)
    {
        var source = $"{Big} local kept = {{}} local function f(n) if n == 0 then return 1 end {body} end return f(%) and 1";
        Assert.Equal(":1\r\n", Reply(Run(source.Replace("%", "2", StringComparison.Ordinal), Small)));
        Assert.Contains("script-memory", Reply(Run(source.Replace("%", "20", StringComparison.Ordinal), Small)), StringComparison.Ordinal);
    }

    /// <summary>Shapes of real scripts, at ten times their usual size.</summary>
    [Theory]
    [InlineData("local n = 0 for i = 1, 1e6 do n = n + #{redis.call('SET', 'user:' .. i .. ':name', 'v')} end return n", 1_000_000)]
    [InlineData("local t = {} for i = 1, 7000 do t[i] = 'member:' .. i end for i = 1, 300 do redis.call('SADD', 's', unpack(t)) end return #t", 7000)]
    [InlineData("local t = {} for i = 1, 4e5 do t[#t + 1] = string.format('%09d', i) end return #table.concat(t, ',')", 3_999_999)]
    [InlineData(
        "local t = {} for i = 1, 5e4 do t[i] = {id = i, name = 'user ' .. i, mail = i .. '@example.com', tags = {'a', 'b'}, on = true} end "
        + "local s = cjson.encode(t) for i = 1, 2 do t = nil t = cjson.decode(s) s = cjson.encode(t) end return #t",
        50_000)]
    public void LargeScriptsRunWithinTheDefaults(string source, int result) => Assert.Equal($":{result}\r\n", Reply(Run(source, Budgets.Default)));

    [Fact]
    public void AReplyHasManyElements()
    {
        var outcome = Run("local t = {} for i = 1, 1e5 do t[i] = {'key:' .. i, ('v'):rep(100)} end return t", Budgets.Default);
        Assert.StartsWith("*100000\r\n", Reply(outcome), StringComparison.Ordinal);
    }

    /// <summary>As <see cref="DigestTests"/>. The budget is so small that most runs count their memory.</summary>
    [Fact]
    public void CountsHaveOneResultEverywhere()
    {
        using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var scripts = new ScriptGenerator(seed: 2);
        for (var i = 0; i < 1000; i++)
        {
            var outcome = Run($"for i = 1, 20 do pcall(function(...) {scripts.Next()}\nend) end", Small with { StepsMax = 200_000, BytesMax = 20_000, HasFullPrices = false });
            digest.AppendData(Encoding.ASCII.GetBytes($"{outcome.End} {outcome.Steps} {outcome.Bytes}\n"));
        }

        var actual = Convert.ToHexStringLower(digest.GetHashAndReset());
        Assert.True(actual == "da93fbc52e1b8b1af73466168e477b55866bc1f8b3c0355513ffadbf26e906ce", $"the digest is {actual}");
    }

    private static string Reply(ScriptOutcome outcome) => Encoding.Latin1.GetString(outcome.Reply);

    private static ScriptOutcome Run(string source, ScriptSettings settings)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out _), source);
        var outcome = script.Run(new SilentHost(), [], [], settings);
        Assert.Null(outcome.Defect);
        return outcome;
    }
}
