namespace KvNode.Transfer.Sync;

/// <summary>One of the syncs that a node keeps up to date, on a thread of its own.</summary>
internal sealed class SyncRun : IDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly SyncJob _job;
    private readonly SyncRefusals _refusals;
    private readonly Thread _thread;
    private readonly Action<string> _say;

    /// <param name="order">As it was told when this began.</param>
    /// <param name="directory">For what does not fit into memory.</param>
    public SyncRun(SyncPair pair, SyncOrder order, string directory, Action<string> say)
    {
        (Pair, Order, _say) = (pair, order, say);
        var wanted = pair with { Flushes = pair.Flushes || order.Flushes };
        var options = SyncOptions.Of(wanted, ServerAddress.Parse(pair.Source), ServerAddress.Parse(pair.Target)!) with { Number = order.Copies };
        Progress = new SyncProgress(say, _stopping.Token);
        _refusals = new SyncRefusals(pair.SkipsUnknown);
        _job = new SyncJob(options, directory, Progress, _refusals);
        _thread = new Thread(Run) { IsBackground = true, Name = "kv-sync" };
        _thread.Start();
    }

    public SyncPair Pair { get; }

    public SyncOrder Order { get; }

    public SyncProgress Progress { get; }

    /// <summary>Why it does not go on; empty: it does.</summary>
    public string Problem { get; private set; } = "";

    /// <inheritdoc cref="SyncRefusals.Text"/>
    public string Skipped => _refusals.Text;

    public bool IsStopping => _stopping.IsCancellationRequested;

    public bool IsOver => !_thread.IsAlive;

    /// <summary>It ends soon, see <see cref="IsOver"/>.</summary>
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
