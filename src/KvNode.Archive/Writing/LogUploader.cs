using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Raft;
using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>Segments that this node writes one after the other, without a hole. Each run is another instance.</summary>
/// <param name="followsGap">Entries before it are lost to the archive.</param>
internal sealed class SegmentRun(HistoryId history, LogEnd end, bool followsGap)
{
    private volatile LogEnd _end = end;

    public HistoryId History => history;

    public bool FollowsGap => followsGap;

    /// <summary>The entry before its first segment.</summary>
    public ulong Start { get; } = end.Last.Index;

    /// <summary>Any thread.</summary>
    public LogEnd End
    {
        get => _end;
        set => _end = value;
    }
}

/// <summary>Brings committed entries to the archive. It keeps nothing that the next leader could not find there.</summary>
/// <remarks>One thread, which may block for as long as the target likes.</remarks>
internal sealed class LogUploader(IObjectStore store, IArchiveSource source, ArchiveLosses losses, ILogger log)
{
    // A target that can be read and not written would have the same lines logged at each retry.
    private readonly HashSet<string> _logged = new(StringComparer.Ordinal);
    private byte[]? _buffer;
    private volatile SegmentRun? _run;
    private volatile bool _hasPostponed;

    // The entry that the other members are asked to upload.
    private (ulong Index, long SinceMs) _awaited;

    // The history's note, and the key with which this run has written it.
    private ShardNote? _note;
    private (bool IsKnown, ulong? Id) _noteKey;

    // The steps of the clock that a run has written last, and with which key.
    private (SegmentRun Run, ClockSteps Steps, ulong? KeyId)? _clock;

    /// <summary>Null until the end of the archive is found, and after a failure. Any thread.</summary>
    public SegmentRun? Run => _run;

    /// <inheritdoc cref="Archiver.IsSpare"/>
    public Func<bool> IsSpare { get; init; } = static () => false;

    /// <summary>The cluster has no history, and needs none yet. Any thread.</summary>
    public bool IsPostponed => _hasPostponed && IsSpare();

    /// <summary>The next upload looks for the archive's end again, because another node may write there.</summary>
    public void Forget() => (_run, _buffer, _awaited) = (null, null, default);

    /// <summary>Archives all that is applied now.</summary>
    /// <returns>False: the node could not confirm that it has all committed entries, or it waits for another member's upload.</returns>
    public bool Upload() => Upload(leads: true);

    /// <summary>Archives all that is applied now, for a node that stops or has just stopped leading. It asks no other node.</summary>
    public void UploadLast()
    {
        var run = _run;
        RetryIfDraftIsDeleted(() =>
        {
            _run = run;
            _ = Upload(leads: false);
        });
    }

    /// <summary>Appends the applied entries that the archive lacks, for a stopping node of any role, or for a member that its leader has asked.</summary>
    /// <remarks>It writes only segments, which may overlap, so it disturbs no leader. It begins no history, branch or gap: that needs a quorum.</remarks>
    public void UploadRest() => RetryIfDraftIsDeleted(AppendRest);

    /// <summary>It writes nothing to a target that is not the cluster's archive. Any thread.</summary>
    public void NoteStop(StopNote note)
    {
        var history = Histories.NewestOf(store, source.Cluster);
        if (LogEnd.TryRead(store, history) is not null)
        {
            note.Write(store, history);
        }
    }

    /// <summary>Any thread.</summary>
    public void NoteStart(ulong node) => StopNote.Withdraw(store, Histories.NewestOf(store, source.Cluster), node);

    /// <summary>For a leader that does not upload yet. Any thread.</summary>
    /// <returns>Null: the history ends with an entry of this cluster.</returns>
    public string? FindForeignEntry(HistoryId history)
    {
        var end = FindEnd(history, out _);
        return source.TryCatchUp(mayWait: true) ? Conflict(history, end, source.SyncLast()) : throw new IOException("the leader has changed");
    }

    /// <summary>The next leader deletes all drafts. It does that once, when it resumes the archive.</summary>
    private static void RetryIfDraftIsDeleted(Action upload)
    {
        try
        {
            upload();
        }
        catch (FileNotFoundException)
        {
            upload();
        }
    }

    private void AppendRest()
    {
        var history = Histories.NewestOf(store, source.Cluster);
        var end = FindEnd(history, out var problem) ?? throw new IOException(problem ?? $"{store.Location} has no log of this cluster");
        var last = source.SyncLast();
        if (end.Last.Index <= last.Index && Conflict(history, end, last) is { } conflict)
        {
            throw new IOException($"{store.Location}/{history} cannot be continued: {conflict}");
        }

        if (source.ClockSteps is { All.IsEmpty: false } steps && end.Last.Index < last.Index)
        {
            ClockNote.Extend(store, history, steps);
        }

        while (end.Last.Index < last.Index)
        {
            end = TryAppend(history, end, last, untilMs: 0) ?? throw new IOException($"this node's log no longer has entry {end.Last.Index + 1}");
        }
    }

    private bool Upload(bool leads)
    {
        try
        {
            if (leads && _run is { } known && !IsUnchanged(known))
            {
                _run = null;
            }

            if ((_run ??= TryResume(leads)) is not { } run)
            {
                return false;
            }

            var nowMs = source.TimeMs;
            var isCurrent = source.TryCatchUp(mayWait: leads);
            var last = source.SyncLast();
            KeepClock(run);
            while (run.End.Last.Index < last.Index)
            {
                if (TryAppend(run.History, run.End, last, isCurrent ? nowMs : 0) is { } appended)
                {
                    run.End = appended;
                }
                else if (leads && TryPassMissing(run, last) is { } next)
                {
                    _run = run = next;
                }
                else
                {
                    isCurrent = false;
                    break;
                }
            }

            KeepNote(run.History);
            var end = isCurrent ? run.End with { UntilMs = Math.Max(run.End.UntilMs, nowMs) } : run.End;
            end.Write(store, run.History);
            run.End = end;
            _logged.Clear();
            return isCurrent;
        }
        catch
        {
            // The write may have arrived, or the target may come back with other content.
            (_run, _awaited) = (null, default);
            throw;
        }
    }

    /// <summary>A disk that is unmounted for a while takes every write, and none of them is there afterwards.</summary>
    private bool IsUnchanged(SegmentRun run)
    {
        var end = UnlessDamaged(() => LogEnd.TryRead(store, run.History));
        if (end is null)
        {
            ArchiveLog.Vanished(log, $"{store.Location}/{LogEnd.NameIn(run.History)}");
            losses.Add($"{store.Location}/{LogEnd.NameIn(run.History)} has vanished or is damaged");
        }

        return end == run.End;
    }

    /// <summary>A step is in the archive before its entry is, so a reader never takes a later entry for one of an earlier wall time.</summary>
    private void KeepClock(SegmentRun run)
    {
        var present = (run, Steps: source.ClockSteps, (store as KeyedStore)?.KeyId);
        if (!present.Steps.All.IsEmpty && _clock != present)
        {
            ClockNote.Extend(store, run.History, present.Steps);
            _clock = present;
        }
    }

    private void KeepNote(HistoryId history)
    {
        var key = (true, (store as KeyedStore)?.KeyId);
        if (ShardNote.After(_note, source.Shard.Note) is { } note && (note != _note || key != _noteKey))
        {
            note.Write(store, history);
            (_note, _noteKey) = (note, key);
        }
    }

    /// <summary>The node's log lacks the run's next entry, as after a snapshot. Another member may have it.</summary>
    /// <returns>The run that follows another member's segments, or a gap; null: those segments may still come.</returns>
    private SegmentRun? TryPassMissing(SegmentRun run, EntryId last)
    {
        var missing = run.End.Last.Index + 1;
        Invariant.Check(missing <= source.BeforeFirst.Index);

        // Before the look at the target: a member gives up its entries when it has uploaded them.
        var mayCome = source.AskMembersToUpload(missing);
        if (FindEnd(run.History, out _) is { } end && end.Last.Index >= missing)
        {
            return Conflict(run.History, end, source.SyncLast()) is { } conflict
                ? throw new IOException($"{store.Location}/{run.History} cannot be continued: {conflict}")
                : new SegmentRun(run.History, end, run.FollowsGap);
        }

        if (mayCome && _awaited.Index != missing)
        {
            _awaited = (missing, source.TimeMs);
            if (_logged.Add(nameof(ArchiveLog.AwaitsMembers)))
            {
                ArchiveLog.AwaitsMembers(log, missing);
            }
        }

        if (mayCome && !source.HasPassed(_awaited.SinceMs, ArchiveLimits.MemberUploadTimeout))
        {
            return null;
        }

        // The entries that are left cannot be restored without a full backup, and that will be a later one.
        if (_logged.Add(nameof(ArchiveLog.GapOpened)))
        {
            ArchiveLog.GapOpened(log, missing, store.Location);
            losses.Add($"the log gave up entry {missing} before it was archived");
        }

        return new SegmentRun(run.History, new LogEnd(last, Digest: 0, run.End.UntilMs), followsGap: true);
    }

    /// <param name="untilMs">Holds for the entry <paramref name="last"/>.</param>
    /// <returns>The end after one more segment; null: the node's log no longer has the next entry.</returns>
    private LogEnd? TryAppend(HistoryId history, LogEnd end, EntryId last, long untilMs)
    {
        var (before, _, knownUntilMs) = end;
        var entries = source.Read(before.Index + 1, last.Index, _buffer ??= GC.AllocateUninitializedArray<byte>(ArchiveLimits.SegmentBytesMax));
        if (entries.Count == 0)
        {
            return null;
        }

        var lateMs = source.TimeMs - Math.Max(knownUntilMs, entries[0].TimeMs) - ArchiveLimits.Interval.TotalMilliseconds;
        var urgency = Math.Clamp(lateMs / ArchiveLimits.MillisecondsPerUrgency, 0, DiskShare.UrgencyMax);
        var segment = Segment.Write(store, history, before.Term, entries, Math.Max(knownUntilMs, entries[^1].Id == last ? untilMs : 0), urgency);
        return new LogEnd(entries[^1].Id, LogEnd.DigestOf(entries[^1]), segment.UntilMs);
    }

    private SegmentRun? TryResume(bool leads)
    {
        var history = Histories.NewestOf(store, source.Cluster);
        var backup = History.ListBackups(store, history).LastOrDefault();
        var end = FindEnd(history, out var problem) ?? (backup is null ? null : new LogEnd(backup.Position, Digest: 0, UntilMs: 0));
        _hasPostponed = end is null && problem is null && IsSpare();
        if (_hasPostponed)
        {
            return null;
        }

        // After the look at the archive: a deposed leader finds entries there that it does not have, and must not take them for another history's.
        if (!source.TryCatchUp(mayWait: leads))
        {
            return null;
        }

        var last = source.SyncLast();
        problem ??= Conflict(history, end, last) ?? Conflict(backup?.Position, digest: 0, last);
        if (problem is not null)
        {
            if (_logged.Add(nameof(ArchiveLog.Branched)))
            {
                ArchiveLog.Branched(log, $"{store.Location}/{history}", problem);
                losses.Add($"{store.Location}/{history} cannot be continued: {problem}");
            }

            (history, end) = (history with { Branch = history.Branch + 1 }, null);
        }

        if (HistoryLabel.TryReadSound(store, history) is null)
        {
            // The copy may be a drill. Its history would look like the shard's next one.
            if (source.Shard.IsSuspended && end is null)
            {
                throw new IOException(ArchiveStatus.Suspended);
            }

            source.MakeLabel().Write(store, history);
        }

        // A directory that is gone looks empty. If it has come back since the first look, a new beginning would skip the entries after its end.
        if (end is null && (Histories.NewestOf(store, source.Cluster) != history || FindEnd(history, out _) is not null))
        {
            return null;
        }

        (_note, _noteKey) = (ShardNote.TryRead(store, history), default);

        DeleteDrafts(history);
        end ??= new LogEnd(last, Digest: 0, UntilMs: 0);
        if (_logged.Add(nameof(ArchiveLog.Archiving)))
        {
            ArchiveLog.Archiving(log, $"{store.Location}/{history}", end.Last.Index + 1);
        }

        return new SegmentRun(history, end, followsGap: false);
    }

    private LogEnd? FindEnd(HistoryId history, out string? problem)
    {
        problem = null;
        var end = UnlessDamaged(() => LogEnd.TryRead(store, history));

        // A leader may have ended between a segment and the note of it.
        if (History.ListSegments(store, history, (end?.Last.Index ?? 0) + 1).MaxBy(static segment => segment.Last) is not { } tail)
        {
            return end;
        }

        if (UnlessDamaged(() => tail.Read(store)) is not { Entries: [.., var entry] })
        {
            problem = $"{tail.Name} is damaged";
            return null;
        }

        return new LogEnd(entry.Id, LogEnd.DigestOf(entry), tail.UntilMs);
    }

    /// <summary>Two copies of a cluster can elect the same term at the same index, and a leader's first entry is empty. Only a write has a time and a proposer.
    /// So the comparison goes back to this log's last write before the archive's end.</summary>
    /// <returns>Null if the archive ends with this cluster's entries, or with ones that are too old to tell.</returns>
    private string? Conflict(HistoryId history, LogEnd? end, EntryId last)
    {
        if (Conflict(end?.Last, end?.Digest ?? 0, last) is var conflict && (conflict is not null || end is null))
        {
            return conflict;
        }

        var first = end.Last.Index;
        while (first > 1 && source.Read(first, first, buffer: default) is [{ Kind: not EntryKind.Normal }])
        {
            first--;
        }

        var segments = first == end.Last.Index ? [] : History.ListSegments(store, history, first - Math.Min(first, ArchiveLimits.SegmentEntriesMax));
        return segments.Where(segment => segment.Last >= first && segment.First <= end.Last.Index)
            .SelectMany(segment => UnlessDamaged(() => segment.Read(store))?.Entries ?? [])
            .Where(entry => entry.Id.Index >= first && entry.Id.Index <= end.Last.Index)
            .Select(entry => Conflict(entry.Id, LogEnd.DigestOf(entry), last))
            .FirstOrDefault(static found => found is not null);
    }

    /// <returns>Null if the archived entry is this cluster's, or too old to tell.</returns>
    private string? Conflict(EntryId? archived, ulong digest, EntryId last)
    {
        if (archived is not { } id)
        {
            return null;
        }

        var isOwn = id.Index <= last.Index
            && (source.TermOf(id.Index) is { } term ? term == id.Term : id.Term <= source.BeforeFirst.Term)
            && (digest == 0 || source.Read(id.Index, id.Index, buffer: default) is not [var entry] || LogEnd.DigestOf(entry) == digest);
        return isOwn ? null : $"it has an entry {id} that this cluster does not have";
    }

    private void DeleteDrafts(HistoryId history)
    {
        try
        {
            store.DeleteDrafts(history.LogFolder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // They are small, and the keeper of the backups warns of a target that refuses to delete.
        }
    }

    private static T? UnlessDamaged<T>(Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}
