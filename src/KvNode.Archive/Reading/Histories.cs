using KvNode.Archive.Format;
using KvNode.Archive.Stores;

namespace KvNode.Archive.Reading;

/// <summary>The histories of one location: those of several shards, and of clusters that were restored from each other.</summary>
internal static class Histories
{
    public static List<HistoryId> In(IObjectStore store) =>
        [.. store.List("").Where(static item => item.Name.EndsWith('/')).Select(static item => HistoryId.TryParse(item.Name)).OfType<HistoryId>()];

    /// <summary>The history that a cluster writes to. It may not exist yet.</summary>
    public static HistoryId NewestOf(IObjectStore store, ulong cluster) =>
        new(cluster, In(store).Where(id => id.Cluster == cluster).Select(static id => id.Branch).DefaultIfEmpty(1).Max());

    /// <summary>
    /// Finds the history that a person means. Without a name, all histories must descend from one cluster, except those of removed shards.
    /// The choice is the last one that began before the moment, unless another one was still running then.
    /// </summary>
    /// <param name="name">The value of <c>--history</c>: a history's name, or a beginning of it that fits no other. A shard's id names all its histories.</param>
    /// <param name="timeMs">The moment that is wanted; null: the end, or an index.</param>
    /// <exception cref="FileNotFoundException">The location has no history.</exception>
    /// <exception cref="HistoryChoiceException">The person must choose. The message lists the histories.</exception>
    public static History Choose(IObjectStore store, string? name = null, long? timeMs = null) => ChooseWithEarlier(store, name, timeMs)[^1];

    /// <summary>The histories that come before the choice of <see cref="Choose"/>, oldest first, and then that one.</summary>
    /// <inheritdoc cref="Choose" path="/exception"/>
    public static List<History> ChooseWithEarlier(IObjectStore store, string? name, long? timeMs)
    {
        var named = Named(store, name);
        if (named is [var only])
        {
            return [History.Load(store, only)];
        }

        var all = LoadAll(store);
        var candidates = name is null ? WithoutRemovedShards(all, timeMs) : all.FindAll(history => named.Contains(history.Id));
        var chosen = candidates.FindLast(history => history.BegunMs <= (timeMs ?? long.MaxValue)) ?? candidates[0];
        var isClear = AreRelated(candidates) && chosen.Ranges.Count > 0
            && candidates.TakeWhile(history => history != chosen).All(earlier => earlier.ActiveUntilMs <= chosen.BegunMs && !IsDetachedFrom(earlier));
        return isClear ? candidates[..(candidates.IndexOf(chosen) + 1)] : throw Several(store, all);

        bool IsDetachedFrom(History earlier) => earlier.Shard is { HasLeft: false } shard && chosen.Shard?.Ids.Contains(shard.Id) != true;
    }

    /// <summary>The refusal to choose.</summary>
    public static HistoryChoiceException Several(IObjectStore store, List<History> all) => all.Count(static history => history.Shard is not null) > 1
        ? new($"{store.Location} has several histories", all, "Restore those of shards together with --all-shards, or choose one with --history")
        : new($"{store.Location} has several histories", all);

    /// <param name="name">As for <see cref="Choose"/>, but it may fit several. Null: all.</param>
    /// <returns>At least one.</returns>
    /// <inheritdoc cref="Choose" path="/exception"/>
    public static List<HistoryId> Named(IObjectStore store, string? name)
    {
        var ids = In(store);
        if (ids.Count == 0)
        {
            throw new FileNotFoundException($"{store.Location} has no archive{HintForHistory(store)}{HintForShardFiles(store)}");
        }

        var named = ids.FindAll(id => $"{id}" == name) is [_] exact ? exact : ids.FindAll(id => $"{id}".StartsWith(name ?? "", StringComparison.Ordinal));
        named = named.Count > 0 ? named : ids.FindAll(id => ShardNote.TryRead(store, id)?.Ids.Any(shard => IsIdOf(shard, name!)) == true);
        return named.Count > 0 ? named : throw new HistoryChoiceException($"{store.Location} has no history '{name}'", LoadAll(store));
    }

    /// <returns>Oldest first.</returns>
    public static List<History> LoadAll(IObjectStore store)
    {
        var ids = In(store);
        try
        {
            return [.. ids.Select(id => History.Load(store, id)).OrderBy(static history => history.BegunMs)];
        }
        catch (ArchiveKeyException e) when (ids.Count > 1)
        {
            throw new ArchiveKeyException($"{e.Message}. --history reads only one of the histories {string.Join(", ", ids)}");
        }
    }

    /// <summary>The latest time of a history and of all that restores and recoveries link to it. Their revisions are below the bound for that time.</summary>
    public static long LatestMsOfFamily(History history)
    {
        var others = In(history.Store).Where(id => id != history.Id).Select(id => (id.Cluster, Seen: Look(id))).ToList();
        var (family, latestMs) = (new HashSet<ulong> { history.Id.Cluster, history.Label?.Parent ?? 0 }, history.Life.UntilMs);
        while (others.FindIndex(other => family.Contains(other.Cluster) || (other.Seen.Parent != 0 && family.Contains(other.Seen.Parent))) is >= 0 and var at)
        {
            family.UnionWith([others[at].Cluster, others[at].Seen.Parent]);
            latestMs = Math.Max(latestMs, others[at].Seen.UntilMs);
            others.RemoveAt(at);
        }

        return latestMs;

        (ulong Parent, long UntilMs) Look(HistoryId id)
        {
            try
            {
                var label = HistoryLabel.TryRead(history.Store, id);
                return (label?.Parent ?? 0, Math.Max(label?.BegunMs ?? 0, LogEnd.TryRead(history.Store, id)?.UntilMs ?? 0));
            }
            catch (Exception e) when (e is InvalidDataException or ArchiveKeyException or UnauthorizedAccessException)
            {
                // Another history must not stop the restore of this one.
                return default;
            }
        }
    }

    /// <summary>The end of a message for a person who has named a history's own folder; empty for any other location.</summary>
    public static string HintForHistory(IObjectStore store) => HistoryId.TryParse(Path.GetFileName(store.Location.TrimEnd('/'))) is { } id
        ? $". For one history, name the folder above it and add --history {id}"
        : "";

    /// <summary>For people: one line.</summary>
    public static string Describe(History history) =>
        $"{history.Id}  begun {Moment.Text(history.BegunMs)}"
        + (history.Label is { } label ? $" by {label.Members}" : "")
        + (history.Label is { Parent: not 0 and var parent } ? $", from cluster {parent:x16}" : "")
        + (history.Shard is { } shard ? $", {shard.Text}" : "")
        + $": {history.Coverage}";

    /// <summary>A cluster that has drained its other shards has all keys again. The notes do not say since when, so the caller must look at the restored state.</summary>
    private static List<History> WithoutRemovedShards(List<History> all, long? timeMs)
    {
        var roster = new ShardRoster(all);
        var removed = all.FindAll(roster.IsRemoved);
        var rest = all.Except(removed).ToList();

        // A shard that is older than the remaining one may have had all keys at that moment, while the remaining one was an empty cluster.
        return rest.Count == 0 || removed.Exists(history => history.BegunMs < rest[0].BegunMs && timeMs <= history.ActiveUntilMs) ? all : rest;
    }

    private static string HintForShardFiles(IObjectStore store) =>
        store.List("").Exists(static item => item.Name.StartsWith("shard-", StringComparison.Ordinal) && item.Name.EndsWith(".bin", StringComparison.Ordinal))
            ? $", but the files of 'kvnode backup --all-shards'. Restore each by itself: kvnode restore {store.Location.TrimEnd('/')}/shard-ID.bin --data DIR"
            : "";

    /// <summary>CLUSTER MYSHARDID adds zeros to the 16 digits.</summary>
    private static bool IsIdOf(ulong shard, string name) => name.PadRight(40, '0') == $"{shard:x16}".PadRight(40, '0');

    /// <param name="histories">Oldest first.</param>
    private static bool AreRelated(List<History> histories)
    {
        var family = new HashSet<ulong> { histories[0].Id.Cluster };
        foreach (var history in histories)
        {
            // The parent's own history may be deleted by now.
            var parent = history.Label?.Parent is { } known and not 0 ? known : history.Id.Cluster;
            if (!family.Contains(history.Id.Cluster) && !family.Contains(parent))
            {
                return false;
            }

            family.UnionWith([history.Id.Cluster, parent]);
        }

        return true;
    }
}

/// <summary>A location has several histories, and only a person can tell which one is meant.</summary>
internal sealed class HistoryChoiceException(string problem, List<History> histories, string remedy = "Choose one with --history")
    : Exception($"{problem}. {remedy}:{string.Concat(histories.Select(static history => $"\n  {Histories.Describe(history)}"))}");
