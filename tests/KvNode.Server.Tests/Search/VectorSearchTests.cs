using KvNode.Search;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

public sealed class VectorSearchTests : IDisposable
{
    private static readonly string[] Metrics = ["L2", "IP", "COSINE"];

    private readonly SearchNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("FLOAT64", "00000000000000C0", "9 3 2")]
    [InlineData("FLOAT32", "000000C0", "9 3 2")]
    [InlineData("FLOAT16", "00C2", "16 4 2")]
    [InlineData("BFLOAT16", "40C0", "16 4 2")]
    [InlineData("INT8", "FE", "9 3 2")]
    [InlineData("UINT8", "FE", "64009 -253 0")]
    [InlineData("UINT8", "00", "1 1 1")]
    public void EachTypeHasItsDistancesToOne(string type, string hex, string distances)
    {
        _node.Run($"FT.CREATE i ON JSON SCHEMA {Many(3, i => $"$ AS {Metrics[i]} VECTOR FLAT 6 TYPE {type} DIM 1 DISTANCE_METRIC {Metrics[i]}")}", "JSON.SET k $ [1]");
        Assert.Equal(distances, Many(3, i => Show(_node.Call("FT.SEARCH", "i", $"*=>[KNN 1 @{Metrics[i]} $q]", "PARAMS", "2", "q", Wire.Text(Convert.FromHexString(hex)))[2]![1])));
    }

    /// <summary>The vectors lie around 100 centers. The seed is fixed, because recall is a matter of chance.</summary>
    [Fact]
    public void SignCodesKeepTheRecallAmongManyCandidates()
    {
        const int Dimensions = 12;
        var random = new Random(1);
        float[][] centers = [.. Enumerable.Range(0, 100).Select(_ => Near(new float[Dimensions], 2))];
        float[][] vectors = [.. Enumerable.Range(0, SearchLimits.ExactUncodedVectorsMax + 2)
            .Select(i => i % 5 == 4 ? Near(centers[^1], 0.001f) : Near(centers[i % centers.Length], 1))];
        _node.Run($"FT.CREATE i SCHEMA {Many(3, static i => $"v AS {Metrics[i]} VECTOR HNSW 6 TYPE FLOAT32 DIM {Dimensions} DISTANCE_METRIC {Metrics[i]}")}");
        foreach (var some in vectors.Index().Chunk(1000))
        {
            _ = _node.Log.Apply([.. some.Select(static vector => CopyNode.Encode(["HSET", $"{vector.Index}", "v", Blob(vector.Item)]))]);
        }

        _node.Run("PEXPIRE 0 1");
        _node.Wait(1);
        Assert.DoesNotContain("0", Find("L2", vectors[0]));
        Assert.All(Metrics, metric => Assert.InRange(centers[..4].Average(center => Recall(metric, Near(center, 1))), 0.95, 1));

        // More vectors have the signs of the last center than the shortlist holds.
        Assert.InRange(Recall("L2", Near(centers[^1], 0.001f)), 0.95, 1);

        _node.Run("DEL 1");
        Assert.All(Metrics, metric => Assert.Equal(1, Recall(metric, centers[2])));

        float[] Near(float[] center, float spread) => Array.ConvertAll(center, coordinate => coordinate + (spread * (random.NextSingle() - 0.5f)));

        double Recall(string metric, float[] target) => Enumerable.Range(1, vectors.Length - 1).OrderBy(i => Distance(metric, vectors[i], target)).Take(10)
            .Select(static i => $"{i}").Intersect(Find(metric, target), StringComparer.Ordinal).Count() / 10.0;
    }

    private static double Distance(string metric, float[] left, float[] right)
    {
        var (dot, lefts, rights) = (0.0, 0.0, 0.0);
        for (var i = 0; i < left.Length; i++)
        {
            (dot, lefts, rights) = (dot + ((double)left[i] * right[i]), lefts + ((double)left[i] * left[i]), rights + ((double)right[i] * right[i]));
        }

        return metric switch { "L2" => lefts + rights - (2 * dot), "IP" => 1 - dot, _ => 1 - (dot / Math.Sqrt(lefts * rights)) };
    }

    private string[] Find(string metric, float[] target) =>
        [.. _node.Call([.. Words($"FT.SEARCH i `*=>[KNN 10 @{metric} $q]` NOCONTENT PARAMS 2 q"), Blob(target)]).AsArray().Skip(1).Select(Show)];
}
