using KvNode.Protocol;

namespace KvNode.Transfer;

/// <summary>The bounds of copies, moves and links to other servers. Sizes are bytes, and times are seconds unless the name says otherwise.</summary>
internal static class TransferLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>Jobs of CLUSTER MIGRATESLOTS that a shard keeps. The oldest ones that are over make room.</summary>
    public const int MoveJobsMax = 256;

    /// <summary>Pieces of a move that the target has not confirmed. The source keeps them in memory.</summary>
    public const int MovePiecesInFlightMax = 8;

    /// <summary>Entries of a TRIM that are on their way. A client's write may wait behind them.</summary>
    public const int TrimEntriesInFlightMax = 2;

    /// <summary>The hand-over of slots begins when the target lacks less.</summary>
    public const int HandOverBytes = 64 * KiB;

    /// <summary>Under a steady load that bound grows up to this. A target applies it in about 30 ms.</summary>
    public const int HandOverBytesMax = 1 * MiB;

    /// <summary>A job fails when all keys are sent, and the target's backlog has not shrunk for so long.</summary>
    public const int MoveCatchUpSeconds = 60;

    /// <summary>A job fails when its target does not answer for so long, unless its slots are sealed.</summary>
    public const int MoveUnreachableSeconds = 300;

    /// <summary>A target drops an import when it has not heard the source for so long.</summary>
    public const int MoveSilenceSeconds = 30;

    /// <summary>A source without pieces shows so often that it is there.</summary>
    public const int MoveHeartbeatMilliseconds = 2_000;

    /// <summary>The source waits at least so long for an answer, and then connects anew.</summary>
    public const int MoveAnswerMilliseconds = 2_000;

    /// <summary>The pause before a step of a move is tried again.</summary>
    public const int MoveRetryMilliseconds = 50;

    /// <summary>Keys can expire early by the difference of two shards' clocks. A move refuses a greater one.</summary>
    public const int MoveClockSkewMilliseconds = 1_000;

    /// <summary>Events of expired keys that wait for the end of a hand-over: about 100,000.</summary>
    public const int MoveHeldEventsBytesMax = 8 * MiB;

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

    /// <summary>Commands that another server gets from <c>kvnode sync</c> in one transaction; one of any length always.</summary>
    public const int SyncBatchBytes = 256 * KiB;

    /// <summary>The same for their number: that server does nothing else meanwhile.</summary>
    public const int SyncBatchCommands = 1_000;

    /// <summary>Single keys that <c>kvnode sync</c> reads anew at its source in one step.</summary>
    public const int SyncRepairKeys = 100;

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

    /// <summary>A replica that is behind by more is disconnected, unless the backlog is greater: Redis's hard limit.</summary>
    public static long ReplicaLagBytesMax => (256L * MiB) >> ProtocolLimits.Halvings;

    /// <summary>If an entry changes more, the replicas get a new copy.</summary>
    public const int ReplicaEntryBytesMax = 768 * MiB;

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

    /// <summary>The longest address that a replica may give itself.</summary>
    public const int ReplicaHostBytesMax = 255;

    /// <summary>Shards of one Redis Cluster.</summary>
    public const int ShardsMax = 1_000;

    /// <summary>Commands of one connection between shards that have begun, and whose replies have not left.</summary>
    public const int ShardCommandsInFlightMax = 64;

    /// <summary>A command or a reply between shards. It holds a message of the greatest length.</summary>
    public const int ShardCommandBytesMax = 640 * MiB;

    /// <summary>A shard answers the question for its record after so long, if the record does not change.</summary>
    public const int ShardPollMilliseconds = 1_000;

    /// <summary>After so long without an answer, a leader tries the next member of the other shard.</summary>
    public const int ShardAnswerMilliseconds = 2_000;

    /// <summary>A command that sets up shards connects so many times to a node that does not answer.</summary>
    public const int ShardConnectAttemptsMax = 5;

    /// <summary>A shard of which no leader has answered for so long is marked <c>fail</c>. An election takes less.</summary>
    public const int ShardSilenceMilliseconds = 5_000;

    /// <summary>CLUSTER MEET, FORGET and ADDSLOTS give up after so long.</summary>
    public const int ShardChangeMilliseconds = 30_000;

    /// <summary>MEET and REPLICATE look so often whether their change is done.</summary>
    public const int ShardPlanPollMilliseconds = 20;

    /// <summary>REPLICATE asks so often that its shard be forgotten.</summary>
    public const int ShardReleaseTries = 100;

    /// <summary>RESET asks so often whether its node is still a member.</summary>
    public const int ShardResetTries = 4;

    /// <summary>A shard that has had two voters for so long warns.</summary>
    public const int ShardPairWarningSeconds = 10;

    /// <summary>A leader calls a missing member so often, so that a node at its address hears of the cluster.</summary>
    public const int StrayCallMilliseconds = 250;

    /// <summary>An empty node in cluster mode waits so long for such a call before it serves clients.</summary>
    public const int StrayWaitMilliseconds = 1_500;

    /// <summary>A node of a shard asks so many others at a time whether it was replaced.</summary>
    public const int ShardsAskedAtStart = 8;

    /// <summary>For so long after the start, one shard's confirmation waits for the answers of the others.</summary>
    public const int StartDenialMilliseconds = 1_500;

    /// <summary>Members of removed shards for which a repeated CLUSTER FORGET answers OK.</summary>
    public const int ForgottenNodesMax = 256;

    /// <summary>Users, functions, scripts and settings that CLUSTER MEET copies, in one entry.</summary>
    public const int ShardSharedBytesMax = 128 * MiB;

    /// <summary>Messages of PUBLISH that wait for one other shard; one of any length always. Further ones are dropped.</summary>
    public const int ShardMessagesWaitingBytesMax = 32 * MiB;

    /// <summary>Such messages in one entry of the other shard.</summary>
    public const int ShardMessagesEntryBytes = 256 * KiB;

    /// <summary>A piece of a copy of slots ends behind the write that makes it so long.</summary>
    public const int CopyPieceBytes = 128 * KiB;

    /// <summary>It is never longer. A longer command goes in several.</summary>
    public const int CopyPieceBytesMax = 256 * KiB;

    /// <summary>Pieces that wait until the move takes them. The copy waits then.</summary>
    public const int CopyPiecesMax = 32;

    /// <summary>The copy ends a stretch, and closes its view, behind the key that makes it so long.</summary>
    public const int CopyStretchBytes = 1 * MiB;

    /// <summary>Keys of any slot that a stretch of a copy or a trim passes, deleted ones included.</summary>
    public const int CopyStretchKeysMax = 32 * KiB;

    /// <summary>Changes wait for a copy in memory up to here. The copy's thread moves further ones to a spool.</summary>
    public const int CopyChangesMemoryBytes = 4 * MiB;

    /// <summary>A copy fails when that thread falls so far behind.</summary>
    public const int CopyChangesMemoryBytesMax = 256 * MiB;

    /// <summary>It also fails when so many changes wait in all.</summary>
    public const long CopyChangesBytesMax = 4096L * MiB;

    /// <summary>The same for the names of the keys that it must send again.</summary>
    public const int CopyOwedBytesMax = 64 * MiB;

    /// <summary>The same for stretches in a row after which these keys are no fewer.</summary>
    public const int CopyOwedStretchesMax = 1_000;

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
