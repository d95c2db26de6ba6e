namespace KvNode.Server.Options;

/// <summary>How a node divides its memory. docs/reference/operation.md has the formula.</summary>
/// <remarks>The plan differs between nodes, so no result of a log entry may depend on it. An entry carries the least <see cref="WriteMiB"/>.</remarks>
internal sealed record MemoryPlan(MemoryLimit Limit)
{
    private const long MiB = 1024 * 1024;

    /// <summary>The runtime, the threads, the pools of buffers, the index of leaves, the flush's pages, and snapshots in and out.</summary>
    private const long FixedBytes = 96 * MiB;

    /// <summary>Each of two generations may grow to 1.5 times its size. The flush sorts the keys of one.</summary>
    private const int WriteBuffers = 4;

    /// <summary>A follower keeps four such queues of entries that it has not applied. A write of its own clients has two more copies.</summary>
    private const int Queues = 6;

    /// <summary>The least memory for the full defaults, for half of them, and so on. A machine that is sold with 2 GB has the full ones.</summary>
    private static readonly long[] LimitsBytesMin = [1536 * MiB, 768 * MiB, 384 * MiB, 256 * MiB];

    /// <summary>A plan for a machine with enough memory.</summary>
    public static MemoryPlan Ample { get; } = new(new MemoryLimit(long.MaxValue, MemoryLimit.OfMachine));

    /// <summary>The defaults of buffers and queues are halved so often.</summary>
    public int Halvings
    {
        get
        {
            var halvings = 0;
            while (halvings < LimitsBytesMin.Length && Limit.Bytes < LimitsBytesMin[halvings])
            {
                halvings++;
            }

            return halvings;
        }
    }

    /// <summary><c>--write-buffer</c> when nobody sets it.</summary>
    public int WriteBufferBytes => (int)(Limits.WriteBufferBytes.Default >> Halvings);

    /// <summary>That buffer may grow to this size on a slow disk.</summary>
    public int WriteBufferBytesMax => Halvings > 0 ? WriteBufferBytes : (int)Math.Clamp(Limit.Bytes / 16, WriteBufferBytes, Limits.WriteBufferBytes.Max);

    /// <summary>Bytes of writes that wait for the log.</summary>
    public long QueueBytes => Limits.FullQueueBytes >> Halvings;

    /// <summary>A member of a shard keeps so much of its last replies to the fronts of other shards, and as much of its last messages.</summary>
    public long KeptBytes => QueueBytes / 2;

    /// <summary>All clients together may hold so much in unread commands and unsent replies.</summary>
    public long ClientBytes => Limit.Source == MemoryLimit.OfMachine && Halvings == 0 ? Limit.Bytes / 2 : Limit.Bytes / 8 * 3;

    /// <summary>This node can afford so much for one write: a quarter of the first 2 GiB, and half of the rest.</summary>
    public uint WriteMiB => (uint)Math.Clamp(Math.Max(Limit.Bytes / 4, (Limit.Bytes - (1024 * MiB)) / 2) / MiB, 1, uint.MaxValue);

    /// <summary>One client's unread command, and its reply unless that leaves in pieces, if no flag says more. Each is in memory about twice on its way.</summary>
    public int BufferBytesMax => (int)Math.Min((WriteMiB + 1L) * MiB, int.MaxValue);

    /// <summary>Of a write's records, of its effects, and of a text that it decompresses, so much stays in memory. The rest goes into a file.</summary>
    public long SpillFromBytes => WriteMiB * MiB / 4;

    /// <summary>An LRU or LFU policy may take so much for the uses of keys.</summary>
    public long KeyUsesBytes => Math.Min(Limit.Bytes / 8, 1024 * MiB);

    /// <inheritdoc cref="NodeScope.GarbageBytesMax"/>
    public long GarbageBytesMax => Halvings == 0 ? 0 : 2 * QueueBytes;

    /// <summary>Long replies that are streamed at one time.</summary>
    public int StreamsMax => (int)Math.Clamp(ClientBytes / Limits.StreamClientBytes, 1, Limits.StreamsMax);

    /// <summary>The most memory that the node itself takes under any load of writes, without its clients' buffers.</summary>
    public long BoundBytes(long writeBufferBytes) => FixedBytes + (WriteBuffers * writeBufferBytes) + (Queues * QueueBytes);

    /// <summary>A sentence for the log if the bound is above the limit; else none.</summary>
    public string[] Warnings(int writeBufferBytes)
    {
        var bound = BoundBytes(writeBufferBytes);
        var remedy = BoundBytes(Math.Min(writeBufferBytes, WriteBufferBytes)) <= Limit.Bytes ? "Lower --write-buffer, or give" : "Give";
        return bound > Limit.Bytes
            ? [$"The node may need {bound / MiB} MiB of memory, but its limit is {Limit.Bytes / MiB} MiB ({Limit.Source}). {remedy} it more memory"]
            : [];
    }
}
