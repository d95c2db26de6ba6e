using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync;

/// <summary>A sync as the settings want it.</summary>
/// <param name="Source">Its address.</param>
/// <param name="Restarts">See <see cref="SyncOrders.Restarts"/>.</param>
internal sealed record WantedSync(string Source, SyncPair Pair, SyncOrder Order, int Restarts);

/// <summary>One of the syncs that a node keeps up to date, on a thread of its own.</summary>
internal sealed class SyncRun : ILeaderJob<WantedSync>
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly WantedSync _sync;
    private readonly SyncJob _job;
    private readonly SyncRefusals _refusals;
    private readonly Thread _thread;
    private readonly Action<string> _say;
    private readonly Func<SyncRun, bool>? _isWanted;

    /// <param name="directory">For what does not fit into memory.</param>
    /// <param name="isWanted">Asked before each attempt, on the sync's thread. It may wait.</param>
    public SyncRun(WantedSync sync, string directory, Action<string> say, Func<SyncRun, bool>? isWanted = null)
    {
        (_sync, _say, _isWanted) = (sync, say, isWanted);
        var (pair, order) = (sync.Pair, sync.Order);
        var wanted = pair with { Flushes = pair.Flushes || order.Flushes };
        var options = SyncOptions.Of(wanted, ServerAddress.Parse(pair.Source), ServerAddress.Parse(pair.Target)!) with { Number = order.Copies };
        Progress = new SyncProgress(say, _stopping.Token);
        _refusals = new SyncRefusals(pair.SkipsUnknown);
        _job = new SyncJob(options, directory, Progress, _refusals);
        _thread = NodeWork.NewThread("kv-sync", Run);
        _thread.Start();
    }

    public SyncProgress Progress { get; }

    /// <summary>Why it does not go on; empty: it does.</summary>
    public string Problem { get; private set; } = "";

    /// <inheritdoc cref="SyncRefusals.Text"/>
    public string Skipped => _refusals.Text;

    public bool IsOver => !_thread.IsAlive;

    public bool IsFor(WantedSync order) => order.Pair.Text == _sync.Pair.Text && order.Order == _sync.Order && order.Restarts == _sync.Restarts;

    public void Stop()
    {
        _stopping.Cancel();
        _job.Interrupt();
    }

    public void Dispose() => _stopping.Dispose();

    private void Run()
    {
        try
        {
            while (!TryRun())
            {
                Progress.Pause(Pause);
            }
        }
        catch (OperationCanceledException)
        {
            // Nobody wants it any more.
        }
    }

    /// <returns>False: it is worth another attempt.</returns>
    private bool TryRun()
    {
        try
        {
            if (_isWanted?.Invoke(this) == false)
            {
                return false;
            }

            _job.Run();
            return true;
        }
        catch (SyncException e) when (e.IsTaken)
        {
            // An earlier leader may have taken the sync back before it knew.
            _say(e.Message);
            return false;
        }
        catch (Exception e) when (e is SyncException or RdbFormatException)
        {
            Problem = e.Message;
            _say($"{e.Message}. It ends until it is told to begin again");
            return true;
        }
        catch (Exception e) when (e is not (InvariantException or OperationCanceledException))
        {
            Progress.Note(SourceException.TextOf(e));
            return false;
        }
    }
}
