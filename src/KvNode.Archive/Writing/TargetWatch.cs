using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Native;
using Microsoft.Extensions.Logging;

namespace KvNode.Archive.Writing;

/// <summary>Each node's look at its target, for states in which each upload succeeds and the archive is still not the one that the operator believes in.</summary>
/// <remarks>One thread, which may block for as long as the target likes. Any thread may read the problem.</remarks>
internal sealed class TargetWatch(KeyedStore store, IArchiveSource source, string dataDirectory, ArchiveLosses losses, ILogger log)
{
    private volatile string? _ofFollower;
    private volatile string? _ofMount;
    private volatile string? _ofPredecessor;
    private (SegmentRun? Run, long AtMs, TimeSpan Pause)? _looked;

    // The leader's status at the first look that failed.
    private ArchiveStatus? _missed;

    // The time of a follower's first look under this leader, and the time that the leader had told at its last look.
    private (long SinceMs, long UntilMs)? _followed;
    private bool _hasJudgedDisk;

    /// <summary>Null while all is well.</summary>
    public string? Problem => _ofMount ?? _ofFollower ?? _ofPredecessor;

    /// <summary>The leader or the key has changed, so the next step looks at once.</summary>
    public void Forget() => (_looked, _ofFollower, _missed, _followed) = (null, null, null, null);

    public void StepAsLeader(SegmentRun run)
    {
        if (!IsDue(run))
        {
            return;
        }

        var pause = ArchiveLimits.TargetCheckInterval;
        if (HistoryLabel.TryReadSound(store, run.History) is { } label)
        {
            var isNew = label.Parent == 0 && run.History.Branch == 1 && !source.HasPassed(label.BegunMs, ArchiveLimits.PredecessorWarningTime);
            var clock = source.ClockSteps;
            _ofPredecessor = isNew ? Predecessor.Find(store, run.History, label with { BegunMs = clock.WallOf(label.BegunMs) }, clock.WallOf(source.TimeMs)) : null;

            // The other history must have been silent for a while.
            pause = source.HasPassed(label.BegunMs, pause) ? pause : ArchiveLimits.Interval;
            Compare(run.History, label);
        }

        _looked = (run, source.TimeMs, pause);
    }

    /// <summary>Finds out whether this node could go on where the leader is.</summary>
    /// <remarks>The first look after an election proves nothing. A former leader still knows its own status, which a directory of its own satisfies,
    /// and the index may stay the same until somebody writes. But the leader moves the archive's time at each upload, also without a write.
    /// So the follower looks after each upload, until it has found a time that only the new leader can have written.</remarks>
    /// <param name="told">The leader's status; null: none is known.</param>
    public void StepAsFollower(ArchiveStatus? told)
    {
        _ofPredecessor = null;
        if (told is not { Index: > 0 } || told.UntilMs == _followed?.UntilMs || !IsDue(run: null))
        {
            return;
        }

        var expected = _missed ?? told;
        string? problem;
        try
        {
            problem = FollowerProblem(Math.Min(expected.Index, told.Index), Math.Min(expected.UntilMs, told.UntilMs));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            problem = e.Message;
        }

        // One failure may come from the cache of a file system, or from a change of leader.
        _ofFollower = _missed is null ? null : problem;
        _missed = problem is null ? null : expected;
        var sinceMs = _followed?.SinceMs ?? source.TimeMs;
        var isShared = expected.UntilMs - sinceMs >= ArchiveLimits.Interval.TotalMilliseconds;
        var pause = isShared ? ArchiveLimits.TargetCheckInterval : TimeSpan.Zero;
        _followed = (sinceMs, told.UntilMs);
        _looked = (null, source.TimeMs, problem is null ? pause : ArchiveLimits.Interval);
    }

    private bool IsDue(SegmentRun? run) => _looked is not var (lookedRun, atMs, pause) || lookedRun != run || source.HasPassed(atMs, pause);

    private string? FollowerProblem(ulong archived, long untilMs)
    {
        var history = Histories.NewestOf(store, source.Cluster);

        // The leader notes the end only after a run of segments, which is long on a slow line.
        if (LogEnd.TryRead(store, history) is not { } end
            || ((end.Last.Index < archived || end.UntilMs < untilMs)
                && !History.ListSegments(store, history, end.Last.Index + 1).Any(segment => segment.Last >= archived && segment.UntilMs >= untilMs)))
        {
            return $"{store.Location} does not have what the leader has archived. All nodes need the same --backup-to, and a directory must be one that they share";
        }

        if (store.KeyIdOf(LogEnd.NameIn(history)) is var key && key != store.KeyId)
        {
            return $"the leader's objects are {ArchiveKey.Describe(key)}, and this node's would be {ArchiveKey.Describe(store.KeyId)}. All nodes need the same --backup-key-file";
        }

        if (HistoryLabel.TryReadSound(store, history) is { } label)
        {
            Compare(history, label);
        }

        return null;
    }

    /// <summary>Compares the target with the node's note of it.</summary>
    private void Compare(HistoryId history, HistoryLabel label)
    {
        var isDirectory = !ObjectStore.IsS3(store.Location);
        var seen = new TargetNote(history, label.BegunMs, store.Location, isDirectory ? MountPoint.Of(store.Location) : "");
        var read = TargetNote.TryRead(dataDirectory);
        var noted = read is not null && read.Location == seen.Location && read.History.Cluster == history.Cluster ? read : seen;
        _ofMount = noted.Mount.Length > seen.Mount.Length
            ? $"{noted.Mount} is not mounted any more, so the archive goes to the disk of {seen.Mount}. If that is meant, delete {Path.Join(dataDirectory, TargetNote.FileName)}"
            : null;
        if ((_ofMount is null ? seen : seen with { Mount = noted.Mount }) is var note && note != read)
        {
            note.Write(dataDirectory);
        }

        if (isDirectory && !_hasJudgedDisk && MountPoint.IsShared(store.Location, dataDirectory))
        {
            ArchiveLog.SameDisk(log, store.Location);
        }

        _hasJudgedDisk = true;
        if (history.Branch <= noted.History.Branch && label.BegunMs > noted.BegunMs)
        {
            losses.Report($"{store.Location} had a history of this cluster from {Moment.Text(source.ClockSteps.WallOf(noted.BegunMs))} on, "
                + $"and now has one from {Moment.Text(source.ClockSteps.WallOf(label.BegunMs))} on. "
                + "Was it emptied, or is its disk not mounted?");
        }
    }
}
