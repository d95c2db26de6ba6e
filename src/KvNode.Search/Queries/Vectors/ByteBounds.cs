using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;
using KvNode.Search.Records.Vectors;
using KvNode.Storage;

namespace KvNode.Search.Queries.Vectors;

/// <summary>Computes lower bounds of distances from a block of bytes. The Cauchy-Schwarz inequality bounds the errors of the code and of the query's 16 bits.</summary>
internal sealed class ByteBounds(CenteredQuery query)
{
    // For the rounding of the errors themselves.
    private const float Margin = 1.02f;

    // So many codes are on their way from memory.
    private const int AheadCodes = 4;

    private readonly Vector128<short>[] _levels = new Vector128<short>[query.Residual.Length / Vector128<short>.Count];

    /// <param name="bounds">By slot. The other slots stay as they are.</param>
    public void Compute(CodeBlock block, ReadOnlySpan<int> slots, Span<float> bounds)
    {
        var width = query.Residual.Length;
        var codes = block.Codes;
        foreach (var slot in slots[..Math.Min(slots.Length, AheadCodes)])
        {
            CacheLine.Prefetch(codes.Slice(slot * width, width));
        }

        query.MoveTo(block.Center);
        var step = Quantize();
        var queryError = Margin * step / 2 * MathF.Sqrt(width);
        var productWeight = query.ProductWeight * step;
        var errorWeight = query.ProductWeight * Margin * (query.ResidualLength + queryError);
        var lengthWeight = (query.ProductWeight * queryError) + query.LengthWeight;
        var terms = block[CodeColumn.Term];
        var scales = block[CodeColumn.Scale];
        var errors = block[CodeColumn.Error];
        var lengths = block[CodeColumn.Length];
        for (var i = 0; i < slots.Length; i++)
        {
            if (i + AheadCodes < slots.Length)
            {
                CacheLine.Prefetch(codes.Slice(slots[i + AheadCodes] * width, width));
            }

            var slot = slots[i];
            var product = scales[slot] * Dot(codes.Slice(slot * width, width));
            var doubt = (errorWeight * errors[slot]) + (lengthWeight * lengths[slot]);
            bounds[slot] = query.Constant + (query.TermWeight * terms[slot]) - (productWeight * product) - doubt;
        }
    }

    /// <summary>The lanes of the result add up to the dot product.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<int> Multiply(Vector128<short> left, Vector128<short> right)
    {
        if (Sse2.IsSupported)
        {
            return Sse2.MultiplyAddAdjacent(left, right);
        }

        return (Vector128.WidenLower(left) * Vector128.WidenLower(right)) + (Vector128.WidenUpper(left) * Vector128.WidenUpper(right));
    }

    /// <returns>The value of one level. No dot product with a code overflows.</returns>
    private float Quantize()
    {
        var levelMax = Math.Min(short.MaxValue, int.MaxValue / sbyte.MaxValue / query.Residual.Length);
        var step = FixedMath.PeakOf(query.Residual) / levelMax;
        var inverse = Vector128.Create(1 / step);
        var fours = FixedMath.Fours(query.Residual.AsSpan());
        for (var i = 0; i < _levels.Length; i++)
        {
            _levels[i] = Vector128.Narrow(FixedMath.Round(fours[2 * i] * inverse), FixedMath.Round(fours[(2 * i) + 1] * inverse));
        }

        return step;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int Dot(ReadOnlySpan<byte> code)
    {
        ref var bytes = ref MemoryMarshal.GetReference(code);
        ref var levels = ref MemoryMarshal.GetArrayDataReference(_levels);
        var sum = Vector128<int>.Zero;
        for (nuint at = 0; at < (nuint)code.Length; at += 32)
        {
            var first = Vector128.LoadUnsafe(ref bytes, at).AsInt16();
            var second = Vector128.LoadUnsafe(ref bytes, at + 16).AsInt16();
            sum += Multiply(first << 8 >> 8, levels) + Multiply(first >> 8, Unsafe.Add(ref levels, 1));
            sum += Multiply(second << 8 >> 8, Unsafe.Add(ref levels, 2)) + Multiply(second >> 8, Unsafe.Add(ref levels, 3));
            levels = ref Unsafe.Add(ref levels, 4);
        }

        return Vector128.Sum(sum);
    }
}
