using KvNode.Archive;
using KvNode.Archive.Reading;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

/// <summary>Compares the time that <c>kvnode log</c> is asked for with the time that a history has. An empty list must not pass for a quiet time.</summary>
internal sealed class ArchiveWindow(History history, LogQuery query)
{
    /// <summary>The log has each write that is later than this.</summary>
    private long FromMs => history.Clock.WallOf(history.Backups is [var first, ..] ? Math.Min(first.StateMs, FirstSegmentMs) : FirstSegmentMs);

    private long FirstSegmentMs => history.Segments.Find(static segment => segment.LastMs > 0)?.LastMs ?? history.Life.UntilMs;

    /// <summary>The parts of the wanted time that the history lacks.</summary>
    public IEnumerable<string> Lacks(bool isOldest, bool isNewest)
    {
        // A cluster's clock is 0 until its first write.
        var beginsEarlier = query.SinceMs != long.MinValue && query.SinceMs < FromMs && history.Backups is not [{ ClockMs: 0 }, ..];
        if (beginsEarlier && FromMs - history.BegunMs > ArchiveLimits.LateAfter.TotalMilliseconds)
        {
            yield return $"{history.Id} began at {Moment.Text(history.BegunMs)}, and no longer has its writes before {Moment.Text(FromMs)}";
        }
        else if (beginsEarlier && isOldest)
        {
            yield return $"--since is before the start of {history.Id}, which may lack writes before {Moment.Text(FromMs)}";
        }

        if (LogHole.In(history).FindAll(hole => history.Clock.WallOf(hole.AfterMs) < query.UntilMs && history.Clock.WallOf(hole.UntilMs) >= query.SinceMs) is [_, ..] holes)
        {
            yield return $"{history.Id} lacks the entries {string.Join(", ", holes.Select(static hole => $"{hole.First} to {hole.Last}"))}";
        }

        // The last entry may be a millisecond later than the time that its segment promises.
        var endsLater = query.UntilMs != long.MaxValue && query.UntilMs > history.ActiveUntilMs + 1;
        if (endsLater && isNewest && CleanStop.TimeOf(history) is null)
        {
            yield return $"--until is beyond the end of {history.Id}, which lacks the writes after {Moment.Text(history.ActiveUntilMs)}";
        }
    }

    /// <returns>Null, or the message for a window that lies wholly outside the history.</returns>
    public string? Miss() => query.SinceMs > history.ActiveUntilMs || query.UntilMs < FromMs
        ? $"{history.Id} has nothing of that time. Its log goes from {Moment.Text(FromMs)} to {Moment.Text(history.ActiveUntilMs)}"
        : null;
}
