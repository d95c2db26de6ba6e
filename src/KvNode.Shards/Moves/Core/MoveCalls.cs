namespace KvNode.Shards.Moves.Core;

/// <summary>A step that waits for its answer.</summary>
/// <param name="ClockMs">The cluster's time when it was sent.</param>
internal readonly record struct MoveCall(TargetStep Step, long ClockMs, Task<TargetAnswer?> Answer);

/// <summary>The steps that are on their way to the target, in order. A link that breaks or falls silent is replaced.</summary>
internal sealed class MoveCalls(IMoveHost host, ulong target) : IDisposable
{
    private readonly Queue<MoveCall> _calls = new();
    private IMoveLink? _link;
    private long _heardMs = host.ElapsedMs;
    private long _pausedUntilMs;

    // The oldest call has been the oldest since then.
    private long _oldestSinceMs;

    // It grows while the target is slow, so that an answer of any delay arrives in the end.
    private long _timeoutMs = ShardLimits.MoveAnswerMilliseconds;

    /// <summary>Says why the last step has failed or must wait; empty: it has not.</summary>
    public string Obstacle { get; private set; } = "";

    public bool IsIdle => _calls.Count == 0;

    /// <summary>It is too early for another try.</summary>
    public bool IsPausing => host.ElapsedMs < _pausedUntilMs;

    /// <summary>The time since the last answer.</summary>
    public long SilentMs => host.ElapsedMs - _heardMs;

    public bool Awaits<TStep>()
        where TStep : TargetStep => _calls.Any(static call => call.Step is TStep);

    public void Ask(TargetStep step)
    {
        _oldestSinceMs = IsIdle ? host.ElapsedMs : _oldestSinceMs;
        _link ??= host.Connect(target);
        _calls.Enqueue(new MoveCall(step, host.ClockMs, _link.AskAsync(step)));
    }

    /// <param name="answer">Null: the call has failed. All later ones are forgotten, and the next one gets a new link.</param>
    /// <returns>False: the oldest call still waits, or there is none.</returns>
    public bool TryTake(out MoveCall call, out TargetAnswer? answer)
    {
        answer = null;
        if (!_calls.TryPeek(out call))
        {
            return false;
        }

        var (isOver, waitedMs) = (call.Answer.IsCompleted, host.ElapsedMs - _oldestSinceMs);
        if (!isOver && waitedMs < _timeoutMs)
        {
            return false;
        }

        _ = _calls.Dequeue();
        _timeoutMs = Math.Clamp(Math.Max(2 * waitedMs, _timeoutMs * 3 / 4), ShardLimits.MoveAnswerMilliseconds, ShardLimits.MoveSilenceSeconds * 1000L);
        answer = isOver ? call.Answer.GetAwaiter().GetResult() : null;
        if (answer is null)
        {
            Pause(isOver ? $"the target does not answer: {_link!.Problem}" : "the target does not answer");
            Dispose();
        }
        else
        {
            (_heardMs, _oldestSinceMs, Obstacle) = (host.ElapsedMs, host.ElapsedMs, "");
        }

        return true;
    }

    /// <summary>Forgets the calls, and lets the next one wait a little.</summary>
    public void Pause(string obstacle)
    {
        (Obstacle, _pausedUntilMs) = (obstacle, host.ElapsedMs + ShardLimits.MoveRetryMilliseconds);
        Forget();
    }

    /// <summary>The answers to the present calls are of no use.</summary>
    public void Forget() => _calls.Clear();

    public void Dispose()
    {
        _link?.Dispose();
        _link = null;
    }
}
