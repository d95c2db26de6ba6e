using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary>An archive as the source of a restore: finds the backup and the entries that lead to the wanted moment, and verifies them.</summary>
internal sealed class ArchiveSource(RestoreOptions options, TextWriter output) : IRestoreSource
{
    private readonly KeyedStore _store = OpenStore(options, output);

    // --to-time by the cluster's time.
    private long? _toMs;
    private RestorePlan? _plan;

    public static KeyedStore OpenStore(RestoreOptions options, TextWriter output) =>
        new(ObjectStore.Open(options.From, options.Addressing, output), BackupKeyFile.Read(options.KeyFile)) { AllowsUnencrypted = options.AllowsUnencrypted };

    /// <summary>A second call reads nothing.</summary>
    public RestorePlan Verify() => _plan ??= Plan();

    public void Dispose() => _store.Dispose();

    private RestorePlan Plan()
    {
        var history = Choose();
        output.WriteLine($"history {history.Id} has {history.Coverage}");
        _toMs = options.ToTimeMs is { } wallMs ? MomentOf(history, wallMs) : null;
        var range = RangeOf(history);
        if (history.End is null && options is { ToTimeMs: null, BeforeEntry: null })
        {
            output.WriteLine($"WARNING: {_store.Location}/{LogEnd.NameIn(history.Id)} is missing, so the last segments may be missing too");
        }

        if (options is { ToTimeMs: null, BeforeEntry: null })
        {
            output.WriteLine(CleanStop.Describe(history));
        }

        var (backup, verified) = FirstSound(BackupsOf(range));
        if (_toMs is not null && history.Clock.With(verified.Steps) != history.Clock)
        {
            throw new MomentNotFoundException(
                $"{_store.Location}/{ClockNote.NameIn(history.Id)} lacks a step of the cluster's clocks, so --to-time cannot find the moment. Use --before-entry");
        }

        var (last, logBytes) = VerifyEntries(history, backup, options.BeforeEntry - 1 ?? range.Last);
        output.WriteLine($"verified the backup of entry {backup.Position} and {last - backup.Position.Index} later entries");
        return new RestorePlan(verified)
        {
            LastIndex = last,
            Entries = history.EntriesAfter(backup, last),
            LogBytes = logBytes,
            History = history,
            OldClusterMs = Histories.LatestMsOfFamily(history),
        };
    }

    private History Choose()
    {
        var chosen = Histories.Choose(_store, options.History, options.ToTimeMs);
        var index = options.BeforeEntry ?? options.SkippedEntry.Index;
        var named = Histories.Named(_store, options.History);
        if (named is [_])
        {
            return chosen;
        }

        var all = Histories.LoadAll(_store).FindAll(history => named.Contains(history.Id));
        var others = all.FindAll(history => history.Id != chosen.Id);
        if (options.ToTimeMs is null && index > 0)
        {
            // A restored cluster gives the indexes behind the restored entry to other writes.
            if (others.Exists(other => other.Ranges.Exists(range => range.First < index && index <= range.Last)))
            {
                throw new HistoryChoiceException($"an earlier history in {_store.Location} has an entry {index}", all);
            }
        }

        others.ForEach(other => output.WriteLine($"not chosen, see --history: {Histories.Describe(other)}"));
        return chosen;
    }

    private long MomentOf(History history, long wallMs)
    {
        var moments = history.MomentsOf(wallMs);
        if (moments.Count == 1 || options.Occurrence is not null)
        {
            return moments[Math.Min(options.Occurrence ?? 1, moments.Count) - 1];
        }

        var choices = moments.Select((timeMs, i) => $"\n  --occurrence {i + 1}: {(history.Life.UntilMs - timeMs) / 1000} s before the history's end");
        throw new MomentNotFoundException(
            $"the clocks of {history.Id} have stepped back, so {Moment.Text(wallMs)} names {moments.Count} moments. Choose one:{string.Concat(choices)}");
    }

    private CoveredRange RangeOf(History history)
    {
        try
        {
            return _toMs is { } timeMs ? history.RangeAtTime(timeMs)
                : options.BeforeEntry is { } index ? history.RangeAtIndex(index - 1)
                : history.RangeAtEnd();
        }
        catch (InvalidDataException e)
        {
            if (options.ToTimeMs - history.ActiveUntilMs is > 0 and var aheadMs && aheadMs <= ArchiveLimits.LateAfter.TotalMilliseconds && CleanStop.TimeOf(history) is null)
            {
                throw new MomentNotFoundException($"{e.Message}. A write takes up to 10 seconds to reach the archive, so try again if that time has only just passed");
            }

            var isEndLost = options is { ToTimeMs: null, BeforeEntry: null } && history.Ranges.Count > 0;
            throw new MomentNotFoundException(e.Message + (isEndLost ? $". --before-entry {history.Ranges[^1].Last + 1} restores the newest state that is left" : ""));
        }
    }

    /// <summary>The backups from which the wanted state can be reached, the nearest first.</summary>
    private List<FullBackup> BackupsOf(CoveredRange range)
    {
        var backups = range.Backups.FindAll(backup => backup.Position.Index < (options.BeforeEntry ?? ulong.MaxValue) && backup.StateMs <= (_toMs ?? long.MaxValue));
        _ = backups.RemoveAll(backup => options.SkippedEntry != default && backup.Position.Index >= options.SkippedEntry.Index);
        backups.Reverse();
        return backups.Count > 0 ? backups : throw NothingToSkip();
    }

    private (FullBackup, VerifiedBackup) FirstSound(List<FullBackup> backups)
    {
        for (var i = 0; ; i++)
        {
            try
            {
                return (backups[i], VerifiedBackup.In(_store, backups[i], output));
            }
            catch (InvalidDataException e) when (i + 1 < backups.Count)
            {
                output.WriteLine($"WARNING: {e.Message}. The backup before it is used");
            }
        }
    }

    /// <param name="end">The last entry that may be wanted.</param>
    /// <returns>The last entry that is wanted, and the <see cref="RestorePlan.LogBytes"/>.</returns>
    private (ulong Last, long Bytes) VerifyEntries(History history, FullBackup backup, ulong end)
    {
        var (first, last) = (backup.Position.Index, backup.Position.Index);
        var progress = new RestoreProgress(output, "verifying the log", (long)(end - first), "entries");
        var bytes = 0L;
        var isSkipOpen = options.SkippedEntry != default;
        try
        {
            foreach (var entry in history.EntriesAfter(backup, end).TakeWhile(entry => entry.TimeMs <= (_toMs ?? long.MaxValue)))
            {
                isSkipOpen &= entry.Id != options.SkippedEntry;
                last = entry.Id.Index;
                bytes += entry.Payload.Length;
                progress.Note((long)(last - first));
            }
        }
        catch (InvalidDataException e)
        {
            throw new InvalidDataException($"{e.Message}. --before-entry {last + 1} restores the state before the damage", e);
        }

        return isSkipOpen ? throw NothingToSkip() : (last, bytes);
    }

    private MomentNotFoundException NothingToSkip() =>
        new($"--skip-entry: no entry {options.SkippedEntry} lies between a full backup of {_store.Location} and the moment to restore");
}
