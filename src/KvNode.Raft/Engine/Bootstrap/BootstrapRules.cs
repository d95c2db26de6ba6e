using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>The next step of a node with a list.</summary>
internal closed record BootstrapStep
{
    /// <param name="Reason">For people.</param>
    /// <param name="IsConflict">Only the operator can end it.</param>
    public sealed record Wait(string Reason, bool IsConflict = false) : BootstrapStep;

    /// <summary>It enters the entry's cluster, and begins its log with the entry.</summary>
    public sealed record Store(FirstEntry FirstEntry) : BootstrapStep;

    /// <summary>All first voters have stored the first entry, so it may campaign.</summary>
    /// <param name="IsFirst">It is the list's first node, and does so at once.</param>
    public sealed record Begin(bool IsFirst) : BootstrapStep;

    /// <summary>It asks these members to be one of them.</summary>
    public sealed record Join(string[] Members) : BootstrapStep;

    /// <summary>Its cluster can never begin. The node has stored no write and given no vote, so it starts again as an empty one.</summary>
    public sealed record Forget : BootstrapStep;
}

/// <summary>Decides from the answers of a list how one node gets into a cluster. No clock and no I/O.</summary>
/// <remarks>
/// <para>Only the list's first node makes a first entry, and only when all are empty. The others copy it from any node. Nobody campaigns before it has seen
/// that all of them have stored it.</para>
/// <para>A first entry names nodes by id, and a node stores one first entry in its life. So two first entries that share a node cannot both begin, however late an
/// answer comes. A majority would not do for that: the node that is left over may be on both.</para>
/// </remarks>
internal static class BootstrapRules
{
    /// <param name="own">Its cluster has not begun, as far as it has stored.</param>
    /// <param name="list">One for each address, in order. Some may be old.</param>
    /// <param name="callers">The answers of the nodes that have called this address as that of a member.</param>
    /// <param name="isFirstVoter">It has entered its cluster by <see cref="BootstrapStep.Store"/>.</param>
    /// <param name="newCluster">A random id, not 0.</param>
    public static BootstrapStep Decide(SeedStatus own, IReadOnlyList<SeedReport> list, IReadOnlyList<SeedReport> callers, bool isFirstVoter, ulong newCluster)
    {
        var (isListed, isFirst) = (list.Any(report => report.Status?.Node == own.Node), list[0].Status?.Node == own.Node);
        var all = list.Concat(callers.Where(caller => !IsStray(caller, own, list))).ToList();
        var begun = all.FindAll(report => report.Status is { HasBegun: true } other && other.Node != own.Node && (own.Cluster == 0 || other.Cluster == own.Cluster));
        if (begun.Count > 0)
        {
            return Choose(begun, all.Where(report => report.IsStalled && begun.TrueForAll(found => MustHear(report.Address, own, found.Status!))));
        }

        if (own.Cluster == 0 && callers.FirstOrDefault(static caller => caller.IsStalled) is { } stalled)
        {
            return new BootstrapStep.Wait($"it waits for {stalled.Address}, which has called it as a member: {stalled.Problem}");
        }

        var entry = own.Stored ?? list.Select(static report => report.Status?.Stored)
            .FirstOrDefault(stored => stored?.Members.Contains(own.Node) == true && (own.Cluster == 0 || stored.Cluster == own.Cluster));
        if (own.Stored is null && entry is not null)
        {
            return new BootstrapStep.Store(entry);
        }

        if (own.Cluster != 0)
        {
            // With a list of one, a node that a caller has taken in finds its cluster nowhere on the list.
            return GoOn(entry, list, isFirst, mayForget: isListed && (isFirstVoter || list.Count > 1));
        }

        if (Objection(own, list) is { } objection)
        {
            return objection;
        }

        return isFirst ? new BootstrapStep.Store(FirstEntryOf(list, newCluster))
            : new BootstrapStep.Wait(isListed ? $"it waits for {list[0].Address} to begin the cluster" : "it is not on its list, and no node of the list has a cluster yet");
    }

    /// <summary>The address may have a second cluster, and nothing shows that the empty node belongs to the one that it has found.</summary>
    public static bool MustHear(string address, SeedStatus own, SeedStatus found) =>
        own.Cluster == 0 && !found.HasMemberAt(address) && !found.HasMemberAt(own.Address);

    /// <summary>The caller seeks a member of another name, so it says nothing about this node's cluster.</summary>
    /// <remarks>A new pod can get the IP address of another cluster's stopped pod. The members of that cluster call it for as long as their DNS is stale, and they may
    /// have the same secret.</remarks>
    public static bool IsStray(SeedReport caller, SeedStatus own, IReadOnlyList<SeedReport> list) =>
        caller.Status is { Members.Addresses.Count: > 0 } other && other.Cluster != own.Cluster && !other.HasMemberAt(own.Address)
        && !list.Any(report => report.Status?.Node == own.Node && other.HasMemberAt(report.Address));

    private static BootstrapStep Choose(List<SeedReport> begun, IEnumerable<SeedReport> unheard)
    {
        // The one without a leader may be the one with the data.
        var (address, cluster) = (begun[0].Address, begun[0].Status!.Cluster);
        if (begun.Find(report => report.Status!.Cluster != cluster) is { } other)
        {
            return new BootstrapStep.Wait($"{address} and {other.Address} are in different clusters. Stop the nodes of the wrong one", IsConflict: true);
        }

        if (WaitsFor(unheard) is { } silent)
        {
            return new BootstrapStep.Wait($"{silent}. That address accepts connections, and may have another cluster than {address}");
        }

        return begun.FindAll(static report => report.Status!.HasLeader) is { Count: > 0 } led
            ? new BootstrapStep.Join([.. led.Select(static report => report.Address)])
            : new BootstrapStep.Wait($"cluster {cluster:x16} of {address} has no leader. It needs a majority of its voters, and a new member has no vote");
    }

    private static BootstrapStep GoOn(FirstEntry? entry, IReadOnlyList<SeedReport> list, bool isFirst, bool mayForget)
    {
        var holders = list.Select(static report => report.Status)
            .Where(node => entry is not null && node?.Stored?.Cluster == entry.Cluster).Select(static node => node!.Node);
        var isStored = entry is not null && !entry.Members.Voters.Except(holders).Any();
#if PLANTED_BUGS
        isStored |= Planted.Is(Bug.BeginsBeforeAllHaveStored) && entry is not null;
        mayForget &= !Planted.Is(Bug.KeepsDeadFirstEntry);
#endif
        if (isStored)
        {
            return new BootstrapStep.Begin(isFirst);
        }

        // A silent node may have begun, and may have data.
        if (WaitsFor(list.Where(static report => report is { Status: null, IsOfOtherCluster: false })) is { } silent)
        {
            return new BootstrapStep.Wait(silent);
        }

        var isDead = entry is null
            || list.Any(report => report.Status is not { } node || !entry.Members.Contains(node.Node) || (node.Cluster != 0 && node.Cluster != entry.Cluster));
        return isDead && mayForget ? new BootstrapStep.Forget() : new BootstrapStep.Wait("it waits for the others to store the new cluster's first voters");
    }

    private static string? WaitsFor(IEnumerable<SeedReport> silent) =>
        string.Join("; ", silent.Select(static report => $"it waits for {report.Address}: {report.Problem}")) is { Length: > 0 } text ? text : null;

    /// <returns>Null: the list may begin a cluster.</returns>
    private static BootstrapStep.Wait? Objection(SeedStatus own, IReadOnlyList<SeedReport> list)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.BootstrapsWithMajority) && list.Where(static report => report.Status is not null).ToList() is var most && most.Count > list.Count / 2)
        {
            list = most;
        }
#endif
        if (WaitsFor(list.Where(static report => report.Status is null)) is { } silent)
        {
            return new(silent);
        }

        foreach (var (address, node) in list.Select(static report => (report.Address, report.Status!)))
        {
            if (ObjectionTo(address, node, own, list) is { } objection)
            {
                return objection;
            }
        }

        return null;
    }

    private static BootstrapStep.Wait? ObjectionTo(string address, SeedStatus node, SeedStatus own, IReadOnlyList<SeedReport> list)
    {
        if (node.Cluster != 0)
        {
            return new($"it waits for {address}, whose cluster has not begun yet");
        }

        var isSameList = node.List == own.List;
#if PLANTED_BUGS
        isSameList |= Planted.Is(Bug.IgnoresOtherLists);
#endif
        if (!isSameList)
        {
            return new($"it waits for {address}, which has {(node.List == "" ? "no list in --join" : $"another list: --join {node.List}")}", IsConflict: true);
        }

        if (list.FirstOrDefault(other => other.Address != address && (other.Status!.Node == node.Node || other.Status.Address == node.Address)) is { } twin)
        {
            return new($"{address} and {twin.Address} are the same node, or have the same --advertise", IsConflict: true);
        }

        return node.Objection == "" ? null : new($"it waits for {address}: {node.Objection}");
    }

    private static FirstEntry FirstEntryOf(IReadOnlyList<SeedReport> list, ulong cluster)
    {
        NodeChange[] voters = [.. list.Select(static report => report.Status).OfType<SeedStatus>()
            .Select(static node => new NodeChange(MembershipChangeKind.AddVoter, node.Node, node.Address, node.Level))];
        var members = Membership.Empty.TryApply(new ConfigurationChange(ChangeTransition.Auto, voters), out _);
        Invariant.Check(members is not null);
        return new FirstEntry(cluster, members);
    }
}
