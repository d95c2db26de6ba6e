using System.Diagnostics;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Logs the beginning, the progress and the end of each compaction. One thread at a time.</summary>
internal sealed class CompactionLog(ILogger log)
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    private CompactionPhase _phase;
    private long _loggedAt;

    public void Note(CompactionStatus status)
    {
        var before = _phase;
        _phase = status.Phase;
        switch (status.Phase)
        {
            case CompactionPhase.Preparing:
                Log.CompactionBegins(log, status.OldFileBytes);
                break;
            case CompactionPhase.Copying or CompactionPhase.Swapping
                when status.Phase != before || Stopwatch.GetElapsedTime(_loggedAt) >= ProgressInterval:
                _loggedAt = Stopwatch.GetTimestamp();
                var progress = status.Progress;
                var left = progress.TimeLeft is { } time ? $"{(long)time.TotalSeconds} s" : "unknown";
                Log.Compacting(log, progress.Bytes, progress.TotalBytes, progress.Percent, left);
                break;
            case CompactionPhase.None:
                NoteEnd(status);
                break;
            default:
                break;
        }
    }

    private void NoteEnd(CompactionStatus status)
    {
        if (status.LastError is not { } reason)
        {
            Log.Compacted(log, status.OldFileBytes, status.NewFileBytes, (long)status.LastDuration.TotalMilliseconds);
        }
        else if (status.LastOutcome == CompactionOutcome.Cancelled)
        {
            Log.CompactionCancelled(log, reason);
        }
        else
        {
            Log.CompactionFailed(log, reason);
        }
    }
}
