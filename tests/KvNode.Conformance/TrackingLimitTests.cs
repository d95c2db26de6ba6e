using KvNode.Conformance.Front;
using KvNode.Testing;

namespace KvNode.Conformance;

public sealed class TrackingLimitTests
{
    [Fact]
    public void AMuchLowerLimitOfTrackedKeysIsReachedInSteps()
    {
        using var directory = new TempDirectory("tracked");
        using var node = NodeProcess.Start(directory.Path);
        using var caching = node.Connect(RedisServers.Patience);
        using var admin = node.Connect(RedisServers.Patience);
        caching.Expect("CLIENT TRACKING ON", "+OK");
        for (var first = 0; first < 60_000; first += 1000)
        {
            _ = caching.Ask($"MGET {string.Join(' ', Enumerable.Range(first, 1000))}");
        }

        admin.UntilCount("tracking_total_keys", 60_000);
        admin.Expect("CONFIG SET tracking-table-max-keys 10", "+OK");
        admin.UntilCount("tracking_total_keys", 10);
    }
}
