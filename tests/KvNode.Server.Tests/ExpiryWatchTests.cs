using KvNode.Storage;
using KvNode.Testing;
using Xunit;
using static KvNode.Server.Tests.ReplicaStreamTests;

namespace KvNode.Server.Tests;

/// <summary>The keys that a node finds for the event <c>expired</c> do not depend on how it batches the log.</summary>
public sealed class ExpiryWatchTests
{
    [Fact]
    public void ANodeFindsAKeyThatExpiresInTheBatchThatEnablesTheEvents()
    {
        using var directory = new TempDirectory("expiry");
        using var node = new MachineNode(directory.Sub("a"));
        node.Machine.Apply(
            [
                Entry(1, 1000, "SET before 1 PX 1"), Entry(2, 1010, "CONFIG SET notify-keyspace-events Ex"),
                Entry(3, 1020, "SET after 1 PX 20"), Entry(4, 1100, "SET other 1"),
            ],
            "x"u8);
        node.Store.Checkpoint();

        var expired = new List<ExpiredKey>();
        node.Store.BeginBatch().TakeExpired(expired, most: 10);
        node.Store.Publish(index: 5, term: 1, clockMs: 1100, "x"u8);
        Assert.Equal(["after"], expired.Select(static key => Wire.Text(key.Key)));
    }
}
