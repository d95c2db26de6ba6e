using System.Globalization;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> to and from a Redis Cluster of two masters. The tag <c>{b}</c> belongs to the first, and <c>{a}</c> to the second.</summary>
public sealed class SyncClusterTests : IDisposable
{
    private const int SlotOfB = 3300;
    private const int FirstSlotOfSecond = 8192;

    private readonly RedisServers _servers = new();
    private readonly RedisProcess _single;

    public SyncClusterTests() => _single = StartSingle();

    public void Dispose() => _servers.Dispose();

    [Fact]
    public void ShardMessagesArriveAndKeysThatLiveOnComeBack()
    {
        var cluster = _servers.StartCluster(masters: 2);
        _ = Do(_single, "SET {a}1 1 EX 1000", "SET {b}1 1");
        _ = SyncOnce(_single, cluster[0]);

        // The checkpoint of release 1.0.0 has no witnesses.
        foreach (var node in cluster)
        {
            using var client = node.Connect(Patience);
            Assert.Equal(":1", client.Text("DEL", Assert.Single(client.Call("KEYS", "kvnode-sync:*:master:*").Items!).Text));
        }

        using var listener = cluster[1].Connect(Patience);
        _ = listener.Call("SSUBSCRIBE", "a");
        _ = Do(_single, "SPUBLISH a news", "INCR {b}1");
        _ = SyncOnce(_single, cluster[0]);
        Assert.Equal("[\"smessage\", \"a\", \"news\"]", listener.Read().ToString());
        Assert.Equal("\"2\"", Do(cluster[0], "GET {b}1"));
        Assert.Contains("sync_full:1\r\n", Info(_single), StringComparison.Ordinal);

        _ = Do(_single, "EXPIRE {a}1 2000");
        _ = Do(cluster[1], "DEL {a}1");
        Assert.Contains("copied anew", SyncOnce(_single, cluster[0]), StringComparison.Ordinal);
        Assert.Equal(Do(_single, "PEXPIRETIME {a}1"), Do(cluster[1], "PEXPIRETIME {a}1"));

        // The next start does not go on behind a command that has failed.
        _ = Do(cluster[0], "SET {b}list text");
        _ = Do(_single, "RPUSH {b}list 1");
        Assert.Contains("WRONGTYPE", SyncOnce(_single, cluster[0], exitCode: 74), StringComparison.Ordinal);
        _ = SyncOnce(_single, cluster[0]);
        Assert.Equal(":1", Do(cluster[0], "LLEN {b}list"));
    }

    /// <summary>The checkpoint of the whole is at another master, so it does not show the loss.</summary>
    [Fact]
    public void BatchesThatAMasterLosesComeAgain()
    {
        var cluster = _servers.StartCluster(masters: 2, hasReplica: true);
        var source = _single;
        while (int.Parse(Do(cluster[0], $"CLUSTER KEYSLOT kvnode-sync:{Address(source)}").AsSpan(1), CultureInfo.InvariantCulture) >= FirstSlotOfSecond)
        {
            source = StartSingle();
        }

        var sync = _servers.StartSync(source, cluster[0]);
        Write(cluster[1], expected: 1);
        Write(cluster[1], expected: 2);
        CutOff(cluster[2], cluster[1]);
        Write(cluster[1], expected: 3);
        Promote(cluster[2], cluster[1]);
        Until(cluster[2], "GET {a}n", "\"3\"", sync);

        // The same while nobody copies.
        Write(cluster[2], expected: 4);
        WaitForLink(cluster[1]);
        CutOff(cluster[1], cluster[2]);
        Write(cluster[2], expected: 5);
        sync.Kill9();
        Promote(cluster[1], cluster[2]);
        _ = SyncOnce(source, cluster[0]);
        Assert.Equal(("\"5\"", "\"5\""), (Do(cluster[1], "GET {a}n"), Do(cluster[0], "GET {b}n")));
        Assert.Contains("sync_full:1\r\n", Info(source), StringComparison.Ordinal);

        void Write(RedisProcess master, int expected)
        {
            _ = Do(source, "INCR {a}n", "INCR {b}n");
            Until(master, "GET {a}n", $"\"{expected}\"", sync);
            Until(cluster[0], "GET {b}n", $"\"{expected}\"", sync);
        }

        void Promote(RedisProcess replica, RedisProcess master)
        {
            _ = Do(replica, "CLUSTER FAILOVER TAKEOVER", "CONFIG SET masterauth ");
            Until(master, "GET {a}n", $"-MOVED 15495 {Address(replica)}");
            Until(cluster[0], "GET {a}n", $"-MOVED 15495 {Address(replica)}");
        }
    }

    [Fact]
    public void KeysOfASlotThatMovesStayWhicheverCopyComesFirst()
    {
        var cluster = _servers.StartCluster(masters: 2);
        _ = Do(cluster[0], "SET {b}n 1", "SET {b}time 1 PXAT 99999999999999", "SET {b}gone 1", "RPUSH {b}queue old");
        Array.ForEach(cluster, node => SyncOnce(node, _single));
        _ = Do(cluster[0], "INCR {b}n", "DEL {b}gone");
        Move(cluster[0], cluster[1]);
        _ = Do(cluster[1], "INCR {b}n");
        _ = SyncOnce(cluster[1], _single);
        _ = SyncOnce(cluster[0], _single);
        Assert.Equal("[\"3\", \"1\", nil]", Do(_single, "MGET {b}n {b}time {b}gone"));

        // The list ends at one master and begins anew at the other, so nothing restores it.
        _ = Do(cluster[1], "INCR {b}n", "LPOP {b}queue");
        Move(cluster[1], cluster[0]);
        _ = Do(cluster[0], "INCR {b}n", "RPUSH {b}queue new");
        _ = SyncOnce(cluster[1], _single);
        _ = SyncOnce(cluster[0], _single);
        Assert.Equal("[\"5\", \"1\", nil]", Do(_single, "MGET {b}n {b}time {b}gone"));
        Assert.Equal("[\"new\"]", Do(_single, "LRANGE {b}queue 0 -1"));
        Assert.Equal(Do(cluster[0], "PEXPIRETIME {b}time"), Do(_single, "PEXPIRETIME {b}time"));
        Assert.All(cluster, static node => Assert.Contains("sync_full:1\r\n", Info(node), StringComparison.Ordinal));
    }

    [Fact]
    public void ASlotMovesToAndFroWhileItIsWrittenAndFollowed()
    {
        var cluster = _servers.StartCluster(masters: 2);
        var copies = Array.ConvertAll(cluster, node => _servers.StartSync(node, _single));
        using var directory = new TempDirectory("shard");
        using var node = NodeProcess.Start(directory.Sub("data"));
        using var follower = node.Connect(Patience);
        Assert.Equal("+OK", follower.Text("REPLICAOF", "127.0.0.1", $"{cluster[1].Port}"));
        Until(() => Array.TrueForAll(cluster, static master => Info(master).Split("state=online").Length > 1) && follower.Call("INFO").Text.Contains("link_status:up", StringComparison.Ordinal));

        const int Moves = 9;
        for (var i = 0; i < Moves; i++)
        {
            _ = Do(cluster[i % 2], [.. Enumerable.Range(0, 50).SelectMany(key => (string[])[$"INCR {{b}}n{key}", $"RPUSH {{b}}list {i}.{key}"])]);
            Move(cluster[i % 2], cluster[(i + 1) % 2]);
        }

        var keys = "MGET " + string.Join(' ', Enumerable.Range(0, 50).Select(static key => $"{{b}}n{key}"));
        Assert.All(cluster, master => Do(master, $"SET {{{(master == cluster[0] ? "f" : "a")}}}last 1"));
        Until(_single, "EXISTS {f}last {a}last", ":2", copies[0]);
        Until(_single, keys, Do(cluster[1], keys), copies[1]);
        Until(_single, "LRANGE {b}list 0 -1", Do(cluster[1], "LRANGE {b}list 0 -1"), copies[1]);
        Until(() => follower.Text("EXISTS", "{a}last") == ":1");
        Assert.Equal($"\"{Moves}\"", follower.Text("GET", "{b}n0"));
        Assert.Contains("sync_full:2\r\n", Info(cluster[1]), StringComparison.Ordinal);
    }

    /// <summary>No PING of this source makes the program write to the target.</summary>
    private RedisProcess StartSingle() => _servers.Start("--repl-ping-replica-period", "3600");

    /// <summary>As <c>redis-cli --cluster reshard</c> does it.</summary>
    private static void Move(RedisProcess from, RedisProcess to)
    {
        _ = Do(to, $"CLUSTER SETSLOT {SlotOfB} IMPORTING {IdOf(from)}");
        _ = Do(from, $"CLUSTER SETSLOT {SlotOfB} MIGRATING {IdOf(to)}");
        using var client = from.Connect(Patience);
        while (client.Call("CLUSTER", "GETKEYSINSLOT", $"{SlotOfB}", "10").Items!.Select(static key => key.Text).ToArray() is [_, ..] keys)
        {
            _ = Do(from, $"MIGRATE 127.0.0.1 {to.Port}  0 {Patience.TotalMilliseconds} KEYS {string.Join(' ', keys)}");
        }

        _ = Do(to, $"CLUSTER SETSLOT {SlotOfB} NODE {IdOf(to)}");
        _ = Do(from, $"CLUSTER SETSLOT {SlotOfB} NODE {IdOf(to)}");

        // An older claim of the other node must not take the slot back.
        Until(() => Do(from, "CLUSTER INFO").Split("cluster_current_epoch:")[1].Split('c')[0] == Do(to, "CLUSTER INFO").Split("cluster_current_epoch:")[1].Split('c')[0]);
    }
}
