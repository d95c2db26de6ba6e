namespace KvNode.Conformance.SameAsRedis;

/// <summary>KvNode has the commands of a live redis-server, and some of its own.</summary>
public sealed class CommandListTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    // Redis's failover and modules, and tests of Redis itself.
    private const string Missing =
        "command|getkeysandflags failover module|load module|loadex module|unload pfdebug pfselftest "
        + "script|debug";

    // The commands of Codis.
    private const string OfCodis = "slot";

    // Commands of later versions of Redis, and of its Sentinel, stand here too.
    private const string Own =
        "client|no-touch client|setinfo delex delif getrev pdel raft raftaddpeer raftleader raftpeers raftremovepeer raftshrinklog "
        + "raftsnapshot raftstate raftstats raft|compact raft|follow raft|help raft|info raft|mirror raft|server raft|snapshot raft|transfer "
        + "raft|unfollow sentinel sentinel|ckquorum "
        + "sentinel|failover sentinel|flushconfig sentinel|get-master-addr-by-name sentinel|help sentinel|master sentinel|masters "
        + "sentinel|monitor sentinel|myid sentinel|remove sentinel|replicas sentinel|reset sentinel|sentinels sentinel|set sentinel|slaves "
        + "waitaof";

    [Fact]
    public void EveryCommandOfRedisIsThereExceptThese()
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Redis.Connect();
        var ours = node.Call("COMMAND", "LIST").Texts().ToArray();
        var theirs = redis.Call("COMMAND", "LIST").Texts().ToArray();
        Assert.Equal(Missing.Split(' '), theirs.Except(ours).Order(StringComparer.Ordinal));
        Assert.Equal(Own.Split(' '), ours.Except(theirs).Where(static name => !name.StartsWith(OfCodis, StringComparison.Ordinal)).Order(StringComparer.Ordinal));
    }
}
