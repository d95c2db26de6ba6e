using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Containers;

/// <summary>The chart's values, without a cluster.</summary>
public sealed class ChartTests
{
    [Theory]
    [InlineData("shards=2,settings.cluster-mode=false", "several shards need true")]
    [InlineData("members=0", "members")]
    [InlineData("members=10", "members")]
    [InlineData("replicas=5", "replicas")]
    [InlineData("holdClusterLevel=6", "holdClusterLevel")]
    [InlineData("holdClusterLevel=true", "holdClusterLevel")]
    [InlineData("settings.hold-cluster-level=6", "the chart sets this flag")]
    [InlineData("memory=1gb", "memory")]
    [InlineData("auth.clusterSecret=short", "clusterSecret")]
    [InlineData("auth.existingSecret=a,auth.password=b", "remove auth.password")]
    [InlineData("settings.join=wait", "the chart sets this flag")]
    [InlineData("settings.CLUSTER_SECRET=x", "the chart sets this flag")]
    [InlineData("resources.limits.memory=512Mi", "needs resources.requests.memory")]
    [InlineData("podLabels.app=other", "finds its pods by this label")]
    [InlineData("podAnnotations.scrape=true", "want string")]
    [InlineData("imagePullSecrets={registry}", "want object")]
    [InlineData("settings.tls-require-client-cert=true", "probes have no certificate")]
    [InlineData("tls.existingSecret=a", "need tls.enabled")]
    [InlineData("tls.enabled=true,tls.existingSecret=a,tls.issuerRef.name=b", "give one of them")]
    [InlineData("tls.enabled=true,tls.caSecret=a", "tls.caSecret needs")]
    [InlineData("zone.priorities.a=1", "needs zone.enabled")]
    [InlineData("zone.enabled=true,settings.availability-zone=a", "the chart sets this flag")]
    [InlineData("service.trafficDistribution=near", "trafficDistribution")]
    [InlineData("restore.from=s3://a/b,auth.password=old", "needs members=1")]
    [InlineData("restore.from=s3://a/b,members=1", "the old password")]
    public void WrongValuesAreRefusedWithTheirCause(string values, string cause)
    {
        var result = Helm.Template("--set", values);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(cause, result.Errors, StringComparison.Ordinal);
    }

    /// <summary>The values of an older chart lack the key.</summary>
    [Theory]
    [InlineData("7", 2)]
    [InlineData("0", 0)]
    [InlineData("null", 0)]
    public void TheHoldIsAVariableOfEachShard(string level, int count)
    {
        var result = Helm.Template("--set", $"shards=2,holdClusterLevel={level}");
        Assert.Equal(0, result.ExitCode);
        Assert.Equal(
            Enumerable.Repeat($"- {{ name: KVNODE_HOLD_CLUSTER_LEVEL, value: \"{level}\" }}", count),
            result.Text.Split('\n', StringSplitOptions.TrimEntries).Where(static line => line.Contains("KVNODE_HOLD", StringComparison.Ordinal)),
            StringComparer.Ordinal);
    }

    /// <summary>A node refuses the flag if it does not forward.</summary>
    [Theory]
    [InlineData("members=3", true)]
    [InlineData("balancer=null", true)]
    [InlineData("settings.cluster-mode=false,settings.follower=forward", true)]
    [InlineData("balancer.enabled=false", false)]
    [InlineData("shards=2", true)]
    [InlineData("settings.cluster-mode=true", true)]
    [InlineData("settings.FOLLOWER=moved", false)]
    [InlineData("extraEnv[0].name=KVNODE_FOLLOWER,extraEnv[0].value=try", false)]
    public void TheBalancerHasItsServicePortAndNameWhereNodesTakeTheFlag(string values, bool isThere)
    {
        var result = Helm.Template("--set", $"tls.enabled=true,tls.issuerRef.name=a,{values}");
        Assert.Equal(0, result.ExitCode);
        string[] parts = ["KVNODE_BALANCER_ADDR", "containerPort: 4921", "targetPort: balancer", "kvnode-balancer\","];
        Assert.All(parts, part => Assert.Equal(isThere, result.Text.Contains(part, StringComparison.Ordinal)));
    }

    /// <summary>Null stands for the values of an older chart, which lack the key.</summary>
    [Theory]
    [InlineData("zone=null", "minDomains|trafficDistribution|AVAILABILITY_ZONE", 0)]
    [InlineData("accept=null", "name: ACCEPT, value: \"\"", 2)]
    [InlineData("accept={feeds,rules}", "name: ACCEPT, value: \"feeds,rules\"", 2)]
    [InlineData("spread.zones=required,spread.minZones=null", "minDomains: 3", 1)]
    [InlineData("spread.zones=required,spread.minZones=2", "minDomains: 2", 1)]
    [InlineData("tls.enabled=false", "7379, appProtocol: http |redis.*appProtocol: tcp", 5)]
    [InlineData("tls.enabled=true", "7379, appProtocol: https|redis.*appProtocol: tls", 5)]
    [InlineData("service.trafficDistribution=PreferClose,balancer.trafficDistribution=PreferClose", "trafficDistribution: PreferClose", 2)]
    public void ValuesBecomeFields(string values, string pattern, int count)
    {
        var result = Helm.Template("--set", values);
        Assert.Equal((0, count), (result.ExitCode, Regex.Count(result.Text, pattern)));
    }

    [Theory]
    [InlineData("true", 0)]
    [InlineData("false", 9)]
    public void AParentChartLeavesTheIdsToOpenShift(string value, int ids)
    {
        using var parent = new TempDirectory("parent");
        _ = Directory.CreateDirectory(parent.Sub("charts"));
        _ = Tool.RunOk("cp", ["-r", Helm.Chart, parent.Sub("charts/kvnode")]);
        File.WriteAllText(parent.Sub("Chart.yaml"), "{ apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{ name: kvnode, version: '*' }] }");
        File.WriteAllText(parent.Sub("values.yaml"), $"kvnode:\n  openShift: {value}\n");
        var lines = Helm.Run("/dev/null", "template", "shop", parent.Path).Text.Split('\n', StringSplitOptions.TrimEntries);
        Assert.Equal(3, lines.Count(static line => line == "runAsNonRoot: true"));
        Assert.Equal(ids, lines.Count(static line => line.Split(':')[0] is "runAsUser" or "runAsGroup" or "fsGroup"));
    }

    [Fact]
    public void TheChartPassesTheLinter() => Assert.Equal(0, Helm.Run("/dev/null", "lint", "--strict", Helm.Chart).ExitCode);

    [Fact]
    public void TheRuleForPrometheusHasEachLineOfTheAlerts()
    {
        var rule = Helm.Template("--set", "prometheus.alerts=true", "--show-only", "templates/prometheus.yaml").Text;
        Assert.All(File.ReadLines(Path.Combine(Repository.Root, "docs", "alerts.yml")), line => Assert.Contains($"  {line}\n", rule, StringComparison.Ordinal));
    }
}
