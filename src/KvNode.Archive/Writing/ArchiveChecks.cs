using KvNode.Archive.Format;

namespace KvNode.Archive.Writing;

/// <summary>The job of the archiver's third thread: the leader's audit, and each node's look at its target.</summary>
/// <remarks>One thread steps. Any thread may read the problem and ask for an audit.</remarks>
internal sealed class ArchiveChecks(KeyedStore store, BackupAuditor auditor, TargetWatch target)
{
    private (ulong Term, ulong? Key) _seen;
    private int _isAsked;

    public BackupAuditor Auditor => auditor;

    public TargetWatch Target => target;

    /// <summary>There is a new full backup.</summary>
    public void Ask() => Volatile.Write(ref _isAsked, 1);

    /// <param name="run">Null while the node does not lead, or has not found the archive's end.</param>
    /// <param name="told">The status that a follower knows; null on the leader.</param>
    public void Step(ulong term, SegmentRun? run, ArchiveStatus? told)
    {
        var seen = (Term: term, Key: store.KeyId);
        if (seen != _seen)
        {
            if (term != _seen.Term)
            {
                auditor.Forget();
            }

            _seen = seen;
            target.Forget();
            Ask();
        }

        if (run is null)
        {
            target.StepAsFollower(told);
            return;
        }

        try
        {
            target.StepAsLeader(run);
        }
        finally
        {
            // A full data directory must not hide damage.
            auditor.Step(run, isAsked: Interlocked.Exchange(ref _isAsked, 0) == 1);
        }
    }
}
