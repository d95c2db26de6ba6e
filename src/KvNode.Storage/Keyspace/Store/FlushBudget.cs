namespace KvNode.Storage;

/// <summary>The disk space that one flush may take. A flush is one transaction, and writes new pages before it frees the old ones.</summary>
/// <param name="LiveBytes">The size of the store. No flush rewrites more.</param>
public sealed record FlushBudget(long Bytes, long LiveBytes)
{
    private const long PageBytes = 4096;
    private const int RemovalsMin = 64;

    /// <summary>A flush may remove so many records that nobody can see any more. Each may rewrite a page of its own.</summary>
    internal int Removals => (int)Math.Clamp(Bytes / PageBytes, RemovalsMin, FlushPass.RemovalsMax);

    /// <summary>At worst a value fills half of its pages, and each record rewrites a page of its own.</summary>
    public bool Covers(long bufferBytes, long records) => records == 0 || (2 * bufferBytes) + Math.Min(LiveBytes, records * PageBytes) <= Bytes;
}
