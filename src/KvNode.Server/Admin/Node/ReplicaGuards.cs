using KvNode.Commands;

namespace KvNode.Server.Admin;

/// <summary>Redis's settings with which one node refuses its clients while replication is broken. The defaults refuse nothing.</summary>
/// <param name="ReplicasMin"><c>min-replicas-to-write</c>.</param>
/// <param name="LagSecondsMax"><c>min-replicas-max-lag</c>.</param>
/// <param name="ServesStaleData"><c>replica-serve-stale-data</c>.</param>
internal sealed record ReplicaGuards(int ReplicasMin = 0, int LagSecondsMax = 10, bool ServesStaleData = true)
{
    public static string[] ReplicasNames => ["min-replicas-to-write", "min-slaves-to-write"];

    public static string[] LagNames => ["min-replicas-max-lag", "min-slaves-max-lag"];

    public static string[] StaleNames => ["replica-serve-stale-data", "slave-serve-stale-data"];

    public static string[] Names => [.. ReplicasNames, .. LagNames, .. StaleNames];

    /// <summary>As in Redis, a lag of 0 turns the count off.</summary>
    public int NeededReplicas => LagSecondsMax > 0 ? ReplicasMin : 0;

    /// <summary>As CONFIG GET shows them.</summary>
    public IEnumerable<KeyValuePair<string, string>> Shown =>
    [
        .. ReplicasNames.Select(name => KeyValuePair.Create(name, $"{ReplicasMin}")),
        .. LagNames.Select(name => KeyValuePair.Create(name, $"{LagSecondsMax}")),
        .. StaleNames.Select(name => KeyValuePair.Create(name, ServesStaleData ? "yes" : "no")),
    ];

    /// <param name="name">One of <see cref="Names"/>.</param>
    /// <exception cref="FormatException">The text is no value of that setting.</exception>
    public ReplicaGuards With(string name, string text)
    {
        if (StaleNames.Contains(name))
        {
            return this with { ServesStaleData = SettingText.IsYes(text) };
        }

        var number = SettingText.NumberOf(text, new Bounds(0, 0, int.MaxValue));
        return LagNames.Contains(name) ? this with { LagSecondsMax = number } : this with { ReplicasMin = number };
    }
}
