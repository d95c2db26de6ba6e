using System.Text;
using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Backups;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Shards.Records;
using KvNode.Shards.Startup;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>The open store of a restore's target, from the backup to the first write of the new cluster.</summary>
internal sealed class RestoredState : IDisposable
{
    private readonly RestoreOptions _options;
    private readonly RestoreTarget _target;
    private readonly TextWriter _output;
    private readonly Executor _executor = new(CommandTable.Default, new ServerStats());
    private readonly KvStateMachine _machine;
    private readonly ClusterRestore _restore;

    /// <param name="backup">Null: the target has the state of an earlier <see cref="Checkpoint"/>.</param>
    public RestoredState(RestoreOptions options, RestoreTarget target, VerifiedBackup? backup, TextWriter output)
    {
        (_options, _target, _output) = (options, target, output);
        Wipes = new RecentWipes(options.PutBack?.Rules.Only ?? []);
        _executor.State.Wiping = Wipes.Add;
        Store = Store.Open(target.DataDirectory, new StoreOptions
        {
            Compresses = options.Compresses,
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = options.WriteBufferBytes,
            Fatal = new FatalExit().End,
        });
        try
        {
            backup?.Install(Store, output);
            _machine = new KvStateMachine(Store, _executor) { SkippedEntry = options.SkippedEntry };
            _machine.LoadState();
            _restore = new ClusterRestore(_machine, ClusterLevel.OfThisProgram, Store.ClockMs);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public Store Store { get; }

    /// <summary>Null: the state is not that of a shard.</summary>
    public ShardStanding? Standing => _executor.State.Records.Standing;

    /// <summary>The slots whose keys this state has. A hand-over that is not over leaves them to its source.</summary>
    public SlotSet Slots => SlotTable.Of(Store) is { } table ? table.SlotsIn(SlotState.Served).Union(table.SlotsIn(SlotState.Sealed)) : SlotSet.All;

    /// <summary>The last PDELs and flushes of the replay that concern the keys of <c>--only</c>.</summary>
    public RecentWipes Wipes { get; }

    /// <summary>Opens this state again, after <see cref="Checkpoint"/> and <see cref="Dispose"/>.</summary>
    public Func<RestoredState> Opener
    {
        get
        {
            // The function must not keep this state's memory alive.
            var (options, target, output) = (_options, _target, _output);
            return () => new RestoredState(options, target, backup: null, output);
        }
    }

    /// <param name="applied">Hears of each entry.</param>
    public void Replay(RestorePlan plan, Action<LoggedEntry>? applied = null)
    {
        var first = plan.Backup.Position.Index;
        var progress = new RestoreProgress(_output, "replaying the log", (long)(plan.LastIndex - first), "entries");
        foreach (var entry in plan.Entries)
        {
            Apply(entry);
            applied?.Invoke(entry);
            progress.Note((long)(entry.Id.Index - first));
        }

        Invariant.Check(Store.AppliedIndex == plan.LastIndex, "a restore applies all that it has verified", Store.AppliedIndex, plan.LastIndex);
    }

    /// <param name="stopRule">The <see cref="Executor.StopRule"/> of the entries after <paramref name="after"/>.</param>
    public void Replay(RestorePlan plan, EntryId after, Func<bool, bool> stopRule) =>
        Replay(plan, entry => _executor.StopRule = entry.Id.Index >= after.Index ? stopRule : null);

    public void Apply(LoggedEntry entry)
    {
        if (Store.WriteRefusal is { } refusal)
        {
            throw new IOException(refusal);
        }

        _restore.Apply(entry);
    }

    public WriteJournal BeginJournal() => _executor.State.Journal = new WriteJournal();

    public void Checkpoint() => _machine.Checkpoint();

    /// <summary>Makes the state a new cluster. The caller finishes the target.</summary>
    /// <returns>The lines for the operator.</returns>
    /// <param name="forgotten">Shards that are not restored.</param>
    /// <param name="yielded">Slots that another restored shard has.</param>
    /// <param name="living">The history that the original shard still writes; null: none.</param>
    public string BeginCluster(RestorePlan plan, long nowMs, ulong[] forgotten, SlotSet yielded, HistoryId? living)
    {
        (_output as IJobProgress)?.Begin("flushing the store");

        // A restore or a recovery of the old cluster may stand among the replayed entries. Only this one is reported.
        List<string> switchedOff = [];
        _executor.State.Feature<NewCluster>().SwitchedOff = switchedOff.Add;
        var (last, lastMs, shard) = (Store.Status, Store.ClockMs, Standing);
        var slots = Slots.Except(yielded);
        var jump = new RevisionJump(nowMs, Math.Max(plan.OldClusterMs, lastMs), plan.History is { } old ? new ClockOffset(old.Clock.OffsetMs) : Store.ClockOffset);
        var heldBy = living is null ? null : living == plan.History?.Id ? string.Join(" or ", shard!.Members) : $"an address of history {living}";
        List<byte[]> further = shard is null ? [] : [.. SuspensionSteps.OfRestore(forgotten, yielded, _options.Detaches, heldBy)];

        // The other passwords go with their sync pairs and mirrors. This one needs a command of its own, because logs have NEWCLUSTER with its meaning.
        if (ClusterSettings.Of(Store).ForeignPassword.Length > 0)
        {
            further.Add(CommandArgs.Encode("CONFIG"u8.ToArray(), "SET"u8.ToArray(), Encoding.ASCII.GetBytes(ClusterSettings.ForeignPasswordName), []));
            switchedOff.Add($"the password {ClusterSettings.ForeignPasswordName}; set it again if this cluster needs it");
        }

        var write = jump.FirstWrite(isRestored: true, [.. further]);
        var cluster = _restore.BeginCluster(_target.DataDirectory, _target.LogDirectory, _target.NodeId, _options.Advertise, ClusterLevel.Minimum, write);
        if (plan.History is { } history)
        {
            Origin.Write(_target.DataDirectory, cluster, history.Id.Cluster);
            HomeNote.NoteOriginal(_target.DataDirectory, history.Id.Cluster, isInPlace: false);
        }

        using var report = new StringWriter();
        report.WriteLine($"restored {Store.CountKeys()} keys as they were after entry {last.AppliedIndex}@{last.AppliedTerm}, {Moment.OfState(Store.ClockOffset.ToWall(lastMs))}");
        switchedOff.Where(text => !_options.Detaches || text != SuspensionSteps.SwitchedOff).ToList().ForEach(text => report.WriteLine($"switched off: {text}"));
        if (shard is not null)
        {
            var name = $"shard {shard.Id:x16} with {(slots.IsEmpty ? "no slots" : $"slots {slots}")}";
            report.WriteLine(_options.Detaches ? $"detached from {name}: it serves all slots, and calls no other shard"
                : living is not null ? $"WARNING: {name} still runs, with the history {living}, so this copy begins on hold. "
                    + "To replace the original, stop all its nodes, and send CLUSTER TAKEOVER to the copy. For a drill or for staging use --detach, or send CLUSTER DETACH"
                : $"it is {name}, formerly at {string.Join(' ', shard.Members)}. It takes that shard's place if no member of it runs; for a drill or for staging use --detach");
        }

        jump.Report(report);
        report.WriteLine($"'{_target.DataDirectory}' is now cluster {cluster:x16}, alone; start a node on it, and let the others join with new directories");
        return report.ToString();
    }

    public void Dispose()
    {
        _machine?.Dispose();
        Store.Dispose();
    }
}
