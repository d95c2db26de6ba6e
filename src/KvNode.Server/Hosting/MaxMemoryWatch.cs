using KvNode.Server.Admin;
using KvNode.Server.Sessions;

namespace KvNode.Server.Hosting;

/// <summary>Tells the operator when the data that cannot be evicted nears <c>maxmemory</c>, when writes get <c>-OOM</c>, and when that ends.</summary>
internal sealed class MaxMemoryWatch(ILogger log)
{
    // KvNodeNearsMaxmemory in docs/alerts.yml has the same share.
    private const double WarningShare = 0.9;

    // The data must fall below this share before the warning comes again.
    private const double RelaxedShare = 0.8;

    // A queue at the limit is full and has room in turn, many times a second.
    private readonly LogRateLimiter _refusalLines = new(TimeSpan.FromMinutes(1), TimeProvider.System);
    private readonly HashSet<string> _fullNamespaces = new(StringComparer.Ordinal);
    private long _refusals;
    private bool _hasWarned;
    private bool _hasLoggedRefusal;

    /// <summary>Once a second.</summary>
    public void Poll(INodeControl node)
    {
        var settings = node.Stats.Settings;
        if (settings.Namespaces.HasLimits)
        {
            PollNamespaces(node);
            return;
        }

        var (limit, bytes) = (settings.MaxMemoryBytes, node.UnevictableBytes);
        var refusals = node.Stats.Errors.OutOfMemory;
        var isRefusing = node.IsFull || (limit > 0 && refusals > _refusals);
        _refusals = refusals;
        if (isRefusing && !_hasLoggedRefusal && _refusalLines.TryLog(out _))
        {
            (_hasLoggedRefusal, _hasWarned) = (true, true);
            Log.MaxMemoryReached(log, limit, settings.Policy.Name);
        }
        else if (!isRefusing && _hasLoggedRefusal)
        {
            _hasLoggedRefusal = false;
            Log.MaxMemoryLeft(log);
        }

        if (bytes <= limit * RelaxedShare)
        {
            _hasWarned = false;
        }
        else if (!_hasWarned && bytes > limit * WarningShare)
        {
            _hasWarned = true;
            Log.MaxMemoryNear(log, bytes, limit, settings.Policy.Name);
        }
    }

    private void PollNamespaces(INodeControl node)
    {
        _refusals = node.Stats.Errors.OutOfMemory;
        var rules = (node.SizeLimits?.Present.All ?? []).Where(static limit => limit.IsFull).Select(static limit => limit.Rule).ToList();
        if (rules.Find(rule => !_fullNamespaces.Contains(rule.Name)) is { } full && _refusalLines.TryLog(out _))
        {
            _ = _fullNamespaces.Add(full.Name);
            Log.NamespaceFull(log, full.Name, full.BytesMax, full.Policy.Name);
        }

        _fullNamespaces.IntersectWith(rules.Select(static rule => rule.Name));
    }
}
