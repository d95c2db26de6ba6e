namespace KvNode.Archive.Writing;

/// <summary>The flags <c>--backup-*</c>.</summary>
internal sealed record ArchiveOptions
{
    /// <summary>Empty: the node does not archive.</summary>
    public string Location { get; init; } = "";

    public int EverySeconds { get; init; }

    /// <summary>0: nothing is deleted.</summary>
    public int KeepDays { get; init; }
}
