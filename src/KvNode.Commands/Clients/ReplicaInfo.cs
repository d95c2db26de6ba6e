namespace KvNode.Commands.Clients;

/// <summary>A connection that is or may become a plain Redis replica of this node.</summary>
/// <param name="remoteAddress">Of the connection.</param>
internal sealed class ReplicaInfo(string remoteAddress)
{
    public string RemoteAddress => remoteAddress;

    /// <summary>The port that the replica serves its own clients on.</summary>
    public int Port { get; set; }

    /// <summary>The address that it wants to be shown with; empty: that of the connection.</summary>
    public string Host { get; set; } = "";

    /// <summary>It understands that the history gets another name.</summary>
    public bool TakesNewId { get; set; }

    /// <summary>It tells the keys that a shard serves from its hidden ones.</summary>
    public bool KnowsSlots { get; set; }

    /// <summary>It wants the file of all keys and no stream.</summary>
    public bool WantsFileOnly { get; set; }

    /// <summary>It wants only these parts in the file; null: it has named none.</summary>
    public CopyParts? Filter { get; set; }

    /// <summary>It has asked for the stream. Before, it may still be a client.</summary>
    public bool IsReplica { get; set; }

    /// <summary>It has got its copy and follows the stream.</summary>
    public bool IsOnline { get; set; }

    /// <summary>Bytes of the stream that it has applied.</summary>
    public long Offset { get; set; }

    /// <summary>When it last said so, in milliseconds of the monotonic clock.</summary>
    public long HeardAtMs { get; set; } = Environment.TickCount64;

    /// <summary>Redis's seconds without a word.</summary>
    public long LagSeconds => (Environment.TickCount64 - HeardAtMs) / 1000;
}

/// <summary>The parts of the data that a file holds.</summary>
[Flags]
internal enum CopyParts
{
    None = 0,

    /// <summary>The keys whose types every Redis reads in a file.</summary>
    Keys = 1,

    /// <summary>All other keys, such as streams.</summary>
    NewerKeys = 2,
    Functions = 4,

    /// <summary>Hashes come with the times of their fields. Without this they are among <see cref="Keys"/>, as plain hashes.</summary>
    FieldTimes = 8,
    All = Keys | NewerKeys | Functions | FieldTimes,
}
