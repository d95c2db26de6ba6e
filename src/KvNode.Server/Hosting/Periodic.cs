using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Runs a node's jobs once a second. The list here has those that need no state. No event tells a node that a client has been idle
/// for too long, that a certificate is about to expire, or that it has had no leader for ten seconds, so it has to look. With a timer for each
/// job, an idle node would wake twenty times a second, and its stop would have to end each timer before the store closes.</summary>
/// <remarks>The jobs run in the order of the list, on a thread of the pool. A job must not wait, because the next round then skips it.
/// Its exception is a fatal error of the node, unless it is damage in the store. No job runs once <see cref="FileWatch"/> has found a file of the node deleted.</remarks>
internal sealed class Periodic : IAsyncDisposable
{
    private const int RoundGapMillisecondsMin = 100;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private readonly RaftEngine _engine;
    private readonly FileWatch _files;
    private readonly Action<NodeStatus>[] _jobs;
    private readonly Timer _timer;
    private long _beganAtMs;

    /// <param name="ownJobs">The further jobs of this kind of node.</param>
    public Periodic(NodeParts parts, Action<NodeStatus>[] ownJobs)
    {
        _engine = parts.Engine;
        _files = parts.Files;
        Action<NodeStatus>[] jobs =
        [
            // The raft thread looks for a stuck socket loop too, but it sleeps on a single node to which nobody writes.
            _ => SocketLoop.ReplaceIfStuck(),
            _ => parts.Clients.Sweep(),
            _ => LongBufferPool.OfNode.Tick(),
            status => parts.Certificates?.Poll(DateTimeOffset.UtcNow, status),
            status => parts.News.Addresses.Poll(status, parts.Engine),
            status => parts.Probes.Poll(status, parts.Store.Status.FileBytes),
            _ => parts.EventWatch.Poll(),
            status => parts.LossWatch.Poll(status, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()),
            parts.EventExchange.Rounds.Poll,
            .. ownJobs,
        ];
        _jobs = Array.ConvertAll(jobs, OneAtATime);
        _timer = new Timer(NodeWork.Guard(_ => RunJobs()), state: null, Timeout.Infinite, Timeout.Infinite);
    }

    /// <summary>The first round runs about a second later.</summary>
    public void Start() => _timer.Change(IdleBeat.Round(Period), Period);

    /// <summary>Completes when no job runs any more.</summary>
    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    /// <summary>Most jobs have state without a lock, and a round may begin while a slow one still runs.</summary>
    public static Action<NodeStatus> OneAtATime(Action<NodeStatus> job)
    {
        var running = new Lock();
        return status =>
        {
            if (!running.TryEnter())
            {
                return;
            }

            try
            {
                job(status);
            }
            finally
            {
                running.Exit();
            }
        };
    }

    private void RunJobs()
    {
        // A pool that was blocked runs all missed rounds at once. The jobs that count seconds would take one moment for many.
        var nowMs = Environment.TickCount64;
        if (nowMs - Interlocked.Exchange(ref _beganAtMs, nowMs) < RoundGapMillisecondsMin || !_files.Poll())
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
