using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>The runs of one thread share a machine. Nodes have run different scripts before, so no result, step or byte may depend on that.</summary>
public sealed class ReuseTests
{
    // It makes enough garbage for counts of the memory, which see KEYS, ARGV and all that the machine holds.
    private const string Probe = """
        local seen = {}
        for _, list in ipairs({KEYS, ARGV}) do
            seen[#seen + 1] = tostring(getmetatable(list)) .. tostring(list) .. #list
            for key, value in pairs(list) do seen[#seen + 1] = tostring(key) .. '=' .. tostring(value) .. tostring(({k1 = 1, a1 = 2})[value]) end
            for i = 1, 5 do list['x' .. i] = i list[#list + 1] = i end
        end
        for i = 1, 300 do local garbage = {string.rep('g', 100)} end
        local function tail(...) return select('#', ...) end
        return {seen, math.random(1000000), cjson.encode({1 / 3}), (function() return tail(unpack(seen, 1, 30)) end)(), false}
        """;

    private static readonly ScriptSettings Small = Budgets.Default with { StepsMax = 200_000, BytesMax = 100_000, Protocol = 3, RandomSeed = 5 };

    [Theory]
    [InlineData("KEYS[1], ARGV[2] = {}, nil")]
    [InlineData("KEYS.name, ARGV[100], ARGV[KEYS] = 1, 2, 3")]
    [InlineData("for i = 1, 40 do table.insert(KEYS, i) end table.insert(ARGV, 1) table.remove(ARGV, 1)")]
    [InlineData("setmetatable(KEYS, {__index = function() return 1 end}) setmetatable(ARGV, {__metatable = 'mine', __newindex = error})")]
    [InlineData("return ({[KEYS[1]] = 1, [ARGV[1]] = 2})[ARGV[2]]")]
    [InlineData("math.randomseed(9) math.random() cjson.encode_number_precision(3) redis.setresp(3) return tostring({}) .. tostring(_G.KEYS)")]
    [InlineData("local function f(...) return ... end return f(string.rep('t', 999), {}, unpack(ARGV))")]
    [InlineData("local function f(...) return 1 end return f(string.byte(string.rep('t', 99), 1, 99))")]
    [InlineData("KEYS.name = 1 setmetatable(ARGV, {}) error('half way')")]
    [InlineData("KEYS.name = 1 while true do end")]
    [InlineData("for i = 1, 1e9 do ARGV[i] = {} end")]
    [InlineData("coroutine.wrap(function() KEYS.name = 1 coroutine.yield() end)()")]
    public void NothingOfARunReachesTheNext(string earlier)
    {
        var (probe, before) = (Compile(Probe), Compile(earlier));
        var expected = OnNewThread(() => Describe(probe.Run(new SilentHost(), Words("k1"), Words("a1", "a2"), Small)));
        Assert.StartsWith("Returned", expected, StringComparison.Ordinal);
        foreach (var keys in (byte[][][])[Words("k9"), Words(), Words("k", "other", new string('l', 99))])
        {
            _ = before.Run(new SilentHost(), keys, Words("a8", "a9"), Small);
            Assert.Equal(expected, Describe(probe.Run(new SilentHost(), Words("k1"), Words("a1", "a2"), Small)));
        }
    }

    [Theory]
    [InlineData(0, 0, 11, 208)]
    [InlineData(1, 2, 14, 567)]
    [InlineData(40, 40, 4825, 8888)]
    public void KeysAndArgumentsHaveTheirPriceInEachRun(int keys, int arguments, long steps, long bytes)
    {
        var script = Compile("return 1");
        for (var run = 0; run < 2; run++)
        {
            var outcome = script.Run(new SilentHost(), Words([.. Enumerable.Repeat("key", keys)]), Words([.. Enumerable.Repeat(new string('a', 70), arguments)]), Small);
            Assert.Equal((steps, bytes), (outcome.Steps, outcome.Bytes));
        }
    }

    [Fact]
    public void ALibraryCostsTheSameInTheFirstRunOfAThread()
    {
        var source = "#!lua name=l\nfor i = 1, 300 do local garbage = {1, 2, 3, 4} end redis.register_function('f', function() end)"u8.ToArray();
        var costs = OnNewThread(() => Enumerable.Range(0, 2).Select(_ => FunctionLibrary.Load(source, new SilentHost(), Small)).ToArray());
        Assert.NotNull(costs[0].Library);
        Assert.Equal((costs[1].Steps, costs[1].Bytes), (costs[0].Steps, costs[0].Bytes));
    }

    /// <summary>Of two equal long strings, chance decides which one takes the other's array.</summary>
    [Fact]
    public void NoConstantKeepsABorrowedArray()
    {
        var text = new string('c', Script.BorrowedBytesMax);
        var script = Compile($"local constant = '{text}' return ARGV[1] == constant and constant");
        for (var run = 0; run < 5000; run++)
        {
            var arguments = Words(text);
            Assert.Equal($"${text.Length}\r\n{text}\r\n", Encoding.Latin1.GetString(script.Run(new SilentHost(), [], arguments, Small).Reply));
            arguments[0][0]++;
        }
    }

    [Fact]
    public void AReplyOutlivesTheNextRun()
    {
        var first = Compile("return 1").Run(new SilentHost(), [], [], Small);
        _ = Compile("return 2").Run(new SilentHost(), [], [], Small);
        Assert.Equal(":1\r\n"u8.ToArray(), first.Reply);
    }

    [Fact]
    public void AShortRunAllocatesOnlyItsReply()
    {
        var (script, host, keys, arguments) = (Compile("return #KEYS[1] + #ARGV[2]"), new SilentHost(), Words("key"), Words("1", "22"));
        Assert.InRange(Allocations.WhenWarm(() => script.Run(host, keys, arguments, Small)), 0, 32);
    }

    private static Script Compile(string source)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out _));
        return script;
    }

    private static byte[][] Words(params string[] words) => [.. words.Select(Encoding.Latin1.GetBytes)];

    private static string Describe(ScriptOutcome outcome) => $"{outcome.End} {outcome.Steps} {outcome.Bytes} {Encoding.Latin1.GetString(outcome.Reply)}";

    private static T OnNewThread<T>(Func<T> run) =>
        Task.Factory.StartNew(run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).GetAwaiter().GetResult();
}
