namespace KvNode.Raft.Engine;

/// <summary>Decides how a node handles writes and linearizable reads while another node leads.</summary>
public enum FollowerMode
{
    /// <summary>Brings them to the leader.</summary>
    Forward,

    /// <summary>Refuses them at once and says who leads, if it is known.</summary>
    Refuse,

    /// <summary>Refuses them and says who leads; while nobody does, they wait for one.</summary>
    Redirect,
}

/// <summary>How the driver behaves. Times are durations of real time, sizes bytes.</summary>
internal sealed record DriverOptions
{
    public TimeSpan Tick { get; init; } = TimeSpan.FromMilliseconds(20);

    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long a proposal waits for a leader.</summary>
    public TimeSpan LeaderWait { get; init; } = TimeSpan.FromSeconds(5);

    public long LeaderWaitNs => (long)LeaderWait.TotalNanoseconds;

    public FollowerMode Follower { get; init; } = FollowerMode.Forward;

    /// <summary>Entries of this leader's that may be uncommitted before more are gathered: what arrives meanwhile shares the
    /// next one. With fewer, a disk that syncs in a millisecond is idle for a part of the time.</summary>
    public int EntriesInFlightMax { get; init; } = 8;

    /// <summary>An entry takes proposals until it has this much; one larger proposal is an entry by itself.</summary>
    public int EntryBytesSoft { get; init; } = 1 << 20;

    /// <summary>This node's proposals that are not applied yet. Three nodes' proposals fit into a peer's window of Appends.</summary>
    public FlightWindow Writes { get; init; } = new(NearMax: 8, FarMax: 32);

    public long ForwardBytesMax { get; init; } = 16 << 20;

    /// <summary>Rounds of reads in flight.</summary>
    public FlightWindow ReadRounds { get; init; } = new(NearMax: 2, FarMax: 64);

    /// <summary>Newest entries kept in memory for followers that are a little behind.</summary>
    public long CacheBytesMax { get; init; } = 32 << 20;

    /// <summary>Log kept for followers that are far behind; beyond it they get a snapshot.</summary>
    public long LogBytesMax { get; init; } = 1 << 30;

    /// <inheritdoc cref="RaftOptions.LevelMin"/>
    public int LevelMin { get; init; } = 1;

    /// <inheritdoc cref="RaftOptions.Memory"/>
    public WriteMemory Memory { get; init; }

    /// <inheritdoc cref="RaftOptions.ReleasedIndex"/>
    public Func<ulong>? ReleasedIndex { get; init; }

    /// <summary>Applies within the turn when nothing else waits for it.</summary>
    public bool ApplyInline { get; init; } = true;

    /// <summary>No more than this is applied within a turn; more is the apply thread's, and the next turn need not wait.</summary>
    public int ApplyHereBytesMax { get; init; } = 64 << 10;
}
