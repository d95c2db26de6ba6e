using System.Diagnostics;
using System.Text;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Engine;
using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>
/// A node's part in continuous backup. While it leads, one thread uploads the log and another one the full backups. Otherwise it asks the leader
/// how far the archive is. A third thread checks the target. Nothing else ever waits for the target.
/// </summary>
internal sealed class Archiver(ArchiveOptions options, ILogger log) : IArchiveReport, IAsyncDisposable
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan IdleTick = TimeSpan.FromSeconds(1);

    private readonly IObjectStore _target = ObjectStore.Open(options.Location, options.Addressing);
    private readonly ArchiveAlarm _alarm = new(log, problem => ArchiveLog.Troubled(log, problem));
    private readonly ArchiveAlarm _attention = new(log, problem => ArchiveLog.NeedsAttention(log, problem));
    private readonly ArchiveLosses _losses = new(log);
    private readonly MemberSurvey _members = new();
    private readonly Signal _logWake = new();
    private readonly Signal _backupWake = new();
    private readonly Signal _checkWake = new();
    private Parts? _parts;
    private Func<ulong, bool, WriterWatch>? _watchWriter;
    private BootstrapWatch? _bootstrap;
    private Task _uploading = Task.CompletedTask;
    private Task _keeping = Task.CompletedTask;
    private Task _checking = Task.CompletedTask;
    private volatile ArchiveStatus _known = new(0, 0, 0, null);
    private volatile string? _logError;
    private volatile string? _backupError;
    private volatile string? _checkError;
    private volatile bool _isStopping;
    private volatile bool _isAskedToUpload;
    private long _leadsSince;

    private sealed record Parts(RaftEngine Engine, LogUploader Uploader, BackupKeeper Keeper, ArchiveChecks Checks);

    /// <summary>Asks for a member's <see cref="Status"/>. A member without an archive answers nothing.</summary>
    public static MemberQuestion Question { get; } = new("archive", ArgumentShape.None, firstRelease: "1.1.0");

    public bool IsPostponed => _parts is { Uploader.IsPostponed: true };

    public ArchiveStatus Status
    {
        get
        {
            var status = Progress;
            return status with { Error = status.Error ?? Concern };
        }
    }

    public (long Count, string Last) Losses => (_losses.Count, _losses.Last);

    /// <inheritdoc cref="IArchiveSource.VerifyState"/>
    /// <remarks>This project knows no keys, so by itself it only reads the bytes.</remarks>
    public Action<Stream, string> VerifyState { get; init; } = static (state, _) => state.CopyTo(Stream.Null);

    /// <inheritdoc cref="IArchiveSource.Shard"/>
    public Func<(ShardNote Note, bool IsSuspended)> Shard { get; init; } = static () => (ShardNote.OfWholeCluster, false);

    /// <summary>The cluster serves no slots, and imports none. Any thread.</summary>
    /// <remarks>Each new node of a Redis Cluster starts as such a cluster of one, and most then delete their state to become replicas.
    /// Nobody would ever continue or delete their histories, so a single node begins none in this state.</remarks>
    public Func<bool> IsSpare { get; init; } = static () => false;

    /// <summary>Says why the node must not change the target, because its cluster may be a copy; null: it may. Any thread.</summary>
    public Func<string?> Hold { get; init; } = static () => null;

    /// <summary>The cluster is a copy, and has no archive that could lack its entries. Any thread.</summary>
    public Func<bool> IsCopy { get; init; } = static () => false;

    /// <summary>Gives the free space that a full backup in a folder must leave for the node's store. Any thread.</summary>
    public Func<string, long> KeptFreeBytesIn { get; init; } = static _ => 0;

    /// <summary>The size of a segment of the node's Raft log.</summary>
    public long WalSegmentBytes { get; init; } = ArchiveLimits.SegmentBytesMax;

    public string Location => _target.Location;

    /// <summary>The <c>--join</c> list of a node with <c>--cluster-mode</c>; null for any other node.</summary>
    public string[]? ShardJoinList { get; init; }

    /// <summary>The node has stopped with entries that neither the archive nor a running leader is known to have.</summary>
    public bool HasLeftEntries { get; private set; }

    /// <summary>An upload is due when the log has grown by so much. The node keeps only a few segments of its log for the archive.
    /// If these are small, a later upload would find its entries gone, although the target is healthy.</summary>
    private long UploadBytes => Math.Min(ArchiveLimits.SegmentBytesMax, ArchiveLimits.WalSegmentsPerUploadMax * WalSegmentBytes);

    /// <summary>A problem that no upload shows.</summary>
    private string? Concern => Volatile.Read(ref _leadsSince) == 0 ? _parts?.Checks.Target.Problem
        : _parts?.Checks.Auditor.Finding is { IsPlanned: false } finding ? $"{finding.Text}. A new full backup follows"
        : _parts?.Checks.Target.Problem ?? _members.Problem ?? (_checkError is { } failure ? $"the archive could not be checked: {failure}" : null);

    /// <summary>The status without the <see cref="Concern"/>.</summary>
    private ArchiveStatus Progress
    {
        get
        {
            var known = _known;
            if (Volatile.Read(ref _leadsSince) is not (not 0 and var since) || _parts is not { } parts)
            {
                return known;
            }

            var run = parts.Uploader.Run;
            known = Merge(known, run);
            var late = TimeSpan.FromMilliseconds(Math.Min(parts.Engine.TimeMs - known.UntilMs, Stopwatch.GetElapsedTime(since).TotalMilliseconds));
            return known with
            {
                Error = _logError
                    ?? (late > ArchiveLimits.LateAfter ? $"{_target.Location} is {(long)late.TotalSeconds} s behind: it is slow or does not answer" : null)
                    ?? (_backupError is { } failure ? $"the full backup failed: {failure}" : null)
                    ?? (run is not null && parts.Keeper.HasGap(run) ? "the archive has a gap, and a full backup is under way to close it" : null),
            };
        }
    }

    /// <summary>The log is kept after this entry. Cheap; any thread.</summary>
    public ulong ArchivedIndex => (Volatile.Read(ref _leadsSince) == 0 ? null : _parts?.Uploader.Run?.End.Last.Index) ?? _known.Index;

    /// <param name="engine">Has started.</param>
    public void Start(RaftEngine engine, IReplicatedStateMachine machine, string dataDirectory)
    {
        var source = new EngineSource(engine, machine, dataDirectory, VerifyState, Shard);

        // The uploader goes on from the last segment in clear when the cluster gets its first key.
        var lenient = new KeyedStore(new HeldStore(_target, Hold), options.Keys) { AllowsUnencrypted = true };
        var strict = new KeyedStore(new HeldStore(_target, Hold), options.Keys);

        // Only full backups stop before the store's reserve. The log must reach the archive also while deletions use that reserve.
        var ofBackups = _target is DirectoryStore ? new DirectoryStore(Location) { KeptFreeBytesIn = KeptFreeBytesIn } : _target;
        var backups = new KeyedStore(new HeldStore(ofBackups, Hold), options.Keys);
        var uploader = new LogUploader(lenient, source, _losses, log) { IsSpare = () => IsSpare() && engine.Status.Members.Count == 1 };
        _watchWriter = (original, mayBranch) => new WriterWatch(lenient, source, uploader, original, mayBranch);
        var auditor = new BackupAuditor(strict, source, _losses, Leads, log);
        var parts = _parts = new Parts(
            engine,
            uploader,
            new BackupKeeper(backups, source, options, () => Leads() ? uploader.Run : null, () => auditor.Finding, _losses, log),
            new ArchiveChecks(strict, auditor, new TargetWatch(strict, source, dataDirectory, _losses, log)));
        engine.LeaderChanged += _ => _logWake.Set();
        _uploading = RunOnThread("archive-log", () => UploadLog(parts));
        _keeping = RunOnThread("archive-full", () => KeepBackups(parts));
        _checking = RunOnThread("archive-check", () => Check(parts));

        bool Leads() => !_isStopping && LeadingTerm(engine) != 0;
    }

    /// <summary>Empty nodes beside an archive may be a cluster that has lost all its disks. They must not serve an empty database in its place.</summary>
    /// <returns>Null: they may begin a cluster.</returns>
    public async Task<string?> ObjectToNewClusterAsync()
    {
        var watch = _bootstrap ??= new BootstrapWatch(new KeyedStore(_target, options.Keys), ShardJoinList);
        string? objection = null, failure = null;
        await RunOnThread("archive-look", () => failure = Attempt(() => objection = watch.Objection(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds())));
        return failure is not null ? $"it cannot tell whether {_target.Location} has a history: {failure}" : objection;
    }

    /// <returns>The history of a shard that has not left its Redis Cluster; null: there is none.</returns>
    /// <exception cref="IOException">The target cannot be read.</exception>
    public async Task<string?> FindShardAsync()
    {
        var store = new KeyedStore(_target, options.Keys);
        string? found = null, failure = null;
        await RunOnThread("archive-look", () => failure = Attempt(() => found = Histories.In(store)
            .Where(id => ShardNote.TryRead(store, id) is { HasLeft: false }).Select(id => $"{_target.Location}/{id}").FirstOrDefault()));
        return failure is null ? found : throw new IOException($"it cannot tell whether {_target.Location} has a shard's history: {failure}");
    }

    /// <inheritdoc cref="WriterWatch" path="/summary"/>
    /// <exception cref="IOException">The target cannot be read.</exception>
    public async Task<WriterFinding> WatchWriterAsync(ulong original, bool mayBranch, CancellationToken cancellation)
    {
        var watch = Volatile.Read(ref _watchWriter)?.Invoke(original, mayBranch) ?? throw new IOException("the archiver has not started");
        for (var clock = Stopwatch.StartNew(); ; await Task.Delay(ArchiveLimits.WriterWatchInterval, cancellation))
        {
            (WriterFinding? finding, string? failure) = (null, null);
            await RunOnThread("archive-look", () => failure = Attempt(() => finding = watch.Look(clock.Elapsed))).WaitAsync(cancellation);
            if (finding is not null || failure is not null)
            {
                return finding ?? throw new IOException($"{_target.Location} cannot be read: {failure}");
            }
        }
    }

    /// <summary>For the start of a node without <c>--backup-to</c>. The flag may have got lost.</summary>
    public static void WarnIfGivenUp(string dataDirectory, ILogger log)
    {
        if (TargetNote.TryRead(dataDirectory) is { } note)
        {
            ArchiveLog.GivenUp(log, note.Location, Path.Join(dataDirectory, TargetNote.FileName));
        }
    }

    /// <summary>Answers <see cref="MemberSurvey.Question"/>.</summary>
    public byte[] AnswerSurvey() => Encoding.UTF8.GetBytes(_parts?.Checks.Target.Problem ?? "");

    /// <summary>Answers <see cref="UploadHandOver.Question"/>.</summary>
    public byte[] AnswerHandOver() =>
        _parts?.Engine.Status is { } node && !_isStopping && node.FirstLogIndex <= ArchivedIndex + 1 ? UploadHandOver.Answer(node.AppliedIndex) : [];

    /// <summary>Takes the leader's <see cref="UploadRequest"/>.</summary>
    /// <returns>False: the log lacks that entry. A node that is still starting cannot tell yet.</returns>
    public bool TryAcceptUpload(ulong index)
    {
        if (_parts?.Engine.Status is { } node && (index < node.FirstLogIndex || index > node.LastLog.Index))
        {
            return false;
        }

        _isAskedToUpload = true;
        _logWake.Set();
        return true;
    }

    /// <summary>Once a second. It does not wait for the target.</summary>
    public void Poll(NodeStatus node)
    {
        if (_parts is not { } parts)
        {
            return;
        }

        _attention.Note(Concern, isOwn: Progress.Error is null);
        if (node.Role == RaftRole.Leader)
        {
            _alarm.Note(Progress.Error, isOwn: Concern is null);
            _members.Poll(parts.Engine, node);
            return;
        }

        // Both threads may hang in the target.
        Volatile.Write(ref _leadsSince, 0);
        parts.Keeper.Interrupt();
        _members.Forget();
        if (node.LeaderId != 0)
        {
            _ = AskLeaderAsync(parts.Engine, node.LeaderId);
        }
    }

    /// <summary>Gets all applied entries archived, or warns. No client of this node writes any more, and the engine still runs.</summary>
    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        _parts?.Keeper.Interrupt();
        _logWake.Set();
        _backupWake.Set();
        _checkWake.Set();
        var applied = _parts?.Engine.Status.AppliedIndex ?? 0;
        var timeout = Task.Delay(ArchiveLimits.LastUploadTimeout);
        _ = await Task.WhenAny(Task.WhenAll(_uploading, _keeping, _checking), Task.Delay(ArchiveLimits.StopTimeout));
        if (_parts is { Uploader.IsPostponed: false } parts && !NodeScope.Current.HasFailed && !(IsCopy() && Hold() is not null))
        {
            if (await ArchiveRestAsync(parts, applied, timeout) is { } problem)
            {
                ArchiveLog.LastSegmentMissing(log, problem);

                // A restored shard acknowledges no write before it begins its history.
                HasLeftEntries = ArchivedIndex > 0 || !Shard().IsSuspended;
            }
            else if (await NoteStopAsync(parts, applied, timeout) is { } failure)
            {
                ArchiveLog.StopNotNoted(log, failure);
            }
        }

        _target.Dispose();
    }

    /// <returns>0 when the node does not lead.</returns>
    private static ulong LeadingTerm(RaftEngine engine) => engine.Status is { Role: RaftRole.Leader } status ? status.Term : 0;

    private static void Sleep(Signal wake, TimeSpan time)
    {
        wake.Wait((int)time.TotalMilliseconds);
        wake.Reset();
    }

    private static Task RunOnThread(string name, Action work) => Task.Factory.StartNew(
        () =>
        {
            Thread.CurrentThread.Name = name;
            work();
        },
        CancellationToken.None,
        TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
        TaskScheduler.Default);

    /// <summary>A defect must not end the node either: it serves its clients without the archive.</summary>
    private static string? Attempt(Action work)
    {
        try
        {
            work();
            return null;
        }
        catch (Exception e)
        {
            return e is IOException or UnauthorizedAccessException or InvalidDataException ? e.Message : $"this is a defect of kvnode, please report it: {e}";
        }
    }

    private ArchiveStatus Merge(ArchiveStatus known, SegmentRun? run) => run is { End: var end }
        ? new ArchiveStatus(_parts!.Keeper.NewestMs(run) ?? known.FullBackupMs, end.Last.Index, end.UntilMs, null)
        : known;

    private void UploadForLeader(LogUploader uploader)
    {
        if (Attempt(uploader.UploadRest) is { } problem)
        {
            ArchiveLog.NotUploadedForLeader(log, problem);
        }

        _isAskedToUpload = false;
        uploader.Forget();
    }

    private void UploadLog(Parts parts)
    {
        while (!_isStopping)
        {
            if (LeadingTerm(parts.Engine) is not 0 and var term)
            {
                Lead(parts, term);
            }
            else if (_isAskedToUpload)
            {
                UploadForLeader(parts.Uploader);
            }
            else
            {
                Sleep(_logWake, IdleTick);
            }
        }
    }

    private void Lead(Parts parts, ulong term)
    {
        var (engine, uploader, keeper, _) = parts;
        var (dueMs, dueBytes, pauses) = (0L, 0L, new Backoff(Tick, ArchiveLimits.Interval));
        (_logError, _backupError) = (null, null);
        for (; !_isStopping && LeadingTerm(engine) == term; Sleep(_logWake, Tick))
        {
            if (uploader.IsPostponed)
            {
                // The archive is not late meanwhile, and the first upload is due as soon as the wait ends.
                Volatile.Write(ref _leadsSince, 0);
                dueMs = 0;
                continue;
            }

            _ = Interlocked.CompareExchange(ref _leadsSince, Stopwatch.GetTimestamp(), 0);
            if (Hold() is { } reason)
            {
                // Most checks end within a moment.
                _logError = IsCopy() || Stopwatch.GetElapsedTime(Volatile.Read(ref _leadsSince)) > ArchiveLimits.Interval ? reason : null;
                continue;
            }

            var (beganMs, bytes, run) = (Environment.TickCount64, engine.Metrics.LogBytesWritten, uploader.Run);
            if (beganMs < dueMs && bytes < dueBytes)
            {
                continue;
            }

            var isDone = false;
            _known = Merge(_known, run);
            _logError = Attempt(() => isDone = uploader.Upload());
            (dueMs, dueBytes) = isDone
                ? (beganMs + (long)ArchiveLimits.Interval.TotalMilliseconds, bytes + UploadBytes)
                : (Environment.TickCount64 + (long)pauses.Next().TotalMilliseconds, long.MaxValue);
            if (isDone)
            {
                pauses.Reset();
            }

            if (uploader.Run != run)
            {
                _backupWake.Set();
                _checkWake.Set();
            }
        }

        // There may be no next leader: the cluster stops, or has lost its majority. After a failure, the next leader or this node's stop tries again.
        keeper.Interrupt();
        if (Hold() is null)
        {
            _ = Attempt(uploader.UploadLast);
        }

        _known = Merge(_known, uploader.Run);
        Volatile.Write(ref _leadsSince, 0);
        uploader.Forget();
    }

    /// <returns>Why entries up to <paramref name="applied"/> may be missing in the archive, or null.</returns>
    private async Task<string?> ArchiveRestAsync(Parts parts, ulong applied, Task timeout)
    {
        if (ArchivedIndex >= applied || await UploadHandOver.LeaderTakesAsync(parts.Engine, applied))
        {
            return null;
        }

        string? problem = null;
        var isDone = await Task.WhenAny(_uploading, timeout) != timeout
            && await Task.WhenAny(RunOnThread("archive-rest", () => problem = Attempt(parts.Uploader.UploadRest)), timeout) != timeout;
        return isDone ? problem : $"{_target.Location} did not take them within {ArchiveLimits.LastUploadTimeout.TotalSeconds} s";
    }

    /// <returns>Why the archive may lack the note, or null.</returns>
    private async Task<string?> NoteStopAsync(Parts parts, ulong applied, Task timeout)
    {
        var node = parts.Engine.Status;
        var members = node.Members.Select(member => (member.Id, member.Voter && node.VoterSets.Count(static voters => voters.Count > 0) <= 1));
        var note = new StopNote(node.NodeId, applied, node.LastLog.Index, Math.Max(parts.Engine.TimeMs, _known.UntilMs), [.. members]);
        string? problem = null;
        var writing = RunOnThread("archive-stop", () => problem = Attempt(() => parts.Uploader.NoteStop(note)));
        return await Task.WhenAny(writing, timeout) == writing ? problem : $"{_target.Location} does not answer";
    }

    private void KeepBackups(Parts parts)
    {
        var (dueMs, pauses) = (0L, new Backoff(IdleTick, ArchiveLimits.BackupRetryPauseMax));
        for (; !_isStopping; Sleep(_backupWake, IdleTick))
        {
            if (parts.Uploader.Run is null)
            {
                // The target or the leadership is lost. The next run needs no pause.
                dueMs = 0;
            }
            else if (Environment.TickCount64 >= dueMs)
            {
                _backupError = Attempt(() =>
                {
                    if (parts.Keeper.Step())
                    {
                        parts.Checks.Ask();
                        _checkWake.Set();
                    }
                });
                dueMs = _backupError is null ? 0 : Environment.TickCount64 + (long)pauses.Next().TotalMilliseconds;
                if (_backupError is null)
                {
                    pauses.Reset();
                }
            }
        }
    }

    private void Check(Parts parts)
    {
        for (var isStartNoted = false; !_isStopping; Sleep(_checkWake, _checkError is null ? IdleTick : ArchiveLimits.Interval))
        {
            var node = parts.Engine.Status;
            isStartNoted = isStartNoted || Attempt(() => parts.Uploader.NoteStart(node.NodeId)) is null;
            var leads = node.Role == RaftRole.Leader;
            var run = leads ? parts.Uploader.Run : null;
            var told = leads || node.LeaderId == 0 ? null : _known;
            _checkError = Attempt(() => parts.Checks.Step(node.Term, run, told));
        }
    }

    private async Task AskLeaderAsync(RaftEngine engine, ulong leader)
    {
        if (await engine.AskHostAsync(leader, Question.Encode()) is { } answer)
        {
            var told = ArchiveStatus.TryDecode(answer);

            // A leader that has just started knows less.
            _known = told is { Index: > 0 } ? told : _known with { Error = told is null ? "the leader does not archive: it has no --backup-to" : told.Error };
            _alarm.Note(told is null ? _known.Error : null, isOwn: false);
        }
    }
}
