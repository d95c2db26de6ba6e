using KvNode.Archive.Stores;

namespace KvNode.Archive.Reading;

/// <summary>The histories of one Redis Cluster at one moment. Their notes tell only the latest state, so the restored states decide who belongs to it.</summary>
internal sealed class ShardHistories
{
    // Of all shards in the location. A shard that has left names no other one in its note, and no other one names it.
    private readonly List<History> _shards;

    // The histories that the notes link to the Redis Cluster that is meant.
    private readonly List<History> _family;

    // A restore begins with these if no history of the family was a shard at the moment, because all shards of that time have been drained since.
    private readonly List<History> _formerShards;

    // The histories that end with a clean shutdown.
    private readonly List<History> _stopped;
    private readonly bool _isToEnd;

    // No entry of any shard is later.
    private readonly long _endMs;

    /// <param name="name">The value of <c>--history</c>: any history of the Redis Cluster that is meant.</param>
    /// <param name="timeMs">Null: the last moment that all shards with slots have. A shard that has shut down cleanly has each later moment too.</param>
    /// <param name="isToEnd">The value of <c>--to-end</c>.</param>
    /// <exception cref="FileNotFoundException">No history is a shard's.</exception>
    /// <exception cref="HistoryChoiceException">The location has several Redis Clusters.</exception>
    /// <exception cref="InvalidDataException">The end of a history is lost.</exception>
    public ShardHistories(IObjectStore store, string? name, long? timeMs, bool isToEnd = false)
    {
        var named = Histories.Named(store, name);
        var all = Histories.LoadAll(store);
        _shards = all.FindAll(static history => history.Shard is not null);
        var newest = _shards.Where(history => named.Contains(history.Id)).MaxBy(static history => (!history.Shard!.HasLeft, history.ActiveUntilMs))
            ?? throw new FileNotFoundException(
                $"{store.Location} has no history of a shard{(name is null ? "" : $" by the name '{name}'")}. "
                + "Release 1.1.0 does not mark them: restore each of those with --history");
        _family = FamilyOf(newest, _shards);
        _formerShards = name is null && timeMs is not null ? [.. _shards.Except(_family)] : [];
        if (name is null && _shards.Except(_family).Any(static history => !history.Shard!.HasLeft))
        {
            throw new HistoryChoiceException($"{store.Location} has the shards of several Redis Clusters", all);
        }

        newest = _family.MaxBy(static history => (!history.Shard!.HasLeft, history.ActiveUntilMs))!;
        Latest = timeMs is not null ? []
            : [.. newest.Shard!.Others.Append(newest.Shard.Id).Select(id => Of(id, long.MaxValue)).OfType<History>().Where(static history => history.Shard!.Slots.Length > 0)];
        _stopped = _shards.FindAll(static history => CleanStop.TimeOf(history) is not null);
        _isToEnd = isToEnd;
        _endMs = _family.Max(EndMsOf);
        CommonMs = timeMs ?? Latest.DefaultIfEmpty(newest).Min(history => _stopped.Contains(history) ? _endMs : history.Clock.WallOf(history.RangeAtEnd().UntilMs));
    }

    /// <summary>The moment to restore.</summary>
    public long TimeMs => _isToEnd ? _endMs : CommonMs;

    /// <summary>No shard is restored to an earlier moment.</summary>
    public long CommonMs { get; }

    /// <summary>The last history of each shard with slots. Empty if the moment was given.</summary>
    public List<History> Latest { get; }

    /// <summary>The histories that may be of a shard at the moment. The shards that have stayed come first, and among them the oldest.</summary>
    public IEnumerable<History> Candidates => _family.Concat(_formerShards).Where(history => history == Of(history.Shard!.Id, TimeMs))
        .OrderBy(history => (!_family.Contains(history), history.Shard!.HasLeft)).ThenByDescending(history => Math.Min(history.ActiveUntilMs, TimeMs));

    /// <returns>Null: the location has no history of that shard.</returns>
    public History? Of(ulong shard) => Of(shard, TimeMs);

    /// <returns>Null: the history's last state is the wanted one.</returns>
    public long? TimeMsOf(History history) => _isToEnd || (_stopped.Contains(history) && EndMsOf(history) <= TimeMs && TimeMs <= _endMs) ? null : TimeMs;

    /// <summary>The last entry may be a millisecond later than the time that its segment promises.</summary>
    private static long EndMsOf(History history) => history.Clock.WallOf(Math.Max(history.Life.UntilMs, history.Ranges.LastOrDefault()?.UntilMs ?? 0)) + 1;

    private static List<History> FamilyOf(History first, List<History> shards)
    {
        List<History> family = [first];
        for (var i = 0; i < family.Count; i++)
        {
            family.AddRange([.. shards.Except(family).Where(history => history.Shard!.IsRelatedTo(family[i].Shard!))]);
        }

        return shards.FindAll(family.Contains);
    }

    /// <summary>A restored shard begins its history only when it has taken the place of the one before.</summary>
    private History? Of(ulong shard, long timeMs)
    {
        var lives = _shards.FindAll(history => history.Shard!.Ids.Contains(shard));
        var chosen = lives.FindLast(history => history.BegunMs <= timeMs) ?? lives.FirstOrDefault();

        // Copies of all shards can resume among themselves, in a network of their own.
        var rival = lives.TakeWhile(history => history != chosen)
            .FirstOrDefault(history => !history.Shard!.HasLeft && history.ActiveUntilMs - chosen!.BegunMs > ArchiveLimits.LateAfter.TotalMilliseconds);
        return rival is null ? chosen
            : throw new HistoryChoiceException($"{rival.Id} and {chosen!.Id} were both shard {shard:x16} at the same time", lives, "Move the wrong one away");
    }
}
