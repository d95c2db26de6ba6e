using System.Numerics.Tensors;
using KvNode.Search.Schemas;

namespace KvNode.Search.Queries.Vectors;

/// <summary>The distance that a result shows. Its last bits differ between CPUs, so it is never stored.</summary>
internal sealed class ExactDistance(VectorMetric metric, float[] target)
{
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

        // A vector of zeros has no direction.
        var similarity = metric == VectorMetric.IP ? TensorPrimitives.Dot(vector, target) : Math.Clamp(TensorPrimitives.CosineSimilarity(vector, target), -1, 1);
        return float.IsNaN(similarity) ? 1 : 1 - similarity;
    }
}
