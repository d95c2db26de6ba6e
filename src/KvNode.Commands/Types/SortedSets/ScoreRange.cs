namespace KvNode.Commands.Types.SortedSets;

/// <summary>Scores from one bound to the other.</summary>
internal readonly record struct ScoreRange(double Min, double Max)
{
    public static ScoreRange All => new(double.NegativeInfinity, double.PositiveInfinity);

    /// <summary>The lower bound is not in the range.</summary>
    public bool MinExclusive { get; init; }

    /// <summary>The upper bound is not in the range.</summary>
    public bool MaxExclusive { get; init; }

    public bool IsEmpty => !(Min <= Max) || (Min == Max && (MinExclusive || MaxExclusive));
}
