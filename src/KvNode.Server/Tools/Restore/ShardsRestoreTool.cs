using System.Globalization;
using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Native;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode restore --all-shards</c>: builds a cluster of one node for each shard of an archive, all of one moment.</summary>
/// <remarks>No node starts on any of the directories until each slot is known to have one owner.</remarks>
internal sealed class ShardsRestoreTool(RestoreOptions options, TimeProvider time, TextWriter output)
{
    private readonly List<RestoredShard> _shards = [];

    // Shards that a restored one knows, and that have no state at the moment. They had no slots.
    private readonly HashSet<ulong> _absent = [];

    /// <returns>The process's exit code.</returns>
    public int Run()
    {
        using var store = new KeyedStore(ObjectStore.Open(options.From, options.Addressing, output), BackupKeyFile.Read(options.KeyFile))
        {
            AllowsUnencrypted = options.AllowsUnencrypted,
        };
        var histories = Open(store);
        output.WriteLine($"restoring all shards to {Describe(histories.TimeMs)}");

        // Root often starts this tool, and another user the nodes.
        if (Directory.Exists(options.DataDirectory))
        {
            FileOwner.Become(options.DataDirectory);
        }

        try
        {
            RequireUnused();
            ReplayAll(histories);
            var owners = Settle(histories.TimeMs);
            var living = options.Detaches ? []
                : LivingShards.Among(store, _shards.ToDictionary(static shard => shard.Standing!.Id, static shard => (shard.History, shard.Standing!.Members)), time);
            Finish(owners, living, histories.TimeMs);
            WarnOfLaterWrites(store, histories);
            return ExitCodes.Ok;
        }
        catch
        {
            _shards.ForEach(static shard => shard.Abandon());
            throw;
        }
        finally
        {
            _shards.ForEach(static shard => shard.Dispose());
        }
    }

    private ShardHistories Open(KeyedStore store)
    {
        try
        {
            return File.Exists(options.From) || options.From == "-"
                ? throw new MomentNotFoundException($"'{options.From}' is one backup, and holds one shard. --all-shards needs the archive of --backup-to")
                : new ShardHistories(store, options.History, options.ToTimeMs, options.IsToEnd);
        }
        catch (InvalidDataException e)
        {
            throw new InvalidDataException($"{e.Message}. --to-time restores an earlier moment", e);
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

    /// <summary>Begins with any shard, and goes on with those that the restored ones know.</summary>
    private void ReplayAll(ShardHistories histories)
    {
        List<string> problems = [];
        if (!histories.Candidates.Any(history => TryReplay(history, shard: null, histories, problems)))
        {
            throw new MomentNotFoundException(
                $"{options.From} has no shard at {Moment.Text(histories.TimeMs)}: {string.Join("; ", problems)}. Restore a standalone cluster without --all-shards");
        }

        for (var i = 0; i < _shards.Count; i++)
        {
            foreach (var id in _shards[i].Standing!.Others.Where(id => !_shards.Exists(shard => shard.Standing!.Id == id || shard.Standing.Forgotten.Contains(id))))
            {
                problems.Clear();
                if (_absent.Contains(id) || histories.Of(id) is not { } history || !TryReplay(history, id, histories, problems))
                {
                    _ = _shards[i].Table.SlotsOf(id) is not { IsEmpty: false } slots ? _absent.Add(id) : throw new MomentNotFoundException(
                        $"shard {id:x16} had the slots {slots} at {Moment.Text(histories.TimeMs)}, and "
                        + $"{problems.FirstOrDefault() ?? $"{options.From} has no history of it at that time"}");
                }
            }
        }

        // A silent shard goes on archiving after the others have forgotten it.
        foreach (var shard in _shards.FindAll(shard => _shards.Exists(other => other.Standing!.Forgotten.Contains(shard.Standing!.Id))))
        {
            _ = _absent.Add(shard.Standing!.Id);
            Discard(shard);
        }
    }

    /// <param name="shard">The id that the state must have; null: any.</param>
    private bool TryReplay(History history, ulong? shard, ShardHistories histories, List<string> problems)
    {
        var name = $"shard-{shard ?? history.Shard!.Id:x16}";
        var restored = new RestoredShard(
            options with
            {
                History = $"{history.Id}",
                ToTimeMs = histories.TimeMsOf(history),

                // Without --to-time the moment is the newest one that all shards have.
                Occurrence = options.ToTimeMs is null ? int.MaxValue : options.Occurrence,
                DataDirectory = Path.Combine(options.DataDirectory, name),
                LogDirectory = Path.Combine(options.LogDirectory, name),
            },
            histories.CommonMs,
            output);
        _shards.Add(restored);
        try
        {
            restored.Replay();
            if (restored.Standing is { } standing && standing.Id == (shard ?? standing.Id))
            {
                return true;
            }

            problems.Add($"history {history.Id} was not {(shard is null ? "a" : "that")} shard then");
        }
        catch (MomentNotFoundException e)
        {
            problems.Add(e.Message);
        }

        Discard(restored);
        return false;
    }

    private void Discard(RestoredShard shard)
    {
        shard.Discard();
        shard.Dispose();
        _ = _shards.Remove(shard);
    }

    /// <summary>The clocks of shards differ a little. So a source may have ended a hand-over at the moment, although its target has not taken the slots yet.</summary>
    /// <returns>The owner of each slot.</returns>
    private RestoredShard[] Settle(long timeMs)
    {
        while (true)
        {
            var hasAnchor = _shards.Exists(static shard => shard.Table.Rule.HasAnchor);
            var winners = new SlotClaim?[hasAnchor ? ClusterSlots.CountWithAnchor : ClusterSlots.Count];
            foreach (var claim in _shards.SelectMany(static shard => shard.Claims).OrderBy(static claim => (claim.Epoch, claim.EndIndex == 0)))
            {
                claim.Slots.Ranges.ToList().ForEach(range => winners.AsSpan(range.First..(range.Last + 1)).Fill(claim));
            }

            if (SlotSet.Where(slot => winners[slot] is null, hasAnchor) is { IsEmpty: false } unowned)
            {
                throw new MomentNotFoundException(
                    $"the slots {unowned} have no owner at {Moment.Text(timeMs)}. Choose another moment with --to-time, or restore each shard with --history");
            }

            if (winners.Where(static claim => claim!.EndIndex != 0).MinBy(static claim => claim!.EndIndex) is not { } ended)
            {
                return Array.ConvertAll(winners, static claim => claim!.Shard);
            }

            output.WriteLine($"the slots {ended.Slots} were being handed over, so their source stops before entry {ended.EndIndex}");
            ended.Shard.Replay(ended.EndIndex);
        }
    }

    private void Finish(RestoredShard[] owners, Dictionary<ulong, HistoryId> living, long timeMs)
    {
        var hasAnchor = owners.Length > ClusterSlots.Anchor;
        var reports = _shards.ConvertAll(shard => shard.BeginCluster(
            time.GetUtcNow().ToUnixTimeMilliseconds(),
            [.. _absent],
            SlotSet.Where(slot => owners[slot] != shard && shard.Table[slot] is SlotState.Served or SlotState.Sealed, hasAnchor),
            living.TryGetValue(shard.Standing!.Id, out var history) ? history : null));
        _shards.ForEach(static shard => shard.Finish());
        reports.ForEach(output.Write);
        _absent.ToList().ForEach(id => output.WriteLine($"shard {id:x16} had no slots, and is left out"));
        output.WriteLine($"restored {_shards.Count} shards to {Describe(timeMs)}, and each slot has one owner:");
        foreach (var shard in _shards)
        {
            var slots = SlotSet.Where(slot => owners[slot] == shard, hasAnchor);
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
    private void WarnOfLaterWrites(KeyedStore store, ShardHistories histories)
    {
        var isAnyLeftOut = false;
        foreach (var latest in options.ToTimeMs is null ? _shards.Select(static shard => shard.History).UnionBy(histories.Latest, static history => history.Id) : [])
        {
            var restored = _shards.Find(shard => shard.History.Id == latest.Id);
            if (restored?.LastIndex != latest.Last)
            {
                isAnyLeftOut = true;
                output.WriteLine(string.Create(
                    CultureInfo.InvariantCulture,
                    $"WARNING: the history {latest.Id} of shard {restored?.Standing!.Id ?? latest.Shard!.Id:x16} ends "
                    + $"{(latest.ActiveUntilMs - histories.CommonMs) / 1000.0:f1} s later. "
                    + $"Entries that are left out: {(restored is null ? "all" : $"{latest.Last - restored.LastIndex}")}, "
                    + $"with {LeftOutWrites.Describe(store, latest, restored?.LastIndex ?? 0)}"));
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
