using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Server.Health;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Runs the jobs that every node does once a second. A new job adds one line to the list. No event tells a node that a client has been idle
/// for too long, that a certificate is about to expire, or that it has had no leader for ten seconds, so it has to look. With a timer for each
/// job, an idle node would wake twenty times a second, and its stop would have to end each timer before the store closes.</summary>
/// <remarks>The jobs run in the order of the list, on a thread of the pool. A job must not wait, because the next round does not wait for this one.
/// Its exception is a fatal error of the node, unless it is damage in the store. No job runs once <see cref="FileWatch"/> has found a file of the node deleted.</remarks>
internal sealed class Periodic : IAsyncDisposable
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private readonly RaftEngine _engine;
    private readonly FileWatch _files;
    private readonly Action<NodeStatus>[] _jobs;
    private readonly Timer _timer;

    // Set before the first round.
    private NodeControl _control = null!;

    public Periodic(
        NodeOptions options, RaftEngine engine, Store store, Executor executor, ClientList clients, ChunkedReplies replies, FileWatch files,
        CertificateWatch? certificates, NodeFeatures features, Admission admission, LeaderNews news, MemberProbes probes, AutoCompaction compaction,
        Scrub scrub, StoreRepair repair, EventWatch events, EventExchange exchange, RedisVolume volume, ILogger log)
    {
        var stats = executor.Stats;
        var staleRoles = new StaleRoleWatch(clients);
        engine.LeaderChanged += _ => staleRoles.OnLeaderChanged();

        // A node that repairs its store has no state, so it runs only these.
        Action<NodeStatus>[] withoutState =
        [
            // The raft thread looks for a stuck socket loop too, but it sleeps on a single node to which nobody writes.
            _ => SocketLoop.ReplaceIfStuck(),
            _ => clients.Sweep(),
            status => certificates?.Poll(DateTimeOffset.UtcNow, status),
            status => news.Addresses.Poll(status, engine),
            status => probes.Poll(status, store.Status.FileBytes),
            repair.Rounds.Poll,
            _ => events.Poll(),
            exchange.Rounds.Poll,
        ];
        Action<NodeStatus>[] withState =
        [
            _ => Measure(stats, _control.DatasetBytes, options.Memory.BoundBytes(store.WriteBufferBytes)),

            // CONFIG SET applies the settings at once. A snapshot may bring others.
            _ => ApplySettings(store, executor),
            _ => CheckSize(),
            _ => stats.KeyUses?.Maintain(store, options.Memory.KeyUsesBytes),
            _ => ReadReports.Send(engine, stats.KeyUses),
            _ => features.Poll(_control),
            _ => ConfirmLogins(clients, engine, admission.Startup),
            _ => replies.Sweep(),
            admission.CompareUsers,
            status => news.Sentinel.Poll(news.Addresses.ForClients(status)),
            new ZoneWatch(news.Addresses, log).Poll,
            new DurabilityWatch(news.Addresses, log).Poll,
            _ => executor.Channels.Others?.Notify(),
            new TroubleWatch(engine, store, stats, clients, log).Poll,
            _ => admission.Rejoin.EndIfJoined(),
            _ => store.Reserve.Poll(),
            compaction.Rounds.Poll,
            scrub.Poll,
            new OutageWatch(clients, executor.Channels, options.LeaderWaitMs).Poll,
            staleRoles.Poll,
            new RemovedGuestWatch(options, admission.Stranded).Poll,
            volume.Poll,
        ];
        _jobs = repair.IsRepairing ? withoutState : [.. withoutState, .. withState];
        _engine = engine;
        _files = files;
        _timer = new Timer(NodeWork.Guard(_ => RunJobs()), state: null, Timeout.Infinite, Timeout.Infinite);
    }

    /// <summary>Gives the stored settings of the cluster to the parts that keep a copy.</summary>
    public static void ApplySettings(Store store, Executor executor)
    {
        executor.Stats.Apply(ClusterSettings.Of(store));
        executor.Channels.Tracking.Limit(executor.Stats.Settings.TrackedKeysMax);
    }

    /// <summary>The first round runs about a second later.</summary>
    public void Start(NodeControl control)
    {
        _control = control;
        _ = _timer.Change(IdleBeat.Round(Period), Period);
    }

    /// <summary>Completes when no job runs any more.</summary>
    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    private static void Measure(ServerStats stats, long datasetBytes, long memoryBoundBytes)
    {
        stats.Measure(datasetBytes);
        stats.Memory = stats.Memory with { BoundBytes = memoryBoundBytes };
    }

    private static void ConfirmLogins(ClientList clients, RaftEngine engine, StartupWatch startup)
    {
        if (startup.Opened.IsCompleted)
        {
            _ = clients.ConfirmLoginsAsync(engine);
        }
    }

    private void CheckSize() => _ = _control.SizeLimit?.CheckAsync();

    private void RunJobs()
    {
        if (!_files.Poll())
        {
            return;
        }

        // Each job gets the present status, because the one before it may have been slow.
        foreach (var job in _jobs)
        {
            try
            {
                job(_engine.Status);
            }
            catch (IOException e) when (StoreDamage.Explains(e))
            {
                // The store has reported it, and the other jobs do not depend on this one.
            }
        }
    }
}
