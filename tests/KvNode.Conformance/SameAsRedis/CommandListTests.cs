using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>KvNode has the commands of a live redis-server, and some of its own.</summary>
public sealed class CommandListTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    // Redis's modules, and tests of Redis itself.
    private const string Missing =
        "module|load module|loadex module|unload pfdebug pfselftest "
        + "script|debug";

    // The commands of Codis.
    private const string OfCodis = "slot";

    // Neither Redis 8 nor Valkey 9 has them, except as a Sentinel.
    private const string Own =
        "cluster|detach cluster|leaving cluster|overview cluster|refusals cluster|takeover "
        + "delif feed feed|create feed|drop feed|help feed|list getrev latency|timeline memory|prefixes pdel raft raftaddpeer raftbackup raftleader raftpeers raftremovepeer raftshrinklog "
        + "raftsnapshot raftstate raftstats raft|compact raft|dump raft|follow raft|help raft|info raft|mirror raft|scrub raft|server raft|snapshot raft|transfer "
        + "raft|unfollow raiserev sentinel sentinel|ckquorum sentinel|config "
        + "sentinel|failover sentinel|flushconfig sentinel|get-master-addr-by-name sentinel|get-primary-addr-by-name sentinel|help "
        + "sentinel|is-master-down-by-addr sentinel|is-primary-down-by-addr sentinel|master sentinel|masters sentinel|monitor sentinel|myid "
        + "sentinel|pending-scripts sentinel|primaries sentinel|primary sentinel|remove sentinel|replicas sentinel|reset sentinel|sentinels sentinel|set sentinel|slaves";

    [Fact]
    public void EveryCommandOfRedisIsThereExceptThese()
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Redis.Connect();
        var ours = node.Call("COMMAND", "LIST").Texts().ToArray();
        var theirs = redis.Call("COMMAND", "LIST").Texts().ToArray();
        Assert.Equal(Missing.Split(' '), theirs.Except(ours).Order(StringComparer.Ordinal));
        using var redis8 = fixture.Server(Oracle.Redis8).Connect();
        using var valkey = fixture.Server(Oracle.Valkey9).Connect();
        theirs = [.. theirs, .. redis8.Call("COMMAND", "LIST").Texts(), .. valkey.Call("COMMAND", "LIST").Texts()];

        // These builds of Redis lack the modules.
        theirs = [.. theirs, .. node.Call("MODULE", "LIST").Items!.SelectMany(module => node.Call("COMMAND", "LIST", "FILTERBY", "MODULE", module[1].Text).Texts())];
        Assert.Equal([.. redis.Call("ACL", "CAT").Texts(), "json", "search", "bloom", "timeseries"], node.Call("ACL", "CAT").Texts());
        Assert.Equal(Own.Split(' '), ours.Except(theirs).Where(static name => !name.StartsWith(OfCodis, StringComparison.Ordinal)).Order(StringComparer.Ordinal));
    }
}
