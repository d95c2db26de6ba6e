using System.Globalization;
using System.Runtime.InteropServices;
using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance.Processors;

/// <summary>Random documents for indexes with each kind of field, each type of vector and each metric.</summary>
/// <remarks>An index packs its vectors into blocks from 128 documents on, and its words from 1,024 on. A vector has sign codes from 64 dimensions on.</remarks>
internal sealed class IndexedDocuments(Random random)
{
    private const int Dimensions = 70;
    private const int Keys = 4000;

    private static readonly string[] Words = "running runs größer Straße İstanbul ÅNGSTRÖM ǅ 北京 the quick brown foxes".Split(' ');

    // Squares of the outer ones underflow or overflow.
    private static readonly double[] Scales = [1, 1, 1, 1, 1, 1, 0, 1e-42, 1e-20, 1e-9, 1e4, 1e14, 3e38];

    public static string[] Indexes { get; } =
    [
        $"FT.CREATE hashes PREFIX 1 doc: SCORE 0.3 SCHEMA text TEXT WEIGHT 1.7 tag TAG x NUMERIC SORTABLE place GEO {Field("single", "HNSW", "FLOAT32", "COSINE")} "
            + $"{Field("double", "HNSW", "FLOAT64", "L2")} {Field("half", "FLAT", "FLOAT16", "IP")} {Field("brain", "HNSW", "BFLOAT16", "IP")} {Field("byte", "FLAT", "INT8", "COSINE")}",
        $"FT.CREATE documents ON JSON PREFIX 1 json: SCHEMA $.x AS x NUMERIC {Field("$.vector", "HNSW", "FLOAT32", "L2")}",
        "FT.CREATE logarithms PREFIX 1 doc: FILTER exp(log(abs(@x)))<=abs(@x) SCHEMA x NUMERIC",
        "FT.CREATE powers PREFIX 1 doc: FILTER 2^log2(abs(@x))<=sqrt(@x*@x) SCHEMA x NUMERIC",
        "FT.CREATE conversions PREFIX 1 doc: FILTER strlen(substr(to_str(@x%7),@x,@x/@x))<=dayofweek(abs(@x)%1000000) SCHEMA x NUMERIC",
    ];

    /// <summary>Writes a hash and a JSON document, which may exist, and sometimes deletes two others.</summary>
    public IEnumerable<RespArgument[]> Next()
    {
        var scale = Scales[random.Next(Scales.Length)];
        var plain = Array.ConvertAll(new double[Dimensions], _ => (2 * random.NextDouble()) - 1);
        var vector = Array.ConvertAll(plain, coordinate => coordinate * scale);
        yield return
        [
            "HSET", $"doc:{random.Next(Keys)}", "text", string.Join(' ', random.GetItems(Words, random.Next(1, 9))), "tag", Words[random.Next(Words.Length)],
            "x", Script.Fill("{any double}", random), "place", Script.Fill("{longitude},{latitude}", random),
            "single", Bytes(vector, static x => (float)x), "double", Bytes(vector, static x => x), "half", Bytes(scale < 1e5 ? vector : plain, static x => (Half)x),
            "brain", Bytes(vector, static x => (ushort)(BitConverter.SingleToUInt32Bits((float)x) >> 16)), "byte", Bytes(plain, static x => (sbyte)(x * 127)),
        ];

        var coordinates = string.Join(',', vector.Select(static x => x.ToString("R", CultureInfo.InvariantCulture)));
        yield return ["JSON.SET", $"json:{random.Next(Keys)}", "$", $$"""{"x":{{Script.Fill("{finite double}", random)}},"vector":[{{coordinates}}]}"""];
        if (random.Next(10) == 0)
        {
            yield return ["DEL", $"doc:{random.Next(Keys)}", $"json:{random.Next(Keys)}"];
        }
    }

    private static string Field(string name, string algorithm, string type, string metric) => $"{name} VECTOR {algorithm} 6 TYPE {type} DIM {Dimensions} DISTANCE_METRIC {metric}";

    private static byte[] Bytes<T>(double[] vector, Converter<double, T> convert)
        where T : struct => MemoryMarshal.AsBytes(Array.ConvertAll(vector, convert).AsSpan()).ToArray();
}
