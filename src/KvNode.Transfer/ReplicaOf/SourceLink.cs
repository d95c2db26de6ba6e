using System.Globalization;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Sockets;
using Microsoft.Extensions.Logging;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The source to follow.</summary>
/// <param name="Number">See <see cref="SourceState.Orders"/>. A server that somebody names again is tried at once.</param>
internal readonly record struct SourceOrder(string Address, int Number);

/// <summary>Follows the Redis that REPLICAOF has named, while this node leads. The other nodes get the same data by the log.</summary>
internal sealed class SourceLink : ILeaderJob<SourceOrder>
{
    private const int SecondsOfReport = 10;
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly IFeatureHost _host;
    private readonly SourceState _state;
    private readonly SourceOrder _order;
    private readonly string _directory;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ITimer _timer;
    private readonly Thread _thread;

    private volatile PsyncConnection? _connection;
    private volatile bool _isReplica;
    private Backoff _backoff = new(minMs: 2_000, maxMs: 30_000);
    private int _copySeconds;
    private string _settingsProblem = "";

    // The last full sync has found data that cannot be stored. Each further one would make the source fork and write all its keys in vain.
    private bool _isStopped;

    /// <param name="directory">For what does not fit into memory.</param>
    public SourceLink(IFeatureHost host, TimeProvider time, SourceOrder order, string directory)
    {
        (_host, _state, _order, _directory, _log) = (host, host.State.Source, order, directory, host.Logger);
        _timer = time.CreateTimer(NodeWork.Guard(_ => Acknowledge()), state: null, Second, Second);
        _thread = NodeWork.NewThread("kv-source", Run);
        _thread.Start();
    }

    public bool IsOver => !_thread.IsAlive;

    /// <summary>A link that fails because the node has just lost its leadership is no news for the log.</summary>
    private bool IsWanted => !_stopping.IsCancellationRequested && _host.IsLeader && OrderOf(_host) is not null;

    private ServerAddress Login => AddressOf(new Source("", 0), ClusterSettings.Of(_host.Store));

    /// <returns>Null: the cluster has no source, or somebody has paused the link.</returns>
    public static SourceOrder? OrderOf(IFeatureHost host) =>
        host.State.Primary is { } address && !ClusterSettings.Of(host.Store).SyncOrders.Of(address).IsPaused ? new(address, host.State.Source.Orders) : null;

    public bool IsFor(SourceOrder order) => order == _order;

    public void Stop()
    {
        _stopping.Cancel();
        _timer.Dispose();
        _connection?.Dispose();
    }

    public void Dispose() => _stopping.Dispose();

    private void Run()
    {
        while (!_stopping.IsCancellationRequested)
        {
            var login = Login;
            var pause = IsWanted && !TryFollow() ? _backoff.Next() : Second;
            for (; pause > TimeSpan.Zero && !_stopping.Token.WaitHandle.WaitOne(Second); pause -= Second)
            {
                if (Login != login)
                {
                    // A mended login is tried at once.
                    _backoff.Reset();
                    break;
                }
            }
        }
    }

    /// <returns>False: the link has failed, and is still wanted.</returns>
    private bool TryFollow()
    {
        try
        {
            RunConnection();
        }
        catch (Exception e) when (e is not InvariantException)
        {
            if (IsWanted)
            {
                var problem = SourceException.TextOf(e);
                TransferLog.SourceLost(_log, _order.Address, problem);
                _state.Progress = _state.Progress with { IsConnected = false, Problem = problem };
                return false;
            }
        }
        finally
        {
            _isReplica = false;
            _connection = null;
            _state.Progress = _state.Progress with { IsConnected = false, Copy = null };
        }

        return true;
    }

    /// <summary>Once a second: tells the source how far the cluster is.</summary>
    private void Acknowledge()
    {
        if (_connection is not { } connection)
        {
            return;
        }

        SayHowFar();
        try
        {
            if (_isReplica)
            {
                // Before the full sync is complete the source only hears that somebody is there.
                connection.Acknowledge(_state.Current is { Phase: SourcePhase.Follow } source ? source.Offset : 0);
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The thread that reads finds out too.
        }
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
            TransferLog.SourceCopying(_log, copy.Keys, copy.Bytes, _state.Current?.Address ?? "", left);
        }
    }

    private void RunConnection()
    {
        // Everything that an earlier leader has stored is known here then.
        _ = _host.ReadBarrierAsync().AsTask().GetAwaiter().GetResult();
        if (_state.Current is not { } source || !IsWanted)
        {
            return;
        }

        var settings = ClusterSettings.Of(_host.Store);
        if (FullSyncLimit.StopOf(source)?.BytesMax == settings.MaxMemoryBytes || (_isStopped && !settings.SkipsUnknown))
        {
            return;
        }

        using var connection = new PsyncConnection(AddressOf(source, settings), _directory) { Stats = _host.Stats };
        _connection = connection;
        var announced = ServerAddress.Parse(_host.Setting("announce") ?? "");
        connection.Greet(announced?.Port ?? int.Parse(_host.Setting("port")!, CultureInfo.InvariantCulture), announced?.Host);
        var skipped = settings.SkipsUnknown ? new SkippedData(_state, _log) : null;
        using var log = new SourceLog(_host) { Position = source, Skipped = skipped };
        var (isFullSync, id, offset) = connection.Follow(source.Phase == SourcePhase.Follow ? source.Id : null, source.Offset);
        _isReplica = true;
        var modules = CheckModules(AddressOf(source, settings));
        TrailingKeys? trailing = null;
        if (isFullSync)
        {
            if (!settings.HasRedisOrder)
            {
                TransferLog.SourceOrderLost(_log, source.Address);
            }

            trailing = Copy(connection, log, skipped, id, offset);
        }
        else
        {
            TransferLog.SourceContinues(_log, source.Address, offset);
            log.Position = source with { Id = id };
        }

        _backoff.Reset();
        _state.Progress = new SourceProgress { IsConnected = true, Skipped = isFullSync ? _state.Progress.Skipped : 0, SettingsProblem = _settingsProblem };
        using var writes = new SourceWrites(log, skipped, new SkippedSearch(text => TransferLog.SourceSkips(_log, source.Address, text)), _host);
        using var stream = new SourceStream(connection, log.Position.Offset, log.Position.Database, writes, () => _host.WallMs)
        {
            HasFieldTimes = true,
            CommandBytesMax = log.WriteBytesMax,
            Modules = modules,
            Trailing = trailing,
        };
        try
        {
            stream.Run();
        }
        catch (LongWriteException e)
        {
            // A full sync brings the same keys in pieces.
            log.Discard();
            log.Commit(log.Position with { Phase = SourcePhase.Connect });
            throw new SourceException($"{e.Message}, so all keys are copied anew");
        }
    }

    private ModuleSettingsCheck CheckModules(ServerAddress source)
    {
        var check = new ModuleSettingsCheck(isInUse => ServerModules.Read(source, isInUse), () => [ServerModules.Of(_host.Stats.Settings)], problem =>
        {
            if (problem.Length > 0 && problem != _settingsProblem)
            {
                TransferLog.SourceSettingsDiffer(_log, _order.Address, problem);
            }

            _settingsProblem = problem;
            _state.Progress = _state.Progress with { SettingsProblem = problem };
        });
        check.Run();
        return check;
    }

    /// <summary>As in Redis, the node's own files serve for TLS unless the settings name others.</summary>
    private ServerAddress AddressOf(Source source, ClusterSettings settings)
    {
        var address = new ServerAddress(source.Host, source.Port, settings.ForeignUser, settings.ForeignPassword);
        if (!settings.FollowsByTls)
        {
            return address;
        }

        _ = TlsOptions.TryParse(ByteText.Decode(settings.ForeignTls), out var tls);
        tls = tls.AuthorityFile.Length > 0 ? tls : tls with { AuthorityFile = _host.Setting("tls-ca-cert-file") ?? "" };
        tls = tls is { CertificateFile: "", KeyFile: "" }
            ? tls.WithNodeCertificate(_host.Setting("tls-cert-file") ?? "", _host.Setting("tls-key-file") ?? "") : tls;
        var names = CertificateNames.ListOf(_host.Setting("tls-expected-peer-name") ?? "");
        return address with { HasTls = true, Tls = tls with { ExpectedNames = names } };
    }

    /// <returns>Null: the file has had all keys.</returns>
    private TrailingKeys? Copy(PsyncConnection connection, SourceLog log, SkippedData? skipped, string id, long offset)
    {
        var copy = new FullSyncLoader(connection, log, skipped, _host.Level, log.WriteBytesMax, _directory);
        _state.Progress = new SourceProgress { IsConnected = true, Copy = copy, SettingsProblem = _settingsProblem };
        TransferLog.SourceCopyBegins(_log, log.Position.Address);
        try
        {
            copy.Run(id, offset, () => FullSyncLimit.RequireRoom(_host, log, _stopping.Token));
        }
        finally
        {
            _isStopped = copy.IsStopped;
        }

        foreach (var module in copy.ModuleNotes)
        {
            TransferLog.SourceSkips(_log, log.Position.Address, $"the module {module} has data that belongs to no key");
        }

        var keys = copy.Keys;
        if (TrailingKeys.EndOf(id, offset) is { } end)
        {
            return new TrailingKeys(end, _ => keys++, () => TransferLog.SourceCopied(_log, keys, copy.Bytes + end - offset, _order.Address));
        }

        TransferLog.SourceCopied(_log, keys, copy.Bytes, log.Position.Address);
        return null;
    }
}
