namespace KvNode.Raft.Wal;

/// <summary>A part of a damaged log that can be read: from the beginning of a segment to the next damage, or to the end of the log.</summary>
/// <param name="Damage">Null: the log ends with this part.</param>
internal sealed record SoundPart(IDisk Disk, WalImage Image, LogCorruptException? Damage)
{
    /// <summary>The parts in order. Each segment's header repeats the state before it, so the next part begins with the segment after the damage.</summary>
    /// <exception cref="LogCorruptException">The refusal is not about damage. The log may be of a later release, for example.</exception>
    public static List<SoundPart> FindAll(IDisk disk)
    {
        List<SoundPart> parts = [];
        var segments = new StoredEntries();
        while (true)
        {
            try
            {
                parts.Add(new SoundPart(disk, WalRecovery.Inspect(disk, stored: segments), Damage: null));
                return parts;
            }
            catch (LogCorruptException damage) when (damage.Segment != 0)
            {
                if (WalPrefix.InspectBeginning(disk, segments) is not var (prefix, image))
                {
                    throw;
                }

                parts.Add(new SoundPart(prefix, image, damage));
                segments = segments with { FirstSegment = damage.Segment + 1 };
            }
        }
    }

    /// <summary>The last entry to read. If the next part begins before this one ends, the damage has hidden a cut of uncommitted entries.</summary>
    public ulong LastBefore(SoundPart? next) =>
        next is null || Image.Last.Index < next.Image.BeforeFirst.Index ? Image.Last.Index : Math.Min(Image.Commit, next.Image.BeforeFirst.Index);
}
