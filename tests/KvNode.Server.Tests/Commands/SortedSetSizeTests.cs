using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Large sorted sets take other ways to the same results.</summary>
public sealed class SortedSetSizeTests
{
    /// <summary>Beyond 4,096 members ZLEXCOUNT asks for ranks. ZRANGESTORE always walks.</summary>
    [Theory]
    [InlineData(4096, 0)]
    [InlineData(4097, 0)]
    [InlineData(4097, 1)]
    public void NamesAreCountedAsTheyAreReturned(int members, int otherScore)
    {
        using var runner = new CommandRunner();
        _ = runner.Run($"ZADD z {string.Join(' ', Enumerable.Range(0, members).Select(i => $"{(i == 70 ? otherScore : 0)} {i}"))}");
        string[] bounds = ["-", "+", "(", "[30", "(30", "[300x", "(999"];
        foreach (var range in bounds.SelectMany(_ => bounds, static (least, greatest) => $"{least} {greatest}"))
        {
            Assert.Equal(runner.Run($"ZRANGESTORE t z {range} BYLEX"), runner.Run($"ZLEXCOUNT z {range}"));
        }
    }

    [Fact]
    public void RanksAreRemovedAlikeFromEitherEnd()
    {
        using var ascending = new CommandRunner { Level = ClusterLevel.First };
        using var nearer = new CommandRunner();
        foreach (var (first, last) in Enumerable.Range(-7, 15).SelectMany(static _ => Enumerable.Range(-7, 15), static (first, last) => (first, last)))
        {
            foreach (var line in (string[])["DEL z", "ZADD z 1 a 2 b 2 c 3 d 4 e", $"ZREMRANGEBYRANK z {first} {last}", "ZRANGE z 0 -1"])
            {
                Assert.Equal(ascending.Run(line), nearer.Run(line));
            }
        }
    }
}
