using System.Text.Json.Nodes;
using KvNode.Commands.Table;
using Xunit;

namespace KvNode.Server.Tests;

public class CommandIntrospectionTests
{
    [Fact]
    public void CountListAndTheWholeAgree()
    {
        using var runner = new CommandRunner();
        var count = CommandTable.Default.Rows.Length;
        Assert.Equal($":{count}\r\n", runner.Run("COMMAND COUNT"));
        Assert.Equal(count, Wire.ToJson(runner.Run("COMMAND")).AsArray().Count);
        Assert.Equal(runner.Run("COMMAND"), runner.Run("COMMAND INFO"));
        Assert.Equal(count * 2, Wire.ToJson(runner.Run("COMMAND DOCS")).AsArray().Count);
        Assert.Equal(count, Names(runner.Run("COMMAND LIST")).Count(name => !name.Contains('|', StringComparison.Ordinal)));
    }

    /// <summary><see cref="CommandRedisTests"/> compares the commands with those of Redis.</summary>
    [Fact]
    public void TheListHasEveryCommandAndSubcommand()
    {
        var rows = CommandTable.Default.Rows.ToArray().SelectMany(static row => row.Subcommands.Prepend(row));
        Assert.Equal(
            rows.Select(static row => row.DisplayName).Order(StringComparer.Ordinal),
            Names(new CommandRunner().Run("COMMAND LIST")).Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("COMMAND LIST FILTERBY PATTERN mse*", "mset,msetnx,msetex")]
    [InlineData("command list filterby pattern CONFIG|*", "config|get,config|set,config|resetstat,config|rewrite,config|help")]
    [InlineData("COMMAND LIST FILTERBY ACLCAT hyperloglog", "pfadd,pfcount,pfmerge")]
    [InlineData("COMMAND LIST FILTERBY ACLCAT geo", "geoadd,geodist,geohash,geopos,georadius,georadiusbymember,georadius_ro,georadiusbymember_ro,geosearch,geosearchstore")]
    [InlineData("COMMAND LIST FILTERBY aclcat FOO", "")]
    [InlineData("COMMAND LIST FILTERBY MODULE x", "")]
    public void TheListMayBeFiltered(string line, string names)
    {
        Assert.Equal(names, string.Join(',', Names(new CommandRunner().Run(line))));
        Assert.Equal(new CommandRunner(2).Run(line), new CommandRunner(3).Run(line));
    }

    [Theory]
    [InlineData("COMMAND LIST FILTERBY", "-ERR syntax error\r\n")]
    [InlineData("COMMAND LIST FOO", "-ERR syntax error\r\n")]
    [InlineData("COMMAND LIST FILTERBY foo bar", "-ERR syntax error\r\n")]
    [InlineData("COMMAND LIST FOO PATTERN bar", "-ERR syntax error\r\n")]
    [InlineData("COMMAND INFO nope", "*1\r\n$-1\r\n")]
    [InlineData("COMMAND INFO get|x config|nope", "*2\r\n$-1\r\n$-1\r\n")]
    [InlineData("COMMAND DOCS nope get|x", "*0\r\n")]
    [InlineData("COMMAND GETKEYS", "-ERR wrong number of arguments for 'command|getkeys' command\r\n")]
    [InlineData("COMMAND GETKEYS get", "-ERR Invalid number of arguments specified for command\r\n")]
    [InlineData("COMMAND GETKEYS get a", "*1\r\n$1\r\na\r\n")]
    [InlineData("COMMAND GETKEYS mget a b", "*2\r\n$1\r\na\r\n$1\r\nb\r\n")]
    [InlineData("COMMAND GETKEYS mset a 1 b 2", "*2\r\n$1\r\na\r\n$1\r\nb\r\n")]
    [InlineData("COMMAND GETKEYS delif needle a b", "*2\r\n$1\r\na\r\n$1\r\nb\r\n")]
    [InlineData("COMMAND GETKEYS set a 1 NX", "*1\r\n$1\r\na\r\n")]
    [InlineData("COMMAND GETKEYS foo x", "-ERR Invalid command specified\r\n")]
    [InlineData("COMMAND GETKEYS config foo", "-ERR Invalid command specified\r\n")]
    [InlineData("COMMAND GETKEYS ping x", "-ERR The command has no key arguments\r\n")]
    [InlineData("COMMAND GETKEYS config get", "-ERR The command has no key arguments\r\n")]
    [InlineData("COMMAND GETKEYS get a b", "-ERR Invalid number of arguments specified for command\r\n")]
    public void QuestionsAboutCommandsAreAnsweredAsRedisAnswersThem(string line, string reply) =>
        Assert.Equal(reply, new CommandRunner().Run(line));

    [Fact]
    public void DocsAreAMapWithAnArgumentTree()
    {
        const string Set = """
            {"set":{"summary":"Sets the string value of a key, replacing whatever it held.","since":"1.0.0",
            "group":"string","complexity":"O(1)","arguments":[{"name":"key","type":"key","key_spec_index":0},
            {"name":"value","type":"string"},{"name":"nx_xx_old-value_old-value_digest_digest_revision","type":"oneof","flags":["optional"],
            "arguments":[{"name":"nx","type":"pure-token","token":"NX"},{"name":"xx","type":"pure-token","token":"XX"},
            {"name":"old-value","type":"string","token":"IFEQ"},{"name":"old-value","type":"string","token":"IFNE"},
            {"name":"digest","type":"string","token":"IFDEQ"},{"name":"digest","type":"string","token":"IFDNE"},
            {"name":"revision","type":"string","token":"IFREV"}]},
            {"name":"get","type":"pure-token","token":"GET","flags":["optional"]},
            {"name":"seconds_milliseconds_unix-time-seconds_unix-time-milliseconds_keepttl","type":"oneof","flags":["optional"],
            "arguments":[{"name":"seconds","type":"string","token":"EX"},{"name":"milliseconds","type":"string","token":"PX"},
            {"name":"unix-time-seconds","type":"string","token":"EXAT"},
            {"name":"unix-time-milliseconds","type":"string","token":"PXAT"},
            {"name":"keepttl","type":"pure-token","token":"KEEPTTL"}]}]}}
            """;
        var docs = Wire.ToJson(new CommandRunner(3).Run("COMMAND DOCS SET nope"));
        Assert.Equal(JsonNode.Parse(Set)!.ToJsonString(), docs.ToJsonString());
        var flat = Wire.ToJson(new CommandRunner(2).Run("COMMAND DOCS SET"));
        Assert.Equal("set", (string)flat[0]!);
        Assert.Equal(10, flat[1]!.AsArray().Count);
    }

    [Fact]
    public void DocsOfAContainerHoldThoseOfItsSubcommands()
    {
        var docs = Wire.ToJson(new CommandRunner(3).Run("COMMAND DOCS config config|get"));
        var inside = docs["config"]!["subcommands"]!.AsObject();
        Assert.Equal(["config|get", "config|set", "config|resetstat", "config|rewrite", "config|help"], inside.Select(pair => pair.Key));
        Assert.Equal(docs["config|get"]!.ToJsonString(), inside["config|get"]!.ToJsonString());
        Assert.Equal("parameter", (string)inside["config|get"]!["arguments"]![0]!["name"]!);
    }

    [Theory]
    [InlineData("CONFIG")]
    [InlineData("CLIENT")]
    [InlineData("COMMAND")]
    public void HelpListsEverySubcommand(string container)
    {
        var lines = Names(new CommandRunner().Run($"{container} HELP"));
        Assert.Equal($"{container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", lines[0]);
        Assert.True(CommandTable.Default.TryFindFull(Wire.Bytes(container), out var row));
        Assert.Equal(1 + (2 * row.Subcommands.Length), lines.Count);
        Assert.Equal(["HELP", "    Prints this help."], lines.TakeLast(2));
        Assert.Equal(
            $"-ERR wrong number of arguments for '{container.ToLowerInvariant()}|help' command\r\n",
            new CommandRunner().Run($"{container} HELP x"));
    }

    private static List<string> Names(string reply) => [.. Wire.ToJson(reply).AsArray().Select(node => (string)node!)];
}
