using System.Runtime.CompilerServices;

namespace KvNode;

/// <summary>A number as the sum of two doubles: about 106 bits.</summary>
/// <remarks>
/// Only additions, multiplications, divisions and square roots of doubles are used. IEEE 754 defines their last bit, so every
/// processor has the same results. <see cref="High"/> is the sum rounded to a double.
/// </remarks>
public readonly record struct Precise(double High, double Low)
{
    /// <summary>2^27 + 1: cuts a double into two halves.</summary>
    private const double Splitter = 134217729;

    public static implicit operator Precise(double value) => new(value, 0);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Precise operator +(Precise left, Precise right)
    {
        var (sum, error) = Add(left.High, right.High);
        var (low, lowError) = Add(left.Low, right.Low);
        var first = AddSmaller(sum, error + low);
        return AddSmaller(first.High, first.Low + lowError);
    }

    public static Precise operator -(Precise value) => new(-value.High, -value.Low);

    public static Precise operator -(Precise left, Precise right) => left + -right;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Precise operator *(Precise left, Precise right)
    {
        var product = Multiply(left.High, right.High);
        return AddSmaller(product.High, product.Low + ((left.High * right.Low) + (left.Low * right.High)));
    }

    public static Precise operator /(Precise left, Precise right)
    {
        // Each step corrects the quotient by what is left over.
        var first = left.High / right.High;
        var rest = left - (right * first);
        var second = rest.High / right.High;
        rest -= right * second;
        return AddSmaller(first, second) + (rest.High / right.High);
    }

    public static Precise Sqrt(Precise value)
    {
        var root = Math.Sqrt(value.High);
        return root == 0 ? 0 : AddSmaller(root, (value - Multiply(root, root)).High / (2 * root));
    }

    /// <summary>Times a power of two.</summary>
    public Precise Scale(double power) => new(High * power, Low * power);

    /// <summary>The exact product of two doubles.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Precise Multiply(double left, double right)
    {
        var product = left * right;
        var (leftHigh, leftLow) = Split(left);
        var (rightHigh, rightLow) = Split(right);
        var error = (leftHigh * rightHigh) - product;
        error += leftHigh * rightLow;
        error += leftLow * rightHigh;
        return new Precise(product, error + (leftLow * rightLow));
    }

    private static (double High, double Low) Split(double value)
    {
        var scaled = Splitter * value;
        var high = scaled - (scaled - value);
        return (high, value - high);
    }

    /// <summary>The exact sum of two doubles.</summary>
    private static (double Sum, double Error) Add(double left, double right)
    {
        var sum = left + right;
        var part = sum - left;
        return (sum, (left - (sum - part)) + (right - part));
    }

    /// <summary>The exact sum, when the second number is the smaller one.</summary>
    private static Precise AddSmaller(double larger, double smaller)
    {
        var sum = larger + smaller;
        return new Precise(sum, smaller - (sum - larger));
    }
}
