using System.Globalization;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Monitoring tools read INFO's fields, and some fail when one is missing.</summary>
public sealed class InfoFieldTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    // Redis's main thread, its clock for LRU and its buffers, and the progress that a forked process reports.
    private const string Missing =
        "atomicvar_api current_save_keys_processed current_save_keys_total expire_cycle_cpu_milliseconds lru_clock reply_buffer_expands "
        + "reply_buffer_shrinks used_cpu_sys_main_thread used_cpu_user_main_thread";

    // Redis 7.0 lacks these of 7.4, or shows them only with `appendonly yes`.
    private const string Newer =
        "listener0 pubsub_clients watching_clients total_watched_keys total_blocking_keys total_blocking_keys_on_nokey expired_subkeys evicted_scripts "
        + "mem_overhead_db_hashtable_rehashing client_query_buffer_limit_disconnections client_output_buffer_limit_disconnections "
        + "aof_current_size aof_base_size aof_pending_rewrite aof_buffer_length aof_pending_bio_fsync aof_delayed_fsync";

    [Fact]
    public void EveryFieldOfRedisIsThereExceptThese()
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Redis.Connect();
        Assert.Equal(Missing.Split(' '), FieldsOf(redis).Keys.Concat(Newer.Split(' ')).Except(FieldsOf(node).Keys).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void TheCountsOfClientsScriptsAndBackupsAreThoseOfRedis() => Assert.Equal(CountsOf(fixture.Server(Oracle.Redis8).Port), CountsOf(fixture.Node.Port));

    [Fact]
    public void TheTimeBeyondMaxmemoryAndTheTrafficAreCounted()
    {
        using var client = fixture.ConnectEmptied();
        Assert.Equal("+OK", client.Text("SET", "key", "value"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "1"));
        Until(() => NumberOf(client, "current_eviction_exceeded_time") > 0);
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "0"));
        Until(() => NumberOf(client, "current_eviction_exceeded_time") == 0);
        Assert.All(["total_eviction_exceeded_time", "total_reads_processed", "total_writes_processed"], field => Assert.True(NumberOf(client, field) > 0, field));
    }

    [Fact]
    public void TheBytesOfReplicationAndTheFileOfSettingsAreShown()
    {
        using var directory = new TempDirectory("info");
        File.WriteAllText(directory.Sub("redis.conf"), $"replicaof 127.0.0.1 {fixture.Node.Port}\n");
        using var replica = NodeProcess.Start(directory.Sub("data"), "--config", directory.Sub("redis.conf"));
        using var ofReplica = replica.Connect();
        using var ofSource = fixture.Node.Connect();
        Until(() => NumberOf(ofReplica, "total_net_repl_input_bytes") > 0 && NumberOf(ofSource, "total_net_repl_output_bytes") > 0);
        Assert.Equal(directory.Sub("redis.conf"), FieldsOf(ofReplica)["config_file"]);
        Assert.Equal(FieldsOf(ofSource)["repl_backlog_size"], FieldsOf(ofReplica)["repl_backlog_size"]);
    }

    private static string[] CountsOf(int port)
    {
        using RespClient client = new(port), subscriber = new(port), popper = new(port), reader = new(port);
        _ = client.Call("FLUSHALL");
        _ = client.Call("CONFIG", "RESETSTAT");
        _ = subscriber.Call("SUBSCRIBE", "news");
        _ = client.Call("XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM");
        _ = client.Call("HSET", "hash", "a", "1", "b", "2", "c", "3");
        _ = client.Call("HPEXPIRE", "hash", "1", "FIELDS", "2", "a", "b");
        _ = client.Call("SCRIPT", "LOAD", "return 1");
        _ = client.Call("EVAL", "return 2", "0");
        _ = client.Call("WATCH", "one", "two");
        _ = client.Call("SAVE");
        popper.Send("BLPOP", "list", "other", "0");
        popper.Flush();
        reader.Send("XREADGROUP", "GROUP", "group", "reader", "BLOCK", "0", "STREAMS", "stream", ">");
        reader.Flush();
        Until(() => NumberOf(client, "total_blocking_keys") == 3 && NumberOf(client, "expired_subkeys") == 2, () => client.Call("INFO").Text);
        var fields = FieldsOf(client);
        string[] names =
        [
            "pubsub_clients", "watching_clients", "total_watched_keys", "total_blocking_keys_on_nokey", "number_of_cached_scripts", "rdb_saves",
            "rdb_current_bgsave_time_sec",
        ];
        return Array.ConvertAll(names, name => $"{name}:{fields[name]}");
    }

    private static long NumberOf(RespClient client, string field) => long.Parse(FieldsOf(client)[field], CultureInfo.InvariantCulture);

    private static Dictionary<string, string> FieldsOf(RespClient client) =>
        client.Call("INFO").Text.Split("\r\n").Select(static line => line.Split(':', 2)).Where(static parts => parts.Length == 2)
            .DistinctBy(static parts => parts[0]).ToDictionary(static parts => parts[0], static parts => parts[1], StringComparer.Ordinal);
}
