using System.Runtime.InteropServices;
using System.Text;

namespace KvNode.Native;

/// <summary>The process of this program. A restart uses execv(3): the process keeps its id, so a supervisor or a container sees no exit.</summary>
public static unsafe class OwnProgram
{
    private const int FirstOwnDescriptor = 3;

    /// <summary>False on the portable path, and if the arguments cannot be used twice.</summary>
    public static bool CanRestart => !Platform.IsPortable && !Array.Exists(Environment.GetCommandLineArgs(), NamesPipe);

    /// <summary>The name by which the program was called, which may be that of a link. Null on the portable path.</summary>
    public static string? CalledName
    {
        get
        {
            try
            {
                return Platform.HasProcFiles ? Path.GetFileName(File.ReadAllText("/proc/self/cmdline").Split('\0')[0]) : null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                return null;
            }
        }
    }

    /// <summary>The signals of the terminal and of the caller's process group no longer reach this process: setsid(2). Only Linux does that.</summary>
    public static void LeaveSession()
    {
        if (!Platform.IsPortable)
        {
            _ = ((delegate* unmanaged<int>)Libc.Export("setsid"))();
        }
    }

    /// <summary>A process inherits an ignored SIGHUP from nohup, and .NET installs no handler for an ignored signal. Only Linux does that.</summary>
    public static void StopIgnoringHangUp()
    {
        // SIG_DFL is a null pointer, and no number of the headers.
        const nint DefaultAction = 0;
        if (!Platform.IsPortable)
        {
            _ = ((delegate* unmanaged<int, nint, nint>)Libc.Export("signal"))(Linux.SIGHUP, DefaultAction);
        }
    }

    /// <summary>Ends all threads where they are, as an exit would. It returns if the system refuses, and without <see cref="CanRestart"/>.</summary>
    public static void TryRestart()
    {
        if (!CanRestart)
        {
            return;
        }

        byte[] line;
        try
        {
            line = File.ReadAllBytes("/proc/self/cmdline");
            CloseDescriptorsOnExec();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return;
        }

        // Each argument ends with a zero byte, and the list with a null pointer.
        var arguments = new nint[line.AsSpan().Count((byte)0) + 1];
        fixed (byte* path = Encoding.UTF8.GetBytes(Environment.ProcessPath + '\0'), text = line)
        fixed (nint* list = arguments)
        {
            for (int i = 0, offset = 0; i < arguments.Length - 1; i++)
            {
                list[i] = (nint)(text + offset);
                offset += MemoryMarshal.CreateReadOnlySpanFromNullTerminated(text + offset).Length + 1;
            }

            _ = ((delegate* unmanaged<byte*, nint*, int>)Libc.Export("execv"))(path, list);
        }
    }

    /// <summary>A shell's <c>&lt;(command)</c> gives such a path. The first start has read it to its end.</summary>
    private static bool NamesPipe(string argument) => argument.Contains("/dev/stdin", StringComparison.Ordinal) || argument.Contains("/fd/", StringComparison.Ordinal);

    /// <summary>LMDB opens its file without that flag. The next program would keep the file's space after its deletion.</summary>
    private static void CloseDescriptorsOnExec()
    {
        foreach (var path in Directory.GetFileSystemEntries("/proc/self/fd"))
        {
            if (int.TryParse(Path.GetFileName(path), out var descriptor) && descriptor >= FirstOwnDescriptor)
            {
                Libc.CloseOnExec(descriptor);
            }
        }
    }
}
