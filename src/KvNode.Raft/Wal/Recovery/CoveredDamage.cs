namespace KvNode.Raft.Wal;

/// <summary>
/// Lets a start go on without damaged old segments. Each segment's header repeats the term, the vote and the last entry before it. So the
/// segments after the damage are a whole log, as after a retirement. If that log continues the store, the node has lost no entry and no promise.
/// </summary>
internal static class CoveredDamage
{
    /// <summary>Inspects the log, or the part of it after its damage. Changes nothing.</summary>
    /// <param name="inspect">One of the inspections of <see cref="WalRecovery"/>.</param>
    /// <exception cref="LogCorruptException">The newest damage, if the store does not cover it or no segment follows it.</exception>
    public static WalImage Inspect(IReplicatedStateMachine machine, Func<StoredEntries, WalImage> inspect) =>
        Inspect(machine.Durable, machine.Durable == machine.InstalledAt, first => inspect(StoredEntries.Of(machine) with { FirstSegment = first }));

    /// <summary>Whether a start would accept a log that a whole inspection has refused.</summary>
    /// <param name="isInstalled">The store took over a snapshot of exactly that position.</param>
    public static bool IsDroppable(IDisk disk, EntryId durable, bool isInstalled)
    {
        try
        {
            return Inspect(durable, isInstalled, first => WalRecovery.Inspect(disk, stored: new StoredEntries { FirstSegment = first })).DroppedDamage is not null;
        }
        catch (LogCorruptException)
        {
            return false;
        }
    }

    /// <summary>Deletes the segments that the image leaves out. Call it when the image's own frames are synced.</summary>
    public static void DeleteSegments(IDisk disk, WalImage image)
    {
        if (image.DroppedDamage is null)
        {
            return;
        }

        foreach (var name in disk.List().Order(StringComparer.Ordinal))
        {
            if (WalFormat.TryParseName(name, WalFormat.SegmentSuffix, out var id) && id < image.Used[0].Id)
            {
                // Oldest first, as in a retirement.
                disk.Delete(name);
                disk.SyncDirectory();
            }
        }
    }

    /// <summary>The line for the node's log.</summary>
    /// <param name="through">The last entry that goes.</param>
    public static string Describe(LogCorruptException damage, ulong through) =>
        $"{damage.Message}. The node drops its log up to entry {through}, and keeps those writes in its store. "
        + "A member that needs them gets a snapshot. Check the disk";

    private static WalImage Inspect(EntryId durable, bool isInstalled, Func<ulong, WalImage> inspectFrom)
    {
        LogCorruptException? damage = null;
        WalImage? image = null;
        while (image is null)
        {
            try
            {
                image = inspectFrom(damage is null ? 0 : damage.Segment + 1);
            }
            catch (LogCorruptException e) when (e.Segment != 0)
            {
                damage = e;
            }
        }

        // A log that begins after the snapshot may have had its marker in the damaged part. A restart would then void acknowledged entries.
        var restarts = isInstalled && image.BeforeFirst.Index <= durable.Index && WalInspector.IsRestartedAt(durable, isInLog: false, image.Commit);
        var continuesStore = image.Contains(durable) || restarts;
        if (damage is not null && (image.Used.Count == 0 || !continuesStore))
        {
            throw damage;
        }

        image.DroppedDamage = damage;
        return image;
    }
}
