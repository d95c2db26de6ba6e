using KvNode.Native;

namespace KvNode.Storage;

/// <summary>How a store is opened.</summary>
public sealed record StoreOptions
{
    public const long DefaultMapBytes = DiskOptions.DefaultMapBytes;

    /// <summary>The types of value that the store may hold.</summary>
    public required ValueLayouts Layouts { get; init; }

    /// <summary>
    /// Size, in bytes, at which the write buffer is sealed and flushed to LMDB. Up to two such generations exist at
    /// once. The larger, the fewer pages LMDB writes per SET; the smaller, the less there is to replay after a crash.
    /// </summary>
    public long WriteBufferBytes { get; init; } = 128L * 1024 * 1024;

    /// <summary>That size may grow up to this one while a slow disk holds the writers up. 0: it is fixed.</summary>
    public long WriteBufferBytesMax { get; init; }

    /// <summary>The log holds all unflushed writes, so a larger buffer needs space there. Null: the store's directory.</summary>
    public string? LogDirectory { get; init; }

    /// <summary>A store that is closed gives up flushing after this long, and leaves the rest to the log.</summary>
    public TimeSpan StopTime { get; init; } = TimeSpan.MaxValue;

    /// <summary>After a replay, flushes wait at most so long for <see cref="Store.NoteFirstReply"/>.</summary>
    public TimeSpan FirstReplyWait { get; init; }

    /// <summary>One batch may take so much memory beside a full buffer. The rest of it goes into a file (<see cref="SpillingMemory"/>).</summary>
    /// <remarks>A batch cannot be flushed before its end, and a node cannot refuse a committed entry.</remarks>
    public long BatchBytesInMemory { get; init; } = 64L * 1024 * 1024;

    /// <summary>The memory that the process and its page cache can have now, beside what processes hold. Any thread.</summary>
    public Func<long> AvailableMemory { get; init; } = static () => 0;

    /// <summary>The first buffer is sealed at this part of that size. Nodes that choose it at random do not flush at the same moments.</summary>
    public double FirstBufferPart { get; init; } = 1;

    /// <summary>
    /// A buffer that is not full is flushed after this long, or later on a slow disk (<see cref="FlushTimer"/>). Nothing is at stake but memory and the time to replay the
    /// log: durability is the log's. A small buffer flushed often costs far more, for each flush of scattered keys
    /// rewrites about a page per key.
    /// </summary>
    public TimeSpan FlushInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Flushes and installs compress long strings and documents, where the cluster level allows it. Reads do not depend on it.</summary>
    public bool Compresses { get; init; } = true;

    /// <summary>Only for a store that a salvage has made.</summary>
    public LostKeys? Lost { get; init; }

    /// <summary>How long to wait after a flush that found the disk full before it is tried again.</summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    public PageOptions Pages { get; init; } = new();

    /// <summary>For tests: the pages that the start checks. Null: the size of the file decides.</summary>
    internal PageScope? StartScope { get; init; }

    /// <summary>First size of LMDB's map in bytes; where the address space has no room for it, less.</summary>
    public long MapBytes { get; init; } = DefaultMapBytes;

    /// <summary>
    /// Called with an index before state up to it is made durable: the log must be durable up to there first, so that
    /// the store is never ahead of the log. May block. Null when every applied entry is already durable in the log.
    /// </summary>
    public Action<ulong>? EnsureLogDurable { get; set; }

    /// <summary>Told of a state that a flush or an install has made durable, before <see cref="Store.DurablePosition"/> shows it. May block.</summary>
    public Action<DurableState>? MadeDurable { get; init; }

    /// <summary>Told when a reader finds damage, before the reader throws. It may return, and the store then goes on. Any thread, and perhaps
    /// many times. Without it, damage is <see cref="Fatal"/>.</summary>
    public Action<Exception> Damaged { get => field ?? Fatal; init; }

    /// <summary>Told when the flush thread cannot go on. It must end the process, or fail the
    /// <see cref="NodeScope"/>. Any thread, and perhaps several times.</summary>
    public required Action<Exception> Fatal { get; init; }

    internal DiskOptions OfDisk() => new() { MapBytes = MapBytes, Pages = Pages, VerifiesGaps = true, Damaged = Damaged, VerifyLeaves = StartCheck.VerifyLeaves };
}
