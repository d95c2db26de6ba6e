using System.Diagnostics;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>Every function and every operation pays for its work and its memory, so that each script ends soon.</summary>
/// <remarks>A price that is missing lets a script run for hours, so the generous limit of time says nothing about the machine.</remarks>
public sealed class PriceTests
{
    private const string Values =
        "local s, z, d = ('a'):rep(2e6), ('a'):rep(2e6 - 1) .. 'b', ('0'):rep(2e6) " +
        "local p, l, f = '[' .. s .. ']', {}, function() return s end for i = 1, 2e4 do l[i] = i end " +
        "local m = setmetatable({}, {__call = f, __index = f}) ";

    private static readonly TimeSpan TimeMax = TimeSpan.FromMinutes(1);

    private static readonly string[] Arguments =
    [
        "s", "s, s", "s, z, 1, true", "s, p", "z, s, f", "d, 16", "d, d", "'%.5s%s', s, s", "'%' .. d, 1", "'s', s", "'i' .. d, 1", "false, s", "s, 1e5",
        "l", "l, s", "l, f", "l, 1, 1", "f, s", "m, m", "3, s, s", "'set', s, l", "1, 2, 3", "1e300, 2", "{{{l}}}", "' ' .. s", "'\"' .. s", "'a ' .. ('\\r'):rep(2e6)",
    ];

    private static readonly string[] Operations =
    [
        "s == z", "s < z", "s <= s .. ''", "s .. z", "#l", "d + 1", "-d", "s + 1", "l[s]", "m[s]", "_G[s]", "s()", "m()", "m.x", "l.x.y", "s.x", "l < l", "{l, s, f}", "{[s] = 1}",
        "function() return s end", "nil .. s", "l[nil]", "2 ^ 0.5", "1 % 0.3",
    ];

    /// <summary>Scripts that once ran for ever, or took all memory of the process.</summary>
    public static TheoryData<string> Scripts { get; } =
    [
        "local a = ('1'):rep(5e6) for i = 1, 1e9 do tonumber(a, 16) end",
        "local s = ('x'):rep(5e7) for i = 1, 1e9 do string.format('%.5s', s) end",
        "local L = 5e6 local t = ('a'):rep(L) .. ('b'):rep(L) return t:find(('a'):rep(L / 2) .. 'c' .. ('a'):rep(L / 2 - 1) .. 'b', 1, true)",
        "local s = ('a'):rep(1e6) return s:find('[' .. ('b'):rep(1e7) .. ']')",
        "local function f(n) if n == 0 then for i = 1, 1e9 do pcall(error, 'x', 1e5) end end return f(n - 1) + 1 end f(15000)",
        "local s = 'i' .. ('0'):rep(3e7) for i = 1, 1e9 do struct.size(s) end",
        "local s = ('0'):rep(5e7) for i = 1, 1e9 do pcall(struct.unpack, 's', s) end",
        "local s = ('0'):rep(5e7) for i = 1, 1e9 do (''):find(s) end",
        "local s = ('a'):rep(2e7) for i = 1, 1e9 do pcall(function() return _G[s] end) end",
        "local s = ('a'):rep(2e7) for i = 1, 1e9 do pcall(collectgarbage, s) end",
        "local s, t = ('x'):rep(2e7), {} for i = 1, 1e9 do t[i] = loadstring('', s) end",
        "local s, t = ('x'):rep(2e7), {} for i = 1, 1e9 do t[i] = select(2, pcall(error, s)) end",
        "local s, t = ('x'):rep(2e7), {} for i = 1, 1e9 do t[i] = select(2, pcall(assert, false, s)) end",
        "local f = loadstring('error()', ('a'):rep(1e7)) while true do pcall(f) end",
        "local t = {} for i = 1, 1e6 do t[i] = i end for i = 1, 1e6 do t[i] = nil end while true do local n = #t end",
        "local s = ('1'):rep(5e6) while true do tonumber(s) end",
        "local t = {} for i = 1, 1e5 do t[i] = -i end while true do table.sort(t, function(a, b) return a < b end) end",
        "cjson.decode_max_depth(1e9) while true do pcall(cjson.decode, ('['):rep(1e6)) end",
        "cjson.encode_max_depth(1e9) local t = {} for i = 1, 1e5 do t = {t} end while true do pcall(cjson.encode, t) end",
        "local function f(n) if n == 0 then coroutine.yield() end return 1 + f(n - 1) end " +
            "local t = {} for i = 1, 1e9 do t[i] = coroutine.create(f) coroutine.resume(t[i], 900) end",
        "local function f(n) if n == 0 then while true do redis.call('EXISTS', 'k') end end return coroutine.wrap(f)(n - 1) end f(60)",
        $"local t = setmetatable({{}}, {{__call = function() end}}) local u = {{{new string('a', 500_000)} = t}} while true do u.{new string('a', 500_000)}() end",
    ];

    [Theory]
    [MemberData(nameof(Scripts))]
    public void ScriptEndsWithinItsBudget(string source) => _ = Run(source, Budgets.Default with { FindsGarbage = false });

    /// <summary>The script asks for the libraries' functions itself, so none is forgotten.</summary>
    [Fact]
    public void EveryFunctionPaysForItsWork()
    {
        var names = Encoding.Latin1.GetString(Run(
            "local n = {} local function add(prefix, t) for k, v in pairs(t) do if type(v) == 'function' then n[#n + 1] = prefix .. k end end end " +
            "add('', _G) for k, v in pairs(_G) do if type(v) == 'table' and v ~= _G then add(k .. '.', v) end end return table.concat(n, ' ')",
            Budgets.Default).Reply).Split("\r\n")[1].Split(' ');
        Assert.True(names.Length > 100);
        Assert.Contains("string.find", names);
        Seeds.Run(nameof(EveryFunctionPaysForItsWork), random =>
        {
            var clock = Stopwatch.StartNew();
            var time = Soak.Time(TimeSpan.Zero);
            for (var count = 0; count < 2 * names.Length || clock.Elapsed < time; count++)
            {
                RunAgainAndAgain($"pcall({names[count % names.Length]}, {Arguments[random.Next(Arguments.Length)]})");
            }
        });
    }

    [Fact]
    public void EveryOperationPaysForItsWork()
    {
        foreach (var operation in Operations)
        {
            RunAgainAndAgain($"pcall(function() return {operation} end)");
        }
    }

    private static void RunAgainAndAgain(string expression) =>
        _ = Run($"{Values} while true do local x = {expression} end", Budgets.Default with { FindsGarbage = false, StepsMax = 2_000_000, BytesMax = 32 << 20 });

    private static ScriptOutcome Run(string source, ScriptSettings settings)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out var error), source);
        Assert.Null(error);
        ScriptOutcome outcome = default;
        var allocated = 0L;
        var thread = new Thread(() =>
        {
            var before = Allocations.OfThread;
            outcome = script.Run(new SilentHost(), [], [], settings);
            allocated = Allocations.OfThread - before;
        })
        { IsBackground = true };
        thread.Start();
        var shown = source[^Math.Min(source.Length, 200)..];
        Assert.True(thread.Join(TimeMax), $"the script does not end: {shown}");
        Assert.True(outcome.Defect is null, $"{shown}: {outcome.Defect}");

        // Short-lived objects of the interpreter are not counted, but take steps.
        var most = (2 * outcome.Bytes) + (20 * outcome.Steps) + (64 << 20);
        Assert.True(allocated <= most, $"{allocated} bytes for {outcome.Bytes} bytes and {outcome.Steps} steps: {shown}");
        return outcome;
    }
}
