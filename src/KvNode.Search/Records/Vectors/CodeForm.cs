using KvNode.Search.Schemas;

namespace KvNode.Search.Records.Vectors;

/// <summary>The shape of a vector field's codes. PERSISTED.</summary>
internal readonly struct CodeForm(VectorForm form)
{
    private const int BlockBytesMax = 384 * 1024;
    private const int BlockCodesMax = 1024;
    private const int SignDimensionsMin = 64;

    // Within these, no distance overflows, and underflow spoils no cosine.
    private const float SquaresMax = 1e30f;
    private const float CosineSquaresMin = 1e-24f;

    public VectorMetric Metric => form.Metric;

    /// <summary>The dimensions, with zeros up to a multiple of 32.</summary>
    public int Width { get; } = (form.Dimensions + 31) & ~31;

    /// <summary>A full block has so many vectors.</summary>
    public int BlockCodes => Math.Clamp(BlockBytesMax / Width / CodeBlock.GroupCodes * CodeBlock.GroupCodes, CodeBlock.GroupCodes, BlockCodesMax);

    /// <summary>Few signs tell too little, and the bytes of such a vector are few anyway.</summary>
    public bool HasSigns => form.IsHnsw && form.Dimensions >= SignDimensionsMin;

    /// <summary>Copies a vector as codes see it: padded, and of length 1 for the cosine.</summary>
    /// <returns>False: no bound holds for a vector of its length, and the target has zeros.</returns>
    public bool TryPrepare(ReadOnlySpan<float> vector, Span<float> target)
    {
        vector.CopyTo(target);
        target[vector.Length..].Clear();
        var squares = FixedMath.Dot(target, target);
        if (squares > SquaresMax || (Metric == VectorMetric.Cosine && squares < CosineSquaresMin))
        {
            target.Clear();
            return false;
        }

        if (Metric == VectorMetric.Cosine)
        {
            FixedMath.Scale(target, 1 / MathF.Sqrt(squares));
        }

        return true;
    }
}
