using System.Runtime.Versioning;
using System.Security.AccessControl;
using System.Security.Principal;
using Microsoft.Win32.SafeHandles;

namespace KvNode;

/// <summary>Makes files and directories that are closed to everybody but the user and its group, whatever the umask allows.</summary>
/// <remarks>The log and the backups hold all values, and the hashes of passwords. A guest that has failed makes no file. Windows has no
/// modes: there a new directory gets an access list, which its files inherit.</remarks>
public static class PrivateFiles
{
    public const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private const UnixFileMode OfFile = OwnerOnly | UnixFileMode.GroupRead | UnixFileMode.GroupWrite;
    private const UnixFileMode OfDirectory = OfFile | UnixFileMode.UserExecute | UnixFileMode.GroupExecute;

    [UnsupportedOSPlatformGuard("windows")]
    public static bool HasModes => !OperatingSystem.IsWindows();

    /// <summary>A directory that exists keeps its mode.</summary>
    public static DirectoryInfo CreateDirectory(string path, UnixFileMode mode = OfDirectory)
    {
        // .NET gives the mode only to the last one.
        if (Path.GetDirectoryName(Path.GetFullPath(path)) is { } parent && !Path.Exists(parent))
        {
            _ = CreateDirectory(parent, mode);
        }

        return OperatingSystem.IsWindows() ? CreateWithAccessList(path) : Directory.CreateDirectory(path, mode);
    }

    /// <summary>As <see cref="File.Create(string)"/>.</summary>
    public static FileStream Create(string path) => Open(path, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.ReadWrite });

    /// <summary>As <see cref="File.OpenHandle"/>, which takes no mode.</summary>
    public static SafeFileHandle OpenHandle(string path, FileMode mode, FileAccess access, FileShare share = FileShare.Read, long preallocationSize = 0)
    {
        if (mode == FileMode.Open)
        {
            return File.OpenHandle(path, mode, access, share);
        }

        var stream = Open(path, new FileStreamOptions { Mode = mode, Access = access, Share = share, PreallocationSize = preallocationSize, BufferSize = 0 });
#pragma warning disable CA1816 // the handle outlives its stream
        GC.SuppressFinalize(stream);
#pragma warning restore CA1816
        return stream.SafeFileHandle;
    }

    /// <param name="options">Their mode may create the file.</param>
    public static FileStream Open(string path, FileStreamOptions options, UnixFileMode mode = OfFile)
    {
        NodeScope.Current.ThrowIfFailed();
        if (HasModes)
        {
            options.UnixCreateMode = mode;
        }

        return new FileStream(path, options);
    }

    /// <summary>Makes a directory that only this user, the system and the administrators can enter. Its files inherit that.</summary>
    [SupportedOSPlatform("windows")]
    private static DirectoryInfo CreateWithAccessList(string path)
    {
        using var user = WindowsIdentity.GetCurrent();
        SecurityIdentifier[] allowed = [user.User!, new(WellKnownSidType.LocalSystemSid, null), new(WellKnownSidType.BuiltinAdministratorsSid, null)];
        var security = new DirectorySecurity();
        security.SetAccessRuleProtection(isProtected: true, preserveInheritance: false);
        foreach (var identity in allowed)
        {
            security.AddAccessRule(new FileSystemAccessRule(
                identity, FileSystemRights.FullControl, InheritanceFlags.ContainerInherit | InheritanceFlags.ObjectInherit, PropagationFlags.None, AccessControlType.Allow));
        }

        return security.CreateDirectory(path);
    }
}
