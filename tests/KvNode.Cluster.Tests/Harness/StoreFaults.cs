using System.Diagnostics;
using System.Net.Sockets;
using System.Text;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Damages the store of a stopped member, and reads what the scrub and the repair make of it.</summary>
internal static class StoreFaults
{
    // The store of a soak grows for as long as it runs, and a repair takes two passes and a snapshot.
    private static readonly TimeSpan PassPatience = TimeSpan.FromMinutes(5);

    public static string FileOf(ClusterNode node) => Path.Combine(node.Data, "lmdb", "data.mdb");

    /// <summary>Flips a bit in each copy of a text, because the free pages have old ones.</summary>
    public static void FlipIn(ClusterNode node, string text)
    {
        var (bytes, needle) = (File.ReadAllBytes(FileOf(node)), Encoding.ASCII.GetBytes(text));
        Assert.True(bytes.AsSpan().IndexOf(needle) >= 0, $"the store of {node} lacks '{text}'");
        while (bytes.AsSpan().IndexOf(needle) is >= 0 and var at)
        {
            bytes[at + 1] ^= 1;
        }

        File.WriteAllBytes(FileOf(node), bytes);
    }

    /// <summary>Most of the file is unused, so it takes a byte that is not zero. Each second time that is in the head of a page.</summary>
    /// <returns>Its offset.</returns>
    public static int FlipAny(ClusterNode node, Random random)
    {
        const int PageBytes = 4096;
        const int HeadBytes = 128;
        var bytes = File.ReadAllBytes(FileOf(node));
        var reach = random.Next(2) == 0 ? HeadBytes : PageBytes;
        int at;
        do
        {
            at = (random.Next(bytes.Length / PageBytes) * PageBytes) + random.Next(reach);
        }
        while (bytes[at] == 0);

        bytes[at] ^= (byte)(1 << random.Next(8));
        File.WriteAllBytes(FileOf(node), bytes);
        return at;
    }

    /// <summary>A field of <c>INFO persistence</c>; null while the node restarts.</summary>
    public static string? Field(ClusterNode node, string name)
    {
        try
        {
            return RaftInfo.Parse(Cluster.Ask(node, "INFO", "persistence").Text).Fields.GetValueOrDefault(name);
        }
        catch (Exception e) when (e is IOException or TimeoutException or SocketException)
        {
            return null;
        }
    }

    /// <summary>Asks for passes until the node has had a clean one since its last start, and all members have taken part in it.</summary>
    public static void WaitForCleanPass(Cluster cluster, ClusterNode node)
    {
        var clock = Stopwatch.StartNew();
        for (var isFirst = true; !HasCleanPass(); isFirst = false)
        {
            cluster.Require(node.IsRunning, $"{node} has ended");
            cluster.Require(clock.Elapsed < PassPatience, $"{node} has no clean pass. Its present one is at record {Field(node, "scrub_current_records")}");

            // A pass that has begun by itself has the default share, and would take 16 times as long.
            Scrub(node, startsOver: isFirst);
        }

        bool HasCleanPass() =>
            Field(node, "scrub_last_pass_status") == "ok" && Field(node, "scrub_last_pass_members") == $"{cluster.Nodes.Count}" && Field(node, "store_health") == "ok";
    }

    /// <summary>Asks for a pass, unless the node restarts, and gives it a moment.</summary>
    /// <param name="startsOver">Also if a pass runs.</param>
    public static void Scrub(ClusterNode node, bool startsOver = false)
    {
        try
        {
            _ = startsOver || Field(node, "scrub_in_progress") == "0" ? Cluster.Ask(node, "RAFT", "SCRUB", 50) : null;
        }
        catch (Exception e) when (e is IOException or TimeoutException or SocketException)
        {
            // The caller asks again.
        }

        Thread.Sleep(500);
    }

    /// <summary>No scrub has ever found that a member differs from another.</summary>
    public static void RequireNoDifference(Cluster cluster) =>
        cluster.Require(cluster.Nodes.All(static node => !node.AllLog().Contains("The scrub has found", StringComparison.Ordinal)), "the scrub has found a difference");
}
