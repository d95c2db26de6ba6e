using System.Text;

namespace KvNode.Commands.Types.Json;

/// <summary>A path that <see cref="JsonPathParser"/> has read. <see cref="JsonPathWalk"/> finds its matches. Immutable; any thread.</summary>
internal sealed record JsonPath(PathSegment[] Segments)
{
    private const int ShownBytesMax = 200;

    /// <summary>It stands in a filter, and begins at the value that is tested.</summary>
    public bool IsRelative { get; init; }

    public bool IsRoot => Segments.Length == 0;

    /// <summary>It has only single names and indexes, and so at most one match.</summary>
    public bool IsSingular => Array.TrueForAll(Segments, static segment => segment is { Descends: false, Selectors: [PathSelector.Name or PathSelector.Index] });

    /// <summary>A legacy path has no <c>$</c> as its root. Commands answer one value for it, and no array.</summary>
    public static bool IsLegacy(ReadOnlySpan<byte> path) => path is not ([(byte)'$'] or [(byte)'$', (byte)'.' or (byte)'[' or <= (byte)' ', ..]);

    public static bool NamesRoot(ReadOnlySpan<byte> path) => path is [(byte)'$' or (byte)'.'];

    /// <summary>The error for a legacy path without a match. It has one character for each byte.</summary>
    public static string Missing(ReadOnlySpan<byte> path)
    {
        var shown = Encoding.Latin1.GetString(path[..Math.Min(path.Length, ShownBytesMax)]).Replace('\r', ' ').Replace('\n', ' ');
        return $"ERR Path '{(NamesRoot(path) ? "$" : !IsLegacy(path) ? shown : path[0] == '.' ? $"${shown}" : $"$.{shown}")}' does not exist";
    }
}

/// <summary>One step of a path.</summary>
/// <param name="Descends">It follows <c>..</c>, so it selects from all values below too.</param>
internal sealed record PathSegment(PathSelector[] Selectors, bool Descends);

/// <summary>Selects children of a value.</summary>
internal closed record PathSelector
{
    /// <param name="Text">A JSON string, as the stored text has it.</param>
    public sealed record Name(byte[] Text) : PathSelector;

    public sealed record Index(long At) : PathSelector;

    public sealed record Slice(long? Start, long? End, long Step) : PathSelector;

    /// <param name="Filter">Null: the wildcard.</param>
    public sealed record Each(PathFilter? Filter) : PathSelector;
}

/// <summary>The condition behind <c>?</c>.</summary>
internal closed record PathFilter
{
    /// <param name="IsOr">One term must hold. Otherwise all must.</param>
    public sealed record Junction(PathFilter[] Terms, bool IsOr) : PathFilter;

    public sealed record Not(PathFilter Term) : PathFilter;

    public sealed record Exists(JsonPath Path) : PathFilter;

    public sealed record Comparison(PathOperand Left, PathOperand Right, bool IfLess, bool IfEqual) : PathFilter;
}

/// <summary>One side of a comparison: either a path or a literal.</summary>
internal sealed record PathOperand(JsonPath? Path, byte[]? Literal);
