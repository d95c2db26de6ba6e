using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using KvNode.Search.Records.Vectors;
using KvNode.Storage;

namespace KvNode.Search.Queries.Vectors;

/// <summary>Computes from a block of signs the distances that its vectors very likely exceed.</summary>
/// <remarks>Each four coordinates of the query have a table with their sums for all 16 patterns of signs. One shuffle looks up 16 vectors in it.</remarks>
internal sealed class SignBounds
{
    // So many standard deviations: a bound is wrong for 2.3 % of the vectors. That matters only for those that are barely among the results.
    private const float Deviations = 2;

    // The query is rounded to so many levels on each side of 0. Then eight entries of tables fit into a byte.
    private const int LevelMax = 7;

    // The variance of rounding is 1/12 of a level's square. It weighs 1 / (1 − 2/π) times as much as the query's own.
    private const float LevelVariance = 0.23f;

    // The rounding of the rotation, as a share of the query's length.
    private const float RotationError = 1e-6f;

    // The CPU's own prefetch stops at each page.
    private const int AheadBytes = 2048;

    private readonly CenteredQuery _query;
    private readonly Vector128<byte>[] _tables;
    private readonly Vector128<int>[] _sums;

    public SignBounds(CodeForm form, float[] query)
    {
        float[] rotated = [.. query];
        Rotation.Apply(rotated);
        _query = new CenteredQuery(form.Metric, rotated, CenteredQuery.UsualRounding);
        _tables = new Vector128<byte>[form.Width / 4];
        _sums = new Vector128<int>[form.BlockCodes / Vector128<int>.Count];
    }

    /// <param name="bounds">For all slots.</param>
    public void Compute(CodeBlock block, Span<float> bounds)
    {
        _query.MoveTo(block.Center);
        var width = _query.Residual.Length;
        var length = _query.ResidualLength;

        // The second step keeps the sum of all levels within 16 bits.
        var step = Math.Max(FixedMath.PeakOf(_query.Residual) / LevelMax, length * MathF.Sqrt(width) / (ushort.MaxValue - width));
        var total = FillTables(step);
        Sum(block);

        var noise = RotationError * _query.QueryLength;
        var doubt = (Deviations * MathF.Sqrt((length * length) + (LevelVariance * width * step * step))) + (2 * noise * MathF.Sqrt(width));
        var constant = Vector128.Create(_query.Constant - (_query.ProductWeight * noise * length));
        var termWeight = Vector128.Create(_query.TermWeight);
        var productWeight = Vector128.Create(_query.ProductWeight * 2 * step);
        var errorWeight = Vector128.Create(_query.ProductWeight * doubt);
        var middle = Vector128.Create(total / 2f);
        var terms = FixedMath.Fours(block[CodeColumn.Term]);
        var scales = FixedMath.Fours(block[CodeColumn.Scale]);
        var errors = FixedMath.Fours(block[CodeColumn.Error]);
        var targets = FixedMath.Fours(bounds);
        for (var i = 0; i < targets.Length; i++)
        {
            var products = (Vector128.ConvertToSingle(_sums[i]) - middle) * scales[i];
            targets[i] = constant + (termWeight * terms[i]) - (productWeight * products) - (errorWeight * errors[i]);
        }
    }

    /// <summary>Adds the entries for one byte of each vector of a group.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Add(ref byte codes, ref Vector128<byte> tables, nuint column, ref Vector128<byte> front, ref Vector128<byte> back)
    {
        var nibble = Vector128.Create((byte)15);
        var low = Unsafe.Add(ref tables, 2 * column);
        var high = Unsafe.Add(ref tables, (2 * column) + 1);
        var first = Vector128.LoadUnsafe(ref codes, column * CodeBlock.GroupCodes);
        var second = Vector128.LoadUnsafe(ref codes, (column * CodeBlock.GroupCodes) + 16);
        front += Vector128.ShuffleNative(low, first & nibble) + Vector128.ShuffleNative(high, (first.AsUInt16() >>> 4).AsByte() & nibble);
        back += Vector128.ShuffleNative(low, second & nibble) + Vector128.ShuffleNative(high, (second.AsUInt16() >>> 4).AsByte() & nibble);
    }

    /// <summary>Separates the sums of 16 lanes. <see cref="CodeBlock.LaneOf"/> makes them come out in the order of their slots.</summary>
    /// <param name="pairs">The sums of the even lanes, plus 256 times those of the odd ones.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Widen(Vector128<ushort> pairs, Vector128<ushort> odd, Span<Vector128<int>> sums)
    {
        var even = pairs - (odd << 8);
        sums[0] = even.AsInt32() << 16 >>> 16;
        sums[1] = odd.AsInt32() << 16 >>> 16;
        sums[2] = even.AsInt32() >>> 16;
        sums[3] = odd.AsInt32() >>> 16;
    }

    /// <summary>An entry is the sum of the absolute levels whose signs agree with its pattern.</summary>
    /// <returns>The sum of all absolute levels.</returns>
    private int FillTables(float step)
    {
        // Each has a 1 in the bytes whose index has a certain bit.
        const long All = 0x0101010101010101;
        const long First = 0x0100010001000100;
        const long Second = 0x0101000001010000;
        const long Third = 0x0101010100000000;
        var fours = FixedMath.Fours(_query.Residual.AsSpan());
        var halves = MemoryMarshal.Cast<Vector128<byte>, long>(_tables.AsSpan());
        var inverse = Vector128.Create(1 / step);
        var total = Vector128<int>.Zero;
        for (var i = 0; i < fours.Length; i++)
        {
            var levels = FixedMath.Round(fours[i] * inverse);
            var positive = Vector128.AndNot(levels, levels >> 31);
            var entries = (Vector128.Sum(positive) * All) - (levels[0] * First) - (levels[1] * Second) - (levels[2] * Third);
            halves[2 * i] = entries;
            halves[(2 * i) + 1] = entries - (levels[3] * All);
            total += positive + positive - levels;
        }

        return Vector128.Sum(total);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Sum(CodeBlock block)
    {
        var columns = _tables.Length / 2;
        var groups = block.Slots / CodeBlock.GroupCodes;
        var floats = MemoryMarshal.AsBytes(block[CodeColumn.Term]);
        ref var codes = ref MemoryMarshal.GetReference(block.Codes[..(block.Slots * columns)]);
        for (var group = 0; group < groups; group++)
        {
            // The three columns that are needed next arrive meanwhile.
            const int GroupBytes = CodeBlock.GroupCodes * sizeof(float);
            CacheLine.Prefetch(floats[..GroupBytes], 3 * group * GroupBytes);
            CacheLine.Prefetch(floats[..GroupBytes], ((3 * group) + 1) * GroupBytes);
            CacheLine.Prefetch(floats[..GroupBytes], ((3 * group) + 2) * GroupBytes);
            ref var tables = ref MemoryMarshal.GetArrayDataReference(_tables);
            Vector128<ushort> frontPairs = default, frontOdd = default, backPairs = default, backOdd = default;
            for (var column = 0; column < columns; column += 4)
            {
                CacheLine.Prefetch(MemoryMarshal.CreateReadOnlySpan(ref codes, 4 * CodeBlock.GroupCodes), AheadBytes);
                Vector128<byte> front = default, back = default;
                Add(ref codes, ref tables, 0, ref front, ref back);
                Add(ref codes, ref tables, 1, ref front, ref back);
                Add(ref codes, ref tables, 2, ref front, ref back);
                Add(ref codes, ref tables, 3, ref front, ref back);
                frontPairs += front.AsUInt16();
                frontOdd += front.AsUInt16() >>> 8;
                backPairs += back.AsUInt16();
                backOdd += back.AsUInt16() >>> 8;
                codes = ref Unsafe.Add(ref codes, 4 * CodeBlock.GroupCodes);
                tables = ref Unsafe.Add(ref tables, 8);
            }

            Widen(frontPairs, frontOdd, _sums.AsSpan(8 * group, 4));
            Widen(backPairs, backOdd, _sums.AsSpan((8 * group) + 4, 4));
        }
    }
}
