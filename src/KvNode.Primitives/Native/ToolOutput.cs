using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Facts about the place to which a tool writes, which .NET does not tell.</summary>
public static class ToolOutput
{
    /// <summary>Standard output is a pipe whose reader has ended. The console's stream drops such writes in silence.</summary>
    public static bool HasLostReader() => !Platform.IsPortable && Libc.IsHungUp(STDOUT_FILENO);

    /// <summary>The path exists and is no regular file: a directory, a device, a pipe or a symbolic link.</summary>
    public static bool IsSpecial(string path) => Platform.IsPortable
        ? Directory.Exists(path) || new FileInfo(path).LinkTarget is not null || IsDevice(Path.GetFullPath(path)) || IsPipe(path)
        : FileStatus.Of(path, followsLink: false) is { IsRegular: false };

    private static bool IsDevice(string fullPath) => fullPath.StartsWith(OperatingSystem.IsWindows() ? @"\\.\" : "/dev/", StringComparison.Ordinal);

    /// <summary>.NET shows a named pipe or a socket as an empty file. A pipe opens without waiting if it is opened for both directions.</summary>
    private static bool IsPipe(string path)
    {
        if (new FileInfo(path) is not { Exists: true, Length: 0 })
        {
            return false;
        }

        try
        {
            using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
            return !file.CanSeek;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // No socket opens. A file of another user does not either, and is not ours to replace.
            return true;
        }
    }
}
