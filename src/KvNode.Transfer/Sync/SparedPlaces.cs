namespace KvNode.Transfer.Sync;

/// <summary>Collects the foreign places in which one scan of the target has found keys, to name them to the user. One thread.</summary>
internal sealed class SparedPlaces(TargetPlaces places)
{
    private readonly SortedSet<string> _names = new(StringComparer.Ordinal);

    public bool HasAny => _names.Count > 0;

    public void Add(TargetKey key) => _ = _names.Add(places.NameOf(key));

    /// <summary>One key is enough to name a foreign database, however large it is.</summary>
    public bool NeedsScan(int database) => places.HasOwn(database) || !_names.Contains(TargetPlaces.NameOf(database));

    public void Report(SyncProgress progress, bool wasAskedToDelete)
    {
        if (HasAny)
        {
            var advice = wasAskedToDelete ? $"; {TargetPlaces.WholeTargetAdvice}" : "";
            progress.Say($"the target keeps its keys where this sync has never copied: {string.Join(", ", _names)}{advice}");
        }
    }
}
