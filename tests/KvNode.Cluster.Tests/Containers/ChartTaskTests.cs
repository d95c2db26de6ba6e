using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The Job of docs/reference/containers.md, which runs a tool on the volume of one pod.</summary>
[Collection<Timing>]
public sealed class ChartTaskTests
{
    [Fact]
    public void APodThatCannotStartIsSetAsideAndOneThatRunsIsClaimed()
    {
        using var release = new Release();
        release.Install("stopDelaySeconds=0");
        var first = release.ExpectVoters(3);
        Assert.Equal("OK", release.Cli(0, "SET", "paid", "1"));

        var pod = release.Pod(1);
        Assert.Equal(0, pod.Container!.Run("sh", "-c", "echo rot >/data/rejoin").ExitCode);
        pod.Crash();
        release.Until("the pod names the command", () => pod.Log.Contains("'kvnode set-aside --data /data'", StringComparison.Ordinal));
        CreateJob(release, "kvnode-1", "set-aside");
        AwaitJob(release, "kvnode-1-set-aside-", "as a new member");
        release.Until("the pod is a new member", () => pod.IsReady && release.Members()[1] is { IsVoter: true } member && member.Id != first[1]);
        Assert.Equal("1", release.Cli(1, "GET", "paid"));

        CreateJob(release, "kvnode-2", "claim");
        AwaitJob(release, "kvnode-2-claim-", "delete its pod");
        release.Pod(2).IsHeld = true;
        release.Pod(2).Crash();
        AwaitJob(release, "kvnode-2-claim-", $"claims the seat of node {first[2]}");
    }

    private static void CreateJob(Release release, string pod, string command)
    {
        var job = Helm.Run(
            "/dev/null", "template", "kvnode", Helm.Chart, "--namespace", Release.Space, "--set", $"task.pod={pod},task.command={command}", "--show-only", "templates/task.yaml");
        Assert.True(job.ExitCode == 0, job.Errors);
        release.Api.Create($"/apis/batch/v1/namespaces/{Release.Space}/jobs", job.Text);
    }

    private static void AwaitJob(Release release, string name, string text) => release.Until(
        $"{name} says '{text}'",
        () => release.Kubelet.History.Any(pod => pod.Name.StartsWith(name, StringComparison.Ordinal) && pod.Log.Contains(text, StringComparison.Ordinal)));
}
