using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>The state machine of a member that repairs its store. It drops all entries, so the engine runs as ever: it votes, stores and acknowledges
/// entries, and follows the changes of the members. Without that, a repair of an hour would leave a cluster of three without a reserve for that hour.
/// The durable position stays that of the old store, so the log keeps every entry that the node must apply to the snapshot.</summary>
/// <param name="store">An empty store, which receives the snapshot.</param>
/// <param name="idle">The machine on that store. It only checks payloads and answers questions.</param>
/// <param name="received">Runs when the snapshot is durable.</param>
internal sealed class StandInMachine(NotedState noted, Store store, KvStateMachine idle, Action<SnapshotMeta> received) : IReplicatedStateMachine
{
    public bool IsStandIn => true;

    public bool DeclinesLead => true;

    public EntryId Durable => noted.Durable;

    public ReadOnlyMemory<byte> EngineState => noted.EngineState;

    public EntryId InstalledAt => noted.InstalledAt;

    public string? WriteRefusal => null;

    public bool ApplyMayWait => false;

    public bool ChangesWithTime => false;

    public bool HasClients => false;

    public long StateBytes => 0;

    public void Apply(ReadOnlySpan<CommittedEntry> entries, ReadOnlySpan<byte> engineState)
    {
    }

    public void Read(ReadOnlySpan<Proposal> proposals)
    {
    }

    public void Checkpoint()
    {
    }

    public ISnapshotReader OpenSnapshot() => throw new IOException("this node has no state until it has repaired its store");

    public ISnapshotWriter CreateRestore(SnapshotMeta meta) => StoreRestore.Begin(store, meta, () => received(meta));

    public bool IsLong(ReadOnlySpan<byte> payload) => false;

    public string? Check(ReadOnlySpan<byte> payload) => idle.Check(payload);

    public bool IsDue(long timeMs) => false;

    public byte[] AnswerHost(ReadOnlySpan<byte> question) => idle.AnswerHost(question);
}
