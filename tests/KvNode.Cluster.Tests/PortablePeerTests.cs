using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>On the portable path nobody can tell whose program is at the other end of a connection. "./test.sh portable" runs these tests.</summary>
public sealed class PortablePeerTests
{
    [Fact(Explicit = true)]
    public void WithoutASecretANodeNeitherJoinsNorLetsAnotherOneIn()
    {
        using var directory = new TempDirectory("portable");
        var noSecret = new Dictionary<string, string>(StringComparer.Ordinal) { [ClusterOptions.SecretVariable] = "" };
        using var portable = NodeProcess.Start(new NodeOptions { DataDirectory = directory.Sub("first"), Environment = noSecret });
        _ = portable.LogWith("no other node can join this one");

        var joiner = new NodeOptions { DataDirectory = directory.Sub("second"), Environment = noSecret, Arguments = ["--join", $"127.0.0.1:{portable.Port}"] };
        Assert.Contains("need a cluster secret or TLS here", Assert.Throws<NodeStartException>(() => NodeProcess.Start(joiner)).Message, StringComparison.Ordinal);

        var ofLinux = joiner with { Program = Path.Combine(Repository.Root, "artifacts", "kvnode", "kvnode") };

        // This node listens before it asks to join, so it may answer a client before the refusal ends it.
        using var refused = NodeProcess.Spawn(ofLinux, Ports.Free());
        Assert.NotEqual(ExitCodes.Success, refused.WaitForExit());
        Assert.Contains("as all nodes on Windows and macOS do", refused.ErrorText, StringComparison.Ordinal);
    }
}
