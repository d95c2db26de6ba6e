namespace KvNode.Archive;

/// <summary>The bounds of the archive. Sizes are bytes.</summary>
internal static class ArchiveLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>Entries of one segment, before compression. A larger entry has a segment to itself.</summary>
    public const int SegmentBytesMax = 8 * MiB;

    /// <summary>The leader also uploads after so many segments of its Raft log. A node keeps eight for the archive.</summary>
    public const int WalSegmentsPerUploadMax = 2;

    /// <summary>No segment has more, because a write has at least the 16 bytes of its stamp.</summary>
    public const ulong SegmentEntriesMax = SegmentBytesMax / 16;

    /// <summary>A cluster that may be a copy reads the archive's end this often.</summary>
    public static readonly TimeSpan WriterWatchInterval = TimeSpan.FromSeconds(1);

    /// <summary>The content of an object that is read as a whole: the log's largest entry, and its framing.</summary>
    public const int ContentBytesMax = 1025 * MiB;

    /// <summary>The parts of a multipart upload. One part is in memory. An object of 100 GB has parts of 12 MiB.</summary>
    public const int PartBytesMin = 8 * MiB;

    public const int PartBytesMax = 1024 * MiB;

    public const int PartsMax = 10_000;

    /// <summary>The request that joins the parts may take a second more for each so many bytes.</summary>
    public const int JoinedBytesPerSecondMin = 32 * MiB;

    /// <summary>Cloudflare R2 takes one write a second for each name, and answers 429 to more.</summary>
    public static readonly TimeSpan RewritePause = TimeSpan.FromSeconds(1);

    /// <summary>STS may take this long. It is less than <see cref="RequestTimeout"/>, so that the error names STS.</summary>
    public static readonly TimeSpan CredentialsTimeout = TimeSpan.FromSeconds(15);

    /// <summary>A reader of many objects has so many requests under way. At 30 ms each, they fetch a day's segments in 16 s.</summary>
    public const int FetchesMax = 32;

    /// <summary>The objects that are fetched before their turn, as they are stored.</summary>
    public const int ReadAheadBytesMax = 24 * MiB;

    public const int ReadAheadObjectsMax = 256;

    /// <summary>A download continues where it broke off, so many times in a row.</summary>
    public const int DownloadRetriesMax = 3;

    /// <summary>A request to S3 may take this long, and a second more for each <see cref="UploadBytesPerSecondMin"/> that it sends.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(20);

    public const int UploadBytesPerSecondMin = 128 * KiB;

    /// <summary>A failed part of a multipart upload, or an object that came too soon, is sent again so many times, besides the SDK's own retries.</summary>
    public const int PartRetriesMax = 3;

    /// <summary>The leader uploads this often, and whenever the log has grown by a segment.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>A segment that is so much later than the interval gives less way to the log, by one step of <see cref="DiskShare"/>.</summary>
    public const double MillisecondsPerUrgency = 1500;

    /// <summary>An archive that is older counts as a problem, even if no request has failed.</summary>
    public static readonly TimeSpan LateAfter = TimeSpan.FromSeconds(15);

    /// <summary>A leader waits this long for the others to confirm it. It archives what it has in any case.</summary>
    public static readonly TimeSpan BarrierTimeout = TimeSpan.FromSeconds(2);

    /// <summary>A node that stops waits this long for the uploads in progress.</summary>
    public static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(3);

    /// <summary>It waits this long in all for entries that no leader takes over. Docker kills a container after 10 seconds by default.</summary>
    public static readonly TimeSpan LastUploadTimeout = TimeSpan.FromSeconds(8);

    /// <summary>A leader that lacks unarchived entries waits this long for another member's next segment. No newer write is archived meanwhile.</summary>
    public static readonly TimeSpan MemberUploadTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A tool gives up when S3 has served none of its requests for this long.</summary>
    public static readonly TimeSpan ReadRetryTimeout = TimeSpan.FromMinutes(15);

    public static readonly TimeSpan ReadRetryPauseMin = TimeSpan.FromSeconds(1);

    public static readonly TimeSpan ReadRetryPauseMax = TimeSpan.FromSeconds(20);

    public static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan BackupRetryPauseMax = TimeSpan.FromMinutes(5);

    /// <summary>The leader lists its full backups this often.</summary>
    public static readonly TimeSpan BackupCheckInterval = TimeSpan.FromMinutes(1);

    /// <summary>The leader lists its whole history this often, to find gaps and expired objects.</summary>
    public static readonly TimeSpan SurveyInterval = TimeSpan.FromHours(1);

    /// <summary>The leader compares the sizes of the newest state's objects this often, and less often if they need several requests to list.</summary>
    public static readonly TimeSpan SizeCheckInterval = TimeSpan.FromSeconds(10);

    /// <summary>The leader reads those objects through again after a second for each object and for so many bytes. Traffic from S3 costs money.</summary>
    public const int ReadThroughBytesPerSecond = 64 * KiB;

    public const int ReadThroughSecondsMin = 60;

    public const int ReadThroughSecondsMax = 24 * 3600;

    /// <summary>The first pause before a full backup that replaces one which was itself a replacement.</summary>
    public static readonly TimeSpan RepairPauseMin = TimeSpan.FromSeconds(10);

    public static readonly TimeSpan RepairPauseMax = TimeSpan.FromHours(6);

    /// <summary>Each node looks this often whether its target is the cluster's archive.</summary>
    public static readonly TimeSpan TargetCheckInterval = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan MemberSurveyInterval = TimeSpan.FromSeconds(3);

    /// <summary>A new cluster beside another one's history has an error for so long.</summary>
    public static readonly TimeSpan PredecessorWarningTime = TimeSpan.FromDays(1);

    /// <summary>The error that a leader tells its followers is cut to so many characters.</summary>
    public const int ErrorLengthMax = 1000;

    /// <summary>A snapshot whose reader takes nothing for this long gives up its view of the store.</summary>
    public static readonly TimeSpan SnapshotIdleMax = TimeSpan.FromMinutes(5);
}
