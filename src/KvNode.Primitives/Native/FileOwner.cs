using System.ComponentModel;
using System.Reflection;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

/// <summary>Lets a tool work as the owner of its files, and a new file keep the owner of an old one. Only Linux does that.</summary>
public static unsafe class FileOwner
{
    private static readonly delegate* unmanaged<nuint, uint*, int> SetGroupsPointer =
        (delegate* unmanaged<nuint, uint*, int>)Libc.Export("setgroups");

    private static readonly delegate* unmanaged<uint, int> SetGroupPointer = (delegate* unmanaged<uint, int>)Libc.Export("setgid");

    private static readonly delegate* unmanaged<uint, int> SetUserPointer = (delegate* unmanaged<uint, int>)Libc.Export("setuid");

    private static readonly delegate* unmanaged<int, uint, uint, int> ChangeOwnerPointer = (delegate* unmanaged<int, uint, uint, int>)Libc.Export("fchown");

    // Debian's redis-server.service ends a process for each call of this family.
    private static readonly Lazy<bool> IsChangeFatal = new(static () => CallFilter.Kills(Libc.Export("chown")));

    /// <summary>Gives an open file the user and the group of another one, as far as this process may.</summary>
    /// <returns>False: one of the two still differs.</returns>
    public static bool TryCopy(FileStatus source, SafeFileHandle target)
    {
        const uint Unchanged = uint.MaxValue;
        var descriptor = (int)target.DangerousGetHandle();
        if (FileStatus.Of(descriptor) is { } present && (present.User, present.Group) == (source.User, source.Group))
        {
            return true;
        }

        // Only root may change the user, so the group has a call of its own.
        return !IsChangeFatal.Value && ChangeOwnerPointer(descriptor, Unchanged, source.Group) == 0 && ChangeOwnerPointer(descriptor, source.User, Unchanged) == 0;
    }

    /// <summary>If root runs this process, it goes on as the owner of a directory, for good. So a tool that root has started leaves no
    /// file that the node's user cannot open, and reaches nothing that this user could not reach.</summary>
    /// <exception cref="IOException">The system refused.</exception>
    public static void Become(string path)
    {
        if (Platform.IsPortable)
        {
            return;
        }

        var status = FileStatus.Of(path) ?? throw Refusal(path);
        if (Libc.UserId == 0 && status.User != 0)
        {
            LoadOwnAssemblies();

            // The user last: only root may change the others.
            Check(SetGroupsPointer(0, null), path);
            Check(SetGroupPointer(status.Group), path);
            Check(SetUserPointer(status.User), path);
        }
    }

    /// <summary>.NET loads an assembly at its first use, and the owner cannot read a program in root's home. The native program has no such list.</summary>
    private static void LoadOwnAssemblies()
    {
        var files = AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES") as string ?? "";
        foreach (var file in files.Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries))
        {
            if (file.StartsWith(AppContext.BaseDirectory, StringComparison.Ordinal))
            {
                _ = Assembly.Load(Path.GetFileNameWithoutExtension(file));
            }
        }
    }

    private static void Check(int result, string path)
    {
        if (result != 0)
        {
            throw Refusal(path);
        }
    }

    private static IOException Refusal(string path)
    {
        var error = Marshal.GetLastSystemError();
        return new IOException($"the process cannot go on as the owner of '{path}': {new Win32Exception(error).Message}", error);
    }
}
