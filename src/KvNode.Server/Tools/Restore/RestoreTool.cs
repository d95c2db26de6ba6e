using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Native;
using KvNode.Server.Backups;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode restore</c>: builds a new cluster of one node from an archive or a <c>state.bin</c>.</summary>
/// <remarks>It reads its source twice. The first time it only verifies, so a refusal leaves the directories as they were.</remarks>
internal sealed class RestoreTool(RestoreOptions options, TextWriter output)
{
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>For tests: sees the store at the restored moment, before the new cluster's first entries.</summary>
    public Action<Store>? Replayed { get; init; }

    public static IRestoreSource OpenSource(RestoreOptions options, TextWriter output) =>
        BackupFile.IsMeant(options.From) ? BackupFile.Open(options, output) : new ArchiveSource(options, output);

    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        if (options.IsOfAllShards)
        {
            return new ShardsRestoreTool(options, Time, output).Run();
        }

        using var target = new RestoreTarget(options.DataDirectory, options.LogDirectory);
        target.RequireUnused();
        using var source = OpenSource(options, output);

        // Root often starts this tool, and another user the node.
        if (Directory.Exists(options.DataDirectory))
        {
            FileOwner.Become(options.DataDirectory);
        }

        var plan = source.Verify();
        target.Begin();
        try
        {
            using var state = Build(plan, target);
            WarnOfLaterSlots(plan, state.Store);
            var living = LivingOriginal(plan, state.Standing);
            var report = state.BeginCluster(plan, Time.GetUtcNow().ToUnixTimeMilliseconds(), forgotten: [], yielded: SlotSet.Empty, living);
            target.Finish();
            output.Write(report);
        }
        catch (HistoryChoiceException)
        {
            target.Discard();
            throw;
        }
        catch
        {
            target.Abandon();
            throw;
        }

        return ExitCodes.Ok;
    }

    /// <summary>Installs the backup, and replays the entries.</summary>
    /// <param name="target">It has begun.</param>
    public RestoredState Build(RestorePlan plan, RestoreTarget target)
    {
        var stops = FindStops(plan, target);
        var state = new RestoredState(options, target, plan.Backup, output);
        try
        {
            Replay(state, plan, stops);
            Replayed?.Invoke(state.Store);
            RequireChosenShard(plan, state.Standing);
            return state;
        }
        catch
        {
            state.Dispose();
            throw;
        }
    }

    /// <returns>Null: the loads of the restore give the cluster's stops.</returns>
    private BatchStops? FindStops(RestorePlan plan, RestoreTarget target)
    {
        var skipped = options.SkippedEntry;
        var last = skipped == default || options.IsSkippedByNodes ? 0 : BatchStops.FindLastIndex(plan, skipped);
        if (last == 0)
        {
            return null;
        }

        output.WriteLine($"a first replay with entry {skipped} finds the writes that later entries have postponed");
        var stops = new BatchStops();
        try
        {
            using var state = new RestoredState(options with { SkippedEntry = default }, target, plan.Backup, output);
            state.Replay(plan with { LastIndex = last, Entries = plan.Entries.TakeWhile(entry => entry.Id.Index <= last) }, skipped, stops.Record);
        }
        catch (EntryFailedException e) when (e.Entry == skipped)
        {
            output.WriteLine($"entry {skipped} cannot be executed, so the nodes have skipped it too");
            stops = null;
        }

        target.Clear();
        return stops;
    }

    private void Replay(RestoredState state, RestorePlan plan, BatchStops? stops)
    {
        if (stops is null)
        {
            state.Replay(plan);
            return;
        }

        state.Replay(plan, options.SkippedEntry, stops.Repeat);

        // Nodes skip an entry only after a restart, which begins a new term.
        if (stops.HaveDiffered && state.Store.Status.AppliedTerm > options.SkippedEntry.Term)
        {
            output.WriteLine($"WARNING: this state is right only if the cluster has run entry {options.SkippedEntry}. "
                + "If its nodes were started with --skip-entry, restore again with --skipped-by-nodes");
        }
    }

    /// <summary>The choice of a history skips those of drained shards. At a moment before the drain, they have a part of the keys.</summary>
    private void RequireChosenShard(RestorePlan plan, ShardStanding? shard)
    {
        if (shard is null || options.History is not null || plan.History is not { } history)
        {
            return;
        }

        var all = Histories.LoadAll(history.Store);
        if (new ShardRoster(all).ListLines().Count > 1)
        {
            throw Histories.Several(history.Store, all);
        }
    }

    private void WarnOfLaterSlots(RestorePlan plan, Store store)
    {
        if (SlotTable.Of(store) is { } table && plan.History?.Shard is { HasLeft: false } note && SlotSet.TryParse(note.Slots, out var latest)
            && latest.Except(table.SlotsIn(SlotState.Served)).Except(table.SlotsIn(SlotState.Sealed)) is { IsEmpty: false } later)
        {
            output.WriteLine($"WARNING: the shard got the slots {later} after this recovery point. Their keys are in the history of their former owner: "
                + "restore it to the same time with --detach, or use --all-shards");
        }
    }

    private HistoryId? LivingOriginal(RestorePlan plan, ShardStanding? shard) =>
        !options.Detaches && shard is not null && plan.History is { } history
        && LivingShards.Among(history.Store, new() { [shard.Id] = (history, shard.Members) }, Time).TryGetValue(shard.Id, out var living) ? living : null;
}
