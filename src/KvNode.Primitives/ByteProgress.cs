namespace KvNode;

/// <summary>How far a long copy has come.</summary>
/// <param name="TotalBytes">May be an estimate.</param>
/// <param name="TimeLeft">At the speed so far; null before the first bytes.</param>
public readonly record struct ByteProgress(long Bytes, long TotalBytes, TimeSpan? TimeLeft)
{
    /// <summary>From 0 to 100.</summary>
    public int Percent => (int)(100 * Bytes / Math.Max(1, TotalBytes));

    public static ByteProgress After(TimeSpan elapsed, long bytes, long totalBytes) =>
        new(bytes, totalBytes, bytes == 0 ? null : TimeSpan.FromSeconds(Math.Min(int.MaxValue, elapsed.TotalSeconds * (totalBytes - bytes) / bytes)));
}
