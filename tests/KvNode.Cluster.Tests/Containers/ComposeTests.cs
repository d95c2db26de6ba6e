using System.Text.Json.Nodes;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>deploy/compose.yaml as the real Compose reads it. The test plays the container engine.</summary>
public sealed class ComposeTests : IDisposable
{
    private const string Secret = "CLUSTER_SECRET=0123456789abcdef";

    private readonly TempDirectory _volumes = new("compose");
    private readonly Dictionary<Container, ChildProcess> _running = [];

    public void Dispose()
    {
        foreach (var (container, process) in _running)
        {
            Console.WriteLine($"--- {container.HostName}\n{process.ErrorText}");
            process.Dispose();
        }

        _volumes.Dispose();
    }

    [Fact]
    public void ComposeAsksForAPassword() => Assert.Contains("the cluster needs a password", Config(Secret).Errors, StringComparison.Ordinal);

    [Fact]
    public void TheSecretDoesNotFollowFromThePassword() => Assert.Contains("a secret that no client knows", Config("PASSWORD=short").Errors, StringComparison.Ordinal);

    [Fact]
    public void ThreeServicesBecomeOneClusterAndAreHealthyOnlyThen()
    {
        var config = Config("PASSWORD=short", Secret);
        Assert.Equal((0, ""), (config.ExitCode, config.Errors));
        var services = JsonNode.Parse(config.Text)!["services"]!.AsObject();
        Assert.Equal(Path.Combine(Repository.Root, "artifacts", "release", "image"), services["node1"].Text("build.context"));
        using var network = new ContainerNetwork();
        var nodes = services.Select(service => ContainerOf(service.Key, service.Value!, network.Attach())).ToArray();
        network.Publish(nodes.Select(static node => $"{node.Sandbox.Address} {node.HostName}"));

        Start(nodes[0]);
        Start(nodes[1]);
        _ = _running[nodes[0]].LogWith("Listening on");
        Assert.Equal(1, nodes[0].Run(Container.HealthCheck).ExitCode);
        Start(nodes[2]);
        Patience.Until("all are healthy", () => nodes.All(static node => node.Run(Container.HealthCheck).ExitCode == 0));
        Assert.Equal(["1\n", "2\n", "3\n"], nodes.Select(static node => node.Run("kvnode", "cli", "INCR", "visits").Text));

        // A client on the host is told a port that the file publishes.
        var published = services.Select(static service => service.Value.List("ports")[0]).Select(static port => $"{port.Text("host_ip")}\n{port.Text("published")}\n").ToArray();
        Patience.Until("Sentinel names a published port", () => published.Contains(nodes[1].Run("kvnode", "cli", "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").Text));

        Patience.Until("the password is changed", () => nodes[0].Run("kvnode", "cli", "CONFIG", "SET", "requirepass", "other").ExitCode == 0);
        Assert.Equal(0, nodes[0].Run(Container.HealthCheck).ExitCode);
    }

    private static ToolResult Config(params string[] variables) => Tool.Run(
        "env",
        ["-i", .. variables, Tool.OfVariable("COMPOSE", "Docker Compose"), "--env-file", "/dev/null", "--file", Path.Combine(Container.Deploy, "compose.yaml"), "config", "--format", "json"],
        timeout: Patience.Limit);

    private Container ContainerOf(string name, JsonNode service, Sandbox sandbox)
    {
        var container = new Container(sandbox, name, Repository.NodeBinary);
        foreach (var (variable, value) in service["environment"]!.AsObject())
        {
            container.Variables[variable] = $"{value}";
        }

        foreach (var volume in service.List("volumes"))
        {
            container.Mounts[volume.Text("target")] = Container.MakeVolume(_volumes.Sub(volume.Text("source")));
        }

        return container;
    }

    /// <summary>Docker names the host after the container's id, and not after the service.</summary>
    private void Start(Container node) => _running[node] = (node with { HostName = "0123456789ab" }).Start(Container.EntryPoint);
}
