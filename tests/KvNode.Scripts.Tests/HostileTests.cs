using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>No script ends, hangs or overflows the process, and the next one runs as if nothing had been.</summary>
public sealed class HostileTests
{
    private static readonly ScriptSettings Small = new() { StepsMax = 1_000_000, BytesMax = 16 << 20, Protocol = 2, FindsGarbage = true };

    /// <summary>Each line of the file has a name, a tab and a script.</summary>
    public static TheoryData<string, string> Scripts()
    {
        var data = new TheoryData<string, string>();
        var file = Path.Combine(Repository.Root, "tests", "KvNode.Scripts.Tests", "testdata", "hostile.txt");
        foreach (var line in File.ReadLines(file))
        {
            var parts = line.Split('\t');
            data.Add(parts[0], parts[1]);
        }

        return data;
    }

    [Theory]
    [MemberData(nameof(Scripts))]
    public void ScriptEndsAndLeavesNothingBehind(string name, string source)
    {
        var (first, second) = (Run(source), Run(source));
        Assert.True(first.Defect is null, $"{name}: {first.Defect}");
        Assert.Equal(first.Reply, second.Reply);
        Assert.Equal((first.End, first.Steps, first.Bytes), (second.End, second.Steps, second.Bytes));
        Assert.Equal(":3\r\n", Encoding.Latin1.GetString(Run("return 1 + 2").Reply));
    }

    [Theory]
    [InlineData("while true do end", ScriptEnd.OutOfBudget)]
    [InlineData("while true do pcall(function() while true do end end) end", ScriptEnd.OutOfBudget)]
    [InlineData("local t = {} while true do t[#t + 1] = {} end", ScriptEnd.OutOfBudget)]
    [InlineData("local function f() return 1 + f() end f()", ScriptEnd.Failed)]
    [InlineData("return 1", ScriptEnd.Returned)]
    public void OutcomeSaysHowTheRunEnded(string source, ScriptEnd end) =>
        Assert.Equal(end, Run(source, Budgets.Default with { StepsMax = 10_000_000, BytesMax = 16 << 20 }).End);

    /// <summary>Each living coroutine has a thread, and the system may refuse the process another one.</summary>
    [Fact]
    public void LivingCoroutinesAreBounded()
    {
        const string Begin = "local n = 0 for i = 1, 100 do n = n + (coroutine.resume(coroutine.create(%)) and 1 or 0) end return n";
        Assert.Equal(":64\r\n", Encoding.Latin1.GetString(Run(Begin.Replace("%", "function() coroutine.yield() end", StringComparison.Ordinal), Budgets.Default).Reply));
        Assert.Equal(":100\r\n", Encoding.Latin1.GetString(Run(Begin.Replace("%", "function() end", StringComparison.Ordinal), Budgets.Default).Reply));
    }

    /// <summary>The host must not make it first, to be told then that it was too long.</summary>
    [Fact]
    public void AReplyThatIsLongerThanTheMemoryEndsTheScript()
    {
        Assert.True(Script.TryCompile("while true do pcall(redis.call, 'LRANGE') end"u8, out var script, out _));
        var outcome = script.Run(new EmptyHost(), [], [], Small);
        Assert.Equal(ScriptEnd.OutOfBudget, outcome.End);
        Assert.Contains("script-memory", Encoding.Latin1.GetString(outcome.Reply), StringComparison.Ordinal);
    }

    [Fact]
    public void CallerNeedsAMebibyteOfStack()
    {
        const int Mebibyte = 1 << 20;
        string[] deep =
        [
            "local function f(n) if n == 0 then return 0 end local t = {a = {b = {c = f(n - 1)}}} return t.a.b.c + 1 end return f(3000)",
            "local t = {} for i = 1, 999 do t = {t} end return #cjson.encode(cjson.decode(cjson.encode(t)))",
            "local t = {} for i = 1, 999 do t = {t} end return t",
            "return #cmsgpack.pack(cmsgpack.unpack(('\\145'):rep(999) .. '\\1'))",
            "local function f(n) if n == 0 then return cjson.encode(cjson.decode(('['):rep(1000) .. (']'):rep(1000))) end return f(n - 1) .. '' end return f(110)",
        ];
        foreach (var source in deep)
        {
            ScriptOutcome outcome = default;
            var thread = new Thread(() => outcome = Run(source), Mebibyte);
            thread.Start();
            thread.Join();
            Assert.Equal(ScriptEnd.Returned, outcome.End);
        }
    }

    /// <summary>A source without any nesting can make a tree that is deeper than the stack.</summary>
    [Fact]
    public void LongChainsAreRefusedOrRun()
    {
        static string Repeat(string text, int count) => string.Concat(Enumerable.Repeat(text, count));
        (string Source, bool IsRefused)[] chains =
        [
            ("local a = {} function a" + Repeat(".b", 400_000) + "() end", true),
            ("local a = 1 return " + new string('(', 190) + "a" + Repeat(Repeat("+a", 700) + ")", 190), true),
            ("local a = {} return " + new string('(', 190) + "a" + Repeat(Repeat("[a]", 700) + ")", 190), true),
            ("local a = 1 return a" + Repeat(" + (a" + Repeat(" + a", 1500) + ")", 190), false),
            ("local a = {} a" + Repeat(".b", 1500) + " = 1 a" + Repeat(".b", 1500) + " = 1", false),
            ("local a = 1 if a == 2 then" + Repeat(" elseif a == 2 then", 40_000) + " end", false),
            ("local a = 'x' return #(a" + Repeat(" .. a", 200) + ")", false),
            ("local a = 1 " + Repeat("a = a + a ", 40_000), false),
        ];
        foreach (var (source, isRefused) in chains)
        {
            var isCompiled = Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out var error);
            Assert.Equal((isRefused, source[..40]), (!isCompiled, source[..40]));
            Assert.True(isCompiled || Encoding.Latin1.GetString(error!).Contains("too many syntax levels", StringComparison.Ordinal));
            _ = script?.Run(new SilentHost(), [], [], Small);
        }
    }

    [Fact]
    public void ExceptionsOfTheHostReachTheCaller()
    {
        string[] sources =
        [
            "pcall(redis.call, 'GET', 'a') return 1",
            "local function f(n) if n == 0 then return redis.call('GET', 'a') end return 1 + f(n - 1) end return {pcall(f, 2000)}",
            "coroutine.resume(coroutine.create(function() redis.call('GET', 'a') end)) return 1",
        ];
        foreach (var source in sources)
        {
            Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out _));
            _ = Assert.Throws<InvalidDataException>(() => script.Run(new BrokenHost(), [], [], Small));
            Assert.Equal(ScriptEnd.Returned, Run("return 1").End);
        }
    }

    private static ScriptOutcome Run(string source, ScriptSettings? settings = null)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out var error), source);
        Assert.Null(error);
        return script.Run(new SilentHost(), [], [], settings ?? Small);
    }

    private sealed class EmptyHost : IScriptHost
    {
        public ReadOnlySpan<byte> Call(ScriptCommand command, int protocol) => default;

        public bool? IsPermitted(ScriptCommand command) => true;

        public void Log(ScriptLogLevel level, ReadOnlySpan<byte> message)
        {
        }
    }

    private sealed class BrokenHost : IScriptHost
    {
        public ReadOnlySpan<byte> Call(ScriptCommand command, int protocol) => throw new InvalidDataException("broken");

        public bool? IsPermitted(ScriptCommand command) => true;

        public void Log(ScriptLogLevel level, ReadOnlySpan<byte> message)
        {
        }
    }
}
