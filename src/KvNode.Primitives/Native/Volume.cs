namespace KvNode.Native;

/// <summary>The file system of a directory. Each member asks the system anew, and throws as <see cref="DriveInfo"/> does.</summary>
public sealed class Volume(string directory)
{
    // More than any disk has, and small enough for sums and percentages.
    private const long UnlimitedBytes = 1L << 50;

    /// <summary>The bytes that this user can still take.</summary>
    public long FreeBytes => Measure().FreeBytes;

    public long TotalBytes => Measure().TotalBytes;

    public FileSystemStatus Measure()
    {
        using var handle = Libc.OpenDirectoryOrNull(directory);
        if (handle is not null && FileSystemStatus.Of(handle) is var status && status != default)
        {
            return status;
        }

        // On Windows a DriveInfo knows only drive letters, so it would miss a volume that is mounted in a folder.
        if (OperatingSystem.IsWindows())
        {
            var (freeBytes, totalBytes) = Windows.SpaceOf(directory);
            return StatusOf(type: 0, totalBytes, freeBytes);
        }

        var drive = new DriveInfo(directory);
        return StatusOf(type: 0, drive.TotalSize, drive.AvailableFreeSpace);
    }

    /// <summary>Also notices a quota that <see cref="FreeBytes"/> does not show, because it takes the space for a moment. So it is for rare cases.</summary>
    public bool HasRoomFor(long bytes)
    {
        if (FreeBytes < bytes)
        {
            return false;
        }

        try
        {
            using var file = NamelessFile.Create(directory);
            return Platform.IsPortable || Libc.Allocate(file, bytes) is not (Linux.ENOSPC or Linux.EDQUOT);
        }
        catch (IOException e)
        {
            return !SystemError.IsDiskFull(e);
        }
    }

    /// <summary>btrfs counts deleted and overwritten blocks as used until its next commit, by default for up to 30 seconds. This call commits, and waits.</summary>
    public void ReclaimFreedSpace()
    {
        using var handle = Libc.OpenDirectoryOrNull(directory);
        if (handle is not null && FileSystemStatus.Of(handle).Type == Linux.BTRFS_SUPER_MAGIC)
        {
            Btrfs.Commit(handle);
        }
    }

    /// <summary>A file system without a limit, such as a tmpfs with <c>size=0</c>, reports no blocks at all.</summary>
    internal static FileSystemStatus StatusOf(long type, long totalBytes, long freeBytes) =>
        totalBytes == 0 ? new(type, UnlimitedBytes, UnlimitedBytes) : new(type, totalBytes, freeBytes);
}
