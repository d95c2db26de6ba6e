using KvNode.Commands.Types.Strings.HyperLogLogs;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class HyperLogLogTests
{
    [Fact]
    public void TheDenseFormHasSixBitsForEachRegister()
    {
        var random = new Random(1);
        byte[] ranks = [.. Enumerable.Range(0, HyperLogLog.Registers).Select(_ => (byte)random.Next(64))];
        var value = new byte[HyperLogLog.DenseBytes];
        HyperLogLog.WriteDense(ranks, value);
        var bits = new System.Collections.BitArray(value[HyperLogLog.HeaderBytes..]);
        Assert.Equal(ranks, ranks.Select((_, register) => (byte)Enumerable.Range(0, 6).Sum(bit => bits[(6 * register) + bit] ? 1 << bit : 0)));

        byte[] others = [.. ranks.Reverse()];
        byte[] merged = [.. others];
        Assert.True(HyperLogLog.TryMerge(value, merged));
        Assert.Equal(ranks.Zip(others, Math.Max), merged);
    }

    /// <summary>PFCOUNT of two keys remembers no estimate.</summary>
    [Fact]
    public void ARememberedEstimateEndsWithItsValue()
    {
        using var runner = new CommandRunner();
        for (var round = 0; round < 20; round++)
        {
            _ = runner.Run($"PFADD h {string.Join(' ', Enumerable.Range(round * 300, 300))}");
            var expected = runner.Run("PFCOUNT h h");
            Assert.Equal([expected, expected], [runner.Run("PFCOUNT h"), runner.Run("PFCOUNT h")]);
        }
    }

    /// <summary>The opcodes stand for more registers than an int can count. Every node applies PFMERGE, so it must not fail there.</summary>
    [Theory]
    [InlineData("PFMERGE", "target", "h")]
    [InlineData("PFCOUNT", "h", "h")]
    [InlineData("PFADD", "h", "a")]
    public void AValueWithTooManyRegistersIsDamaged(params string[] command)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        byte[] header = [.. "HYLL"u8, 1, .. new byte[11]];
        var longestRuns = Enumerable.Repeat((byte[])[0x7f, 0xff], 132_000).SelectMany(static run => run);
        var set = Wire.Encode(Wire.Bytes("SET"), Wire.Bytes("h"), [.. header, .. longestRuns, 0xff]).Raw;
        Assert.Equal("+OK\r\n-INVALIDOBJ Corrupted HLL object detected\r\n", client.Ask(set, Wire.Encode([.. command.Select(Wire.Bytes)]).Raw));
    }
}
