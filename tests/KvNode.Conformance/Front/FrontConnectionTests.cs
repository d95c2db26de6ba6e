using System.Net.Sockets;
using System.Text;
using KvNode.Conformance.Http;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>The state of a connection, its user and its end hold at all shards.</summary>
[Collection<SharedShards>]
public sealed class FrontConnectionTests
{
    private readonly ShardSet _shards;

    public FrontConnectionTests(FrontFixture fixture)
    {
        _shards = fixture.Shards;
        fixture.Reset();
    }

    [Fact]
    public void TheFrontPassesForOnePlainMaster()
    {
        var front = _shards.Front();
        Assert.Equal("standalone", front.Call("HELLO").Field("mode")!.Text);
        front.ExpectMatch("INFO", "redis_mode:standalone.*role:master.*cluster_enabled:0");
        front.ExpectMatch("ROLE; CLUSTER SLOTS; CONFIG GET cluster-enabled", @"^\['master'.* -ERR This instance has cluster support disabled \['cluster-enabled', 'no'\]$");
        front.ExpectMatch("BGSAVE", "^-ERR 'bgsave' works only at a data port; with several shards");
        Assert.Contains("Name no balancer port", Tool.Run(Repository.NodeBinary, ["shards", $"127.0.0.1:{_shards.FrontPort(0)}"]).Errors, StringComparison.Ordinal);
        front.ExpectMatch("FRONT.STATE users", "^-ERR unknown command");
        _shards.Data(1).ExpectMatch("GET a; FRONT.STATE users", "^-MOVED .* -ERR unknown command");
    }

    [Fact]
    public async Task InfoAndTheMetricsCountForwardedRequestsAndErrors()
    {
        var front = _shards.Front();
        _ = front.Ask("CONFIG RESETSTAT; SET a 1; SET b 1; SET c 1; MSET a 1 b 1");
        Assert.Equal((2, 1, 0), (front.Count("balancer_forwarded_requests"), front.Count("balancer_errors"), front.Count("balancer_repeated_reads")));
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var metrics = await http.GetStringAsync(new Uri($"http://{HttpNode.AddressOf(_shards.Nodes[1])}/metrics"), TestContext.Current.CancellationToken);
        Assert.All(
            ["forwarded_requests_total 2", "errors_total 1", "repeated_reads_total 0"], line => Assert.Contains($"\nkvnode_balancer_{line}\n", metrics, StringComparison.Ordinal));
    }

    [Fact]
    public void MutedCommandsRunAtAllShardsWithoutAReply()
    {
        var front = _shards.Front();
        _ = front.Post("CLIENT REPLY OFF; INCR a; INCR b; MGET a b; KEYS *; SCAN 0; MSET a 1 b 1; MULTI; INCR a; EXEC; CLIENT REPLY ON; CLIENT REPLY SKIP; INCR c; MGET a b c");
        front.ExpectNext("+OK", "['2', '1', '1']");
    }

    [Fact]
    public void ResetAndHelloReachTheSessionsAtOtherShards()
    {
        var front = _shards.Front();
        front.ExpectMatch("HSET a f v; HGETALL a; KEYS a*; HELLO 3; HGETALL a; MGET b c", @"^:1 \['f', 'v'\] .* \{'f': 'v'\} \[_, _\]$");
        _ = front.Ask("CLIENT TRACKING ON; GET b; WATCH b; SUBSCRIBE reset; MULTI; SET b 1");
        front.Expect("RESET; HGETALL a; PUBLISH reset x; SET b 2; MULTI; GET b; EXEC", "+RESET ['f', 'v'] :0 +OK +OK +QUEUED ['2']");
    }

    [Fact]
    public void AMonitorSeesTheCommandsOfItsShardAndNoneOfTheFronts()
    {
        var (monitor, front) = (_shards.Front(), _shards.Front(0));
        monitor.Expect("MONITOR", "+OK");
        _ = front.Ask("SET a 1; MGET a c; SET c 1");
        Assert.EndsWith($"[0 {front.Socket.LocalEndPoint}] 'MGET' 'c'", monitor.Next(), StringComparison.Ordinal);
        Assert.EndsWith("'SET' 'c' '1'", monitor.Next(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("QUIT\r\nINCR a\r\n", "+OK\r\n")]
    [InlineData("*1\r\n$x\r\nINCR a\r\n", "-ERR Protocol error: invalid bulk length\r\n")]
    [InlineData("*2\r\n$4\r\nINCR", "")]
    [InlineData("", "")]
    public void AClientThatEndsItsInputGetsAllReplies(string end, string last)
    {
        var front = _shards.Front();
        front.SendRaw(Encoding.ASCII.GetBytes($"INCR a\r\nINCR b\r\nKEYS *\r\nMGET a b\r\nINCR a\r\n{end}"));
        front.Flush();
        front.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal($":1\r\n:1\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n*2\r\n$1\r\n1\r\n$1\r\n1\r\n:2\r\n{last}", Encoding.ASCII.GetString(front.ReadToEnd()));
        _shards.Front().Expect("GET a", "'2'");
    }

    [Fact]
    public void KillEndsAClientAndItsSessionsAtOtherShards()
    {
        var (front, other) = (_shards.Front(), _shards.Front());
        var id = front.Call("CLIENT", "ID").Text;
        _ = front.Post("BLPOP a 0");
        _shards.Data(2).UntilCount("blocked_clients", 1);
        other.Expect($"CLIENT KILL ID {id}", ":1");
        Assert.Empty(front.ReadToEnd());
        _shards.Data(2).UntilCount("blocked_clients", 0);
    }

    [Fact]
    public void KillAndUnblockFindAClientAtAnotherShardsNode()
    {
        var (worker, idle, admin) = (_shards.Front(0), _shards.Front(2), _shards.Front());
        string[] ids = [.. new[] { worker, idle, admin }.Select(static client => client.Call("CLIENT", "ID").Text)];
        _ = worker.Post("BLPOP a 0");
        var unblocked = "";
        RedisServers.Until(() => (unblocked = admin.Ask($"CLIENT UNBLOCK {ids[0]} ERROR")) != ":0" || worker.Socket.Poll(0, SelectMode.SelectRead), () => admin.Ask("CLIENT LIST"));
        worker.ExpectNext("-UNBLOCKED client unblocked via CLIENT UNBLOCK");
        Assert.Equal(":1", unblocked);
        admin.ExpectMatch($"CLIENT UNBLOCK {ids[0]}; CLIENT KILL ID {ids[0]} NAME other; CLIENT KILL ID {ids[0]} SKIPME maybe", "^:0 :0 -ERR syntax error$");
        admin.Expect($"CLIENT KILL ID {string.Join(' ', ids)} SKIPME NO", ":3");
        Assert.All([worker, idle, admin], static client => Assert.Empty(client.ReadToEnd()));
    }

    [Fact]
    public void ABlockedClientThatEndsItsInputGetsTheEarlierReplies()
    {
        var front = _shards.Front();
        _ = front.Post("INCR b; BLPOP a 0");
        _shards.Data(2).UntilCount("blocked_clients", 1);
        front.Socket.Shutdown(SocketShutdown.Send);
        Assert.StartsWith(":1\r\n", Encoding.ASCII.GetString(front.ReadToEnd()), StringComparison.Ordinal);
        _shards.Data(2).UntilCount("blocked_clients", 0);
    }

    [Fact]
    public void TheTimeoutClosesOnlyIdleClients()
    {
        var (subscriber, blocked, watching) = (_shards.Front(), _shards.Front(), _shards.Front());
        _ = subscriber.Ask("SUBSCRIBE idle");
        _ = blocked.Post("BLPOP a 0");
        _shards.Data(2).UntilCount("blocked_clients", 1);
        watching.Expect("GET a; CONFIG SET timeout 2", "nil +OK");
        try
        {
            Assert.Empty(watching.ReadToEnd());
        }
        finally
        {
            _shards.Front().Expect("CONFIG SET timeout 0", "+OK");
        }

        _shards.Front().Expect("PUBLISH idle x; RPUSH a x", ":1 :1");
        subscriber.ExpectNext("['message', 'idle', 'x']");
        blocked.ExpectNext("['a', 'x']");
    }

    [Fact]
    public void AUserHasItsOwnRightsAtEachShard()
    {
        var (admin, user) = (_shards.Front(0), _shards.Front());
        admin.Expect("ACL SETUSER app reset on >one ~app:* &app +@all -del; SET a secret", "+OK +OK");
        user.ExpectMatch("GET a; AUTH app two; AUTH app one; ACL WHOAMI", @"^'secret' -WRONGPASS .* \+OK 'app'$");
        user.Expect("SET app:{a} 1; SET app:{b} 2; MGET app:{a} app:{b}", "+OK +OK ['1', '2']");
        foreach (var command in (string[])["GET a", "MGET app:{b} a", "DEL app:{a}", "PUBLISH other x", "SUBSCRIBE other", "KEYS * WITHVALUES", "PDEL {a}*"])
        {
            user.ExpectMatch(command, "^-NOPERM ");
        }

        user.ExpectMatch("EVAL return(redis.call('get','a')) 1 app:{a}", "^-ERR .*(permissions|can't access)");

        // As in Redis, a connection outlasts its password.
        admin.Expect("ACL SETUSER app resetpass >two", "+OK");
        user.Expect("GET app:{a}; KEYS app:*; SUBSCRIBE app; UNSUBSCRIBE", "'1' ['app:{a}', 'app:{b}'] ['subscribe', 'app', :1] ['unsubscribe', 'app', :0]");
        _shards.Front(2).ExpectMatch("AUTH app one; AUTH app two; GET app:{b}", @"^-WRONGPASS .* \+OK '2'$");
        admin.Expect("ACL SETUSER app -get", "+OK");
        user.ExpectMatch("GET app:{a}", "^-NOPERM ");
        admin.Expect("ACL DELUSER app", ":1");
        Assert.Empty(user.ReadToEnd());
    }

    [Fact]
    public void ARightThatOneDataPortRevokesIsRefusedAtAllFronts()
    {
        var admin = _shards.Front();
        admin.Expect("ACL SETUSER half reset on >one ~* +@all", "+OK");
        _shards.Data(2).Expect("ACL SETUSER half -set", "+OK");
        foreach (var shard in (int[])[0, 1, 2])
        {
            var user = _shards.Front(shard);
            user.Expect("AUTH half one", "+OK");
            user.UntilMatch("SET b 1", "^-NOPERM ");
            user.Expect("GET c", "nil");
        }

        admin.Expect("ACL SETUSER half +set", "+OK");
        _shards.Front(0).Expect("AUTH half one; SET b 2; SET a 2", "+OK +OK +OK");
        admin.Expect("ACL DELUSER half", ":1");
    }

    [Fact]
    public void APasswordOfTheDefaultUserHoldsAtAllFronts()
    {
        var admin = _shards.Front();
        admin.Expect("SET a 1; CONFIG SET requirepass word", "+OK +OK");
        try
        {
            admin.Expect("GET a; GET b; KEYS *", "'1' nil ['a']");
            _shards.Front(0).ExpectMatch("GET a; KEYS *; SUBSCRIBE x; AUTH word; GET a; RESET; GET a", @"^(-NOAUTH [^-]*){3}\+OK '1' \+RESET -NOAUTH ");
        }
        finally
        {
            _shards.Front().Expect("AUTH word; CONFIG SET requirepass ''", "+OK +OK");
        }
    }
}
