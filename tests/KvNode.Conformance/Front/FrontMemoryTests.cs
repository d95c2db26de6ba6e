using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>The memory that a front holds for its clients. They call the second shard, which has the tag <c>{c}</c>.</summary>
[Collection<SharedShards>]
public sealed class FrontMemoryTests : IDisposable
{
    private const int MiB = 1 << 20;

    // The kernel's buffers take a few MiB of a reply that nobody reads.
    private const int LongBytes = 16 * MiB;

    private readonly FrontFixture _fixture;
    private readonly ShardSet _shards;

    public FrontMemoryTests(FrontFixture fixture)
    {
        fixture.Reset();
        (_fixture, _shards) = (fixture, fixture.Shards);
    }

    public void Dispose()
    {
        _shards.Data(1).Expect("CONFIG SET maxmemory-clients 0", "+OK");
        _shards.Data(2).Expect("CLIENT UNPAUSE", "+OK");
    }

    [Fact]
    public void AnIdleClientKeepsNoBufferOfItsLastReply()
    {
        const int Clients = 128;
        var node = _shards.Data(1);
        Store(MiB / 2, "{a}", "{c}");
        node.Expect("MEMORY PURGE", "+OK");
        var before = node.Count("used_memory_rss_anonymous");
        for (var i = 0; i < Clients; i++)
        {
            Assert.Equal(2, _shards.Front().Call("MGET", "{a}", "{c}").Count);
        }

        RedisServers.Until(() => node.Ask("MEMORY PURGE") == "+OK" && Growth() < Clients * MiB / 2, () => $"the clients keep {Growth() / MiB} MiB");

        long Growth() => node.Count("used_memory_rss_anonymous") - before;
    }

    [Fact]
    public void AnUnreadReplyCountsForTheLimitOfAllClients()
    {
        var (node, deaf) = (_shards.Data(1), _shards.Front());
        Store(LongBytes / 2, "{a}", "{c}");
        var evicted = node.Count("evicted_clients");
        _ = deaf.Post("MGET {a} {c}");
        RedisServers.Until(() => deaf.Socket.Available > 0);
        node.Expect($"CONFIG SET maxmemory-clients {LongBytes / 2}", "+OK");
        node.UntilCount("evicted_clients", evicted + 1);
    }

    /// <summary>A reply that counted twice would cost its client the connection at half of the limit.</summary>
    [Theory]
    [InlineData("GET {c}", 1)]
    [InlineData("GET {a}", 2)]
    [InlineData("MGET {c} {b}", 1)]
    public void ALongReplyCountsOnceUntilItIsRead(string command, int holder)
    {
        var (node, slow) = (_shards.Data(holder), _shards.Front());
        Store(LongBytes, "{a}", "{c}");
        _ = slow.Post(command);
        RedisServers.Until(() => node.Count("mem_clients_normal") is > LongBytes / 4 and < LongBytes / 4 * 5, () => $"{node.Count("mem_clients_normal")} bytes count");
        Assert.InRange(slow.ReadRaw().Length, LongBytes, LongBytes + 100);
        RedisServers.Until(() => node.Count("mem_clients_normal") < MiB);
    }

    [Fact]
    public void APartThatWaitsForAnotherShardCounts()
    {
        _fixture.Reset(isLoose: true);
        var (node, owner, front) = (_shards.Data(1), _shards.Data(2), _shards.Front());
        Store(LongBytes, "{b}");
        owner.Expect("CLIENT PAUSE 600000 WRITE", "+OK");
        front.Expect("MULTI; GET {b}; SET {a} 1", "+OK +QUEUED +QUEUED");
        _ = front.Post("EXEC");
        RedisServers.Until(() => node.Count("mem_clients_normal") >= LongBytes);
        owner.Expect("CLIENT UNPAUSE", "+OK");
        Assert.Equal(LongBytes, front.Read()[0].Text.Length);
        RedisServers.Until(() => node.Count("mem_clients_normal") < MiB);
    }

    /// <summary>The pause outlasts a sweep of the clients, and the waiting parts of all reads would be twice the limit.</summary>
    [Fact]
    public void LongReadsWaitForMemoryAndKeepTheirConnections()
    {
        _fixture.Reset(isLoose: true);
        Store(MiB / 2, "{c}");
        RespClient[] readers = [.. Enumerable.Range(0, 128).Select(_ => _shards.Front())];
        Assert.Equal(2, readers[0].Call("MGET", "{c}", "{a}").Count);
        _shards.Data(1).Expect("CONFIG SET maxmemory-clients 32mb", "+OK");
        _shards.Data(2).Expect("CLIENT PAUSE 1500 ALL", "+OK");
        Array.ForEach(readers, static reader => reader.Post("MGET {c} {a}"));
        Assert.All(readers, static reader => Assert.Equal(MiB / 2, reader.Read()[0].Text.Length));
    }

    private void Store(int bytes, params string[] keys) =>
        Array.ForEach(keys, key => _shards.Front().Expect($"SETRANGE {key} {bytes - 1} x", $":{bytes}"));
}
