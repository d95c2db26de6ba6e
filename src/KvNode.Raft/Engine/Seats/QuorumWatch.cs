using System.Diagnostics;

namespace KvNode.Raft.Engine;

/// <summary>Tells the operator of a node that has its seat and has long had no leader which members are missing, and what to do if they are lost.</summary>
/// <remarks>Its questions change nothing at the other members.</remarks>
internal sealed class QuorumWatch(SeatBook book, SeatHost host)
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    // Longer than members take that start together, or elect a leader.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(10);

    private readonly JoinNotices _notices = new(host.Note, TimeProvider.System);
    private long _ledAt = Stopwatch.GetTimestamp();
    private long _askedAt;
    private Task _asking = Task.CompletedTask;

    /// <summary>Begins to ask the members if that is due. It does not wait for them, because calls to dead machines take long. One thread at a time.</summary>
    public void Poll()
    {
        if (!book.IsSeated || !host.LacksLeader())
        {
            _ledAt = Stopwatch.GetTimestamp();
        }
        else if (_asking.IsCompleted && Stopwatch.GetElapsedTime(_ledAt) >= Patience && Stopwatch.GetElapsedTime(_askedAt) >= Pause)
        {
            _asking.GetAwaiter().GetResult();
            _askedAt = Stopwatch.GetTimestamp();
            _asking = AdviseAsync();
        }
    }

    private async Task AdviseAsync()
    {
        var me = await host.AskCoreAsync(book.Describe);
        var others = me.Members.Addresses.Keys.Where(member => member != me.Node).ToHashSet();

        // A member that was restored under a new name has called from there. Its own log names the command, and this node must not advise a new cluster beside it.
        var addresses = others.Select(member => me.State.SeatOf(member, me.Members)!.Value.Address).Union(book.Callers, StringComparer.Ordinal).ToList();
        var answers = await Task.WhenAll(addresses.Select(address => host.AskAsync(address, expected: 0, SeatClaim.Identify(book), AskTimeout)));
        var reports = answers.Select(static answer => answer.Report).OfType<SeatReport>();
        List<SeatReport> witnesses = [.. reports.Where(report => others.Contains(report.Node)).DistinctBy(static report => report.Node)];
        if (!host.LacksLeader() || SeatAdvice.HasQuorum(me, me.Members, witnesses) || witnesses.Exists(static witness => witness.Has(WitnessFlags.HasLeader)))
        {
            _notices.Withdraw("", "enough members answer this node again, so run no command here. If no leader comes, follow the advice in their logs");
        }
        else if (addresses.FindAll(host.IsLoading) is [_, ..] loading)
        {
            // After a restart of all members, one may replay a long log, or start slowly on a busy machine. It is not lost, and may have the newest entries.
            var names = string.Join(", ", loading.Order(StringComparer.Ordinal));
            _notices.Say("", $"this node has no quorum yet, and waits for the start of {names}. Run no command here meanwhile", mayPass: true);
        }
        else
        {
            var missing = SeatAdvice.Missing(me, me.Members, witnesses.Where(witness => !me.IsForkOf(witness)));
            var advice = SeatAdvice.LastResort(host.AddRefusals(me), me.Members, witnesses, "Only if no quorum can come back");
            _notices.Say("", $"this node has no quorum{(missing.Length > 0 ? $", and waits for {missing}" : "")}. {advice}");
        }
    }
}
