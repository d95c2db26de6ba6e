using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Transfer.Sync;

/// <summary>Keeps the copies of the setting <c>sync-pairs</c> up to date while this node leads.</summary>
internal sealed class SyncRunner : IDisposable
{
    private const int PauseMilliseconds = 250;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, SyncRun> _runs = new(StringComparer.Ordinal);
    private readonly Store _store;
    private readonly IConsensusEngine _engine;
    private readonly string _directory;
    private readonly ILogger _log;
    private readonly Timer _timer;
    private int _restarts;
    private bool _isDisposed;

    /// <param name="directory">For what does not fit into memory.</param>
    public SyncRunner(Store store, IConsensusEngine engine, string directory, ILogger log)
    {
        (_store, _engine, _directory, _log) = (store, engine, directory, log);
        _timer = new Timer(_ => Poll(), state: null, PauseMilliseconds, PauseMilliseconds);
    }

    public void Dispose()
    {
        _timer.Dispose();
        lock (_lock)
        {
            _isDisposed = true;
            foreach (var run in _runs.Values)
            {
                run.Stop();
            }
        }
    }

    /// <param name="source">Its address.</param>
    /// <returns>Null: this node does not copy it.</returns>
    public SyncRun? Find(string source)
    {
        lock (_lock)
        {
            return _runs.GetValueOrDefault(source);
        }
    }

    /// <summary>Begins what is wanted, and ends what is not.</summary>
    private void Poll()
    {
        lock (_lock)
        {
            var settings = ClusterSettings.Of(_store);
            _ = SyncPair.TryParseAll(_engine.Status.Role == RaftRole.Leader && !_isDisposed ? settings.SyncPairs : "", out var pairs);
            var wanted = pairs.ToDictionary(static pair => ServerAddress.Parse(pair.Source)!.ToString(), StringComparer.Ordinal);
            foreach (var (source, run) in _runs.ToArray())
            {
                var order = settings.SyncOrders.Of(source);
                if (run.IsStopping || order != run.Order || settings.SyncOrders.Restarts != _restarts || !wanted.TryGetValue(source, out var pair) || pair.Text != run.Pair.Text)
                {
                    End(source, run);
                }
            }

            _restarts = settings.SyncOrders.Restarts;
            foreach (var (source, pair) in wanted)
            {
                if (!_runs.ContainsKey(source) && settings.SyncOrders.Of(source) is { IsPaused: false } order)
                {
                    _runs.Add(source, new SyncRun(pair, order, _directory, text => Log.SyncNote(_log, source, text)));
                }
            }
        }
    }

    /// <summary>The next one begins when this one has ended, which may take a few looks.</summary>
    private void End(string source, SyncRun run)
    {
        run.Stop();
        if (run.IsOver)
        {
            run.Dispose();
            _ = _runs.Remove(source);
        }
    }
}
