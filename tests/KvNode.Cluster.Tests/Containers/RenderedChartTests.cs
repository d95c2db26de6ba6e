using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The commands of docs/reference/containers.md for <c>helm template</c>, applied in the order of Argo CD.</summary>
[Collection<Timing>]
public sealed class RenderedChartTests
{
    [Fact]
    public void TheManifestsNeverChangeAndFormAClusterOfThreeZones()
    {
        var commands = File.ReadLines(Path.Combine(Repository.Root, "docs", "reference", "containers.md"))
            .Where(static line => line.StartsWith("helm template ", StringComparison.Ordinal)).ToArray();
        Assert.Equal(Render(commands[1]), Render(commands[1]));

        using var release = new Release();
        release.Api.Delete("/api/v1/nodes/machine-4");
        release.Api.Delete("/api/v1/nodes/machine-5");
        Create(release, Render(commands[0]));
        var manifests = Render(
            commands[1] + ",tls.caSecret=kvnode-tls,spread.zones=required,balancer.trafficDistribution=PreferClose,zone.enabled=true,zone.priorities.zone-2=7");
        RunHook(release, manifests, "kvnode-members-before");
        Create(release, manifests.Where(static manifest => Field(manifest, "kind") != "Job"));
        release.Until("the third pod waits for a third zone", () => release.Api.List($"{release.Kubelet.Core}/pods")
            .SelectMany(static pod => pod.List("status.conditions")).Any(static condition => condition.Text("message").Contains("topology spread", StringComparison.Ordinal)));

        release.Api.AddMachineForWaitingPod(4, $"{release.Kubelet.Core}/pods");
        _ = release.ExpectVoters(3);
        RunHook(release, manifests, "kvnode-members-after");
        var places = Enumerable.Range(0, 3).Select(pod => $"{Setting(pod, "availability-zone")} {Setting(pod, "replica-priority")}");
        Assert.Equal(["zone-0 100", "zone-1 100", "zone-2 7"], places.Order(StringComparer.Ordinal));

        string Setting(int pod, string name) => release.Cli(pod, "CONFIG", "GET", name).Split('\n')[^1];
    }

    private static string[] Render(string command)
    {
        var words = command.Split(" | ")[0].Split(' ').Skip(1).Select(static word => word == "deploy/chart" ? Helm.Chart : word);
        var result = Helm.Run("/dev/null", [.. words]);
        Assert.True(result.ExitCode == 0, result.Errors);
        return [.. result.Text.Split("\n---\n").Where(static manifest => manifest.Contains("\nkind: ", StringComparison.Ordinal))];
    }

    private static string Field(string manifest, string name) => manifest.Split($"\n{name}: ")[1].Split('\n')[0];

    private static void Create(Release release, IEnumerable<string> manifests)
    {
        foreach (var manifest in manifests)
        {
            var version = Field(manifest, "apiVersion");
            release.Api.Create($"/{(version == "v1" ? "api" : "apis")}/{version}/namespaces/{Release.Space}/{Field(manifest, "kind").ToLowerInvariant()}s", manifest);
        }
    }

    private static void RunHook(Release release, string[] manifests, string name)
    {
        Create(release, manifests.Where(manifest => Field(manifest, "  name") == name));
        release.Until($"{name} succeeds", () => release.Api.Get($"/apis/batch/v1/namespaces/{Release.Space}/jobs/{name}").Number("status.succeeded") == 1);
    }
}
