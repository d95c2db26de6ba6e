namespace KvNode.Scripts.Execution;

/// <summary>The settings of <c>cjson</c> that a script may change. Each run begins with the defaults, so that no node
/// remembers another state.</summary>
internal sealed class JsonSettings
{
    /// <summary>Deeper data would not fit on the stack, whatever the script has chosen.</summary>
    public const int DepthMax = 1000;

    /// <summary>How the encoder treats infinity and "not a number".</summary>
    public InvalidNumbers EncodedInvalidNumbers { get; set; } = InvalidNumbers.Refused;

    public bool DecodesInvalidNumbers { get; set; } = true;

    /// <summary>A decoded array gets a metatable by which the encoder knows it, also when it is empty.</summary>
    public bool MarksArrays { get; set; }

    public int EncodeDepthMax { get; set; } = DepthMax;

    public int DecodeDepthMax { get; set; } = DepthMax;

    public int NumberDigits { get; set; } = 14;

    /// <summary>A setting without any effect: what a buffer keeps is the library's own affair.</summary>
    public bool KeepsBuffer { get; set; } = true;

    /// <summary>A table with too many holes becomes an object instead of an error.</summary>
    public bool ConvertsSparseArrays { get; set; }

    /// <summary>An array may be so many times longer than its elements; 0 for any length.</summary>
    public int SparseRatio { get; set; } = 2;

    /// <summary>Shorter arrays may have any holes.</summary>
    public int SparseLengthMin { get; set; } = 10;
}

internal enum InvalidNumbers
{
    Refused,
    Written,
    Null,
}
