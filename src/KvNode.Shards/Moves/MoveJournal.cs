using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;
using Microsoft.Extensions.Logging;

namespace KvNode.Shards.Moves;

/// <summary>How far the leader's attempt is.</summary>
/// <param name="Backlog">Bytes that wait for the target.</param>
/// <param name="SecondsLeft">Until all keys are sent; -1: not known yet.</param>
/// <param name="HeardAtMs">The cluster's time at the target's last answer.</param>
/// <param name="Obstacle">Says why the attempt waits; empty: it does not.</param>
internal sealed record MoveProgress(long Job, long KeysSent, long BytesSent, long Backlog, int Percent, long SecondsLeft, long HeardAtMs, string Obstacle);

/// <summary>Writes the course of moves to the leader's log.</summary>
/// <param name="seen">The state that needs no line.</param>
internal sealed class MoveJournal(ILogger logger, MoveState seen)
{
    private const int ProgressMilliseconds = 10_000;

    private MoveState _seen = seen;
    private MoveAttempt? _attempt;
    private long _copyBeganMs;
    private long _progressAtMs;

    /// <returns>Null while no attempt runs.</returns>
    public MoveProgress? Note(MoveState state, MoveAttempt? attempt, long nowMs)
    {
        if (!ReferenceEquals(state, _seen))
        {
            NoteJobs(state);
            NoteImports(state);
            _seen = state;
        }

        _progressAtMs = attempt == _attempt ? _progressAtMs : nowMs;
        _copyBeganMs = attempt == _attempt && attempt?.Copy is not null ? _copyBeganMs : nowMs;
        _attempt = attempt;
        if (attempt is null)
        {
            return null;
        }

        var progress = ProgressOf(attempt, nowMs - _copyBeganMs);
        if (nowMs - _progressAtMs >= ProgressMilliseconds)
        {
            _progressAtMs = nowMs;
            var (slots, target) = (attempt.Order.Slots, ShardRecord.NameOf(attempt.Order.Target));
            if (progress.Obstacle.Length > 0)
            {
                ShardLog.MoveWaits(logger, slots, target, progress.Obstacle);
            }
            else
            {
                ShardLog.MoveGoesOn(logger, slots, target, progress.KeysSent, progress.Percent, progress.SecondsLeft);
            }
        }

        return progress;
    }

    private static MoveProgress ProgressOf(MoveAttempt attempt, long copyMs)
    {
        // The walk is ahead of the target by the backlog.
        var (sent, backlog) = (attempt.BytesConfirmed, attempt.Backlog);
        var walked = attempt.Copy is { IsWalkDone: true } ? 1 : attempt.Copy?.Fraction ?? 0;
        var made = sent + backlog;
        var fraction = made == 0 ? walked : walked * ((double)attempt.BytesDone / made);
        var secondsLeft = fraction > 0 ? (long)Math.Ceiling(copyMs / 1000.0 * (1 - fraction) / fraction) : -1;
        return new MoveProgress(attempt.Order.Id, attempt.Copy?.KeysSent ?? 0, sent, backlog, (int)(100 * fraction), secondsLeft, attempt.HeardAtMs, attempt.Obstacle);
    }

    private void NoteJobs(MoveState state)
    {
        foreach (var job in state.Jobs == _seen.Jobs ? [] : state.Jobs.Except(_seen.Jobs))
        {
            var target = ShardRecord.NameOf(job.Target);
            switch (job.Phase)
            {
                case JobPhase.Copying:
                    ShardLog.MoveBegins(logger, job.Slots, target);
                    break;
                case JobPhase.Queued when job.Attempt != 0:
                    ShardLog.MoveBeginsAnew(logger, job.Slots, target, job.Message);
                    break;
                case JobPhase.Success:
                    ShardLog.MoveDone(logger, job.Slots, target);
                    break;
                case JobPhase.Failed or JobPhase.Cancelled:
                    ShardLog.MoveEnded(logger, job.Slots, target, job.Message);
                    break;
                default:
                    break;
            }
        }
    }

    private void NoteImports(MoveState state)
    {
        foreach (var import in state.Imports.Values.Where(static import => !import.Slots.IsEmpty))
        {
            var before = _seen.Imports.GetValueOrDefault(import.Source);
            if (before?.Attempt == import.Attempt && before.IsOpen == import.IsOpen)
            {
                continue;
            }

            var source = ShardRecord.NameOf(import.Source);
            if (import.IsOpen)
            {
                ShardLog.ImportBegins(logger, import.Slots, source);
            }
            else if (import.Status == ImportStatus.Taken)
            {
                ShardLog.ImportTaken(logger, import.Slots, source);
            }
            else
            {
                ShardLog.ImportDropped(logger, import.Slots, source, import.Message);
            }
        }
    }
}
