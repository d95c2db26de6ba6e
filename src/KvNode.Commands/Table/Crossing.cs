namespace KvNode.Commands.Table;

/// <summary>The way of a command through the front, which gives plain clients all shards at one address.</summary>
internal enum Crossing : byte
{
    /// <summary>The row lacks a rule. The front refuses it, and a test fails.</summary>
    Unstated,

    /// <summary>The client's node answers.</summary>
    Node,

    /// <summary>As <see cref="Node"/>, and the command changes the connection. So the front repeats that change at the other shards.</summary>
    Connection,

    /// <summary>The owner of the keys' slot runs it. Keys of several slots are refused.</summary>
    OneSlot,

    /// <summary>As <see cref="OneSlot"/>, or one part for each slot. The reply has an element for each key, as that of MGET.</summary>
    SplitValues,

    /// <summary>As <see cref="SplitValues"/>. The reply is the sum of the parts, as that of DEL.</summary>
    SplitSum,

    /// <summary>As <see cref="SplitValues"/>. The reply is OK.</summary>
    SplitOk,

    /// <summary>MULTI, EXEC, DISCARD, WATCH and UNWATCH.</summary>
    Transaction,

    /// <summary>The shard that has all channels runs it.</summary>
    Messages,

    /// <summary>The anchor shard runs it, because only that one can have indexes, labels and further databases. Without one, any shard refuses it.</summary>
    Anchor,

    /// <summary>PUBSUB SHARDCHANNELS and SHARDNUMSUB, whose channels are in the shards of their slots.</summary>
    ShardChannels,

    /// <summary>SUBSCRIBE and its like.</summary>
    Subscription,

    /// <summary>KEYS: the front merges the shards' lists.</summary>
    Listing,

    Scan,

    /// <summary>DBSIZE.</summary>
    Count,

    RandomKey,

    /// <summary>MEMORY PREFIXES: the front adds up the shards' rows.</summary>
    Prefixes,

    /// <summary>PDEL, FLUSHDB and FLUSHALL.</summary>
    Deletion,

    /// <summary>All shards run it, and the front then compares the users that it names.</summary>
    Users,

    /// <summary>As <see cref="Users"/>, for libraries of functions.</summary>
    Functions,

    /// <summary>As <see cref="Users"/>, for the settings of the cluster.</summary>
    Settings,

    /// <summary>All shards run it, as they do SCRIPT LOAD and RAISEREV.</summary>
    Scripts,

    /// <summary>It looks for scripts, which any shard may have.</summary>
    ScriptLookup,

    /// <summary>INFO: the client's node answers, with the keys of all shards.</summary>
    Report,

    /// <summary>The command would cover one shard without saying so, as SAVE does. The front refuses it.</summary>
    DataPort,

    /// <summary>CLUSTER and ASKING. The front refuses them as a Redis without a cluster does.</summary>
    Cluster,
}

internal static class Crossings
{
    extension(Crossing crossing)
    {
        /// <summary>The command finds keys that it does not name. PERSISTED: a script of a front's client can call it only for anchored keys.</summary>
        public bool NeedsAllKeys => crossing is Crossing.Listing or Crossing.Scan or Crossing.Count or Crossing.RandomKey or Crossing.Deletion or Crossing.Prefixes;

        public bool MaySplit => crossing is Crossing.SplitValues or Crossing.SplitSum or Crossing.SplitOk;
    }
}
