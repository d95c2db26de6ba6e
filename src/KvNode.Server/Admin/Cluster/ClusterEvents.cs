namespace KvNode.Server.Admin;

/// <summary>The cluster's last events, as far as this node knows them. They are only in memory.</summary>
/// <remarks>All members keep and order the reports by the same rules, so their exchange comes to an end. Any thread.</remarks>
internal sealed class ClusterEvents
{
    private readonly Lock _lock = new();
    private ClusterEvent[] _newestFirst = [];

    /// <summary>The list never changes. Another one takes its place, and only when it differs.</summary>
    public IReadOnlyList<ClusterEvent> NewestFirst => Volatile.Read(ref _newestFirst);

    /// <summary>Of two reports of one event, the earlier one stays, because a member that lags sees a join late. The end of a repair or a loss replaces its beginning.</summary>
    public void Add(params IEnumerable<ClusterEvent> reports)
    {
        lock (_lock)
        {
            var distinct = new List<ClusterEvent>();
            foreach (var report in _newestFirst.Concat(reports).OrderBy(static each => (each.UnixMs, !each.IsDone, each.SilentMs)))
            {
                if (!distinct.Exists(report.IsSameAs))
                {
                    distinct.Add(report);
                }
            }

            ClusterEvent[] newest = [.. distinct.OrderByDescending(static each => (each.UnixMs, each.Term, (byte)each.Kind, each.Member)).Take(Limits.EventsMax)];
            if (!newest.SequenceEqual(_newestFirst))
            {
                Volatile.Write(ref _newestFirst, newest);
            }
        }
    }
}
