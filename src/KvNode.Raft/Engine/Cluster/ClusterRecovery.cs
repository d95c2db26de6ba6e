using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>The result of a forced recovery.</summary>
/// <param name="Last">The last entry of the log before it.</param>
/// <param name="Uncommitted">Entries that the node did not know to be committed, and that are now.</param>
/// <param name="OldClusterId">0: the identity was lost.</param>
/// <param name="WasLogLost"><paramref name="Last"/> is the last entry of the state machine.</param>
public sealed record RecoveredCluster(ulong NodeId, ulong OldClusterId, ulong NewClusterId, EntryId Last, ulong Uncommitted, bool WasLogLost)
{
    /// <summary>Describes the damaged old segments that the recovery has deleted; null if there were none. The store has their entries.</summary>
    public string? DroppedLog { get; init; }
}

/// <summary>
/// Makes a stopped node a new cluster of one with everything that is in its log. It breaks Raft's promise on purpose:
/// entries of other nodes are lost, and entries nobody agreed on are taken as agreed. A node that has lost its log
/// goes on with its state machine, and one that has lost its identity with the id in its log.
/// </summary>
public static class ClusterRecovery
{
    /// <summary>No node has ever started on this directory.</summary>
    public static bool IsNew(string dataDirectory) => !File.Exists(Path.Combine(dataDirectory, NodeIdentity.FileName));

    /// <summary>The cluster of a stopped node; 0: it has none.</summary>
    public static ulong ClusterOf(string dataDirectory) => NodeIdentity.TryRead(dataDirectory)?.ClusterId ?? 0;

    /// <summary>Small enough not to matter: the log is opened to append one frame.</summary>
    internal const long SegmentBytes = 1 << 20;

    /// <param name="machine">The node's state machine as it is on disk; nothing is applied to it.</param>
    /// <param name="address">The node's address from then on.</param>
    /// <param name="level">The cluster level of this program.</param>
    /// <param name="levelMin">The new cluster keeps the old one's level, or gets this one if it is higher. Its node may raise it when it starts.</param>
    /// <param name="firstWrite">The payload of the new cluster's first proposal.</param>
    /// <exception cref="DirectoryNotFoundException">No node was ever started in the directory, or its log is missing and its state empty.</exception>
    /// <exception cref="InvalidDataException">The identity is damaged, or the node never had a part in a cluster.</exception>
    /// <exception cref="LogCorruptException">The log is damaged, or not this machine's.</exception>
    /// <exception cref="LevelTooLowException">A newer program has raised the level. The node stays in its cluster.</exception>
    public static RecoveredCluster Run(
        string dataDirectory, string logDirectory, IReplicatedStateMachine machine, string address, int level, int levelMin, byte[] firstWrite)
    {
        var known = NodeIdentity.TryRead(dataDirectory);
        if (known is null && machine.Durable.Index == 0)
        {
            throw new DirectoryNotFoundException(
                $"there is no file '{NodeIdentity.FileName}' in '{dataDirectory}': no node was ever started there, or its disk is not mounted");
        }

        var disk = FileDisk.OpenOrCreate(WalFormat.Folder(logDirectory));
        var image = CoveredDamage.Inspect(machine, stored => WalRecovery.Inspect(disk, stored: stored));
        var isLogLost = image.Used.Count == 0;
        var node = known?.NodeId ?? (isLogLost ? NodeIdentity.RandomId() : image.LogId);
        if (!isLogLost || machine.Durable.Index == 0)
        {
            OwnLog.Check(image, disk.Location, node, machine.Durable.Index);
        }

        using var log = WriteAheadLog.Open(disk, new WalOptions { SegmentBytes = SegmentBytes }, node, image);
        var keptLevel = Math.Max(levelMin, isLogLost ? EngineState.Decode(machine.EngineState.Span).Membership.Level : LevelAtEnd(log, machine));
        LevelTooLowException.ThrowIfBelow(keptLevel, level);
        var last = isLogLost ? machine.Durable : log.Last;
        var uncommitted = log.Last.Index - Math.Min(log.Last.Index, log.Commit);
        var oldCluster = known?.ClusterId ?? 0;

        // First out of the old cluster: after a crash in between the node reaches nobody, and the recovery can be run again.
        var identity = LeaveCluster(dataDirectory, node);
        if (isLogLost)
        {
            log.Append([WalRecord.Of(new HardState(last.Term, 0)), WalRecord.SnapshotMarker(last)]);
        }

        EngineStart.BeginAlone(log, node, address, keptLevel, ChangeTransition.Reset, new EntryPart(node, identity.Incarnation, Sequence: 1, firstWrite));
        return new RecoveredCluster(node, oldCluster, identity.ClusterId, last, uncommitted, isLogLost)
        {
            DroppedLog = image.DroppedDamage is { } damage ? CoveredDamage.Describe(damage, image.BeforeFirst.Index) : null,
        };
    }

    /// <summary>The first write needs an incarnation of its own: otherwise it would pass for a copy of an earlier one.</summary>
    private static NodeIdentity LeaveCluster(string dataDirectory, ulong node)
    {
        var identity = NodeIdentity.OpenOrCreate(FileDisk.OpenOrCreate(dataDirectory), node, (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        ulong cluster;
        do
        {
            cluster = NodeIdentity.RandomId();
        }
        while (cluster == identity.ClusterId);

        identity.BeginAnew(cluster);
        return identity;
    }

    /// <summary>The cluster level once the whole log is applied.</summary>
    private static int LevelAtEnd(WriteAheadLog log, IReplicatedStateMachine machine)
    {
        EngineStart.TellOfSnapshot(log, machine);
        if (log.Last.Index == 0)
        {
            throw new InvalidDataException("the log is empty: this node has nothing to recover, start it without --join");
        }

        var members = EngineState.Decode(machine.EngineState.Span).Membership;
        log.Replay(machine.Durable, ulong.MaxValue, span =>
        {
            foreach (ref readonly var entry in span)
            {
                if (entry.Kind == EntryKind.Configuration)
                {
                    members = members.TryApply(ConfigurationChange.Decode(entry.Payload.Span), out _) ?? members;
                }
            }
        });
        return members.Level;
    }
}
