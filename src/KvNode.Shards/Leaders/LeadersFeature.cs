using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Shards.Records;

namespace KvNode.Shards.Leaders;

/// <summary>Spreads the leaders of the shards over the hosts. The leader of the running shard with the least id plans, and each leader may refuse.</summary>
/// <remarks>Nothing of it is in the log. ON THE WIRE:
/// <code>
/// SUCCESSORS  -> leader successor ...   hosts
/// HANDOVER host                         to a successor on that host
/// CHOSEN                                from a member to its leader, after a client's transfer
/// </code></remarks>
internal sealed class LeadersFeature : IFeature, IShardService, IDisposable
{
    private const int RoundMilliseconds = 2_000;

    // A successor must be less far behind in applying the log.
    private const int ApplyMilliseconds = 200;

    // The node that a client has asked may not know the new leader yet.
    private const int ChosenRetryMilliseconds = 20;

    private readonly Lock _lock = new();
    private readonly Successors _successors = new();
    private ShardJob? _round;
    private bool _isStopped;

    public ShardCommand[] LinkCommands =>
    [
        new("SUCCESSORS", 1, request => Task.FromResult(CommandArgs.Encode(Array.ConvertAll(HostsOf(request.Host), ShardWords.Of)))),
        new("HANDOVER", 2, request => HandOverAsync(request.Host, request.Text(1))),
        new("CHOSEN", 1, NoteChosenAsync) { Caller = ShardCaller.OwnMember },
    ];

    private static long NowMs => Environment.TickCount64;

    public void Poll(IFeatureHost host)
    {
        if (!host.State.Shards.HasOthers)
        {
            return;
        }

        lock (_lock)
        {
            _successors.Observe(host.RaftStatus, NowMs);
            if (!_isStopped && _round is null or { IsOver: true } && host.IsLeader && Plans(host.State.Shards))
            {
                _round?.Dispose();
                _round = new ShardJob(stop => RunRoundAsync(host, stop), host.Fail);
            }
        }
    }

    public void Stop()
    {
        lock (_lock)
        {
            _isStopped = true;
        }

        _round?.Stop();
        _round?.Wait();
        Dispose();
    }

    public void Dispose() => Interlocked.Exchange(ref _round, null)?.Dispose();

    /// <summary>A client's transfer of the lead has succeeded, and this feature must not undo it. Completes when the new leader knows that it was chosen.</summary>
    public async Task KeepLeaderAsync(IFeatureHost host)
    {
        using var patience = new CancellationTokenSource(Successors.SteadyMilliseconds);
        try
        {
            while (host.State.Shards.HasOthers && await ShardConnection.AtLeaderAsync(host, [ShardWords.Of("CHOSEN")], patience.Token) is not [(byte)'+', ..])
            {
                await Task.Delay(ChosenRetryMilliseconds, patience.Token);
            }
        }
        catch (OperationCanceledException)
        {
            ShardLog.LeaderChoiceLost(host.Logger);
        }
    }

    /// <summary>The records know less than the leaders do, but they spare all questions while the spread is even.</summary>
    private static bool Plans(ShardMap map) =>
        Running(map).Where(static record => !record.IsSuspended).MinBy(static record => record.Id) is { } first && ReferenceEquals(first, map.Own)
        && LeaderSpread.Plan([.. Running(map).Select(static record => new Placement(
            record.Id,
            LeaderSpread.HostOf(record.Address),
            [.. record.Members.Where(static member => member.IsReachable).Select(static member => LeaderSpread.HostOf(member.Address))]))]).Count > 0;

    private static IEnumerable<ShardRecord> Running(ShardMap map) => map.All.Where(record => !map.Silent.Contains(record.Id));

    private static async Task<string[]> AskAsync(IFeatureHost host, ulong shard, byte[][] words, CancellationToken stop)
    {
        using var leader = await ShardConnection.OpenAsync(host, shard, stop);
        var reply = await ShardConnection.WithinAsync(ShardLimits.ShardSilenceMilliseconds, token => leader.AskAsync(words, token), stop);

        // A leader that refuses stays where it is.
        return reply.Items is [] ? [LeaderSpread.HostOf(leader.Address)] : [.. reply.Texts()];
    }

    private async Task RunRoundAsync(IFeatureHost host, CancellationToken stop)
    {
        var map = host.State.Shards;
        try
        {
            var plan = LeaderSpread.Plan(await Task.WhenAll(Running(map).Select(async record =>
            {
                var hosts = ReferenceEquals(record, map.Own) ? HostsOf(host) : await AskAsync(host, record.Id, [ShardWords.Of("SUCCESSORS")], stop);
                return new Placement(record.Id, hosts[0], hosts[1..]);
            })));
            await Task.WhenAll(plan.Select(move => move.Shard == map.Own?.Id
                ? (Task)HandOverAsync(host, move.To) : AskAsync(host, move.Shard, [ShardWords.Of("HANDOVER"), ShardWords.Of(move.To)], stop)));
        }
        catch (IOException)
        {
            // A shard is between two leaders. The next round asks again.
        }

        await Task.Delay(RoundMilliseconds, stop);
    }

    /// <summary>The own host, and those of the successors.</summary>
    private string[] HostsOf(IFeatureHost host) =>
        [LeaderSpread.HostOf(host.LeaderAddress ?? throw new IOException("there is no leader")),
            .. SuccessorsOf(host).Select(static member => LeaderSpread.HostOf(member.Address))];

    /// <summary>A move's copy would begin anew under another leader.</summary>
    private RaftMember[] SuccessorsOf(IFeatureHost host)
    {
        using var view = host.OpenView();
        var map = host.State.Shards;
        if (!ClusterSettings.In(view).SpreadsLeaders || map.Intent is not null || map.Own is not { IsSuspended: false } || host.State.Records.Moves?.IsBusy(view) == true)
        {
            return [];
        }

        lock (_lock)
        {
            return _successors.At(host.RaftStatus, NowMs);
        }
    }

    private async Task<byte[]> HandOverAsync(IFeatureHost host, string to)
    {
        if (Array.FindAll(SuccessorsOf(host), member => LeaderSpread.HostOf(member.Address) == to) is not [var successor, ..])
        {
            throw new IOException("no member on that host may take over");
        }

        // Writes wait during a transfer, and a member campaigns only when it has applied the log.
        var applied = host.RaftStatus.AppliedIndex;
        await Task.Delay(ApplyMilliseconds);
        if (!(await MemberProgress.AskAsync(host, successor.Id) >= applied))
        {
            throw new IOException("the member on that host has not applied the log yet");
        }

        lock (_lock)
        {
            _successors.NoteTransfer(successor.Id, NowMs);
        }

        ShardLog.LeaderHandingOver(host.Logger, successor.Address);
        var (isDone, reason) = await host.Part<IConsensusEngine>()!.HandOverToAsync(successor.Address);

        // The transfer may end on a thread of Raft.
        await Task.Yield();
        if (!isDone)
        {
            ShardLog.LeaderHandOverFailed(host.Logger, successor.Address, reason);
        }

        return ShardWords.Ok;
    }

    private Task<byte[]> NoteChosenAsync(ShardRequest request)
    {
        lock (_lock)
        {
            _successors.NoteChosen(request.Host.RaftStatus.Term, NowMs);
        }

        return Task.FromResult(ShardWords.Ok);
    }
}
