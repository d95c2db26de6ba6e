using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A store puts the items of its target in order at its end.</summary>
public sealed class LargeStoreTests
{
    private const int Members = 5000;

    [Theory]
    [InlineData("ZUNIONSTORE t 1 z")]
    [InlineData("ZUNIONSTORE z 1 z;RENAME z t")]
    [InlineData("ZRANGESTORE t z 0 -1 REV")]
    [InlineData("COPY z t")]
    public void TheTargetIsInOrderAndTakesFurtherMembers(string commands)
    {
        using var node = new CommandRunner();
        for (var i = 0; i < Members; i++)
        {
            _ = Run($"ZADD z {i * 7919 % 1009} member:{i}");
            _ = Run($"ZADD same {i * 7919 % 1009} member:{i}");
        }

        Assert.All(commands.Split(';'), command => Assert.DoesNotContain("-", Run(command), StringComparison.Ordinal));
        for (var i = 0; i < 100; i++)
        {
            Assert.Equal(Run($"ZADD same {i * 10} more:{i}"), Run($"ZADD t {i * 10} more:{i}"));
            Assert.Equal(Run($"ZRANGEBYSCORE same {i * 10} {i * 10}"), Run($"ZRANGEBYSCORE t {i * 10} {i * 10}"));
        }

        Assert.Equal(Run("ZRANGE same 0 -1 WITHSCORES"), Run("ZRANGE t 0 -1 WITHSCORES"));
        Assert.Equal(Run("ZUNION 1 same"), Run("ZINTER 2 same t AGGREGATE MIN"));

        string Run(string command) => node.Run([.. command.Split(' ').Select(Wire.Bytes)]);
    }
}
