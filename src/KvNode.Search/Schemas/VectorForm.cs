using System.Numerics.Tensors;
using System.Runtime.InteropServices;

namespace KvNode.Search.Schemas;

internal enum VectorMetric
{
    L2,
    IP,
    Cosine,
}

/// <summary>The options of a vector field. An index has each vector as 32-bit floats, whatever its type is. Immutable; any thread.</summary>
internal sealed class VectorForm
{
    private const string Flat = "FLAT";
    private const string Hnsw = "HNSW";
    private const string Vamana = "SVS-VAMANA";

    private static readonly string[] HnswOptions = ["M", "EF_CONSTRUCTION", "EF_RUNTIME", "INITIAL_CAP", "BLOCK_SIZE", "EPSILON"];
    private static readonly string[] VamanaOptions = ["GRAPH_MAX_DEGREE", "CONSTRUCTION_WINDOW_SIZE", "SEARCH_WINDOW_SIZE", "TRAINING_THRESHOLD", "REDUCE", "EPSILON"];
    private static readonly string[] Compressions = ["LVQ4", "LVQ8", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"];

    // The options of Redis's own structures. Only FT.INFO has them.
    private readonly Dictionary<string, double> _noted = new(StringComparer.Ordinal);
    private readonly string _algorithm;
    private string? _compression;
    private VectorMetric? _metric;

    private VectorForm(string algorithm) => _algorithm = algorithm;

    /// <summary>A search may be approximate. SVS-VAMANA is taken as HNSW.</summary>
    public bool IsHnsw => _algorithm != Flat;

    public string Type { get; private set; } = "";

    public int Dimensions { get; private set; }

    public VectorMetric Metric => _metric.GetValueOrDefault();

    public int Bytes => Dimensions * BytesOf(Type);

    public static VectorForm Parse(SearchArgs args)
    {
        var algorithm = args.Option();
        if (algorithm == Vamana)
        {
            args.RequireSearchOptions(Vamana);
        }
        else if (algorithm is not (Flat or Hnsw))
        {
            throw args.Unknown();
        }

        var form = new VectorForm(algorithm);
        var options = args.Counted();
        while (options.HasMore)
        {
            form.ReadOption(options);
        }

        if (form.Bytes == 0 || form._metric is null)
        {
            throw new SearchException("Missing mandatory parameter: a vector field needs TYPE, DIM and DISTANCE_METRIC");
        }

        return form;
    }

    /// <summary>IEEE 754 defines each conversion, so all nodes get the same floats.</summary>
    /// <returns>False: the length is wrong, or a number is not finite.</returns>
    public bool TryRead(ReadOnlySpan<byte> bytes, Span<float> vector)
    {
        if (bytes.Length != Bytes)
        {
            return false;
        }

        var size = BytesOf(Type);
        if (size == sizeof(float))
        {
            bytes.CopyTo(MemoryMarshal.AsBytes(vector));
            return TensorPrimitives.IsFiniteAll<float>(vector);
        }

        var letter = Type[0];
        for (var i = 0; i < vector.Length; i++)
        {
            var number = bytes[(i * size)..];
            vector[i] = letter switch
            {
                'U' => number[0],
                'I' => (sbyte)number[0],
                'B' => BitConverter.Int32BitsToSingle(MemoryMarshal.Read<ushort>(number) << 16),
                _ when size == sizeof(double) => (float)MemoryMarshal.Read<double>(number),
                _ => (float)MemoryMarshal.Read<Half>(number),
            };
        }

        return TensorPrimitives.IsFiniteAll<float>(vector);
    }

    /// <summary>Its pairs in FT.INFO, with Redis's defaults.</summary>
    public IEnumerable<(string Name, object Value)> Describe()
    {
        yield return ("algorithm", _algorithm);
        yield return ("data_type", Type);
        yield return ("dim", (long)Dimensions);
        yield return ("distance_metric", Metric.ToString().ToUpperInvariant());
        if (_algorithm == Hnsw)
        {
            yield return ("M", (long)_noted.GetValueOrDefault("M", 16));
            yield return ("ef_construction", (long)_noted.GetValueOrDefault("EF_CONSTRUCTION", 200));
        }
        else if (_algorithm == Vamana)
        {
            yield return ("graph_max_degree", (long)_noted.GetValueOrDefault("GRAPH_MAX_DEGREE", 32));
            yield return ("construction_window_size", (long)_noted.GetValueOrDefault("CONSTRUCTION_WINDOW_SIZE", 200));
        }

        // RedisVL reads a schema back from these pairs, and has no name for the lack of compression.
        if (_compression is not null)
        {
            yield return ("compression", _compression);
            yield return ("training_threshold", (long)_noted.GetValueOrDefault("TRAINING_THRESHOLD", 10_240));
        }
    }

    private void ReadOption(SearchArgs options)
    {
        var option = options.Option();
        switch (option)
        {
            case "TYPE":
                Type = options.Option();
                if (BytesOf(Type) == 0)
                {
                    throw options.Unknown();
                }

                break;
            case "DIM":
                Dimensions = (int)options.Integer(1, SearchLimits.DimensionsMax);
                break;
            case "DISTANCE_METRIC":
                _metric = options.Option() switch
                {
                    "L2" => VectorMetric.L2,
                    "IP" => VectorMetric.IP,
                    "COSINE" => VectorMetric.Cosine,
                    _ => throw options.Unknown(),
                };
                break;
            case "COMPRESSION" when _algorithm == Vamana:
                _compression = Array.Find(Compressions, options.Take) ?? throw options.Bad($"Expected one of {string.Join(", ", Compressions)}");
                break;
            default:
                var known = _algorithm == Vamana ? VamanaOptions : HnswOptions;
                if (!known.Contains(option))
                {
                    throw options.Unknown();
                }

                _noted[option] = options.Number();
                break;
        }
    }

    private static int BytesOf(string type) => type switch { "FLOAT64" => 8, "FLOAT32" => 4, "FLOAT16" or "BFLOAT16" => 2, "INT8" or "UINT8" => 1, _ => 0 };
}
