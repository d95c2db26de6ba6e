using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Raft.Transport;
using KvNode.Storage;

namespace KvNode.Shards.Records;

/// <summary>The shards know each other by their records. The leader keeps the own record true, and has a link to each other shard.</summary>
internal sealed class RecordsFeature : IFeature, IOtherShards, IShardRelay
{
    // The other jobs are links, and have the id of their shard. No shard has these.
    private const ulong OwnRecordJob = 0;
    private const ulong ResumptionJob = 1;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<ulong, bool> _intents = new();
    private readonly ConcurrentQueue<ulong> _forgottenNodes = new();
    private readonly ConditionalWeakTable<SlotTable, ShardMap> _mapsOfTables = [];
    private volatile ShardMap _map = ShardMap.Empty;
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isRelay;
    private IFeatureHost? _host;

    // The map as the running step has stored it so far. Null: no step runs. The apply thread's.
    private ShardMap? _unpublished;

    // A cluster that has met nobody has no timer. Null before the start, and after the stop.
    private Func<LeaderJobs<ulong, ShardJob>>? _startJobs;
    private LeaderJobs<ulong, ShardJob>? _jobs;

    public static CommandSpec[] Commands => [.. SuspensionCommands.Subcommands, LeavingNotice.Subcommand];

    public static CommandSpec[] NodeCommands => [.. RecordSteps.Table, .. SuspensionSteps.Table, MessageRelay.Step];

    /// <summary>The map that this node has applied last. Its slot table follows when the present batch has ended. Any thread.</summary>
    public ShardMap Map => _map;

    /// <summary>The last one that had other shards. A tool may name one of them just after this shard was removed. Any thread.</summary>
    public ShardMap LastWithOthers { get; private set; } = ShardMap.Empty;

    /// <summary>Completes at the next change of the map. Read it before the map.</summary>
    public Task Changed => _changed.Task;

    /// <summary>Null in a program without moves.</summary>
    public IMoves? Moves { get; private set; }

    /// <summary>It exists once the node has started.</summary>
    public ShardServer Server { get; private set; } = null!;

    /// <summary>Serves the link of another shard's front. Null: this node is not ready for it.</summary>
    public Func<PeerChannel, CancellationToken, Task>? ServeFront { get; set; }

    /// <inheritdoc cref="Server"/>
    public MessageRelay Relay { get; private set; } = null!;

    /// <inheritdoc cref="Server"/>
    public OriginalWatch Watch { get; private set; } = null!;

    /// <summary>Names this process in the log. An entry that is replayed after a restart names another one.</summary>
    public ulong Token { get; } = NewId();

    /// <summary>The log has named this process last, so no other one passes on the same messages.</summary>
    public bool IsRelay => _isRelay;

    bool IShardRelay.IsOn => _isRelay && Map is { HasOthers: true, HeldBy: null };

    public ulong? OwnShard => Map is { HasOthers: true, Own: { } own } ? own.Id : null;

    public SlotSet? LeavingSlots => Moves?.Leaving;

    public ShardExit Exit
    {
        get
        {
            if (Map is { HasOthers: true } map)
            {
                return Notice is { } notice && notice.AppliesTo(map) ? notice.Step : ShardExit.None;
            }

            return _host is { } host && SlotTable.Of(host.Store) is { IsSuspended: false, Served.IsEmpty: true } ? ShardExit.Removed : ShardExit.None;
        }
    }

    /// <summary>Of the last CLUSTER LEAVING; null: there was none. Any thread.</summary>
    public LeavingNotice? Notice { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Null: the cluster is no shard. Any thread.</summary>
    public ShardStanding? Standing => Map is { HasOthers: true, Own: { } own } map
        ? new(own.Id, [.. map.Others.Keys], [.. map.Forgotten], Array.ConvertAll(own.Members, static member => member.Address), Moves?.SealEpoch ?? 0)
        : null;

    public InfoSection[] InfoSections => Map.HasOthers ? [new("Shards", ShardReport.WriteInfo)] : [];

    private ShardMap Stored => _unpublished ?? Map;

    public static ulong NewId() => Math.Max(ResumptionJob + 1, BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))));

    /// <summary>The newest map that belongs to this table, so that a report agrees with the routing of commands. Any thread.</summary>
    public ShardMap MapOf(SlotTable? table) => table is null ? ShardMap.Empty : _mapsOfTables.TryGetValue(table, out var map) ? map : Map;

    public IEnumerable<KnownShard> OtherShards(SlotTable? table) => ShardReport.Others(MapOf(table).Shown);

    public Task AnnounceLeaderAsync(CancellationToken gone) => Map.HasOthers && _host is { IsLeader: true } host ? LeaderNews.SpreadAsync(host, gone) : Task.CompletedTask;

    /// <summary>This process has seen the node leave its shard, or that shard go. Any thread.</summary>
    public bool HasForgotten(ulong node) => _forgottenNodes.Contains(node);

    /// <summary>Any thread.</summary>
    public void NoteForgotten(ulong node)
    {
        _forgottenNodes.Enqueue(node);
        _ = _forgottenNodes.Count > ShardLimits.ForgottenNodesMax && _forgottenNodes.TryDequeue(out _);
    }

    public void Attach(ClusterState state) => Moves = state.Features.OfType<IMoves>().SingleOrDefault();

    public void Load(KeyspaceView view)
    {
        _isRelay = false;
        Publish(view, ShardMap.In(view));
    }

    /// <summary>The log may lack the entries that have given slots away.</summary>
    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        if (Map.HasOthers)
        {
            Change(view, Map with { Intent = null }, SlotTable.In(view)!.WithSuspended(isSuspended: true));
            cluster.SwitchedOff?.Invoke(SuspensionSteps.SwitchedOff);
        }
    }

    public void Start(IFeatureHost host, TimeProvider time)
    {
        _host = host;
        Server = new ShardServer(host,
        [
            .. RecordExchange.Table, .. Meeting.Table, .. LostShards.Table, .. SuspensionCommands.Table, Witnesses.Row, SpreadSteps.Row, LeaderNews.Row, MessageRelay.Row,
            .. Moves?.ShardCommands ?? [],
        ]);
        (Relay, Watch) = (new MessageRelay(host), new OriginalWatch(host));
        if (host.ShardTransport is not { } transport)
        {
            return;
        }

        Poll(host);
        transport.ServeForeign = Server.ServeAsync;
        lock (_lock)
        {
            _startJobs = () => new(host, time, PollPeriod, () => Wanted(host), job => new ShardJob(job switch
            {
                OwnRecordJob => new OwnRecord(host).KeepAsync,
                ResumptionJob => new Resumption(host).KeepAsync,
                _ => new ShardLink(host, job).KeepAsync,
            }, host.Fail));
        }

        StartJobs();
    }

    /// <summary>A member that was down at the first MEET learns only from the log that it is in a shard.</summary>
    public void Poll(IFeatureHost host)
    {
        if (Map.HasOthers && host.ShardRefusal is { } problem)
        {
            host.Fail(new JoinRefusedException($"this node is a member of a shard, and {problem}"));
        }
    }

    public void WriteMetrics(MetricsText text, IFeatureHost host) => ShardReport.WriteMetrics(text, host);

    public void Stop()
    {
        lock (_lock)
        {
            _startJobs = null;
        }

        _jobs?.Stop();
    }

    /// <summary>Publishes only the step's last map, because a link would send a half-changed own record to other shards. The apply thread's.</summary>
    public string? Run(RecordSteps.Step step, ref WriteContext cx)
    {
        _unpublished = Map;
        try
        {
            var refusal = step(ref cx, Map);
            if (!ReferenceEquals(_unpublished, Map))
            {
                Publish(cx.Db, _unpublished);
            }

            return refusal;
        }
        finally
        {
            _unpublished = null;
        }
    }

    /// <summary>Stores a table, and makes the own record fit it. The apply thread's.</summary>
    public void Change(WriteView view, SlotTable table) => Change(view, Stored, table);

    /// <summary>Stores a map and a table, with the own record and the table's hints made to fit them. The apply thread's.</summary>
    /// <param name="table">Null: there is none yet.</param>
    /// <param name="draft">New members of the own record; null: they stay.</param>
    public void Change(WriteView view, ShardMap map, SlotTable? table, ShardRecord? draft = null)
    {
        table = map.HasOthers ? table ?? SlotTable.AllServed : table;
        table = table is null ? null : SlotOwners.Update(table, Stored.Shown, map.Shown);
        table = !map.HasOthers && table is { ServesAll: true } ? null : table;
        if (table is null && SlotTable.In(view) is not null)
        {
            SlotTable.Remove(view);
        }
        else if (table != SlotTable.In(view))
        {
            table!.Save(view);
        }

        map = map with { Own = map.Own?.Next(draft ?? map.Own, table, map.Wanted) };
        map.Save(view, Stored);
        foreach (var node in NodesOf(Stored, unless: map).Except(NodesOf(map, unless: Stored)))
        {
            NoteForgotten(node);
        }

        if (_unpublished is null)
        {
            Publish(view, map);
        }
        else
        {
            _unpublished = map;
        }
    }

    /// <summary>Names the process that passes on messages from this entry on. The apply thread's.</summary>
    public void ChooseRelay(ulong token, Channels channels) => (_isRelay, channels.Relay) = (token == Token, this);

    void IShardRelay.Add(ReadOnlySpan<byte> message) => Relay.Add(message);

    /// <summary>Runs a change that begins with an <see cref="Intent"/>, and aborts that unless the change has ended it.</summary>
    /// <param name="change">Gets the intent's token.</param>
    public async Task<byte[]> WithIntentAsync(IFeatureHost host, SlotSet slots, Func<ulong, Task> change, CancellationToken cancellation)
    {
        var token = NewId();
        _intents[token] = true;
        try
        {
            _ = await host.LogAsync([ShardWords.Of("SHARD.INTEND"), ShardWords.Of(token), ShardWords.Of(slots.ToString())], cancellation);
            await change(token);
            return ShardWords.Ok;
        }
        catch (IOException) when (Map.Intent?.Token == token)
        {
            // The client may try again at once. If this entry is lost, the leader of that time aborts.
            _ = await Task.WhenAny(host.LogAsync([ShardWords.Of("SHARD.ABORT"), ShardWords.Of(token)], cancellation));
            throw;
        }
        finally
        {
            _ = _intents.TryRemove(token, out _);
        }
    }

    /// <summary>A command of this process still works on it.</summary>
    public bool IsRunning(Intent intent) => _intents.ContainsKey(intent.Token);

    /// <summary>The members in those records of a map that the other map does not have.</summary>
    private static IEnumerable<ulong> NodesOf(ShardMap map, ShardMap unless) => map.All
        .Where(record => !ReferenceEquals(record, unless.Own) && !ReferenceEquals(record, unless.Find(record.Id)))
        .SelectMany(static record => record.Members, static (_, member) => member.Id);

    private void Publish(KeyspaceView view, ShardMap map)
    {
        if (SlotTable.In(view) is { } table)
        {
            _mapsOfTables.AddOrUpdate(table, map);
        }

        LastWithOthers = map.HasOthers ? map : LastWithOthers;
        _map = map;
        Interlocked.Exchange(ref _changed, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        StartJobs();
    }

    private void StartJobs()
    {
        lock (_lock)
        {
            _jobs ??= Map is { Own: null, Intent: null, IsDetaching: false } ? null : _startJobs?.Invoke();
        }
    }

    /// <summary>The links wait until the own record names this cluster. A shard on hold has none.</summary>
    private Dictionary<string, ulong> Wanted(IFeatureHost host)
    {
        var map = Map;
        var links = map.Own?.Cluster == host.ClusterId && map.HeldBy is null ? map.Others.Keys : [];
        return links.Concat(map.Own is { IsSuspended: true } ? [OwnRecordJob, ResumptionJob] : [OwnRecordJob]).ToDictionary(ShardRecord.NameOf, StringComparer.Ordinal);
    }
}

internal static class RecordsFeatureAccess
{
    extension(ClusterState state)
    {
        public RecordsFeature Records => state.Feature<RecordsFeature>();

        /// <inheritdoc cref="RecordsFeature.Map"/>
        public ShardMap Shards => state.Feature<RecordsFeature>().Map;
    }
}
