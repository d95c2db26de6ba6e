namespace KvNode.Raft;

/// <summary>
/// Agrees on an order of opaque payloads and feeds them, durable and in order, to a state machine.
/// </summary>
/// <remarks>
/// A host proposes many commands at once, and an entry of the log holds one or more such proposals. One that ends
/// <see cref="ProposalStatus.Committed"/> is on the disks of a quorum and has been applied here. All members may be called from any
/// thread unless they say otherwise.
/// </remarks>
public interface IConsensusEngine : IAsyncDisposable
{
    /// <summary>
    /// Offers a proposal. Returns at once; the engine calls <see cref="Proposal.Seal"/> when it appends the entry
    /// (until then the proposer may still add to it) and <see cref="Proposal.Complete"/> when all is over, after
    /// Apply on this node. Proposals offered one after another are appended in that order, but for those that
    /// <see cref="Proposal.MayBeOvertaken"/>.
    /// </summary>
    void Propose(Proposal proposal);

    /// <summary>True when a read that begins now may be served from this node's applied state at once.</summary>
    bool CanReadLocally(ReadLevel level);

    /// <summary>Completes (usually at once) when a read may be served from this node's applied state.</summary>
    ValueTask<ReadBarrier> ReadBarrierAsync(ReadLevel level);

    /// <summary>A linearizable read barrier that wakes no thread of the pool.</summary>
    /// <param name="ended">Called as <see cref="Proposal.Complete"/> is: it must not block or throw.</param>
    void BeginBarrier(Action<ProposalOutcome> ended)
    {
        _ = RunAsync();

        async Task RunAsync() => ended((await ReadBarrierAsync(ReadLevel.Linearizable)).Outcome);
    }

    /// <summary>A read barrier for a caller that answers in any case. It ends early without a leader, and when this node is far behind.
    /// A follower that sends clients to the leader catches up too.</summary>
    Task CatchUpAsync(ReadLevel level) => ReadBarrierAsync(level).AsTask();

    /// <inheritdoc cref="CatchUpAsync"/>
    /// <returns>False: it has ended early, so the node may lack acknowledged writes.</returns>
    async Task<bool> TryCatchUpAsync(ReadLevel level) => (await ReadBarrierAsync(level)).Ok;

    /// <summary>This node leads, or it has led and knows of no leader after it. Cheap.</summary>
    bool IsLastLeader => false;

    /// <summary>This node is the only member, and has applied all acknowledged writes. Cheap.</summary>
    bool IsAlone => false;

    /// <summary>This node is a follower that sends clients to the leader, so its read barriers fail. Cheap.</summary>
    bool Redirects => false;

    /// <summary>
    /// The cluster's time as this node knows it, in milliseconds since 1970. The next entry will carry about this time. Any thread.
    /// </summary>
    long TimeMs { get; }

    /// <summary>How long ago others may have gone on without this node: it had no leader, or its process was stopped. Cheap.</summary>
    /// <returns>The greatest value once the network cannot bring anything from that time any more.</returns>
    TimeSpan SinceAway => TimeSpan.MaxValue;

    /// <summary>The cluster level in force: what goes into the log must be known at it. Cheap.</summary>
    int ClusterLevel { get; }

    /// <summary>The least of all members, as far as this node knows. Cheap.</summary>
    WriteMemory WriteMemory => default;

    /// <summary>Why this leader takes no writes: its disk is full. Null while it takes them, and while another node leads. Cheap.</summary>
    string? WriteRefusal => null;

    /// <summary>An entry can move the state's clock, as far as this node knows: there is a leader, and room for what it sends. Cheap.</summary>
    bool CanMoveClock => true;

    /// <summary>Entries wait for their commit much longer than usual. A read that is not <see cref="Proposal.IsIndependent"/> may wait as long. Cheap.</summary>
    bool IsCommitLate => false;

    NodeStatus Status { get; }

    EngineMetrics Metrics { get; }

    /// <summary>
    /// Adds, promotes, demotes or removes a node; on any node, which asks the leader. A node to be added is asked at its
    /// address who it is: it must be empty and wait, or be about to join. It learns first; one added as a voter is promoted
    /// when it has caught up. A change that could cost the cluster its majority is refused.
    /// </summary>
    ValueTask<AdminOutcome> ChangeMembershipAsync(MembershipChange change);

    /// <summary>Puts the node at an address in the place of a member, in one step of the configuration, once it has caught up.</summary>
    /// <param name="member">Id or address of the member that goes.</param>
    ValueTask<AdminOutcome> ReplaceMemberAsync(string member, string address);

    /// <summary>Completes when another node leads. That one keeps the lead for ten minutes, even if another voter is preferred.</summary>
    /// <param name="target">Id or address; null for the best voter that keeps up.</param>
    ValueTask<AdminOutcome> TransferLeadershipAsync(string? target);

    /// <summary>As <see cref="TransferLeadershipAsync"/>, for a leader's own decision: a preferred voter may take over at any time.</summary>
    ValueTask<AdminOutcome> HandOverToAsync(string target) => TransferLeadershipAsync(target);

    /// <summary>Asks the program around another member's engine a short question, on the existing connection.</summary>
    /// <returns>Null when there is no such connection, as to this node itself, or no answer within two seconds. A member's first connection gets two seconds too.</returns>
    ValueTask<byte[]?> AskHostAsync(ulong member, ReadOnlyMemory<byte> question) => new((byte[]?)null);

    /// <summary>Writes a backup of the state machine to the snapshot directory.</summary>
    ValueTask<AdminOutcome> SnapshotNowAsync();

    /// <summary>Makes the applied state durable and drops the log it covers, as far as whole segments allow.</summary>
    ValueTask<AdminOutcome> ShrinkLogAsync();
}

/// <summary>
/// One log entry in the making: the host fills it until the engine seals it. One that is empty then holds only reads: it is
/// not logged, and completes, in its place among this node's proposals, when everything that had been acknowledged before it
/// was proposed is applied here.
/// </summary>
public abstract class Proposal
{
    /// <summary>
    /// Closes the proposal: the proposer adds nothing after this. Called once, by the engine's thread, just before the
    /// entry gets its index. The bytes belong to the proposal and stay valid and unchanged until the outcome is given.
    /// </summary>
    public abstract ReadOnlyMemory<byte> Seal();

    /// <summary>
    /// Of a proposal with a large write. Later proposals may come before it in the log, so that they need not wait until its bytes
    /// are on the other nodes. The proposer sees to it that no client has anything later in another proposal meanwhile.
    /// </summary>
    /// <remarks>The engine copies the sealed bytes, unless they are the <see cref="Transport.LargePayload.Body"/> of a payload that the proposal holds.</remarks>
    public virtual bool MayBeOvertaken => false;

    /// <summary>Of a rare, short proposal at the leader: <see cref="IReplicatedStateMachine.WriteRefusal"/> does not hold for it.</summary>
    public virtual bool IsUrgent => false;

    /// <summary>Of a sealed proposal that holds only reads: no other work of the engine's should wait for them. Any thread.</summary>
    public virtual bool ReadsAreLong => false;

    /// <summary>Of a proposal that holds only reads: none of its clients waits for an earlier proposal. So it passes the earlier ones while
    /// <see cref="IConsensusEngine.IsCommitLate"/>. Any thread.</summary>
    public virtual bool IsIndependent => false;

    /// <summary>Of a sealed write: a client must learn its true outcome, however long that takes. If the engine gives the write up while it may be in a
    /// log, it calls <see cref="OnDoubt"/>, and <see cref="Complete"/> only when the log has decided or can no longer tell. The applier reads it.</summary>
    public virtual bool AwaitsOutcome => false;

    /// <summary>Called in the place of <see cref="Complete"/> with an unknown outcome, if the write <see cref="AwaitsOutcome"/>. The write is not sent
    /// again, and holds up no later proposal. Its own entry decides it, or that of a later write of this node or of a later leader.</summary>
    public virtual void OnDoubt(ProposalOutcome unknown)
    {
    }

    /// <summary>For measuring its time. A step may be missing or come again. Within a turn, never after <see cref="Complete"/>; must be short.</summary>
    public virtual void OnStep(ProposalStep reached)
    {
    }

    /// <summary>
    /// Tells the host how it ended. Called once, after Apply, in the order of the log (but see <see cref="IsIndependent"/> and
    /// <see cref="OnDoubt"/>), by one of the engine's threads at a time; must not block or throw.
    /// </summary>
    public abstract void Complete(ProposalOutcome outcome);
}

/// <summary>The way of a sealed proposal to the state machine.</summary>
public enum ProposalStep
{
    /// <summary>The entry of a write goes to this node's log.</summary>
    Logged,

    /// <summary>A leader has confirmed the index of a read. The next two steps follow if the read must wait for entries.</summary>
    Confirmed,

    /// <summary>This node's log has the entry.</summary>
    Durable,

    /// <summary>The entry is committed too, so it waits only for the state machine.</summary>
    Committed,
}

/// <summary>The log is damaged where a torn last write cannot explain it; starting could lose acknowledged entries.</summary>
public sealed class LogCorruptException(string message) : IOException(message)
{
    /// <summary>Set if the log is sound, but is another node's or has no identity beside it: the message without its remedy.</summary>
    public string? OwnerFinding { get; init; }

    /// <summary>The id of the segment that has the damage; 0: the fault is not in one segment.</summary>
    internal ulong Segment { get; init; }

    /// <summary>The first byte of that segment that cannot be trusted; null: the bytes are sound, and a newer program has written them.</summary>
    internal long? Offset { get; init; }
}
