using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using KvNode.Commands.Table;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Storage;
using KvNode.Storage.Tests;
using KvNode.Testing;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A node at its <c>maxmemory</c> does what Redis does. No timer runs in these tests.</summary>
/// <remarks>Its hundreds of clients empty the pool of buffers, on which tests of allocations rely.</remarks>
[Collection(nameof(WholeProcess))]
public sealed class FullCacheTests : IAsyncLifetime
{
    private const int Megabyte = 1 << 20;
    private const int PipelineKeys = 250;
    private const int ClientsMax = 501;

    private static readonly string Value = new('x', 300);

    private readonly PortNode _node = new(CommandTable.Default);
    private Listener? _listener;
    private SessionServices? _services;
    private RespClient? _client;

    private RespClient Client => _client!;

    private Store Store => _services!.Store;

    public async ValueTask InitializeAsync()
    {
        _services = await _node.StartAsync(ClientsMax, NullLogger.Instance);
        _listener = await Listener.StartAsync(
            new ListenAddress("127.0.0.1", 0), new RespConnection(_services, _node.Clients, NullLogger.Instance), _node.Clients, ClientsMax);
        _client = Connect();
    }

    public async ValueTask DisposeAsync()
    {
        _client?.Dispose();
        await _listener!.StopAsync();
        await _node.DisposeAsync();
    }

    [Theory]
    [InlineData("volatile-lru")]
    [InlineData("volatile-lfu")]
    [InlineData("volatile-random")]
    [InlineData("volatile-ttl")]
    public void KeysWithATtlShareTheRoomThatTheOthersLeave(string policy)
    {
        Limit(4 * Megabyte, policy);
        Set(0, 4250);
        Set(4250, 10_000, "EX", "3600");
        AwaitLimit(4 * Megabyte);
        Assert.Equal(4250, Count(0, 4250));
        Assert.InRange(Count(4250, 10_000), 6700, 6800);
    }

    [Fact]
    public void AnIndexThatIsLargerThanTheLimitShrinksWithItsKeys()
    {
        var text = string.Join(' ', Enumerable.Range(0, 100));
        Limit(1024 * Megabyte, "allkeys-lru");
        Assert.Equal("+OK", Client.Text("FT.CREATE", "texts", "SCHEMA", "text", "TEXT"));
        _ = Run(Enumerable.Range(0, 1000).Select(i => new[] { "HSET", KeyOf(i), "text", text }));
        Limit(Megabyte, "allkeys-lru");
        Assert.All(Run(Enumerable.Range(1000, 20).Select(i => new[] { "HSET", KeyOf(i), "text", text })), static reply => Assert.Equal(":1", reply));
        AwaitLimit(Megabyte);
        Assert.InRange(Count(0, 1020), 100, 200);
    }

    [Fact]
    public void WithoutKeysToEvictTheFirstWriteBeyondTheLimitIsRefused()
    {
        Limit(Megabyte / 8, "volatile-lru");
        var taken = Enumerable.Range(0, 1000).TakeWhile(i => Client.Text("SET", KeyOf(i), Value) == "+OK").Count();
        Assert.InRange(taken, 340, 360);
        Assert.InRange(Store.Size.Bytes, Megabyte / 8, (Megabyte / 8) + 500);
    }

    [Fact]
    public void DeletionsMakeRoomAtOnceAlsoWithinAPipeline()
    {
        Limit(4 * Megabyte, "noeviction");
        var taken = Run(Sets(0, 20_000)).Count(static reply => reply == "+OK");
        Assert.InRange(Store.Size.Bytes, 4 * Megabyte, 4.1 * Megabyte);
        var flushes = Store.Status.Flushes;
        var replies = Run([.. Enumerable.Range(0, taken / 4).Select(static i => new[] { "DEL", KeyOf(i) }), .. Sets(20_000, 100)]);
        Assert.All(replies[^100..], static reply => Assert.Equal("+OK", reply));
        Assert.InRange(Store.Status.Flushes, flushes, flushes + 1);
    }

    [Theory]
    [InlineData(50, 1000, Megabyte, 1.25)]
    [InlineData(500, 250, 16 * Megabyte, 1.1)]
    public async Task ConcurrentPipelinesShareTheRoom(int clients, int keys, int limit, double factorMax)
    {
        Limit(limit, "noeviction");
        AwaitLimit(limit);
        using var start = new Barrier(clients);
        await Task.WhenAll(Enumerable.Range(0, clients).Select(i => Task.Factory.StartNew(
            () =>
            {
                using var client = Connect();
                var sets = Sets(i * keys, keys).ToList();
                start.SignalAndWait();
                _ = Run(client, sets);
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        Assert.InRange(Store.Size.Bytes, limit, factorMax * limit);
    }

    [Fact]
    public void ExpiredKeysMakeRoom()
    {
        Limit(Megabyte, "noeviction");
        Assert.Contains(Run(Sets(0, 3000)), static reply => reply.StartsWith("-OOM", StringComparison.Ordinal));
        _ = Run(Enumerable.Range(0, 500).Select(static i => new[] { "PEXPIRE", KeyOf(i), "200" }));
        Assert.True(SpinWait.SpinUntil(() => Client.Text("SET", "new", Value) == "+OK", TimeSpan.FromSeconds(20)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ADeletedHashLeavesItsRoomToTheNext(bool isFlushed)
    {
        Limit(1024 * Megabyte, "allkeys-lru");
        Set(0, 20_000);
        FillHash("one");
        Limit(Store.Size.Bytes + 1000, "allkeys-lru");
        if (isFlushed)
        {
            Store.Checkpoint();
        }

        Assert.Equal(":1", Client.Text("DEL", "one"));
        FillHash("two");
        Assert.Equal((":20001", ":200000", 0), (Client.Text("DBSIZE"), Client.Text("HLEN", "two"), _services!.Stats.EvictedKeys));
    }

    [Fact]
    public void KeysThatAreReadOutlastNewOnes()
    {
        Limit(8 * Megabyte, "allkeys-lru");
        Set(0, 4000);
        var misses = 0;
        for (var turn = 0; turn < 8; turn++)
        {
            Set(4000 + (turn * 3000), 3000);
            misses += Run(Enumerable.Range(0, 4000).Select(static i => new[] { "GET", KeyOf(i) })).Count(static reply => reply == "nil");
        }

        Assert.InRange(misses, 0, 100);
        Assert.InRange(_services!.Stats.EvictedKeys, 5000, 10_000);
    }

    [Fact]
    public void LargeValuesAreEvictedOneByOne()
    {
        Limit(32 * Megabyte, "allkeys-lru");
        Set(0, 5000);
        var (value, peak) = (new string('y', 250_000), 0);
        for (var i = 0; i < 300; i++)
        {
            Assert.Equal("+OK", Client.Text("SET", $"large:{i}", value));
            var count = Client.Call("KEYS", "large:*").Count;
            peak = Math.Max(peak, count);
            Assert.InRange(count, 0.85 * peak, peak);
        }
    }

    [Fact]
    public void TheNewestKeysStay()
    {
        Limit(4 * Megabyte, "allkeys-lru");
        Set(0, 30_000);
        AwaitLimit(4 * Megabyte);
        var newest = (int)(0.4 * Client.Call("DBSIZE").Integer);
        Assert.InRange(Count(30_000 - newest, newest), 0.98 * newest, newest);
    }

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("allkeys-lfu")]
    [InlineData("allkeys-random")]
    public void APipelineIntoAFullCacheIsNotRefused(string policy)
    {
        Limit(2 * Megabyte, policy);
        Set(0, 6000);
        Assert.All(Run(Sets(6000, 20_000)), static reply => Assert.Equal("+OK", reply));
        Assert.InRange(Store.Size.Bytes, 0, 2.2 * Megabyte);
        AwaitLimit(2 * Megabyte);
        Assert.InRange(Store.Size.Bytes, 1.98 * Megabyte, 2 * Megabyte);
    }

    [Fact]
    public void ALoweredLimitIsReachedWhileWritesGoOn()
    {
        Set(0, 30_000);
        Limit(Megabyte, "allkeys-lru");
        Set(30_000, 10_000);
        AwaitLimit(Megabyte);
    }

    [Theory]
    [InlineData("noeviction")]
    [InlineData("allkeys-lru")]
    public void ANewLimitAbortsTheNextTransaction(string policy)
    {
        var replies = Run([["CONFIG", "SET", "maxmemory", "1", "maxmemory-policy", policy], ["MULTI"], ["SET", "a", "1"], ["EXEC"]]);
        Assert.Equal(["+OK", "+OK", "-OOM", "-EXECABORT"], replies.Select(static reply => reply.Split(' ')[0]));
    }

    [Fact]
    public void ALimitThatComesBeforeExecAbortsTheTransaction()
    {
        using var other = Connect();
        Assert.Equal(["+OK", "+QUEUED"], Run([["MULTI"], ["SET", "a", "1"]]));
        Assert.Equal("+OK", other.Text("CONFIG", "SET", "maxmemory", "1"));
        Assert.StartsWith("-EXECABORT Transaction discarded because of: OOM", Client.Text("EXEC"), StringComparison.Ordinal);
        Assert.Equal(["+OK", "+QUEUED", "[:0]"], Run([["MULTI"], ["DEL", "a"], ["EXEC"]]));
    }

    [Fact]
    public void TheFileStopsGrowingUnderChurn()
    {
        const int BytesMax = 2 * Megabyte;
        Limit(BytesMax, "allkeys-random");
        for (var turn = 0; turn < 40; turn++)
        {
            Set(turn * 1500, 1500, "EX", "3600");
            Store.Checkpoint();
            Assert.InRange(Store.Status.FileBytes, 0, 8 * BytesMax);
        }
    }

    [System.Diagnostics.CodeAnalysis.SuppressMessage("Security", "CA5351", Justification = "Applications make their keys so.")]
    private static string KeyOf(int number) => $"cache:{Convert.ToHexStringLower(MD5.HashData(BitConverter.GetBytes(number)))}";

    private static IEnumerable<string[]> Sets(int first, int count, params string[] options) =>
        Enumerable.Range(first, count).Select(i => (string[])["SET", KeyOf(i), Value, .. options]);

    /// <summary>One pipeline.</summary>
    private static List<string> Run(RespClient client, IEnumerable<string[]> commands)
    {
        var count = 0;
        foreach (var command in commands)
        {
            client.Send([.. command.Select(static word => (RespArgument)word)]);
            count++;
        }

        client.Flush();
        return [.. Enumerable.Range(0, count).Select(_ => client.Read().ToString())];
    }

    private void Limit(long bytes, string policy) =>
        Assert.Equal("+OK", Client.Text("CONFIG", "SET", "maxmemory", bytes.ToString(CultureInfo.InvariantCulture), "maxmemory-policy", policy));

    private void AwaitLimit(long bytes) => Assert.True(SpinWait.SpinUntil(() => Store.Size.IsExact && Store.Size.Bytes <= bytes, TimeSpan.FromMinutes(2)));

    private void Set(int first, int count, params string[] options) =>
        Assert.All(Sets(first, count, options).Chunk(PipelineKeys).SelectMany(Run), static reply => Assert.Equal("+OK", reply));

    private int Count(int first, int count) => Run(Enumerable.Range(first, count).Select(static i => new[] { "EXISTS", KeyOf(i) })).Count(static reply => reply == ":1");

    private void FillHash(string key) =>
        _ = Run(Enumerable.Range(0, 200_000).Chunk(1000).Select(fields => (string[])["HSET", key, .. fields.SelectMany(static i => new[] { $"f{i}", $"v{i}" })]));

    private List<string> Run(IEnumerable<string[]> commands) => Run(Client, commands);

    private RespClient Connect() => new(IPEndPoint.Parse(_listener!.Address), TimeSpan.FromMinutes(2));
}
