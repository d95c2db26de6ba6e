using System.Globalization;

namespace KvNode.Server.Options;

/// <summary>The memory that the process may use, the page cache of its files included.</summary>
/// <param name="Source">The origin of the limit, as INFO shows it.</param>
internal sealed record MemoryLimit(long Bytes, string Source)
{
    public const string OfFlag = "flag";
    public const string OfGroup = "cgroup";
    public const string OfMachine = "machine";

    /// <summary>Above <c>memory.high</c> the kernel slows a process down until it is of no use, so that counts as a limit too.</summary>
    private static readonly string[] LimitFiles = ["memory.max", "memory.high", "memory.limit_in_bytes"];

    /// <summary>The least of the machine's memory and the limits of the process's control groups, v1 and v2, with their parents.</summary>
    /// <param name="root">The directory that has <c>proc</c> and <c>sys</c>.</param>
    public static MemoryLimit Read(string root = "/")
    {
        var machine = MachineBytes(root) ?? GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        var group = GroupDirectories(root).SelectMany(LimitsIn).DefaultIfEmpty(long.MaxValue).Min();
        return group < machine ? new MemoryLimit(group, OfGroup) : new MemoryLimit(machine, OfMachine);
    }

    /// <summary>The memory that no process holds now: within this limit, in each control group, and on the machine. The page cache counts as available.</summary>
    /// <param name="root">As for <see cref="Read"/>.</param>
    /// <param name="ownBytes">The node's part of the process's memory; null: all of it.</param>
    public long ReadAvailable(string root = "/", long? ownBytes = null)
    {
        var own = (ValueOf("RssAnon:", Path.Join(root, "proc/self/status")) ?? 0) * 1024;
        var available = Math.Min(Bytes - (ownBytes ?? own), (ValueOf("MemAvailable:", Path.Join(root, "proc/meminfo")) ?? 0) * 1024);
        foreach (var directory in GroupDirectories(root))
        {
            var statistics = Path.Join(directory, "memory.stat");
            var held = ValueOf("anon ", statistics) ?? ValueOf("total_rss ", statistics) ?? own;
            available = Math.Min(available, LimitsIn(directory).DefaultIfEmpty(long.MaxValue).Min() - held);
        }

        return Math.Max(0, available);
    }

    /// <summary>A part of this limit, for one of several nodes that have it together.</summary>
    /// <param name="text">Such as <c>30%</c>.</param>
    /// <returns>Null, or the reason why there is none.</returns>
    public string? TryShare(string text, out MemoryLimit? share)
    {
        share = null;
        if (!decimal.TryParse(text[..^1], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var percent) || percent > 100)
        {
            return $"'{text}' is not a share of the memory up to 100%, such as 30%";
        }

        var bytes = (long)(Bytes * percent / 100);
        share = bytes >= Limits.MemoryBytesMin ? new MemoryLimit(bytes, OfFlag) : null;
        return share is null ? $"'{text}' of {Bytes >> 20}mb is {bytes >> 20}mb, and a node needs {Limits.MemoryBytesMin >> 20}mb or more" : null;
    }

    private static long? MachineBytes(string root) => ValueOf("MemTotal:", Path.Join(root, "proc/meminfo")) * 1024;

    /// <summary>The directories of the process's groups, and of the parents that it can see.</summary>
    private static IEnumerable<string> GroupDirectories(string root)
    {
        // id:controllers:path. The line of v2 has no controllers.
        var groups = Lines(Path.Join(root, "proc/self/cgroup")).Select(static line => line.Split(':', 3)).Where(static group => group.Length == 3).ToArray();

        // id parent device root mount-point options [tags] - type source super-options
        foreach (var mount in Lines(Path.Join(root, "proc/self/mountinfo")).Select(static line => line.Split(' ')))
        {
            var group = mount switch
            {
                [_, _, _, _, _, .., "cgroup2", _, _] => Array.Find(groups, static group => group[1].Length == 0),
                [_, _, _, _, _, .., "cgroup", _, var options] when HasMemory(options) => Array.Find(groups, static group => HasMemory(group[1])),
                _ => null,
            };
            if (group is null)
            {
                continue;
            }

            // In a container the mount begins at the container's group, while the path may begin at the machine's root.
            var below = Path.GetRelativePath(Unescape(mount[3]), Path.Join("/", group[2])).Split('/');
            var directory = Path.Join(root, Unescape(mount[4]));
            yield return directory;
            foreach (var name in below.TakeWhile(static name => name is not ("." or "..")))
            {
                yield return directory = Path.Join(directory, name);
            }
        }
    }

    private static bool HasMemory(string controllers) => controllers.Split(',').Contains("memory", StringComparer.Ordinal);

    /// <summary>The list of mounts writes a blank and a backslash as octal numbers.</summary>
    private static string Unescape(string path) => path.Replace(@"\040", " ", StringComparison.Ordinal).Replace(@"\134", @"\", StringComparison.Ordinal);

    /// <summary>A group of v1 also tells the limit of parents that the process cannot see.</summary>
    private static IEnumerable<long> LimitsIn(string directory) =>
        LimitFiles.Select(file => ValueOf("", Path.Join(directory, file)))
            .Append(ValueOf("hierarchical_memory_limit ", Path.Join(directory, "memory.stat")))
            .OfType<long>();

    /// <summary>The number behind a label at the start of a line. Null for a missing file, and for <c>max</c>.</summary>
    private static long? ValueOf(string label, string file) =>
        Array.Find(Lines(file), line => line.StartsWith(label, StringComparison.Ordinal)) is { } line
            && long.TryParse(line[label.Length..].Trim().Split(' ')[0], NumberStyles.None, CultureInfo.InvariantCulture, out var value) && value > 0
            ? value
            : null;

    private static string[] Lines(string file)
    {
        try
        {
            return File.Exists(file) ? File.ReadAllLines(file) : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
