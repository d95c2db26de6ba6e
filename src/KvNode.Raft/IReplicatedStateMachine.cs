namespace KvNode.Raft;

/// <summary>
/// The state that the engine replicates. Apply is called in order and never concurrently with itself, though not always
/// by the same thread; the snapshot and checkpoint members may be called from another thread while Apply runs.
/// </summary>
public interface IReplicatedStateMachine
{
    /// <summary>The last entry in the durable state, read at start: replay begins after it.</summary>
    EntryId Durable { get; }

    /// <summary>
    /// The engine's own bytes as of <see cref="Durable"/>: what was given with that entry to <see cref="Apply"/>, or with
    /// the snapshot that was installed there. Empty for a new machine. The bytes do not change under the reader.
    /// </summary>
    ReadOnlyMemory<byte> EngineState { get; }

    /// <summary>
    /// The position of the last snapshot that was installed here, noted durably together with its state; default when
    /// there was none. When it equals <see cref="Durable"/> a log that does not reach that position may be begun anew
    /// there: the crash came after the install and before the log was told.
    /// </summary>
    EntryId InstalledAt { get; }

    /// <summary>
    /// Applies one entry, atomically as seen by readers. Results for local proposals go into
    /// <see cref="CommittedEntry.Proposal"/>. May not fail for one node only: an implementation that cannot go on throws,
    /// and the engine stops the process.
    /// </summary>
    /// <param name="entries">
    /// Its parts, in their order and all with its Id. One without payload is a proposal that only reads, to be run at its place. An
    /// entry that has nothing to execute comes as one part of another kind than Normal.
    /// </param>
    /// <param name="engineState">
    /// The engine's own bytes as of this entry, at most 48 KiB; copied. They
    /// become durable together with its effect, never before or after it.
    /// </param>
    void Apply(ReadOnlySpan<CommittedEntry> entries, ReadOnlySpan<byte> engineState);

    /// <summary>Runs proposals that hold only reads against what is applied, writing the results into them. Never at the same
    /// time as <see cref="Apply"/>.</summary>
    void Read(ReadOnlySpan<Proposal> proposals);

    /// <summary>A consistent cut of the applied state, readable on another thread while Apply goes on.</summary>
    ISnapshotReader OpenSnapshot();

    /// <summary>The same for another node, which reads it at once: its bytes may be more, if they are quicker to make.</summary>
    ISnapshotReader OpenSnapshotForPeer() => OpenSnapshot();

    /// <summary>The same for a backup file, which people copy around. It may leave out secrets, so no log may be replayed on it.</summary>
    ISnapshotReader OpenBackup() => OpenSnapshot();

    /// <summary>
    /// Starts to receive a snapshot that will replace the whole state, beside the present one, which stays as it is and
    /// goes on being applied to until <see cref="ISnapshotWriter.Commit"/>. One at a time.
    /// </summary>
    ISnapshotWriter CreateRestore(SnapshotMeta meta);

    /// <summary>Makes the applied state durable now; blocks until it is. <see cref="Durable"/> moves.</summary>
    void Checkpoint();

    /// <summary>False: nobody has ever written anything. Asked when all entries are applied.</summary>
    bool HasData => true;

    /// <summary>
    /// Asked before a proposal is sealed: why new writes must be refused now (for example the store's disk is full), or
    /// null. Cheap; called by the engine's thread.
    /// </summary>
    string? WriteRefusal { get; }

    /// <summary>With less free disk the machine may refuse writes. So the copy of a snapshot for a follower leaves this much. Any thread.</summary>
    long ReservedDiskBytes => 0;

    /// <summary>The disk space for the proposals that are not applied yet. Beyond it the leader takes only those that <see cref="TryAdmit"/> chooses. Any thread.</summary>
    long WriteRoomBytes => long.MaxValue;

    /// <summary>The leader refuses a proposal that exceeds the <see cref="WriteRoomBytes"/>. Within a turn.</summary>
    /// <returns>The reason for its client.</returns>
    string RefuseForRoom() => "the disk has no room for this write";

    /// <summary>The <see cref="WriteRefusal"/> spares the payloads that <see cref="TryAdmit"/> chooses, such as those that free space. Any thread.</summary>
    bool AdmitsSomeWrites => false;

    /// <summary>The leader asks once for each proposal while the machine <see cref="AdmitsSomeWrites"/>, or lacks the room for it. Within a turn.</summary>
    /// <param name="payload">The machine may replace it by a longer one with its verdict, which then enters the log.</param>
    bool TryAdmit(ref ReadOnlyMemory<byte> payload, ulong term) => false;

    /// <summary>The leader does not hand over for its <see cref="WriteRefusal"/>, because its own work will end that. Any thread.</summary>
    bool IsMakingRoom => false;

    /// <summary>No leader hands over to this node for its reach or its priority, because its state is damaged. Cheap; any thread.</summary>
    bool DeclinesLead => false;

    /// <summary>The node's priority as a leader, in the place of the one that it has started with; null: that one holds. Cheap; any thread.</summary>
    int? LeadPriority => null;

    /// <summary>Why this leader must not remove or demote a voter if so many would be left; null: it may. Any thread.</summary>
    string? RefusalOfVoters(int voters) => null;

    /// <summary>The machine stands in for a state that is being repaired, and drops what it is given to apply. So the engine takes a snapshot although
    /// its log has all entries, and leaves the log as it is. The host then starts a new engine on the new state.</summary>
    bool IsStandIn => false;

    /// <summary>Why no further entry can be applied, not even a committed one; null when all is well. Any thread.</summary>
    string? EntryRefusal => null;

    /// <summary>
    /// Whether applying this payload may take so long that no other work of the engine's should wait for it: its work is out
    /// of proportion to its bytes, or it reads from a disk. Cheap; within a turn.
    /// </summary>
    /// <param name="payload">The result of a <see cref="Proposal.Seal"/>, on this node or on another.</param>
    bool IsLong(ReadOnlySpan<byte> payload);

    /// <summary>
    /// Whether a payload that another node gave is whole, and known to this program: null, or what is wrong with it. Asked by
    /// a leader before it becomes an entry, for an entry that cannot be applied ends every node. The engine's thread.
    /// </summary>
    string? Check(ReadOnlySpan<byte> payload);

    /// <summary>A cluster's only member may have left out something of an applied payload, for a reason that no other node shares. Members that join
    /// later and readers of the <see cref="Engine.CommittedLog"/> then get the payload without it. Any thread.</summary>
    /// <param name="part">See <see cref="CommittedEntry.Part"/>.</param>
    /// <returns>The same payload, or a shorter one.</returns>
    ReadOnlyMemory<byte> AsApplied(EntryId entry, int part, ReadOnlyMemory<byte> payload) => payload;

    /// <summary>An entry goes to this node's log, and waits for other members. It may never be committed. Cheap; within a turn.</summary>
    /// <returns>True: <see cref="Preview"/> gets its proposals.</returns>
    bool OnLogged(ulong index) => false;

    /// <summary>Shows a proposal of that entry. It changes no state, and must be short. Within a turn.</summary>
    /// <param name="isOwn">This node has proposed it.</param>
    void Preview(ReadOnlySpan<byte> payload, bool isOwn)
    {
    }

    /// <summary>This node's writes wait while <see cref="IConsensusEngine.IsCommitLate"/>. The host may take reads out of its proposals, and propose
    /// them again as <see cref="Proposal.IsIndependent"/>. Once a tick, and never at the same time as <see cref="Apply"/> or an answer.</summary>
    /// <param name="pending">All sealed proposals that have no answer, in their order.</param>
    void FreeReads(ReadOnlySpan<Proposal> pending)
    {
    }

    /// <summary>Parts of the state are not in memory, so <see cref="Warm"/> is worth a call. Cheap; any thread.</summary>
    bool IsCold => false;

    /// <summary>Reads from the disk what these payloads will need when they are applied, and waits for it. It changes nothing. Never at the same
    /// time as <see cref="Apply"/>.</summary>
    void Warm(ReadOnlySpan<ReadOnlyMemory<byte>> payloads)
    {
    }

    /// <summary>Whether an Apply now might wait for a disk, for it has fallen behind. Cheap; any thread.</summary>
    bool ApplyMayWait { get; }

    /// <summary>False: nothing in the state changes with time alone, as keys do that expire. Cheap; any thread.</summary>
    bool ChangesWithTime { get; }

    /// <summary>Whether somebody at this node wants to see changes at once; else they may come up to a tick later. Cheap; any thread.</summary>
    bool HasClients => true;

    /// <summary>
    /// Whether something changes by itself until this time. Then a leader moves the state's clock when nobody writes. Asked once
    /// a second at most. Any thread.
    /// </summary>
    bool IsDue(long timeMs);

    /// <summary>Answers what the host of another member asks, see <see cref="IConsensusEngine.AskHostAsync"/>. Any thread.</summary>
    byte[] AnswerHost(ReadOnlySpan<byte> question) => [];

    /// <summary>About how much disk the state takes, in bytes. Any thread; not for every entry.</summary>
    long StateBytes { get; }

    /// <summary>The keys of the present state, and the disk that its data took at the last checkpoint. Any thread; not for every entry.</summary>
    (long Keys, long FlushedBytes) MeasureData() => default;
}

/// <param name="Position">The state is exactly what the log gives up to here.</param>
/// <param name="Count">Keys in it. Known, and not 0, once its bytes have all been read.</param>
/// <param name="Members">Addresses of the cluster's members, for people.</param>
/// <param name="EngineState">The engine's own bytes as of <paramref name="Position"/>.</param>
/// <param name="Level">The cluster level in these bytes. The engine fills it in for a snapshot that it receives.</param>
public sealed record SnapshotMeta(
    EntryId Position, long Count, IReadOnlyList<string> Members, ReadOnlyMemory<byte> EngineState, int Level = 1)
{
    /// <summary>For the <c>meta.json</c> of a backup.</summary>
    public IReadOnlyList<SnapshotLabel> Labels { get; init; } = [];

    /// <summary>The member that sends it. The engine fills it in for a snapshot that it receives.</summary>
    public ulong Sender { get; init; }
}

/// <summary>A field that the state machine adds to a backup's description, for people.</summary>
/// <param name="Text">Null: its value is the number.</param>
public sealed record SnapshotLabel(string Name, string? Text, ulong Number = 0);

/// <summary>The bytes of a snapshot's <c>state.bin</c>, front to back. One thread at a time.</summary>
public interface ISnapshotReader : IDisposable
{
    SnapshotMeta Meta { get; }

    /// <summary>About how many bytes there are in all, judged by those read so far. Before the first one: about how much disk the state takes.</summary>
    long EstimatedBytes { get; }

    /// <summary>Fills the start of the buffer; 0 only at the end.</summary>
    int Read(Span<byte> buffer);

    /// <summary>Begins again. The same bytes follow.</summary>
    void Rewind();
}

/// <summary>
/// Receives a <c>state.bin</c>, front to back; nothing is visible before <see cref="Commit"/>. One thread at a time, any
/// thread; Apply may run meanwhile, except during Commit.
/// </summary>
/// <remarks>
/// An <see cref="IOException"/> from <see cref="Write"/> or <see cref="Complete"/> (damaged, not what the meta says, disk
/// full) ends this restore and leaves the state untouched; a later one may succeed. A failed sync, and any failure of
/// Commit once it has begun to swap, is fatal: the process must end, and the next start finds the old state or the new.
/// Disposing without a commit throws away what was received.
/// </remarks>
public interface ISnapshotWriter : IDisposable
{
    /// <summary>Takes the next bytes; may block while those before are being worked in.</summary>
    void Write(ReadOnlySpan<byte> chunk);

    /// <summary>No more bytes come: checks the whole and makes it durable beside the present state. May take long.</summary>
    void Complete();

    /// <summary>
    /// Swaps the state, atomically for readers and on disk, and durably: afterwards <see
    /// cref="IReplicatedStateMachine.Durable"/> and <see cref="IReplicatedStateMachine.InstalledAt"/> are the meta's
    /// position. Completes first if need be. Short otherwise, but it waits for a flush that is under way, which may call
    /// <see cref="Engine.RaftEngine.EnsureLogDurable"/>: not under a lock that it needs.
    /// </summary>
    void Commit();
}
