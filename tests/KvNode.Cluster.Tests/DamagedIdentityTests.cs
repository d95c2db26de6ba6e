using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>One bit flips in the file <c>identity</c> of a stopped node.</summary>
public sealed class DamagedIdentityTests
{
    [Fact]
    public void TheCheckNamesTheDamageAndAStartRestoresTheFile()
    {
        using var cluster = Start(1);
        var node = cluster.WaitForLeader();
        var before = node.TryInfo()!;
        StopAndDamage(node, "identity");

        var check = Tool.Run(Repository.NodeBinary, ["check", node.Data]);
        Assert.Equal(ExitCodes.BadData, check.ExitCode);
        Assert.Contains("identity: its checksum does not match. The next start restores it", check.Text, StringComparison.Ordinal);

        node.Start();
        _ = node.Process.LogWith("has restored it from 'identity.copy'");
        var after = cluster.WaitForLeader().TryInfo()!;
        Assert.Equal((before.NodeId, before.ClusterId), (after.NodeId, after.ClusterId));
        cluster.RequireEqualAndSound();
    }

    [Fact]
    public void ARecoveryTakesTheCopyAndRenewsIt()
    {
        using var cluster = Start(1);
        var node = cluster.WaitForLeader();
        StopAndDamage(node, "identity");
        Assert.Contains("goes on with 'identity.copy'", Recover(node), StringComparison.Ordinal);
        Assert.Equal(File.ReadAllBytes(Path.Combine(node.Data, "identity")), File.ReadAllBytes(Path.Combine(node.Data, "identity.copy")));
    }

    [Fact]
    public void WithBothFilesDamagedTheAdviceWorks()
    {
        using var cluster = Start(1);
        var node = cluster.WaitForLeader();
        StopAndDamage(node, "identity", "identity.copy");
        Assert.Contains("delete the file and run 'kvnode recover", Assert.Throws<NodeStartException>(() => node.Start()).Message, StringComparison.Ordinal);

        File.Delete(Path.Combine(node.Data, "identity"));
        _ = Recover(node);
        node.Start();
        Assert.Equal("value", Ask(cluster.WaitForLeader(), "GET", "key").Text);
    }

    private static string Recover(ClusterNode node) =>
        Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", node.Data, "--advertise", node.Advertised]).Text;

    private static void StopAndDamage(ClusterNode node, params string[] names)
    {
        Assert.False(Ask(node, "SET", "key", "value").IsError);
        Assert.Equal(ExitCodes.Success, node.Terminate());
        foreach (var path in names.Select(name => Path.Combine(node.Data, name)))
        {
            var bytes = File.ReadAllBytes(path);
            bytes[20] ^= 1;
            File.WriteAllBytes(path, bytes);
        }
    }
}
