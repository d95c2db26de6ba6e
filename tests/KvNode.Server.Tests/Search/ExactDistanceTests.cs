using KvNode.Search.Queries.Vectors;
using KvNode.Search.Schemas;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ExactDistanceTests
{
    [Fact]
    public void TheCosineDistanceOfAVectorToItselfIsZero()
    {
        var random = new Random(1);
        for (var dimensions = 1; dimensions <= 100; dimensions++)
        {
            float[] vector = [.. Enumerable.Range(0, dimensions).Select(_ => random.NextSingle())];
            Assert.Equal(0, new ExactDistance(VectorMetric.Cosine, vector).To(vector));
        }
    }
}
