using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A read walks beside the members that it asks for, and a write does so within bounds. Both must find the same.</summary>
public sealed class MemberProbeTests
{
    /// <summary>The sizes give inline items, records with an order, and records without one.</summary>
    [Theory]
    [InlineData(30)]
    [InlineData(300)]
    [InlineData(700)]
    public void AReadHasTheMembersThatAWriteStores(int members)
    {
        using var runner = new CommandRunner();
        foreach (var (key, step) in new[] { ("a", 2), ("b", 3), ("c", 1) })
        {
            var numbers = Enumerable.Range(1, members).Select(number => number * step).Reverse().ToList();
            _ = runner.Run($"SADD s{key} {string.Join(' ', numbers.Select(static number => $"m{number}"))}");
            _ = runner.Run($"ZADD z{key} {string.Join(' ', numbers.Select(number => $"{number + step} m{number}"))}");
        }

        Assert.Equal($":{members / 6}\r\n", runner.Run("SINTERCARD 3 sa sb sc"));
        foreach (var (command, keys) in new[] { ("SINTER", "sa sb sc"), ("SDIFF", "sa sb"), ("SDIFF", "sc sa sb") })
        {
            _ = runner.Run($"{command}STORE stored {keys}");
            Assert.Equal(runner.Run("SMEMBERS stored"), runner.Run($"{command} {keys}"));
        }

        foreach (var (command, keys) in new[] { ("ZINTER", "3 za zb sc"), ("ZDIFF", "2 za zb") })
        {
            _ = runner.Run($"{command}STORE stored {keys}");
            Assert.Equal(runner.Run("ZRANGE stored 0 -1 WITHSCORES"), runner.Run($"{command} {keys} WITHSCORES"));
        }
    }
}
