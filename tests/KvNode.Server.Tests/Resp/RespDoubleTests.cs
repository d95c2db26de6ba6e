using System.Globalization;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A score is a part of the state, so the short way of reading it must give the bits that earlier releases got from the general one.</summary>
public sealed class RespDoubleTests
{
    [Fact]
    public void AShortDecimalHasTheNearestDouble() => Seeds.Run(nameof(AShortDecimalHasTheNearestDouble), static random =>
    {
        for (var i = 0; i < 200_000; i++)
        {
            var digits = random.GetString("0123456789", random.Next(1, 18));
            var text = digits.Insert(random.Next(digits.Length + 1), ".");
            Assert.True(RespDouble.TryParse(Wire.Bytes(text), out var value), text);
            Assert.Equal(BitConverter.DoubleToInt64Bits(double.Parse(text, CultureInfo.InvariantCulture)), BitConverter.DoubleToInt64Bits(value));
        }
    });

    [Theory]
    [InlineData("")]
    [InlineData(".")]
    [InlineData("1..")]
    [InlineData("1.2.3")]
    [InlineData("1.5x")]
    [InlineData("1,5")]
    public void OtherTextIsNoNumber(string text)
    {
        Assert.False(RespDouble.TryParse(Wire.Bytes(text), out var value));
        Assert.Equal(0, value);
    }
}
