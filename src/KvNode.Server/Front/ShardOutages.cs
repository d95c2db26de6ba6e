using System.Collections.Concurrent;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>The time from the first sign that a shard has failed until it answers again. Any thread.</summary>
#pragma warning disable CA1001 // the source has no timer, and clients may still register with it
internal sealed class Outage(long downAtMs)
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _ended = new();
    private long _downAtMs = downAtMs;

    /// <summary>From this <see cref="Environment.TickCount64"/> on, requests for the shard fail at once. It only moves to an earlier time.</summary>
    public long DownAtMs => Volatile.Read(ref _downAtMs);

    public TimeSpan TimeUntilDown => TimeSpan.FromMilliseconds(DownAtMs - Environment.TickCount64);

    /// <summary>Why the last probe has failed. Null: it got no answer.</summary>
    public string? Problem { get; set; }

    public CancellationToken Ended => _ended.Token;

    public void Hasten(long downAtMs) => Volatile.Write(ref _downAtMs, Math.Min(DownAtMs, downAtMs));

    public void End() => _ = _ended.CancelAsync();
}

/// <summary>The shards that this node suspects to be down, its own included. Any thread.</summary>
/// <remarks>A request waits <c>--leader-wait</c> for its shard, so that an election gives no error. If each request for a dead shard waited so long, it would
/// hold up the requests for healthy shards on its connection, or fill its client's pool. So all requests share one deadline, and fail at once after it.
/// A suspicion alone fails nothing: it starts a probe, which reads at the shard in the background, and ends the outage with its first answer.</remarks>
internal sealed class ShardOutages(Fronts fronts, CancellationToken stopping)
{
    /// <summary>Asks for a script that does not exist. The session passes its read barrier first, so it answers only if its shard has a quorum.</summary>
    private static readonly byte[] Probe = ChannelWords.Encode(ChannelWords.Script, ChannelWords.Of(new string('0', 40)));

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<ulong, Outage> _outages = new();

    /// <returns>Null: nobody suspects the shard.</returns>
    public Outage? Find(ulong shard) => _outages.TryGetValue(shard, out var outage) ? outage : null;

    public bool IsDown(ulong shard) => Find(shard)?.DownAtMs <= Environment.TickCount64;

    /// <param name="silence">For so long the shard has not served the caller.</param>
    public void Suspect(ulong shard, TimeSpan silence)
    {
        var downAtMs = Environment.TickCount64 + (long)Math.Max((fronts.Patience - silence).TotalMilliseconds, FrontLimits.ProbeMilliseconds);
        lock (_lock)
        {
            if (Find(shard) is { } outage)
            {
                outage.Hasten(downAtMs);
            }
            else
            {
                _outages[shard] = outage = new Outage(downAtMs);
                _ = ProbeAsync(shard, outage);
            }
        }
    }

    /// <summary>Once a second. So a node without requests also knows of an outage before its first client comes.</summary>
    public void Poll()
    {
        foreach (var shard in fronts.Routes.Others.Where(static shard => shard.IsFailed))
        {
            Suspect(shard.Id, TimeSpan.FromMilliseconds(FrontLimits.MarkedSilenceMilliseconds));
        }

        if (fronts.Routes.IsSharded && fronts.Services.Engine.Status.LeaderAddress is null)
        {
            Suspect(ShardRoutes.Own, TimeSpan.Zero);
        }
    }

    private async Task ProbeAsync(ulong shard, Outage outage)
    {
        await Task.Yield();
        try
        {
            var pauses = new Backoff(FrontLimits.CallPauseMilliseconds, FrontLimits.ProbePauseMillisecondsMax);
            while (!stopping.IsCancellationRequested && fronts.Routes.IsSharded && fronts.Routes.All.Contains(shard) && await FindProblemAsync(shard) is { } problem)
            {
                outage.Problem = problem;
                await Task.Delay(pauses.Next(), CancellationToken.None);
            }
        }
        finally
        {
            _ = _outages.TryRemove(shard, out _);
            outage.End();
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
