using System.Security.Cryptography;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>The records of an index are a part of the log's meaning. They are the same on each processor, and a change needs a new cluster level.</summary>
public sealed class IndexRecordTests
{
    [Fact]
    public void AFixedLogGivesFrozenRecords()
    {
        using var node = new SearchNode();
        var random = new Random(1);
        (string Type, int Dimensions)[] forms = [("FLOAT64", 96), ("FLOAT32", 192), ("FLOAT16", 384), ("BFLOAT16", 384), ("INT8", 768), ("UINT8", 768)];
        string[] numbers = ["-0.0", "0.1", "1e-45", "3e38", "-3e38", "16777217", "9007199254740993"];
        node.Run(
            "FT.CREATE i SCHEMA t TAG SORTABLE INDEXEMPTY t AS cased TAG SEPARATOR ; CASESENSITIVE n NUMERIC g GEO INDEXMISSING w TEXT t AS words TEXT g AS kept TAG SORTABLE NOINDEX "
                + string.Join(' ', forms.Select(static form => $"v AS {form.Type} VECTOR HNSW 6 TYPE {form.Type} DIM {form.Dimensions} DISTANCE_METRIC L2")),
            "FT.CREATE j ON JSON STOPWORDS 1 Red SCHEMA $..t TAG $.v[*] NUMERIC $.w TEXT INDEXEMPTY SORTABLE $.g GEO $.v VECTOR HNSW 6 TYPE FLOAT32 DIM 5 DISTANCE_METRIC COSINE");
        for (var i = 0; i < 70; i++)
        {
            // Without the highest bit of its exponent each float is finite.
            var vector = Many(768, _ => $"{(char)(random.Next(256) & 0xbf)}", "");
            var place = $"{random.Next(-179, 179)}.{i},{random.Next(-84, 84)}.{i}";
            _ = node.Call("HSET", $"h{i}", "t", $" Red;{i},,\0\u00c3\u0084\u00ff", "n", numbers[i % 7], "g", place, "w", $@"The red RED a\-b {i % 3}", "v", vector);
            node.Run($$"""JSON.SET j{{i}} $ `{"t":[true,null,"A,b"],"o":{"t":"\u00c4"},"w":["the red {{i}}",""],"g":"{{place}}","v":[{{Many(5, _ => numbers[random.Next(7)], ",")}}]}`""");
        }

        node.Run("DEL h31 j32", "HDEL h1 g v", "HSET h2 n x", "HSET h3 n -inf", "JSON.SET j2 $.v[0] 1e39", "PEXPIRE h4 50", "RENAME j5 j6");
        Assert.Equal(("68", "67"), (node.Info("num_docs"), node.Info("num_docs", "j")));
        var records = CopyNode.Encode(node.Records().Concat(node.Records("j")).SelectMany(static record => (string[])[record.Name, record.Value]));
        Assert.Equal("6F42EAF2EE65A7B4F094B6C8429CB028", Convert.ToHexString(SHA256.HashData(records), 0, 16));
    }
}
