namespace KvNode.Cluster.Tests.Harness;

/// <summary>The resources that a node holds at one moment.</summary>
internal sealed record NodeUsage(long MemoryMiB, long Descriptors, long Threads, long Files, long DiskMiB)
{
    public static NodeUsage Of(Cluster cluster, ClusterNode node)
    {
        // With much room below its limit a node keeps its garbage, which would hide a leak or pass for one.
        var purges = PurgesOf(node);
        _ = Cluster.Ask(node, "MEMORY", "PURGE");
        cluster.WaitUntil(() => PurgesOf(node) != purges, $"{node} does not purge its memory");

        // A file may go while it is listed, and then has no length.
        var paths = Directory.GetFiles(node.Data, "*", SearchOption.AllDirectories);
        var lengths = Array.ConvertAll(paths, static path => new FileInfo(path) is { Exists: true } file ? file.Length : 0);
        return new NodeUsage(
            node.Process.Process.PrivateMemoryBytes >> 20,
            Directory.GetFileSystemEntries($"/proc/{node.Pid}/fd").Length,
            Directory.GetDirectories($"/proc/{node.Pid}/task").Length,
            lengths.Length,
            lengths.Sum() >> 20);
    }

    /// <summary>The least use in the second half of the samples may exceed the greatest in the first half only a little. So a peak does not count, and a leak does.</summary>
    public static void RequireLevel(ClusterNode node, List<NodeUsage> samples)
    {
        Require(nameof(MemoryMiB), static usage => usage.MemoryMiB, slack: 8);
        Require(nameof(Descriptors), static usage => usage.Descriptors, slack: 4);
        Require(nameof(Threads), static usage => usage.Threads, slack: 4);
        Require(nameof(Files), static usage => usage.Files, slack: 4);
        Require(nameof(DiskMiB), static usage => usage.DiskMiB, slack: 8);

        void Require(string name, Func<NodeUsage, long> of, int slack)
        {
            var half = samples.Count / 2;
            var isLevel = samples.TakeLast(half).Min(of) <= samples.Take(half).Max(of) + slack;
            Assert.True(isLevel, $"{name} of {node} does not level off: {string.Join(' ', samples.Select(of))}");
        }
    }

    private static string PurgesOf(ClusterNode node) => Cluster.Ask(node, "MEMORY", "MALLOC-STATS").Text.Split("purges: ")[1];
}
