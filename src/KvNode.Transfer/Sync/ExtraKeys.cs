using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Transfer.Sync;

/// <summary>Finds the keys of the target that a full sync would have brought if the source had them. One thread.</summary>
/// <remarks>Such a key may be one that the source has deleted, or somebody else's. Nothing tells them apart, so only a flag deletes it,
/// and only in the sync's own <see cref="TargetPlaces"/>.</remarks>
/// <param name="source">Null: the copy has the keys of all masters, and no stream follows.</param>
/// <param name="isRepeated">The target has keys of an earlier full sync.</param>
internal sealed class ExtraKeys(ISyncTarget target, TargetPlaces places, SourceKeys? source, SyncOptions options, SyncProgress progress, bool isRepeated) : IDisposable
{
    private readonly SparedPlaces _spared = new(places);

    // Null: there is nothing to compare.
    private CopiedKeys? _copied;

    // The sync's own places keep such keys, or nobody could look for them.
    private bool _hasAny;

    public TargetPlaces Places => places;

    /// <summary>Null: the source is no master of a cluster that says where its keys are.</summary>
    public (SyncedSlots Slots, SyncRepairs Repairs)? Cluster { get; init; }

    public void Dispose() => _copied?.Dispose();

    /// <summary>Looks at the target before the copy. An empty one needs no further work.</summary>
    /// <exception cref="SyncException">A flag asks for deletions that could hit other applications.</exception>
    public void Begin(string directory)
    {
        if (!options.Pair.Flushes && HasKeys())
        {
            RequireKnownPlaces();
            _copied = new CopiedKeys(directory);
        }
    }

    /// <summary>Notes a key of the full sync, as the source calls it.</summary>
    public void Add(int database, ReadOnlySpan<byte> key)
    {
        places.Add(database, key);
        _copied?.Add(database, key);
    }

    /// <summary>Compares the target with the complete copy.</summary>
    /// <returns>The checkpoint of the last step, which says what was found.</returns>
    public SyncCheckpoint Finish(SyncCopy copy)
    {
        var deleted = 0L;
        foreach (var (key, isAtSource, moved) in _copied is null ? [] : FindUncopied(_copied))
        {
            if (places.IsForeign(key))
            {
                _spared.Add(key);
            }
            else if (options.Pair.DeletesExtra || (isAtSource && isRepeated))
            {
                // The stream makes a key from nothing if the source has created it since its snapshot.
                target.Delete(key, long.MaxValue);

                // Their present master may create them at any moment.
                moved.ForEach(name => Cluster?.Repairs.Request(name, stranger: null, long.MaxValue));
                copy.CommitIfFull();
                deleted += isAtSource ? 0 : 1;
            }
            else if (!isAtSource && !_hasAny)
            {
                _hasAny = true;
                progress.Say($"the target keeps keys that the source lacks, such as {KeyText.Show(key.Name)} in database {key.Database}");
                if (!isRepeated)
                {
                    break;
                }
            }
        }

        var isShared = _hasAny || _spared.HasAny;
        if (!isShared)
        {
            Cluster?.Slots.ForgetFormer();
        }

        var checkpoint = copy.Finish();
        if (deleted > 0)
        {
            progress.Say($"{deleted} keys that the source lacks were deleted at the target");
        }

        _spared.Report(progress, options.Pair.DeletesExtra);
        return checkpoint with { IsShared = isShared, IsSharedElsewhere = isShared && !_hasAny, MayHaveDeleted = _hasAny && isRepeated && !options.Pair.KeepsExtra };
    }

    private void RequireKnownPlaces()
    {
        if (options.Pair.DeletesExtra && places.Obstacle is { } obstacle)
        {
            throw new SyncException($"--delete-extra: {obstacle}");
        }
    }

    private bool HasKeys()
    {
        try
        {
            return target.Scan(static _ => true).Any(static page => Array.Exists(page, static key => !SyncKeys.IsNote(key.Name)));
        }
        catch (IOException e) when (!options.Pair.DeletesExtra)
        {
            // A user without SCAN can still copy.
            _hasAny = true;
            progress.Say($"the target may have keys that the source lacks: {e.Message}");
            return false;
        }
    }

    /// <summary>Leaves out the keys that a cluster's other masters have, and those of slots that this sync has never written.</summary>
    private IEnumerable<(TargetKey Key, bool IsAtSource, List<SourceKey> Moved)> FindUncopied(CopiedKeys copied)
    {
        var slots = Cluster?.Slots.All;
        places.ReadNamespaces();
        RequireKnownPlaces();
        foreach (var page in target.Scan(_spared.NeedsScan))
        {
            progress.Pause(TimeSpan.Zero);
            var uncopied = page.Select(key => (Key: key, Sources: options.Rules.SourcesOf(key).ToList()))
                .Where(pair => pair.Sources.Exists(IsInSlots) && !pair.Sources.Exists(IsCopied)).ToList();

            // A key in a foreign place stays anyway. But it may be a key of another master, and then it is no sign of other applications.
            var homes = source?.Find(uncopied.Where(pair => source.IsPart || !places.IsForeign(pair.Key)).SelectMany(static pair => pair.Sources)) ?? [];
            foreach (var (key, sources) in uncopied)
            {
                var known = sources.Where(homes.ContainsKey).Select(name => homes[name]).ToList();
                var isElsewhere = known.Exists(static home => home is { Stranger: not null, HasKey: true });
                if (source is not { IsPart: true } || (!isElsewhere && known.Exists(home => home.Stranger is null || isRepeated)))
                {
                    yield return (key, known.Exists(static home => home.HasKey), sources.FindAll(name => homes.GetValueOrDefault(name)?.Stranger is not null));
                }
            }
        }

        bool IsInSlots(SourceKey key) => slots?.Contains(ClusterSlots.Of(Encoding.Latin1.GetBytes(key.Name))) != false;

        bool IsCopied(SourceKey key) => copied.Contains(key.Database, Encoding.Latin1.GetBytes(key.Name));
    }
}
