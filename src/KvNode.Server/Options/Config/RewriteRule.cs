using System.Collections.Immutable;
using System.Globalization;
using KvNode.Commands.Settings;

namespace KvNode.Server.Options;

/// <summary>Redis's two settings that decide when append-only files that have grown get a new base.</summary>
/// <param name="Lines">Their values by the node's lines, or else by Redis's defaults.</param>
internal sealed record RewriteRule(ImmutableSortedDictionary<string, string> Lines)
{
    public const string PercentName = "auto-aof-rewrite-percentage";
    public const string BytesName = "auto-aof-rewrite-min-size";

    public static RewriteRule Of(ConfigLines lines)
    {
        var rows = IdleSettings.Rows.Where(static row => row.Name is PercentName or BytesName);
        return new RewriteRule(rows.ToImmutableSortedDictionary(static row => row.Name, ValueOf, StringComparer.Ordinal));

        string ValueOf(ClusterSetting row) =>
            row.TextOf((lines.Last(row.Name) is { } line ? row.Change(ClusterSettings.Default, line.Value()).Changed : null) ?? ClusterSettings.Default);
    }

    /// <param name="settings">A value of CONFIG SET replaces the line.</param>
    public bool IsDue(ClusterSettings settings, long baseBytes, long addedBytes)
    {
        return NumberOf(PercentName) is > 0 and var percent && baseBytes + addedBytes > NumberOf(BytesName) && addedBytes >= baseBytes * (percent / 100.0);

        long NumberOf(string name) => long.Parse(settings.Idle.GetValueOrDefault(name, Lines[name]), CultureInfo.InvariantCulture);
    }
}
