using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>A step stands for 10 ns. These tests look for work that takes far more thread time than its steps.</summary>
public sealed class StepTimeTests
{
    private const int Steps = 400_000;

    // Work without a price takes a thousand times its steps. The rest is room for a slow machine and the first compilation.
    private static readonly TimeSpan TimeMax = TimeSpan.FromMicroseconds(Steps * 0.5);

    private static readonly ScriptSettings Settings = Budgets.Default with { StepsMax = Steps };

    /// <summary>Each kind of item of a pattern, thousands of times in a row, against texts in which it matches nothing or all.</summary>
    [Theory]
    [InlineData("a", "a?", "x?", "x*", "x-", "a+", ".", ".-", "%a", "%d*", "[ab]", "[^a]?")]
    [InlineData("%1", "%f[a]", "%f[^a]", "%baa", "$", "^", "()")]
    public void EachItemOfAPatternHasAPrice(params string[] items)
    {
        foreach (var item in items)
        {
            foreach (var text in (string[])["''", "('a '):rep(2e3)"])
            {
                AssertPaid($"local s, p = {text}, '(x*)' .. ('{item}'):rep(2e4) .. 'y'", "pcall(string.find, s, p)");
            }
        }
    }

    /// <summary>Each directive of the languages of gsub, format and struct, thousands of times in a row.</summary>
    [Theory]
    [InlineData("string.gsub, ('a'):rep(100), '(x*)', p", "%0", "%1", "%%", "%a")]
    [InlineData("string.format, p, unpack(l)", "%%", "%.0s", "%d", "%q", "%.99f", "%c")]
    [InlineData("struct.pack, p, unpack(l)", " ", "<", "!", "!4", "x", "b", "c0", "s", "i0")]
    [InlineData("struct.unpack, p, p", " ", ">", "x", "b", "bc0", "s")]
    [InlineData("cjson.decode, '[' .. p .. '1]'", " ", "[],", "{},", "\"\",", "1e-320,", "null,")]
    [InlineData("loadstring, p", ";", "--", " ", "do end ", "a=1 ", "(")]
    public void EachDirectiveHasAPrice(string call, params string[] directives)
    {
        foreach (var directive in directives)
        {
            AssertPaid($"local p, l = ('{directive}'):rep(1e4), {{}} for i = 1, 5000 do l[i] = 1 end", $"pcall({call})");
        }
    }

    /// <summary>The prices are a part of the log's meaning.</summary>
    [Theory]
    [InlineData("return (''):gsub('', ('%0'):rep(100))", 100)]
    [InlineData("return (''):find('(x*)' .. ('%1'):rep(100))", 100)]
    [InlineData("return ('a'):find(('%f[a]'):rep(100))", 100)]
    [InlineData("return pcall(cjson.decode, ('['):rep(100))", 10_000)]
    [InlineData("return pcall(cmsgpack.unpack, ('\\145'):rep(100))", 10_000)]
    [InlineData("local t = pcall for i = 1, 100 do t = {t} end return pcall(cjson.encode, t)", 10_000)]
    [InlineData("cjson.encode(cjson.decode('[{\"a\":[]},{}]')) cmsgpack.unpack('\\145\\128') return pcall(error)", 0)]
    [InlineData("return loadstring('(')", 1000)]
    [InlineData("cjson.new()", 100)]
    public void OnlyFullPricesCountThisWork(string source, int steps)
    {
        var (full, earlier) = (Run(source, Settings), Run(source, Settings with { HasFullPrices = false }));
        Assert.Equal(earlier.Reply, full.Reply);
        Assert.Equal(steps, full.Steps - earlier.Steps);
    }

    private static void AssertPaid(string values, string work, [CallerMemberName] string test = "") => BusyMachine.RequireInTime(() =>
    {
        var began = Posix.ThreadTime();
        var outcome = Run($"{values} while true do {work} end", Settings);
        var time = Posix.ThreadTime() - began;
        Assert.Equal(ScriptEnd.OutOfBudget, outcome.End);
        return [new($"{outcome.Steps} steps of {values} {work}", time, TimeMax)];
    }, test);

    private static ScriptOutcome Run(string source, ScriptSettings settings)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out _), source);
        return script.Run(new SilentHost(), [], [], settings);
    }
}
