namespace KvNode.Archive.Reading;

/// <summary>Tells by the notes of a location's histories which shards have been removed, and which ones have no history.</summary>
/// <param name="all">The location's histories, oldest first.</param>
internal sealed class ShardRoster(List<History> all)
{
    /// <summary>The last history of each shard that still belongs to a Redis Cluster.</summary>
    public List<History> Present => [.. LastOfEachShard.Where(history => !history.Shard!.HasLeft && !IsRemoved(history))];

    /// <summary>The shards that a present one knows, and that have no history here.</summary>
    public IEnumerable<ulong> Missing =>
        Present.SelectMany(static history => history.Shard!.Others).Distinct().Where(id => !all.Exists(history => history.Shard?.Ids.Contains(id) == true));

    private IEnumerable<History> LastOfEachShard => all.Where(static history => history.Shard is not null)
        .GroupBy(static history => history.Shard!.Id, static (_, lives) => lives.Last());

    /// <summary>Its shard was drained or forgotten. A shard that has stopped before it could note that is no longer in the notes of those that it knew.</summary>
    public bool IsRemoved(History history)
    {
        if (history.Shard is not { } shard || shard.HasLeft)
        {
            return history.Shard is { Slots: "" };
        }

        var witnesses = LastOfEachShard.Where(other => other.Shard!.Slots.Length > 0 && other.Shard.Ids.Intersect(shard.Others).Any()).ToList();
        return witnesses.MaxBy(static other => other.ActiveUntilMs) is { } latest
            && latest.ActiveUntilMs >= history.ActiveUntilMs && !latest.Shard!.Others.Contains(shard.Id);
    }

    /// <summary>For each shard, its histories and those that restores link to them, oldest first. The oldest shard comes first.</summary>
    public List<List<History>> ListLines()
    {
        List<List<History>> lines = [];
        foreach (var history in all)
        {
            if (lines.Find(line => line.Exists(earlier => Continues(history, earlier))) is { } own)
            {
                own.Add(history);
            }
            else
            {
                lines.Add([history]);
            }
        }

        return lines.FindAll(static line => line.Exists(static history => history.Shard is not null));
    }

    private static bool Continues(History history, History earlier) => history.Id.Cluster == earlier.Id.Cluster || history.Label?.Parent == earlier.Id.Cluster
        || (history.Shard is { } shard && earlier.Shard?.Ids.Intersect(shard.Ids).Any() == true);
}
