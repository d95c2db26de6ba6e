using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Facts about the place to which a tool writes, which .NET does not tell.</summary>
public static class ToolOutput
{
    /// <summary>Standard output is a pipe whose reader has ended. The console's stream drops such writes in silence.</summary>
    public static bool HasLostReader() => !Platform.IsPortable && Libc.IsHungUp(STDOUT_FILENO);

    /// <summary>The path exists and is no regular file: a directory, a device, a pipe or a symbolic link.</summary>
    public static bool IsSpecial(string path) => Platform.IsPortable
        ? Directory.Exists(path) || new FileInfo(path).LinkTarget is not null || IsDevice(Path.GetFullPath(path))
        : FileStatus.Of(path, followsLink: false) is { IsRegular: false };

    private static bool IsDevice(string fullPath) => fullPath.StartsWith(OperatingSystem.IsWindows() ? @"\\.\" : "/dev/", StringComparison.Ordinal);
}
