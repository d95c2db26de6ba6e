namespace KvNode.Storage.Lmdb;

/// <summary>Neighboring pages of the data file.</summary>
internal readonly record struct PageRun(long First, long Count)
{
    /// <summary>The page behind the last one.</summary>
    public long End => First + Count;
}
