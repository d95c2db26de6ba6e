using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The eviction of a namespace is late, or stands still.</summary>
public sealed class NamespaceEvictionTests : IDisposable
{
    private const string Ok = "+OK\r\n";

    private readonly LoneNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("a:* maxmemory=1 policy=allkeys-lru", "", " one", false)]
    [InlineData("a:* maxmemory=1 policy=allkeys-lru", "", "", true)]
    [InlineData("a:* maxmemory=1 policy=volatile-lru", "", " one", true)]
    [InlineData("a:* maxmemory=1", "", " one", true)]
    [InlineData("", "", " one", true)]
    [InlineData("", "a:* maxmemory=1 policy=allkeys-lru", " one", true)]
    [InlineData("a:*", "b:* maxmemory=1", "", false)]
    public void AnEntrySparesAKeyThatHasLeftItsNamespaceOrWhosePolicyNoLongerEvicts(string one, string two, string named, bool stays)
    {
        using var client = _node.Connect();
        Assert.Equal(Ok, client.Ask("SET", "a:1", "v"));
        Assert.Equal(Ok, client.Ask("CONFIG", "SET", "namespace-one", one, "namespace-two", two, "maxmemory", "1mb", "maxmemory-policy", "allkeys-lru"));
        long revision;
        using (var view = _node.Store.OpenView())
        {
            Assert.True(view.TryGetInfo("a:1"u8, out var info));
            revision = info.Revision;
        }

        _node.Miss($"EVICT a:1 {revision}{named}");
        Assert.Equal(Ok, client.Ask("SET", "later", "v"));
        Assert.Equal(stays ? ":1\r\n" : ":0\r\n", client.Ask("EXISTS", "a:1"));
    }

    [Fact]
    public void OnlyTheWritersOfAFullCacheWaitForItsEviction()
    {
        var services = _node.Services;
        var parts = new EvictionParts(_node.Store, services.Engine, services.Proposer, services.Stats);
        var limits = ((FakeNode)services.Node).SizeLimits = new SizeLimits(parts);
        using LoneNode.LoneClient cache = _node.Connect(), queue = _node.Connect();
        Assert.Equal(Ok, queue.Ask("CONFIG", "SET", "namespace-cache", "cache:* maxmemory=100kb policy=allkeys-lru", "namespace-jobs", "jobs:* maxmemory=100mb"));
        Assert.True(SpinWait.SpinUntil(() => limits.Present.All[1..].All(static limit => limit.Rule.IsExact), TimeSpan.FromMinutes(1)));
        Task<string> writes;
        using (parts.Sweeping.EnterScope())
        {
            writes = cache.Begin(Sets("cache:"));
            Assert.True(SpinWait.SpinUntil(() => limits.Present.Find("cache")!.IsUnsettled, TimeSpan.FromMinutes(1)));
            Assert.DoesNotContain("-", queue.Ask([.. Sets("jobs:"), .. Sets("free:")]), StringComparison.Ordinal);
            Assert.Equal(":1\r\n", queue.Ask("EVAL", "return redis.call('LPUSH', KEYS[1], 'job')", "1", "jobs:wait"));

            // A writer that had waited in vain would be refused now.
            Assert.False(limits.Present.Find("cache")!.IsFull || writes.IsCompleted);
            Assert.InRange(limits.Present.Find("cache")!.Rule.Size.Bytes, 100 << 10, 110 << 10);
        }

        Assert.True(SpinWait.SpinUntil(() => writes.IsCompleted, TimeSpan.FromMinutes(1)));
        Assert.Equal(":1\r\n", queue.Ask("EXISTS", "cache:299"));
    }

    [Theory]
    [InlineData("cache:1", true)]
    [InlineData("counted:1", false)]
    [InlineData("free", false)]
    public void OnlyASetUnderALimitReadsThePageOfItsOldValue(string key, bool reads)
    {
        using var client = _node.Connect();
        Assert.Equal(Ok, client.Ask("CONFIG", "SET", "namespace-cache", "cache:* maxmemory=1mb", "namespace-counted", "counted:*"));
        var args = CommandReader.Parse(Wire.Encode(Wire.Bytes("SET"), Wire.Bytes(key), Wire.Bytes("v")).Raw);
        Assert.True(CommandTable.Default.TryFindRow(args, out var set));
        Assert.Equal(reads, KeyWarmer.LooksUpKeys(set, args, _node.Store, database: 0));
    }

    private static byte[][] Sets(string prefix) => [.. Enumerable.Range(0, 300).Select(i => Wire.Encode(Wire.Bytes("SET"), Wire.Bytes(prefix + i), new byte[1000]).Raw)];
}
