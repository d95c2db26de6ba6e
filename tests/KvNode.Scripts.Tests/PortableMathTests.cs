using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>Our mathematical functions differ from those of the machine by no more than the last bits.</summary>
public sealed class PortableMathTests
{
    private const int Samples = 20_000;

    public static TheoryData<string> Functions() => [.. Pairs.Keys];

    private static readonly Dictionary<string, (Func<double, double> Ours, Func<double, double> Machine, double Range)> Pairs = new()
    {
        ["exp"] = (PortableMath.Exp, Math.Exp, 700),
        ["log"] = (x => PortableMath.Log(Math.Abs(x)), x => Math.Log(Math.Abs(x)), 1e300),
        ["log10"] = (x => PortableMath.Log10(Math.Abs(x)), x => Math.Log10(Math.Abs(x)), 1e10),
        ["sin"] = (PortableMath.Sin, Math.Sin, 1e15),
        ["cos"] = (PortableMath.Cos, Math.Cos, 100),
        ["tan"] = (PortableMath.Tan, Math.Tan, 1e300),
        ["sinh"] = (PortableMath.Sinh, Math.Sinh, 20),
        ["cosh"] = (PortableMath.Cosh, Math.Cosh, 700),
        ["tanh"] = (PortableMath.Tanh, Math.Tanh, 5),
        ["asin"] = (PortableMath.Asin, Math.Asin, 1),
        ["acos"] = (PortableMath.Acos, Math.Acos, 1),
        ["atan"] = (PortableMath.Atan, Math.Atan, 50),
        ["pow"] = (x => PortableMath.Pow(Math.Abs(x), 1.7), x => Math.Pow(Math.Abs(x), 1.7), 1e100),
        ["root"] = (x => PortableMath.Pow(Math.Abs(x), -0.3), x => Math.Pow(Math.Abs(x), -0.3), 1e-100),
    };

    [Theory]
    [MemberData(nameof(Functions))]
    public void FunctionDiffersFromTheMachinesInTheLastBitsOnly(string name)
    {
        var (ours, machine, range) = Pairs[name];
        var random = new Random(1);
        for (var i = 0; i < Samples; i++)
        {
            var x = ((2 * random.NextDouble()) - 1) * range;
            var (actual, expected) = (ours(x), machine(x));
            Assert.True(Math.Abs(actual - expected) <= 4 * Math.BitIncrement(Math.Abs(expected)) - (4 * Math.Abs(expected)), $"{name}({x:R}): {actual:R}, not {expected:R}");
        }
    }

    [Theory]
    [MemberData(nameof(Functions))]
    public void FunctionIsRightForNumbersOfEverySize(string name)
    {
        var (ours, machine, _) = Pairs[name];
        foreach (var x in NumbersOfEverySize(exponentStep: 1))
        {
            Assert.True(IsNear(ours(x), machine(x)), $"{name}({x:R}): {ours(x):R}, not {machine(x):R}");
        }
    }

    [Fact]
    public void PowerAndAngleAreRightForPairsOfEverySize()
    {
        var numbers = NumbersOfEverySize(exponentStep: 67);
        foreach (var (x, y) in numbers.SelectMany(x => numbers.Select(y => (x, y))))
        {
            if (!IsNear(PortableMath.Pow(x, y), Math.Pow(x, y)) || !IsNear(PortableMath.Atan2(x, y), Math.Atan2(x, y)))
            {
                Assert.Fail($"({x:R}, {y:R}): pow {PortableMath.Pow(x, y):R} for {Math.Pow(x, y):R}, atan2 {PortableMath.Atan2(x, y):R} for {Math.Atan2(x, y):R}");
            }
        }
    }

    [Theory]
    [InlineData(2, 10, 1024)]
    [InlineData(10, 22, 1e22)]
    [InlineData(10, -3, 0.001)]
    [InlineData(9, 0.5, 3)]
    [InlineData(-2, 3, -8)]
    [InlineData(-8, 1.0 / 3, double.NaN)]
    [InlineData(0, 0, 1)]
    [InlineData(0, -1, double.PositiveInfinity)]
    [InlineData(double.NaN, 0, 1)]
    [InlineData(1, double.NaN, 1)]
    [InlineData(0.5, double.PositiveInfinity, 0)]
    [InlineData(2, 1024, double.PositiveInfinity)]
    [InlineData(2, -1080, 0)]
    [InlineData(double.NegativeInfinity, 3, double.NegativeInfinity)]
    public void PowerHasTheSpecialCasesOfC(double x, double y, double expected) => Assert.Equal(expected, PortableMath.Pow(x, y));

    [Theory]
    [InlineData(1, 1)]
    [InlineData(1, -1)]
    [InlineData(-1, -1)]
    [InlineData(-1, 1)]
    [InlineData(0, -1)]
    [InlineData(0, 1)]
    [InlineData(-3, 0)]
    [InlineData(double.PositiveInfinity, double.NegativeInfinity)]
    [InlineData(1, double.NegativeInfinity)]
    public void AngleHasTheRightQuarter(double y, double x) => Assert.Equal(Math.Atan2(y, x), PortableMath.Atan2(y, x));

    private static double[] NumbersOfEverySize(int exponentStep)
    {
        double[] edges =
        [
            0, double.Epsilon, 3 * double.Epsilon, 1e-310, 2.2250738585072014e-308, 1e-300, 0.5, Math.BitDecrement(1), 1, Math.BitIncrement(1), 2, 3,
            600.5, 709.7, 710.4, 710.5, 745, 746, 1023.5, 1074, 9007199254740991, 1e300, 2e300, 1e305, double.MaxValue, double.PositiveInfinity, double.NaN,
        ];
        var powers = Enumerable.Range(0, 2098).Where(i => i % exponentStep == 0).Select(static i => Math.ScaleB(1, i - 1074));
        return [.. powers.SelectMany(static x => (double[])[x, x * 1.7]).Concat(edges).SelectMany(static x => (double[])[x, -x])];
    }

    /// <summary>Zeros, infinities and "not a number" must be the same. Other numbers may differ in the last two bits.</summary>
    private static bool IsNear(double actual, double expected)
    {
        var distance = Int128.Abs((Int128)BitConverter.DoubleToInt64Bits(actual) - BitConverter.DoubleToInt64Bits(expected));
        return double.IsNaN(expected) ? double.IsNaN(actual) : distance <= (expected == 0 || actual == 0 || double.IsInfinity(expected) ? 0 : 4);
    }
}
