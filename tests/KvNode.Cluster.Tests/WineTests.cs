using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>The program for Windows beside that for Linux. "./test.sh portable" names it in <c>KVNODE_WINE_BIN</c>.</summary>
public sealed class WineTests
{
    private static string Program => Environment.GetEnvironmentVariable("KVNODE_WINE_BIN") ?? throw new InvalidOperationException("KVNODE_WINE_BIN is not set");

    [Fact(Explicit = true)]
    public void ANodeUnderWineJoinsLinuxNodesLeadsIsKilledAndEndsWithTheirState() =>
        Seeds.Run(nameof(ANodeUnderWineJoinsLinuxNodesLeadsIsKilledAndEndsWithTheirState), static random =>
        {
            var options = new ClusterOptions { Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [ClusterOptions.SecretVariable] = "a secret of Linux and Wine" } };
            using var cluster = Start(2, options.WithElectionTimeout(ClusterOptions.MediumElectionMs));

            // More than the log keeps, so the new member gets a snapshot; and more than its first map holds.
            var value = new byte[100_000];
            for (var i = 0; i < 200; i++)
            {
                random.NextBytes(value);
                Assert.Equal("+OK", Ask(cluster.WaitForLeader(), "SET", $"large:{i}", value).ToString());
            }

            var windows = cluster.Join(Program);
            Assert.Contains("os:Microsoft Windows", Ask(windows, "INFO", "server").Text, StringComparison.Ordinal);
            Assert.True(File.Exists(Path.Combine(windows.Data, "lmdb", "current")), "the node has installed no snapshot");

            var load = new HistoryLoad(cluster, random).Start();
            cluster.WaitUntil(() => TryLead(windows), "the node does not lead");
            _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
            load.WaitForProgress();
            windows.Kill9();
            _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
            cluster.Heal();
            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
            cluster.RequireEqualBackups();
        });

    private static bool TryLead(ClusterNode node)
    {
        _ = Ask(node, "RAFT", "TRANSFER", node.Advertised);
        return node.TryInfo()?.IsLeader == true;
    }
}
