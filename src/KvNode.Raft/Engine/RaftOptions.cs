namespace KvNode.Raft.Engine;

/// <summary>Settings of an engine. Sizes are in bytes.</summary>
public sealed record RaftOptions
{
    /// <summary>Directory of the log; the segments are in its sub-directory <c>wal</c>. The host holds its lock.</summary>
    public required string LogDirectory { get; init; }

    /// <summary>Directory of the identity file. The host holds its lock.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The address at which clients and other nodes reach this one, as HOST:PORT.</summary>
    public required string Address { get; init; }

    /// <summary>
    /// The cluster level of this program, 1 to 255. It rises with each build that can write what older ones do not
    /// understand. The cluster's level in force is the lowest of its members'.
    /// </summary>
    public int Level { get; init; } = 1;

    /// <summary>The node talks to no peer of a lower level, and makes no entry with proposals below it. As a leader it raises a lower cluster
    /// to this level, without waiting for absent members.</summary>
    public int LevelMin { get; init; } = 1;

    /// <summary>The node reports this level in place of <see cref="Level"/>, so that no leader raises the cluster's beyond it; 0: no hold.</summary>
    public int LevelHold { get; init; }

    /// <summary>The memory that this node can afford for one write.</summary>
    public WriteMemory Memory { get; init; }

    /// <summary>A member of the cluster to join, as HOST:PORT, or <see cref="WaitToBeAdded"/>; null: a new directory becomes
    /// a new cluster. Without effect on a node that is in a cluster.</summary>
    public string? Join { get; init; }

    internal OperatorCommands Commands => new(DataDirectory, LogDirectory);

    internal Core.HistoryErrors HistoryErrors => new(Commands.SetAside());

    /// <summary>The member whose files this empty node has set aside; 0: none. The leader removes it for this node, unless it still answers.</summary>
    public ulong FormerNodeId { get; init; }

    /// <summary>The node asks these in turn with <see cref="Join"/>. No single address can then refuse it for good, because it may have a stranger by now.</summary>
    public IReadOnlyList<string> FurtherMembers { get; init; } = [];

    /// <summary>In the place of <see cref="Join"/>: the same addresses on every node. An empty node joins the cluster that one of them has. If all
    /// are empty, they begin one together.</summary>
    public IReadOnlyList<string> JoinList { get; init; } = [];

    /// <summary>Tells why this empty node must not help to begin a cluster; null: it may. Asked again while it objects.</summary>
    public Func<Task<string?>>? FoundingObjection { get; init; }

    /// <summary>Completes when other nodes can call this one. An empty node listens for members from then on.</summary>
    public Func<Task> WhenListening { get; init; } = static () => Task.CompletedTask;

    /// <summary>A leader answers a node that asks to join only when this has completed.</summary>
    public Func<Task> WhenOpenToMembers { get; init; } = static () => Task.CompletedTask;

    /// <summary>Asks the host to stop this engine and open another on the same files. It gets the reason for the log. Any thread.</summary>
    public Action<string> Restart { get; init; } = static _ => { };

    /// <summary>Null: each certificate that can be a node's is one.</summary>
    public IPeerAccess? Access { get; init; }

    /// <summary>Null: the host asks nothing of members.</summary>
    public MemberCondition? Condition { get; init; }

    /// <summary>The id of a node that starts on an empty directory; null: a random one. The cluster that it joins must never have had this id.</summary>
    public ulong? NewNodeId { get; init; }

    /// <summary>In the place of a member to join: an empty node waits until a leader takes it in.</summary>
    public const string WaitToBeAdded = "wait";

    public Durability Durability { get; init; } = Durability.High;

    public FollowerMode Follower { get; init; } = FollowerMode.Forward;

    /// <summary>How long a proposal waits for a leader.</summary>
    public TimeSpan LeaderWait { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Silence of the leader's after which another is elected; twice as long at most.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The voter with the lowest one is preferred as the leader. A node with 0 leads only if no other can.</summary>
    public int Priority { get; init; } = Core.Standing.DefaultPriority;

    /// <summary>False: this node has no lease, and <see cref="ReadLevel.LeaderLease"/> asks a majority. If that holds for all members, they
    /// replace a leader whose process is gone at once.</summary>
    public bool ReadsByLease { get; init; } = true;

    public PeerCompression Compression { get; init; }

    /// <summary>Tells whether a node is known to be in another availability zone, for <see cref="PeerCompression.Auto"/>. Cheap; any thread.</summary>
    public Func<ulong, bool> IsInOtherZone { get; init; } = static _ => false;

    /// <summary>Size of a log segment, a multiple of 512.</summary>
    public long SegmentBytes { get; init; } = 64 << 20;

    /// <summary>Log kept for members that are behind; beyond it they get a snapshot.</summary>
    public long LogBytesMax { get; init; } = 1 << 30;

    /// <summary>Tells the last entry that the host no longer needs. The log keeps later ones, within a bound. Cheap; raft thread.</summary>
    public Func<ulong>? ReleasedIndex { get; init; }

    /// <summary>When the log is synced under <see cref="Durability.Medium"/>.</summary>
    public TimeSpan SyncInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>A socket loop takes turns, and with them may write the log and apply, which spares hand-overs. False: it only wakes the raft thread,
    /// so that all loops do equal work.</summary>
    public bool TakesTurnsOnLoop { get; init; } = true;

    /// <summary>Applies within the turn when nothing else waits for it.</summary>
    internal bool ApplyInline { get; init; } = true;

    /// <summary>An entry takes proposals until it has this much; one larger proposal is an entry by itself.</summary>
    internal int EntryBytesSoft { get; init; } = 1 << 20;

    /// <summary>Proposals wait while more than this is in the leader's log and not applied. The log's other bounds in memory
    /// follow from it.</summary>
    public long UncommittedBytesMax { get; init; } = 64 << 20;

    /// <summary>How often a full disk is tried again.</summary>
    public TimeSpan ResumeInterval { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>The engine's constructor sets it.</summary>
    internal Transport.TransportSecurity Security { get; init; } = Transport.TransportSecurity.None;

    /// <summary>The level that the other nodes take for this program's. A hold that comes too late keeps the level in force.</summary>
    internal int ReportedLevel(int inForce) => LevelHold == 0 ? Level : Math.Min(Level, Math.Max(LevelHold, inForce));
}

/// <summary>A demand of the host on all members. A node that does not meet it refuses the invitation, so no quorum ever counts on it.</summary>
/// <param name="IsInForce">Any thread.</param>
/// <param name="Reason">A sentence that says why it is in force.</param>
/// <param name="Unmet">The rest of a sentence about this node, which says how it fails the demand; null: it meets it.</param>
public sealed record MemberCondition(Func<bool> IsInForce, string Reason, string? Unmet);
