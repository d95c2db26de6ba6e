namespace KvNode.Protocol.Rdb;

/// <summary>Names for what other servers write and KvNode may not have. People read them.</summary>
internal static class RdbNames
{
    // The id of a module's type has nine of these letters, 6 bits each, and then 10 bits of a version.
    private const string Letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    private const int NameLetters = 9;

    /// <param name="value">The type byte, and at least the beginning of the value.</param>
    public static string OfValue(ReadOnlySpan<byte> value) => value[0] switch
    {
        RdbTypes.Module => OfModule(value[1..]) is var module && module == "vectorset" ? "vector set" : $"value of the module type {module}",
        RdbTypes.Array => "array",
        var type when RdbTypes.HasFieldTimes(type) => "hash whose fields expire",
        var type => $"value of type {type}",
    };

    /// <param name="data">A module's data, which begins with its id.</param>
    public static string OfModule(ReadOnlySpan<byte> data) => !new RdbReader(data).TryReadNumber(out var id) ? "?"
        : string.Concat(Enumerable.Range(1, NameLetters).Select(letter => Letters[(int)((id >> (64 - (6 * letter))) & 0x3F)]));
}
