namespace KvNode.Storage;

public enum CompactionPhase
{
    None,

    /// <summary>It waits until the store has removed what clients deleted.</summary>
    Preparing,
    Copying,

    /// <summary>It copies the last changes, and puts the new file in the old one's place.</summary>
    Swapping,

    /// <summary>It frees the old file, after the last view of it has ended. Or it frees a copy that it has given up.</summary>
    Freeing,
}

public enum CompactionOutcome
{
    None,
    Done,
    Cancelled,
    Failed,
}

/// <summary>The running compaction of a store, and the last one that ended.</summary>
public sealed record CompactionStatus
{
    public CompactionPhase Phase { get; init; }

    public bool IsInProgress => Phase != CompactionPhase.None;

    /// <summary>The part of the store's live bytes that the copy has.</summary>
    public ByteProgress Progress { get; init; }

    /// <summary>Bytes of the store's file when the compaction began.</summary>
    public long OldFileBytes { get; init; }

    /// <summary>Bytes of the file that the last compaction swapped in; 0 when it did not.</summary>
    public long NewFileBytes { get; init; }

    public CompactionOutcome LastOutcome { get; init; }

    /// <summary>Why the last one failed or was cancelled.</summary>
    public string? LastError { get; init; }

    public TimeSpan LastDuration { get; init; }
}
