using System.Text;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Flips bits in the Raft log of a node, which may run.</summary>
internal static class LogDamage
{
    /// <summary>A start logs this for damage in entries that the store lacks.</summary>
    public const string Cut = "has set the damaged files aside in";

    /// <summary>A node logs this for damage in entries that it has applied.</summary>
    public const string Dropped = "The node drops its log up to entry";

    public static string[] Segments(ClusterNode node) => FileLoss.UsedSegments(Path.Combine(node.Data, "wal"));

    /// <summary>Flips a bit of the first copy of a text.</summary>
    /// <returns>The damaged segment.</returns>
    public static string FlipIn(ClusterNode node, string text) => TryFlipIn(node, text) ?? throw new ClusterFailureException($"the log of {node} lacks '{text}'");

    /// <inheritdoc cref="FlipIn"/>
    /// <returns>The damaged segment; null: the log lacks the text.</returns>
    public static string? TryFlipIn(ClusterNode node, string text)
    {
        var needle = Encoding.ASCII.GetBytes(text);
        foreach (var segment in Segments(node))
        {
            if (File.ReadAllBytes(segment).AsSpan().IndexOf(needle) is >= 0 and var at)
            {
                Flip(segment, at);
                return segment;
            }
        }

        return null;
    }

    public static void Flip(string segment, long offset)
    {
        using var file = File.OpenHandle(segment, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        var one = new byte[1];
        _ = RandomAccess.Read(file, one, offset);
        one[0] ^= 1;
        RandomAccess.Write(file, one, offset);
    }
}
