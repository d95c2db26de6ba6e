using System.Text;

namespace KvNode.Transfer.Sync;

/// <summary>Keeps FLUSHALL, FLUSHDB and SWAPDB of a source away from keys that others have written to the target. One thread.</summary>
/// <param name="repairs">Null: the source cannot be asked for single keys.</param>
internal sealed class SourceFlushes(ISyncTarget target, SourceKeys source, SyncRepairs? repairs, SyncOptions options)
{
    /// <summary>The source has only some slots, so <see cref="DeleteOwn"/> replaces its flush.</summary>
    public bool AreBySlot => source.IsPart;

    /// <returns>The reason why the target must not follow such a command; null: it may.</returns>
    public string? Refusal(SyncCheckpoint checkpoint)
    {
        if (AreBySlot && repairs is null)
        {
            return "the source does not say which keys belong to its other masters";
        }

        if (options.Pair.DeletesExtra || options.Pair.Flushes)
        {
            return null;
        }

        const string Advice = "; --delete-extra applies it to them too";
        if (checkpoint.IsShared)
        {
            return "the target has keys that the source never had" + Advice;
        }

        return FindOtherSync() is { } other ? $"the target has the keys of another sync, {other}{Advice}" : null;
    }

    /// <summary>Deletes the keys of the source's own slots. The target must have all that was added.</summary>
    /// <param name="database">Of the source; null: all.</param>
    /// <param name="added">Called after each command.</param>
    public void DeleteOwn(int? database, long offset, Action added)
    {
        foreach (var page in target.Scan())
        {
            foreach (var (key, home) in source.Find(page.SelectMany(options.Rules.SourcesOf).Where(key => database is null || key.Database == database)))
            {
                if (home.Stranger is null)
                {
                    target.Delete(new TargetKey(options.Rules.DatabaseOf(key.Database, target), Encoding.Latin1.GetBytes(key.Name)), offset);
                }
                else if (!home.HasKey)
                {
                    // Its slot may have left the source since the flush.
                    repairs!.Request(key, home.Stranger, offset);
                }

                added();
            }
        }
    }

    /// <returns>The key of its checkpoint. The sync of another master counts only if it has found foreign keys.</returns>
    private string? FindOtherSync()
    {
        target.Wait();
        var own = SyncKeys.OwnPrefix + options.Name;
        return target.Scan().SelectMany(static page => page).Where(static key => key.Database == 0 && SyncKeys.IsNote(key.Name))
            .Select(static key => Encoding.Latin1.GetString(key.Name))
            .FirstOrDefault(name => name != own && IsGlobalCheckpoint(name) && SyncCheckpoint.Read(target.Ask("GET", name).ToString()) is { } other
                && (!AreBySlot || other.IsShared || MarkOf(name) != options.Mark));
    }

    private static bool IsGlobalCheckpoint(string name) =>
        name.StartsWith(SyncKeys.OwnPrefix, StringComparison.Ordinal) && !name.EndsWith('}') && !SyncRepairs.IsSet(name)
        && !name.EndsWith(SyncedSlots.Suffix, StringComparison.Ordinal);

    private static string MarkOf(string name) => name.LastIndexOf('/') is >= 0 and var at ? name[at..] : "";
}
