using KvNode.Raft;

namespace KvNode.Server.Hosting;

/// <summary>What a restore will apply. All of it has been verified.</summary>
internal sealed record RestorePlan(VerifiedBackup Backup)
{
    /// <summary>The last entry of the restored state.</summary>
    public ulong LastIndex { get; init; } = Backup.Position.Index;

    /// <summary>The entries behind the backup, up to <see cref="LastIndex"/>. A payload is valid until the next one.</summary>
    public IEnumerable<(EntryId Id, EntryKind Kind, ReadOnlyMemory<byte> Payload)> Entries { get; init; } = [];

    /// <summary>The latest time that is known of the old cluster, also beyond the restored moment.</summary>
    public long OldClusterMs { get; init; } = Backup.ClockMs;
}
