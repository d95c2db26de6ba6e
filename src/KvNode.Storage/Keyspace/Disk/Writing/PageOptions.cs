using KvNode.Native;

namespace KvNode.Storage;

/// <summary>When a flush also writes the unchanged pages between two changed ones. It never does on another file system than ext4 and XFS.</summary>
public enum BridgeMode
{
    /// <summary>While the disk is short of requests, unless it is known to tear writes.</summary>
    Auto,
    Always,
    Never,
}

/// <summary>How flushes save disk requests. Nothing here changes the file's format, or what the store holds.</summary>
public sealed record PageOptions
{
    public BridgeMode Bridges { get; init; }

    /// <summary>A flush fills the emptiest extents of the file. False: LMDB alone chooses among the free pages, and the file takes no slack.</summary>
    public bool UsesExtents { get; init; } = true;

    /// <summary>To get empty extents, the file may grow beyond its live pages by so many percent of them.</summary>
    public int SlackPercent { get; init; } = 100;

    /// <summary>The memory that is left for the page cache. Slack beyond it would displace live pages.</summary>
    public long CacheBytes { get; init; } = long.MaxValue;

    /// <summary>For tests: in the place of <see cref="RequestLimit"/>.</summary>
    internal bool? IsShortOfRequests { get; init; }

    /// <summary>For tests: in the place of what <see cref="BlockDevice"/> finds.</summary>
    internal bool? MayTearWrites { get; init; }

    /// <summary>For tests: in the place of the real file system.</summary>
    internal FileSystemStatus? FileSystem { get; init; }
}
