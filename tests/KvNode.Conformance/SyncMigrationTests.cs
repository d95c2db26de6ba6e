using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>A cluster of Redis 8 or Valkey 9 as the source, while a slot moves. The tag <c>{b}</c> belongs to the first master at the start.</summary>
public sealed class SyncMigrationTests : IDisposable
{
    private const int Slot = 3300;

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("migration");

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void NoKeyIsLostOrDoubledByAnAtomicMigration(Oracle oracle)
    {
        var cluster = _servers.StartCluster(masters: 2, oracle: oracle);
        var target = _servers.Start();
        var numbers = string.Join(' ', Enumerable.Range(0, 1000));
        _ = Do(cluster[0], "SET {b}n 1 PXAT 99999999999999", "RPUSH {b}short a", $"RPUSH {{b}}long {numbers}", "SADD {b}set a", "SET {b}gone 1", "XADD {b}log 1-1 a 1", "XGROUP CREATE {b}log g 0");
        Array.ForEach(cluster, master => SyncOnce(master, target));
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var follower = node.Connect(Patience);
        Assert.Equal("+OK", follower.Text("REPLICAOF", "127.0.0.1", $"{cluster[1].Port}"));
        Until(() => follower.Call("INFO").Text.Contains("link_status:up", StringComparison.Ordinal));

        // The copy of the new master comes first, and on the way back that of the old one.
        for (var from = 0; from < 2; from++)
        {
            var (old, next) = (cluster[from], cluster[1 - from]);
            _ = Do(old, "INCR {b}n", "RPUSH {b}short old", "DEL {b}gone", "XREADGROUP GROUP g c STREAMS {b}log >");
            Move(oracle, old, next);
            _ = Do(next, "INCR {b}n", "RPUSH {b}short new");
            _ = SyncOnce(cluster[1], target);
            _ = SyncOnce(cluster[0], target);
            foreach (var read in (string[])["MGET {b}n {b}gone", "PEXPIRETIME {b}n", "LRANGE {b}short 0 -1", "LRANGE {b}long 0 -1", "SMEMBERS {b}set", "XRANGE {b}log - +", "XPENDING {b}log g"])
            {
                Assert.Equal(Do(next, read), Do(target, read));
            }

            Until(() => follower.Text("LLEN", "{b}short") == (from == 0 ? ":3" : ":0"), () => follower.Text("INFO", "replication"));
        }

        Assert.Contains("sync_full:1\r\n", Info(cluster[0]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void ALateWriteOfTheOldMastersSyncBringsNoDeletedKeyBack(Oracle oracle)
    {
        var (cluster, target) = (_servers.StartCluster(masters: 2, oracle: oracle), _servers.Start());
        Array.ForEach(cluster, master => SyncOnce(master, target));
        _ = Do(cluster[0], "MSET {b}n 1 {b}gone 1");
        _ = Do(target, "SET {b}foreign 1");
        using var relay = new HoldingRelay(target.Port, "{b}gone");
        using var late = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", Address(cluster[0]), $"127.0.0.1:{relay.Port}", "--once"] });
        relay.WhileHeld(() =>
        {
            Move(oracle, cluster[0], cluster[1]);
            _ = Do(cluster[1], "DEL {b}gone");
            _ = SyncOnce(cluster[1], target);
        });
        Assert.Equal(0, late.WaitForExit(Patience));
        Array.ForEach(cluster, master => SyncOnce(master, target));
        Assert.Equal("[\"1\", nil, \"1\"]", Do(target, "MGET {b}n {b}gone {b}foreign"));
        Assert.Equal("[]", Do(target, "KEYS *:repair*"));
    }

    /// <summary>The payloads are newer than the target. MIGRATE sends them with RESTORE-ASKING.</summary>
    [Theory]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void MigratedKeysReachKvNodeAndAnOlderRedis(Oracle oracle)
    {
        var (master, source, target) = (_servers.StartCluster(masters: 1, oracle: oracle)[0], _servers.Start(oracle), _servers.Start());
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect(Patience);
        _ = SyncOnce(source, target);
        _ = Do(master, "SADD {b}set a", "HSET {b}hash a 1", "PEXPIREAT {b}set 99999999999999");
        _ = Do(master, $"MIGRATE 127.0.0.1 {source.Port}  0 60000 COPY KEYS {{b}}set {{b}}hash", $"MIGRATE 127.0.0.1 {node.Port}  0 60000 KEYS {{b}}set {{b}}hash");
        _ = SyncOnce(source, target);
        Assert.Equal(("[\"a\"]", "\"1\""), (Do(target, "SMEMBERS {b}set"), Do(target, "HGET {b}hash a")));
        Assert.Equal(Do(source, "PEXPIRETIME {b}set"), Do(target, "PEXPIRETIME {b}set"));
        Assert.Equal(("[\"a\"]", "\"1\""), (client.Text("SMEMBERS", "{b}set"), client.Text("HGET", "{b}hash", "a")));
    }

    private static void Move(Oracle oracle, RedisProcess from, RedisProcess to)
    {
        _ = oracle == Oracle.Redis8 ? Do(to, $"CLUSTER MIGRATION IMPORT {Slot} {Slot}") : Do(from, $"CLUSTER MIGRATESLOTS SLOTSRANGE {Slot} {Slot} NODE {IdOf(to)}");
        Until(from, "EXISTS {b}n", $"-MOVED {Slot} {Address(to)}");
        Until(from, $"CLUSTER COUNTKEYSINSLOT {Slot}", ":0");
        Until(to, "EXISTS {b}n", ":1");
    }
}
