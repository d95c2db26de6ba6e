using System.Text;

namespace KvNode.Transfer.Sync;

/// <summary>Keeps FLUSHALL, FLUSHDB and SWAPDB of a source away from keys that others have written to the target. One thread.</summary>
/// <remarks>By default the sync refuses such a command if it could hit these keys. With <c>--delete-extra</c> or <c>--flush</c>, the command
/// applies in the sync's own <see cref="TargetPlaces"/>.</remarks>
/// <param name="repairs">Null: the source cannot be asked for single keys.</param>
internal sealed class SourceFlushes(ISyncTarget target, TargetPlaces places, SourceKeys source, SyncRepairs? repairs, SyncOptions options, SyncProgress progress)
{
    private const string Advice = "; --delete-extra applies it wherever this sync copies to, also to the keys of others there";

    /// <summary>The source has only some slots, so <see cref="DeleteOwn"/> replaces its flush.</summary>
    public bool AreBySlot => source.IsPart;

    private bool MayDelete => options.Pair.DeletesExtra || options.Pair.Flushes;

    /// <summary>Judges a flush.</summary>
    /// <param name="database">Of the source; null: all.</param>
    /// <param name="isByKey">The target must get <see cref="DeleteOwn"/> in place of the command.</param>
    /// <returns>The reason why the target must not follow it; null: it may.</returns>
    public string? JudgeFlush(SyncCheckpoint checkpoint, int? database, out bool isByKey)
    {
        isByKey = AreBySlot;
        if (Refusal(checkpoint) is { } reason)
        {
            return reason;
        }

        foreach (var page in places.ScanForeign(number => IsFlushed(number, database)))
        {
            if (OfOwnSlots(page) is [var key, ..])
            {
                isByKey = true;
                return MayDelete ? null : $"the target has keys in {places.NameOf(key)}, where this sync has never copied{Advice}";
            }
        }

        return null;
    }

    /// <summary>Judges a swap, which cannot leave some keys behind. If the target may follow, the keys' new places belong to the sync.</summary>
    /// <returns>The reason why the target must not follow it; null: it may.</returns>
    public string? JudgeSwap(SyncCheckpoint checkpoint, int first, int second)
    {
        if (Refusal(checkpoint) is { } reason)
        {
            return reason;
        }

        if (places.FindForeign(number => number == first || number == second) is { } place)
        {
            return $"it would move the keys in {place}, where this sync has never copied; with --delete-extra, {TargetPlaces.WholeTargetAdvice}";
        }

        places.AddSwap(first, second);
        return null;
    }

    /// <summary>Deletes the keys of the sync's own places and the source's own slots. The target must have all that was added.</summary>
    /// <param name="database">Of the source; null: all.</param>
    /// <param name="added">Called after each command.</param>
    /// <returns>Foreign places keep keys that the flush would have deleted.</returns>
    public bool DeleteOwn(int? database, long offset, Action added)
    {
        var spared = new SparedPlaces(places);
        foreach (var page in target.Scan(number => IsFlushed(number, database) && spared.NeedsScan(number)))
        {
            Array.ForEach(OfOwnSlots(Array.FindAll(page, places.IsForeign)), spared.Add);
            var own = page.Where(key => !places.IsForeign(key)).SelectMany(options.Rules.SourcesOf).Where(key => database is null || key.Database == database).ToList();
            var homes = AreBySlot ? source.Find(own) : null;
            foreach (var key in homes?.Keys.AsEnumerable() ?? own)
            {
                if (homes?[key] is not { Stranger: { } stranger } home)
                {
                    target.Delete(new TargetKey(options.Rules.DatabaseOf(key.Database, target), Encoding.Latin1.GetBytes(key.Name)), offset);
                }
                else if (!home.HasKey)
                {
                    // Its slot may have left the source since the flush.
                    repairs!.Request(key, stranger, offset);
                }

                added();
            }
        }

        spared.Report(progress, wasAskedToDelete: true);
        return spared.HasAny;
    }

    private bool IsFlushed(int atTarget, int? ofSource) => ofSource is not { } database || atTarget == options.Rules.DatabaseOf(database, target);

    /// <summary>A flush of one master does not concern the keys that belong to the other masters.</summary>
    private TargetKey[] OfOwnSlots(TargetKey[] keys)
    {
        if (!AreBySlot || keys.Length == 0)
        {
            return keys;
        }

        var homes = source.Find(keys.SelectMany(options.Rules.SourcesOf));
        return Array.FindAll(keys, key => options.Rules.SourcesOf(key).Any(name => homes.GetValueOrDefault(name) is { Stranger: null }));
    }

    private string? Refusal(SyncCheckpoint checkpoint)
    {
        if (AreBySlot && repairs is null)
        {
            return "the source does not say which keys belong to its other masters";
        }

        if (!MayDelete && checkpoint.IsShared)
        {
            return "the target has keys that the source never had" + Advice;
        }

        if (!MayDelete && FindOtherSync() is { } other)
        {
            return $"the target has the keys of another sync, {other}{Advice}";
        }

        places.ReadNamespaces();
        return places.Obstacle;
    }

    /// <returns>The key of its checkpoint. The sync of another master counts only if it has found foreign keys.</returns>
    private string? FindOtherSync()
    {
        target.Wait();
        var own = SyncKeys.OwnPrefix + options.Name;
        return target.Scan(static database => database == 0).SelectMany(static page => page).Where(static key => SyncKeys.IsNote(key.Name))
            .Select(static key => Encoding.Latin1.GetString(key.Name))
            .FirstOrDefault(name => name != own && IsGlobalCheckpoint(name) && SyncCheckpoint.Read(target.Ask("GET", name).ToString()) is { } other
                && (!AreBySlot || other.IsShared || MarkOf(name) != options.Mark));
    }

    private static bool IsGlobalCheckpoint(string name) =>
        name.StartsWith(SyncKeys.OwnPrefix, StringComparison.Ordinal) && !name.EndsWith('}') && !SyncRepairs.IsSet(name)
        && !name.EndsWith(SyncedSlots.Suffix, StringComparison.Ordinal);

    private static string MarkOf(string name) => name.LastIndexOf('/') is >= 0 and var at ? name[at..] : "";
}
