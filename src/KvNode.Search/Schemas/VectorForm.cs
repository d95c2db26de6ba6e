using System.Runtime.InteropServices;

namespace KvNode.Search.Schemas;

internal enum VectorMetric
{
    L2,
    IP,
    Cosine,
}

/// <summary>The options of a vector field. An index has each vector as 32-bit floats, whatever its type is.</summary>
/// <param name="Noted">The options of Redis's own structures. Only FT.INFO has them.</param>
internal sealed record VectorForm(bool IsHnsw, string Type, int Dimensions, VectorMetric Metric, Dictionary<string, double> Noted)
{
    public int Bytes => Dimensions * BytesOf(Type);

    public static VectorForm Parse(SearchArgs args)
    {
        var isHnsw = args.Option() switch { "FLAT" => false, "HNSW" => true, _ => throw args.Unknown("SVS-VAMANA") };
        var (options, noted) = (args.Counted(), new Dictionary<string, double>(StringComparer.Ordinal));
        var (type, dimensions, metric) = ((string?)null, 0, (VectorMetric?)null);
        while (options.HasMore)
        {
            switch (options.Option())
            {
                case "TYPE":
                    type = options.Option() is var name && BytesOf(name) > 0 ? name : throw options.Unknown();
                    break;
                case "DIM":
                    dimensions = (int)options.Integer(1, SearchLimits.DimensionsMax);
                    break;
                case "DISTANCE_METRIC":
                    metric = options.Option() switch { "L2" => VectorMetric.L2, "IP" => VectorMetric.IP, "COSINE" => VectorMetric.Cosine, _ => throw options.Unknown() };
                    break;
                case var option:
                    noted[option] = option is "M" or "EF_CONSTRUCTION" or "EF_RUNTIME" or "INITIAL_CAP" or "BLOCK_SIZE" or "EPSILON" ? options.Number() : throw options.Unknown();
                    break;
            }
        }

        return type is not null && dimensions > 0 && metric is not null
            ? new VectorForm(isHnsw, type, dimensions, metric.Value, noted)
            : throw new SearchException("Missing mandatory parameter: a vector field needs TYPE, DIM and DISTANCE_METRIC");
    }

    /// <summary>IEEE 754 defines each conversion, so all nodes get the same floats.</summary>
    /// <returns>False: the length is wrong, or a number is not finite.</returns>
    public bool TryRead(ReadOnlySpan<byte> bytes, Span<float> vector)
    {
        var (isRight, size, letter) = (bytes.Length == Bytes, BytesOf(Type), Type[0]);
        for (var i = 0; isRight && i < vector.Length; i++)
        {
            var number = bytes[(i * size)..];
            isRight = float.IsFinite(vector[i] = size switch
            {
                sizeof(float) => MemoryMarshal.Read<float>(number),
                sizeof(double) => (float)MemoryMarshal.Read<double>(number),
                sizeof(byte) => letter == 'U' ? number[0] : (sbyte)number[0],
                _ => letter == 'B' ? BitConverter.Int32BitsToSingle(MemoryMarshal.Read<ushort>(number) << 16) : (float)MemoryMarshal.Read<Half>(number),
            });
        }

        return isRight;
    }

    private static int BytesOf(string type) => type switch { "FLOAT64" => 8, "FLOAT32" => 4, "FLOAT16" or "BFLOAT16" => 2, "INT8" or "UINT8" => 1, _ => 0 };
}
