using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Types;
using KvNode.Native;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary><c>kvnode restore</c>: builds a new cluster of one node from an archive or a <c>state.bin</c>.</summary>
/// <remarks>It reads its source twice. The first time it only verifies, so a refusal leaves the directories as they were.</remarks>
internal sealed class RestoreTool(RestoreOptions options, TextWriter output)
{
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>For tests: sees the store at the restored moment, before the new cluster's first entries.</summary>
    public Action<Store>? Replayed { get; init; }

    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        using var target = new RestoreTarget(options.DataDirectory, options.LogDirectory);
        target.RequireUnused();
        using var source = (IRestoreSource?)BackupFile.TryOpen(options, output) ?? new ArchiveSource(options, output);

        // Root often starts this tool, and another user the node.
        if (Directory.Exists(options.DataDirectory))
        {
            FileOwner.Become(options.DataDirectory);
        }

        var plan = source.Verify();
        target.Begin();
        try
        {
            Build(plan, target);
        }
        catch
        {
            target.Abandon();
            throw;
        }

        return ExitCodes.Ok;
    }

    private void Build(RestorePlan plan, RestoreTarget target)
    {
        using var store = Store.Open(target.DataDirectory, new StoreOptions
        {
            Layouts = DataTypes.Layouts,
            WriteBufferBytes = options.WriteBufferBytes,
            Fatal = new FatalExit().End,
        });
        plan.Backup.Install(store, output);
        var executor = new Executor(CommandTable.Default, new ServerStats());
        using var machine = new KvStateMachine(store, executor) { SkippedEntry = options.SkippedEntry };
        machine.LoadState();
        var restore = new ClusterRestore(machine, ClusterLevel.OfThisProgram, store.ClockMs);
        Replay(plan, restore, store);
        Replayed?.Invoke(store);

        // A restore or a recovery of the old cluster may stand among the replayed entries. Only this one is reported.
        List<string> switchedOff = [];
        executor.State.Feature<NewCluster>().SwitchedOff = switchedOff.Add;
        var (last, lastMs) = (store.Status, store.ClockMs);
        var jump = new RevisionJump(Time.GetUtcNow().ToUnixTimeMilliseconds(), Math.Max(plan.OldClusterMs, lastMs));
        var cluster = restore.BeginCluster(target.DataDirectory, target.LogDirectory, target.NodeId, options.Advertise, jump.FirstWrite(isRestored: true));
        if (plan.OldCluster != 0)
        {
            Origin.Write(target.DataDirectory, cluster, plan.OldCluster);
        }

        target.Finish();

        output.WriteLine($"restored {store.CountKeys()} keys as they were after entry {last.AppliedIndex}@{last.AppliedTerm}, of {Moment.Text(lastMs)}");
        switchedOff.ForEach(text => output.WriteLine($"switched off: {text}"));
        jump.Report(output);
        output.WriteLine($"'{target.DataDirectory}' is now cluster {cluster:x16}, alone; start a node on it, and let the others join with new directories");
    }

    private void Replay(RestorePlan plan, ClusterRestore restore, Store store)
    {
        var first = plan.Backup.Position.Index;
        var progress = new RestoreProgress(output, "replaying the log", (long)(plan.LastIndex - first), "entries");
        foreach (var entry in plan.Entries)
        {
            if (store.WriteRefusal is { } refusal)
            {
                throw new IOException(refusal);
            }

            restore.Apply(entry);
            progress.Note((long)(entry.Id.Index - first));
        }

        Invariant.Check(store.AppliedIndex == plan.LastIndex, "a restore applies all that it has verified", store.AppliedIndex, plan.LastIndex);
    }
}
