using System.Diagnostics;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Transfer.Replicas;

namespace KvNode.Server.RedisFiles;

/// <summary>Writes Redis's files when Redis would, at a node that has taken its place. Backup jobs copy them, and Redis can start on them again.</summary>
/// <remarks>SAVE and BGSAVE also write the node's own backup, which has the users, settings and indexes too.</remarks>
internal sealed class RdbExport : IRdbExport
{
    private const string SaveRuns = "Background save already in progress";

    private readonly INodeControl _node;
    private readonly ExportOptions _redis;
    private readonly ExportFiles _files;
    private readonly ExportWriter _writer;
    private readonly SavePoints? _setBeforeStart;
    private readonly ExportSchedule _schedule = new(TimeProvider.System);
    private readonly ExportQueue _queue;

    // Its continuation runs inline, so that the client of SHUTDOWN gets an error before the process ends.
    private readonly TaskCompletionSource<string?> _stopError = new();
    private readonly Lock _lock = new();

    private ExportStatus _status = new();
    private bool _isSaveOrdered;
    private bool? _savesAtStop;

    private Task _syncing = Task.CompletedTask;

    // A power loss may have left holes in the increment of the last run, or the last new base has failed.
    private bool _needsBase;

    // Stopwatch's time at which the schedule or a SAVE began to write a base; 0: neither does.
    private long _baseBegan;

    /// <summary>The node has replayed its log.</summary>
    public RdbExport(INodeControl node, ExportOptions redis, ExportFiles files)
    {
        (_node, _redis, _files) = (node, redis, files);
        _queue = new ExportQueue(_lock, node.Fail);
        _writer = new ExportWriter(node, files, redis.IsValkey);
        _setBeforeStart = SavePoints.In(node.Stats.Settings);
        try
        {
            files.Open();
            if (redis.IsOfNewNode)
            {
                files.NoteRole();
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.ExportFailed(node.Logger, e.Message);
        }

        // The start has counted the changes since the last backup, and the last export may be older.
        if (node.Stats.Entries.UnsavedChanges == 0 && files.AreNoted)
        {
            node.Stats.Entries.AddChanges(1);
        }
    }

    public ExportStatus Status
    {
        get
        {
            var status = Volatile.Read(ref _status) with { Error = _writer.Error, Gaps = _writer.Gaps };
            return Volatile.Read(ref _baseBegan) is not 0 and var began ? status with { IsRewriting = true, RewriteBegan = began } : status;
        }
    }

    public RdbFormat? Format => _files.Note.Format ?? (_redis.IsValkey ? RdbFormat.Valkey9 : null);

    public bool HasAppendOnlyFiles => Appended != ExportTargets.None || _files.HadAppendOnlyFiles;

    private SavePoints Points => SavePoints.In(_node.Stats.Settings) ?? _redis.SavePoints;

    private ExportTargets Dump => _files.HasDumpName ? ExportTargets.Dump : ExportTargets.None;

    /// <summary>Redis would start by the line in its file, so CONFIG SET can only add these files.</summary>
    private ExportTargets Appended =>
        _redis.IsAppendOnly || _node.Stats.Settings.Idle.GetValueOrDefault("appendonly") == "yes" ? ExportTargets.AppendOnly : ExportTargets.None;

    /// <summary>While the increment follows, the append-only files get a new base only when they have grown, as in Redis. A job may be copying them.</summary>
    private ExportTargets DueAppended =>
        _needsBase || _files.Increment is not { IsFollowing: true } increment || increment.KeepsTransactions != _writer.MayKeepTransactions
        || _redis.Rewrites.IsDue(_node.Stats.Settings, _files.BaseBytes, increment.AddedBytes)
            ? Appended : ExportTargets.None;

    /// <summary>Lets the append-only files have each write, from the node's first client on.</summary>
    /// <param name="hasLoaded">The node has just loaded Redis's files.</param>
    public async Task BeginAsync(bool hasLoaded)
    {
        if (Appended == ExportTargets.None)
        {
            return;
        }

        if (hasLoaded)
        {
            Task<AdminOutcome> first;
            lock (_lock)
            {
                first = _queue.Add(() => ExportAsync(ExportTargets.AppendOnly, _queue.Stopping));
            }

            _ = await first;
        }
        else if (_files.HadAppendOnlyFiles)
        {
            await ResumeAsync();
        }
    }

    public Task<AdminOutcome> SaveAsync()
    {
        lock (_lock)
        {
            return _isSaveOrdered ? Task.FromResult(new AdminOutcome(false, SaveRuns)) : _queue.Add(SaveWithBackupAsync);
        }
    }

    public AdminOutcome SaveLater(bool maySchedule)
    {
        lock (_lock)
        {
            var waits = _status.IsRewriting || _status.IsRewriteScheduled;
            if (_isSaveOrdered)
            {
                return new AdminOutcome(false, SaveRuns);
            }

            if (waits && !maySchedule)
            {
                return new AdminOutcome(
                    false, "Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.");
            }

            _isSaveOrdered = true;
            ShowSaving(true);
            _ = _queue.Add(SaveWithBackupAsync, OnEnded);
            return new AdminOutcome(true, waits ? "Background saving scheduled" : "Background saving started");
        }

        void OnEnded()
        {
            _isSaveOrdered = false;
            ShowSaving(false);
        }
    }

    public AdminOutcome RewriteLater()
    {
        lock (_lock)
        {
            if (_status.IsRewriting)
            {
                return new AdminOutcome(false, "Background append only file rewriting already in progress");
            }

            if (!_status.IsRewriteScheduled)
            {
                _status = _status with { IsRewriteScheduled = _isSaveOrdered, IsRewriting = !_isSaveOrdered, RewriteBegan = Stopwatch.GetTimestamp() };
                _ = _queue.Add(RewriteAsync, ended: () => _status = _status with { IsRewriteScheduled = false, IsRewriting = false });
            }

            return new AdminOutcome(true, $"Background append only file rewriting {(_status.IsRewriting ? "started" : "scheduled")}");
        }
    }

    public void PrepareShutdown(bool? saves, IClientControl client)
    {
        lock (_lock)
        {
            _savesAtStop = saves ?? _savesAtStop;
        }

        if (client is ClientState session && !client.Info.IsAtBalancerPort)
        {
            session.HoldUntilExit(_stopError.Task);
        }
    }

    /// <summary>A periodic job.</summary>
    public void Poll()
    {
        lock (_lock)
        {
            if (_syncing.IsCompleted && _files.Increment is { } increment)
            {
                _syncing = Task.Run(increment.Sync, CancellationToken.None);
            }

            if (!_queue.Last.IsCompleted || !_node.AdmitsClients || _schedule.IsResting)
            {
                return;
            }

            var hasNewLines = SavePoints.In(_node.Stats.Settings) is not null && _files.Note.SaveLines != _redis.SavePoints.Text;
            if (hasNewLines && _node.Status.LeaderId != 0)
            {
                _ = _queue.Add(ApplySaveLinesAsync);
            }
            else if (Appended == ExportTargets.None && _files.Increment is not null)
            {
                _ = _queue.Add(CloseIncrementAsync);
            }
            else if (FindDue() is not ExportTargets.None and var targets && !_writer.IsBlank)
            {
                ShowSaving(targets.HasFlag(ExportTargets.Dump));
                _queue.AddScheduled(end => RunScheduledAsync(targets, end), ended: () => ShowSaving(_isSaveOrdered));
            }
        }
    }

    /// <summary>Cancels all exports. A member then applies what its cluster has committed, so that its last export has that.</summary>
    public async Task BeginStopAsync()
    {
        await _queue.StopAsync();
        if (_node.Status is { Members.Count: > 1, LeaderId: not 0, Role: not RaftRole.Leader } && (!Points.IsEmpty || Appended != ExportTargets.None || _savesAtStop == true))
        {
            _ = await Task.WhenAny(_node.ReadBarrierAsync().AsTask(), Task.Delay(Limits.ExportCatchUpTimeMax, CancellationToken.None));
        }
    }

    /// <summary>Writes the last export. The node has handed over its leadership, and its engine has stopped.</summary>
    /// <param name="reason">The reason for which the process ends. Null: it does not, or its store is not to be trusted.</param>
    /// <returns>False: the export has failed.</returns>
    public async Task<bool> EndStopAsync(string? reason)
    {
        await _queue.Last;
        _writer.HasEngineStopped = true;

        // Redis's append-only files have every write, even after SHUTDOWN NOSAVE.
        var saves = _savesAtStop ?? _redis.SavesAt(reason);
        var targets = Appended | ((saves ?? !Points.IsEmpty) ? Dump : ExportTargets.None);
        var outcome = new AdminOutcome(true, "");
        if (reason is not null && targets != ExportTargets.None && _node.AdmitsClients && (saves == true || !_writer.IsBlank))
        {
            outcome = await _writer.WriteAsync(targets, follows: Appended != ExportTargets.None, CancellationToken.None);
        }

        // The earlier base and its increment have every write too.
        outcome = outcome with { Ok = outcome.Ok || (targets == ExportTargets.AppendOnly && _files.Increment is { IsFollowing: true }) };
        _ = await CloseIncrementAsync();
        if (!outcome.Ok)
        {
            Log.StoppedWithoutExport(_node.Logger, _writer.Error);
        }

        _stopError.SetResult(outcome.Ok ? null : $"the node has stopped and keeps all writes, but {outcome.Detail}");
        return outcome.Ok;
    }

    private async Task ResumeAsync()
    {
        // A single node applies the last entries of its log only as a leader, and the increment has them already.
        if (_node.Status.Members.Count == 1)
        {
            _ = await _node.ReadBarrierAsync();
        }

        try
        {
            await Task.Run(() => _files.Resume(_node.ClusterId, _node.State.Replicas.OpenTap, _writer.MayKeepTransactions), CancellationToken.None);
            _needsBase = _files.Increment?.WasAppendedTo == true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.ExportFailed(_node.Logger, e.Message);
        }
    }

    private async Task<AdminOutcome> CloseIncrementAsync()
    {
        await Task.Run(_files.CloseIncrement, CancellationToken.None);
        return new AdminOutcome(true, "");
    }

    private ExportTargets FindDue()
    {
        var dump = _schedule.IsDue(Points, _node.Stats.Entries.UnsavedChanges) ? Dump : ExportTargets.None;

        // A new increment may need an entry of the log, and so a leader.
        return _node.Status.LeaderId == 0 ? dump : dump | DueAppended;
    }

    private void ShowSaving(bool isSaving)
    {
        Volatile.Write(ref _node.Stats.SaveBegan, isSaving ? Stopwatch.GetTimestamp() : 0);
        Volatile.Write(ref _node.Stats.IsSaving, isSaving ? 1 : 0);
    }

    private Task<AdminOutcome> SaveWithBackupAsync() => PersistenceCommands.CountSaveAsync(_node.Stats, async () =>
    {
        var export = await ExportAsync(Dump | DueAppended, _queue.Stopping);
        var backup = await _node.SnapshotAsync();
        return export.Ok ? backup : export;
    });

    private Task<AdminOutcome> RunScheduledAsync(ExportTargets targets, CancellationToken end) =>
        targets.HasFlag(ExportTargets.Dump) ? PersistenceCommands.CountSaveAsync(_node.Stats, () => ExportAsync(targets, end)) : ExportAsync(targets, end);

    private async Task<AdminOutcome> RewriteAsync()
    {
        lock (_lock)
        {
            _status = _status with { IsRewriteScheduled = false, IsRewriting = true, RewriteBegan = Stopwatch.GetTimestamp() };
        }

        await PersistenceCommands.ShrinkAsync(_node);
        var outcome = await ExportAsync(ExportTargets.AppendOnly, _queue.Stopping);
        lock (_lock)
        {
            _status = _status with { LastRewriteSeconds = (long)Stopwatch.GetElapsedTime(_status.RewriteBegan).TotalSeconds };
        }

        return outcome;
    }

    /// <returns>False: there is no stream for replicas, and the log has not taken the entry that begins it.</returns>
    private async Task<bool> BeginStreamAsync() => _node.State.Sink is not null || await _node.State.Feature<ReplicasFeature>().Feeds.FindStreamAsync() is not null;

    private async Task<AdminOutcome> ExportAsync(ExportTargets targets, CancellationToken end)
    {
        var follows = targets.HasFlag(ExportTargets.AppendOnly) && Appended != ExportTargets.None;
        if (follows && !await BeginStreamAsync() && targets.HasFlag(ExportTargets.Dump))
        {
            // The dump needs no entry of the log.
            (targets, follows) = (ExportTargets.Dump, false);
        }

        var began = Stopwatch.GetTimestamp();
        AdminOutcome outcome;
        try
        {
            Volatile.Write(ref _baseBegan, follows ? began : 0);
            outcome = await _writer.WriteAsync(targets, follows, end);
        }
        finally
        {
            Volatile.Write(ref _baseBegan, 0);
        }

        lock (_lock)
        {
            _schedule.Rest(Stopwatch.GetElapsedTime(began), hasFailed: !outcome.Ok);
            if (targets.HasFlag(ExportTargets.AppendOnly))
            {
                _status = _status with { HasRewriteFailed = !outcome.Ok };
                _needsBase = !outcome.Ok;
            }

            if (outcome.Ok && targets.HasFlag(ExportTargets.Dump))
            {
                _schedule.NoteSaved();
            }
        }

        return outcome;
    }

    /// <summary>The value of CONFIG SET survives a restart. As for other settings of the cluster, a line that has changed since replaces it.</summary>
    private async Task<AdminOutcome> ApplySaveLinesAsync()
    {
        var text = _redis.SavePoints.Text;
        var command = CommandArgs.Encode("CONFIG"u8.ToArray(), "SET"u8.ToArray(), "save"u8.ToArray(), Encoding.ASCII.GetBytes(text));
        var isLineNewer = _files.Note.SaveLines is not null && SavePoints.In(_node.Stats.Settings) == _setBeforeStart;
        var isApplied = !isLineNewer || await _node.ProposeAsync(command) is [(byte)'+', ..];
        if (isApplied)
        {
            await Task.Run(() => _files.NoteSaveLines(text), CancellationToken.None);
        }

        return new AdminOutcome(isApplied, "");
    }
}
