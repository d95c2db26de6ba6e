using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

/// <summary>The process of this program. A restart uses execve(2): the process keeps its id, so a supervisor or a container sees no exit.</summary>
public static unsafe class OwnProgram
{
    private const int FirstOwnDescriptor = 3;

    // Has the descriptor of a file in memory. The bytes may hold passwords, so they belong neither on a disk nor into the environment.
    private const string HandoverVariable = "__KVNODE_HANDOVER";

    public static bool CanRestart => !Platform.IsPortable;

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
    /// <param name="handover">For <see cref="TakeHandover"/> of the next program.</param>
    /// <param name="paths">A descriptor that one of them names stays open, as for a shell's <c>/dev/fd/63</c>.
    /// That path would otherwise lead to a file of the next program.</param>
    public static void TryRestart(ReadOnlySpan<byte> handover, IEnumerable<string> paths)
    {
        var create = (delegate* unmanaged<byte*, uint, int>)Libc.TryExport("memfd_create");
        if (create is null)
        {
            return;
        }

        try
        {
            CloseDescriptorsOnExec([.. paths]);
            fixed (byte* name = "handover\0"u8)
            {
                if (create(name, 0) is >= 0 and var descriptor)
                {
                    using var file = new SafeFileHandle(descriptor, ownsHandle: true);
                    RandomAccess.Write(file, handover, fileOffset: 0);
                    Execute(File.ReadAllBytes("/proc/self/cmdline"), descriptor);
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The caller ends the process, and asks for a new start.
        }
    }

    /// <summary>The bytes that <see cref="TryRestart"/> has got; null if this is the first program of the process. Call it once.</summary>
    public static byte[]? TakeHandover()
    {
        if (!CanRestart || !int.TryParse(Environment.GetEnvironmentVariable(HandoverVariable), CultureInfo.InvariantCulture, out var descriptor))
        {
            return null;
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        using var file = new FileStream(handle, FileAccess.Read);
        var bytes = new byte[file.Length];
        file.ReadExactly(bytes);
        return bytes;
    }

    /// <param name="line">Each argument ends with a zero byte.</param>
    private static void Execute(byte[] line, int handover)
    {
        var prefix = Encoding.ASCII.GetBytes(HandoverVariable + "=");
        var variables = new List<nint>();
        for (var entry = *(byte***)Libc.Export("environ"); *entry is not null; entry++)
        {
            if (!MemoryMarshal.CreateReadOnlySpanFromNullTerminated(*entry).StartsWith(prefix))
            {
                variables.Add((nint)(*entry));
            }
        }

        // Both lists end with a null pointer.
        var arguments = new nint[line.AsSpan().Count((byte)0) + 1];
        fixed (byte* path = Encoding.UTF8.GetBytes(Environment.ProcessPath + '\0'), text = line, own = Encoding.ASCII.GetBytes($"{HandoverVariable}={handover}\0"))
        fixed (nint* list = arguments, environment = variables.Append((nint)own).Append(0).ToArray())
        {
            for (int i = 0, offset = 0; i < arguments.Length - 1; i++)
            {
                list[i] = (nint)(text + offset);
                offset += MemoryMarshal.CreateReadOnlySpanFromNullTerminated(text + offset).Length + 1;
            }

            _ = ((delegate* unmanaged<byte*, nint*, nint*, int>)Libc.Export("execve"))(path, list, environment);
        }
    }

    /// <summary>LMDB opens its file without that flag. The next program would keep the file's space after its deletion.</summary>
    private static void CloseDescriptorsOnExec(string[] keptPaths)
    {
        foreach (var name in Directory.GetFileSystemEntries("/proc/self/fd").Select(Path.GetFileName))
        {
            var isKept = Array.Exists(keptPaths, path => path.EndsWith($"/fd/{name}", StringComparison.Ordinal));
            if (int.TryParse(name, out var descriptor) && descriptor >= FirstOwnDescriptor && !isKept)
            {
                Libc.CloseOnExec(descriptor);
            }
        }
    }
}
