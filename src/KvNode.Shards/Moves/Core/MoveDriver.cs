namespace KvNode.Shards.Moves.Core;

/// <summary>The decisions of a shard's leader about moves, without thread, clock or socket. It begins with the replicated state alone, so any new leader
/// can go on. One thread at a time.</summary>
/// <remarks>A replaced leader's driver may still run. That is safe: each step names its attempt, and an attempt belongs to the driver whose BEGIN made it.</remarks>
internal sealed class MoveDriver(IMoveHost host) : IDisposable
{
    // The own step that is on its way to the log.
    private (SourceStep Step, Task<long> Attempt)? _logging;
    private long _logAfterMs;

    // The import as it was when the source was heard last.
    private Import? _import;
    private long _importHeardMs;
    private Task _importDrop = Task.CompletedTask;

    /// <summary>Null while this leader runs none.</summary>
    public MoveAttempt? Attempt { get; private set; }

    /// <summary>Does what can be done now. The host calls it after each event, and some times a second.</summary>
    public void Poll()
    {
        WatchImport();
        TakeLogged();
        var job = host.State.Current;
        if (Attempt is { } attempt && (job is null || !job.IsAt(attempt.Number)))
        {
            if (!attempt.TryAbandon())
            {
                return;
            }

            Dispose();
        }

        if (job is not null && NextStep(job) is { } step && _logging is null && host.ElapsedMs >= _logAfterMs)
        {
            _logging = (step, host.LogAsync(step));
        }
    }

    public void Dispose()
    {
        Attempt?.Dispose();
        Attempt = null;
    }

    private SourceStep? NextStep(MoveJob job)
    {
        if (job.Phase == JobPhase.Trimming)
        {
            return null;
        }

        if (host.IsForgotten(job.Target))
        {
            return new SourceStep.End(job.Id, job.Attempt, Decision.Lost, Fails: true, "the target was forgotten");
        }

        if (Attempt is null && job.Phase == JobPhase.Sealed)
        {
            // The pieces are gone with the leader that made them.
            Attempt = new MoveAttempt(host, job, job.Attempt);
            Attempt.GiveUp(new MoveFailure("the source's leader has changed during the hand-over", IsFinal: false));
        }

        return Attempt is null ? new SourceStep.Begin(job.Id, job.Attempt) : Attempt.Poll(job);
    }

    private void TakeLogged()
    {
        if (_logging is not ({ } step, { IsCompleted: true } logged))
        {
            return;
        }

        _logging = null;
        var number = logged.GetAwaiter().GetResult();
        if (number == 0 || step is SourceStep.End { Decision: not Decision.Taken })
        {
            _logAfterMs = host.ElapsedMs + ShardLimits.MoveRetryMilliseconds;
        }
        else if (step is SourceStep.Begin && Attempt is null && host.State.Current is { Phase: JobPhase.Copying } job && job.Attempt == number)
        {
            Attempt = new MoveAttempt(host, job, number);
        }
    }

    /// <summary>Drops an import whose source is silent. The time counts from this leader's start, because a source cannot reach a shard without one.</summary>
    private void WatchImport()
    {
        var import = host.State.OpenImport;
        if (import != _import)
        {
            (_import, _importHeardMs) = (import, host.ElapsedMs);
        }
        else if (import is not null && _importDrop.IsCompleted && host.ElapsedMs - _importHeardMs >= ShardLimits.MoveSilenceSeconds * 1000L)
        {
            _importHeardMs += ShardLimits.MoveHeartbeatMilliseconds;
            _importDrop = host.LogAsync(
                new TargetStep.Drop(import.Source, import.Attempt, $"the target has not heard the source for {ShardLimits.MoveSilenceSeconds} seconds"));
        }
    }
}
