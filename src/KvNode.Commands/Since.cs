namespace KvNode.Commands;

/// <summary>
/// PERSISTED. The cluster level at which each effect begins. Code that chooses between an old and a new meaning asks for the effect,
/// as in <c>cx.Level >= Since.ListBlocks</c>, so that a reader sees which branches belong together.
/// </summary>
internal static class Since
{
    // Level 2
    public const int LongNamesAndStrings = ClusterLevel.Second;
    public const int InlineItemsAndChunks = ClusterLevel.Second;
    public const int FieldTtls = ClusterLevel.Second;
    public const int UniformDraws = ClusterLevel.Second;
    public const int CheapRangeRemovals = ClusterLevel.Second;
    public const int ReplicatedFunctions = ClusterLevel.Second;
    public const int Shards = ClusterLevel.Second;

    /// <summary>Scripts and writes answer as Redis 7.4, and not as 7.0.</summary>
    public const int Redis74Replies = ClusterLevel.Second;

    /// <summary>Work is counted while a write runs. Before, a write was refused by an estimate, or stopped at a fixed count.</summary>
    public const int MeteredWrites = ClusterLevel.Second;

    /// <summary>Payloads may have the versions, types and quirks of Redis 8.8, and one that a Redis could misread is not made.</summary>
    public const int Redis88Payloads = ClusterLevel.Second;

    /// <summary>The commands and options of Redis 8 and Valkey for strings, sorted sets and streams.</summary>
    public const int Redis8Commands = ClusterLevel.Second;

    /// <summary>The times of consumers and the counters of groups are those of Redis 8.</summary>
    public const int Redis8StreamCounters = ClusterLevel.Second;

    /// <summary>ACL LOAD is one command, and a rule or password that cannot take effect is refused by name.</summary>
    public const int CheckedAclChanges = ClusterLevel.Second;

    /// <summary>COMMANDLOG, LATENCY TIMELINE, and the settings of the nodes' logs and tables.</summary>
    public const int Diagnostics = ClusterLevel.Second;

    /// <summary>The commands for backups and compaction, and the jump of revisions after a restore.</summary>
    public const int Maintenance = ClusterLevel.Second;

    /// <summary>REPLICAOF can use TLS, and change its source in place.</summary>
    public const int SourceOptions = ClusterLevel.Second;

    /// <summary>A program can apply the entries that were translated from a log of release 0.1.0.</summary>
    public const int TranslatedEntries = ClusterLevel.Second;

    // Level 3
    public const int Json = ClusterLevel.Third;
    public const int Search = ClusterLevel.Third;
    public const int Feeds = ClusterLevel.Third;
    public const int CheckedAddresses = ClusterLevel.Third;
    public const int SuspendedShards = ClusterLevel.Third;

    /// <summary>Scripts and geo searches pay for all their work.</summary>
    public const int FullPrices = ClusterLevel.Third;

    /// <summary>Removed elements count as work only, and a large SPOP pays only for the members that stay.</summary>
    public const int CheapRemovals = ClusterLevel.Third;

    /// <summary>HRANDFIELD draws again at an expired field, instead of scanning the hash.</summary>
    public const int ResampledFields = ClusterLevel.Third;

    /// <summary>Replicas get pending entries of deleted entries, exact counters of streams, and a shard's hidden slots.</summary>
    public const int ExactReplicas = ClusterLevel.Third;

    /// <summary>The settings xinfo-fields, acl-pubsub-default and rename-command.</summary>
    public const int ClientSettings = ClusterLevel.Third;

    /// <summary>FAILOVER, leader balancing, and SENTINEL's names.</summary>
    public const int LeaderControl = ClusterLevel.Third;

    /// <summary>A shard refuses in Redis's words and order, and a script that it has refused keeps no write.</summary>
    public const int ShardRefusals = ClusterLevel.Third;

    /// <summary>CLUSTER OVERVIEW, SLOT-STATS, changes of members by CLUSTER, and announced addresses.</summary>
    public const int ShardAdministration = ClusterLevel.Third;

    /// <summary>A key that expires in a handover gets one event.</summary>
    public const int ExpiryClaims = ClusterLevel.Third;

    // Level 4
    public const int CompressedValues = ClusterLevel.Fourth;
    public const int JsonArrayMarks = ClusterLevel.Fourth;
    public const int ExactJsonIntegers = ClusterLevel.Fourth;
    public const int OffsetsByRank = ClusterLevel.Fourth;
    public const int ManyDatabases = ClusterLevel.Fourth;
    public const int CollectionOrder = ClusterLevel.Fourth;
    public const int ExtraKeysOfSyncPairs = ClusterLevel.Fourth;
    public const int RdbVersion15 = ClusterLevel.Fourth;
    public const int ReplayedConsumerTimes = ClusterLevel.Fourth;

    /// <summary>No other write changes a feed's key, and an ended feed is remembered.</summary>
    public const int GuardedFeeds = ClusterLevel.Fourth;

    /// <summary>Scripts get RANDOMKEY, the counts of subscribers, and the scans and DBSIZE of clients.</summary>
    public const int ScriptsReadAsClients = ClusterLevel.Fourth;

    /// <summary>A write pays only for the indexed fields that it changes, and for few versions of a document.</summary>
    public const int CheapRewrites = ClusterLevel.Fourth;

    /// <summary>Languages, FILTER, SVS-VAMANA and FT.HYBRID.</summary>
    public const int SearchOptions = ClusterLevel.Fourth;

    /// <summary>WATCH and rights are checked against the entries that the client's node had not applied.</summary>
    public const int ChecksAtLogPosition = ClusterLevel.Fourth;

    /// <summary>A key of a failed move takes no write until it has moved.</summary>
    public const int CodisCopies = ClusterLevel.Fourth;

    // Level 5
    public const int ExpiryChecksums = ClusterLevel.Fifth;
    public const int BloomsAndTimeSeries = ClusterLevel.Fifth;
    public const int RedisVersionSetting = ClusterLevel.Fifth;
    public const int Scrub = ClusterLevel.Fifth;
    public const int TextPositions = ClusterLevel.Fifth;
    public const int StreamsInPieces = ClusterLevel.Fifth;

    /// <summary>CONFIG SET stores a setting without effect also if it gets its default.</summary>
    public const int StoredIdleDefaults = ClusterLevel.Fifth;

    // Level 6
    public const int ModuleDefaults = ClusterLevel.Sixth;
    public const int CorrectedSeriesRanges = ClusterLevel.Sixth;

    /// <summary>The balancer port reaches all shards.</summary>
    public const int Front = ClusterLevel.Sixth;

    /// <summary>A command needs rights to the keys that it finds, or that are linked to its own.</summary>
    public const int RightsToUnnamedKeys = ClusterLevel.Sixth;

    // Level 7
    public const int CompactCollections = ClusterLevel.Seventh;
    public const int DrawsByLookup = ClusterLevel.Seventh;
    public const int RaiseRevision = ClusterLevel.Seventh;
    public const int HotKeys = ClusterLevel.Seventh;
    public const int LeavingNotice = ClusterLevel.Seventh;

    /// <summary>LINSERT and LREM pay for the neighbors of a change, and not for the shorter side of the list.</summary>
    public const int ListBlocks = ClusterLevel.Seventh;

    /// <summary>Namespaces, acl-strict-keyspace, rights to prefixes, and the ACL rules for databases and limits.</summary>
    public const int Namespaces = ClusterLevel.Seventh;

    /// <summary>The cluster records the user lines and rename-command lines of its voters.</summary>
    public const int LineRecords = ClusterLevel.Seventh;

    /// <summary>A command that rename-command has disabled also disables KvNode's own commands that do the same.</summary>
    public const int DisabledTwins = ClusterLevel.Seventh;

    /// <summary>A script that catches a shard's refusal and returns keeps its writes.</summary>
    public const int CaughtShardRefusals = ClusterLevel.Seventh;

    /// <summary>A feature can refuse a CONFIG SET.</summary>
    public const int SettingObjections = ClusterLevel.Seventh;

    // Level 8

    /// <summary>No limit of size keeps half a script. At <c>maxmemory</c> a script that has begun to write goes on, and a limit that Redis lacks undoes it.</summary>
    public const int WholeScripts = ClusterLevel.Eighth;

    /// <summary>The setting <c>sync-pairs</c> takes <c>--whole-target</c>.</summary>
    public const int SyncOfWholeTarget = ClusterLevel.Eighth;
}
