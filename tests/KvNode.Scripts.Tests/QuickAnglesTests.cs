using System.Globalization;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>The quick ways to a number have the bits of the slow ones, on which stored distances and old logs depend.</summary>
public sealed class QuickAnglesTests
{
    private static int Samples => Soak.IsOn ? 5_000_000 : 30_000;

    [Fact]
    public void SinesAndCosinesHaveTheBitsOfTheSeries()
    {
        foreach (var x in Arguments(range: 3.3))
        {
            AssertSameBits(PortableMath.SinBySeries(x).High, PortableMath.Sin(x), x);
            AssertSameBits(PortableMath.CosBySeries(x).High, PortableMath.Cos(x), x);
        }
    }

    [Fact]
    public void ArcsinesHaveTheBitsOfTheSeries()
    {
        foreach (var x in Arguments(range: 1))
        {
            AssertSameBits(PortableMath.AsinBySeries(x), PortableMath.AsinUnguarded(x), x);
        }
    }

    [Fact]
    public void FewArgumentsNeedTheSeries()
    {
        var random = new Random(1);
        var slow = Enumerable.Range(0, 10_000).Select(_ => random.NextDouble())
            .Count(static x => !QuickAngles.TrySin(3 * x, out _) || !QuickAngles.TryCos(3 * x, out _) || !QuickAngles.TryAsin(x, out _));
        Assert.InRange(slow, 1, 200);
    }

    [Fact]
    public void FixedPointHasTheDigitsOfTheLibrary()
    {
        var random = new Random(1);
        foreach (var x in Arguments(range: 2e8))
        {
            var decimals = (byte)random.Next(5);
            var halfWay = (Math.Floor(x) + 0.5) / Math.Pow(10, decimals);
            foreach (var value in (double[])[x, halfWay, halfWay + ((random.NextDouble() - 0.5) / Math.Pow(10, decimals + 2))])
            {
                Assert.Equal(value.ToString($"F{decimals}", CultureInfo.InvariantCulture), new FixedPoint(value, decimals).ToString());
            }
        }
    }

    /// <summary>The borders of the tables and their rows, the zeros of the functions, and random numbers of all sizes.</summary>
    private static IEnumerable<double> Arguments(double range)
    {
        double[] special = [0, 1e-310, 1e-200, 1e-100, 0.78, 0.999, Math.PI / 4, Math.PI / 2, Math.PI, double.PositiveInfinity, double.NaN];
        double[] borders = [.. special, .. Enumerable.Range(1, 410).Select(static i => i / 128.0)];
        var random = new Random(1);
        var near = borders.SelectMany(static x => (double[])[Math.BitDecrement(x), x, Math.BitIncrement(x)]);
        var drawn = Enumerable.Range(0, Samples).Select(i => (i % 4) switch
        {
            0 => Math.ScaleB(random.NextDouble() * range, -random.Next(64)),
            1 => borders[random.Next(borders.Length)] + Math.ScaleB(random.NextDouble() - 0.5, -random.Next(52)),
            _ => random.NextDouble() * range,
        });
        return near.Concat(drawn).SelectMany(static x => (double[])[x, -x]);
    }

    private static void AssertSameBits(double expected, double actual, double x)
    {
        if (BitConverter.DoubleToInt64Bits(expected) != BitConverter.DoubleToInt64Bits(actual))
        {
            Assert.Fail($"at {x:R}: {actual:R}, not {expected:R}");
        }
    }
}
