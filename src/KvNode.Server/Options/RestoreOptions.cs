using KvNode.Archive.Stores;
using KvNode.Raft;

namespace KvNode.Server.Options;

/// <summary>The arguments of <c>kvnode restore</c>.</summary>
/// <param name="From">An archive, a <c>state.bin</c> or its directory, or <c>-</c> for standard input.</param>
/// <param name="Advertise">The new node's address.</param>
internal sealed record RestoreOptions(string From, string DataDirectory, string LogDirectory, string Advertise)
{
    /// <summary><c>--to-time</c>, in milliseconds since 1970: entries with a later time are left out.</summary>
    public long? ToTimeMs { get; init; }

    /// <summary><c>--occurrence</c>, from 1: which moment <see cref="ToTimeMs"/> means if the clocks have shown it several times. A number
    /// beyond them means the last one. Null: there must be only one.</summary>
    public int? Occurrence { get; init; }

    /// <summary><c>--before-entry</c>: the first entry that is left out.</summary>
    public ulong? BeforeEntry { get; init; }

    /// <summary><c>--history</c>; null: the archive's reader chooses.</summary>
    public string? History { get; init; }

    /// <summary><c>--skip-entry</c>; default: none.</summary>
    public EntryId SkippedEntry { get; init; }

    /// <summary><c>--skipped-by-nodes</c>: the cluster has not run <see cref="SkippedEntry"/> either.</summary>
    public bool IsSkippedByNodes { get; init; }

    /// <summary><c>--backup-key-file</c>; empty for none.</summary>
    public string KeyFile { get; init; } = "";

    public S3Addressing Addressing { get; init; }

    public bool AllowsUnencrypted { get; init; }

    /// <summary><c>--all-shards</c>: the directories get one directory for each shard.</summary>
    public bool IsOfAllShards { get; init; }

    /// <summary><c>--to-end</c>: each shard gets its last state, and not that of a common moment.</summary>
    public bool IsToEnd { get; init; }

    /// <summary><c>--detach</c>: a shard becomes a cluster of its own.</summary>
    public bool Detaches { get; init; }

    /// <summary><c>--into</c> with its flags; null: the restore builds a new cluster. Otherwise it makes its scratch directory in <see cref="DataDirectory"/>.</summary>
    public PutBackOrder? PutBack { get; init; }

    /// <summary><c>--one-shard</c>: the keys of one shard are enough for <see cref="PutBack"/>.</summary>
    public bool IsOfOneShard { get; init; }

    public int WriteBufferBytes { get; init; } = (int)Limits.WriteBufferBytes.Default;

    /// <summary><c>--compression</c>.</summary>
    public bool Compresses { get; init; } = true;
}
