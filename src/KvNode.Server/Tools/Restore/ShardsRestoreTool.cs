using System.Globalization;
using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Native;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode restore --all-shards</c>: builds a cluster of one node for each shard of an archive, all of one moment.</summary>
/// <remarks>No node starts on any of the directories until each slot is known to have one owner.</remarks>
internal sealed class ShardsRestoreTool(RestoreOptions options, TimeProvider time, TextWriter output)
{
    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        using var replay = new ShardsReplay(options, output);
        output.WriteLine($"restoring all shards to {Describe(replay.Histories.TimeMs)}");

        // Root often starts this tool, and another user the nodes.
        if (Directory.Exists(options.DataDirectory))
        {
            FileOwner.Become(options.DataDirectory);
        }

        try
        {
            RequireUnused();
            if (!replay.TryRun(out var problem))
            {
                throw new MomentNotFoundException($"{problem}. Restore a standalone cluster without --all-shards");
            }

            var living = options.Detaches ? []
                : LivingShards.Among(replay.Store, replay.Shards.ToDictionary(static shard => shard.Standing!.Id, static shard => (shard.History, shard.Standing!.Members)), time);
            Finish(replay, living);
            WarnOfLaterWrites(replay);
            return ExitCodes.Ok;
        }
        catch
        {
            replay.Shards.ForEach(static shard => shard.Abandon());
            throw;
        }
    }

    private string Describe(long timeMs) => options.IsToEnd ? "their ends" : Moment.Text(timeMs);

    private void RequireUnused()
    {
        foreach (var data in Directory.Exists(options.DataDirectory) ? Directory.GetDirectories(options.DataDirectory, "shard-*") : [])
        {
            using var target = new RestoreTarget(data, Path.Combine(options.LogDirectory, Path.GetFileName(data)));
            target.RequireUnused();
        }
    }

    private void Finish(ShardsReplay replay, Dictionary<ulong, HistoryId> living)
    {
        var shards = replay.Shards;
        var reports = shards.ConvertAll(shard => shard.BeginCluster(
            time.GetUtcNow().ToUnixTimeMilliseconds(),
            [.. replay.Absent],
            shard.Table.SlotsIn(SlotState.Served).Union(shard.Table.SlotsIn(SlotState.Sealed)).Except(replay.SlotsOf(shard)),
            living.TryGetValue(shard.Standing!.Id, out var history) ? history : null));
        shards.ForEach(static shard => shard.Finish());
        reports.ForEach(output.Write);
        replay.Absent.ToList().ForEach(id => output.WriteLine($"shard {id:x16} had no slots, and is left out"));
        output.WriteLine($"restored {shards.Count} shards to {Describe(replay.Histories.TimeMs)}, and each slot has one owner:");
        foreach (var shard in shards)
        {
            var slots = replay.SlotsOf(shard);
            output.WriteLine($"  {shard.Directory}  {(slots.IsEmpty ? "no slots" : $"slots {slots}")}  formerly at {string.Join(' ', shard.Standing!.Members)}");
        }

        if (!options.Detaches)
        {
            output.WriteLine("stop all old nodes, and start a node with --cluster-mode on each directory");
            if (living.Count > 0)
            {
                output.WriteLine($"then send CLUSTER TAKEOVER to each copy that is on hold: {string.Join(' ', living.Keys.Select(static id => $"shard-{id:x16}"))}");
            }

            output.WriteLine("if their addresses are new, send CLUSTER MEET to each with the new address of one of them");
        }
    }

    /// <summary>Nobody has chosen the moment, so the operator may expect all writes of the archive.</summary>
    private void WarnOfLaterWrites(ShardsReplay replay)
    {
        var (shards, histories) = (replay.Shards, replay.Histories);
        var isAnyLeftOut = false;
        foreach (var latest in options.ToTimeMs is null ? shards.Select(static shard => shard.History).UnionBy(histories.Latest, static history => history.Id) : [])
        {
            var restored = shards.Find(shard => shard.History.Id == latest.Id);
            if (restored?.LastIndex != latest.Last)
            {
                isAnyLeftOut = true;
                output.WriteLine(string.Create(
                    CultureInfo.InvariantCulture,
                    $"WARNING: the history {latest.Id} of shard {restored?.Standing!.Id ?? latest.Shard!.Id:x16} ends "
                    + $"{(latest.ActiveUntilMs - histories.CommonMs) / 1000.0:f1} s later. "
                    + $"Entries that are left out: {(restored is null ? "all" : $"{latest.Last - restored.LastIndex}")}, "
                    + $"with {LeftOutWrites.Describe(replay.Store, latest, restored?.LastIndex ?? 0)}"));
            }
        }

        if (isAnyLeftOut)
        {
            output.WriteLine(options.IsToEnd
                ? "those entries follow a hand-over of slots that the target's history lacks. To read them, restore their shard with --history SHARD --detach"
                : "to keep those writes, restore again with --to-end. The shards are then not of one moment");
        }
    }
}
