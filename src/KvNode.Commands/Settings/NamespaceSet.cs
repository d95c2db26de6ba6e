using KvNode.Storage;

namespace KvNode.Commands.Settings;

/// <summary>The namespaces of a cluster. It never changes.</summary>
/// <remarks>One CONFIG SET may move a prefix from one namespace to another, so a set may be unsound between two of its settings.
/// <see cref="FindProblem"/> judges the result, and only a sound set is stored.</remarks>
internal sealed class NamespaceSet
{
    private readonly Namespace[] _all;

    private NamespaceSet(Namespace[] all)
    {
        _all = all;
        ReservedBytes = all.Sum(static space => space.MaxMemoryBytes);
    }

    public static NamespaceSet None { get; } = new([]);

    /// <summary>In the order of their names, which is that of the <see cref="Groups"/>.</summary>
    public IReadOnlyList<Namespace> All => _all;

    /// <summary>The sum of the limits.</summary>
    public long ReservedBytes { get; }

    public bool HasLimits => ReservedBytes > 0;

    public KeyGroups Groups => field ??= _all.Length == 0 ? KeyGroups.None : new KeyGroups(Array.ConvertAll(_all, static space => space.Keys));

    /// <summary>The setting of this name, if it begins like that of a namespace. Its row refuses all values if the rest is no sound name.</summary>
    public static ClusterSetting? FindRow(string setting)
    {
        if (!setting.StartsWith(Namespace.SettingPrefix, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        // An error repeats the name.
        var rest = setting[Namespace.SettingPrefix.Length..].ToLowerInvariant();
        var name = string.Concat(rest.Take(CommandLimits.NamespaceNameBytesMax + 1).Select(static letter => letter is > ' ' and <= '~' ? letter : '?'));
        return new ClusterSetting(
            Namespace.SettingPrefix + name, "", settings => settings.Namespaces.Find(name)?.Text ?? "", (settings, text) => Change(settings, name, text))
        {
            Level = Since.Namespaces,
        };
    }

    /// <summary>Checks the namespaces against each other and against the other settings.</summary>
    /// <param name="before">The error names a setting that differs from these.</param>
    /// <returns>Null: they are sound.</returns>
    public static (string Name, string Reason)? FindProblem(ClusterSettings before, ClusterSettings after)
    {
        var all = after.Namespaces._all;
        var changed = Array.FindAll(all, space => before.Namespaces.Find(space.Name)?.Text != space.Text);
        foreach (var space in changed)
        {
            if (after.Namespaces.ProblemOf(space, after.Databases) is { } problem)
            {
                return (space.SettingName, problem);
            }
        }

        if (after.MaxMemoryBytes > 0 && after.Namespaces.ReservedBytes >= after.MaxMemoryBytes)
        {
            return (Array.Find(changed, static space => space.HasLimit)?.SettingName ?? "maxmemory",
                $"the limits of the namespaces add up to {after.Namespaces.ReservedBytes} bytes, which leaves nothing of maxmemory {after.MaxMemoryBytes} for other keys");
        }

        var counting = all.Select(static space => space.Policy).Append(after.Policy).Where(static policy => policy.CountsUses).DistinctBy(static policy => policy.Order);
        return counting.ToList() is [var one, var another]
            ? (Array.Find(changed, static space => space.Policy.CountsUses)?.SettingName ?? "maxmemory-policy",
                $"a cluster evicts by lru or by lfu, so it cannot have both {one.Name} and {another.Name}")
            : null;
    }

    /// <returns>A namespace that is new, defined otherwise, or gone; null: there is none.</returns>
    public static Namespace? FindChanged(ClusterSettings before, ClusterSettings after) => after.Namespaces._all.Concat(before.Namespaces._all)
        .FirstOrDefault(space => before.Namespaces.Find(space.Name)?.Text != after.Namespaces.Find(space.Name)?.Text);

    public Namespace? Find(string name) => Array.Find(_all, space => space.Name == name);

    /// <param name="group">A position in the <see cref="Groups"/>, or <see cref="KeyGroups.Rest"/>.</param>
    public string NameOf(int group) => group == KeyGroups.Rest ? Namespace.Other : _all[group].Name;

    /// <returns>Null: the key belongs to <see cref="Namespace.Other"/>.</returns>
    public Namespace? Of(int database, ReadOnlySpan<byte> key) => Groups.Find(database, key) is >= 0 and var at ? _all[at] : null;

    /// <returns>The namespace whose limit and policy apply to the key; null: those of <see cref="Namespace.Other"/> do.</returns>
    public Namespace? LimitOf(int database, ReadOnlySpan<byte> key) => Groups.FindLimited(database, key) is >= 0 and var at ? _all[at] : null;

    private static (ClusterSettings? Changed, string Problem) Change(ClusterSettings settings, string name, string text)
    {
        if (Namespace.ProblemOfName(name) is { } wrongName)
        {
            return (null, wrongName);
        }

        List<Namespace> all = [.. settings.Namespaces._all.Where(space => space.Name != name)];
        if (text.Length > 0)
        {
            var (parsed, problem) = Namespace.Parse(name, text);
            if (parsed is null)
            {
                return (null, problem);
            }

            all.Add(parsed);
        }

        if (all.Count > 2 * CommandLimits.NamespacesMax)
        {
            // One command can replace all namespaces by others. More than that would only cost time.
            return (null, TooMany);
        }

        return (settings with { Namespaces = all.Count == 0 ? None : new NamespaceSet([.. all.OrderBy(static space => space.Name, StringComparer.Ordinal)]) }, "");
    }

    private static string TooMany => $"a cluster has at most {CommandLimits.NamespacesMax} namespaces";

    private string? ProblemOf(Namespace space, int databases)
    {
        if (_all.Length > CommandLimits.NamespacesMax)
        {
            return TooMany;
        }

        if (space.Database >= databases)
        {
            return $"there is no database {space.Database}: the setting databases is {databases}";
        }

        return Array.Find(_all, other => other.Name != space.Name && other.Overlaps(space)) is { } overlapped
            ? $"some of its keys belong to namespace '{overlapped.Name}', and namespaces cannot overlap"
            : null;
    }
}
