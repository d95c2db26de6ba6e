namespace KvNode.Commands.Table;

/// <summary>Properties of a command, in Redis's words where Redis has one.</summary>
[Flags]
internal enum CommandFlags
{
    None = 0,
    Write = 1,
    ReadOnly = 2,
    Fast = 4,

    /// <summary>Redis's denyoom: refused while the store's disk is full.</summary>
    DenyOutOfSpace = 8,
    Admin = 16,

    /// <summary>May run before the store has been recovered.</summary>
    Loading = 32,
    Stale = 64,
    NoAuth = 128,

    /// <summary>Walks or counts keys: its time depends on their number. Ours; COMMAND INFO does not show it.
    /// PERSISTED: a script pays for such a walk.</summary>
    Slow = 256,

    /// <summary>May touch keys it does not name. Every write either names its keys or carries this. Ours; COMMAND INFO does not show
    /// it.</summary>
    AnyKey = 512,

    /// <summary>The key positions depend on options.</summary>
    MovableKeys = 1024,
    NoScript = 2048,
    NoMulti = 4096,
    AllowBusy = 8192,
    SkipSlowLog = 16384,

    /// <summary>It is about channels. A write with this has no effect on the store, and Redis does not call it one.</summary>
    PubSub = 32768,
    SkipMonitor = 65536,
    NoMandatoryKeys = 131072,

    /// <summary>Redis refuses it while a replica loads in the background.</summary>
    NoAsyncLoading = 262144,

    /// <summary>It may wait until another client has written.</summary>
    Blocking = 524288,

    /// <summary>A node of a Redis Cluster runs it as if ASKING had come before.</summary>
    Asking = 1 << 24,
}

/// <summary>Redis's ACL categories.</summary>
[Flags]
internal enum AclCategories
{
    None = 0,
    Keyspace = 1,
    Read = 2,
    Write = 4,
    String = 8,
    Admin = 16,
    Fast = 32,
    Slow = 64,
    Dangerous = 128,
    Connection = 256,
    Hash = 512,
    Bitmap = 2048,
    HyperLogLog = 4096,
    Transaction = 1024,
    PubSub = 8192,
    Scripting = 16384,
    Set = 32768,
    SortedSet = 65536,
    List = 131072,
    Stream = 262144,
    Geo = 524288,
    Blocking = 1048576,
    Json = 2097152,
    Search = 4194304,
    Bloom = 8388608,
    TimeSeries = 16777216,
}
