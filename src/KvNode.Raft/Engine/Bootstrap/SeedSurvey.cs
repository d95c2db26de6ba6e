using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Asks the nodes of a list where they stand, all at once.</summary>
/// <param name="own">This node's answer.</param>
internal sealed class SeedSurvey(IPeerTransport links, IReadOnlyList<string> list, Func<SeedStatus> own)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    // After one node has told of a cluster, the addresses that it need not wait for get this long.
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(250);

    /// <summary>The <see cref="IPeerTransport.Callers"/> that are not on the list.</summary>
    public IEnumerable<string> Callers => links.Callers.Except(list, StringComparer.Ordinal).Order(StringComparer.Ordinal);

    /// <returns>The reports of the list, and those of the <see cref="Callers"/>.</returns>
    public async Task<(SeedReport[] List, SeedReport[] Callers)> AskAllAsync(CancellationToken end)
    {
        var found = new TaskCompletionSource<SeedStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        var reports = await Task.WhenAll(list.Concat(Callers).Select(async (one, at) =>
        {
            using var patience = CancellationTokenSource.CreateLinkedTokenSource(end);
            var asking = AskAsync(one, patience.Token);
            if (await Task.WhenAny(asking, found.Task) != asking && !BootstrapRules.MustHear(one, own(), await found.Task))
            {
                patience.CancelAfter(Grace);
            }

            var report = await asking;
            if (report.Status is { HasBegun: true, HasLeader: true } status && (at < list.Count || status.HasMemberAt(own().Address)))
            {
                _ = found.TrySetResult(status);
            }

            return report;
        }));
        end.ThrowIfCancellationRequested();
        return (reports[..list.Count], reports[list.Count..]);
    }

    private async Task<SeedReport> AskAsync(string address, CancellationToken cancellation)
    {
        var self = own();
        if (address == self.Address)
        {
            return new SeedReport(address, self);
        }

        try
        {
            var ask = new ClusterAsk(AskKind.Survey, 0, self.Node, self.Address);
            var reply = await links.AskAsync(address, ask.ToRequest(self.Node, self.Cluster != 0) with { Timeout = Timeout }, cancellation);
            return new SeedReport(address, SeedStatus.Decode(reply.Body.Span));
        }
        catch (TransportException e)
        {
            var cause = e.InnerException is IOException inner ? inner : e;
            return new SeedReport(address, null, cause.Message, cause is PeerRefusedException { Refusal: PeerRefusal.Cluster }) { IsStalled = PeerSilence.IsStalled(e) };
        }
        catch (Exception e) when (e is OperationCanceledException or FormatException)
        {
            return new SeedReport(address, null, e is FormatException ? $"its answer has {e.Message}" : "it does not answer in time") { IsStalled = PeerSilence.IsStalled(e) };
        }
    }
}
