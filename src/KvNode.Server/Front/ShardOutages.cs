using System.Collections.Concurrent;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>The <see cref="Outage"/> of each shard that this node doubts, its own included. A probe reads at the shard until that answers. Any thread.</summary>
internal sealed class ShardOutages(Fronts fronts, CancellationToken stopping)
{
    /// <summary>Asks for a script that does not exist. The session passes its read barrier first, so it answers only if its shard has a quorum.</summary>
    private static readonly byte[] Probe = ChannelWords.Encode(ChannelWords.Script, ChannelWords.Of(new string('0', 40)));

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<ulong, Outage> _outages = new();

    /// <returns>Null: nobody suspects the shard.</returns>
    public Outage? Find(ulong shard) => _outages.TryGetValue(shard, out var outage) ? outage : null;

    public bool IsDown(ulong shard) => Find(shard) is { } outage && outage.DownAtMs <= Environment.TickCount64;

    /// <summary>Starts a probe, unless one is under way.</summary>
    /// <param name="silenceMs">For so long the shard has failed the caller. Null: the caller only waits, so the probe decides.</param>
    public void Suspect(ulong shard, long? silenceMs)
    {
        var nowMs = Environment.TickCount64;
        lock (_lock)
        {
            if (Find(shard) is not { } outage)
            {
                var ended = new CancellationTokenSource();
                outage = new Outage(nowMs, Ended: ended.Token);
                _ = ProbeAsync(shard, ended);
            }

            _outages[shard] = silenceMs is { } ms ? outage.FailingUntil(nowMs - ms + fronts.PatienceMs) : outage;
        }
    }

    /// <summary>Once a second. So a node without requests also knows of an outage before its first client comes.</summary>
    public void Poll()
    {
        foreach (var shard in fronts.Routes.Others.Where(static shard => shard.IsFailed))
        {
            Suspect(shard.Id, FrontLimits.MarkedSilenceMilliseconds);
        }

        if (fronts.Routes.IsSharded && fronts.Services.Engine.Status.LeaderAddress is null)
        {
            Suspect(ShardRoutes.Own, silenceMs: 0);
        }
    }

    private async Task ProbeAsync(ulong shard, CancellationTokenSource ended)
    {
        await Task.Yield();
        try
        {
            var pauses = new Backoff(FrontLimits.CallPauseMilliseconds, FrontLimits.ProbePauseMillisecondsMax);
            while (!stopping.IsCancellationRequested && fronts.Routes.IsSharded && fronts.Routes.All.Contains(shard) && await FindProblemAsync(shard) is { } problem)
            {
                lock (_lock)
                {
                    var outage = _outages[shard];
                    _outages[shard] = outage.FailingUntil(outage.BeganMs + fronts.PatienceMs) with { Problem = problem };
                }

                await Task.Delay(pauses.Next(), CancellationToken.None);
            }
        }
        finally
        {
            lock (_lock)
            {
                _ = _outages.TryRemove(shard, out _);
            }

            await ended.CancelAsync();
        }
    }

    /// <returns>Null: the shard serves. A follower that only names its leader shows that too.</returns>
    private async Task<string?> FindProblemAsync(ulong shard)
    {
        if (shard == ShardRoutes.Own)
        {
            var outcome = (await fronts.Services.Engine.ReadBarrierAsync(ReadLevel.Linearizable)).Outcome;
            return outcome.Status is ProposalStatus.Committed or ProposalStatus.NotLeader ? null : outcome.Reason ?? "this node has no leader, or is behind it";
        }

        if (await fronts.Links.ConnectAsync(shard, SocketLoop.At(0)) is { } problem)
        {
            return problem;
        }

        var reply = await fronts.Calls.ExchangeAsync(shard, Probe, fronts.Patience + TimeSpan.FromMilliseconds(FrontLimits.MarkedSilenceMilliseconds), isProbe: true);
        if (reply is null)
        {
            return FrontErrors.Silence;
        }

        return OutcomeError.IsUnavailable(reply) ? FrontErrors.ReasonIn(reply) : null;
    }
}
