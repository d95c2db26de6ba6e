namespace KvNode.Raft.Engine;

/// <summary>
/// Collects the witnesses' reports of one round. A pod that returns on another machine has its old name and a new IP address. It may take part only
/// when a witness reaches it by that name, and until the witness's DNS cache expires, such a call goes to the old machine and hangs for seconds.
/// So the inquiry can ask the members again while earlier questions are still open. Otherwise the pod would wait for those timeouts after DNS is right.
/// </summary>
/// <param name="ask">Asks the node at an address. Null: no node of this cluster has answered.</param>
internal sealed class SeatInquiry(Claimant me, Func<string, Task<SeatReport?>> ask)
{
    // Enough to go on asking while calls to a dead machine time out. Each question costs two handshakes, so more of them would only delay a busy witness.
    private const int OpenQuestionsMax = 14;

    /// <summary>Ends when each address has answered its first question or failed to, or as soon as the node may keep its seat.</summary>
    /// <param name="pause">Completes when the members are to be asked again. Null: they are asked once.</param>
    /// <returns>The last report from each address.</returns>
    public async Task<List<SeatReport>> RunAsync(IEnumerable<string> addresses, Func<Task>? pause)
    {
        List<Question> first = [.. addresses.Select(Ask)];
        List<Question> open = [.. first];
        List<SeatReport> reports = [];
        var pauseEnd = pause?.Invoke() ?? new TaskCompletionSource().Task;
        while (first.Exists(open.Contains))
        {
            var answered = Task.WhenAny(open.Select(static question => question.Answer));
            if (await Task.WhenAny(answered, pauseEnd) == pauseEnd)
            {
                await pauseEnd;
                var willing = OtherSeats().Where(address => open.Count(question => question.Address == address) < OpenQuestionsMax).ToList();
                open.AddRange(willing.Select(Ask));
                pauseEnd = pause!();
                continue;
            }

            var answer = await answered;
            open.RemoveAt(open.FindIndex(question => question.Answer == answer));
            if (await answer is not { } report)
            {
                continue;
            }

            _ = reports.RemoveAll(earlier => earlier.Address == report.Address);
            reports.Add(report);
            if (SeatRules.Decide(me, reports, isComplete: false) is SeatVerdict.Keep)
            {
                // A member that is down must not delay the start of another one.
                break;
            }
        }

        return reports;
    }

    private Question Ask(string address) => new(address, ask(address));

    private IEnumerable<string> OtherSeats() =>
        me.Members.Addresses.Keys.Where(member => member != me.Node).Select(member => me.State.SeatOf(member, me.Members)!.Value.Address);

    private sealed record Question(string Address, Task<SeatReport?> Answer);
}
