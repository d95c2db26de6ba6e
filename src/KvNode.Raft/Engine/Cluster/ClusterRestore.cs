using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>Takes a state machine through the committed entries of another cluster, as a node applies them. Then it makes the machine the
/// only member of a new cluster.</summary>
/// <remarks>One thread. The caller holds the locks of the directories, and keeps nodes from starting on them until all is done.</remarks>
public sealed class ClusterRestore
{
    private readonly IReplicatedStateMachine _machine;
    private readonly EngineState _state;
    private readonly ApplyStage _apply;
    private readonly int _level;

    /// <param name="machine">It has installed a snapshot, and has applied nothing since.</param>
    /// <param name="level">The cluster level of this program.</param>
    /// <param name="clockMs">The state's clock. The engine's bytes lack it in a backup of release 0.1.0.</param>
    public ClusterRestore(IReplicatedStateMachine machine, int level, long clockMs)
    {
        (_machine, _level) = (machine, level);
        _state = EngineState.Decode(machine.EngineState.Span);
        _state.MoveClock(clockMs);

        // No member has the id 0, so no entry is this node's own.
        _apply = new ApplyStage(machine, new PendingProposals(), _state, machine.Durable.Index, new NodeStart(0, 0, level), static _ => { });
    }

    public static ulong NewNodeId() => NodeIdentity.RandomId();

    /// <summary>The cluster level of a snapshot with these bytes of the engine.</summary>
    /// <param name="level">The cluster level of this program.</param>
    /// <exception cref="LevelTooLowException">This program cannot go on from that state.</exception>
    /// <exception cref="InvalidDataException">This program does not know the format.</exception>
    public static int LevelIn(ReadOnlySpan<byte> engineState, int level)
    {
        try
        {
            var found = EngineState.Decode(engineState).Membership.Level;
            LevelTooLowException.ThrowIfBelow(found, level);
            return found;
        }
        catch (FormatException e)
        {
            throw new InvalidDataException(e.Message, e);
        }
    }

    /// <summary>Finds out whether the directories hold the identity or the log of another node than this one. Changes nothing.</summary>
    /// <param name="node">0: of any node.</param>
    /// <returns>The path of such a file or folder; null when there is none.</returns>
    public static string? FindOtherNode(string dataDirectory, string logDirectory, ulong node)
    {
        var (identity, log) = (Path.Combine(dataDirectory, NodeIdentity.FileName), WalFormat.Folder(logDirectory));
        if (File.Exists(identity) && (node == 0 || NodeIdentity.TryRead(dataDirectory)!.NodeId != node))
        {
            return identity;
        }

        var hasLog = Directory.Exists(log) && Directory.GetFiles(log).Length > 0;
        return hasLog && (node == 0 || (WalRecovery.Inspect(FileDisk.OpenExisting(log)).LogId is not 0 and var id && id != node)) ? log : null;
    }

    /// <summary>Deletes the identity and the files of the log, if there are any. The log's folder stays, because it may be a disk.</summary>
    public static void DeleteFiles(string dataDirectory, string logDirectory)
    {
        NodeIdentity.Delete(FileDisk.OpenOrCreate(dataDirectory));
        var log = FileDisk.OpenOrCreate(WalFormat.Folder(logDirectory));

        // The newest files go first, so that a crash leaves a log that can be read.
        var names = Directory.GetFiles(log.Location);
        Array.Sort(names, StringComparer.Ordinal);
        for (var i = names.Length - 1; i >= 0; i--)
        {
            log.Delete(Path.GetFileName(names[i]));
        }

        log.SyncDirectory();
    }

    /// <summary>Applies the next entry. The payload is not used after the call.</summary>
    /// <exception cref="LevelTooLowException">The entry has raised the cluster's level beyond this program's.</exception>
    public void Apply(LoggedEntry entry)
    {
        var (id, kind, payload) = entry;
        Invariant.Check(id.Index == _apply.AppliedIndex + 1, "a restore leaves out no entry", id.Index, _apply.AppliedIndex);
        _apply.HandOver([new LogEntry(id, kind, payload)]);
        Invariant.Check(_apply.RunOnce());
        LevelTooLowException.ThrowIfBelow(_state.Membership.Level, _level);
    }

    /// <summary>Writes the log and the identity of a node that goes on from the applied state. Everything is durable afterwards.</summary>
    /// <param name="levelMin">The new cluster keeps the old one's level, or gets this one if it is higher. Its node may raise it when it starts.</param>
    /// <param name="firstWrite">The payload of the new cluster's first proposal. It is applied too.</param>
    /// <returns>The new cluster's id.</returns>
    public ulong BeginCluster(string dataDirectory, string logDirectory, ulong node, string address, int levelMin, byte[] firstWrite)
    {
        _machine.Checkpoint();
        var last = _machine.Durable;
        var disk = FileDisk.OpenOrCreate(WalFormat.Folder(logDirectory));
        using var log = WriteAheadLog.Open(disk, new WalOptions { SegmentBytes = ClusterRecovery.SegmentBytes }, node, WalRecovery.Inspect(disk));
        log.Append([WalRecord.Of(new HardState(last.Term, 0))]);
        log.Append([WalRecord.SnapshotMarker(last)]);
        var identity = NodeIdentity.OpenOrCreate(FileDisk.OpenOrCreate(dataDirectory), node, nowMs: 0);
        identity.BeginAnew(NodeIdentity.RandomId());
        var level = Math.Max(levelMin, _state.Membership.Level);
        EngineStart.BeginAlone(log, node, address, level, ChangeTransition.Reset, new EntryPart(node, identity.Incarnation, Sequence: 1, firstWrite));
        EngineStart.Replay(log, last, log.Commit, _apply, CancellationToken.None);
        _machine.Checkpoint();
        return identity.ClusterId;
    }
}
