using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

public sealed class SecretChangeTests
{
    private const string Old = "the old secret of the cluster";
    private const string New = "the new secret of the cluster";

    [Fact]
    public void TheSecretChangesWithoutARestartAndTheOldOneThenProvesNothing()
    {
        using var folder = new TempDirectory();
        var file = folder.Sub("secret");
        File.WriteAllText(file, Old);
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [.. ClusterOptions.Small, "--cluster-secret-file", file] });

        Change("short", "The node keeps its secret");
        Change($"{Old}\n{New}\n", "Secrets in --cluster-secret-file: 2");
        Change(New, "Secrets in --cluster-secret-file: 1");

        File.WriteAllText(file, Old);
        using var outdated = NodeProcess.Spawn(
            new NodeOptions { DataDirectory = folder.Sub("outdated"), Arguments = ["--cluster-secret-file", file, "--join", cluster.Nodes[0].Advertised] },
            Ports.Free());
        _ = outdated.LogWith("no proof of belonging");

        // Node by node, and each time all links are made anew.
        void Change(string text, string logged)
        {
            File.WriteAllText(file, text);
            foreach (var node in cluster.Nodes)
            {
                node.Process.Process.Signal(Posix.SignalHangUp);
                _ = node.Process.LogWith(logged);
                foreach (var other in cluster.Nodes)
                {
                    Array.ForEach(cluster.Indices, other.Proxy.Break);
                }

                cluster.WaitUntil(() => cluster.Nodes.All(static one => Harness.Cluster.Ask(one, "SET", "k", "v").ToString() == "+OK"), "a node is not let in");
            }
        }
    }
}
