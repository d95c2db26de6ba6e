using KvNode.Raft.Engine;

namespace KvNode.Simulation.Copies;

/// <summary>One round of a claim, by the server's <see cref="SeatRules"/>. The round is a model of its keeper; each call takes time, and may be lost.</summary>
/// <param name="won">Gets the witnesses that have granted the seat.</param>
internal sealed class SimulatedClaim(CopyNetwork network, SeatedNode node, Action<List<SeatedNode>> won)
{
    private readonly ulong _process = node.Process;
    private readonly Claimant _me = node.Book.Describe(node.Core!);

    public void Begin(IEnumerable<string> join)
    {
        (node.IsAsking, node.IsInDoubt) = (true, false);
        var addresses = new SortedSet<string>(
            [.. _me.Members.Addresses.Values, .. _me.State.Granted.Values.Select(static seat => seat.Address), .. node.Book.Callers, .. node.Learned, .. join],
            StringComparer.Ordinal);
        _ = addresses.Remove(_me.Address);
        _ = addresses.Add(_me.Home.Address);
        var inquiry = new SeatClaim(ClaimStep.Inquire, _process, _me.IsSeated, _me.Last.Index, new Seat(0, _me.Address), _me.Home);
        Ask([.. addresses.Select(address => (address, inquiry))], OnReports);
    }

    private void OnReports(List<(SeatedNode Witness, SeatReport Report)> answers)
    {
        node.Learned.UnionWith(answers.SelectMany(static answer => answer.Report.Seats.Concat(answer.Report.Callers)));
        switch (SeatRules.Decide(_me, [.. answers.Select(static answer => answer.Report)], isComplete: true))
        {
            case SeatVerdict.Keep:
                node.SetSeated(true);
                break;
            case SeatVerdict.Take take:
                node.Store(node.Seats with { ContestedEpoch = take.Seat.Epoch });
                AskForGrants(take.Seat, take.Witnesses, take.LacksEntries, granted => OnGrants(take, granted));
                return;
            case SeatVerdict.Announce announce:
                AskForGrants(_me.Home, announce.Witnesses, lacksEntries: false, _ => node.IsAsking = false);
                return;
            case SeatVerdict.Yield yielding:
                node.Store(node.Seats with { ContestedEpoch = yielding.Epoch });
                node.SetSeated(false);
                break;
            case SeatVerdict.RolledBack:
                node.NoteRollback(network);
                break;
            case SeatVerdict.Wait wait:
                node.Obstacle = wait.Reason;
                break;
            case SeatVerdict.Refuse refuse:
                Expect.That(!node.IsProduction, "original refused", $"{node} is refused for {refuse.Holder}:\n{string.Join('\n', network.Story)}");
                node.IsRefused = true;
                node.Stop();
                break;
            default:
                break;
        }

        node.IsAsking = false;
    }

    private void OnGrants(SeatVerdict.Take take, List<(SeatedNode Witness, SeatReport Report)> answers)
    {
        var granted = answers.FindAll(static answer => answer.Report.Has(WitnessFlags.Granted));
        var reports = granted.ConvertAll(static answer => answer.Report);
        node.IsAsking = false;
        if (SeatRules.HasWon(node.Id, take, reports))
        {
            node.Store(SeatRules.StateAfter(_me with { State = node.Seats }, take, reports));
            node.SetSeated(true);
            won(granted.ConvertAll(static answer => answer.Witness));
        }
    }

    private void AskForGrants(Seat seat, IReadOnlyList<SeatReport> witnesses, bool lacksEntries, Action<List<(SeatedNode, SeatReport)>> then)
    {
        var claim = new SeatClaim(ClaimStep.Take, _process, _me.IsSeated, _me.Last.Index, seat, Seen: default) { LacksEntries = lacksEntries };
        Ask([.. witnesses.Select(witness => (witness.Address, claim with { Seen = witness.Seat }))], then);
    }

    private void Ask(List<(string Address, SeatClaim Claim)> calls, Action<List<(SeatedNode, SeatReport)>> then)
    {
        var answers = new List<(SeatedNode, SeatReport)>();
        var open = calls.Count + 1;
        network.Later(EndCall);
        foreach (var (address, claim) in calls)
        {
            network.Later(() => Call(address, claim));
        }

        void Call(string address, SeatClaim claim)
        {
            if (network.Reach(node, address) is not { } witness)
            {
                network.Later(EndCall);
                return;
            }

            var answer = witness.Witness.AnswerAsync(node.Id, claim, node.Address);
            network.Later(() => Receive(address, witness, answer));
        }

        void Receive(string address, SeatedNode witness, Task<SeatReport> answer)
        {
            if (!answer.IsCompleted)
            {
                network.Later(() => Receive(address, witness, answer));
                return;
            }

            if (!answer.IsCanceled && answer.GetAwaiter().GetResult() is var report && witness.Side == node.Side)
            {
                answers.Add((witness, SeatReport.Decode(address, witness.Id, report.Encode())));
            }

            EndCall();
        }

        void EndCall()
        {
            if (--open == 0 && node.Process == _process)
            {
                then(answers);
            }
        }
    }
}
