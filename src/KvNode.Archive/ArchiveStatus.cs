namespace KvNode.Archive;

/// <summary>The state of the cluster's archive. A follower reports what its leader told it, and the ages grow while it hears nothing.</summary>
/// <param name="FullBackupMs">When the newest complete full backup began, in milliseconds since 1970; 0: none is known.</param>
/// <param name="Index">The last archived entry; 0: none is known.</param>
/// <param name="UntilMs">The archive has each write that was acknowledged before this time; 0: not known.</param>
/// <param name="Error">Why the archive is late or has a gap; null while all is well.</param>
internal sealed record ArchiveStatus(long FullBackupMs, ulong Index, long UntilMs, string? Error)
{
    /// <param name="nowMs">The cluster's time.</param>
    /// <returns>Null while none is known.</returns>
    public TimeSpan? FullBackupAge(long nowMs) => AgeOf(FullBackupMs, nowMs);

    /// <inheritdoc cref="FullBackupAge"/>
    public TimeSpan? Age(long nowMs) => AgeOf(UntilMs, nowMs);

    private static TimeSpan? AgeOf(long timeMs, long nowMs) => timeMs == 0 ? null : TimeSpan.FromMilliseconds(Math.Max(0, nowMs - timeMs));
}

/// <summary>A part of each node that has <c>--backup-to</c>. Any thread.</summary>
internal interface IArchiveReport
{
    ArchiveStatus Status { get; }
}
