using KvNode.Protocol;

namespace KvNode.Transfer;

/// <summary>The bounds of copies, moves and links to other servers. Sizes are bytes, and times are seconds unless the name says otherwise.</summary>
internal static class TransferLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>Keys of a slot that one entry adds to the index, deletes, or chooses for a move. It takes some milliseconds.</summary>
    public const int SlotKeysMax = 2_000;

    /// <summary>A batch of moving keys ends by itself when its node has said nothing for so long.</summary>
    public const int MoveHoldMilliseconds = 5_000;

    /// <summary>That node looks so often whether the other server still answers, and says that the batch is under way.</summary>
    public const int MoveLookMilliseconds = 1_000;

    /// <summary>How long a connection for an asynchronous move may take.</summary>
    public const int MoveConnectMilliseconds = 1_000;

    /// <summary>A connection to another server is closed when it was not used for so long, as by codis-server.</summary>
    public const int MoveIdleMilliseconds = 15_000;

    /// <summary>The same for one of asynchronous moves.</summary>
    public const int AsyncMoveIdleMilliseconds = 60_000;

    /// <summary>Messages of an asynchronous move are sent in pieces of about this size.</summary>
    public const int MoveChunkBytes = 64 * KiB;

    /// <summary>Values that one SLOTSRESTORE brings to another server; one of any length always.</summary>
    public const int MoveCommandBytes = 8 * MiB;

    /// <summary>The same for their keys.</summary>
    public const int MoveCommandKeysMax = 10_000;

    /// <summary>Bytes of a source wait in memory up to here, and beyond in files.</summary>
    public const int SpoolMemoryBytes = 16 * MiB;

    /// <summary>Commands and values of a source that one entry stores, in bytes. A longer command has an entry of its own.</summary>
    public const int SourceEntryBytes = 128 * KiB;

    /// <summary>Such entries on their way while a source is copied.</summary>
    public const int SourceEntriesMax = 16;

    /// <summary>A longer collection of a source is stored in pieces.</summary>
    public const int SourcePieceBytes = 64 * KiB;

    /// <summary>A longer value of a module, or longer groups of a stream, wait in a temporary file while they are imported.</summary>
    public const int SourceWholeValueBytesMax = 4 * MiB;

    /// <summary>A sync does not unpack a longer key for a KvNode, which takes far less. The margin is for a renamed prefix.</summary>
    public const int SyncKeyBytesMax = 1024 * KiB;

    /// <summary>A sync sends the entries of a longer stream as commands, and keeps them in a temporary file until then. So it does with pending entries.</summary>
    public const int SyncWholeStreamBytesMax = 8 * 1024 * KiB;

    /// <summary>A longer filter or series goes to the target of a sync as commands. So it passes the target's limit for an argument, and no log entry is long.</summary>
    public const int SyncWholeModuleValueBytesMax = 512 * KiB;

    /// <summary>Commands that another server gets from <c>kvnode sync</c> in one transaction; one of any length always.</summary>
    public const int SyncBatchBytes = 256 * KiB;

    /// <summary>The same for their number: that server does nothing else meanwhile.</summary>
    public const int SyncBatchCommands = 1_000;

    /// <summary>Single keys that <c>kvnode sync</c> reads anew at its source in one step.</summary>
    public const int SyncRepairKeys = 100;

    /// <summary>A request of <c>--sync-http</c> waits so long for the jobs to follow its order.</summary>
    public const int SyncOrderMilliseconds = 30_000;

    /// <summary>Keys that <c>kvnode compare</c> and a copy by SCAN ask for at a time.</summary>
    public const int ScanPageKeys = 250;

    /// <summary>They read a larger value by commands, in pages of about this size. So a server holds 64 MiB of replies for them.</summary>
    public const int ScanValueBytes = 256 * KiB;

    /// <summary>Elements of such a page.</summary>
    public const int ScanPageElements = 1_000;

    /// <summary>Keys of an append-only file that <c>kvnode sync</c> remembers as deleted at the target. Beyond, it may delete one again.</summary>
    public const int SyncDeletedKeysMax = 1_000_000;

    /// <summary>The manifest of an append-only directory.</summary>
    public const int AofManifestBytesMax = 1 * MiB;

    /// <summary>A connection to a source that is silent for so long has ended: Redis's <c>repl-timeout</c>.</summary>
    public const int SourceSilenceMilliseconds = 60_000;

    /// <summary>A link compares the modules' settings of its two servers at most so often.</summary>
    public const int ModuleSettingsPeriodMilliseconds = 10_000;

    /// <summary>A server's settings count as unknown if it is silent for so long.</summary>
    public const int ModuleSettingsTimeoutMilliseconds = 5000;

    /// <summary>A replica that is behind by more is disconnected, unless the backlog is greater: Redis's hard limit.</summary>
    public static long ReplicaLagBytesMax => (256L * MiB) >> ProtocolLimits.Halvings;

    /// <summary>The backlog of a single node whose stream only its append-only files read. After a power loss they go on from it.</summary>
    public const long TappedBacklogBytes = 4L * MiB;

    /// <summary>If an entry changes more, the replicas get a new copy.</summary>
    public const int ReplicaEntryBytesMax = 768 * MiB;

    /// <summary>Longer changes of one entry leave the heap, and reach their readers in pieces of about this size. The pool of long buffers keeps such a piece.</summary>
    public const int ChangesPieceBytes = 3 * MiB;

    /// <summary>Copies for replicas that a node makes at one time. Further replicas wait.</summary>
    public const int ReplicaCopiesMax = 4;

    /// <summary>Replicas hear something at least so often: Redis's <c>repl-ping-replica-period</c>.</summary>
    public const int ReplicaSilenceMilliseconds = 10_000;

    /// <summary>A replica that is silent for so long has gone: Redis's <c>repl-timeout</c>.</summary>
    public const int ReplicaTimeoutMilliseconds = 60_000;

    /// <summary>Without replicas the stream ends after so long.</summary>
    public const int ReplicaLingerMilliseconds = 3_600_000;

    /// <summary>Expired keys that a node notes for replicas, before further ones wait in the store.</summary>
    public const int ReplicaExpiredKeysMax = 100_000;

    /// <summary>The same for the bytes of their names.</summary>
    public static long ReplicaExpiredBytesMax => (64L * MiB) >> ProtocolLimits.Halvings;

    /// <summary>The longest address that a replica may give itself.</summary>
    public const int ReplicaHostBytesMax = 255;

    /// <summary>Mirrors of one cluster. Each write compares its keys with their prefixes.</summary>
    public const int MirrorsMax = 16;

    /// <summary>The longest prefix of a mirror.</summary>
    public const int MirrorPrefixBytesMax = 1 * KiB;

    /// <summary>The longest address of another site.</summary>
    public const int MirrorUrlCharsMax = 2 * KiB;

    /// <summary>The part of a mirror's message that says how far the sender is.</summary>
    public const int MirrorHeaderBytesMax = 1 * KiB;

    /// <summary>Changes in one message of a mirror, and so in one entry of the log.</summary>
    public const int MirrorKeysMax = 2 * KiB;

    /// <summary>The bytes of their values. One value of any length always.</summary>
    public const int MirrorBytesMax = 2 * MiB;

    /// <summary>Keys that a mirror passes in one entry of the log, when it walks over all.</summary>
    public const int MirrorStepKeysMax = 2 * KiB;

    /// <summary>Leaders whose changes a mirror can tell apart. It remembers more while the other site is away.</summary>
    public const int MirrorMarksMax = 256;

    /// <summary>The part of an unexpected answer of another site that a mirror shows.</summary>
    public const int MirrorShownAnswerBytesMax = 200;

    /// <summary>The longest key that a mirror shows.</summary>
    public const int MirrorShownKeyBytesMax = 128;
}
