namespace KvNode.Server.Admin;

/// <summary>CLIENT PAUSE: this node's clients wait with all their commands, or with their writes. The node may have a pause of its own, and at the same
/// time the <see cref="ClusterPause"/>, which holds only writes.</summary>
/// <remarks>Any thread.</remarks>
internal sealed class ClientPause
{
    private readonly Lock _lock = new();
    private volatile Pause? _pause;

    /// <summary>There is a pause, or was one until a moment ago.</summary>
    public bool IsOn => _pause is not null;

    /// <summary>The rest of the cluster's pause; 0: there is none.</summary>
    public long ClusterMs => Math.Max(0, (_pause?.ClusterEndMs ?? 0) - Environment.TickCount64);

    /// <summary>Begins a pause of this node. One that is under way is neither made shorter nor weaker.</summary>
    public void Begin(long milliseconds, bool holdsAll)
    {
        lock (_lock)
        {
            var clusterEndMs = _pause?.ClusterEndMs ?? 0;
            var before = _pause is { } old && old.OwnEndMs > Environment.TickCount64 ? old : null;
            var endMs = Math.Max(EndAfter(milliseconds), before?.OwnEndMs ?? 0);
            Replace(new Pause(endMs, holdsAll || before is { HoldsAll: true }, clusterEndMs));
        }
    }

    /// <summary>Ends the pause of this node.</summary>
    public void End()
    {
        lock (_lock)
        {
            Replace(new Pause(OwnEndMs: 0, HoldsAll: false, _pause?.ClusterEndMs ?? 0));
        }
    }

    /// <summary>Sets <see cref="ClusterMs"/>.</summary>
    public void FollowCluster(long milliseconds)
    {
        lock (_lock)
        {
            Replace(new Pause(_pause?.OwnEndMs ?? 0, _pause is { HoldsAll: true }, EndAfter(milliseconds)));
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

        var nowMs = Environment.TickCount64;
        if (pause.EndMs > nowMs)
        {
            return writes || pause.ReadsEndMs > nowMs;
        }

        lock (_lock)
        {
            _pause = ReferenceEquals(_pause, pause) ? null : _pause;
        }

        return false;
    }

    /// <summary>Completes when the pause is over, or has changed.</summary>
    /// <param name="writes">The command that waits may change something.</param>
    /// <returns>True: there may be another one.</returns>
    /// <exception cref="OperationCanceledException">The client is gone.</exception>
    public async ValueTask<bool> WaitAsync(bool writes, CancellationToken gone)
    {
        if (_pause is { } pause && (writes ? pause.EndMs : pause.ReadsEndMs) - Environment.TickCount64 is > 0 and var rest)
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

    private static long EndAfter(long milliseconds)
    {
        var nowMs = Environment.TickCount64;
        return milliseconds > long.MaxValue - nowMs ? long.MaxValue : nowMs + milliseconds;
    }

    // Under the lock.
    private void Replace(Pause next)
    {
        var before = _pause;
        _pause = next.EndMs > Environment.TickCount64 ? next : null;
        before?.Over.TrySetResult();
    }

    private sealed record Pause(long OwnEndMs, bool HoldsAll, long ClusterEndMs)
    {
        public long EndMs => Math.Max(OwnEndMs, ClusterEndMs);

        public long ReadsEndMs => HoldsAll ? OwnEndMs : 0;

        public TaskCompletionSource Over { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
