using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class NodeFlagsTests
{
    [Fact]
    public void EachThreadGetsItsOwnFlags() => Parallel.For(1, 33, static number =>
    {
        var options = NodeFlags.Parse(["--data", $"@{number}", "--maxmemory", $"{number}"]);
        Assert.Equal(($"@{number}", $"{number}"), (options.DataDirectory, options.Wanted.Values["maxmemory"]));
    });

    [Theory]
    [InlineData("--durability 1", "--durability: '1' is none of low, medium, high")]
    [InlineData("--rejoin", "--rejoin needs --join")]
    [InlineData("--help", "only the flags")]
    [InlineData("--version", "only the flags")]
    [InlineData("--parse-snapshot f", "only the flags")]
    [InlineData("--data d check d", "only the flags")]
    [InlineData("--data d -", "only the flags")]
    [InlineData("-", "only the flags")]
    [InlineData("redis-server", "only the flags")]
    public void AnythingButASoundNodeThrows(string line, string message) =>
        Assert.StartsWith(message, Assert.Throws<ArgumentException>(() => NodeFlags.Parse(line.Split(' '))).Message, StringComparison.Ordinal);
}
