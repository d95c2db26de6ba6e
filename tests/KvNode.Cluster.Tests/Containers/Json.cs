using System.Text.Json.Nodes;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>Reads the objects of Kubernetes and Compose by paths such as <c>metadata.name</c>.</summary>
internal static class Json
{
    public static JsonNode? At(this JsonNode? node, string path) => path.Split('.').Aggregate(node, static (at, name) => at?[name]);

    /// <returns>Empty if the field is missing.</returns>
    public static string Text(this JsonNode? node, string path) => node.At(path)?.ToString() ?? "";

    public static int Number(this JsonNode? node, string path) => node.At(path)?.GetValue<int>() ?? 0;

    public static JsonNode[] List(this JsonNode? node, string path) => [.. (node.At(path)?.AsArray() ?? []).OfType<JsonNode>()];

    public static string[] Texts(this JsonNode? node, string path) => [.. node.List(path).Select(static item => item.ToString())];
}
