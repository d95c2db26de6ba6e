using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Hosting;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary>Replays all shards of an archive to one moment, each in a directory of its own, and finds the one owner of each slot.</summary>
internal sealed class ShardsReplay : IDisposable
{
    private readonly RestoreOptions _options;
    private readonly TextWriter _output;
    private readonly Dictionary<HistoryId, ArchiveSource> _sources = [];
    private RestoredShard[] _owners = [];

    public ShardsReplay(RestoreOptions options, TextWriter output)
    {
        (_options, _output) = (options, output);
        Store = ArchiveSource.OpenStore(options, output);
        try
        {
            Histories = Open(Store, options);
        }
        catch
        {
            Store.Dispose();
            throw;
        }
    }

    public KeyedStore Store { get; }

    public ShardHistories Histories { get; }

    public List<RestoredShard> Shards { get; } = [];

    /// <summary>Shards that a restored one knows, and that have no state at the moment. They had no slots.</summary>
    public HashSet<ulong> Absent { get; } = [];

    /// <summary>Verifies each history that may be needed, and writes nothing. <see cref="TryRun"/> does not verify them again.</summary>
    public List<RestorePlan> VerifyAll()
    {
        List<RestorePlan> plans = [];
        foreach (var history in Histories.Candidates)
        {
            try
            {
                plans.Add(SourceOf(history).Verify());
            }
            catch (MomentNotFoundException)
            {
                // Only the replay can tell whether this shard had slots then.
            }
        }

        return plans;
    }

    /// <returns>False: no history was a shard at the moment.</returns>
    public bool TryRun(out string problem)
    {
        List<string> problems = [];
        if (!Histories.Candidates.Any(history => TryReplay(history, shard: null, problems)))
        {
            problem = $"{_options.From} has no shard at {Moment.Text(Histories.TimeMs)}: {string.Join("; ", problems)}";
            return false;
        }

        ReplayOthers();
        _owners = Settle(Histories.TimeMs);
        problem = "";
        return true;
    }

    /// <summary>The slots whose newest keys this shard has.</summary>
    public SlotSet SlotsOf(RestoredShard shard) => SlotSet.Where(slot => _owners[slot] == shard, withAnchor: _owners.Length > ClusterSlots.Anchor);

    public void Dispose()
    {
        Shards.ForEach(static shard => shard.Dispose());
        foreach (var source in _sources.Values)
        {
            source.Dispose();
        }

        Store.Dispose();
    }

    private static ShardHistories Open(KeyedStore store, RestoreOptions options)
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

    private RestoreOptions OptionsOf(History history) => _options with
    {
        History = $"{history.Id}",
        ToTimeMs = Histories.TimeMsOf(history),

        // Without --to-time the moment is the newest one that all shards have.
        Occurrence = _options.ToTimeMs is null ? int.MaxValue : _options.Occurrence,
    };

    private ArchiveSource SourceOf(History history)
    {
        if (!_sources.TryGetValue(history.Id, out var source))
        {
            source = new ArchiveSource(OptionsOf(history), _output);
            _sources.Add(history.Id, source);
        }

        return source;
    }

    /// <summary>Goes on with the shards that the restored ones know.</summary>
    private void ReplayOthers()
    {
        List<string> problems = [];
        for (var i = 0; i < Shards.Count; i++)
        {
            foreach (var id in Shards[i].Standing!.Others.Where(id => !Shards.Exists(shard => shard.Standing!.Id == id || shard.Standing.Forgotten.Contains(id))))
            {
                problems.Clear();
                if (Absent.Contains(id) || Histories.Of(id) is not { } history || !TryReplay(history, id, problems))
                {
                    _ = Shards[i].Table.SlotsOf(id) is not { IsEmpty: false } slots ? Absent.Add(id) : throw new MomentNotFoundException(
                        $"shard {id:x16} had the slots {slots} at {Moment.Text(Histories.TimeMs)}, and "
                        + $"{problems.FirstOrDefault() ?? $"{_options.From} has no history of it at that time"}");
                }
            }
        }

        // A silent shard goes on archiving after the others have forgotten it.
        foreach (var shard in Shards.FindAll(shard => Shards.Exists(other => other.Standing!.Forgotten.Contains(shard.Standing!.Id))))
        {
            _ = Absent.Add(shard.Standing!.Id);
            Discard(shard);
        }
    }

    /// <param name="shard">The id that the state must have; null: any.</param>
    private bool TryReplay(History history, ulong? shard, List<string> problems)
    {
        var name = $"shard-{shard ?? history.Shard!.Id:x16}";
        var ofShard = OptionsOf(history) with { DataDirectory = Path.Combine(_options.DataDirectory, name), LogDirectory = Path.Combine(_options.LogDirectory, name) };
        var restored = new RestoredShard(ofShard, SourceOf(history), Histories.CommonMs, _output);
        Shards.Add(restored);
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
        _ = Shards.Remove(shard);
    }

    /// <summary>The clocks of shards differ a little. So a source may have ended a hand-over at the moment, although its target has not taken the slots yet.</summary>
    /// <returns>The owner of each slot.</returns>
    private RestoredShard[] Settle(long timeMs)
    {
        while (true)
        {
            var hasAnchor = Shards.Exists(static shard => shard.Table.Rule.HasAnchor);
            var winners = new SlotClaim?[hasAnchor ? ClusterSlots.CountWithAnchor : ClusterSlots.Count];
            foreach (var claim in Shards.SelectMany(static shard => shard.Claims).OrderBy(static claim => (claim.Epoch, claim.EndIndex == 0)))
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

            _output.WriteLine($"the slots {ended.Slots} were being handed over, so their source stops before entry {ended.EndIndex}");
            ended.Shard.Replay(ended.EndIndex);
        }
    }
}
