using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides whether a start may act as its member, from the reports of the other members. It has no clock and no I/O, so the simulation runs it too.
/// The README of this folder has the reasons for the rules.
/// </summary>
internal static class SeatRules
{
    private const string IfOriginalIsGone = "Only if the original is gone for good";

    /// <summary>The start takes part without a question. A witness that knows better refuses its connections, and then it asks.</summary>
    public static bool IsSeatedAtStart(Claimant me)
    {
        var isOnlyVoter = me.Members.IsOnlyVoter(me.Node);
        if (HasLost(me) && !isOnlyVoter)
        {
            return false;
        }

        if (!me.Members.Contains(me.Node) || me.Members.Addresses.Count == 1)
        {
            return true;
        }

        return me.IsAtHome && !me.State.IsContested && (isOnlyVoter || me.IsSameDirectory);
    }

    /// <summary>A node that has its seat needs no more rounds. It does while some members may not know its address, or while it may have missed their moves.</summary>
    public static bool IsSettled(ulong node, string address, SeatState state, Membership members, Func<ulong, bool> isConnected)
    {
        foreach (var (member, committed) in members.Addresses)
        {
            var differs = member == node ? committed != address : committed != state.SeatOf(member, members)?.Address && !isConnected(member);
            if (differs && members.Addresses.Count > 1)
            {
                return false;
            }
        }

        return true;
    }

    /// <param name="reports">The answers of one round so far, from nodes of this cluster.</param>
    /// <param name="isComplete">No more answers come. Until then only <see cref="SeatVerdict.Keep"/> is final.</param>
    public static SeatVerdict Decide(Claimant me, IReadOnlyList<SeatReport> reports, bool isComplete)
    {
        var witnesses = Witnesses(me, reports);
        var twin = reports.FirstOrDefault(report => report.Node == me.Node && report.Process != me.Process && report.Address == me.Home.Address);
        if (ServingHolder(me, witnesses, twin) is { } holder)
        {
            return new SeatVerdict.Refuse(holder);
        }

        var hasRival = witnesses.Exists(witness => IsRival(me, witness));
        if (me.IsSeated)
        {
            return hasRival
                ? new SeatVerdict.Yield(me.Home.Epoch + 1)
                : new SeatVerdict.Announce([.. reports.Where(report => MayAnnounceTo(me, report, witnesses)).DistinctBy(static report => report.Node)]);
        }

        var isReached = witnesses.Exists(witness => ReachesAtHome(me, witness));
        var isUndisputed = me.IsAtHome && !me.State.IsContested && !hasRival && twin is null;
        var knowing = me.MayLoseTail ? null : witnesses.Find(witness => Lacks(me, witness));
        var hasAllEntries = knowing is null && !HasLost(me);
        var members = NewestMembers(me, witnesses);

        // Any node can tell that a call to this address arrives here, even one that this node does not know yet.
        var answersAtHome = reports.Any(report => report.Node != me.Node && ReachesAtHome(me, report));

        // A log that has lost its end may be from before the node was added.
        var isRemoved = isComplete && !members.Contains(me.Node) && !(HasLost(me) && ReferenceEquals(members, me.Members));
        if ((isUndisputed && hasAllEntries && answersAtHome) || isRemoved)
        {
            return new SeatVerdict.Keep();
        }

        if (knowing is not null && me.IsAtHome && isReached && me.State is { Loss: Loss.None, IsVouchedFor: false })
        {
            return new SeatVerdict.RolledBack(knowing);
        }

        if (Obstacle(me, witnesses, members, twin, isReached) is { } obstacle)
        {
            return new SeatVerdict.Wait(obstacle);
        }

        var isProven = me.State.IsVouchedFor || (!hasRival && hasAllEntries && (isReached || me.IsSameDirectory));
        return TakeIfEnough(me, witnesses, members, isProven, hasAllEntries);
    }

    /// <param name="granted">The answers of the witnesses that have moved the seat.</param>
    public static bool HasWon(ulong node, SeatVerdict.Take take, IReadOnlyList<SeatReport> granted) => IsEnough(node, take.Members, granted, take.IsProven);

    /// <summary>The claimant's record once it has won.</summary>
    public static SeatState StateAfter(Claimant me, SeatVerdict.Take take, IReadOnlyList<SeatReport> granted)
    {
        var state = me.State with { Own = take.Seat, Directory = me.Directory, IsVouchedFor = false, ContestedEpoch = 0, Loss = Loss.None };
        var needsFloor = take.NeedsFloor;
#if PLANTED_BUGS
        needsFloor &= !Planted.Is(Bug.CopyVotesFreely);
#endif
        foreach (var witness in granted)
        {
            state = needsFloor ? state with { Floor = state.Floor.RaisedTo(witness.Floor) } : state;

            // The node has relied on this process as that member. So copies that have admitted each other never connect to the originals again.
            if (state.SeatOf(witness.Node, me.Members) is { } known)
            {
                state = state.WithGrant(witness.Node, witness.Own with { Epoch = Math.Max(known.Epoch, witness.Own.Epoch) });
            }
        }

        return state;
    }

    /// <summary>A witness's judgement of the process that answers at a seat.</summary>
    /// <param name="holder">The answer to <see cref="ClaimStep.Identify"/>.</param>
    /// <param name="witness">The witness's own address.</param>
    public static SeatHolder Judge(SeatReport holder, Seat seat, ulong claimant, string witness)
    {
        if (holder.Process == claimant)
        {
            return SeatHolder.Claimant;
        }

        // A copy may have got this witness's grant in vain, and its seat from other copies later.
        var servesElsewhere = seat.Epoch > 0 && holder.Seat.Address != witness;
        return holder.Has(WitnessFlags.Seated) && !servesElsewhere ? SeatHolder.Serving : SeatHolder.Claiming;
    }

    /// <summary>One report for each other member. Of two processes with one id, the one at the known seat counts, or else the one that takes part.</summary>
    private static List<SeatReport> Witnesses(Claimant me, IReadOnlyList<SeatReport> reports) =>
    [
        .. reports
            .Where(report => report.Node != me.Node && IsTrusted(me, report, reports))
            .OrderByDescending(report => (IsAtKnownSeat(me, report), report.Has(WitnessFlags.Seated), report.Has(WitnessFlags.AtHome)))
            .DistinctBy(static report => report.Node),
    ];

    /// <summary>A node at its own address can lose its seat only by the word of members at their committed addresses. So copies cannot refuse it.</summary>
    private static bool IsTrusted(Claimant me, SeatReport report, IReadOnlyList<SeatReport> reports)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.TrustsCopies))
        {
            return true;
        }
#endif
        if (!me.IsAtHome || !me.Members.Contains(me.Node))
        {
            return me.State.IsVouchedFor || !IsSuperseded(me, report);
        }

        if (!IsAtCommittedAddress(me, report))
        {
            return (IsAtKnownSeat(me, report) && !IsRival(me, report)) || IsLaterMember(me, report, reports);
        }

        return IsAtKnownSeat(me, report) || IsMoveConfirmed(me, report, reports);
    }

    /// <summary>A node that has lost entries may have lost the one that added a member, and yet it needs that member's word. So it believes a witness
    /// at a committed address who has applied that entry, and who has the member's seat at the address of the entry.</summary>
    private static bool IsLaterMember(Claimant me, SeatReport member, IReadOnlyList<SeatReport> reports)
    {
        return HasLost(me) && !me.Members.Contains(member.Node) && reports.Any(witness => IsBelieved(witness) && KnowsMember(witness));

        bool IsBelieved(SeatReport witness) =>
            witness.Node != me.Node && IsAtCommittedAddress(me, witness) && IsAtKnownSeat(me, witness) && !me.IsForkOf(witness);

        bool KnowsMember(SeatReport witness) =>
            witness.Applied > me.Applied && witness.Members.Addresses.GetValueOrDefault(member.Node) == member.Address && witness.HasSeatAt(member.Address);
    }

    /// <summary>The member has got a later seat than this node knows, and a witness that takes part says so too.</summary>
    private static bool IsMoveConfirmed(Claimant me, SeatReport member, IReadOnlyList<SeatReport> reports) =>
        member.Own.Epoch > me.State.SeatOf(member.Node, me.Members)?.Epoch
        && reports.Any(witness => IsAtKnownSeat(me, witness) && witness.Has(WitnessFlags.Seated) && witness.HasSeatAt(member.Own.Address));

    private static bool IsAtCommittedAddress(Claimant me, SeatReport report) => me.Members.Addresses.GetValueOrDefault(report.Node) == report.Address;

    private static bool IsAtKnownSeat(Claimant me, SeatReport report) => me.State.SeatOf(report.Node, me.Members)?.Address == report.Address;

    /// <summary>This node has given the witness's seat to another process since the witness got it.</summary>
    private static bool IsSuperseded(Claimant me, SeatReport witness) =>
        witness.Has(WitnessFlags.AtHome) && me.State.Granted.TryGetValue(witness.Node, out var granted)
        && granted.Address != witness.Own.Address && granted.Epoch > witness.Own.Epoch;

    private static string? ServingHolder(Claimant me, List<SeatReport> witnesses, SeatReport? twin)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.NewerStartWins))
        {
            return null;
        }
#endif
        if (twin is not null && !me.IsSeated && twin.Has(WitnessFlags.Seated) && twin.Own.Epoch >= me.Home.Epoch)
        {
            return twin.Address;
        }

        return witnesses.Find(witness => witness.Holder == SeatHolder.Serving && !HasMissedMove(me, witness))?.Seat.Address;
    }

    /// <summary>The witness has called the address that this directory had, and has reached this process. So no other one is there.</summary>
    private static bool ReachesAtHome(Claimant me, SeatReport witness)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.TrustsAdvertisedAddress) && me.IsAtHome && witness.Holder == SeatHolder.Silent && witness.Seat.Address == me.Address)
        {
            return true;
        }
#endif
        return witness.Holder == SeatHolder.Claimant && witness.Seat.Address == me.Home.Address;
    }

    /// <summary>The witness names an address that this directory has left. A configuration tells no epoch, so there the applied index decides.</summary>
    private static bool HasMissedMove(Claimant me, SeatReport witness)
    {
        if (witness.Seat.Address == me.Home.Address)
        {
            return false;
        }

        return witness.Seat.Epoch < me.Home.Epoch || (witness.Seat.Epoch == 0 && witness.Applied <= me.Applied);
    }

    /// <summary>The witness has granted the seat to another process, later than this directory got it.</summary>
    private static bool IsRival(Claimant me, SeatReport witness) =>
        witness.Seat.Address != me.Home.Address && witness.Seat.Address != me.Address && !HasMissedMove(me, witness);

    private static bool MayAnnounceTo(Claimant me, SeatReport member, List<SeatReport> witnesses)
    {
        // The witnesses of the move may not have known of these entries. If one of them has them now, this node will get them too.
        var lacksEntries = Lacks(me, member) && !witnesses.Exists(witness => witness.Seat.Address == me.Address && witness.Committed.Index >= member.Held);
        return IsOfOwnHistory(me, member, witnesses) && HasMissedMove(me, member) && member.Holder != SeatHolder.Serving && !lacksEntries && !me.IsForkOf(member);
    }

    /// <summary>Production and a cluster of its copies have the same ids. An announcement from one to the other would join their histories.</summary>
    private static bool IsOfOwnHistory(Claimant me, SeatReport member, List<SeatReport> witnesses)
    {
        if (witnesses.Contains(member))
        {
            return me.Home.Epoch > 0 || IsAtCommittedAddress(me, member);
        }

        if (member.Node == me.Node || me.Home.Epoch == 0)
        {
            return false;
        }

        // Both have moved, and neither was a witness of the other.
        return me.State.Granted.ContainsKey(member.Node) ? IsMoveConfirmed(me, member, witnesses) : member.Own.Epoch > 0;
    }

    private static bool Lacks(Claimant me, SeatReport witness)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.AdmitsOldCopies))
        {
            return false;
        }
#endif
        return witness.Held > me.PromisedIndex && !me.IsForkOf(witness);
    }

    private static bool HasLost(Claimant me)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.DamageCostsNoPromise) && me.State.Loss == Loss.Damage)
        {
            return false;
        }
#endif
        return me.State.Loss != Loss.None;
    }

    /// <summary>Each other voter has answered, so nobody else can know more.</summary>
    private static bool HaveAllMet(Claimant me, Membership members, List<SeatReport> witnesses) =>
        members.Addresses.Keys.All(member => member == me.Node || !members.IsVoter(member) || witnesses.Exists(witness => witness.Node == member));

    private static Membership NewestMembers(Claimant me, List<SeatReport> witnesses) =>
        witnesses.Where(witness => witness.Applied > me.Applied).MaxBy(static witness => witness.Applied)?.Members ?? me.Members;

    /// <summary>The reason why this start must not take the seat now, however many witnesses answer.</summary>
    private static string? Obstacle(Claimant me, List<SeatReport> witnesses, Membership members, SeatReport? twin, bool isReached)
    {
        // Of two processes that claim one seat, the one at home goes first.
        var rival = twin?.Address ?? witnesses.Find(witness => witness.Holder == SeatHolder.Claiming && !(me.IsAtHome && witness.Seat.Address != me.Address))?.Seat.Address;
        if (rival is not null)
        {
            return $"another process with this node's id answers at {rival}. Stop the one that runs on a copy";
        }

        if (!members.Contains(me.Node))
        {
            return $"it has lost entries, and does not know its members. Give one of them as --join, or run {me.Commands.SetAside()}";
        }

        if (!me.IsAtHome && witnesses.Where(witness => witness.Has(WitnessFlags.AtHome) && me.IsForkOf(witness)).MinBy(static witness => witness.Node) is { } forked)
        {
            return $"this directory and the member at {forked.Address} have committed different entries, so one of them is of a copied or restored cluster. "
                + SeatAdvice.LastResort(me, members, witnesses, "Only if the other members of its own cluster are gone for good");
        }

        if (me.State.IsVouchedFor)
        {
            return null;
        }

        if (OldCopy(me, witnesses, members) is { } knowing)
        {
            return $"its log ends at entry {me.Last.Index}, but its original at {knowing.Seat.Address} had entry {knowing.Held}, so this directory is an old copy. "
                + $"If all members were restored, start the others too. {SeatAdvice.LastResort(me, members, witnesses, IfOriginalIsGone)}";
        }

        if (isReached || me.IsSameDirectory)
        {
            return null;
        }

        if (witnesses.Find(static witness => witness.Holder == SeatHolder.Stalled) is { } stalled)
        {
            return $"{stalled.Seat.Address} accepts connections and does not answer, so the member may be frozen there. "
                + SeatAdvice.LastResort(me, members, witnesses, IfOriginalIsGone);
        }

        // A cloned machine often advertises the original's address.
        return witnesses.Count > 0 && !witnesses.Exists(static witness => witness.Has(WitnessFlags.ReachesClaimant))
            ? $"the other members do not reach this process at {me.Address}. Check --advertise and the network"
            : null;
    }

    /// <summary>The witness by which this start is an old copy of a member that may be alive. A witness that has the seat at this very process is none.</summary>
    /// <remarks>Volumes that are restored under new names are all old copies, except the newest. They go on once all have met, and none has stayed at its seat.</remarks>
    private static SeatReport? OldCopy(Claimant me, List<SeatReport> witnesses, Membership members)
    {
        var areAllRestored = !me.IsAtHome && HaveAllMet(me, members, witnesses)
            && witnesses.TrueForAll(witness => !witness.Has(WitnessFlags.AtHome) || HasAccepted(me, witness));
        return areAllRestored ? null : witnesses.Find(witness => Lacks(me, witness) && !ReachesAtHome(me, witness) && !HasAccepted(me, witness));
    }

    /// <summary>The witness has relied on this process for its own seat, so it has this member's seat here.</summary>
    private static bool HasAccepted(Claimant me, SeatReport witness) => witness.Holder == SeatHolder.Claimant && witness.Seat.Address == me.Address;

    private static SeatVerdict TakeIfEnough(Claimant me, List<SeatReport> witnesses, Membership members, bool isProven, bool hasAllEntries)
    {
        var present = witnesses.FindAll(witness => Counts(me, witness, witnesses) && !me.IsForkOf(witness));
        var counted = isProven ? present : present.FindAll(witness => KeepsPromises(me, witness, witnesses, members));
        if (!IsEnough(me.Node, members, counted, isProven))
        {
            var need = HasLost(me) ? "it has lost entries or votes, so it needs the word of more members that have lost none" : "it needs the word of more members";
            var condition = me.IsAtHome
                ? "Start those that are down. Only if they are gone for good, or all of them run and this wait lasts"
                : "If they have moved too, start them with this node's address as --join. Only if they and the original are gone for good";
            return new SeatVerdict.Wait($"{need}, and has none from {SeatAdvice.Missing(me, members, counted)}. {SeatAdvice.LastResort(me, members, witnesses, condition)}");
        }

        var epoch = witnesses.Select(static witness => witness.Seat.Epoch).Append(me.Home.Epoch).Append(me.State.ContestedEpoch).Max() + 1;
        var needsFloor = !hasAllEntries || !me.IsSameDirectory || me.State.IsContested || witnesses.Exists(witness => IsRival(me, witness));
        return new SeatVerdict.Take(new Seat(epoch, me.Address), counted, members, isProven, needsFloor) { LacksEntries = !hasAllEntries || me.State.IsVouchedFor };
    }

    /// <summary>The witness can stand in for promises that this member has made. Each of them is known to a majority, but not to a member that has lost its own.</summary>
    /// <remarks>Once all voters have met, the newest of their logs has every write that still exists, so one that was restored counts too. Beside damage it does
    /// not: the files that were set aside may have later writes, and only an operator may give those up.</remarks>
    private static bool KeepsPromises(Claimant me, SeatReport witness, List<SeatReport> witnesses, Membership members)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.LostMembersGiveFloors))
        {
            return true;
        }
#endif
        var promised = Math.Max(witness.Last.Index, witness.Floor.Last.Index);
        var isRolledBack = !me.MayLoseTail && witnesses.Exists(other => other.HeldByOthers.Of(witness.Node) > promised && !me.IsForkOf(other));
        if (witness.Loss == Loss.None && !isRolledBack)
        {
            return true;
        }

        return witness.Loss != Loss.Damage && me.State.Loss != Loss.Damage && HaveAllMet(me, members, witnesses);
    }

    /// <summary>Copies must not vouch for each other beside an original, because they would take it into a second history. If all members have moved, they must.</summary>
    private static bool Counts(Claimant me, SeatReport witness, List<SeatReport> witnesses)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.CopiesVouchForCopies))
        {
            return true;
        }
#endif
        var isMoving = !witness.Has(WitnessFlags.AtHome);
        return (isMoving && witness.Has(WitnessFlags.Original)) || !witnesses.Exists(Objects);

        bool Objects(SeatReport other)
        {
            if (other.Node == witness.Node || !other.Has(WitnessFlags.AtHome) || !other.Members.Contains(witness.Node))
            {
                return false;
            }

            // A member that has stayed accepts only witnesses with a seat. One that has just moved may not know of the others' moves yet.
            var isUnknown = !other.HasSeatAt(witness.Own.Address);
            return IsAtCommittedAddress(me, other) ? isMoving || isUnknown : isMoving && isUnknown;
        }
    }

    private static bool IsEnough(ulong node, Membership members, IReadOnlyList<SeatReport> witnesses, bool isProven) =>
        IsEnough(node, members.Voters, witnesses, isProven) && IsEnough(node, members.Outgoing, witnesses, isProven);

    /// <summary>Each majority with the original must have one of the witnesses in it. Of three voters, that takes both others.</summary>
    private static bool IsEnough(ulong node, IReadOnlyList<ulong> voters, IReadOnlyList<SeatReport> witnesses, bool isProven)
    {
#if PLANTED_BUGS
        isProven |= Planted.Is(Bug.CopyCountsItself);
#endif
        var others = voters.Count(voter => voter != node);
        var needed = isProven ? voters.Count / 2 : voters.Count - (voters.Count / 2);
        return witnesses.Count(witness => voters.Contains(witness.Node)) >= Math.Min(needed, others);
    }
}
