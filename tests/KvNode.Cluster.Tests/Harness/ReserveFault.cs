using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Shrinks the disks of all members, and writes until they are at their reserve. Deletions alone must then bring the writes back.</summary>
/// <remarks>The cluster needs <see cref="ClusterOptions.DiskSize"/>.</remarks>
internal sealed class ReserveFault(Cluster cluster, Random random)
{
    private const long SmallDiskBytes = 96 << 20;
    private const long FreeBytesMin = 32 << 20;
    private const int ValueBytes = 1 << 20;

    private const string OnReserve = "its last space is kept";

    private readonly string _prefix = ShardedCluster.PrefixAt(cluster) + "filler:";

    // Null: a write has had an unknown outcome, so the key may exist.
    private readonly List<bool?> _isStored = [];

    /// <returns>The entries of this time. A full disk keeps no log for the archive, which may therefore lack them.</returns>
    public EntryRange Cause()
    {
        var archived = NumberOf(cluster.WaitForLeader(), "archive_index");
        var disks = cluster.Nodes.ToDictionary(static node => node, static node => new DriveInfo(node.Data).TotalSize);
        foreach (var (node, bytes) in disks)
        {
            var usedBytes = bytes - new DriveInfo(node.Data).AvailableFreeSpace;
            node.ResizeDisk($"{Math.Max(SmallDiskBytes, usedBytes + FreeBytesMin)}");
        }

        Fill();
        Console.WriteLine($"the disks are at their reserve after {_isStored.Count(static isStored => isStored == true)} MiB");
        DeleteAll();
        using var client = new RetryingClient(cluster);
        _ = client.Require("SET", _prefix + "after", 1);
        foreach (var (node, bytes) in disks)
        {
            node.ResizeDisk($"{bytes}");
            Compact(node);
        }

        RaftInfo? info = null;
        cluster.WaitUntil(() => (info = cluster.WaitForLeader().TryInfo()) is not null, "the leader does not answer");
        return new EntryRange(info!.ClusterId, (ulong)archived + 1, info.LastLog);
    }

    private static long NumberOf(ClusterNode node, string field) => long.Parse(StoreFaults.Field(node, field) ?? throw new ClusterFailureException($"{node} has no {field}"));

    /// <summary>The store would keep its free pages, and the next small disk would have to be larger.</summary>
    private void Compact(ClusterNode node)
    {
        cluster.WaitUntil(IsCompact, $"the store of {node} stays large");

        bool IsCompact()
        {
            if (NumberOf(node, "store_file_bytes") < SmallDiskBytes / 2)
            {
                return true;
            }

            // The node refuses while a compaction runs.
            _ = Cluster.Ask(node, "RAFT", "COMPACT");
            Thread.Sleep(500);
            return false;
        }
    }

    /// <summary>A full leader hands over, so the cluster is at its reserve when the last member is.</summary>
    private void Fill()
    {
        var value = new byte[ValueBytes];
        var refusals = 0;
        while (refusals < cluster.Nodes.Count)
        {
            cluster.Require(_isStored.Count(static isStored => isStored == true) < 4 * SmallDiskBytes / ValueBytes, "the disks take more than they hold");
            cluster.WaitUntil(() => Write() is not { IsError: true } error || error.Text.Contains(OnReserve, StringComparison.Ordinal), "the writes stop without the reserve");
            refusals = _isStored[^1] == true ? 0 : refusals + 1;
            if (refusals > 0)
            {
                Thread.Sleep(500);
            }
        }

        RespValue Write()
        {
            random.NextBytes(value);
            var reply = Cluster.Ask(cluster.WaitForLeader(), "SET", $"{_prefix}{_isStored.Count}", value);
            _isStored.Add(HasRun(reply));
            return reply;
        }
    }

    private bool? HasRun(RespValue reply)
    {
        if (!reply.IsError)
        {
            return true;
        }

        var fate = Replies.FateOf(reply);
        cluster.Require(fate != Fate.Unexpected, $"a write to a full disk answers {reply}");
        return fate == Fate.Unknown ? null : false;
    }

    /// <summary>Reads go on, and find each acknowledged write and no refused one.</summary>
    private void DeleteAll()
    {
        using var client = new RetryingClient(cluster);
        var stored = client.Require("KEYS", _prefix + "[0-9]*").Texts();
        for (var key = 0; key < _isStored.Count; key++)
        {
            var exists = stored.Contains($"{_prefix}{key}");
            cluster.Require(exists == (_isStored[key] ?? exists), $"{_prefix}{key} was acknowledged: {_isStored[key]}, and exists: {exists}");
        }

        foreach (var keys in stored.Chunk(16))
        {
            _ = client.Require(["DEL", .. keys.Select(static key => (RespArgument)key)]);
        }
    }
}

/// <summary>Some entries of one cluster's log.</summary>
internal sealed record EntryRange(string ClusterId, ulong First, ulong Last);
