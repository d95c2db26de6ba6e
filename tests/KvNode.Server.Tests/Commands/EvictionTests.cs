using System.Security.Cryptography;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The keys that each policy chooses.</summary>
public sealed class EvictionTests : IDisposable
{
    private const long Later = TestKeyspace.NowMs + 1_000_000;

    private readonly CommandRunner _runner = new();

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("allkeys-lfu")]
    [InlineData("volatile-lru")]
    [InlineData("volatile-lfu")]
    public void OldKeysGoAndThoseThatAreReadStay(string policy)
    {
        var cache = Enumerable.Range(0, 30_000).Select(static i => $"cache:{Convert.ToHexString(SHA256.HashData(Wire.Bytes($"{i}")), 0, 16)}").ToArray();
        Put(cache, Later);
        Put(Names("session:", 300), Later);
        var uses = new KeyUses(policy.EndsWith("lfu", StringComparison.Ordinal));
        using (var view = _runner.Store.Store.OpenView())
        {
            Array.ForEach(cache[..300], key => uses.Note(view, Wire.Bytes(key)));
        }

        var chosen = Choose(policy, uses, 1000);
        Assert.InRange(chosen.Length, 800, 1000);
        Assert.Empty(chosen.Except(cache[300..10_000]));
    }

    /// <summary>Deletions that are scattered over full pages would take two thirds of the keys.</summary>
    [Fact]
    public void ASmallExcessCostsFewKeys()
    {
        var cache = Enumerable.Range(0, 10_000).Select(static i => Convert.ToHexString(SHA256.HashData(Wire.Bytes($"{i}")))).ToArray();
        Put(cache, expireAtMs: 0);
        var store = _runner.Store.Store;
        var (bytesMax, keyBytes) = (store.LiveBytes / 100 * 95, store.LiveBytes / cache.Length);
        while (store.LiveBytes > bytesMax)
        {
            var chosen = Choose("allkeys-lru", uses: null, 200, keyBytes);
            Assert.Empty(chosen.Intersect(cache[^300..]));
            _ = _runner.Run($"DEL {string.Join(' ', chosen)}");
            store.Checkpoint();
        }

        Assert.InRange(_runner.Store.Count, 7500, 9600);
    }

    [Fact]
    public void AnExcessOfOneKeyCostsAFewPages()
    {
        Put(Names("key", 30_000), expireAtMs: 0);
        Assert.InRange(Choose("allkeys-lru", uses: null, 1, keyBytes: 100).Length, 1, 200);
    }

    [Fact]
    public void FrequencyBeatsRecency()
    {
        Put([.. Names("often", 100), .. Names("once", 100)], expireAtMs: 0);
        var uses = new KeyUses(countsFrequency: true);
        using (var view = _runner.Store.Store.OpenView())
        {
            Array.ForEach([.. Names("often", 100), .. Names("often", 100), .. Names("once", 100)], key => uses.Note(view, Wire.Bytes(key)));
        }

        Assert.All(Choose("allkeys-lfu", uses, 20), static key => Assert.StartsWith("once", key, StringComparison.Ordinal));
        using var later = _runner.Store.Store.OpenView();
        later.ShowTime(TestKeyspace.NowMs + 60_000);
        Assert.Equal(1, uses.WorthOf(later, 0, "often0"u8));
    }

    [Fact]
    public void AFullTableKeepsAKeyThatIsReadAgainAndAgain()
    {
        var uses = new KeyUses(countsFrequency: false, slots: 16);
        _runner.Store.Write(view =>
        {
            foreach (var key in Names("cold", 160))
            {
                uses.Note(view, "hot"u8);
                view.BeginCommand();
                uses.Note(view, Wire.Bytes(key));
                Assert.Equal(view.Revision - 1, uses.WorthOf(view, 0, "hot"u8));
                view.BeginCommand();
            }

            Assert.Equal(0, uses.WorthOf(view, 0, "cold0"u8));
        });
    }

    [Theory]
    [InlineData("volatile-lru")]
    [InlineData("volatile-lfu")]
    [InlineData("volatile-random")]
    [InlineData("volatile-ttl")]
    public void AVolatilePolicyFindsTheOneKeyThatExpires(string policy)
    {
        Put(Names("lasting", 10_000), expireAtMs: 0);
        Assert.Empty(Choose(policy, uses: null, 10));
        Put(["brief"], Later);
        Assert.Equal(["brief"], Choose(policy, uses: null, 10));
    }

    [Fact]
    public void ARandomPolicyTakesOldAndNewKeys()
    {
        Put([.. Names("old", 2000), .. Names("new", 2000)], expireAtMs: 0);
        Assert.InRange(Choose("allkeys-random", uses: null, 400).Count(static key => key.StartsWith("new", StringComparison.Ordinal)), 120, 280);
    }

    private static string[] Names(string prefix, int count) => [.. Enumerable.Range(0, count).Select(i => $"{prefix}{i}")];

    private void Put(string[] keys, long expireAtMs)
    {
        _runner.Store.Write(view =>
        {
            foreach (var key in keys)
            {
                view.BeginCommand();
                view.SetString(Wire.Bytes(key), "value"u8, expireAtMs);
            }
        });
        _runner.Store.Store.Checkpoint();
    }

    private string[] Choose(string policy, KeyUses? uses, int count, long keyBytes = 1 << 20)
    {
        Assert.Equal("+OK\r\n", _runner.Run($"CONFIG SET maxmemory-policy {policy}"));
        var store = _runner.Store.Store;
        return [.. new EvictionChoice(store, ClusterSettings.Of(store), uses, new Random(1)).Choose(count, keyBytes).Select(static key => Wire.Text(key.Key))];
    }
}
