using System.Diagnostics;
using System.Globalization;
using KvNode.Native;

namespace KvNode.Server.Admin;

/// <summary>This process's memory in bytes, as the kernel counts it.</summary>
/// <param name="Resident">All pages in memory.</param>
/// <param name="ResidentPeak">The most there ever were.</param>
/// <param name="Anonymous">Pages that belong to the process alone.</param>
/// <param name="MappedFiles">Pages of mapped files: the kernel takes them back when it needs memory.</param>
internal readonly record struct ProcessMemory(long Resident, long ResidentPeak, long Anonymous, long MappedFiles)
{
    /// <summary>Reads <c>/proc/self/status</c> (proc(5)); zeros on a Linux without it.</summary>
    public static ProcessMemory Read()
    {
        if (!Platform.HasProcFiles)
        {
            using var process = Process.GetCurrentProcess();
            var (resident, own) = (process.WorkingSet64, EstimateAnonymous());
            return new ProcessMemory(resident, Math.Max(process.PeakWorkingSet64, resident), own, Math.Max(0, resident - own));
        }

        try
        {
            var memory = Parse(File.ReadAllText("/proc/self/status"));
            if (memory.Anonymous > 0)
            {
                return memory;
            }

            // gVisor tells only the sum.
            var anonymous = Math.Min(AnonymousOfMappings(), memory.Resident);
            return new ProcessMemory(memory.Resident, Math.Max(memory.ResidentPeak, memory.Resident), anonymous, memory.Resident - anonymous);
        }
        catch (IOException)
        {
            return default;
        }
    }

    /// <summary>For a system without <c>/proc</c>: the heap and the node's own buffers. It misses LMDB's changed pages.</summary>
    public static long EstimateAnonymous() => Math.Max(GC.GetGCMemoryInfo().TotalCommittedBytes, GC.GetTotalMemory(forceFullCollection: false)) + Libc.MappedBytes;

    /// <summary>Adds up the anonymous memory of all mappings in <c>/proc/self/smaps</c>; 0 where there is none.</summary>
    public static long AnonymousOfMappings()
    {
        const string Field = "Anonymous:";
        try
        {
            return File.ReadLines("/proc/self/smaps").Sum(static line => line.StartsWith(Field, StringComparison.Ordinal) ? Kilobytes(line.AsSpan(Field.Length)) : 0);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    /// <summary>Lines of the form <c>VmRSS:\t   12345 kB</c>.</summary>
    internal static ProcessMemory Parse(string status)
    {
        long resident = 0, peak = 0, anonymous = 0, files = 0;
        foreach (var line in status.AsSpan().EnumerateLines())
        {
            var colon = line.IndexOf(':');
            if (colon < 0)
            {
                continue;
            }

            switch (line[..colon])
            {
                case "VmRSS":
                    resident = Kilobytes(line[(colon + 1)..]);
                    break;
                case "VmHWM":
                    peak = Kilobytes(line[(colon + 1)..]);
                    break;
                case "RssAnon":
                    anonymous = Kilobytes(line[(colon + 1)..]);
                    break;
                case "RssFile":
                    files = Kilobytes(line[(colon + 1)..]);
                    break;
            }
        }

        return new ProcessMemory(resident, peak, anonymous, files);
    }

    private static long Kilobytes(ReadOnlySpan<char> text)
    {
        text = text.Trim();
        var end = text.IndexOf(' ');
        var digits = end < 0 ? text : text[..end];
        return long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var value) ? value * 1024 : 0;
    }
}
