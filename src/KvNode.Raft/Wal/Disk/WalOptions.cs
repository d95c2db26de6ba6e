namespace KvNode.Raft.Wal;

/// <summary>Sizes of a log.</summary>
internal sealed record WalOptions
{
    /// <summary>Size of an ordinary segment, a multiple of the sector.</summary>
    public long SegmentBytes { get; init; } = 64 << 20;

    /// <summary>Segments double from this size up to the ordinary one. A multiple of the sector.</summary>
    public long FirstSegmentBytes { get; init; } = 1 << 20;

    /// <summary>On a nearly full disk segments get smaller, but not smaller than this (or an ordinary one).</summary>
    public long SegmentBytesMin { get; init; } = 256 << 10;

    /// <summary>After a segment whose frames had this size on average, the next new one is only allocated. A smaller frame there writes as many zeros ahead.</summary>
    public int LargeFrameBytes { get; init; } = 128 << 10;

    /// <summary>Retired segments kept to be filled with zeros and used again.</summary>
    public int SparesMax { get; init; } = 2;

    /// <summary>Segments are prepared by a thread of their own. Off in tests that must be deterministic.</summary>
    public bool Background { get; init; } = true;
}
