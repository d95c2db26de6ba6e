using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using static KvNode.Native.Linux;

namespace KvNode.Native;

/// <summary>Tells an open file from all others, so that its owner can see whether a path still leads to it.</summary>
/// <remarks>The id holds only while the file is open. Some file systems, such as FUSE and SMB, give a closed file a new inode number.</remarks>
public readonly record struct FileId(ulong Device, ulong Inode)
{
    /// <returns>Null: the system does not tell.</returns>
    public static FileId? Of(SafeFileHandle file)
    {
        using var descriptor = new Descriptor(file);
        return FileStatus.Of(descriptor.Number) is { } status ? new FileId(status.Device, status.Inode) : null;
    }

    /// <summary>The path leads to no file, or to another one. False after any other error, such as a missing permission, which proves no loss.</summary>
    /// <param name="id">Null: any file will do.</param>
    public static bool IsLost(string path, FileId? id = null)
    {
        if (Platform.IsPortable)
        {
            return PortableCalls.IsMissing(path);
        }

        if (FileStatus.Of(path) is not { } status)
        {
            return Marshal.GetLastSystemError() is ENOENT or ENOTDIR or ESTALE;
        }

        return id is not null && id != new FileId(status.Device, status.Inode);
    }
}
