using System.Security.Cryptography;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>A start is numbered by its clock, or by the directory's last number if that is higher. A restored virtual machine has old values of both.</summary>
public sealed class RestoredClockTests : IDisposable
{
    private readonly Harness.Cluster _cluster = Harness.Cluster.Start(3, new ClusterOptions { WithFaults = true, Arguments = ClusterOptions.Small });
    private readonly TempDirectory _snapshot = new("snapshot");

    public void Dispose()
    {
        _cluster.Dispose();
        _snapshot.Dispose();
    }

    /// <param name="lostStarts">After one, the restored start has the same number. After more, it has a lower one.</param>
    /// <param name="isBehindTheLog">The member learns of the lost starts from a snapshot, and not from the log.</param>
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(2, true)]
    public void ARestoredMemberWithALateClockTakesWrites(int lostStarts, bool isBehindTheLog)
    {
        var node = _cluster.SomeFollower(_cluster.WaitForLeader());
        using var client = new RetryingClient(() => [node]);
        using var others = new RetryingClient(() => _cluster.Nodes.Where(other => other != node));
        node.Faults.Lasting = "clock=-3600";
        node.Faults.Set("");
        Assert.Equal(ExitCodes.Success, node.Terminate());
        Volumes.Copy(node.Data, _snapshot.Sub("data"));
        for (var start = 0; start < lostStarts; start++)
        {
            node.Start();
            Assert.All(Enumerable.Range(0, 3), _ => client.Require("SET", "before", start));
            Assert.Equal(ExitCodes.Success, node.Terminate());
        }

        if (isBehindTheLog)
        {
            Assert.All(Enumerable.Range(0, 12), key => others.Require("SET", key, RandomNumberGenerator.GetBytes(1 << 20)));
        }

        Volumes.RestoreInPlace(_snapshot.Sub("data"), node.Data);
        node.Start();
        _ = client.Require("SET", "after", 1);
        Assert.Equal("1", others.Require("GET", "after").Text);
        _ = node.Process.LogWith("its clock is behind that of an earlier start");
    }
}
