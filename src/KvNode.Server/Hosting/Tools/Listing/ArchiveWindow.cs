using KvNode.Archive;
using KvNode.Archive.Reading;

namespace KvNode.Server.Hosting;

/// <summary>Compares the time that <c>kvnode log</c> is asked for with the time that a history has. An empty list must not pass for a quiet time.</summary>
internal sealed class ArchiveWindow(History history, LogQuery query)
{
    /// <summary>The log has each write that is later than this.</summary>
    private long FromMs => history.Backups is [var first, ..] ? Math.Min(first.StateMs, FirstSegmentMs) : FirstSegmentMs;

    private long FirstSegmentMs => history.Segments.Find(static segment => segment.LastMs > 0)?.LastMs ?? history.ActiveUntilMs;

    /// <summary>The list is whole as far as the history goes, but the query reaches further.</summary>
    public IEnumerable<string> Warnings(bool isOldest, bool isNewest)
    {
        if (isOldest && query.SinceMs != long.MinValue && query.SinceMs < FromMs)
        {
            yield return $"WARNING: --since is before the start of {history.Id}, which may lack writes before {Moment.Text(FromMs)}";
        }

        if (!isNewest)
        {
            yield return CleanStop.Describe(history);
        }
        else if (query.UntilMs != long.MaxValue && query.UntilMs > history.ActiveUntilMs)
        {
            yield return $"WARNING: --until is beyond the end of {history.Id}, which lacks the writes after {Moment.Text(history.ActiveUntilMs)}";
        }
    }

    /// <returns>Null, or why the list is not whole.</returns>
    public string? Lack()
    {
        if (LogHole.In(history).FindAll(hole => hole.AfterMs < query.UntilMs && hole.UntilMs >= query.SinceMs) is [_, ..] holes)
        {
            return $"the list is not whole: {history.Id} lacks the entries {string.Join(", ", holes.Select(static hole => $"{hole.First} to {hole.Last}"))}";
        }

        var hasLostItsStart = FromMs - history.BegunMs > ArchiveLimits.LateAfter.TotalMilliseconds;
        return hasLostItsStart && query.SinceMs != long.MinValue && query.SinceMs < FromMs
            ? $"the list is not whole: {history.Id} began at {Moment.Text(history.BegunMs)}, and no longer has its writes before {Moment.Text(FromMs)}"
            : null;
    }

    /// <returns>Null, or the message for a window that lies wholly outside the history.</returns>
    public string? Miss() => query.SinceMs > history.ActiveUntilMs || query.UntilMs < FromMs
        ? $"{history.Id} has nothing of that time. Its log goes from {Moment.Text(FromMs)} to {Moment.Text(history.ActiveUntilMs)}"
        : null;
}
