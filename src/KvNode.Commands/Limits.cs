using KvNode.Protocol;
using KvNode.Storage;

namespace KvNode.Commands;

/// <summary>The bounds of commands and of the state that they keep. Sizes are bytes, and times are seconds unless the name says otherwise.</summary>
internal static class CommandLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>The longest key. Longer keys are refused, whatever <c>--max-value</c> says.</summary>
    public const int KeyBytesMax = StoreLimits.KeyBytesMax;

    /// <summary>The longest pattern of KEYS and PDEL: each 64 bytes of it cost as much as the first.</summary>
    public const int PatternBytesMax = 1 * KiB;

    /// <summary>The longest text of a setting that the cluster keeps although it has no effect.</summary>
    public const int IdleSettingBytesMax = 1 * KiB;

    /// <summary>The longest text of one setting of the cluster, such as a password.</summary>
    public const int SettingTextMax = 64 * KiB;

    /// <summary>PERSISTED, as are the four after it: they decide whether a CONFIG SET succeeds.</summary>
    public const int NamespacesMax = 64;
    public const int NamespaceNameBytesMax = 64;
    public const int NamespacePrefixesMax = 32;
    public const int NamespacePrefixBytesMax = 256;

    /// <summary>The greatest limit of a namespace. The sum of all cannot overflow.</summary>
    public const long NamespaceBytesMax = 1L << 54;

    /// <summary>Kinds of requests that a node counts apart, among those that shards would refuse.</summary>
    public const int ForecastKindsMax = 256;

    /// <summary>Prefixes in the example of such a command, and commands in that of a transaction.</summary>
    public const int ForecastWordsMax = 8;

    public const int ForecastPrefixBytesMax = 32;

    /// <summary>Cursors of SCAN that a node remembers, two for each walk. A walk whose cursor was forgotten begins anew.</summary>
    public const int ScanCursorsMax = 64 * KiB;

    /// <summary>Most bytes of the keys or members that they stand for; the newest cursor always.</summary>
    public const int ScanCursorBytesMax = 64 * MiB;

    /// <summary>Earlier cursors of all walks that a node remembers beside these, for a client that goes back to a page.</summary>
    public const int PassedCursorsMax = 16 * KiB;

    /// <summary>Most bytes of the keys or members that the earlier cursors stand for.</summary>
    public const int PassedCursorBytesMax = 4 * MiB;

    /// <summary>A call of an overdue scan looks at so many names beyond its COUNT at most.</summary>
    public const int ScanExtraNamesMax = 64 * KiB;

    /// <summary>The longest needle of DELIF.</summary>
    public const int NeedleBytesMax = 64 * KiB;

    /// <summary>Patterns of all clients together, in pieces of 64 bytes: each message is compared with all of them.</summary>
    public const int ChannelPatternCostMax = 16 * KiB;

    /// <summary>Patterns of one client, so that others have room too.</summary>
    public const int PatternsOfClientMax = 4 * KiB;

    /// <summary>Channels and patterns that one client listens to, with <see cref="SubscriptionBytes"/> for each.</summary>
    public const int SubscribedBytesMax = 16 * MiB;

    /// <summary>The records that one SUBSCRIBERS.DROP removes. It decides the result of a log entry.</summary>
    public const int DroppedTopicsMax = 1000;

    /// <summary>The memory of a subscription, or of a message, beside its own bytes.</summary>
    public const int SubscriptionBytes = 256;

    /// <summary>Keys that one entry tells subscribers of as expired. The next entry tells of the rest.</summary>
    public const int ExpiredKeysMax = 1_000;

    /// <summary>Due fields of hashes that one entry of the leader removes. PERSISTED, as the next two: they decide what an entry does.</summary>
    public const int DueFieldsMax = 1000;

    /// <summary>Due fields that a write to their hash removes first.</summary>
    public const int DueFieldsOfWriteMax = 16;

    /// <summary>So many bytes of a due field's name count as one more field.</summary>
    public const int DueFieldBytes = 256;

    /// <summary>Hashes that such an entry names.</summary>
    public const int DueFieldKeysMax = 128;

    /// <summary>The leader looks for due fields at least this often.</summary>
    public const int DueFieldsPollMilliseconds = 100;

    /// <summary>The least time between two of its passes, so that fields which expire close together share an entry.</summary>
    public const int DueFieldsPauseMilliseconds = 10;

    /// <summary>Messages that a node has not handed to its subscribers yet. Beyond, the subscribers of further ones are
    /// disconnected; publishers of this node wait long before.</summary>
    public static int MessagesWaitingBytesMax => (256 * MiB) >> ProtocolLimits.Halvings;

    /// <summary>Keys that a node remembers for the clients that cache: the default of <c>tracking-table-max-keys</c>.</summary>
    public const int TrackedKeysMax = 1_000_000;

    /// <summary>After that setting is lowered, a node drops so many keys each second. Writes wait meanwhile.</summary>
    public const int TrackedKeysDroppedMax = 50_000;

    /// <summary>The memory that they take. When there is no more, the clients of the oldest key are told to forget it.</summary>
    public static long TrackedBytesMax => (512L * MiB) >> ProtocolLimits.Halvings;

    /// <summary>The memory of such a key, beside its own bytes.</summary>
    public const int TrackedKeyBytes = 256;

    /// <summary>The memory of one client of such a key.</summary>
    public const int TrackedClientBytes = 64;

    /// <summary>Memory for the reads that wait to be remembered. If a script reads more, its client must forget all keys.</summary>
    public const int NotedReadsBytesMax = 16 * MiB;

    /// <summary>INFO counts so many stored scripts each time.</summary>
    public const int PromptScriptsMax = 1_000;

    /// <summary>It counts more of them only once in this time.</summary>
    public const int ScriptTotalsMilliseconds = 60_000;

    /// <summary>Prefixes that clients follow: the node compares each written key with all of them.</summary>
    public const int TrackedPrefixesMax = 1_000;

    /// <summary>Keys that one batch of entries writes, and their bytes, for the clients that cache. Beyond, these forget all keys.</summary>
    public const int ChangedKeysMax = 256 * KiB;

    /// <inheritdoc cref="ChangedKeysMax"/>
    public const int ChangedKeysBytesMax = 16 * MiB;

    /// <summary>The store goes on naming expired keys so long after the last client that cached.</summary>
    public const int TrackingLingerMilliseconds = 10_000;

    /// <summary>Bytes of the stream of writes that a node keeps for its replicas: Redis's <c>repl-backlog-size</c>, a setting of the
    /// cluster.</summary>
    public const long ReplicaBacklogBytes = 64L * MiB;

    /// <summary>The backlog of this node under a setting. The default shrinks with the node's memory, as its other buffers do.</summary>
    public static long OwnBacklogBytes(long setting) => setting == ReplicaBacklogBytes ? setting >> ProtocolLimits.Halvings : setting;

    /// <summary>The rules of one user.</summary>
    public const int UserBytesMax = 64 * KiB;

    /// <summary>The names and rules of all users.</summary>
    public const int UsersBytesMax = 4 * MiB;

    /// <summary>Present and revoked passwords that the cluster remembers for one user with a line. Changing it needs a new cluster level.</summary>
    public const int UserGrantsMax = 1024;

    /// <summary>An ACL file, with its comments. UTF-16 doubles its size.</summary>
    public const int UserFileBytesMax = 4 * UsersBytesMax;

    /// <summary>The default of <c>acllog-max-len</c>, as in Redis.</summary>
    public const int RefusalsDefault = 128;

    /// <summary>Entries of ACL LOG, whatever that setting says. Clients that are not logged in add some.</summary>
    public const int RefusalsMax = 10_000;

    /// <summary>Errors of its commands that a script can pass on without being counted twice.</summary>
    public const int ScriptErrorsKept = 16;

    /// <summary>Of <c>redis.log</c> in one run. No budget pays for them.</summary>
    public const int ScriptLogLinesMax = 1000;

    public const int ScriptLogLineBytesMax = 1024;

    /// <summary>A call with up to so many keys and arguments reuses the arrays of the last call.</summary>
    public const int ScriptWordsKept = 32;

    /// <summary>ACL LOG cuts longer names of keys, channels and users.</summary>
    public const int RefusedNameBytesMax = 1 * KiB;

    /// <summary>The answer to a wrong password takes so long at least.</summary>
    public const int FailedLoginMilliseconds = 100;

    /// <summary>The memory that each millisecond of <see cref="WorkBudgetMs"/> allows. The default has room for two of the longest strings.</summary>
    public const int BudgetBytesPerMillisecond = 224 * KiB;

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

    /// <summary>An SPOP of more members, and of most of its set, copies those that stay. It is a part of the log's meaning.</summary>
    public const int PoppedSinglyMax = 1024;

    /// <summary>The node's log names the client of a PDEL that deletes so many keys.</summary>
    public const int ReportedDeletionKeysMin = 1000;

    /// <summary>The longest name of a library or a function.</summary>
    public const int FunctionNameBytesMax = 1 * KiB;

    /// <summary>All libraries of functions together, with what each costs beside its source.</summary>
    public const long FunctionsBytesMax = 8L * MiB;

    /// <summary>The first size of the table of uses for an LRU or LFU policy, in words of 8 bytes. It grows to a word for each key.</summary>
    public const int KeyUsesWordsMin = 1 << 17;

    /// <summary>The frequencies of a smaller cache age as if it had so many keys.</summary>
    public const int KeyUsesAgingKeysMin = 1024;

    /// <summary>Reads that a follower holds until its next report to the leader, in 8 bytes each.</summary>
    public const int ReportedReadsMax = 1 << 16;

    /// <summary>Keys that the leader holds as the next ones to evict.</summary>
    public const int EvictionCandidatesMax = 4096;

    /// <summary>Their names together.</summary>
    public const int EvictionCandidateBytesMax = 4 * MiB;

    /// <summary>Most bytes of stored values that one write of cluster level 1 may go through; one value of any length always.</summary>
    public const long WriteCostMax = 128L * MiB;

    /// <summary>A write with a higher estimate waits for its client's earlier commands, and is estimated again.</summary>
    public const long PipelinedCostMax = 64L * MiB;

    /// <summary>A paced batch begins no further write at this load of the meter: about 10 ms of Redis, or 8 MB. PERSISTED: it decides what entries do.</summary>
    public const long BatchLoadMax = 10_000_000;

    /// <summary>The load of a step of the interpreter. PERSISTED likewise.</summary>
    public const int ScriptStepLoad = 10;

    /// <summary>A write that costs more is never applied by the thread that serves the clients.</summary>
    public const long PromptCostMax = 1L * MiB;

    /// <summary>PFCOUNT remembers the estimates of so many HyperLogLogs, each with a copy of up to 12 KB.</summary>
    public const int RecentEstimatesMax = 128;

    /// <summary>The units of the meter that finding the records of one command may take: about 80,000 items of a walk. The command reads the rest itself.</summary>
    public const long WarmWorkMax = 4_000_000;

    /// <summary>The same for a command whose turn has not come.</summary>
    public const long EarlyWarmWorkMax = 50_000;

    /// <summary>A write delivers no further entry of a stream once its reply has about this length, so that the reply fits the default
    /// <c>--client-output-buffer</c>. PERSISTED: it decides what entries do.</summary>
    public const int DeliveredBytesMax = 192 * MiB;

    /// <summary>A command with more arguments runs on a thread of its own, unless it is a write that reads no values.</summary>
    public const int PromptArgumentsMax = 1 * KiB;

    /// <summary>So does one that is longer, or whose reply is.</summary>
    public const int PromptBytesMax = 1 * MiB;

    /// <summary>A log entry is closed to further writes at this size; a single larger command is an entry by itself.</summary>
    public const int EntryBytesSoft = 256 * KiB;

    /// <summary>A write of this size goes alone: its bytes are brought to the other nodes before it has its place in the log, and
    /// its client's next command is read when it is answered.</summary>
    public const int LargeCommandBytes = EntryBytesSoft;

    /// <summary>A longer string leaves in pieces, at the pace of the client. A whole reply is in memory about three times, for each client that asks.</summary>
    public static int WholeReplyBytesMax => Math.Max(MiB, (16 * MiB) >> (2 * ProtocolLimits.Halvings));

    /// <summary>A long string is copied in pieces of this size.</summary>
    public const int StringPieceBytes = 64 * ChunkedString.BlockBytes;

    /// <summary>Replies are handed to the connection in pieces of about this size.</summary>
    public const int ReplyChunkBytes = 64 * KiB;

    /// <summary>Seconds that LATENCY TIMELINE remembers.</summary>
    public const int TimelineSeconds = 600;

    /// <summary>How long a stopping node waits for its clients' last replies, in milliseconds.</summary>
    public const int StopGraceMilliseconds = 3_000;

    /// <summary>The work of one write, script or transaction, in about the time that Redis takes for it: a setting of the cluster.</summary>
    public static Bounds WorkBudgetMs { get; } = new(1, 5_000, 600_000);

    /// <summary>Memory for the tombstones of a PDEL that must spare hidden keys. It is a part of the log's meaning.</summary>
    public const long SingleDeletionBytesMax = 128 * MiB;

    /// <summary>A feed tells of so many keys of one step. This and the next five are a part of the log's meaning.</summary>
    public const int FollowedKeysMax = 100_000;

    /// <summary>Memory for the keys and values of one step, for all feeds together.</summary>
    public const long FollowedBytesMax = 64 * MiB;

    /// <summary>A key takes so much of it beside its name.</summary>
    public const int FollowedKeyBytes = 128;

    /// <summary>One FOLLOW.STEP takes so many due keys, and walks over as many.</summary>
    public const int FollowStepKeysMax = 1000;

    /// <summary>It ends earlier when their names have so many bytes.</summary>
    public const long FollowStepBytesMax = 1 * MiB;

    /// <summary>A due key of a sealed slot is looked at again after this time.</summary>
    public const int SealedExpiryMilliseconds = 1000;

    /// <summary>The leader looks so often for followed keys that are due.</summary>
    public const int FollowPollMilliseconds = 20;

    /// <summary>A background job waits so long after its step has met damage. Each attempt is a log entry, and fails until a user replaces the key.</summary>
    public const int DamagedStepPauseMilliseconds = 1000;

    /// <summary>Feeds in all databases. This and the next seven are a part of the log's meaning.</summary>
    public const int FeedsMax = 64;

    /// <summary>The cluster remembers the last ids of so many feeds that have ended.</summary>
    public const int EndedFeedsMax = 1024;

    /// <summary>The longest key of a feed, and its longest prefix. Each step stores both.</summary>
    public const int FeedKeyBytesMax = 1024;

    /// <summary>The default of MAXLEN.</summary>
    public const long FeedLength = 1_000_000;

    /// <summary>The default of MAXBYTES.</summary>
    public const long FeedBytes = 256 * MiB;

    /// <summary>The entry of a longer string has no value.</summary>
    public const long FeedValueBytesMax = 64 * KiB;

    /// <summary>All feeds together take one in so many bytes of <c>maxmemory</c>.</summary>
    public const int FeedsMemoryShare = 4;

    /// <summary>One step trims so many entries of a feed, which is as many as it can add.</summary>
    public const int FeedTrimMax = 2 * FollowedKeysMax;

    /// <summary>The default of COUNT in FEED LIST.</summary>
    public const int FeedPageKeys = 1000;

    /// <summary>A page ends with the key that reaches this length.</summary>
    public const long FeedPageBytesMax = 4 * MiB;

    /// <summary>RANDOMKEY draws so often before it walks the keys for one that is not hidden.</summary>
    public const int HiddenDrawsMax = 256;

    /// <summary>The stored text of a JSON document. This and the next seven are a part of the log's meaning, so no flag of a node changes them.</summary>
    public const int JsonBytesMax = 64 * MiB;

    /// <summary>Arrays and objects within each other. Code recurses so deep.</summary>
    public const int JsonDepthMax = 128;

    public const int JsonNumberBytesMax = 2 * KiB;

    public const int JsonPathBytesMax = 64 * KiB;

    /// <summary>Filters and parentheses within each other.</summary>
    public const int JsonFilterDepthMax = 32;

    /// <summary>The matches after any step of a path.</summary>
    public const int JsonMatchesMax = 4_000_000;

    /// <summary>The meter's units for one path in a small document. Nested filters end here, long before the budget does.</summary>
    public const long JsonPathWorkMax = 50_000_000;

    /// <summary>Each byte of the document allows so many more: 400 passes.</summary>
    public const long JsonPathWorkPerByte = 1000;

    /// <summary>The bits of all sub-filters of a Bloom filter. This and the next six are a part of the log's meaning.</summary>
    public const long BloomBytesMax = 16L * 1024 * MiB;

    /// <summary>The hash functions of all its sub-filters. One item costs at most so many lookups.</summary>
    public const int BloomHashesMax = 32 * KiB;

    /// <summary>A chunk of BF.SCANDUMP.</summary>
    public const int BloomChunkBytes = 1 * MiB;

    /// <summary>The names and values of the labels of a time series, with 2 bytes more for each.</summary>
    public const int SeriesLabelBytesMax = 16 * KiB;

    /// <summary>The compaction rules of one source.</summary>
    public const int SeriesRulesMax = 64;

    /// <summary>One append removes so many blocks that are beyond the retention.</summary>
    public const int SeriesTrimBlocksMax = 1024;

    /// <summary>The buckets of one series in a range with EMPTY.</summary>
    public const int SeriesEmptyBucketsMax = 10_000_000;

    /// <summary>The keys that one thread's table of a recording of HOTKEYS holds for one metric.</summary>
    public const int HeavyKeysMax = 2048;

    /// <summary>The keys that a thread, a member or a shard reports for one metric. It is four times the longest list of HOTKEYS GET, because a key
    /// that is moderately hot everywhere may be the hottest in the sum.</summary>
    public const int ReportedHotKeysMax = 256;

    /// <summary>HOTKEYS keeps and shows so much of a key's name.</summary>
    public const int HotKeyNameBytesMax = 1024;

    /// <summary>The aggregators of one series in a query, as in Redis.</summary>
    public const int SeriesAggregatorsMax = 16;

    /// <summary>The keys of TS.NRANGE, which holds a decoded block of each.</summary>
    public const int SeriesJoinedKeysMax = 256;

    /// <summary>The samples for which TS.READ may wait. Each write of the series lets the node count them again.</summary>
    public const int SeriesAwaitedSamplesMax = 10_000;

    /// <summary>A script ends after so many steps: a setting of the cluster.</summary>
    public static Bounds ScriptSteps { get; } = new(1_000, 100_000_000, 1_000_000_000);

    /// <summary>A script ends when it has so much memory in use: a setting of the cluster.</summary>
    public static Bounds ScriptMemoryBytes { get; } = new(64 * KiB, 64 * MiB, 1024 * MiB);

    /// <summary><c>--max-value</c>: the longest value, and the longest argument of any command.</summary>
    public static Bounds ValueBytes { get; } = new(1 * KiB, 64 * MiB, StoreLimits.ValueBytesMax);

    /// <summary><c>--timeout</c>: an idle client is disconnected after this long; 0 means never.</summary>
    public static Bounds IdleSeconds { get; } = new(0, 0, 365 * 24 * 3600);

    /// <summary><c>--tcp-keepalive</c>: silence before the kernel asks whether a client is still there; 0 means never.
    /// The largest is what Linux takes.</summary>
    public static Bounds KeepAliveSeconds { get; } = new(0, 300, 32_767);
}
