using System.Runtime.InteropServices;
using KvNode.Search;
using KvNode.Search.Queries.Vectors;
using KvNode.Search.Records.Vectors;
using KvNode.Search.Schemas;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The bounds that one block gives, against the computed distances.</summary>
public sealed class VectorBoundTests
{
    private const int Count = 31;

    public static MatrixTheoryData<string, int> ByteForms => new(["L2", "IP", "COSINE"], [1, 2, 33, 512, SearchLimits.DimensionsMax]);

    public static MatrixTheoryData<string, int> SignForms => new(["L2", "IP", "COSINE"], [64, 384, 990, SearchLimits.DimensionsMax]);

    [Theory]
    [MemberData(nameof(ByteForms))]
    public void NoDistanceIsBelowTheBoundOfItsBytes(string metric, int dimensions) => Seeds.Run(nameof(NoDistanceIsBelowTheBoundOfItsBytes), random =>
    {
        var form = FormOf(metric, dimensions);
        var samples = new VectorSamples(random, dimensions);
        var query = new float[form.Width];
        var bounds = new float[Count];
        for (var round = 0; round < 6 + (60_000 / form.Width); round++)
        {
            var center = samples.Center;
            var scale = samples.Scale;
            var spread = MathF.Pow(10, -random.Next(9));
            float[][] vectors = [.. Enumerable.Range(0, Count).Select(_ => round % 3 == 0 ? samples.Odd() : VectorSamples.Times(samples.Near(center, spread), scale))];
            using var builder = Build(form, vectors);
            foreach (var target in (float[][])[vectors[0], samples.Odd(), VectorSamples.Times(center, -samples.Scale)])
            {
                if (form.TryPrepare(target, query))
                {
                    var bytes = new ByteBounds(new CenteredQuery(form.Metric, query, CenteredQuery.WorstRounding(form.Width)));
                    bytes.Compute(new CodeBlock(builder.Bytes, form.Width), [.. Enumerable.Range(0, Count)], bounds);
                    var exact = new ExactDistance(form.Metric, target);
                    Assert.All(vectors, (vector, slot) => Assert.InRange(bounds[slot], float.NegativeInfinity, exact.To(vector)));
                }
            }
        }
    });

    /// <summary>Half of the rounds have vectors with few coordinates, whose signs tell nothing without the rotation.</summary>
    [Theory]
    [MemberData(nameof(SignForms))]
    public void FewDistancesAreBelowTheBoundsOfTheirSigns(string metric, int dimensions)
    {
        const int Rounds = 4;
        const int Queries = 16;
        var form = FormOf(metric, dimensions);
        var random = new Random(1);
        var samples = new VectorSamples(random, dimensions);
        var query = new float[form.Width];
        var bounds = new float[CodeBlock.GroupCodes];
        var below = 0;
        for (var round = 0; round < Rounds; round++)
        {
            float[][] vectors = [.. Enumerable.Range(0, Count + Queries).Select(_ => round % 2 == 0 ? samples.Clustered(round) : Sparse())];
            using var builder = Build(form, vectors[..Count]);
            foreach (var target in vectors[Count..])
            {
                Assert.True(form.TryPrepare(target, query));
                new SignBounds(form, query).Compute(new CodeBlock(builder.Signs, form.Width), bounds);
                var exact = new ExactDistance(form.Metric, target);
                below += Enumerable.Range(0, Count).Count(slot => exact.To(vectors[slot]) < bounds[slot]);
            }
        }

        Assert.InRange((double)below / (Rounds * Queries * Count), 0.005, 0.04);

        float[] Sparse()
        {
            var vector = new float[dimensions];
            vector[random.Next(dimensions)] = 1;
            vector[random.Next(dimensions)] = 2;
            return vector;
        }
    }

    private static CodeForm FormOf(string metric, int dimensions) =>
        new(VectorForm.Parse(new SearchArgs([.. SearchNode.Words($"HNSW 6 TYPE FLOAT32 DIM {dimensions} DISTANCE_METRIC {metric}").Select(Wire.Bytes)], 0)));

    private static BlockBuilder Build(CodeForm form, float[][] vectors)
    {
        var builder = new BlockBuilder(form);
        foreach (var (number, vector) in vectors.Index())
        {
            builder.Add(number, MemoryMarshal.AsBytes(vector.AsSpan()));
        }

        builder.Build();
        return builder;
    }
}
