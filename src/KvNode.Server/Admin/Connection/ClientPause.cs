namespace KvNode.Server.Admin;

/// <summary>CLIENT PAUSE: this node's clients wait with all their commands, or with their writes.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class ClientPause
{
    private readonly Lock _lock = new();
    private volatile Pause? _pause;

    /// <summary>There is a pause, or was one until a moment ago.</summary>
    public bool IsOn => _pause is not null;

    /// <summary>Begins a pause. One that is under way is neither made shorter nor weaker.</summary>
    public void Begin(long milliseconds, bool holdsAll)
    {
        lock (_lock)
        {
            var now = Environment.TickCount64;
            var end = milliseconds > long.MaxValue - now ? long.MaxValue : now + milliseconds;
            var before = _pause is { } old && old.EndMs > now ? old : null;
            var next = new Pause(Math.Max(end, before?.EndMs ?? 0), holdsAll || before is { HoldsAll: true });
            _pause = next;
            before?.Over.TrySetResult();
        }
    }

    public void End()
    {
        lock (_lock)
        {
            var pause = _pause;
            _pause = null;
            pause?.Over.TrySetResult();
        }
    }

    /// <summary>Whether a command has to wait now.</summary>
    /// <param name="writes">It may change something.</param>
    public bool Holds(bool writes)
    {
        if (_pause is not { } pause)
        {
            return false;
        }

        if (pause.EndMs > Environment.TickCount64)
        {
            return writes || pause.HoldsAll;
        }

        lock (_lock)
        {
            _pause = ReferenceEquals(_pause, pause) ? null : _pause;
        }

        return false;
    }

    /// <summary>Completes when the pause is over, or has changed.</summary>
    /// <returns>True: there may be another one.</returns>
    /// <exception cref="OperationCanceledException">The client is gone.</exception>
    public async ValueTask<bool> WaitAsync(CancellationToken gone)
    {
        if (_pause is { } pause && pause.EndMs - Environment.TickCount64 is > 0 and var rest)
        {
            try
            {
                await pause.Over.Task.WaitAsync(TimeSpan.FromMilliseconds(Math.Min(rest, int.MaxValue)), gone);
            }
            catch (TimeoutException)
            {
                // The pause is over by itself.
            }
        }

        return IsOn;
    }

    private sealed record Pause(long EndMs, bool HoldsAll)
    {
        public TaskCompletionSource Over { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
