using KvNode.Cluster.Tests.Harness;

namespace KvNode.Cluster.Tests;

/// <summary>A join, a seat's claim and an order for the leader each have a connection of their own, which the answering node closes at once.</summary>
public sealed class TlsExchangeTests
{
    [Fact]
    public void NoAnswerIsLostWithItsConnection()
    {
        using var certificates = new ClusterCertificates();

        // With several loops, a connection's loop encrypts what other threads send.
        using var cluster = Harness.Cluster.Start(2, new ClusterOptions { Certificates = certificates });
        var follower = cluster.SomeFollower(cluster.WaitForLeader());
        for (var i = 0; i < 100; i++)
        {
            Assert.Contains("peer is unknown", Harness.Cluster.Ask(follower, "RAFT", "SERVER", "REMOVE", "127.0.0.1:1").ToString(), StringComparison.Ordinal);
        }
    }
}
