namespace KvNode.Native;

/// <summary>The file system of a directory. Each property asks the system anew, and throws as <see cref="DriveInfo"/> does.</summary>
public sealed class Volume(string directory)
{
    // On Windows a DriveInfo knows only drive letters, so it would miss a volume that is mounted in a folder.
    private readonly DriveInfo? _drive = OperatingSystem.IsWindows() ? null : new DriveInfo(directory);

    /// <summary>The bytes that this user can still take.</summary>
    public long FreeBytes => _drive?.AvailableFreeSpace ?? Windows.SpaceOf(directory).FreeBytes;

    public long TotalBytes => _drive?.TotalSize ?? Windows.SpaceOf(directory).TotalBytes;
}
