namespace KvNode.Archive.Reading;

/// <summary>Entries of a history that no segment has, although the archiver has passed them.</summary>
/// <param name="AfterMs">The entries are later than this time.</param>
/// <param name="UntilMs">They are not later than this one.</param>
internal sealed record LogHole(ulong First, ulong Last, long AfterMs, long UntilMs)
{
    /// <summary>By index. The log is meant to begin at the first full backup, or at the first segment if that is earlier.</summary>
    public static List<LogHole> In(History history)
    {
        List<LogHole> holes = [];
        var (last, afterMs) = history.Backups is [var backup, ..] ? (backup.Position.Index, backup.ClockMs - 1) : (ulong.MaxValue - 1, 0);
        last = Math.Min(last, history.Segments.FirstOrDefault()?.First - 1 ?? last);
        foreach (var segment in history.Segments)
        {
            if (segment.First > last + 1)
            {
                holes.Add(new LogHole(last + 1, segment.First - 1, afterMs, Math.Max(segment.LastMs, segment.UntilMs)));
            }

            (last, afterMs) = (Math.Max(last, segment.Last), Math.Max(afterMs, segment.UntilMs));
        }

        if (history.End is { } end && end.Last.Index > last)
        {
            holes.Add(new LogHole(last + 1, end.Last.Index, afterMs, long.MaxValue));
        }

        return holes;
    }
}
