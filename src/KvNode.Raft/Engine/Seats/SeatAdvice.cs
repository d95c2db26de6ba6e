using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Names the one command that ends a node's wait if the missing members never come back. Each node that sees the same members comes to the same survivor,
/// so an operator who follows the advice of all of them makes only one cluster.
/// </summary>
internal static class SeatAdvice
{
    /// <param name="witnesses">One report for each other member that answers.</param>
    /// <param name="condition">When the operator may run the command, as the beginning of a sentence.</param>
    public static string LastResort(Claimant me, Membership members, IReadOnlyList<SeatReport> witnesses, string condition)
    {
        if (witnesses.Where(witness => me.IsForkOf(witness) && witness.Has(WitnessFlags.HasLeader)).MinBy(static witness => witness.Node) is { } led)
        {
            return JoinOther(me, led.Address, "has a leader of another history");
        }

        if (me.TooOldAt is { } old)
        {
            // The older members may still serve, so a new cluster here would be a second one.
            return $"The member at {old} runs an older release, or holds an older level. Start this node with its earlier binary again, "
                + "or stop all older members and upgrade them too. Run no other command here. See docs/upgrade.md";
        }

        List<SeatReport> ofOwnHistory = [.. witnesses.Where(witness => !me.IsForkOf(witness))];
        if (HasQuorum(me, members, ofOwnHistory))
        {
            // The floor of a claim may leave out a member that waits too. If that one has newer entries, the others could elect a leader without them.
            var waiting = ofOwnHistory.Where(witness => !witness.Has(WitnessFlags.Seated) && !VoteFloor.IsAtLeast(me.Last, witness.Last));
            var newer = waiting.MaxBy(static witness => (witness.Last.Term, witness.Last.Index, witness.Node));
            var first = newer is null ? "" : $"first follow the advice in the log of {newer.Address}, which has newer entries. If this node still waits then, ";
            return $"{condition}, {first}stop this node and run {me.Commands.Claim}. That can lose acknowledged writes. See docs/recovery.md";
        }

        if (me.RecoveredAt is { } recovered)
        {
            return JoinOther(me, recovered, "has begun a new cluster");
        }

        var survivor = Present(me, witnesses).Where(node => node.Id == me.Node || members.Contains(node.Id)).MaxBy(static node => (node.Last.Term, node.Last.Index, node.Id))!;
        if (survivor.Id != me.Node)
        {
            return $"{condition}, first follow the advice in the log of {survivor.Address}, which has the newest entries. Then stop this node and run "
                + $"{me.Commands.SetAside(survivor.Address)}. See docs/recovery.md";
        }

        return $"{condition}, stop this node and run {me.Commands.Recover(me.Address)}, at this node only. That can lose acknowledged writes. See docs/recovery.md";
    }

    /// <summary>This node and the witnesses could elect one of them, if each had its seat.</summary>
    public static bool HasQuorum(Claimant me, Membership members, IReadOnlyList<SeatReport> witnesses)
    {
        var present = Present(me, witnesses);
        return present.Exists(candidate => Elects(members.Voters, candidate) && (!members.IsJoint || Elects(members.Outgoing, candidate)));

        bool Elects(IReadOnlyList<ulong> voters, PresentNode candidate) => 2 * present.Count(node => voters.Contains(node.Id) && node.MayVoteFor(candidate)) > voters.Count;
    }

    /// <summary>The addresses of the other voters that are not among these witnesses.</summary>
    public static string Missing(Claimant me, Membership members, IEnumerable<SeatReport> witnesses)
    {
        var missing = members.Addresses.Keys.Where(member => member != me.Node && members.IsVoter(member) && !witnesses.Any(witness => witness.Node == member));
        return string.Join(", ", missing.Select(member => members.Addresses[member]).Order(StringComparer.Ordinal));
    }

    private static string JoinOther(Claimant me, string address, string finding) =>
        $"The member at {address} {finding}. To keep this node's files and join that cluster, stop this node and run {me.Commands.SetAside(address)}. See docs/recovery.md";

    private static List<PresentNode> Present(Claimant me, IReadOnlyList<SeatReport> witnesses) =>
    [
        new(me.Node, me.Address, me.Last, me.State.Floor, me.History),
        .. witnesses.Select(static witness => new PresentNode(witness.Node, witness.Address, witness.Last, witness.Floor, witness.History)),
    ];

    private sealed record PresentNode(ulong Id, string Address, EntryId Last, VoteFloor Floor, LogHistory History)
    {
        public bool MayVoteFor(PresentNode candidate) =>
            VoteFloor.IsAtLeast(candidate.Last, Last) && VoteFloor.IsAtLeast(candidate.Last, Floor.Last)
            && !candidate.History.IsForkOf(History) && !candidate.History.Contradicts(History);
    }
}
