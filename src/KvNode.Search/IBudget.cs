namespace KvNode.Search;

/// <summary>Bounds the work and the memory of a query or of an index's FILTER. Beyond them each member throws.</summary>
internal interface IBudget
{
    void Spend(long steps);

    /// <summary>Counts memory that stays in use.</summary>
    void Hold(long bytes);

    /// <summary>Checks memory that is in use for a moment.</summary>
    void Fit(long bytes);
}
