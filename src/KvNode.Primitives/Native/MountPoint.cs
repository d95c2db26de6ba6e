namespace KvNode.Native;

/// <summary>Tells file systems apart by their devices. The table of mounts would mislead, because systemd binds directories onto themselves.</summary>
public static class MountPoint
{
    /// <summary>The longest beginning of a path that lies on another file system than its parent. It may be a symbolic link, and is the root at least.</summary>
    /// <param name="path">A full path, which need not exist.</param>
    public static string Of(string path) =>
        Path.GetDirectoryName(path) is not { } parent || (DeviceOf(path) is { } device && device != DeviceOf(parent)) ? path : Of(parent);

    public static bool IsShared(string one, string other) => DeviceOf(one) is { } device && device == DeviceOf(other);

    private static ulong? DeviceOf(string path) => FileStatus.Of(path)?.Device;
}
