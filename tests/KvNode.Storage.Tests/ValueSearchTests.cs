using System.Text;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed class ValueSearchTests
{
    [Fact]
    public void FindsWhatAPlainSearchFinds()
    {
        var random = new Random(20_261);
        for (var round = 0; round < 20_000; round++)
        {
            var value = Letters(random, random.Next(200));
            var needle = random.Next(2) == 0 && value.Length > 0
                ? value[random.Next(value.Length)..]
                : Letters(random, random.Next(40));
            Assert.Equal(value.AsSpan().IndexOf(needle) >= 0, ValueSearch.Contains(value, needle));
        }
    }

    /// <summary>Every place of the value fits the needle for long: a search that begins anew each time would take hours.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(100)]
    [InlineData(250)]
    [InlineData(5_000)]
    [InlineData(2 << 20)]
    public void TheTimeDoesNotGrowWithTheNeedle(int needleLength)
    {
        var value = Encoding.ASCII.GetBytes(string.Concat(Enumerable.Repeat("ab", 2 << 20)));
        foreach (var changed in (int[])[0, needleLength / 2, needleLength - 1])
        {
            var needle = value[..needleLength];
            needle[changed] = (byte)'x';
            var best = TimeSpan.MaxValue;
            for (var i = 0; i < 20 && best > TimeSpan.FromMilliseconds(100); i++)
            {
                var began = Testing.Posix.ThreadTime();
                Assert.False(ValueSearch.Contains(value, needle));
                best = TimeSpan.FromTicks(Math.Min(best.Ticks, (Testing.Posix.ThreadTime() - began).Ticks));
            }

            Assert.True(best <= TimeSpan.FromMilliseconds(100), $"took {best.TotalMilliseconds} ms");
        }
    }

    private static byte[] Letters(Random random, int length) => [.. Enumerable.Range(0, length).Select(_ => (byte)random.Next('a', 'c'))];
}
