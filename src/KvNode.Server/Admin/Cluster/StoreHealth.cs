namespace KvNode.Server.Admin;

/// <summary>The numbers are those of the metric, and INFO has the names in lower case.</summary>
internal enum HealthState
{
    Ok = 0,

    /// <summary>The node differs from other members, and no majority says who is right.</summary>
    Disputed = 1,

    /// <summary>The store has damage. The node serves all commands that do not touch it.</summary>
    Damaged = 2,

    /// <summary>The node serves no client until it has a sound member's snapshot.</summary>
    Repairing = 3,
}

/// <summary>Keeps the findings of readers and of the scrub in this node's store. A finding stays until a whole pass has met none. Any thread.</summary>
internal sealed class StoreHealth
{
    private readonly Lock _lock = new();
    private long _findings;
    private long _lastRepairMs;
    private long _lastLogCutMs;

    public HealthState State { get; private set; }

    /// <summary>For people, and may name keys. Empty while the state is <see cref="HealthState.Ok"/>.</summary>
    public string Finding { get; private set; } = "";

    public DisputedRanges Disputes { get; } = new();

    /// <summary>Counts each finding, also a repeated one.</summary>
    public long Findings => Interlocked.Read(ref _findings);

    /// <summary>When the last repair was ordered, in milliseconds since 1970; 0: there was none.</summary>
    public long LastRepairMs { get => Interlocked.Read(ref _lastRepairMs); set => Interlocked.Exchange(ref _lastRepairMs, value); }

    /// <summary>When the node last cut a damaged Raft log, by the aside folders that its start has found; 0: there is none.</summary>
    public long LastLogCutMs { get => Interlocked.Read(ref _lastLogCutMs); set => Interlocked.Exchange(ref _lastLogCutMs, value); }

    /// <summary>A worse state keeps its finding.</summary>
    public void Note(HealthState state, string finding)
    {
        lock (_lock)
        {
            _ = Interlocked.Increment(ref _findings);
            if (state >= State)
            {
                (State, Finding) = (state, finding);
            }
        }
    }

    /// <param name="findings">The number of <see cref="Findings"/> when the pass began.</param>
    /// <returns>False: there are newer ones.</returns>
    public bool TryClear(long findings)
    {
        lock (_lock)
        {
            if (findings != _findings)
            {
                return false;
            }

            (State, Finding) = (HealthState.Ok, "");
            Disputes.Clear();
            return true;
        }
    }
}
