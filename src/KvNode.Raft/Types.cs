namespace KvNode.Raft;

/// <summary>An entry's place in the log. Two numbers that are easily mixed up, so they travel together.</summary>
/// <param name="Term">The leader's term that created the entry. PERSISTED.</param>
/// <param name="Index">Position in the log, from 1. 0 means "before the first entry". PERSISTED.</param>
public readonly record struct EntryId(ulong Term, ulong Index)
{
    public override string ToString() => $"{Index}@{Term}";
}

/// <summary>The kind of an entry's payload. PERSISTED: the numbers are never reused.</summary>
public enum EntryKind : byte
{
    /// <summary>A proposal of the host's commands, opaque to the engine.</summary>
    Normal = 1,

    /// <summary>No payload; a leader's first entry in its term.</summary>
    Empty = 2,

    /// <summary>A membership change.</summary>
    Configuration = 3,
}

/// <summary>One committed entry, on its way into the state machine.</summary>
/// <param name="Payload">The proposed bytes. Valid only during the Apply call.</param>
/// <param name="Proposal">The proposal, when it was made on this node in this process; null on replay and on other nodes.
/// The state machine writes the results into it.</param>
/// <param name="Stamp">The cluster level that decides what the commands mean, and the state's clock from this entry on: the
/// greatest leader's time so far. The same on every node, and the clock never goes back.</param>
public readonly record struct CommittedEntry(
    EntryId Id, EntryKind Kind, ReadOnlyMemory<byte> Payload, Proposal? Proposal, EntryStamp Stamp = default)
{
    /// <summary>The number of the payload among those that share the entry, from 0.</summary>
    public int Part { get; init; }

    /// <summary>The id of the node that has proposed the payload; 0: there is no payload.</summary>
    public ulong Origin { get; init; }
}

/// <summary>How a proposal ended.</summary>
public enum ProposalStatus
{
    /// <summary>Durable on a quorum and applied here; the results are in the proposal.</summary>
    Committed,

    /// <summary>Certainly not executed: this node is not the leader.</summary>
    NotLeader,

    /// <summary>Certainly not executed: refused before it reached the log; <see cref="ProposalOutcome.Reason"/> says why
    /// (for example the disk is full).</summary>
    Dropped,

    /// <summary>It may or may not take effect later.</summary>
    Unknown,

    /// <summary>Certainly not executed: no leader was there for as long as a proposal may wait, or
    /// <see cref="ProposalOutcome.Reason"/> says why there will be none.</summary>
    NoLeader,

    /// <summary>Certainly not executed, now or later: a later proposal of this node's took effect, and a leader lost this one.</summary>
    Superseded,

    /// <summary>Certainly not executed: this node is far behind the others, and catches up.</summary>
    Behind,
}

/// <param name="LeaderHint">Client address of the leader, when known and when not this node.</param>
/// <param name="Reason">For people, without prefix; null when committed.</param>
public readonly record struct ProposalOutcome(ProposalStatus Status, string? LeaderHint = null, string? Reason = null);

/// <summary>How fresh a read must be.</summary>
public enum ReadLevel
{
    /// <summary>The state that this node has applied, however old.</summary>
    Local,

    /// <summary>The leader's state, trusting its lease.</summary>
    LeaderLease,

    /// <summary>Everything that was acknowledged anywhere before the read began.</summary>
    Linearizable,
}

/// <param name="Outcome">Committed: the read may be served. Otherwise why this node may not serve it at this level now.</param>
/// <param name="AppliedIndex">The read will see at least this index.</param>
public readonly record struct ReadBarrier(ProposalOutcome Outcome, ulong AppliedIndex)
{
    public bool Ok => Outcome.Status == ProposalStatus.Committed;

    /// <summary>Only for statistics: Stopwatch's time from which the barrier has waited for the state machine alone; 0: unknown.</summary>
    public long CommittedAt { get; init; }
}

public enum RaftRole
{
    Follower,
    Candidate,
    Leader,
    Shutdown,
}

/// <param name="Id">The node's number in the cluster; the address is only data.</param>
/// <param name="Role">Null when the node cannot be reached from here.</param>
/// <param name="Match">Last index that the node is known to have durably; null where that is not known: only a leader knows.</param>
/// <param name="Level">The cluster level of its program, or of its hold, when the leader heard of it last.</param>
public readonly record struct RaftMember(ulong Id, string Address, bool Voter, RaftRole? Role, ulong? Match = null, int Level = 1)
{
    /// <summary>The member declines the lead, or another voter has a better priority or is much nearer to a majority. Only a leader knows.</summary>
    public bool ShouldNotLead { get; init; }

    /// <summary>Since the member's last answer, or since this node began to lead. Only a leader knows.</summary>
    public long SilentSeconds { get; init; }
}

/// <summary>A node's view of itself at one moment.</summary>
public sealed record NodeStatus
{
    public required ulong NodeId { get; init; }

    /// <summary>0: in no cluster yet.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>The cluster level in force.</summary>
    public int Level { get; init; }

    /// <summary>The cluster level of this program.</summary>
    public int ProgramLevel { get; init; }

    /// <summary>The level at which the operator has told this node to hold the cluster; 0: none.</summary>
    public int LevelHold { get; init; }

    /// <summary>The node has not applied <see cref="Engine.RaftOptions.LevelMin"/> yet, so it takes no proposals. Its clients and jobs must wait.</summary>
    public bool IsBelowLevelMin { get; init; }

    public required RaftRole Role { get; init; }
    public required ulong Term { get; init; }

    /// <summary>Client address of the leader; null when unknown.</summary>
    public required string? LeaderAddress { get; init; }

    /// <summary>Node id of the leader; 0 when unknown.</summary>
    public ulong LeaderId { get; init; }

    /// <summary>Time since a leader other than this node was heard of; null: none ever was.</summary>
    public TimeSpan? LastContact { get; init; }

    /// <summary>The cluster has removed this node: it serves nothing but what it knows.</summary>
    public bool IsRemoved { get; init; }

    /// <summary>Why a node that wants to be a voter is none yet, for people; null for all other nodes.</summary>
    public string? Waiting { get; init; }

    public required ulong CommitIndex { get; init; }
    public required ulong AppliedIndex { get; init; }

    /// <summary>Last index known to be on this node's disk.</summary>
    public required ulong DurableIndex { get; init; }
    public required EntryId LastLog { get; init; }

    /// <summary>First index still in the log.</summary>
    public required ulong FirstLogIndex { get; init; }
    public required EntryId LastSnapshot { get; init; }
    public required IReadOnlyList<RaftMember> Members { get; init; }

    /// <summary>The ids of the voters that need a majority: one set, two in a joint configuration, none outside a cluster.</summary>
    public IReadOnlyList<IReadOnlyList<ulong>> VoterSets { get; init; } = [];

    /// <summary>Snapshots on their way from or to this node.</summary>
    public IReadOnlyList<TransferProgress> Transfers { get; init; } = [];

    /// <summary>The traffic to each other node, by its id; null before the start.</summary>
    public IReadOnlyDictionary<ulong, LinkStatus>? Links { get; init; }

    /// <summary>Bytes of log on disk, spare segments included.</summary>
    public required long LogBytes { get; init; }

    /// <summary>Why writes are refused now (for example the log's disk is full); null when they are accepted.</summary>
    public required string? WriteRefusal { get; init; }

    /// <summary>The <see cref="WriteRefusal"/> if it is the log's, and not the state machine's.</summary>
    public string? LogRefusal { get; init; }

    /// <summary>Why writes are refused although there is a leader, whatever this node's disk takes: nothing gets committed. Null: that is not so.</summary>
    public string? CommitStall { get; init; }

    /// <summary>Either reason why writes are refused.</summary>
    public string? Refusal => WriteRefusal ?? CommitStall;

    /// <summary>The others have committed what this node's disk has no space for.</summary>
    public bool IsLeftBehind { get; init; }

    /// <summary>The node has started far behind the others. It refuses proposals until it has caught up.</summary>
    public bool IsLoading { get; init; }

    /// <summary>This follower has not caught up since its start, or gets the leader's entries too late for its clients.</summary>
    public bool IsLagging { get; init; }

    /// <summary>A node always reaches itself.</summary>
    public bool IsReachable(RaftMember member) => member.Id == NodeId || member.Role is not null;
}

/// <summary>Counters since start. Read without a lock: each is true by itself, not with the others.</summary>
/// <param name="Entries">Entries appended.</param>
/// <param name="Proposals">Commands in them are the host's business; this counts proposals accepted.</param>
/// <param name="Syncs">fdatasync calls on the log.</param>
/// <param name="SyncMicroseconds">Time spent in them, summed.</param>
/// <param name="SyncMicrosecondsMax">The longest one.</param>
/// <param name="LogBytesWritten">Bytes written to the log.</param>
public readonly record struct EngineMetrics(
    long Entries, long Proposals, long Syncs, long SyncMicroseconds, long SyncMicrosecondsMax, long LogBytesWritten)
{
    /// <summary>A tick old at most.</summary>
    public PairCounts Pairs { get; init; }

    /// <summary>Processes that have started on a copy of a member's directory, and have asked this node in vain.</summary>
    public long CopiesSeen { get; init; }
}

/// <summary>How often a follower has been spared its second round trip, because it and the leader are a majority.</summary>
/// <param name="Reads">Questions for a read index that this node has answered as the leader, without a round.</param>
/// <param name="Offers">Offers that it has sent as the leader.</param>
/// <param name="OfferedCommits">Times that it has committed as a follower, by an offer.</param>
public record struct PairCounts(long Reads, long Offers, long OfferedCommits);

/// <summary>When the log is synced.</summary>
public enum Durability
{
    /// <summary>fdatasync before every acknowledgement.</summary>
    High,

    /// <summary>fdatasync once a second.</summary>
    Medium,

    /// <summary>Left to the operating system.</summary>
    Low,
}

public enum MembershipChangeKind
{
    AddLearner,
    AddVoter,
    Promote,
    Demote,
    Remove,

    /// <summary>A member runs a build of another cluster level. The leader notes it; nobody asks for it.</summary>
    NoteLevel,

    /// <summary>A member has told another <see cref="WriteMemory"/>. The leader notes it too.</summary>
    NoteMemory,
}

/// <param name="NodeId">0 for the node at the address.</param>
/// <param name="Address">Address of a node to be added; else empty, or in the place of the id.</param>
public readonly record struct MembershipChange(MembershipChangeKind Kind, ulong NodeId, string Address);

/// <summary>The cluster has removed this node for good. The message says what to do.</summary>
public sealed class NodeRemovedException(string message) : Exception(message);

/// <summary>This program is too old for the cluster's state. The message says what it needs.</summary>
public sealed class LevelTooLowException(int needed, int own) : Exception(
    $"the cluster is at level {needed} and this program knows level {own}: start a newer version of kvnode, one of cluster "
    + $"level {needed} at least")
{
    /// <exception cref="LevelTooLowException">A program of level <paramref name="own"/> cannot go on from there.</exception>
    public static void ThrowIfBelow(int needed, int own)
    {
        if (needed > own)
        {
            throw new LevelTooLowException(needed, own);
        }
    }
}

/// <summary>The node is to join a cluster, and has begun one of its own in which nothing was ever written. The host may delete
/// its state and start again.</summary>
public sealed class UnusedClusterException(ulong cluster)
    : Exception($"this node has begun the cluster {cluster:x16}, which holds nothing: to join another one, start it on a new directory")
{
    public ulong ClusterId { get; } = cluster;
}

/// <summary>This node cannot join, and trying again would not help. The message says why.</summary>
public sealed class JoinRefusedException(string message) : Exception(message);

/// <param name="Detail">On success what was done (for a snapshot: its id); on failure the reason, for people.</param>
public readonly record struct AdminOutcome(bool Ok, string Detail);

public readonly record struct LeaderChange(ulong Term, string? LeaderAddress, bool IsSelf);
