using KvNode.Raft.Core;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>From what is on disk to a core that can go on: who the node is, the log, the committed part of it applied.</summary>
internal static class EngineStart
{
    /// <summary>Opens the log that belongs to a node. A new node's log is begun, durably, before the node gets its identity.</summary>
    /// <param name="identity">Null: there is none yet. The node's id is then the log's.</param>
    /// <param name="newId">The id of a new node; random.</param>
    /// <exception cref="DirectoryNotFoundException">The node has an identity and no log.</exception>
    /// <exception cref="LogCorruptException">The log is damaged or another node's; nothing was changed. Whether it continues the
    /// machine's state, and whether its older committed entries are sound, shows in <see cref="Replay"/>.</exception>
    public static WriteAheadLog OpenOwnLog(
        IDisk disk, WalOptions options, IReplicatedStateMachine machine, NodeIdentity? identity, ulong newId)
    {
        var image = CoveredDamage.Inspect(machine, stored => WalRecovery.InspectBeforeReplay(disk, stored));
        OwnLog.Check(image, disk.Location, identity?.NodeId, machine.Durable.Index);
        var log = WriteAheadLog.Open(disk, options, newId, image);
        if (image.Used.Count == 0)
        {
            log.Append([WalRecord.Of(default(HardState))]);
            log.Sync();
        }

        TellOfSnapshot(log, machine);
        return log;
    }

    /// <summary>A log that was not told of the snapshot that the machine took over last is told now.</summary>
    public static void TellOfSnapshot(WriteAheadLog log, IReplicatedStateMachine machine)
    {
        var durable = machine.Durable;
        var isInLog = log.TryTerm(durable.Index, out var term) && term == durable.Term;
        if (durable == machine.InstalledAt && WalInspector.IsRestartedAt(durable, isInLog, log.Commit))
        {
            // The crash came after a received snapshot was installed and before the log was told, perhaps not even of the
            // snapshot's term. In a term that this node's disk does not know it has given no vote.
            if (log.HardState.Term < durable.Term)
            {
                log.Append([WalRecord.Of(new HardState(durable.Term, 0))]);
            }

            log.Append([WalRecord.SnapshotMarker(durable)]);
            log.Sync();
        }
    }

    /// <summary>The first entry of a new cluster: this node alone.</summary>
    public static void Bootstrap(WriteAheadLog log, ulong node, string address, int level) =>
        BeginAlone(log, node, address, level, ChangeTransition.Auto);

    /// <summary>Appends, as committed, the configuration of this node alone.</summary>
    /// <param name="first">A write that follows it. A crash leaves both or none.</param>
    public static void BeginAlone(WriteAheadLog log, ulong node, string address, int level, ChangeTransition transition, EntryPart? first = null)
    {
        var term = Math.Max(log.HardState.Term, log.Last.Term) + 1;
        var id = new EntryId(term, log.Last.Index + 1);
        var change = new ConfigurationChange(
            transition, [new NodeChange(MembershipChangeKind.AddVoter, node, address, level)]);
        List<WalRecord> records = [WalRecord.Of(new HardState(term, node)), WalRecord.Entry(id, EntryKind.Configuration, change.Encode())];
        if (first is { } part)
        {
            // Without a time the entry leaves the state's clock as it is.
            var payload = new byte[EntryStamp.Bytes + part.EncodedBytes];
            new EntryStamp(level, TimeMs: 0).Encode(payload);
            _ = part.Encode(payload.AsSpan(EntryStamp.Bytes));
            id = new EntryId(term, id.Index + 1);
            records.Add(WalRecord.Entry(id, EntryKind.Normal, payload));
        }

        log.Append([.. records, WalRecord.Commit(id.Index)]);
        log.Sync();
    }

    /// <summary>Applies what is known to be committed.</summary>
    public static void Replay(WriteAheadLog log, EntryId after, ulong through, ApplyStage apply, CancellationToken cancellation)
    {
        log.Replay(after, through, span =>
        {
            foreach (ref readonly var entry in span)
            {
                cancellation.ThrowIfCancellationRequested();
                Invariant.Check(apply.TryRunHere([new LogEntry(entry.Id, entry.Kind, entry.Payload)]));
            }
        });
    }

    /// <summary>The entry at an index that the log has or begins right after.</summary>
    public static EntryId At(WriteAheadLog log, ulong index)
    {
        Invariant.Check(log.TryTerm(index, out var term));
        return new EntryId(term, index);
    }

    /// <summary>Whether a configuration waits in the log behind an index: then this node is, or was to be, in a cluster.</summary>
    public static bool HasConfiguration(WriteAheadLog log, ulong after)
    {
        var found = false;
        log.Replay(At(log, after), ulong.MaxValue, span =>
        {
            foreach (ref readonly var entry in span)
            {
                found |= entry.Kind == EntryKind.Configuration;
            }
        });
        return found;
    }

    /// <summary>The core's initial state, once everything committed is applied.</summary>
    public static InitialState State(WriteAheadLog log, ulong applied, Membership membership)
    {
        // The newest entry at least, applied or not: it tells where the log ends.
        var first = Math.Max(log.FirstIndex, Math.Min(applied + 1, log.Last.Index));
        var tail = log.LoadTail(first);
        var older = new List<EntryId>();
        foreach (var run in log.CopyTermRuns())
        {
            if (run.Index < first)
            {
                older.Add(run);
            }
        }

        return new InitialState
        {
            HardState = log.HardState,
            Commit = Math.Max(log.Commit, applied),
            Applied = At(log, applied),
            Membership = membership,
            BeforeFirst = log.BeforeFirst,
            OlderTerms = older,
            Tail = tail,
        };
    }
}
