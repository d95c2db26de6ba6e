using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>One limit with its policy, and the count that it applies to. Immutable, so that nobody compares a count with the limit of other keys.</summary>
/// <param name="BytesMax">0: no limit.</param>
/// <param name="Group">A position in the groups of the parts, or <see cref="KeyGroups.Rest"/>.</param>
internal sealed record SizeRule(string Name, long BytesMax, EvictionPolicy Policy, SizeParts Parts, int Group)
{
    public SizePart Size { get; } = Group == KeyGroups.Rest ? Parts.Rest : Parts.OfGroups[Group];

    /// <summary>The count is not that of the keys which the policy would evict, so the limit waits.</summary>
    public bool IsSuspended { get; init; }

    public bool IsExact => Size.State == SizeState.Exact && !IsSuspended;

    /// <summary>The rule of all keys outside the limited namespaces, which get what those leave of <c>maxmemory</c>.</summary>
    /// <remarks>A namespace that is still being counted stays within the count of the rest, and its limit is not taken off. So the cluster's total holds
    /// meanwhile. But nothing is evicted, because the other keys would have to make room for those of that namespace.</remarks>
    public static SizeRule OfOther(ClusterSettings settings, SizeParts parts)
    {
        var reserved = 0L;
        for (var group = 0; group < settings.Namespaces.All.Count; group++)
        {
            reserved += parts.IsApart(group) ? settings.Namespaces.All[group].MaxMemoryBytes : 0;
        }

        return new SizeRule(Namespace.Other, settings.MaxMemoryBytes > 0 ? settings.MaxMemoryBytes - reserved : 0, settings.Policy, parts, KeyGroups.Rest)
        {
            IsSuspended = settings.Policy.Evicts && reserved != settings.Namespaces.ReservedBytes,
        };
    }
}
