using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>The namespaces in INFO and in the metrics. Any thread.</summary>
internal static class NamespaceReport
{
    /// <summary>One line for each namespace, and then one for <c>other</c>. A cluster without namespaces has none.</summary>
    public static List<NamespaceLine> LinesOf(INodeControl node) =>
        node.SizeLimits?.Present is { Settings.HasNamespaces: true } limits ? LinesOf(limits, node.Stats.Namespaces) : [];

    /// <param name="elsewhere">The lines of the other shards.</param>
    public static void WriteInfo(InfoFields to, INodeControl node, IReadOnlyList<NamespaceLine> elsewhere)
    {
        foreach (var own in LinesOf(node))
        {
            var line = elsewhere.Where(other => other.Name == own.Name).Aggregate(own, static (sum, other) => sum.Add(other));
            to.Add($"namespace_{line.Name}", $"keys={line.Keys},bytes={line.Bytes},maxmemory={line.MaxMemoryBytes},policy={line.Policy},"
                + $"evicted_keys={line.EvictedKeys},refused_writes={line.RefusedWrites},counting={(line.IsCounting ? 1 : 0)}");
        }
    }

    public static void WriteMetrics(MetricsText text, INodeControl node)
    {
        if (node.SizeLimits?.Present is not { Settings.HasNamespaces: true } limits)
        {
            return;
        }

        var lines = LinesOf(limits, node.Stats.Namespaces);
        Write("kvnode_namespace_keys", "gauge", "Keys of a namespace.", static line => line.Keys);
        Write("kvnode_namespace_bytes", "gauge", "Their bytes, as maxmemory counts them.", static line => line.Bytes);
        Write("kvnode_namespace_maxmemory_bytes", "gauge", "The limit of a namespace; 0 is none of its own.", static line => line.MaxMemoryBytes);
        Write("kvnode_namespace_unevictable_bytes", "gauge", "The data under that limit which its policy cannot evict.", line => limits.Find(line.Name)?.UnevictableBytes ?? 0);
        Write("kvnode_namespace_evicted_keys_total", "counter", "Keys of a namespace that were evicted. Each member counts all.", static line => line.EvictedKeys);
        Write("kvnode_namespace_refused_writes_total", "counter", "Writes of this node's clients that got -OOM for a namespace.", static line => line.RefusedWrites);
        Write("kvnode_namespace_counting", "gauge", "1 while existing keys are being counted, and the limit waits.", static line => line.IsCounting ? 1 : 0);

        void Write(string name, string type, string meaning, Func<NamespaceLine, long> value)
        {
            text.Begin(name, type, meaning);
            lines.ForEach(line => text.Add(MetricsText.Label("namespace", line.Name), value(line)));
        }
    }

    private static List<NamespaceLine> LinesOf(PresentLimits limits, NamespaceStats stats)
    {
        var (settings, parts) = (limits.Settings, limits.Parts);
        var other = LineOf(Namespace.Other, parts.Rest, Math.Max(0, settings.MaxMemoryBytes - settings.Namespaces.ReservedBytes), settings.Policy);
        var lines = new List<NamespaceLine>();
        foreach (var (group, space) in settings.Namespaces.All.Index())
        {
            var line = LineOf(space.Name, parts.OfGroups[group], space.MaxMemoryBytes, space.HasLimit ? space.Policy : settings.Policy);
            lines.Add(line);
            if (!parts.IsApart(group))
            {
                other = other with { Keys = Math.Max(0, other.Keys - line.Keys), Bytes = Math.Max(0, other.Bytes - line.Bytes), IsCounting = other.IsCounting || line.IsCounting };
            }
        }

        return [.. lines, other];

        NamespaceLine LineOf(string name, SizePart size, long bytesMax, EvictionPolicy policy)
        {
            var (evicted, refused) = stats.Of(name);
            var isCounting = size.State is SizeState.New or SizeState.Counting || (size.State == SizeState.Lagging && bytesMax > 0);
            return new NamespaceLine(name, size.Keys, size.Bytes, bytesMax, policy.Name, evicted, refused, isCounting);
        }
    }
}
