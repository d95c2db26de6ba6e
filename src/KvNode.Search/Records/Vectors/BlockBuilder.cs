using System.Buffers;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using KvNode.Search.Schemas;

namespace KvNode.Search.Records.Vectors;

/// <summary>Makes the <see cref="CodeBlock"/>s of some vectors. All that it computes is PERSISTED, with the rules of <see cref="FixedMath"/>.</summary>
internal sealed class BlockBuilder(CodeForm form) : IDisposable
{
    private const int CenterSamples = 128;

    private readonly float[] _vectors = ArrayPool<float>.Shared.Rent(form.BlockCodes * form.Width);
    private readonly long[] _numbers = new long[form.BlockCodes];
    private readonly Kind[] _kinds = new Kind[form.BlockCodes];
    private readonly float[] _center = new float[form.Width];
    private readonly float[] _residual = new float[form.Width];
    private ArraySegment<byte> _bytes;
    private ArraySegment<byte> _signs;

    private enum Kind : byte
    {
        Plain,

        // All zeros, under the cosine. Applications store many of these in place of missing embeddings.
        WithoutDirection,
        Unbounded,
    }

    public int Count { get; private set; }

    public bool IsFull => Count == _numbers.Length;

    public long LastNumber => _numbers[Count - 1];

    /// <summary>After <see cref="Build"/>.</summary>
    public ReadOnlySpan<byte> Bytes => _bytes;

    /// <inheritdoc cref="Bytes"/>
    public ReadOnlySpan<byte> Signs => _signs;

    /// <param name="number">Greater than those before.</param>
    public void Add(long number, ReadOnlySpan<byte> stored)
    {
        var vector = MemoryMarshal.Cast<byte, float>(stored);
        if (!form.TryPrepare(vector, VectorAt(Count)))
        {
            _kinds[Count] = vector.ContainsAnyExcept(0f) ? Kind.Unbounded : Kind.WithoutDirection;
        }

        _numbers[Count++] = number;
    }

    public void Build()
    {
        FindCenter();
        _bytes = Begin(_center, form.Width);
        if (form.HasSigns)
        {
            _center.CopyTo(_residual, 0);
            Rotation.Apply(_residual);
            _signs = Begin(_residual, form.Width / 8);
        }

        for (var slot = 0; slot < Count; slot++)
        {
            FixedMath.AddScaled(VectorAt(slot), -1, _center, _residual);
            var squares = FixedMath.Dot(_residual, _residual);
            var term = form.Metric == VectorMetric.IP ? FixedMath.Dot(_residual, _center) : squares;
            if (_kinds[slot] == Kind.WithoutDirection)
            {
                // Its distance is that of a vector at a right angle.
                term += 1;
            }

            WriteBytes(slot, term, squares);
            if (form.HasSigns)
            {
                WriteSigns(slot, term, squares);
            }
        }
    }

    public void Dispose()
    {
        ArrayPool<float>.Shared.Return(_vectors);
        ArrayPool<byte>.Shared.Return(_bytes.Array ?? []);
        ArrayPool<byte>.Shared.Return(_signs.Array ?? []);
    }

    private Span<float> VectorAt(int slot) => _vectors.AsSpan(slot * form.Width, form.Width);

    /// <summary>The mean of a sample without its farthest quarter, because one huge vector would move the plain mean away from all others.</summary>
    private void FindCenter()
    {
        var samples = new (float Squares, int Slot)[Math.Min(Count, CenterSamples)];
        var random = new SeededRandom(1);
        for (var i = 0; i < samples.Length; i++)
        {
            samples[i].Slot = (i * Count / samples.Length) + random.Next(Count / samples.Length);
        }

        Average(samples);
        foreach (ref var sample in samples.AsSpan())
        {
            FixedMath.AddScaled(VectorAt(sample.Slot), -1, _center, _residual);
            sample.Squares = FixedMath.Dot(_residual, _residual);
        }

        Array.Sort(samples);
        Average(samples.AsSpan(0, samples.Length - (samples.Length / 4)));
    }

    private void Average(ReadOnlySpan<(float Squares, int Slot)> samples)
    {
        Array.Clear(_center);
        foreach (var sample in samples)
        {
            FixedMath.AddScaled(_center, 1f / samples.Length, VectorAt(sample.Slot), _center);
        }
    }

    private ArraySegment<byte> Begin(ReadOnlySpan<float> center, int codeBytes)
    {
        var layout = new CodeBlock(BitConverter.GetBytes(Count), form.Width);
        var length = layout.CodesAt + (layout.Slots * codeBytes);
        var record = new ArraySegment<byte>(ArrayPool<byte>.Shared.Rent(length), 0, length);
        record.AsSpan().Clear();
        MemoryMarshal.Write(record.AsSpan(), Count);
        MemoryMarshal.AsBytes(center).CopyTo(record.AsSpan(CodeBlock.CenterAt));
        MemoryMarshal.AsBytes(_numbers.AsSpan(0, Count)).CopyTo(record.AsSpan(layout.NumbersAt));
        return record;
    }

    private void WriteBytes(int slot, float term, float squares)
    {
        var codesAt = new CodeBlock(_bytes, form.Width).CodesAt;
        var code = MemoryMarshal.Cast<byte, Vector128<short>>(_bytes.AsSpan(codesAt + (slot * form.Width), form.Width));
        var fours = FixedMath.Fours(_residual.AsSpan());
        var scale = FixedMath.PeakOf(_residual) / sbyte.MaxValue;
        var inverse = Vector128.Create(1 / scale);
        var errors = Vector128<float>.Zero;
        for (var i = 0; i < fours.Length; i += 2)
        {
            var first = fours[i] * inverse;
            var second = fours[i + 1] * inverse;
            var firstLevels = FixedMath.Round(first);
            var secondLevels = FixedMath.Round(second);
            first -= Vector128.ConvertToSingle(firstLevels);
            second -= Vector128.ConvertToSingle(secondLevels);
            errors += (first * first) + (second * second);
            var levels = Vector128.Narrow(firstLevels, secondLevels) << 8;
            code[i / 4] |= i % 4 == 0 ? levels >>> 8 : levels;
        }

        WriteColumns(_bytes, slot, term, scale, scale * MathF.Sqrt(FixedMath.Sum(errors)), squares);
    }

    /// <summary>The scale and the deviation are those of RaBitQ's unbiased estimator (Gao and Long, 2024).</summary>
    private void WriteSigns(int slot, float term, float squares)
    {
        Rotation.Apply(_residual);
        var groupAt = (slot & -CodeBlock.GroupCodes) * form.Width / 8;
        var code = _signs.AsSpan(new CodeBlock(_signs, form.Width).CodesAt + groupAt + CodeBlock.LaneOf(slot));
        var fours = FixedMath.Fours(_residual.AsSpan());
        var magnitudes = Vector128<float>.Zero;
        for (var i = 0; i < fours.Length; i += 2)
        {
            // A set bit is a negative coordinate.
            code[i / 2 * CodeBlock.GroupCodes] = (byte)(fours[i].ExtractMostSignificantBits() | (fours[i + 1].ExtractMostSignificantBits() << 4));
            magnitudes += Vector128.Abs(fours[i]) + Vector128.Abs(fours[i + 1]);
        }

        var scale = squares / (FixedMath.Sum(magnitudes) + FixedMath.LengthMin);
        var variance = Math.Max(0, (scale * scale) - (squares / form.Width));
        WriteColumns(_signs, slot, term, scale, MathF.Sqrt(variance), squares);
    }

    private void WriteColumns(Span<byte> record, int slot, float term, float scale, float error, float squares)
    {
        var layout = new CodeBlock(record, form.Width);
        var own = record[(slot * sizeof(float))..];
        MemoryMarshal.Write(own[layout.StartOf(CodeColumn.Term)..], term);
        MemoryMarshal.Write(own[layout.StartOf(CodeColumn.Scale)..], scale);
        MemoryMarshal.Write(own[layout.StartOf(CodeColumn.Error)..], _kinds[slot] == Kind.Unbounded ? float.PositiveInfinity : error + FixedMath.LengthMin);
        MemoryMarshal.Write(own[layout.StartOf(CodeColumn.Length)..], FixedMath.LengthOf(squares));
    }
}
