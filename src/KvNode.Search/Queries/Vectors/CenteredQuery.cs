using KvNode.Search.Records.Vectors;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Vectors;

/// <summary>A query as it is seen from the center of a block. It gives all metrics one form. The computed distance of a vector with the residual r is at least
/// <code>Constant + TermWeight × term − ProductWeight × (r · Residual) − LengthWeight × |r|</code></summary>
/// <param name="query">See <see cref="CodeForm.TryPrepare"/>.</param>
/// <param name="rounding">The relative error of a sum of floats for which the weights allow, both in the distance and in its bound.</param>
internal sealed class CenteredQuery(VectorMetric metric, float[] query, float rounding)
{
    /// <summary>The rounding that sums have in practice.</summary>
    public const float UsualRounding = 4 * Roundoff;

    private const float Roundoff = 1f / (1 << 24);
    private const float Underflow = 1e-30f;
    private const float CenterSquaresMin = 1e-12f;

    public float QueryLength { get; } = FixedMath.LengthOf(FixedMath.Dot(query, query));

    public float[] Residual { get; } = new float[query.Length];

    public float ResidualLength { get; private set; }

    public float Constant { get; private set; }

    public float TermWeight { get; private set; }

    public float ProductWeight => metric == VectorMetric.L2 ? 2 : 1;

    public float LengthWeight { get; private set; }

    /// <summary>The worst case of a sum in at least four lanes, with room for the operations around it.</summary>
    public static float WorstRounding(int width) => ((width / 4) + 32) * Roundoff;

    public void MoveTo(ReadOnlySpan<float> center)
    {
        if (metric == VectorMetric.IP)
        {
            Project(center);
            return;
        }

        // |x − q|² = |r|² + |u|² − 2 r · u. For vectors of length 1, half of that is the cosine distance.
        FixedMath.AddScaled(query, -1, center, Residual);
        var squares = FixedMath.Dot(Residual, Residual);
        ResidualLength = FixedMath.LengthOf(squares);
        TermWeight = ProductWeight / 2 * (1 - (8 * rounding));
        Constant = (TermWeight * squares) - (metric == VectorMetric.Cosine ? 2 * rounding : Underflow);
    }

    /// <summary>With q = a c + u, x · q = c · q + a r · c + r · u. The projection makes u shortest, whatever scale the query has.</summary>
    private void Project(ReadOnlySpan<float> center)
    {
        var product = FixedMath.Dot(center, query);
        var squares = FixedMath.Dot(center, center);
        TermWeight = squares < CenterSquaresMin ? 0 : -product / squares;
        FixedMath.AddScaled(query, TermWeight, center, Residual);
        ResidualLength = FixedMath.LengthOf(FixedMath.Dot(Residual, Residual));
        LengthWeight = 3 * rounding * QueryLength;
        Constant = 1 - product - (LengthWeight * FixedMath.LengthOf(squares)) - (8 * Roundoff);
    }
}
