using System.Buffers.Binary;
using System.Text;

namespace KvNode.Archive;

/// <summary>The state of the cluster's archive. A follower reports what its leader told it, and the ages grow while it hears nothing.</summary>
/// <param name="FullBackupMs">When the newest complete full backup began, in milliseconds since 1970; 0: none is known.</param>
/// <param name="Index">The last archived entry; 0: none is known.</param>
/// <param name="UntilMs">The archive has each write that was acknowledged before this time; 0: not known.</param>
/// <param name="Error">Why the archive is late, damaged, or not the one that people believe in; null while all is well.</param>
internal sealed record ArchiveStatus(long FullBackupMs, ulong Index, long UntilMs, string? Error)
{
    /// <summary>The error of a suspended shard. It lasts until the first upload after the suspension.</summary>
    public const string Suspended = "this shard is suspended, and begins its history when it serves";

    private const int FixedBytes = 24;

    /// <param name="nowMs">The cluster's time.</param>
    /// <returns>Null while none is known.</returns>
    public TimeSpan? FullBackupAge(long nowMs) => AgeOf(FullBackupMs, nowMs);

    /// <inheritdoc cref="FullBackupAge"/>
    public TimeSpan? Age(long nowMs) => AgeOf(UntilMs, nowMs);

    /// <summary>For followers. Little-endian: <code>i64 full backup   u64 index   i64 until   error in UTF-8</code></summary>
    public byte[] Encode()
    {
        byte[] bytes = [.. new byte[FixedBytes], .. Encoding.UTF8.GetBytes(Error?[..Math.Min(Error.Length, ArchiveLimits.ErrorLengthMax)] ?? "")];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, FullBackupMs);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), Index);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(16), UntilMs);
        return bytes;
    }

    public static ArchiveStatus? TryDecode(ReadOnlySpan<byte> bytes) => bytes.Length < FixedBytes ? null : new(
        BinaryPrimitives.ReadInt64LittleEndian(bytes),
        BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]),
        BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]),
        bytes.Length > FixedBytes ? Encoding.UTF8.GetString(bytes[FixedBytes..]) : null);

    private static TimeSpan? AgeOf(long timeMs, long nowMs) => timeMs == 0 ? null : TimeSpan.FromMilliseconds(Math.Max(0, nowMs - timeMs));
}

/// <summary>A part of each node that has <c>--backup-to</c>. Any thread.</summary>
internal interface IArchiveReport
{
    ArchiveStatus Status { get; }

    /// <summary>A spare node begins its history only when it gets slots or a member.</summary>
    bool IsPostponed { get; }

    /// <summary>How often this node has found a part of the archive damaged or gone since it started, and the last such part.</summary>
    (long Count, string Last) Losses { get; }
}
