using System.Collections.Concurrent;
using KvNode.Native;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Answers the claims of other members' seats, and tells the transport which process counts as a member. Any thread.</summary>
internal sealed class SeatWitness(SeatBook book, IWitnessHost host)
{
    private const int CopiesRememberedMax = 256;

    // Longer than the transport allows for connecting and its handshake. So a probe gets through wherever a member's connection does, however slow
    // the link or the machine is. With less time, such a member would never get its seat after a reboot.
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    // Longer than a connection counts as heard after its last ping.
    private static readonly TimeSpan PingWait = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<ulong, bool> _copies = [];
    private long _copiesSeen;

    /// <summary>The processes that have claimed a seat in vain since this node's start, because its member serves or had more entries.</summary>
    public long CopiesSeen => Interlocked.Read(ref _copiesSeen);

    /// <summary>A connection may speak for a member only from the address of its seat. A stranger has no seat, and no vote either.</summary>
    public bool Admits(ulong node, string address) => book.State.SeatOf(node, host.Members()) is not { } seat || seat.Address == address;

    /// <summary>A node has called from another address than its seat's, so a member may be there.</summary>
    public void OnCallFromElsewhere(string address) => book.NoteCaller(address);

    public async Task<ControlReply> AnswerAsync(ControlRequest request)
    {
        if (!request.IsMember || SeatClaim.Decode(request.Body.Span) is not { } claim)
        {
            return new ControlReply((byte)AskReply.Pending, default);
        }

        var report = await AnswerAsync(request.From, claim, request.Remote);
        return new ControlReply((byte)AskReply.Done, report.Encode());
    }

    /// <param name="member">The node that asks about its own seat.</param>
    /// <param name="remote">The other end of the connection, for the log.</param>
    public async Task<SeatReport> AnswerAsync(ulong member, SeatClaim claim, string? remote)
    {
        var seat = book.State.SeatOf(member, host.Members()) ?? claim.Seen;
        var holder = SeatHolder.Silent;
        var findings = WitnessFlags.None;
        if (claim.Step == ClaimStep.Inquire)
        {
            book.NoteCaller(claim.Wanted.Address);
            var holding = FindHolderAsync(member, seat, claim);
            var atWanted = claim.IsSeated || claim.Wanted.Address == seat.Address ? holding : ProbeAsync(member, claim.Wanted, claim.Process);
            holder = await holding;
            findings = await atWanted == SeatHolder.Claimant ? WitnessFlags.ReachesClaimant : findings;
        }
        else if (claim.Step == ClaimStep.Take && member != book.Node && TryGrant(member, claim))
        {
            findings = WitnessFlags.Granted;
        }

        // After the grant, so that the report covers all that the former holder has acknowledged here.
        var report = await host.AskCoreAsync(core => Report(book.Describe(core), core, host.Held.Update(core), member));
        if (claim.Step == ClaimStep.Inquire && (holder == SeatHolder.Serving || (holder != SeatHolder.Claimant && report.Held > claim.LastIndex)))
        {
            NoteCopy(claim.Process, member, $"{claim.Wanted.Address} (from {remote})", seat, holder);
        }

        return report with
        {
            Seat = seat,
            Holder = holder,
            Flags = report.Flags | findings,
            Callers = book.Callers,
        };
    }

    /// <summary>The part of a report that describes the witness. Raft thread.</summary>
    private static SeatReport Report(Claimant witness, RaftCore core, HeldEntries held, ulong claimant)
    {
        _ = core.Log.TryTerm(core.Commit, out var term);
        return new SeatReport
        {
            Address = witness.Address,
            Node = witness.Node,
            Process = witness.Process,
            Flags = witness.Flags | (core.Leader != 0 ? WitnessFlags.HasLeader : WitnessFlags.None),
            Own = witness.Home with { Address = witness.Address },
            Held = held.Of(claimant),
            HeldByOthers = held.Copy(),
            Last = witness.Last,
            Loss = witness.State.Loss,
            History = witness.History,
            Floor = new VoteFloor(core.Term, core.Log.Last).RaisedTo(witness.State.Floor),
            Committed = new EntryId(term, core.Commit),
            Applied = witness.Applied,
            Members = witness.Members,
            Seats = [.. witness.Members.Addresses.Keys.Where(member => member != witness.Node).Select(member => witness.State.SeatOf(member, witness.Members)!.Value.Address)],
        };
    }

    private async Task<SeatHolder> FindHolderAsync(ulong member, Seat seat, SeatClaim claim)
    {
        if (claim.Process == book.Process || (claim.IsSeated && claim.Wanted.Address == seat.Address))
        {
            return SeatHolder.Claimant;
        }

        if (member == book.Node)
        {
            return book.IsSeated ? SeatHolder.Serving : SeatHolder.Claiming;
        }

        var holder = await ProbeAsync(member, seat, claim.Process);
        if (holder is SeatHolder.Silent or SeatHolder.Stalled && IsOtherHeard(member, claim))
        {
            // A firewall may block the port of a member that is connected. Pings that are newer than the claim show that it lives.
            await host.WaitAsync(PingWait);
            return IsOtherHeard(member, claim) ? SeatHolder.Serving : holder;
        }

        return holder;
    }

    /// <summary>A claimant that takes part may be connected itself, from before this node learned the member's former address.</summary>
    private bool IsOtherHeard(ulong member, SeatClaim claim) => host.HeardAt(member) is { } address && !(claim.IsSeated && address == claim.Wanted.Address);

    private async Task<SeatHolder> ProbeAsync(ulong member, Seat seat, ulong claimant)
    {
        var (report, isStalled) = await host.AskAsync(seat.Address, member, SeatClaim.Identify(book), ProbeTimeout);
        if (report is null)
        {
            return isStalled ? SeatHolder.Stalled : SeatHolder.Silent;
        }

        return SeatRules.Judge(report, seat, claimant, book.Address);
    }

    private bool TryGrant(ulong member, SeatClaim claim)
    {
        // The holder may have come back since the inquiry.
        if (IsOtherHeard(member, claim))
        {
            return false;
        }

        try
        {
            if (!book.TryChange(state => state.MayGrant(member, host.Members(), claim) ? state.WithGrant(member, claim.Wanted) : null))
            {
                return false;
            }
        }
        catch (IOException e) when (e is not SyncFailedException)
        {
            host.Note(true, $"this node cannot store the new address of node {member:x16}: {e.Message}");
            return false;
        }
        catch (SyncFailedException e)
        {
            host.Fail(e);
            return false;
        }

        host.MovePeer(member, claim.Wanted.Address);
        var moves = claim.Seen.Address != claim.Wanted.Address;
        if (moves || claim.LacksEntries)
        {
            // Otherwise this node goes on to tell the member what it has had, and the member leaves its seat again.
            host.PostToCore(core => core.ReportReplaced(member));
        }

        if (claim.LacksEntries)
        {
            host.PostToCore(core => host.Held.Lower(member, core.Commit));
        }

        if (moves)
        {
            host.Note(false, $"node {member:x16} moves from {claim.Seen.Address} to {claim.Wanted.Address}");
        }

        return true;
    }

    private void NoteCopy(ulong process, ulong member, string address, Seat seat, SeatHolder holder)
    {
        if (_copies.Count >= CopiesRememberedMax)
        {
            _copies.Clear();
        }

        if (_copies.TryAdd(process, true))
        {
            _ = Interlocked.Increment(ref _copiesSeen);
            var reason = holder == SeatHolder.Serving ? "serves" : "had more entries. If all members were restored, it gets its part when they have met";
            host.Note(true, $"a copy of node {member:x16} has started at {address}, and gets no part in this cluster: the member at {seat.Address} {reason}");
        }
    }
}
