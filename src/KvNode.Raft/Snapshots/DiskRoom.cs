using KvNode.Native;

namespace KvNode.Raft.Snapshots;

/// <summary>The room on a disk. A snapshot leaves some of it free, because log and store grow meanwhile.</summary>
/// <param name="reservedBytes">A further bound on what stays free; null: none.</param>
public sealed class DiskRoom(Func<(long FreeBytes, long TotalBytes)> look, Func<long>? reservedBytes = null)
{
    private const long MiB = 1 << 20;
    private const long ReserveBytesMax = 512 * MiB;
    private const int ReserveParts = 20;

    public long FreeBytes => look().FreeBytes;

    /// <summary>Bytes that a snapshot may take; 0 or less when there is no room.</summary>
    public long SpareBytes
    {
        get
        {
            var (free, total) = look();
            return free - KeptBytesOf(total);
        }
    }

    /// <summary>For an error, because the system shows that space as free.</summary>
    public string DescribeKept() => $"{(KeptBytesOf(look().TotalBytes) + MiB - 1) / MiB} MiB must stay free for the log and the store";

    public static DiskRoom Of(string directory)
    {
        var drive = new Volume(directory);
        return new DiskRoom(() =>
        {
            var status = drive.Measure();
            return (status.FreeBytes, status.TotalBytes);
        });
    }

    /// <summary>The same disk for a file that must leave at least so much free.</summary>
    public DiskRoom Leaving(Func<long> bytes) => new(look, bytes);

    private long KeptBytesOf(long totalBytes) => Math.Max(Math.Min(ReserveBytesMax, totalBytes / ReserveParts), reservedBytes?.Invoke() ?? 0);
}
