using KvNode.Archive;
using KvNode.Archive.Reading;

namespace KvNode.Server.Hosting;

/// <summary>Compares the time that <c>kvnode log</c> is asked for with the time that a history has. An empty list must not pass for a quiet time.</summary>
internal sealed class ArchiveWindow(History history, LogQuery query)
{
    /// <summary>The log has each write that is later than this.</summary>
    private long FromMs => history.Backups is [var first, ..] ? Math.Min(first.ClockMs > 0 ? first.ClockMs : first.TakenMs, FirstSegmentMs) : FirstSegmentMs;

    private long FirstSegmentMs => history.Segments.Find(static segment => segment.LastMs > 0)?.LastMs ?? history.ActiveUntilMs;

    /// <summary>The list is whole as far as the history goes, but the query reaches further.</summary>
    public IEnumerable<string> Warnings()
    {
        if (query.SinceMs != long.MinValue && query.SinceMs < FromMs)
        {
            yield return $"WARNING: --since is before the start of {history.Id}, which may lack writes before {Moment.Text(FromMs)}";
        }

        if (query.UntilMs != long.MaxValue && query.UntilMs > history.ActiveUntilMs)
        {
            yield return $"WARNING: --until is beyond the end of {history.Id}, which lacks the writes after {Moment.Text(history.ActiveUntilMs)}";
        }
    }

    /// <param name="hasListed">Some entry was in the window.</param>
    /// <returns>Null, or why the list is not whole.</returns>
    public string? Lack(bool hasListed) =>
        LogHole.In(history).FindAll(hole => hole.AfterMs < query.UntilMs && hole.UntilMs >= query.SinceMs) is [_, ..] holes
            ? $"the list is not whole: {history.Id} lacks the entries {string.Join(", ", holes.Select(static hole => $"{hole.First} to {hole.Last}"))}"
        : !hasListed && (query.SinceMs > history.ActiveUntilMs || query.UntilMs < FromMs)
            ? $"{history.Id} has nothing of that time. Its log goes from {Moment.Text(FromMs)} to {Moment.Text(history.ActiveUntilMs)}"
        : null;
}
