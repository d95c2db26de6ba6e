using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>The faults of the <see cref="Nemesis"/> after which one member must recover by itself: a restored volume, a damaged log, and a start with slow DNS.</summary>
internal sealed class MemberFaults(Cluster cluster, MemberCopies copies)
{
    // The timeout of one name server is 5 s.
    private const int SlowLookupSeconds = 6;

    // The log is short, so a damaged entry may be compacted before anybody reads it.
    private const int FlipsMax = 8;

    private (MemberCopy Copy, ClusterNode[] Members)? _snapshot;

    /// <summary>The next restore goes back to this moment, across all elections and moves of slots in between.</summary>
    public void TakeSnapshot(ClusterNode node)
    {
        if (_snapshot is { } earlier)
        {
            cluster.DropOutsider(earlier.Copy.Node);
        }

        _snapshot = (copies.TakeOld(node), [.. cluster.Nodes]);
    }

    /// <summary>Restores the last snapshot. A snapshot with other members would need an operator, so this node then gets a new one.</summary>
    public void RestoreVolume(ClusterNode otherwise, HistoryLoad load)
    {
        if (_snapshot?.Members.SequenceEqual(cluster.Nodes) != true)
        {
            TakeSnapshot(otherwise);
        }

        var (copy, _) = _snapshot!.Value;
        var node = copy.Original;
        _snapshot = null;
        node.Kill9();
        WaitForOthers(node, load);
        Volumes.RestoreInPlace(copy.Node.Data, node.Data);
        cluster.DropOutsider(copy.Node);
        node.Start();
        cluster.WaitUntil(() => Says(node, "has gone back in time"), $"{node} does not notice its restore");
        WaitUntilServing(node);
    }

    /// <summary>Damages a write that the node has stored. A node that stays up must find that by its scrub.</summary>
    public void FlipInLog(ClusterNode node, bool restarts, HistoryLoad load)
    {
        for (var flips = 1; !TryFlipInLog(node, restarts, load); flips++)
        {
            cluster.Require(flips < FlipsMax, $"{node} has noticed none of {flips} flipped bits in its log");
        }
    }

    /// <summary>All connections to the members break, and this one starts again, while each lookup of a name is slow.</summary>
    public void RestartWithSlowNames(ClusterNode node)
    {
        cluster.Names!.Delay(SlowLookupSeconds);
        node.Kill9();
        foreach (var member in cluster.Nodes)
        {
            member.Proxy.BreakAll();
        }

        node.Start();
        cluster.WaitUntil(() => Says(node, "The DNS lookup of"), $"{node} does not warn of slow DNS");
        WaitUntilServing(node);
        cluster.Names.Delay(0);
    }

    private static bool Says(ClusterNode node, string text) => node.Process.ErrorText.Contains(text, StringComparison.Ordinal);

    /// <returns>False: the log was compacted before the node read the entry again.</returns>
    private bool TryFlipInLog(ClusterNode node, bool restarts, HistoryLoad load)
    {
        var (value, index) = WriteMarker(node);
        load.WaitForProgress(20);
        var logged = node.AllLog().Length;
        if (restarts)
        {
            node.Kill9();
            WaitForOthers(node, load);
            _ = LogDamage.TryFlipIn(node, value);
            node.Start();
        }
        else
        {
            FileLoss.WhileFrozen(node.Process, () => LogDamage.TryFlipIn(node, value));
        }

        cluster.WaitUntil(IsOver, $"{node} does not notice the damage in entry {index}");
        WaitUntilServing(node);
        return HasNoticed();

        bool HasNoticed() => node.AllLog()[logged..] is var log
            && (log.Contains(LogDamage.Cut, StringComparison.Ordinal) || log.Contains(LogDamage.Dropped, StringComparison.Ordinal));

        bool IsOver()
        {
            cluster.Require(node.IsRunning, $"{node} has ended");
            StoreFaults.Scrub(node);
            return HasNoticed() || node.TryInfo()?.FirstLog > index;
        }
    }

    private void WaitForOthers(ClusterNode dead, HistoryLoad load)
    {
        _ = cluster.WaitForLeader(dead);
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
    }

    /// <summary>The next fault may hit another member only when this one counts again.</summary>
    private void WaitUntilServing(ClusterNode node)
    {
        using var client = new RetryingClient(() => [node]);
        _ = client.Require("DBSIZE");
    }

    /// <returns>The value, and an index from which on the node's log has it.</returns>
    private (string Value, ulong Index) WriteMarker(ClusterNode node)
    {
        var (key, value) = (ShardedCluster.PrefixAt(cluster) + "marker", Guid.NewGuid().ToString());
        using var client = new RetryingClient(cluster);
        _ = client.Require("SET", key, value);
        WaitUntilServing(node);
        RaftInfo? info = null;
        cluster.WaitUntil(() => (info = node.TryInfo()) is not null, $"{node} does not answer");
        return (value, info!.LastLog);
    }
}
