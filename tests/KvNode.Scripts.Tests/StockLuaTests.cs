using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>Random scripts give the same text here and in the original Lua. tests/soak.sh runs millions of them.</summary>
public sealed partial class StockLuaTests
{
    [Fact]
    public void RandomScriptsAnswerAsInStockLua()
    {
        using var stock = StockLua.TryOpen();
        if (stock is null)
        {
            TestSkip.Because("liblua5.1.so.0 is missing");
        }

        Seeds.Run(nameof(RandomScriptsAnswerAsInStockLua), random =>
        {
            var seed = (ulong)random.NextInt64();
            var (scripts, watchedScripts) = (new ScriptGenerator(seed), new ScriptGenerator(seed, isWatched: true));
            var clock = Stopwatch.StartNew();
            var time = Soak.Time(TimeSpan.Zero);
            for (var count = 0; count < 2000 || clock.Elapsed < time; count++)
            {
                var (script, watched) = (scripts.Next(), watchedScripts.Next());
                var expected = WithoutSigns(stock.Run(script));
                var actual = RunHere(script);
                Assert.True(expected == WithoutSigns(actual) || IsResultOpen(stock, watched), $"{script}\n  stock {expected}\n  here  {actual}");
            }
        });
    }

    /// <summary>An order that is not strict, or contradicts itself, shows each comparison that the sort makes.</summary>
    [Theory]
    [InlineData("a < b")]
    [InlineData("a <= b")]
    [InlineData("a > b")]
    [InlineData("true")]
    [InlineData("false")]
    [InlineData("(a + b) % 3 == 0")]
    [InlineData("a % 4 <= b % 4")]
    public void SortComparesAsStockLua(string order)
    {
        using var stock = StockLua.TryOpen();
        if (stock is null)
        {
            TestSkip.Because("liblua5.1.so.0 is missing");
        }

        Seeds.Run(nameof(SortComparesAsStockLua), random =>
        {
            for (var count = 0; count < 300; count++)
            {
                var numbers = string.Join(',', Enumerable.Range(0, random.Next(40)).Select(_ => random.Next(12)));

                // The sort of such an order can leave the table's bounds.
                var script = $"local t, c = {{{numbers}}}, 0 " +
                    $"local ok, e = pcall(table.sort, t, function(a, b) c = c + 1 if not a or not b then return false end return {order} end) " +
                    "local s = '' for i = -1, 42 do s = s .. tostring(t[i]) .. ' ' end return s .. c .. tostring(ok) .. tostring(e)";
                var expected = stock.Run(script);
                Assert.True(expected == RunHere(script), $"{script}\n  stock {expected}\n  here  {RunHere(script)}");
            }
        });
    }

    /// <summary>
    /// Lua leaves two things open that a script can show. The sign of "not a number" is the processor's. <c>#</c> may name any border of a
    /// table with holes, and after a change of the table the original's choice depends on the collisions in its hash table.
    /// </summary>
    /// <param name="watched">The script, with calls of <c>watch</c>.</param>
    private static bool IsResultOpen(StockLua stock, string watched)
    {
        const string Watch = """
            met = {}
            function watch(...)
                local v = ...
                met.nan = met.nan or v ~= v
                for k in pairs(type(v) == 'table' and v or {}) do
                    met.hole = met.hole or (type(k) == 'number' and k > 1 and v[k - 1] == nil)
                end
                return ...
            end
            """;
        _ = stock.Run(Watch);
        _ = stock.Run(watched);
        return stock.Run("return tostring(met.nan)") == "true"
            || (stock.Run("return tostring(met.hole)") == "true" && watched.Contains("(function(t)", StringComparison.Ordinal));
    }

    private static string RunHere(string source)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out var error), source);
        Assert.Null(error);
        var outcome = script.Run(new SilentHost(), [], [], Budgets.Default);
        Assert.Null(outcome.Defect);
        var reply = Encoding.Latin1.GetString(outcome.Reply);
        return reply[0] == '$' ? reply[(reply.IndexOf('\n', StringComparison.Ordinal) + 1)..^2] : reply;
    }

    /// <summary>The original keeps 0 and -0 as one constant, and the sign of "not a number" is the processor's. Addresses differ
    /// too.</summary>
    private static string WithoutSigns(string text)
    {
        text = Address().Replace(SignOfSpecialNumber().Replace(text, ""), "0x");

        // A script may have reversed the text, or filled it up with blanks.
        return text.Contains("nan", StringComparison.OrdinalIgnoreCase)
            ? text.Replace("-", "", StringComparison.Ordinal).Replace(" ", "", StringComparison.Ordinal)
            : text;
    }

    [GeneratedRegex(@"-(?=(0(?![\d.x])|nan|inf))", RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase)]
    private static partial Regex SignOfSpecialNumber();

    [GeneratedRegex("0x[0-9a-f]{10,}", RegexOptions.IgnoreCase)]
    private static partial Regex Address();
}
