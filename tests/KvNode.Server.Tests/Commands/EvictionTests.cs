using System.Security.Cryptography;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The keys that each policy chooses, and the steps that this takes.</summary>
public sealed class EvictionTests : IDisposable
{
    private const long Later = TestKeyspace.NowMs + 1_000_000;

    private readonly CommandRunner _runner = new();

    private Store Store => _runner.Store.Store;

    public void Dispose() => _runner.Dispose();

    /// <summary>The tight tables have as many words for each key as a node of 256 MB has for ten million keys.</summary>
    [Theory]
    [InlineData("allkeys-lru", 1 << 14, -0.5)]
    [InlineData("allkeys-lru", 1 << 11, -0.5)]
    [InlineData("allkeys-lfu", 1 << 14, 4.5)]
    [InlineData("allkeys-lfu", 1 << 11, 4.5)]
    public void HitsUnderZipfLoadAreMeasuredAgainstAnExactLru(string policy, int words, double pointsMin)
    {
        const int Capacity = 4880, Requests = 300_000, Batch = 100;
        var names = Hashed(40_000).Select(Wire.Bytes).ToArray();
        var requests = Zipf(names.Length, Requests);
        var uses = new KeyUses(policy == "allkeys-lfu", words);
        var choice = ChoiceOf(policy, uses);
        var (keys, hits, evicted) = (0, 0, 0);
        for (var first = 0; first < Requests; first += Batch)
        {
            _runner.Store.Write(view =>
            {
                foreach (var name in requests.AsSpan(first, Batch))
                {
                    var isHit = view.Exists(names[name]);
                    (hits, keys) = (hits + (isHit && first >= Requests / 2 ? 1 : 0), keys + (isHit ? 0 : 1));
                    if (!isHit)
                    {
                        view.BeginCommand();
                        view.SetString(names[name], "value"u8, expireAtMs: 0);
                    }

                    if (isHit || uses.CountsFrequency)
                    {
                        uses.Note(view, names[name]);
                    }
                }
            });
            evicted += Evict(choice, keys - evicted - Capacity).Count;
            if (first % 100_000 == 0)
            {
                Store.Checkpoint();
                uses.Maintain(Store, bytesMax: words * sizeof(ulong));
            }
        }

        Assert.InRange(100.0 * (hits - LateHitsOfExactLru(requests, Capacity)) / (Requests / 2), pointsMin, 10);
        Assert.InRange(choice.Steps, evicted, 6L * evicted);
    }

    [Theory]
    [InlineData("allkeys-lru", false)]
    [InlineData("allkeys-lru", true)]
    [InlineData("allkeys-lfu", false)]
    [InlineData("volatile-lru", true)]
    [InlineData("volatile-lfu", true)]
    public void KeysThatAreReadAndTheNewestOnesStay(string policy, bool isFlushed)
    {
        var cache = Hashed(40_000);
        var uses = new KeyUses(policy.EndsWith("lfu", StringComparison.Ordinal));
        var choice = ChoiceOf(policy, uses);
        Put(cache[..16_000], Later, isFlushed);
        for (var end = 19_000; end <= cache.Length; end += 3000)
        {
            Read(uses, cache[..4000]);
            Put(cache[(end - 3000)..end], Later, isFlushed);
            Assert.Empty(Evict(choice, 3000).Except(cache[4000..(end - 6400)]));
        }
    }

    /// <summary>The hand begins at the new keys, and a choice without any history must not take them.</summary>
    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("allkeys-lfu")]
    [InlineData("volatile-ttl")]
    public void TheHandJumpsOverAPrefixWithoutVictims(string policy)
    {
        Put(Names("z:old", 20_000), Later);
        Put(Names("a:new", 30_000), Later + 1);
        var choice = ChoiceOf(policy, policy == "volatile-ttl" ? null : new KeyUses(policy == "allkeys-lfu"));
        Assert.All(Evict(choice, 1000), static key => Assert.StartsWith("z:old", key, StringComparison.Ordinal));
        Assert.InRange(choice.Steps, 1000, 5000);
    }

    [Fact]
    public void TheOldestKeysAreFoundAmongManyDeletedOnes()
    {
        Put([.. Names("z:old", 2000), .. Names("a:new", 4500), .. Names("gone", 100_000)], expireAtMs: 0);
        Assert.Equal(":100000\r\n", _runner.Run("PDEL gone*"));
        Assert.All(Evict(ChoiceOf("allkeys-lru"), 100), static key => Assert.StartsWith("z:old", key, StringComparison.Ordinal));
    }

    [Fact]
    public void TombstonesInTheBufferCostNoSteps()
    {
        var cache = Hashed(63_000);
        var choice = ChoiceOf("allkeys-lru");
        Put(cache[..3000], expireAtMs: 0);
        for (var end = 3100; end <= cache.Length; end += 100)
        {
            Put(cache[(end - 100)..end], expireAtMs: 0, isFlushed: false);
            _ = Evict(choice, 100);
        }

        Assert.InRange(choice.Steps, 60_000, 6 * 60_000);
    }

    [Theory]
    [InlineData(40)]
    [InlineData(10_000)]
    public void AKeyComesAgainUntilItIsDeletedReadOrWritten(int keys)
    {
        Put(Names("key", keys), expireAtMs: 0, isFlushed: false);
        var uses = new KeyUses(countsFrequency: false);
        var choice = ChoiceOf("allkeys-lru", uses);
        Assert.Equal(["key0", "key1", "key2", "key3"], NamesOf(choice.Choose(4)));
        _ = _runner.Run("DEL key0");
        Read(uses, ["key1"]);
        _ = _runner.Run("SET key3 new");
        Assert.Equal(["key2", "key4"], NamesOf(choice.Choose(2)));
    }

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("allkeys-lfu")]
    [InlineData("allkeys-random")]
    [InlineData("volatile-lru")]
    [InlineData("volatile-ttl")]
    public void EachKeyOfEachDatabaseAndLayerIsChosenOnce(string policy)
    {
        string[] onDisk = [.. Names("disk", 3000), .. Names(new string('x', 600), 100), ""];
        Put(Names("gone", 3000), Later);
        Put(onDisk, Later);
        Put(Names("other", 100), Later, database: 15);
        Put([.. Names("buffer", 3000), "gone1", "disk1"], Later, isFlushed: false);
        Put(["expired"], TestKeyspace.NowMs, isFlushed: false);
        Assert.Equal(":3000\r\n", _runner.Run("PDEL gone*"));
        Put(["gone2"], Later, isFlushed: false);
        var choice = ChoiceOf(policy);
        string[] all = [.. onDisk, .. Names("other", 100), .. Names("buffer", 3000), "gone2"];
        Assert.Equal(all.Order(StringComparer.Ordinal), Evict(choice, all.Length).Order(StringComparer.Ordinal));
        Assert.Empty(choice.Choose(1));
        Put(["buffer1"], Later, isFlushed: false);
        Assert.Equal(["buffer1"], NamesOf(choice.Choose(10)));
    }

    [Theory]
    [InlineData("volatile-lru")]
    [InlineData("volatile-lfu")]
    [InlineData("volatile-random")]
    [InlineData("volatile-ttl")]
    public void AVolatilePolicyFindsTheOneKeyThatExpiresInAFewSteps(string policy)
    {
        Put(Names("lasting", 5000), expireAtMs: 0);
        Put(Names("buffered", 5000), expireAtMs: 0, isFlushed: false);
        var choice = ChoiceOf(policy);
        Assert.Empty(choice.Choose(10));
        Put(["brief"], Later, isFlushed: false);
        Assert.Equal(["brief"], NamesOf(choice.Choose(10)));
        Store.Checkpoint();
        Assert.Equal(["brief"], NamesOf(choice.Choose(10)));
        _ = _runner.Run("PERSIST brief");
        Assert.Empty(choice.Choose(1));
        Assert.InRange(choice.Steps, 1, 20);
    }

    [Fact]
    public void ARandomPolicyTakesOldAndNewKeys()
    {
        var cache = Hashed(4000);
        Put(cache, expireAtMs: 0);
        Assert.InRange(Evict(ChoiceOf("allkeys-random"), 400).Intersect(cache[2000..]).Count(), 150, 250);
    }

    [Fact]
    public void FrequencyBeatsRecencyUntilItHasAged()
    {
        Put([.. Names("early", 100), .. Names("late", 100)], expireAtMs: 0);
        var uses = new KeyUses(countsFrequency: true);
        var choice = ChoiceOf("allkeys-lfu", uses);
        Read(uses, Names("early", 100), times: 6);
        Read(uses, Names("late", 100), times: 2);
        Assert.All(NamesOf(choice.Choose(20)), static key => Assert.StartsWith("late", key, StringComparison.Ordinal));

        Read(uses, ["other"], times: 20_000);
        uses.Maintain(Store, bytesMax: 1 << 20);
        Read(uses, Names("late", 100), times: 3);
        Assert.All(NamesOf(choice.Choose(20)), static key => Assert.StartsWith("early", key, StringComparison.Ordinal));
    }

    [Fact]
    public void SecondsOrderTheReadsWhileNobodyWrites()
    {
        Put(["first", "second"], expireAtMs: 0);
        var uses = new KeyUses(countsFrequency: false);
        var choice = ChoiceOf("allkeys-lru", uses);
        foreach (var (read, victim) in new[] { ("second", "first"), ("first", "second"), ("second", "first") })
        {
            Read(uses, [read]);
            Assert.Equal([victim], NamesOf(choice.Choose(1)));
            uses.Maintain(Store, bytesMax: 1 << 20);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TheUsesGrowWithTheKeysUpToTheirBoundAndForgetNothing(bool countsFrequency)
    {
        Put(Names("key", 4000), expireAtMs: 0);
        var uses = new KeyUses(countsFrequency, words: 64);
        Read(uses, Names("key", 8));
        uses.Maintain(Store, bytesMax: 10_000);
        Assert.Equal(8192, uses.Bytes);
        uses.Maintain(Store, bytesMax: 1 << 20);
        Assert.Equal(4096 * 8, uses.Bytes);
        using var view = Store.OpenView();
        Assert.Equal(Names("key", 8), Names("key", 20).Where(key => uses.WorthOf(view, 0, Wire.Bytes(key)).Major > 0));
    }

    [Fact]
    public void AFullTableKeepsAKeyThatIsReadAgainAndAgain()
    {
        var uses = new KeyUses(countsFrequency: false, words: 16);
        _runner.Store.Write(view =>
        {
            foreach (var key in Names("cold", 160))
            {
                uses.Note(view, "hot"u8);
                view.BeginCommand();
                uses.Note(view, Wire.Bytes(key));
                Assert.Equal(view.Revision - 1, uses.WorthOf(view, 0, "hot"u8).Major);
                view.BeginCommand();
            }

            Assert.Equal(0, uses.WorthOf(view, 0, "cold0"u8).Major);
        });
    }

    [Fact]
    public void AFollowerAsksOnceForEachReportAndReportsEachRead()
    {
        var asked = 0;
        var (follower, leader) = (new KeyUses(countsFrequency: true, hasReads: () => asked++), new KeyUses(countsFrequency: true));
        for (var round = 1; round <= 4; round++)
        {
            Read(follower, Names("key", 20_000));
            Assert.Equal(round, asked);
            foreach (var report in follower.Reads.TakeReports(bytesMax: 1000))
            {
                Assert.True(report.Length <= 1000 && ReadLog.Report.Matches(report));
                leader.AddReport(Store, report.AsSpan(ReadLog.Report.Name.Length));
            }
        }

        using var view = Store.OpenView();
        Assert.InRange(Names("key", 20_000).Count(key => leader.WorthOf(view, 0, Wire.Bytes(key)).Major == 4), 19_990, 20_000);
    }

    private static string[] Names(string prefix, int count) => [.. Enumerable.Range(0, count).Select(i => $"{prefix}{i}")];

    private static string[] Hashed(int count) =>
        [.. Enumerable.Range(0, count).Select(static i => $"cache:{Convert.ToHexString(SHA256.HashData(Wire.Bytes($"{i}")), 0, 16)}")];

    private static IEnumerable<string> NamesOf(IEnumerable<ExpiringKey> keys) => keys.Select(static key => Wire.Text(key.Key));

    /// <summary>Ranks of keys, drawn with the exponent 0.9.</summary>
    private static int[] Zipf(int keys, int requests)
    {
        var (total, random) = (0.0, new Random(1));
        var ends = Enumerable.Range(1, keys).Select(rank => total += Math.Pow(rank, -0.9)).ToArray();
        return [.. Enumerable.Range(0, requests).Select(_ => ~Array.BinarySearch(ends, random.NextDouble() * total))];
    }

    /// <summary>The hits in the second half of the requests.</summary>
    private static int LateHitsOfExactLru(int[] requests, int capacity)
    {
        var lastUses = new Dictionary<int, int>();
        var hits = 0;
        for (var (now, oldest) = (0, 0); now < requests.Length; now++)
        {
            hits += now >= requests.Length / 2 && lastUses.ContainsKey(requests[now]) ? 1 : 0;
            for (lastUses[requests[now]] = now; lastUses.Count > capacity; oldest++)
            {
                _ = lastUses[requests[oldest]] == oldest && lastUses.Remove(requests[oldest]);
            }
        }

        return hits;
    }

    private void Put(string[] keys, long expireAtMs, bool isFlushed = true, int database = 0)
    {
        _runner.Store.Write(view =>
        {
            view.Database = database;
            foreach (var key in keys)
            {
                view.BeginCommand();
                view.SetString(Wire.Bytes(key), "value"u8, expireAtMs);
            }

            view.Database = 0;
        });
        if (isFlushed)
        {
            Store.Checkpoint();
        }
    }

    private void Read(KeyUses uses, string[] keys, int times = 1)
    {
        using var view = Store.OpenView();
        for (var i = 0; i < times; i++)
        {
            Array.ForEach(keys, key => uses.NoteLocal(view, Wire.Bytes(key)));
        }
    }

    private EvictionChoice ChoiceOf(string policy, KeyUses? uses = null)
    {
        Assert.Equal("+OK\r\n", _runner.Run($"CONFIG SET maxmemory-policy {policy}"));
        return new EvictionChoice(Store, ClusterSettings.Of(Store).Policy, uses, new Random(1));
    }

    /// <summary>Deletes so many chosen keys. Each must exist, with the revision that the choice has named.</summary>
    private List<string> Evict(EvictionChoice choice, int count)
    {
        var evicted = new List<string>();
        while (evicted.Count < count)
        {
            var victims = choice.Choose(Math.Min(count - evicted.Count, 1000));
            Assert.NotEmpty(victims);
            evicted.AddRange(NamesOf(victims));
            _runner.Store.Write(view =>
            {
                foreach (var (database, key, revision) in victims)
                {
                    view.Database = database;
                    Assert.Equal(revision, view.VersionOf(key));
                    _ = view.Remove(key);
                }

                view.Database = 0;
            });
        }

        return evicted;
    }
}
