namespace KvNode.Server.Tests;

/// <summary>Random vectors. A seed gives the same ones on each CPU.</summary>
internal sealed class VectorSamples
{
    private static readonly float[] Scales = [0, 1e-44f, 1e-30f, 1e-22f, 1e-18f, 1e-12f, 1e-6f, 1, 1e6f, 1e13f, 1e15f, 1e19f, 3e38f];

    private readonly Random _random;
    private readonly float[][] _centers;

    public VectorSamples(Random random, int dimensions)
    {
        _random = random;
        _centers = [.. Enumerable.Range(0, 20).Select(_ => Near(new float[dimensions], 1))];
    }

    public float[] Center => _centers[_random.Next(_centers.Length)];

    public float Scale => Scales[_random.Next(Scales.Length)];

    public static float[] Times(float[] vector, float factor) => Array.ConvertAll(vector, coordinate => coordinate * factor);

    public float[] Near(float[] center, float spread) => Array.ConvertAll(center, coordinate => coordinate + (spread * (_random.NextSingle() - 0.5f)));

    public float[] Clustered(float offset) => Array.ConvertAll(Near(Center, 1), coordinate => coordinate + offset);

    /// <summary>With duplicates, near duplicates, whole numbers, and zero, tiny and huge vectors.</summary>
    public float[] Odd() => _random.Next(10) switch
    {
        0 => Center,
        1 => Near(Center, 1e-6f),
        2 => Array.ConvertAll(Center, static coordinate => (float)MathF.Sign(coordinate)),
        3 => Times(Center, Scale),
        _ => Clustered(0),
    };
}
