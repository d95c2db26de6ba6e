namespace KvNode.Storage;

/// <summary>The store's numbers, for INFO. They are read one after the other while the store goes on.</summary>
public sealed record StoreStatus
{
    /// <summary>Index and term of the last applied entry visible to readers.</summary>
    public required ulong AppliedIndex { get; init; }
    public required ulong AppliedTerm { get; init; }

    /// <summary>Index up to which LMDB holds everything durably.</summary>
    public required ulong DurableIndex { get; init; }

    /// <summary>Bytes in the write buffer, not yet flushed.</summary>
    public required long BufferBytes { get; init; }

    /// <summary>The part of these that is in files, because a batch was too large for memory.</summary>
    public long SpilledBytes { get; init; }
    public required long BufferKeys { get; init; }

    /// <summary>Bytes of data.mdb.</summary>
    public required long FileBytes { get; init; }

    /// <summary>The part of it in pages that hold records.</summary>
    public required long LiveBytes { get; init; }

    /// <summary>The rest: later flushes use it, and a compaction gives it back.</summary>
    public long FreeBytes => Math.Max(0, FileBytes - LiveBytes);
    public required CompactionStatus Compaction { get; init; }
    public required long MapBytes { get; init; }
    public required long Flushes { get; init; }

    /// <summary>Flushes that were repeated with a guard, because LMDB had failed to split a page, since the start.</summary>
    public long GuardedFlushes { get; init; }

    /// <summary>Rises with each change of clients' keys since the start, other than their expiry.</summary>
    public long KeyChanges { get; init; }

    /// <summary>Keys that flushes removed because they had expired, since the start.</summary>
    public required long ExpiredKeys { get; init; }
    public required long FlushMicroseconds { get; init; }
    public required long LastFlushUnixMs { get; init; }

    /// <inheritdoc cref="DiskReserve.MissingBytes"/>
    public long ReserveMissingBytes { get; init; }

    /// <summary>The size at which a write buffer is flushed now.</summary>
    public long BufferSizeBytes { get; init; }

    /// <summary>The time that batches have waited for room in the write buffer, since the start.</summary>
    public long StallMicroseconds { get; init; }

    /// <summary>Why the last flush failed; null when it succeeded.</summary>
    public required string? FlushError { get; init; }
    public required int Readers { get; init; }
}
