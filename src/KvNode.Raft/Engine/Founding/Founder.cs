using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>The next step of a node with a list.</summary>
internal abstract record FoundingStep
{
    /// <param name="Reason">For people.</param>
    public sealed record Wait(string Reason) : FoundingStep;

    /// <summary>It enters the charter's cluster, and makes the charter the first entry of its log.</summary>
    public sealed record Store(Charter Charter) : FoundingStep;

    /// <summary>All first voters have stored the charter, so it may campaign.</summary>
    /// <param name="IsFirst">It is the list's first node, and does so at once.</param>
    public sealed record Begin(bool IsFirst) : FoundingStep;

    /// <summary>It asks these members to be one of them.</summary>
    public sealed record Join(string[] Members) : FoundingStep;

    /// <summary>Its cluster can never begin. The node has stored no write and given no vote, so it starts again as an empty one.</summary>
    public sealed record Forget : FoundingStep;
}

/// <summary>Decides from the answers of a list how one node gets into a cluster. No clock and no I/O.</summary>
/// <remarks>
/// <para>Only the list's first node makes a charter, and only when all are empty. The others copy it from any node. Nobody campaigns before it has seen
/// that all of them have stored it.</para>
/// <para>A charter names nodes by id, and a node stores one charter in its life. So two charters that share a node cannot both begin, however late an
/// answer comes. A majority would not do for that: the node that is left over may be on both.</para>
/// </remarks>
internal static class Founder
{
    /// <param name="own">Its cluster has not begun, as far as it has stored.</param>
    /// <param name="list">One for each address, in order. Some may be old.</param>
    /// <param name="caller">The answer of a node that has called this address as that of a member.</param>
    /// <param name="isFirstVoter">It has entered its cluster by <see cref="FoundingStep.Store"/>.</param>
    /// <param name="newCluster">A random id, not 0.</param>
    public static FoundingStep Decide(Standing own, IReadOnlyList<Report> list, Report? caller, bool isFirstVoter, ulong newCluster)
    {
        var (isListed, isFirst) = (list.Any(report => report.Standing?.Node == own.Node), list[0].Standing?.Node == own.Node);
        var begun = list.Append(caller).OfType<Report>()
            .Where(report => report.Standing is { HasBegun: true } other && other.Node != own.Node && (own.Cluster == 0 || other.Cluster == own.Cluster)).ToList();
        if (begun.Count > 0)
        {
            return Choose(begun);
        }

        var charter = own.Stored ?? list.Select(static report => report.Standing?.Stored)
            .FirstOrDefault(stored => stored?.Members.Contains(own.Node) == true && (own.Cluster == 0 || stored.Cluster == own.Cluster));
        if (own.Stored is null && charter is not null)
        {
            return new FoundingStep.Store(charter);
        }

        if (own.Cluster != 0)
        {
            // With a list of one, a node that a caller has taken in finds its cluster nowhere on the list.
            return GoOn(charter, list, isFirst, mayForget: isListed && (isFirstVoter || list.Count > 1));
        }

        return Objection(own, list) is { } objection ? new FoundingStep.Wait(objection)
            : isFirst ? new FoundingStep.Store(CharterOf(list, newCluster))
            : new FoundingStep.Wait(isListed ? $"it waits for {list[0].Address} to begin the cluster" : "it is not on its list, and no node of the list has a cluster yet");
    }

    private static FoundingStep Choose(List<Report> begun)
    {
        // The one without a leader may be the one with the data.
        var (address, cluster) = (begun[0].Address, begun[0].Standing!.Cluster);
        if (begun.Find(report => report.Standing!.Cluster != cluster) is { } other)
        {
            return new FoundingStep.Wait($"{address} and {other.Address} are in different clusters. Stop the nodes of the wrong one");
        }

        return begun.FindAll(static report => report.Standing!.HasLeader) is { Count: > 0 } led
            ? new FoundingStep.Join([.. led.Select(static report => report.Address)])
            : new FoundingStep.Wait($"cluster {cluster:x16} of {address} has no leader. It needs a majority of its voters, and a new member has no vote");
    }

    private static FoundingStep GoOn(Charter? charter, IReadOnlyList<Report> list, bool isFirst, bool mayForget)
    {
        var holders = list.Select(static report => report.Standing)
            .Where(node => charter is not null && node?.Stored?.Cluster == charter.Cluster).Select(static node => node!.Node);
        var isStored = charter is not null && !charter.Members.Voters.Except(holders).Any();
#if PLANTED_BUGS
        isStored |= Planted.Is(Bug.BeginsBeforeAllHaveStored) && charter is not null;
        mayForget &= !Planted.Is(Bug.KeepsDeadCharter);
#endif
        if (isStored)
        {
            return new FoundingStep.Begin(isFirst);
        }

        // A silent node may have begun, and may have data.
        if (WaitsFor(list.Where(static report => report is { Standing: null, IsOfOtherCluster: false })) is { } silent)
        {
            return new FoundingStep.Wait(silent);
        }

        var isDead = charter is null
            || list.Any(report => report.Standing is not { } node || !charter.Members.Contains(node.Node) || (node.Cluster != 0 && node.Cluster != charter.Cluster));
        return isDead && mayForget ? new FoundingStep.Forget() : new FoundingStep.Wait("it waits for the others to store the new cluster's first voters");
    }

    private static string? WaitsFor(IEnumerable<Report> silent) =>
        string.Join("; ", silent.Select(static report => $"it waits for {report.Address}: {report.Problem}")) is { Length: > 0 } text ? text : null;

    /// <returns>Null: the list may begin a cluster.</returns>
    private static string? Objection(Standing own, IReadOnlyList<Report> list)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.FoundsWithMajority) && list.Where(static report => report.Standing is not null).ToList() is var most && most.Count > list.Count / 2)
        {
            list = most;
        }
#endif
        if (WaitsFor(list.Where(static report => report.Standing is null)) is { } silent)
        {
            return silent;
        }

        foreach (var (address, node) in list.Select(static report => (report.Address, report.Standing!)))
        {
            var isSameList = node.List == own.List;
#if PLANTED_BUGS
            isSameList |= Planted.Is(Bug.IgnoresOtherLists);
#endif
            var twin = list.FirstOrDefault(other => other.Address != address && (other.Standing!.Node == node.Node || other.Standing.Address == node.Address));
            var objection = node.Cluster != 0 ? $"it waits for {address}, whose cluster has not begun yet"
                : !isSameList ? $"it waits for {address}, which has {(node.List == "" ? "no list in --join" : $"another list: --join {node.List}")}"
                : twin is not null ? $"{address} and {twin.Address} are the same node, or have the same --advertise"
                : node.Objection != "" ? $"it waits for {address}: {node.Objection}"
                : null;
            if (objection is not null)
            {
                return objection;
            }
        }

        return null;
    }

    private static Charter CharterOf(IReadOnlyList<Report> list, ulong cluster)
    {
        NodeChange[] voters = [.. list.Select(static report => report.Standing).OfType<Standing>()
            .Select(static node => new NodeChange(MembershipChangeKind.AddVoter, node.Node, node.Address, node.Level))];
        var members = Membership.Empty.TryApply(new ConfigurationChange(ChangeTransition.Auto, voters), out _);
        Invariant.Check(members is not null);
        return new Charter(cluster, members);
    }
}
