using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Raft.Engine;
using KvNode.Shards.Members;
using KvNode.Shards.Records;

namespace KvNode.Shards.Startup;

/// <summary><c>--meet</c>: an empty cluster serves no keys until it is a shard, and its leader sends CLUSTER MEET by itself.</summary>
/// <remarks>It meets any listed cluster that is a shard. It meets the first one only if all answer and none is a shard, because that gives the first one all slots.
/// With <c>--meet wait</c> or <c>cluster-enabled yes</c>, or beside the archive of shards, it only waits.
/// With <c>--rejoin</c>, a cluster that starts as a removed shard counts as empty.
/// ON THE WIRE: <c>MET</c> returns 1 at a shard, and else 0.</remarks>
internal sealed class NewShardFeature : IFeature, IShardService, INewShard, IDisposable
{
    private static readonly TimeSpan RetryPeriod = TimeSpan.FromMilliseconds(500);

    // Clients wait so long for a look at the archive, and are then refused until it answers.
    private static readonly TimeSpan ArchivePatience = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource _hasLooked = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IFeatureHost _host = null!;
    private string[] _addresses = [];
    private bool _meetsAgain;
    private ShardJob? _job;
    private Func<bool> _isWanted = static () => true;
    private volatile string _obstacle = "its leader is looking for them";

    public ShardCommand[] LinkCommands { get; } = [new("MET", 1, AnswerMetAsync) { Caller = ShardCaller.AnyNode }];

    public string? Waiting
    {
        get
        {
            if (_host.State.NewShard == this && IsUnused && _isWanted() && (_addresses.Length > 0 || !SlotPlan.WantsAll(_host)))
            {
                return _addresses.Length > 0 ? $"this cluster serves no keys until it has met the shards of --meet: {_obstacle}"
                    : $"this cluster serves no keys until CLUSTER MEET, or CLUSTER ADDSLOTSRANGE 0 16383, because {_obstacle}";
            }

            _host.State.NewShard = null;
            return null;
        }
    }

    public bool IsFirst => _addresses.Length == 0 || _host.Members.Any(member => member.Address.Equals(_addresses[0], StringComparison.OrdinalIgnoreCase));

    public Task Admission { get; private set; } = Task.CompletedTask;

    private bool IsUnused => (SlotTable.Of(_host.Store) is null || (_meetsAgain && _host.State.Records.Exit == ShardExit.Removed)) && !_host.Store.HasKeys();

    public void Start(IFeatureHost host, TimeProvider time)
    {
        var list = host.Setting("meet")?.Split(',', StringSplitOptions.RemoveEmptyEntries) ?? [];
        (_host, _addresses) = (host, list is [RaftOptions.WaitToBeAdded] ? [] : list);
        if (_addresses.Length > 0)
        {
            _meetsAgain = host.Setting("rejoin") == "yes";
            host.State.NewShard = this;
            _job = new ShardJob(KeepTryingAsync, host.Fail);
        }
        else if (list.Length > 0)
        {
            WaitBecause("it has --meet wait");
        }
        else if (IsUnused && host.State.AwaitsSlots())
        {
            _isWanted = host.State.AwaitsSlots;
            WaitBecause("it has cluster-enabled yes");
        }
        else if (host.IsClusterMode && IsUnused && host.Part<SharedArchive>() is { } archive)
        {
            WaitBecause("its archive has not answered whether it has a shard's history");
            Admission = Task.WhenAny(_hasLooked.Task, Task.Delay(ArchivePatience, time));
            _job = new ShardJob(stop => LookAtAsync(archive, stop), host.Fail);
        }
        else if (host.State.Shards.HasOthers && host.Part<SharedArchive>() is null)
        {
            ShardLog.ShardWithoutMeet(host.Logger);
        }
    }

    public void Stop()
    {
        _job?.Stop();
        _job?.Wait();
        Dispose();
    }

    public void Dispose() => Interlocked.Exchange(ref _job, null)?.Dispose();

    /// <summary>A meeting copies users and settings, so those of the flags must be in both logs before it.</summary>
    private static bool IsBootstrapped(IFeatureHost host) => !host.State.Users.IsPending && host.Part<RaftEngine>() is { IsFounding: false };

    private static async Task<byte[]> AnswerMetAsync(ShardRequest request)
    {
        await request.Host.CatchUpAsync();
        return IsBootstrapped(request.Host) ? CommandArgs.Encode([ShardWords.Of(request.Host.State.Shards.HasOthers ? 1UL : 0)])
            : throw new IOException("its cluster is still bootstrapping");
    }

    /// <summary>An empty node that shares the archive of shards is a new node for them, or has lost its disk.</summary>
    private async Task LookAtAsync(SharedArchive archive, CancellationToken stop)
    {
        while (Waiting is not null && !await TryLookAtAsync(archive, stop))
        {
            _ = _hasLooked.TrySetResult();
            await Task.Delay(RetryPeriod, stop);
        }

        _ = _hasLooked.TrySetResult();
    }

    private async Task<bool> TryLookAtAsync(SharedArchive archive, CancellationToken stop)
    {
        try
        {
            if (await archive.FindShardAsync().WaitAsync(stop) is { } history)
            {
                _obstacle = $"its archive has a shard's history, {history}";
            }
            else
            {
                _host.State.NewShard = null;
            }

            return true;
        }
        catch (IOException e)
        {
            _obstacle = e.Message;
            if (!_hasLooked.Task.IsCompleted)
            {
                ShardLog.EmptyNodeWaits(_host.Logger, e.Message);
            }

            return false;
        }
    }

    private void WaitBecause(string reason) => (_obstacle, _host.State.NewShard) = (reason, this);

    private async Task KeepTryingAsync(CancellationToken stop)
    {
        for (; Waiting is not null; await Task.Delay(RetryPeriod, stop))
        {
            if (_host.IsLeader && IsBootstrapped(_host) && await TryMeetAsync(stop) is { } obstacle && obstacle != _obstacle)
            {
                ShardLog.ShardNotMet(_host.Logger, _obstacle = obstacle);
            }
        }
    }

    /// <returns>The obstacle; null: it has met them.</returns>
    private async Task<string?> TryMeetAsync(CancellationToken stop)
    {
        var answers = await Task.WhenAll(_addresses.Select(address => AskAsync(address, stop)));
        var other = Array.Find(answers, static answer => answer is { IsShard: true, IsOwn: false });
        if (other is null && Array.Find(answers, static answer => answer.Problem is not null) is { } silent)
        {
            return $"{silent.Address}: {silent.Problem}";
        }

        if (other is null && answers[0].IsOwn)
        {
            return "it is the first, and waits for another one to meet it";
        }

        var reply = await ShardConnection.AtLeaderAsync(_host, [ShardWords.Of("MEET"), ShardWords.Of((other ?? answers[0]).Address)], stop);
        return ServerReply.Parse(reply) is { IsError: true } error ? new ShardErrorException(error.ToString()).Detail : null;
    }

    private async Task<Answer> AskAsync(string address, CancellationToken stop)
    {
        try
        {
            using var leader = await ShardConnection.OpenAsync(_host, address, shard: 0, stop);
            var isShard = (await leader.RequireAsync([ShardWords.Of("MET")], stop)).Items is [{ Text: [(byte)'1'] }];
            return new Answer(address, leader.Peer.ClusterId == _host.ClusterId, isShard, Problem: null);
        }
        catch (IOException e)
        {
            return new Answer(address, IsOwn: false, IsShard: false, e is ShardErrorException error ? error.Detail : e.Message);
        }
    }

    private sealed record Answer(string Address, bool IsOwn, bool IsShard, string? Problem);
}
