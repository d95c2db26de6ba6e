using System.Buffers.Binary;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Raft.Transport;
using KvNode.Shards.Records;

namespace KvNode.Shards.Members;

/// <summary>A member that has lost its disk, and has no <c>--join</c>, begins a cluster of its own with all slots: a stray. When its cluster or another shard
/// calls it, it gives up all slots. If it has no keys and its cluster runs, it joins that as a new member. Nodes with a list begin no cluster then.</summary>
/// <remarks>Only callers that have proven the secret count, so a leader also calls its missing members as a shard does. PERSISTED: <c>'z' 'y' cluster</c>,
/// big-endian, in the system database. A cluster yields to another one once, so ADDSLOTS is the operator's last word. ON THE WIRE: <c>MEMBER.ROSTER</c>
/// returns a draft of the own record, and the records of the other shards.</remarks>
internal sealed class StrayWatch : IDisposable
{
    private const string StepName = "SHARD.STRAY";

    // No shard has this id. It stands for a cluster that need not be one.
    private const ulong NoShard = 1;

    private readonly IFeatureHost _host;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private Task _checking = Task.CompletedTask;
    private Task _calling = Task.CompletedTask;

    // A caller that misses a shard at this address, or has not said whether it does. Only an answer ends that.
    private (string Caller, string Text)? _missed;

    public StrayWatch(IFeatureHost host)
    {
        _host = host;
        Admission = MayBeStray && SlotTable.Of(host.Store) is null && host.Members.Count() == 1 && !host.Store.HasKeys() ? AwaitCallsAsync() : Task.CompletedTask;
    }

    public static CommandSpec Step { get; } = MembersFeature.NodeRow(StepName, "cluster", "Gives up all slots, because another cluster has a member at this one's address.", Yield);

    public static ShardCommand Roster { get; } = new("MEMBER.ROSTER", 1, static request => Task.FromResult(RosterOf(request.Host))) { Caller = ShardCaller.AnyNode };

    /// <summary>An empty node gives others the time to call it before it acknowledges a write.</summary>
    public Task Admission { get; }

    private bool MayBeStray => !_host.State.Shards.HasOthers;

    private bool WaitsToMeet => _host.State.NewShard is not UnansweredCall and { Waiting: not null };

    /// <inheritdoc cref="IFeature.ObjectToBootstrapAsync"/>
    public async Task<string?> ObjectToBootstrapAsync()
    {
        if (WaitsToMeet)
        {
            return null;
        }

        // A shard that has forgotten the lost one calls no more.
        lock (_lock)
        {
            if (_missed is { } missed)
            {
                BeginCheck(missed.Caller);
            }
        }

        await Volatile.Read(ref _checking);
        lock (_lock)
        {
            return _missed?.Text;
        }
    }

    public void NoteCall(PeerIdentity caller)
    {
        lock (_lock)
        {
            if (caller.ClusterId != _host.ClusterId && (_host.IsLeader || _host.ClusterId == 0) && MayBeStray)
            {
                BeginCheck(caller.Address);
            }
        }
    }

    /// <summary>Once a second. A node that is alone has no timer.</summary>
    public void Poll()
    {
        lock (_lock)
        {
            if (_calling.IsCompleted && !_stop.IsCancellationRequested && _host.Members.Count() > 1)
            {
                _calling = RunAsync(CallMissingAsync);
            }
        }
    }

    /// <summary>Returns when nothing of it uses the store any more.</summary>
    public void Dispose()
    {
        Task running;
        lock (_lock)
        {
            _stop.Cancel();
            running = Task.WhenAll(_checking, _calling);
        }

        running.Wait(CancellationToken.None);
    }

    /// <summary>The records of a restored shard may be of long ago.</summary>
    private static byte[] RosterOf(IFeatureHost host) => host.State.Shards is { Own.IsSuspended: true } ? throw new IOException("it is suspended")
        : CommandArgs.Encode([.. host.State.Shards.Others.Values.Prepend(ShardRecord.Draft(host, NoShard, digest: "")).Select(static record => record.Encode())]);

    private static void Yield(ref WriteContext cx)
    {
        var (map, key) = (cx.State.Shards, KeyOf(ShardWords.NumberOf(cx.Args[1])));
        if (map.HasOthers || map.Intent is not null)
        {
            cx.Reply.Error("ERR this cluster meets others"u8);
            return;
        }

        using (new SystemDatabase(cx.Db))
        {
            cx.Db.SetString(key, []);
        }

        cx.State.Records.Change(cx.Db, map.Alone(), SlotTable.NoneServed);
        cx.Reply.Ok();
    }

    private static byte[] KeyOf(ulong cluster)
    {
        byte[] key = [MembersFeature.Letter, (byte)'y', .. new byte[sizeof(ulong)]];
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(2), cluster);
        return key;
    }

    private Task RunAsync(Func<Task> work) => Task.Run(async () =>
    {
        try
        {
            await work();
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The caller comes again.
        }
        catch (Exception e)
        {
            _host.Fail(e);
        }
    }, CancellationToken.None);

    private async Task AwaitCallsAsync()
    {
        await Task.Delay(TimeSpan.FromMilliseconds(ShardLimits.StrayWaitMilliseconds), RunningTime.Shared, _stop.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Volatile.Read(ref _checking);
    }

    private async Task CallMissingAsync()
    {
        for (var status = _host.RaftStatus; status.Members.Count > 1; status = _host.RaftStatus)
        {
            var missing = status.LeaderId == status.NodeId ? status.Members.Where(member => member.Role is null && member.Id != status.NodeId) : [];
            await Task.WhenAll(missing.Select(async member => (await ShardConnection.OpenAsync(_host, member.Address, NoShard, _stop.Token)).Dispose()))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(ShardLimits.StrayCallMilliseconds, _stop.Token);
        }
    }

    // Under the lock.
    private void BeginCheck(string caller)
    {
        if (_checking.IsCompleted && !_stop.IsCancellationRequested)
        {
            _checking = RunAsync(() => CheckAsync(caller));
        }
    }

    private async Task CheckAsync(string caller)
    {
        var hasCluster = _host.ClusterId != 0;
        ShardRecord[] records;
        try
        {
            using var other = await ShardConnection.OpenAsync(_host, caller, shard: 0, _stop.Token);
            records = Array.ConvertAll(ShardWords.In(await other.RequireAsync([ShardWords.Of(Roster.Name)], _stop.Token)), static record => ShardRecord.Parse(record));
        }
        catch (IOException e) when (e is not ShardErrorException { Code: "ERR" })
        {
            NoteUnanswered(caller, hasCluster);
            return;
        }

        if (_host.ClusterId == 0)
        {
            NoteIfMissed(caller, records);
            return;
        }

        await YieldIfMissedAsync(caller, records);
        if (_host.State.NewShard is UnansweredCall)
        {
            _host.State.NewShard = null;
        }
    }

    private void NoteUnanswered(string caller, bool hasCluster)
    {
        var reason = $"{caller} has expected a member at this address, and does not answer";
        if (!hasCluster)
        {
            lock (_lock)
            {
                _missed ??= (caller, reason);
            }
        }
        else if (_host.State.NewShard is null && new UnansweredCall(_host, reason) is { Waiting: { } waiting } call)
        {
            _host.State.NewShard = call;
            ShardLog.EmptyNodeWaits(_host.Logger, waiting);
        }
    }

    private async Task YieldIfMissedAsync(string caller, ShardRecord[] records)
    {
        await _host.CatchUpAsync();
        var status = _host.RaftStatus;

        // These are no strays: a cluster that has reused one address, a recovered node, which keeps its id, and a restored node with keys that no shard misses.
        var own = Array.Find(records, record => record.Cluster != status.ClusterId
            && status.Members.All(mine => record.Members.Any(member => mine.Address == member.Address && mine.Id != member.Id)));
        if (own is null || !_host.IsLeader || (records.Length == 1 && _host.Store.HasKeys() && !_host.Part<IRejoin>()!.HasBegunAlone))
        {
            return;
        }

        // With --meet it serves nothing anyway, and becomes a new shard unless it has a cluster to join.
        await (WaitsToMeet ? Task.CompletedTask : YieldAsync(caller, own.Cluster));
        if (status.Members.Count == 1 && await ShardConnection.FindRunningAsync(_host, own, _stop.Token) is { } fellow)
        {
            await YieldAsync(caller, own.Cluster);
            if (_host.State.Shards is { HasOthers: false, Intent: null } && SlotTable.Of(_host.Store) is { Served.IsEmpty: true } && !_host.Store.HasKeys())
            {
                _ = _host.Part<IRejoin>()!.Begin(fellow, keepsId: false);
            }
        }
    }

    private void NoteIfMissed(string caller, ShardRecord[] records)
    {
        var address = _host.Setting("advertise");
        var lost = Array.Find(records[1..], record => record.Members.Any(member => member.Address == address));
        var text = lost is null ? null : $"the other shards know shard {lost.Name} at this address. Restore that shard, or send CLUSTER FORGET to another one";
        lock (_lock)
        {
            if (text is not null && text != _missed?.Text)
            {
                ShardLog.ShardMissedHere(_host.Logger, caller, lost!.Name);
            }

            _missed = text is null ? null : (caller, text);
        }
    }

    private async Task YieldAsync(string caller, ulong cluster)
    {
        if (!HasYieldedTo(cluster))
        {
            _ = await _host.LogAsync([ShardWords.Of(StepName), ShardWords.Of(cluster)], _stop.Token);
            ShardLog.ShardStray(_host.Logger, caller, $"{cluster:x16}", _host.Store.CountKeys());
        }
    }

    private bool HasYieldedTo(ulong cluster)
    {
        using var view = _host.OpenView();
        var key = KeyOf(cluster);
        return SystemDatabase.ReadAll(view, [MembersFeature.Letter]).Exists(record => key.AsSpan().SequenceEqual(record.Key));
    }
}
