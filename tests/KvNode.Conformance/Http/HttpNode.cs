using System.Net;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>A node that listens for HTTP.</summary>
internal sealed partial class HttpNode : IDisposable
{
    private readonly TempDirectory _directory = new("http");

    /// <param name="settings">Content of a <c>webdis.json</c>; null: the node has none.</param>
    public HttpNode(string? settings = "{}", params string[] arguments)
    {
        var file = _directory.Sub("webdis.json");
        File.WriteAllText(file, settings);
        string[] config = settings is null ? [] : ["--http-config", file];
        Node = NodeProcess.Start(_directory.Sub("data"), ["--http", "127.0.0.1:0", .. config, .. arguments]);
        Address = AddressOf(Node);
    }

    public NodeProcess Node { get; }

    public IPEndPoint Address { get; }

    /// <summary>Waits until a node serves HTTP, and says where.</summary>
    public static IPEndPoint AddressOf(NodeProcess node)
    {
        Assert.True(SpinWait.SpinUntil(() => AddressLine().IsMatch(node.ErrorText), TimeSpan.FromSeconds(60)), node.ErrorText);
        return IPEndPoint.Parse(AddressLine().Match(node.ErrorText).Groups["address"].Value);
    }

    public HttpWire Connect() => new(Address);

    public void Dispose()
    {
        Node.Dispose();
        _directory.Dispose();
    }

    [GeneratedRegex(@"Listening for HTTP on (?<address>\S+)\n", RegexOptions.ExplicitCapture)]
    private static partial Regex AddressLine();
}
