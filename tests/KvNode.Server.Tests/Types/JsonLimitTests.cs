using KvNode.Commands;
using KvNode.Commands.Types.Json;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>JSON at its bounds, and below its cluster level.</summary>
public sealed class JsonLimitTests
{
    private const string Ok = "+OK\r\n";

    /// <summary>The smallest stack of a thread that runs commands has 2 MiB, and a script takes up to 300 KiB of it.</summary>
    [Fact]
    public void TheDeepestDocumentsAndPathsFitASmallStack()
    {
        using var runner = new CommandRunner();
        var filters = "$" + Repeat("[?@", CommandLimits.JsonFilterDepthMax - 1) + "[?$[0]==$[1]]" + Repeat("]", CommandLimits.JsonFilterDepthMax - 1);
        (string Command, string Reply)[] cases =
        [
            ($"JSON.SET k $ [{Nested(127, "1")},{Nested(127, "1.0")}]", Ok), ($"JSON.MERGE k $[0] {Nested(127, "1")}", Ok), ("JSON.GET k SPACE _ $", "$"),
            ($"JSON.OBJLEN k {filters}", "*2\r\n"), ($"JSON.GET k ${Repeat(".a", 30_000)}", "$2\r\n[]"), ($"JSON.OBJLEN k $[?@{Repeat("&&@", 20_000)}]", "*2\r\n"),
            ($"JSON.SET k $ {Repeat("[", 500_000)}", "-ERR the JSON document would have more than 128 levels"),
            ($"JSON.ARRAPPEND k $ {Nested(128, "1")}", "-ERR the JSON document would have more than 128 levels"),
            ($"JSON.GET k $[?{Repeat("!(", 30_000)}", "-ERR invalid JSON path: expected at most 32 levels"),
            ($"JSON.GET k ${Repeat("[?@", 20_000)}", "-ERR invalid JSON path: expected at most 32 levels"),
            ($"JSON.GET k {Repeat("a", 65_537)}", "-ERR invalid JSON path: it is longer than 65536 bytes"),
        ];
        string[] replies = [];
        var thread = new Thread(() => replies = [.. cases.Select(one => runner.Run([.. one.Command.Split(' ').Select(Wire.Bytes)]))], maxStackSize: 512 << 10);
        thread.Start();
        thread.Join();
        Assert.All(cases.Zip(replies), static pair => Assert.StartsWith(pair.First.Reply, pair.Second, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("JSON.GET", "$..*..*..*..*..*..*")]
    [InlineData("JSON.TYPE", "$..[?@..[?@..[?@..[?@..x]]]]")]
    [InlineData("JSON.DEL", "$..*..*..*..*..*..*")]
    public void AnEndlessPathEndsAtTheBudget(string command, string path)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal(Ok + Ok, client.Ask("JSON.SET", "k", "$", Nested(100, "1")) + client.Ask("CONFIG", "SET", "work-budget", "5"));
        Assert.Matches("^-ERR [^\r]*work-budget[^\r]*\r\n$", client.Ask(command, "k", path));
        Assert.Contains("work-budget", client.Ask("EVAL", "return redis.call(unpack(ARGV))", "0", command, "k", path), StringComparison.Ordinal);
        Assert.Contains(Nested(100, "1"), client.Ask("JSON.GET", "k"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("$..[?@..[?@..[?@..[?@..x]]]]", "ERR the JSON path is too complex: it passes the document too often")]
    [InlineData("$..*..*..*..*..*..*", "ERR the JSON path is too complex: it passes the document too often")]
    [InlineData("$..[?$..[?$..[?$..[?$..x]]]]", null)]
    public void NestedFiltersEndLongBeforeTheBudget(string path, string? error)
    {
        var meter = new WorkMeter();
        meter.Start(workMax: CommandLimits.JsonPathWorkMax * 11 / 10);
        Assert.Equal(error, JsonPathWalk.Find(new JsonText(Wire.Bytes(Nested(100, "1")), meter), Wire.Bytes(path), out _));
    }

    [Fact]
    public void ADocumentDoesNotGrowBeyondItsLimit()
    {
        using var runner = new CommandRunner();
        Assert.Equal(Ok, runner.Run($"JSON.SET k $ [0{Repeat(",0", 999)}]"));
        Assert.Equal(
            "-ERR the JSON document would be longer than 67108864 bytes\r\n",
            runner.Run([.. $"JSON.SET k $[*] \"{Repeat("a", 70_000)}\"".Split(' ').Select(Wire.Bytes)]));
        Assert.Equal("$1\r\n0\r\n", runner.Run("JSON.GET k [0]"));
    }

    [Theory]
    [InlineData(ClusterLevel.First, "7b7d", "-ERR Bad data format\r\n")]
    [InlineData(ClusterLevel.Second, "7b7d", "-ERR Bad data format: KvNode has no value of the module type ReJSON-RL\r\n")]
    [InlineData(ClusterLevel.Third, "7b7b", "-ERR Bad data format\r\n")]
    [InlineData(ClusterLevel.Third, "7b7d", Ok)]
    public void ThePayloadOfRedisJsonNeedsTheThirdLevel(int level, string text, string reply)
    {
        using var runner = new CommandRunner { Level = level };
        using var payload = new RespWriter();
        payload.Raw(Convert.FromHexString($"078145e25238df912c030502{text}00"));
        RdbPayload.Close(payload);
        Assert.Equal(reply, runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes("k"), Wire.Bytes("0"), payload.Written.ToArray()));
        Assert.Equal(reply == Ok ? $"${payload.Length}\r\n{Wire.Text(payload.Written)}\r\n" : "$-1\r\n", runner.Run("DUMP k"));

        var piece = runner.Run([.. "SLOTSRESTORE-ASYNC object moved 0".Split(' ').Select(Wire.Bytes), payload.Written.ToArray()]);
        Assert.Equal(level < ClusterLevel.Third, piece.Contains("invalid payload type", StringComparison.Ordinal));
        Assert.Equal(runner.Run("DUMP k"), runner.Run("DUMP moved"));
    }

    /// <summary>A restricted user pays steps for each key and pattern. To an older node this user is not restricted.</summary>
    [Theory]
    [InlineData(ClusterLevel.Second, "-@json", ":0")]
    [InlineData(ClusterLevel.Second, "-json.set", ":0")]
    [InlineData(ClusterLevel.Second, "-set", "-ERR")]
    [InlineData(ClusterLevel.Third, "-@json", "-ERR")]
    public void ARuleAboutJsonCostsAScriptNothingBelowTheThirdLevel(int level, string rule, string reply)
    {
        using var node = new LoneNode { Level = level };
        using var client = node.Connect();
        var patterns = string.Join(' ', Enumerable.Range(0, 500).Select(static number => $"~{number}"));
        Assert.Equal(Ok, client.Say("ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all", rule, $"({patterns})"));
        Assert.Equal(Ok + Ok, client.Say("CONFIG", "SET", "script-steps", "60000") + client.Say("AUTH", "u", "x"));
        Assert.StartsWith(reply, client.Say("EVAL", "for i = 1, 100 do redis.call('EXISTS', 'k') end return 0", "0"), StringComparison.Ordinal);
    }

    private static string Repeat(string text, int count) => string.Concat(Enumerable.Repeat(text, count));

    private static string Nested(int levels, string value) => Repeat("{\"a\":", levels) + value + Repeat("}", levels);
}
