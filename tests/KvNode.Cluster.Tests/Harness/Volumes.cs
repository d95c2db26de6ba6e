using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Snapshots and restores of a data directory.</summary>
internal static class Volumes
{
    /// <summary>The copy is atomic only if the node is stopped or frozen.</summary>
    public static void Copy(string source, string target) => Tool.RunOk("cp", ["-a", $"{source}/.", target]);

    public static void Empty(string data) => Tool.RunOk("find", [data, "-mindepth", "1", "-delete"]);

    /// <summary>The directory keeps its inode, so no start can tell.</summary>
    public static void RestoreInPlace(string snapshot, string data)
    {
        Empty(data);
        Copy(snapshot, data);
    }
}
