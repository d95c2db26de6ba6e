using System.Diagnostics;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>Makes the full backups, and deletes what has expired. It decides by the archive's listing, so the schedule survives a change of leader.</summary>
/// <remarks>One thread, which may block for as long as the target likes. Any thread may read the properties and interrupt.</remarks>
/// <param name="currentRun">The uploader's; null when the node does not lead, or stops.</param>
/// <param name="currentFinding">The auditor's.</param>
internal sealed class BackupKeeper(
    IObjectStore store, IArchiveSource source, ArchiveOptions options, Func<SegmentRun?> currentRun, Func<Finding?> currentFinding, ArchiveLosses losses, ILogger log)
{
    private readonly Lock _gate = new();
    private SnapshotLease? _lease;
    private volatile Survey? _survey;
    private Finding? _heeded;
    private long _checkedMs;

    /// <param name="IsCovered">The end of the run can be restored.</param>
    private sealed record Survey(SegmentRun Run, long AtMs, List<FullBackup> Backups, List<Gap> Gaps, bool IsCovered)
    {
        public FullBackup? Newest => Backups.LastOrDefault();
    }

    private long HorizonMs => source.TimeMs - (long)TimeSpan.FromDays(options.KeepDays).TotalMilliseconds;

    /// <summary>When the newest full backup of a run's history began; 0: there is none. Null: it is not known yet.</summary>
    public long? NewestMs(SegmentRun run) => _survey is { } survey && survey.Run.History == run.History ? survey.Newest?.TakenMs ?? 0 : null;

    /// <summary>The run's entries cannot be restored until the next full backup, though earlier ones can.</summary>
    public bool HasGap(SegmentRun run) => _survey is { } survey && survey.Run == run ? survey is { IsCovered: false, Newest: not null } : run.FollowsGap;

    /// <summary>Does what is due.</summary>
    /// <returns>True after a full backup.</returns>
    public bool Step()
    {
        if (currentRun() is not { } run)
        {
            return false;
        }

        var finding = currentFinding() is { } found && found.DueMs <= source.TimeMs ? found : null;
        var history = MustSurvey(run) || (finding is not null && !ReferenceEquals(finding, _heeded)) ? Look(run) : null;
        _heeded = finding;
        var isDue = _survey is not { IsCovered: true, Newest: { } newest } || newest.Name == finding?.Newest
            || source.HasPassed(newest.TakenMs, TimeSpan.FromSeconds(options.EverySeconds));
        if (isDue)
        {
            // First, because a full target may need the room. A target that refuses to delete still gets its backup.
            _ = TryTidy(run, history ?? Look(run));
            Backup(run);
            history = Look(run);
        }

        if (history is not null && TryTidy(run, history) is { } problem)
        {
            ArchiveLog.NotDeleted(log, problem);
        }

        return isDue;
    }

    /// <summary>Ends a full backup that is under way. The store has no open snapshot afterwards, and none is opened while there is no run.</summary>
    public void Interrupt()
    {
        lock (_gate)
        {
            _lease?.Revoke("the node does not lead any more");
        }
    }

    private bool MustSurvey(SegmentRun run)
    {
        if (_survey is not { } survey || survey.Run != run || source.HasPassed(survey.AtMs, ArchiveLimits.SurveyInterval))
        {
            return true;
        }

        if (!source.HasPassed(_checkedMs, ArchiveLimits.BackupCheckInterval))
        {
            return false;
        }

        // Somebody may have emptied the target, or its disk may be unmounted.
        _checkedMs = source.TimeMs;
        return !History.ListBackups(store, run.History).SequenceEqual(survey.Backups);
    }

    private History Look(SegmentRun run)
    {
        // Before the listing, which then has all segments up to here.
        var archived = run.End.Last.Index;
        var history = History.List(store, run.History);
        _checkedMs = source.TimeMs;

        // A full backup may be complete before the log has come so far.
        var gaps = history.Gaps.FindAll(gap => gap.BeforeMs is not null && gap.First <= archived);
        var survey = new Survey(run, _checkedMs, history.Backups, gaps, history.Ranges is [.., var range] && range.Last >= archived);
        ReportLosses(_survey?.Run.History == run.History ? _survey : null, survey);
        _survey = survey;
        return history;
    }

    /// <summary>The auditor cares for the newest state. A lifecycle rule or a person takes older objects.</summary>
    private void ReportLosses(Survey? before, Survey now)
    {
        // Any leader may have deleted those before the newest backup that is old enough.
        var expired = options.KeepDays == 0 ? null : now.Backups.FindLast(backup => backup.TakenMs <= HorizonMs)?.Name;
        var gone = before?.Backups.Select(static backup => backup.Name).Except(now.Backups.Select(static backup => backup.Name), StringComparer.Ordinal);
        if (gone?.FirstOrDefault(name => string.CompareOrdinal(name, expired) > 0) is { } vanished)
        {
            losses.Report($"{store.Location}/{vanished} has vanished before --backup-keep-days were over. Does a lifecycle rule expire objects there?");
        }

        foreach (var gap in now.Gaps.Where(gap => before?.Gaps.Exists(known => known.First == gap.First) != true))
        {
            ArchiveLog.HasGap(log, $"{store.Location}/{now.Run.History}", gap.Text);
            if (before is { IsCovered: true })
            {
                losses.Add($"{store.Location}/{now.Run.History} has {gap.Text}");
            }
        }
    }

    private void Backup(SegmentRun run)
    {
        var (takenMs, began) = (source.TimeMs, Stopwatch.GetTimestamp());
        long clockMs;
        lock (_gate)
        {
            if (currentRun()?.History != run.History)
            {
                return;
            }

            (_lease, clockMs) = source.OpenSnapshot();
        }

        using var state = _lease;
        var backup = new FullBackup(run.History, state.Meta.Position, clockMs, takenMs).Write(store, state, state.EstimatedBytes);
        ArchiveLog.BackupWritten(log, backup.Position.Index, state.Meta.Count, backup.Bytes, (long)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
    }

    /// <returns>Null, or why something could not be deleted.</returns>
    private string? TryTidy(SegmentRun run, History history)
    {
        try
        {
            var expired = options.KeepDays == 0 ? [] : Retention.Expired(history, HorizonMs);
            foreach (var name in expired.TakeWhile(_ => currentRun() == run))
            {
                store.Delete(name);
            }

            if (currentRun() == run)
            {
                store.DeleteDrafts(run.History.FullFolder);
            }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }
}
