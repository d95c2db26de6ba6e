using System.Globalization;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Reads the lines of <c>INFO namespaces</c>, by the names of their namespaces.</summary>
internal static class NamespaceLines
{
    private const string Prefix = "namespace_";

    public static Dictionary<string, string> LinesAt(ClusterNode node) => Parse(Cluster.Ask(node, "INFO", "namespaces").Text);

    public static Dictionary<string, string> Parse(string info) => RaftInfo.Parse(info).Fields
        .Where(static field => field.Key.StartsWith(Prefix, StringComparison.Ordinal))
        .ToDictionary(static field => field.Key[Prefix.Length..], static field => field.Value, StringComparer.Ordinal);

    public static long NumberIn(string line, string field) => long.Parse($",{line}".Split($",{field}=")[1].Split(',')[0], CultureInfo.InvariantCulture);
}
