using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The real Helm, without the user's settings and without the user's clusters.</summary>
internal static class Helm
{
    public static string Chart { get; } = Path.Combine(Container.Deploy, "chart");

    public static ToolResult Run(string kubeConfig, params string[] arguments)
    {
        var helm = Tool.OfVariable("HELM", "Helm");
        using var home = new TempDirectory("helm");
        return Tool.Run("env", ["-i", $"HOME={home.Path}", $"KUBECONFIG={kubeConfig}", helm, .. arguments], timeout: 2 * Patience.Limit);
    }

    /// <summary>Renders the chart without a cluster.</summary>
    public static ToolResult Template(params string[] arguments) => Run("/dev/null", ["template", "kvnode", Chart, .. arguments]);
}
