using KvNode.Archive.Reading;
using KvNode.Raft;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;

namespace KvNode.Server.Tools;

/// <summary>The backup or the archive that a restore reads. It stays open until the plan is carried out.</summary>
internal interface IRestoreSource : IDisposable
{
    /// <summary>Reads all that the restore needs, and writes nothing.</summary>
    /// <exception cref="MomentNotFoundException">The source does not hold the wanted state.</exception>
    RestorePlan Verify();
}

/// <summary>The backup and the entries that a restore will apply. All have been verified.</summary>
internal sealed record RestorePlan(VerifiedBackup Backup)
{
    /// <summary>The last entry of the restored state.</summary>
    public ulong LastIndex { get; init; } = Backup.Position.Index;

    /// <summary>The entries behind the backup, up to <see cref="LastIndex"/>.</summary>
    public IEnumerable<LoggedEntry> Entries { get; init; } = [];

    /// <summary>The length of the payloads of these entries.</summary>
    public long LogBytes { get; init; }

    /// <summary>Null: the source is one backup.</summary>
    public History? History { get; init; }

    /// <summary>The latest time that is known of the old cluster and of its other restores, also beyond the restored moment.</summary>
    public long OldClusterMs { get; init; } = Backup.ClockMs;
}
