using System.ComponentModel;
using System.Reflection;
using System.Runtime.InteropServices;

namespace KvNode.Native;

/// <summary>Lets a tool work as the owner of its files. Only Linux does that.</summary>
public static unsafe class FileOwner
{
    private static readonly delegate* unmanaged<nuint, uint*, int> SetGroupsPointer =
        (delegate* unmanaged<nuint, uint*, int>)Libc.Export("setgroups");

    private static readonly delegate* unmanaged<uint, int> SetGroupPointer = (delegate* unmanaged<uint, int>)Libc.Export("setgid");

    private static readonly delegate* unmanaged<uint, int> SetUserPointer = (delegate* unmanaged<uint, int>)Libc.Export("setuid");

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
        return new IOException($"the process cannot go on as the owner of '{path}': {new Win32Exception(error).Message}");
    }
}
