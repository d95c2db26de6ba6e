namespace KvNode.Storage;

/// <summary>The range of keys of a walk, and its direction.</summary>
/// <remarks>Bounds are byte strings in exact byte order. An empty <see cref="End"/> with <see cref="HasEnd"/> false means
/// "to the last key".</remarks>
public readonly ref struct KeyRange
{
    /// <summary>Inclusive lower bound; empty = from the first key (the empty key included).</summary>
    public ReadOnlySpan<byte> Start { get; init; }

    /// <summary>When true the key equal to <see cref="Start"/> is left out.</summary>
    public bool StartExclusive { get; init; }

    /// <summary>Exclusive upper bound, when <see cref="HasEnd"/>.</summary>
    public ReadOnlySpan<byte> End { get; init; }

    public bool HasEnd { get; init; }

    /// <summary>Walk from the last key of the range to the first.</summary>
    public bool Descending { get; init; }

    /// <summary>The least name behind all that begin with the prefix; null: there is none.</summary>
    public static byte[]? EndOf(ReadOnlySpan<byte> prefix) => prefix.TrimEnd(byte.MaxValue) is [.. var front, var last] ? [.. front, (byte)(last + 1)] : null;
}
