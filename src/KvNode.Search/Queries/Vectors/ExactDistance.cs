using System.Numerics.Tensors;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Vectors;

/// <summary>The distance that a result shows. Its last bits differ between CPUs, so it is never stored.</summary>
internal sealed class ExactDistance(VectorMetric metric, float[] target)
{
    private const float NearlyOne = 0.9999f;

    private float[]? _difference;

    public float To(ReadOnlySpan<float> vector)
    {
        if (metric == VectorMetric.L2)
        {
            // The square of TensorPrimitives.Distance would not be exact for whole numbers.
            _difference ??= new float[target.Length];
            TensorPrimitives.Subtract(vector, target, _difference);
            return TensorPrimitives.SumOfSquares(_difference);
        }

        var similarity = metric == VectorMetric.IP ? TensorPrimitives.Dot(vector, target) : Math.Clamp(TensorPrimitives.CosineSimilarity(vector, target), -1, 1);
        if (float.IsNaN(similarity))
        {
            // A vector of zeros has no direction.
            return 1;
        }

        // Rounding must not put the target itself outside a radius of 0.
        var isTarget = metric != VectorMetric.IP && similarity > NearlyOne && vector.SequenceEqual(target);
        return isTarget ? 0 : 1 - similarity;
    }
}
