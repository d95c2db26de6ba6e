using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>How the disk half of the store is opened. The defaults are for a server; tests shrink the map.</summary>
internal sealed record DiskOptions
{
    public const long DefaultMapBytes = 1L << 40;

    /// <summary>For tests: the default of <see cref="Guard"/> in this process.</summary>
    public static GuardMode DefaultGuard { get; set; }

    public GuardMode Guard { get; init; } = DefaultGuard;

    /// <summary>Address space asked for first. Costs nothing but addresses; halved until it fits.</summary>
    public long MapBytes { get; init; } = DefaultMapBytes;

    /// <summary>Below this, or below twice the file, opening fails rather than starting with a map soon full.</summary>
    public long MapBytesFloor { get; init; } = 16L << 30;

    /// <summary>Most readers that may be rented at one time. Each takes 64 bytes of the <c>LockTable</c>.</summary>
    public int ReadersMax { get; init; } = 4096;

    /// <summary>How long growing the map waits for readers to come back before it gives up for this time.</summary>
    public TimeSpan GrowWaitMax { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>A transaction writes its changed pages each time they are so many bytes; null: as <see cref="WriteBack"/> says.</summary>
    public long? StepBytes { get; init; }

    public PageOptions Pages { get; init; } = new();

    /// <summary>Readers and flushes verify the neighbors of a missing key, so values and items must have checksums.</summary>
    public bool VerifiesGaps { get; init; }

    /// <summary>Told when a reader finds a damaged record, before the exception is thrown.</summary>
    public Action<Exception>? Damaged { get; init; }

    /// <summary>Reads all leaves of the data file with this path, and throws if a page has two owners. See <see cref="RottenRecords"/>.</summary>
    public Action<string>? VerifyLeaves { get; init; }
}

/// <summary>Size and use of the disk half, for INFO. Numbers are of one moment, not of one instant.</summary>
internal readonly record struct DiskStatistics
{
    /// <summary>Length of data.mdb.</summary>
    public required long FileBytes { get; init; }

    /// <summary>Part of the file that ever held a page, used or free; the rest is a hole left by an aborted write.</summary>
    public required long UsedBytes { get; init; }

    /// <summary>Pages that hold user keys and values now.</summary>
    public required long LiveBytes { get; init; }

    /// <summary>The part of <see cref="LiveBytes"/> in pages that belong to one value each.</summary>
    public long ValuePageBytes { get; init; }

    /// <summary>Address space mapped.</summary>
    public required long MapBytes { get; init; }

    /// <summary>LMDB records of all tables, links and chunks of long keys included.</summary>
    public required long Records { get; init; }

    /// <summary>Readers rented now.</summary>
    public required int ReadersInUse { get; init; }
}
