using System.Runtime.InteropServices;
using KvNode.Native;

namespace KvNode.Crash.Tests;

/// <summary>The resources of this process that a node may leave behind. No finalizer is asked to help.</summary>
internal static class Leftovers
{
    private static readonly string[] OfRuntime = [".NET", "dotnet", "KvNode.Crash"];

    /// <summary>Named threads, descriptors, and mappings of the test's files.</summary>
    public static List<string> List()
    {
        var threads = Directory.GetDirectories("/proc/self/task").Select(static task => UnlessGone(() => File.ReadAllText($"{task}/comm").Trim()))
            .Where(static name => name.StartsWith(".NET Long", StringComparison.Ordinal) || !OfRuntime.Any(own => name.StartsWith(own, StringComparison.Ordinal)));
        var files = Directory.GetFileSystemEntries("/proc/self/fd").Select(static file => UnlessGone(() => new FileInfo(file).LinkTarget))
            .Where(static file => !file.EndsWith(".dll", StringComparison.Ordinal));
        var mappings = File.ReadLines("/proc/self/maps").Where(static line => line.Contains(OwnProcess.PathOf(""), StringComparison.Ordinal));
        return [.. threads.Concat(files).Concat(mappings).Where(static item => item.Length > 0)];
    }

    /// <summary>The kernel lists a thread for a moment after its end.</summary>
    public static void ExpectOnly(List<string> before)
    {
        List<string> left = [];
        Assert.True(SpinWait.SpinUntil(IsClean, TimeSpan.FromSeconds(20)), string.Join('\n', left));

        bool IsClean()
        {
            left = List();
            before.ForEach(item => left.Remove(item));
            return left.Count == 0;
        }
    }

    /// <summary>When no node runs any more: write buffers, the log's buffer and the stacks of scripts.</summary>
    public static void ExpectNoMappedMemory() => Assert.True(SpinWait.SpinUntil(static () => Libc.MappedBytes == 0, TimeSpan.FromSeconds(20)), "memory is still mapped");

    /// <summary>The bytes that malloc has handed out: mallinfo2(3).</summary>
    public static unsafe long MallocBytes()
    {
        var info = ((delegate* unmanaged<MallocInfo>)NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "mallinfo2"))();
        return info.Mapped + info.Used;
    }

    private static string UnlessGone(Func<string?> read)
    {
        try
        {
            return read() ?? "";
        }
        catch (IOException)
        {
            return "";
        }
    }

    [StructLayout(LayoutKind.Explicit, Size = 80)]
    private readonly struct MallocInfo
    {
        [FieldOffset(32)]
        public readonly long Mapped;

        [FieldOffset(56)]
        public readonly long Used;
    }
}
