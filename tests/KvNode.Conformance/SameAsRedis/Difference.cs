namespace KvNode.Conformance.SameAsRedis;

/// <summary>A script that KvNode answers otherwise than Redis does, on purpose. docs/reference/differences.md tells it to users.</summary>
public sealed record Difference(string Script, string Redis, string KvNode, string Reason)
{
    public static Difference[] All { get; } =
    [
        new("MSET b 1 a 2 c 3; KEYS * LIMIT 2", "-ERR wrong number of arguments for 'keys' command", "[\"a\", \"b\"]",
            "keys are in order, so KEYS can answer page by page"),
        new("SET n 0; INCRBYFLOAT n 0x10", "\"16\"", "-ERR value is not a valid float", "only decimal numbers are worth their code"),
        new("INCRBYFLOAT n 1e309; STRLEN n", ":309", ":0", "the cost of a number is bounded"),
        new("PFADD h a; PFCOUNT h; GETRANGE h 8 15", "\"\\x01\\x00\\x00\\x00\\x00\\x00\\x00\\x00\"", "\"\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x80\"",
            "PFCOUNT is a read: it does not store what it has counted"),
        new("PFADD h a; APPEND h x; PFADD h b", ":1", "-INVALIDOBJ Corrupted HLL object detected", "a damaged value is refused before it is changed"),
        new("XADD s 1 a 1; XADD s 2 a 1; XTRIM s MAXLEN ~ 1", ":0", ":1", "there are no nodes that could go as a whole"),
    ];

    public override string ToString() => Script;
}
