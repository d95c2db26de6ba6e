using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Follows the Redis that REPLICAOF has named, while this node leads. The other nodes get the same data by the log.</summary>
internal sealed class SourceLink : IDisposable
{
    private const int PauseMilliseconds = 1000;
    private const int SecondsOfReport = 10;
    private const int SentinelPauseMilliseconds = 600_000;

    private readonly Store _store;
    private readonly IConsensusEngine _engine;
    private readonly Proposer _proposer;
    private readonly SourceState _state;
    private readonly string _directory;
    private readonly int _port;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Timer _timer;

    private volatile PsyncConnection? _line;
    private volatile bool _isReplica;
    private Backoff _backoff = new(PauseMilliseconds, maxMs: 30_000);
    private int _copySeconds;
    private long _sentinelQuietUntilMs;
    private (string? Address, string User, string Password, int Orders) _tried;

    /// <param name="directory">For what does not fit into memory.</param>
    /// <param name="port">The node's own, which the source shows.</param>
    public SourceLink(Store store, IConsensusEngine engine, Proposer proposer, SourceState state, string directory, int port, ILogger log)
    {
        (_store, _engine, _proposer, _state, _directory, _port, _log) = (store, engine, proposer, state, directory, port, log);
        _timer = new Timer(_ => Poll(), state: null, PauseMilliseconds, PauseMilliseconds);
        new Thread(Run) { IsBackground = true, Name = "kv-source" }.Start();
    }

    private bool IsWanted => _state.Current is { } source && _engine.Status.Role == RaftRole.Leader && !_stopping.IsCancellationRequested
        && !ClusterSettings.Of(_store).SyncOrders.Of(source.Address).IsPaused;

    public void Dispose()
    {
        _stopping.Cancel();
        _timer.Dispose();
        _line?.Dispose();
    }

    private void Run()
    {
        for (var pauses = 1L; !_stopping.Token.WaitHandle.WaitOne(PauseMilliseconds); pauses++)
        {
            if (!IsWanted)
            {
                _backoff.Reset();
                SayIfLeft();
                continue;
            }

            // A mended address or login is tried at once, and so is a server that somebody names again.
            var settings = ClusterSettings.Of(_store);
            var login = (_state.Current?.Address, settings.ForeignUser, settings.ForeignPassword, _state.Orders);
            if (login != _tried)
            {
                _backoff.Reset();
            }
            else if (pauses * PauseMilliseconds < _backoff.Pause.TotalMilliseconds)
            {
                continue;
            }

            (pauses, _tried) = (0, login);

            try
            {
                RunConnection();
            }
            catch (Exception e) when (e is not InvariantException)
            {
                if (IsWanted)
                {
                    var problem = SourceException.TextOf(e);
                    Log.SourceLost(_log, _state.Current?.Address ?? "", problem);
                    _state.Progress = _state.Progress with { IsConnected = false, Problem = problem };
                    _ = _backoff.Next();
                }
            }
            finally
            {
                _isReplica = false;
                _line = null;
                _state.Progress = _state.Progress with { IsConnected = false, Copy = null };
            }
        }
    }

    private void SayIfLeft()
    {
        if (_tried.Address is { } left && _state.Current is null)
        {
            _tried = default;
            Log.SourceLeft(_log, left);
        }
    }

    /// <summary>Once a second: tells the source how far the cluster is, and ends a conversation that nobody wants any more.</summary>
    private void Poll()
    {
        SayIfSentinelInsists();
        if (_line is not { } line)
        {
            return;
        }

        SayHowFar();
        try
        {
            if (!IsWanted || _state.Orders != _tried.Orders)
            {
                line.Dispose();
            }
            else if (_isReplica)
            {
                // Before the copy is complete the source only hears that somebody is there.
                line.Acknowledge(_state.Current is { Phase: SourcePhase.Follow } source ? source.Offset : 0);
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The thread that reads finds out too.
        }
    }

    /// <summary>A Sentinel repeats its order every ten seconds.</summary>
    private void SayIfSentinelInsists()
    {
        if (_state.RefusedSentinel is { } sentinel && Environment.TickCount64 >= _sentinelQuietUntilMs)
        {
            _sentinelQuietUntilMs = Environment.TickCount64 + SentinelPauseMilliseconds;
            Log.SentinelRefused(_log, sentinel);
        }

        _state.RefusedSentinel = null;
    }

    private void SayHowFar()
    {
        if (_state.Progress.Copy is not { } copy)
        {
            _copySeconds = 0;
        }
        else if (++_copySeconds % SecondsOfReport == 0)
        {
            var left = copy.BytesInAll == 0 ? "unknown" : $"{_copySeconds * (copy.BytesInAll - copy.Bytes) / Math.Max(1, copy.Bytes)} s";
            Log.SourceCopying(_log, copy.Keys, copy.Bytes, _state.Current?.Address ?? "", left);
        }
    }

    private void RunConnection()
    {
        // Everything that an earlier leader has stored is known here then.
        _ = _engine.ReadBarrierAsync(ReadLevel.Linearizable).AsTask().GetAwaiter().GetResult();
        if (_state.Current is not { } source)
        {
            return;
        }

        var settings = ClusterSettings.Of(_store);
        using var line = new PsyncConnection(new ServerAddress(source.Host, source.Port, settings.ForeignUser, settings.ForeignPassword), _directory);
        _line = line;
        line.Greet(_port);
        var skipped = settings.SkipsUnknown ? new SkippedData(_state, _log) : null;
        using var log = new SourceLog(_proposer) { Place = source, Skipped = skipped };
        var (isCopy, id, offset) = line.Follow(source.Phase == SourcePhase.Follow ? source.Id : null, source.Offset);
        _isReplica = true;
        if (isCopy)
        {
            Copy(line, log, skipped, id, offset);
        }
        else
        {
            Log.SourceContinues(_log, source.Address, offset);
            log.Place = source with { Id = id };
        }

        _backoff.Reset();
        _state.Progress = new SourceProgress { IsConnected = true, Skipped = isCopy ? _state.Progress.Skipped : 0 };
        using var writes = new SourceWrites(log, skipped, () => _engine.TimeMs);
        using var stream = new SourceStream(line, log.Place.Offset, log.Place.Database, writes, () => _engine.TimeMs);
        stream.Run();
    }

    private void Copy(PsyncConnection line, SourceLog log, SkippedData? skipped, string id, long offset)
    {
        var copy = new FullSyncLoader(line, log, skipped);
        _state.Progress = new SourceProgress { IsConnected = true, Copy = copy };
        Log.SourceCopyBegins(_log, log.Place.Address);
        copy.Run(id, offset);
        Log.SourceCopied(_log, copy.Keys, copy.Bytes, log.Place.Address);
    }
}
