using System.Runtime.CompilerServices;
using KvNode.Storage;

namespace KvNode.Server;

/// <summary>
/// Every bound of the server in one place. A bound with a flag is a <see cref="Bounds"/>, one that nobody can turn is a
/// constant. Sizes are bytes, times are seconds unless the name says otherwise.
/// </summary>
/// <remarks>
/// The relations between the bounds are checked by <see cref="Check"/>, those between the values of one start by
/// <see cref="Hosting.NodeOptions.Problem"/>.
/// </remarks>
internal static class Limits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>
    /// The bounds that are properties are halved so often on a node with little memory (<see cref="Hosting.MemoryPlan"/>). It is set once,
    /// before the node starts. It differs between nodes, so these bounds must not decide the result of a log entry.
    /// </summary>
    public static int Halvings { get; set; }

    /// <summary>The longest key. Longer keys are refused, whatever <c>--max-value</c> says.</summary>
    public const int KeyBytesMax = StoreLimits.KeyBytesMax;

    /// <summary>The longest pattern of KEYS and PDEL: each 64 bytes of it cost as much as the first.</summary>
    public const int PatternBytesMax = 1 * KiB;

    /// <summary>The longest text of a setting that the cluster keeps although it has no effect.</summary>
    public const int IdleSettingBytesMax = 1 * KiB;

    /// <summary>The largest file of <c>--config</c>, <c>--http-config</c> or <c>--cluster-secret-file</c>.</summary>
    public const int SettingsFileBytesMax = 16 * MiB;

    /// <summary>Files that <c>--config</c> reads, with those of <c>include</c>.</summary>
    public const int IncludedFilesMax = 256;

    /// <summary>The longest text of one setting of the cluster, such as a password.</summary>
    public const int SettingTextMax = 64 * KiB;

    /// <summary>Cursors of SCAN that a node remembers, two for each walk. A walk whose cursor was forgotten begins anew.</summary>
    public const int ScanCursorsMax = 64 * KiB;

    /// <summary>Most bytes of the keys that they stand for.</summary>
    public const int ScanCursorBytesMax = 64 * MiB;

    /// <summary>The longest needle of DELIF.</summary>
    public const int NeedleBytesMax = 64 * KiB;

    /// <summary>The longest name of a channel; patterns of PSUBSCRIBE have at most <see cref="PatternBytesMax"/>.</summary>
    public const int ChannelBytesMax = 1 * KiB;

    /// <summary>Patterns of all clients together, in pieces of 64 bytes: each message is compared with all of them.</summary>
    public const int ChannelPatternCostMax = 16 * KiB;

    /// <summary>Patterns of one client, so that others have room too.</summary>
    public const int PatternsOfClientMax = 4 * KiB;

    /// <summary>Channels and patterns that one client listens to, with <see cref="SubscriptionBytes"/> for each.</summary>
    public const int SubscribedBytesMax = 16 * MiB;

    /// <summary>The memory of a subscription, or of a message, beside its own bytes.</summary>
    public const int SubscriptionBytes = 256;

    /// <summary>Keys that one entry tells subscribers of as expired. The next entry tells of the rest.</summary>
    public const int ExpiredKeysMax = 1_000;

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

    /// <summary>Messages that a node has not handed to its subscribers yet. Beyond, the subscribers of further ones are
    /// disconnected; publishers of this node wait long before.</summary>
    public static int MessagesWaitingBytesMax => (256 * MiB) >> Halvings;

    /// <summary>A subscriber that has not taken so much is disconnected: Redis's hard limit for them.</summary>
    public const int SubscriberBytesMax = 32 * MiB;

    /// <summary>So is one that has not taken so much for <see cref="SubscriberLagSeconds"/>: Redis's soft limit.</summary>
    public const int SubscriberLagBytesMax = 8 * MiB;

    public const int SubscriberLagSeconds = 60;

    /// <summary>Keys that a node remembers for the clients that cache: Redis's <c>tracking-table-max-keys</c>.</summary>
    public const int TrackedKeysMax = 1_000_000;

    /// <summary>The memory that they take. When there is no more, the clients of the oldest key are told to forget it.</summary>
    public static long TrackedBytesMax => (512L * MiB) >> Halvings;

    /// <summary>The memory of such a key, beside its own bytes.</summary>
    public const int TrackedKeyBytes = 256;

    /// <summary>The memory of one client of such a key.</summary>
    public const int TrackedClientBytes = 64;

    /// <summary>Prefixes that clients follow: the node compares each written key with all of them.</summary>
    public const int TrackedPrefixesMax = 1_000;

    /// <summary>Keys that one batch of entries writes, and their bytes, for the clients that cache. Beyond, these forget all keys.</summary>
    public const int ChangedKeysMax = 256 * KiB;

    /// <inheritdoc cref="ChangedKeysMax"/>
    public const int ChangedKeysBytesMax = 16 * MiB;

    /// <summary>Clients stay for so long at a node that the others go on without: it may catch up.</summary>
    public const int CutOffSeconds = 5;

    /// <summary>The store goes on naming expired keys so long after the last client that cached.</summary>
    public const int TrackingLingerMilliseconds = 10_000;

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

    /// <summary>Keys of an append-only file that <c>kvnode sync</c> remembers as deleted at the target. Beyond, it may delete one again.</summary>
    public const int SyncDeletedKeysMax = 1_000_000;

    /// <summary>The manifest of an append-only directory.</summary>
    public const int AofManifestBytesMax = 1 * MiB;

    /// <summary>A connection to a source that is silent for so long has ended: Redis's <c>repl-timeout</c>.</summary>
    public const int SourceSilenceMilliseconds = 60_000;

    /// <summary>Bytes of the stream of writes that a node keeps for its replicas: Redis's <c>repl-backlog-size</c>, a setting of the
    /// cluster.</summary>
    public const long ReplicaBacklogBytes = 64L * MiB;

    /// <summary>A replica that is behind by more is disconnected, unless the backlog is greater: Redis's hard limit.</summary>
    public static long ReplicaLagBytesMax => (256L * MiB) >> Halvings;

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

    /// <summary>Names by which SENTINEL's clients call the cluster; a node forgets the oldest.</summary>
    public const int MasterNamesMax = 16;

    /// <summary>The longest of these names.</summary>
    public const int MasterNameBytesMax = 128;

    /// <summary>The rules of one user.</summary>
    public const int UserBytesMax = 64 * KiB;

    /// <summary>The names and rules of all users.</summary>
    public const int UsersBytesMax = 4 * MiB;

    /// <summary>An ACL file, with its comments. UTF-16 doubles its size.</summary>
    public const int UserFileBytesMax = 4 * UsersBytesMax;

    /// <summary>Entries of ACL LOG, as in Redis.</summary>
    public const int RefusalsMax = 128;

    /// <summary>ACL LOG cuts longer names of keys, channels and users.</summary>
    public const int RefusedNameBytesMax = 1 * KiB;

    /// <summary>The answer to a wrong password takes so long at least.</summary>
    public const int FailedLoginMilliseconds = 100;

    /// <summary>Most arguments of a command before the client has logged in, as in Redis.</summary>
    public const int StrangerArgumentsMax = 10;

    /// <summary>The longest argument before the client has logged in, as in Redis.</summary>
    public const int StrangerArgumentBytesMax = 16 * KiB;

    /// <summary>Most arguments of one write: each may be a key to find, which takes a few microseconds at worst.</summary>
    public const int WriteArgumentsMax = 256 * KiB;

    /// <summary>Most arguments of all commands of one transaction. Commands that cost more than their own bytes count
    /// towards <see cref="WriteCostMax"/>, whatever their number.</summary>
    public const int TransactionArgumentsMax = 1024 * KiB;

    /// <summary>The longest script. Each node compiles it.</summary>
    public const int ScriptBytesMax = 1 * MiB;

    /// <summary>Sources that EVAL has brought: beyond, the oldest are forgotten.</summary>
    public const long EvaluatedScriptsBytesMax = 64L * MiB;

    /// <summary>Sources of the compiled scripts that a node keeps. A compiled script takes some twenty times as much.</summary>
    public const long CompiledSourceBytesMax = 4L * MiB;

    /// <summary>Sources that the writes of one transaction may use, and its reads: a node keeps both until the end, and compiles each once.</summary>
    public const long TransactionSourceBytesMax = CompiledSourceBytesMax / 2;

    /// <summary>The longest name of a user.</summary>
    public const int UserNameBytesMax = 1 * KiB;

    /// <summary>The longest name of a library or a function.</summary>
    public const int FunctionNameBytesMax = 1 * KiB;

    /// <summary>All libraries of functions together, with what each costs beside its source.</summary>
    public const long FunctionsBytesMax = 8L * MiB;

    /// <summary>The memory of a key for which a blocked client waits, beside its own bytes.</summary>
    public const int WaitedKeyBytes = 512;

    /// <summary>Keys that one client watches.</summary>
    public const int WatchedBytesMax = 16 * MiB;

    /// <summary>Most bytes of stored values that one write may go through; one value of any length always.</summary>
    public const long WriteCostMax = 128L * MiB;

    /// <summary>The same over all writes in flight: beyond, a write that reads values waits. With <see cref="WriteCostMax"/> it
    /// bounds how long an entry takes to apply.</summary>
    public const long CostInFlightMax = 64L * MiB;

    /// <summary>A write that costs more is never applied by the thread that serves the clients.</summary>
    public const long PromptCostMax = 1L * MiB;

    /// <summary>Entries of streams that one write delivers to a consumer. Further ones are left to the next write.</summary>
    public const int DeliveredEntriesMax = 10_000;

    /// <summary>The same for their bytes; one entry of any length always.</summary>
    public const int DeliveredBytesMax = 16 * MiB;

    /// <summary>A command with more arguments runs on a thread of its own, unless it is a write that reads no values.</summary>
    public const int PromptArgumentsMax = 1 * KiB;

    /// <summary>So does one that is longer, or whose reply is.</summary>
    public const int PromptBytesMax = 1 * MiB;

    /// <summary>So does one whose reply has more items, or that passes more deleted ones on a walk.</summary>
    public const int PromptItemsMax = 8 * KiB;

    /// <summary>Such threads at one time; further commands wait.</summary>
    public const int SlowCommandsMax = 8;

    /// <summary>Threads that wait for cold pages. The reads of further clients are started when one of them is free.</summary>
    public const int PageFetchersMax = 64;

    /// <summary>Commands behind a cold one in a pipeline, whose pages are read with its own.</summary>
    public const int ColdCommandsAhead = 128;

    /// <summary>A session keeps a buffer of this size for the next command that it holds.</summary>
    public const int HeldCommandBytesKept = 4 * KiB;

    /// <summary>How long the command of a client that sends nothing more waits or works before it answers, in milliseconds.</summary>
    public const int EndedClientMilliseconds = 10_000;

    /// <summary>How long a client's received commands are worked off before others get their turn, in milliseconds.</summary>
    public const int TurnMilliseconds = 4;

    /// <summary>Bytes of a command beside its largest value: name, longest key, options, lengths.</summary>
    public const int CommandBytesAroundValue = 1 * MiB;

    /// <summary>Connections over the clients' limit that may be open at one time: other nodes', and clients' that are told so
    /// and closed.</summary>
    public const int ConnectionsBesideClients = 32;

    /// <summary>With room for fewer connections than this, those that have not said who they are have to go, oldest first.</summary>
    public const int AcceptRoomMin = 8;

    /// <summary>With no room at all, another of them has to go each time so many milliseconds have passed.</summary>
    public const int AcceptPauseMilliseconds = 10;

    /// <summary>A connection may have waited this long for a node that was stopped, before it was accepted.</summary>
    public const int AcceptMilliseconds = 1000;

    /// <summary>File descriptors kept for everything that is not a client. A node in use has 150 open, most of them the
    /// runtime's libraries; the rest is for log segments, a snapshot, and the connections of <see cref="ConnectionsBesideClients"/>.</summary>
    public const int FilesBesideClients = 224;

    /// <summary>With fewer the program does not start: the runtime could not even load all of it.</summary>
    public const int FilesMin = FilesBesideClients + 8;

    /// <summary>Log lines waiting for a reader of standard error; beyond, lines are dropped and counted.</summary>
    public const int LogLinesQueuedMax = 4_096;

    /// <summary>Longest message of a log line, in characters; the rest is cut.</summary>
    public const int LogMessageCharsMax = 8 * KiB;

    /// <summary>How long a connection over the clients' limit may take to say that it is another node's, in milliseconds;
    /// less when room runs short.</summary>
    public const int PeerHelloMilliseconds = 1_000;

    /// <summary>The first line of an HTTP request. A long value belongs into the body.</summary>
    public const int HttpRequestLineBytesMax = 256 * KiB;

    /// <summary>How long the headers of an HTTP request may take, in milliseconds.</summary>
    public const int HttpHeadersMilliseconds = 10_000;

    /// <summary>Commands, and replies, between an HTTP connection and its session, before the one waits for the other.</summary>
    public const int HttpPipeBytesMax = 64 * KiB;

    /// <summary>A body or a reply of HTTP is long beyond this.</summary>
    public const int HttpShortBytesMax = 1 * MiB;

    /// <summary>All long ones together, at one time, but for one that is alone. Their answers take two or three times as much again. Beyond,
    /// a request gets the status 503.</summary>
    public static long HttpLongBytesMax => (256L * MiB) >> Halvings;

    /// <summary>A node that has more committed entries to apply is not ready.</summary>
    public const int ReadyLagEntriesMax = 10_000;

    /// <summary>Bytes received from one connection before its code asks for them. Then the socket's own buffer fills.</summary>
    public const int SocketInputBytesMax = 1 * MiB;

    /// <summary>Bytes that one connection's socket has not taken yet, before its code waits for it.</summary>
    public const int SocketOutputBytesMax = 64 * KiB;

    /// <summary>Received at a time; more after a piece that was full.</summary>
    public const int SocketReceiveBytesMin = 4 * KiB;

    public const int SocketReceiveBytesMax = 64 * KiB;

    /// <summary>Sent at a time.</summary>
    public const int SocketSendBytes = 16 * KiB;

    /// <summary>How long the handshake of TLS may take, in milliseconds.</summary>
    public const int TlsHandshakeMilliseconds = 10_000;

    /// <summary>Inside TLS: encrypted, and read, at a time.</summary>
    public const int TlsPieceBytes = 16 * KiB;

    /// <summary>Inside TLS: replies waiting to be encrypted before the session counts its client as behind.</summary>
    public const int TlsOutputBytesMax = 64 * KiB;

    /// <summary>How long a stopping node waits for its last log lines to be taken.</summary>
    public const int LogDrainMillisecondsMax = 1_000;

    /// <summary>A log entry is closed to further writes at this size; a single larger command is an entry by itself.</summary>
    public const int EntryBytesSoft = 256 * KiB;

    /// <summary>A write of this size goes alone: its bytes are brought to the other nodes before it has its place in the log, and
    /// its client's next command is read when it is answered.</summary>
    public const int LargeCommandBytes = EntryBytesSoft;

    /// <summary>Large writes on their way, over all clients; beyond, further ones are not read to their end.</summary>
    public static int LargeCommandsBytesMax => FullQueueBytes >> Halvings;

    /// <summary>Reads that wait together and are more than this run on a thread that nothing else waits for.</summary>
    public const int LongReadsBytes = 64 * KiB;

    /// <summary>Waiting for the log, over all clients, large writes aside; beyond, clients wait before they may add more.</summary>
    public static int UncommittedBytesMax => FullQueueBytes >> Halvings;

    /// <summary>Each of these two on a node with enough memory.</summary>
    public const int FullQueueBytes = 64 * MiB;

    /// <summary>Operations of one client handed over and not answered; beyond, its next command is not read yet.</summary>
    public const int OutstandingOperationsMax = 16_384;

    /// <summary>Replies of one batch gathered before they are put aside, in pieces of about this size.</summary>
    public const int HeldReplyBytes = 1 * MiB;

    /// <summary>Longest reply that is not streamed: the longest value and room; only MGET can ask for more.</summary>
    public const int ReplyBytesMax = 1024 * MiB;

    /// <summary>Replies are handed to the connection in pieces of about this size.</summary>
    public const int ReplyChunkBytes = 64 * KiB;

    /// <summary>Buffers up to this size go back to the shared pool, which keeps what it is given; larger ones are left to the
    /// garbage collector.</summary>
    public const int PooledBufferBytesMax = 4 * MiB;

    /// <summary>Such buffers that nobody uses, together; the short ones aside.</summary>
    public static long PooledBytesMax => (128L * MiB) >> Halvings;

    /// <summary>
    /// Replies streamed at one time. Each holds a view, and with it one of the store's readers: without this limit enough
    /// slow clients would leave none for the apply thread. A further one takes the place of the slowest.
    /// </summary>
    public const int StreamsMax = 1_024;

    /// <summary>The least that a client must take of a streamed reply, in bytes a second.</summary>
    public const int StreamBytesPerSecondMin = 256 * KiB;

    /// <summary>How far a client may fall behind that, in milliseconds.</summary>
    public const int StreamLagMillisecondsMax = 30_000;

    /// <summary>
    /// Streamed replies may always keep as many bytes as this many write buffers, and so much memory at most. Disk they may keep
    /// up to the size of the store.
    /// </summary>
    public const int StreamKeptBuffersMax = 4;

    /// <summary>A client that was waited for no longer than this, in milliseconds, is not cut off for what its reply
    /// keeps.</summary>
    public const int StreamWaitMilliseconds = 2_000;

    /// <summary>How long a stopping node waits for its clients' last replies, in milliseconds.</summary>
    public const int StopGraceMilliseconds = 3_000;

    /// <summary>A script ends after so many steps: a setting of the cluster.</summary>
    public static Bounds ScriptSteps { get; } = new(1_000, 100_000_000, 1_000_000_000);

    /// <summary>A script ends after it has allocated so much, over its whole run: a setting of the cluster.</summary>
    public static Bounds ScriptMemoryBytes { get; } = new(64 * KiB, 64 * MiB, 1024 * MiB);

    /// <summary><c>--max-value</c>: the longest value, and the longest argument of any command.</summary>
    public static Bounds ValueBytes { get; } = new(1 * KiB, 64 * MiB, StoreLimits.ValueBytesMax);

    /// <summary><c>--query-buffer</c>: the longest command, and so the most a client's unread input may hold.</summary>
    public static Bounds QueryBufferBytes { get; } = new(2 * MiB, 256 * MiB, 1024 * MiB);

    /// <summary><c>--client-output-buffer</c>: replies a client has not taken yet, before it is disconnected.</summary>
    public static Bounds OutputBufferBytes { get; } = new(2 * MiB, 256 * MiB, 1024 * MiB);

    /// <summary><c>--max-clients</c>: connections open at one time. Lowered at start to what the system allows.</summary>
    public static Bounds Clients { get; } = new(1, 10_000, 1_000_000);

    /// <summary><c>--timeout</c>: an idle client is disconnected after this long; 0 means never.</summary>
    public static Bounds IdleSeconds { get; } = new(0, 0, 365 * 24 * 3600);

    /// <summary><c>--tcp-keepalive</c>: silence before the kernel asks whether a client is still there; 0 means never.
    /// The largest is what Linux takes.</summary>
    public static Bounds KeepAliveSeconds { get; } = new(0, 300, 32_767);

    /// <summary><c>--snapshots-keep</c>: snapshots left in the directory after a new one is complete.</summary>
    public static Bounds SnapshotsKeep { get; } = new(1, 3, 1_000);

    /// <summary><c>--write-buffer</c>: writes gathered in memory before they are flushed into LMDB in one commit.</summary>
    public static Bounds WriteBufferBytes { get; } = new(1 * MiB, 128 * MiB, 1024 * MiB);

    /// <summary><c>--memory</c>: the least that it may say.</summary>
    public const long MemoryBytesMin = 160 * MiB;

    /// <summary><c>--wal-segment-size</c>: one file of the log, zero-filled before use.</summary>
    public static Bounds WalSegmentBytes { get; } = new(1 * MiB, 64 * MiB, 1024 * MiB);

    public static Bounds LogKeepBytes { get; } = new(4 * MiB, 1024 * MiB, 1024L * 1024 * MiB);

    public static Bounds LeaderWaitMilliseconds { get; } = new(0, 5_000, 600_000);

    public static Bounds ElectionMilliseconds { get; } = new(50, 1_000, 60_000);

    /// <summary>Checks the relations; every start does, so a careless edit ends the first test and not a node in service.</summary>
    public static void Check()
    {
        Bounds[] all =
        [
            ValueBytes, QueryBufferBytes, OutputBufferBytes, Clients, IdleSeconds, KeepAliveSeconds, SnapshotsKeep,
            WriteBufferBytes, WalSegmentBytes, LogKeepBytes, LeaderWaitMilliseconds, ElectionMilliseconds,
            ScriptSteps, ScriptMemoryBytes,
        ];
        foreach (var bounds in all)
        {
            Require(bounds.Contain(bounds.Default));
        }

        Require(KeyBytesMax < CommandBytesAroundValue);
        Require(EntryBytesSoft * 16 <= UncommittedBytesMax);
        Require(HeldReplyBytes < PooledBufferBytesMax);
        Require(AcceptRoomMin < ConnectionsBesideClients);
        Require(CommandBytesAroundValue + ValueBytes.Min <= QueryBufferBytes.Min);
        Require(CommandBytesAroundValue + ValueBytes.Min <= OutputBufferBytes.Min);
        Require(CommandBytesAroundValue + ValueBytes.Default <= QueryBufferBytes.Default);
        Require(CommandBytesAroundValue + ValueBytes.Default <= OutputBufferBytes.Default);
        Require(CommandBytesAroundValue + ValueBytes.Max <= QueryBufferBytes.Max);
        Require(CommandBytesAroundValue + ValueBytes.Max <= OutputBufferBytes.Max);
    }

    private static void Require(bool holds, [CallerArgumentExpression(nameof(holds))] string relation = "")
    {
        if (!holds)
        {
            throw new InvalidOperationException($"Limits: not true: {relation}");
        }
    }
}
