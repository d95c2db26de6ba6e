namespace KvNode.Protocol;

/// <summary>The bounds of the wire formats and of the client. Sizes are bytes, and times are seconds unless the name says otherwise.</summary>
internal static class ProtocolLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>
    /// The bounds that are properties are halved so often on a node with little memory (the server's <c>MemoryPlan</c>). It is set once,
    /// before the node starts. It differs between nodes, so these bounds must not decide the result of a log entry.
    /// </summary>
    public static int Halvings => NodeScope.Current.Halvings;

    /// <summary>Most arguments of a command before the client has logged in, as in Redis.</summary>
    public const int StrangerArgumentsMax = 10;

    /// <summary>The longest argument before the client has logged in, as in Redis.</summary>
    public const int StrangerArgumentBytesMax = 16 * KiB;

    /// <summary>Bytes of a command beside its largest value: name, longest key, options, lengths.</summary>
    public const int CommandBytesAroundValue = 1 * MiB;

    /// <summary>Longest reply that is not streamed: the longest value and room; only MGET can ask for more.</summary>
    public const int ReplyBytesMax = 1024 * MiB;

    /// <summary>Databases that a tool tries at another server.</summary>
    public const int ProbeDatabasesMax = 65_536;

    /// <summary>Keys that a tool asks for at a time, to see whether a database has any.</summary>
    public const int ProbeKeys = 100;

    /// <summary>Buffers up to this size go back to the shared pool, which keeps what it is given; larger ones are left to the
    /// garbage collector.</summary>
    public const int PooledBufferBytesMax = LongBufferPool.BytesMax;
}
