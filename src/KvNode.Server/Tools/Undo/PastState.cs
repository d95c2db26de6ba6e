using System.Text;
using KvNode.Archive;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Archive.Stores;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Backups;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Tools;

/// <summary>The state of a cluster or of all its shards at an earlier time, in a scratch directory. <c>kvnode restore --into</c> takes its keys from it.</summary>
/// <remarks>It has all keys, and not only the wanted ones. The log holds scripts and not their effects, so a replay of one prefix would be wrong.</remarks>
internal sealed class PastState(RestoreOptions options, PutBackOrder order, TextWriter output) : IDisposable
{
    private readonly List<Part> _parts = [];
    private readonly List<IDisposable> _owned = [];

    // The log of each part has its later entries. A backup file has none.
    private readonly List<LaterLog> _logs = [];
    private ScratchDirectory? _scratch;
    private IObjectStore? _archive;
    private LaterWrites? _later;
    private int _copies;

    public ReturnMark Mark { get; } = new(string.Join('\n', [
        $"{options.ToTimeMs} {options.BeforeEntry} {options.SkippedEntry}",
        .. order.Rules.Only, "", .. order.Rules.Except, "", .. order.Rules.Renames, "", .. order.Rules.Databases,
    ]));

    /// <summary>Restores the state, which can take long.</summary>
    /// <param name="interrupted">Another thread calls it if a signal ends the process before this state is disposed.</param>
    public void Build(Action interrupted)
    {
        _scratch = new ScratchDirectory(options.DataDirectory, interrupted);
        var inScratch = options with { DataDirectory = _scratch.Location, LogDirectory = _scratch.Location };
        if (Directory.Exists(options.From) && Directory.GetFiles(options.From, "shard-*.bin") is [_, ..] files)
        {
            BuildEach([.. files.Select(file => inScratch with { From = file })]);
        }
        else if (!TryBuildShards(inScratch))
        {
            BuildOne(inScratch);
        }

        RequireAllSlots();
        if (options.ToTimeMs is { } timeMs && RecentWipes.FindTorn(_parts.ConvertAll(static part => (part.Wipes, part.Slots)), _parts[0].Rule, timeMs) is { } torn)
        {
            throw new MomentNotFoundException(torn);
        }

        if (options is { ToTimeMs: null, BeforeEntry: null, SkippedEntry.Index: 0, IsToEnd: false } && DescribeLastWipe(accident: null) is { } last)
        {
            throw new MomentNotFoundException($"--to-time is missing, so nothing was put back: {last}. To take the newest state as it is, add --to-end");
        }
    }

    /// <summary>Reads the archive's log after this state, and refuses a state that lacks writes which a later deletion has removed.</summary>
    /// <param name="mayBeLost">False if this state lacks the key in that database.</param>
    /// <param name="databases">The databases in which this state has chosen keys.</param>
    /// <param name="startMs">The tool began at this time. It must know each write that was acknowledged before.</param>
    /// <returns>Null: no later deletion of these keys is known. <see cref="ReadOn"/> adds to the result.</returns>
    public LaterChanges? ReadLaterWrites(Func<ReadOnlySpan<byte>, bool> isChosen, Func<int, ReadOnlySpan<byte>, bool> mayBeLost, IReadOnlySet<int> databases, long startMs)
    {
        _later = new LaterWrites(order, Mark, isChosen, mayBeLost, output);
        Read(startMs);
        if (_later.CanReadOn)
        {
            // The replay may have taken minutes. Each deletion that the tool knows before it writes is a key that never shows up again.
            Read(startMs);
        }

        if (DescribeLastWipe(_later.FindAccident(databases)) is { } last)
        {
            output.WriteLine($"WARNING: {last}");
        }

        return _later.Report(databases);
    }

    /// <summary>Continues after <see cref="ReadLaterWrites"/>, up to each write that was acknowledged before a time.</summary>
    /// <returns>The keys that the tool has put back, and that may lack a client's write.</returns>
    /// <exception cref="IOException">The archive does not reach that time, or has too many keys.</exception>
    public List<ReturnedKey> ReadOn(long untilMs)
    {
        if (_later!.CanReadOn)
        {
            Read(untilMs);
        }

        return _later.ListReturned();
    }

    /// <summary>Opens the store of one shard after the other. Each key counts only in the store that has its slot.</summary>
    public void Visit(Action<Store, SlotSet> read)
    {
        foreach (var part in _parts)
        {
            using var state = part.Open();
            read(state.Store, part.Slots);
        }
    }

    /// <returns>Takes the number of keys that are done.</returns>
    public Action<long> BeginProgress(string step, long keys) => new RestoreProgress(output, step, keys, "keys").Note;

    public void Dispose()
    {
        _owned.ForEach(static owned => owned.Dispose());
        _scratch?.Dispose();
    }

    private void Read(long untilMs)
    {
        _logs.AddRange(LogsOfAddedShards());
        _later!.Read(_logs, untilMs);
    }

    private string? DescribeLastWipe(Wipe? accident) => RecentWipes.DescribeLast(_parts.ConvertAll(static part => part.Wipes), accident);

    private void RequireRoom(List<RestorePlan> plans) => _scratch!.RequireRoom(plans.Sum(static plan =>
        plan.Backup.StateBytes + Math.Min(plan.LogBytes, Math.Max(plan.Backup.StateBytes, Limits.ScratchLogBytesMax))));

    /// <param name="directory">It has the state after the index.</param>
    private void AddLog(History history, ulong restoredIndex, string directory)
    {
        _archive = history.Store;
        _logs.Add(new LaterLog(history, restoredIndex, MakeCopy, output));

        RestoredState MakeCopy()
        {
            var files = new DirectoryInfo(Store.FolderIn(directory)).GetFiles();
            var copy = PrepareCopy(files.Sum(static file => file.Length));
            var folder = Directory.CreateDirectory(Store.FolderIn(copy.DataDirectory)).FullName;
            Array.ForEach(files, file => file.CopyTo(Path.Combine(folder, file.Name)));
            return new RestoredState(options, copy, backup: null, output);
        }
    }

    /// <summary>Slots of the chosen keys may have moved to a shard that has no part in this state. Its log counts from its first backup on.</summary>
    private List<LaterLog> LogsOfAddedShards()
    {
        if (_archive is null || options.IsOfOneShard)
        {
            return [];
        }

        // The shards in the archive of a cluster that never became one are not its own.
        var lines = new ShardRoster(Histories.LoadAll(_archive)).ListLines();
        var isSharded = lines.RemoveAll(line => line.Exists(history => _logs.Exists(log => log.Id == history.Id))) > 0;
        var added = (isSharded ? lines : [])
            .Select(static line => line[^1])
            .Where(history => history.Backups.Count > 0 && history.ActiveUntilMs > (options.ToTimeMs ?? 0));
        return [.. added.Select(history => new LaterLog(history, history.Backups[0].Position.Index, () => OpenBackup(history.Backups[0]), output))];

        RestoredState OpenBackup(FullBackup backup)
        {
            var verified = VerifiedBackup.In(_archive, backup, output);
            return new RestoredState(options, PrepareCopy(verified.StateBytes), verified, output);
        }
    }

    /// <summary>An empty directory for the state on which one later log runs again.</summary>
    private RestoreTarget PrepareCopy(long bytes)
    {
        var directory = Path.Combine(_scratch!.Location, $"later-{_copies++}");
        var copy = new RestoreTarget(directory, directory);
        _owned.Add(copy);
        copy.Begin();
        _scratch.RequireRoom(bytes);
        return copy;
    }

    /// <returns>False: the source is no archive of shards, the flags name one shard, or several standalone clusters have that time.</returns>
    private bool TryBuildShards(RestoreOptions inScratch)
    {
        if (!options.IsOfAllShards && (options is not { IsOfOneShard: false, BeforeEntry: null, SkippedEntry.Index: 0 } || !IsArchiveOfShards()))
        {
            return false;
        }

        var replay = new ShardsReplay(inScratch, output);
        _owned.Add(replay);
        var plans = replay.VerifyAll();
        RequireRoom(plans);
        if (!replay.TryRun(out var problem))
        {
            if (plans is not [{ History: { } only }])
            {
                return plans.Count == 0 ? throw new MomentNotFoundException(problem) : false;
            }

            // The cluster was standalone then, and the other histories are those of shards that came later.
            BuildOne(inScratch with { History = $"{only.Id}" });
            return true;
        }

        _parts.AddRange(replay.Shards.Select(shard => new Part(shard.Open, replay.SlotsOf(shard), shard.Table.Rule, shard.Wipes)));
        replay.Shards.ForEach(shard => AddLog(shard.History, shard.LastIndex, shard.Directory));
        output.WriteLine($"read {_parts.Count} shards as they were at {(options.IsToEnd ? "their ends" : Moment.Text(replay.Histories.TimeMs))}");
        return true;
    }

    private bool IsArchiveOfShards()
    {
        if (BackupFile.IsMeant(options.From))
        {
            return false;
        }

        using var store = ArchiveSource.OpenStore(options, output);
        return Histories.Named(store, options.History).Exists(history => ShardNote.TryRead(store, history) is not null);
    }

    /// <summary>The usual advice for an archive of shards is --all-shards, which takes no entry.</summary>
    private void BuildOne(RestoreOptions inScratch)
    {
        try
        {
            BuildEach([inScratch]);
        }
        catch (HistoryChoiceException) when (options is { History: null, IsOfOneShard: false } && (options.BeforeEntry ?? options.SkippedEntry.Index) > 0)
        {
            using var store = ArchiveSource.OpenStore(options, output);
            var all = Histories.LoadAll(store);
            if (new ShardRoster(all).ListLines().Count <= 1)
            {
                throw;
            }

            throw new HistoryChoiceException(
                $"{store.Location} has several shards, and each numbers its own entries",
                all,
                "Give --to-time instead, a millisecond before the earliest time that 'kvnode log' shows for the deletion. "
                + "To take the keys of only one shard, add --one-shard and --history");
        }
    }

    /// <param name="sources">One history, or one file for each shard.</param>
    private void BuildEach(List<RestoreOptions> sources)
    {
        var plans = sources.ConvertAll(source =>
        {
            var opened = RestoreTool.OpenSource(source, output);
            _owned.Add(opened);
            return opened.Verify();
        });
        RequireRoom(plans);
        foreach (var (source, plan) in sources.Zip(plans))
        {
            var directory = Path.Combine(source.DataDirectory, $"state-{_parts.Count}");
            var target = new RestoreTarget(directory, directory);
            _owned.Add(target);
            target.Begin();
            using var state = new RestoreTool(source, output).Build(plan, target);
            state.Checkpoint();
            if (_parts.Exists(part => part.Slots.Overlaps(state.Slots)))
            {
                throw new MomentNotFoundException($"'{source.From}' has slots of another file in its directory, so these files are not of one backup");
            }

            _parts.Add(new Part(state.Opener, state.Slots, SpreadRule.Of(state.Store), state.Wipes));
            if (plan.History is { } history)
            {
                AddLog(history, plan.LastIndex, directory);
            }

            output.WriteLine($"read the keys as they were after entry {plan.LastIndex}, {Moment.OfState(state.Store.ClockOffset.ToWall(state.Store.ClockMs))}");
        }
    }

    /// <summary>The keys of one shard must not pass for all keys of a prefix.</summary>
    private void RequireAllSlots()
    {
        var rule = _parts[0].Rule;

        // The anchor shard has all other databases.
        var missing = order.Rules.Only.Aggregate(rule.Slots.Except(SlotSet.All), (slots, prefix) => slots.Union(rule.SlotsOfPrefix(0, Encoding.UTF8.GetBytes(prefix))));
        missing = _parts.Aggregate(missing, static (slots, part) => slots.Except(part.Slots));
        if (!missing.IsEmpty && !options.IsOfOneShard)
        {
            throw new OneShardException($"this state lacks the slots {missing}, which other shards had, so only a part of the keys would come back. "
                + "Give the archive with --to-time, or the directory of 'kvnode backup --all-shards'. --one-shard accepts the part");
        }
    }

    /// <summary>One shard, or a standalone cluster.</summary>
    private sealed record Part(Func<RestoredState> Open, SlotSet Slots, SpreadRule Rule, RecentWipes Wipes);
}
