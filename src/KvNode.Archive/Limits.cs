namespace KvNode.Archive;

/// <summary>The bounds of the archive. Sizes are bytes.</summary>
internal static class ArchiveLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>Entries of one segment, before compression. A larger entry has a segment to itself.</summary>
    public const int SegmentBytesMax = 8 * MiB;

    /// <summary>The content of an object that is read as a whole: the log's largest entry, and its framing.</summary>
    public const int ContentBytesMax = 1025 * MiB;

    /// <summary>The first parts of a multipart upload. One part is in memory.</summary>
    public const int PartBytesMin = 8 * MiB;

    public const int PartBytesMax = 1024 * MiB;

    /// <summary>S3 takes 10,000 parts, so their size doubles after so many. An object of 100 GB ends with parts of 64 MiB.</summary>
    public const int PartsOfOneSize = 1000;

    /// <summary>A download continues where it broke off, so many times in a row.</summary>
    public const int DownloadRetriesMax = 3;

    /// <summary>A request to S3 may take this long, and a second more for each <see cref="UploadBytesPerSecondMin"/> that it sends.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(20);

    public const int UploadBytesPerSecondMin = 128 * KiB;

    /// <summary>A snapshot whose reader takes nothing for this long gives up its view of the store.</summary>
    public static readonly TimeSpan SnapshotIdleMax = TimeSpan.FromMinutes(5);
}
