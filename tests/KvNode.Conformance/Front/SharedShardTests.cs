using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Users who stay in their own keys and databases, at the balancer port of three shards.</summary>
public sealed class SharedShardTests : IClassFixture<SpreadFixture>
{
    private readonly ShardSet _shards;

    public SharedShardTests(SpreadFixture fixture)
    {
        _shards = fixture.Shards;
        fixture.Reset();
        _shards.Front().Expect("CONFIG SET acl-strict-keyspace yes", "+OK");
    }

    [Fact]
    public void AUserListsAndDeletesOnlyItsKeysAtAllShards()
    {
        var (admin, app) = (_shards.Front(), _shards.Front());
        admin.Expect("ACL SETUSER web on >pw ~cache:* +@all -@admin -function maxclients=1", "+OK");
        admin.Expect("SET cache:{a} 1; SET cache:{b} 2; SET cache:{c} 3; SET session:{a} 4; SET session:{b} 5; SET job 6", "+OK +OK +OK +OK +OK +OK");
        app.Expect("AUTH web pw; KEYS *; SCAN 0", "+OK ['cache:{a}', 'cache:{b}', 'cache:{c}'] ['0', ['cache:{a}', 'cache:{b}', 'cache:{c}']]");
        Assert.All(["FLUSHDB", "FLUSHALL", "RANDOMKEY", "PDEL *", "KEYS * WITHVALUES", "CLIENT TRACKING ON BCAST"], command => app.ExpectMatch(command, "^-NOPERM "));
        admin.Expect("CONFIG SET loose-keys cache:*", "+OK");
        app.Expect("PDEL cache:*; KEYS *", ":3 []");
        admin.Expect("DBSIZE", ":3");

        // The first client has a channel to each shard by now, and counts only at its own node.
        _shards.Front().Expect("AUTH web pw", "-ERR max number of clients reached for this user");
        _shards.Front(shard: 2).Expect("AUTH web pw; GET cache:{a}; GET cache:{b}; GET cache:{c}", "+OK nil nil nil");
    }

    [Fact]
    public void AUserStaysInItsDatabase()
    {
        const string Denied = "-NOPERM No permissions to access database";
        _shards.Front().Expect("ACL SETUSER worker on >pw db=3 ~* +@all -@admin -function; SET job 0", "+OK +OK");
        var app = _shards.Front();
        app.Expect("AUTH worker pw; GET job; KEYS *; SELECT 1", $"+OK {Denied} {Denied} {Denied}");
        app.Expect("MULTI; SELECT 3; SET job 3; EXEC; GET job; FLUSHALL; FLUSHDB", $"+OK +QUEUED +QUEUED [+OK, +OK] '3' {Denied} +OK");
        _shards.Front().Expect("GET job", "'0'");
    }

    [Theory]
    [InlineData("db=0")]
    [InlineData("-psync")]
    public void AReplicaEndsWithItsRight(string rule)
    {
        using var directory = new TempDirectory("replica-rights");
        using var node = NodeProcess.Start(directory.Path);
        using var admin = node.Connect();
        using var replica = node.Connect();
        admin.Expect("ACL SETUSER copy on >pw +psync +replconf", "+OK");
        replica.Expect("AUTH copy pw", "+OK");
        _ = replica.Post("PSYNC ? -1");
        admin.UntilMatch("INFO replication", "connected_slaves:1");
        admin.Expect($"ACL SETUSER copy {rule}", "+OK");
        admin.UntilMatch("INFO replication", "connected_slaves:0");
    }

    [Fact]
    public void AnIndexBelongsToTheUsersOfItsKeys()
    {
        var (admin, app) = (_shards.Front(), _shards.Front());
        admin.Expect("FT.CREATE pay PREFIX 1 pay: SCHEMA f TAG; FT.CREATE own PREFIX 1 own: SCHEMA f TAG; HSET pay:1 f x", "+OK +OK :1");
        admin.Expect("ACL SETUSER finder on >pw ~own:* +@all -@admin; ACL SETUSER third on >pw ~* db=3 +@all -@admin", "+OK +OK");
        app.Expect("AUTH finder pw; FT._LIST", "+OK ['own']");
        app.ExpectMatch("FT.SEARCH pay *", "^-NOPERM ");
        app.Expect("AUTH third pw; SELECT 3", "+OK +OK");
        Assert.All(["FT.SEARCH pay *", "FT.AGGREGATE pay * LOAD *", "FT.TAGVALS pay f", "FT._LIST", "FT.DROPINDEX pay DD"], command => app.ExpectMatch(command, "^-"));
        admin.Expect("EXISTS pay:1; FT.DROPINDEX pay; FT.DROPINDEX own", ":1 +OK +OK");
    }
}
