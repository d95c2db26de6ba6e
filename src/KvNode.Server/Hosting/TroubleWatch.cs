using KvNode.Commands.Stats;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Tells the operator of slow syncs of the log, of connections that were turned away or evicted, of stalled or refused writes,
/// and of guarded flushes.</summary>
internal sealed class TroubleWatch(RaftEngine engine, Store store, ServerStats stats, ClientList clients, ILogger log)
{
    private readonly LogRateLimiter _someRefused = new(TimeSpan.FromMinutes(1), TimeProvider.System);
    private readonly StallWatch _stalls = new(Environment.TickCount64);
    private string? _refusal;
    private long _rejectedLogged;
    private long _evictedLogged;
    private long _guardedLogged;
    private EngineMetrics _measured;

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        var storeStatus = store.Status;
        MeasureLog();
        WatchConnections();
        WatchRefusals(status);
        if (storeStatus.GuardedFlushes > _guardedLogged)
        {
            _guardedLogged = storeStatus.GuardedFlushes;
            Log.FlushGuarded(log, storeStatus.GuardedFlushes);
        }

        if (_stalls.TryWarn(Environment.TickCount64, storeStatus.StallMicroseconds, out var percent))
        {
            Log.WritesStalled(log, percent, StallWatch.WindowSeconds);
        }
    }

    /// <summary>Notes for LATENCY how long the log's syncs of the last second took on average.</summary>
    private void MeasureLog()
    {
        var now = engine.Metrics;
        var syncs = now.Syncs - _measured.Syncs;
        if (syncs > 0)
        {
            stats.Latency.Offer(LatencyEventNames.LogSync, (now.SyncMicroseconds - _measured.SyncMicroseconds) / syncs / 1000);
        }

        _measured = now;
    }

    private void WatchConnections()
    {
        var denied = Interlocked.Exchange(ref stats.ConnectionsDenied, 0);
        var rejected = Interlocked.Read(ref stats.ConnectionsRejected);
        if (denied > 0)
        {
            Log.ConnectionsDenied(log, denied);
        }

        if (rejected - _rejectedLogged > denied)
        {
            Log.ConnectionsRefused(log, rejected - _rejectedLogged - denied, clients.Count);
        }

        _rejectedLogged = rejected;
        var evicted = Interlocked.Read(ref stats.ClientsEvicted);
        if (evicted > _evictedLogged)
        {
            Log.ClientsEvicted(log, evicted - _evictedLogged, clients.HeldBytesMax >> 20);
        }

        _evictedLogged = evicted;
    }

    private void WatchRefusals(NodeStatus status)
    {
        var refusal = status.Refusal;
        if ((engine.TakeLastRefusal() ?? store.Reserve.TakeLastRefusal()) is { } some && refusal is null && _refusal is null && _someRefused.TryLog(out _))
        {
            Log.SomeWritesRefused(log, some);
        }

        if (refusal == _refusal)
        {
            return;
        }

        _refusal = refusal;
        if (refusal is null)
        {
            Log.WritesResumed(log);
        }
        else
        {
            Log.WritesRefused(log, refusal + AdviseOn(status));
        }
    }

    /// <summary>The refusal itself has no number, because it is also the reply to a logged write, which must be the same on all nodes.</summary>
    private string AdviseOn(NodeStatus status)
    {
        const long MiB = 1 << 20;
        var missingBytes = store.Reserve.MissingBytes;
        if (status.LogRefusal is not null || !store.Reserve.AdmitsDeletions || missingBytes == 0)
        {
            return "";
        }

        return store.Reserve.NeedsCompaction
            ? ". This file system frees the space of deleted keys only in a compaction: send RAFT COMPACT unless the node begins one by itself"
            : $". Delete keys or other files to free {(missingBytes + MiB - 1) / MiB} MiB, and writes resume. INFO has the current number as store_reserve_missing_bytes";
    }
}
