using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

public static class NamelessFile
{
    /// <summary>Makes a file without a name. It is gone when it is closed, and with the process.</summary>
    public static SafeFileHandle Create(string directory)
    {
        var path = Path.Combine(directory, $"{Guid.NewGuid():n}.tmp");
        var file = PrivateFiles.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        File.Delete(path);
        return file;
    }
}
