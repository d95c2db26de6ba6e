using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Server.Admin;
using KvNode.Storage;

namespace KvNode.Server.Configuration;

/// <summary>Finds the changes of a node's lines that must not reach the cluster because of its namespaces, and warns of them.</summary>
/// <remarks>A node's lines may be sound by themselves and still contradict the cluster, as when CONFIG SET has defined an overlapping namespace.
/// That must neither keep the node from starting nor hold back its other settings. The next start tries the refused lines again.</remarks>
internal sealed class NamespaceLines(Store store, ILogger log)
{
    private readonly HashSet<string> _warnings = new(StringComparer.Ordinal);

    /// <summary>The changes that the cluster level allows. A cluster below the minimum rises to it before it takes a write.</summary>
    public static List<(ClusterSetting Row, string Text)> FindDue(List<(ClusterSetting Row, string Text)> changes, int level) =>
        changes.FindAll(change => change.Row.Level <= Math.Max(level, ClusterLevel.Minimum));

    /// <param name="settings">The cluster's present ones.</param>
    /// <param name="typed">See <see cref="Options.WantedSettings.Typed"/>.</param>
    /// <returns>The names of the settings that stay as they are.</returns>
    public HashSet<string> FindRefused(ClusterSettings settings, List<(ClusterSetting Row, string Text)> changes, IReadOnlyDictionary<string, string> typed)
    {
        var refused = new HashSet<string>(StringComparer.Ordinal);
        if (Apply(settings, changes).OtherEvicts)
        {
            foreach (var space in settings.Namespaces.All.Where(space => space.HasLimit && changes.Exists(change => change.Row.Name == space.SettingName && change.Text == "")))
            {
                _ = refused.Add(space.SettingName);
                Warn($"{space.SettingName} is gone from this node's settings, but the cluster keeps it, because its keys would be evicted with '{Namespace.Other}'. "
                    + $"To remove it, run CONFIG SET {space.SettingName} \"\"");
            }
        }

        var after = Apply(settings, changes.Where(change => !refused.Contains(change.Row.Name)));
        var unnamed = changes.Select(change => NamespaceChange.FindUnnamedKeys(settings, change.Row.Name, typed.GetValueOrDefault(change.Row.Name, "")))
            .FirstOrDefault(static refusal => refusal is not null);
        if ((unnamed ?? NamespaceSet.FindProblem(settings, after) ?? NamespaceChange.FindEviction(store, settings, after)) is var (name, reason))
        {
            // These settings depend on each other: a policy without its namespace would evict the keys that the namespace was to protect.
            refused.UnionWith(changes.Select(static change => change.Row.Name).Where(IsOfLimits));
            Warn($"The cluster does not take this node's {string.Join(", ", refused.Order(StringComparer.Ordinal))}: {name}: {reason}");
        }

        return refused;
    }

    private static bool IsOfLimits(string name) => name is "maxmemory" or "maxmemory-policy" || NamespaceSet.FindRow(name) is not null;

    private static ClusterSettings Apply(ClusterSettings settings, IEnumerable<(ClusterSetting Row, string Text)> changes) =>
        changes.Aggregate(settings, static (changed, change) => change.Row.Change(changed, change.Text).Changed ?? changed);

    private void Warn(string warning)
    {
        if (_warnings.Add(warning))
        {
            Log.SettingWarning(log, warning);
        }
    }
}
