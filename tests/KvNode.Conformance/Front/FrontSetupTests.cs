using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Shards with flags or faults of their own. Of two shards, the first has the key <c>b</c> and the second <c>a</c>.</summary>
public sealed class FrontSetupTests
{
    [Fact]
    public void BeforeItsFirstMeetANodeRefusesNothingAndCountsWhatItWould()
    {
        using var shards = new ShardSet(1);
        var front = shards.Front(0);
        front.Expect("MSET a 1 b 2; RENAME a c; WATCH b c; MULTI; INCR b; KEYS *; DBSIZE; EXEC", "+OK +OK +OK +OK +QUEUED +QUEUED +QUEUED [:3, ['b', 'c'], :2]");
        front.Expect("EVAL redis.call('del','b')return(redis.call('keys','*')) 0; BLPOP x y 0.01; SCAN 0; PDEL c*; FLUSHALL", "['c'] nil* ['0', ['c']] :1 +OK");
        Assert.Equal(0, front.Count("balancer_errors"));
        Assert.InRange(front.Count("cluster_crossslot_commands"), 4, 10);
    }

    /// <summary>The last shard has the key <c>a</c>. Of two, the one that stays is no shard afterwards.</summary>
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void ExecReturnsNullAfterAWatchAtAShardThatIsDrained(int count)
    {
        using var shards = new ShardSet(count);
        var front = shards.Front(0);
        front.Expect("WATCH a", "+OK");
        var drain = Tool.Run(Repository.NodeBinary, ["shards", "drain", $"127.0.0.1:{shards.Nodes[^1].Port}"]);
        Assert.True(drain.ExitCode == 0, drain.Errors);
        shards.Data(count - 1).UntilMatch("GET a", "^-CLUSTERDOWN");
        front.Expect("MULTI; SET a 1; EXEC; WATCH a; MULTI; INCR a; EXEC", "+OK +QUEUED nil* +OK +OK +QUEUED [:1]");
    }

    [Fact]
    public void LinksWorkWithASecretAndRenamedCommands()
    {
        string[] flags = ["--cluster-secret", "the secret of these shards", "--rename-command", "KEYS", "list", "--rename-command", "MGET", "many", "--rename-command", "EXEC", "run"];
        using var shards = new ShardSet(2, _ => [.. flags, "--rename-command", "FLUSHALL", "", "--rename-command", "SUBSCRIBE", "hear", "--rename-command", "SCRIPT", ""]);
        var front = shards.Front(0);
        front.Expect("SET a 1; SET b 2; list *; many a b; MULTI; INCR a; run", "+OK +OK ['a', 'b'] ['1', '2'] +OK +QUEUED [:2]");
        Assert.All(["KEYS *", "MGET a b", "FLUSHALL"], command => front.ExpectMatch(command, "^-ERR unknown command"));
        front.ExpectMatch("PDEL *", "^-ERR this call of 'pdel' is disabled");
        front.Expect("EVAL return\\x201 1 a; EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1 b", ":1 :1");
        shards.Front(1).Expect("hear x", "['subscribe', 'x', :1]");
    }

    [Fact]
    public void LinksWorkWithTls()
    {
        using var folder = new TempDirectory("front-tls");
        var root = IssuedCertificate.Authority("root");
        IssuedCertificate.Leaf(root).WriteTo(folder, root.Pem);
        using var trusted = X509Certificate2.CreateFromPem(root.Pem);
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, CustomTrustStore = { trusted }, RevocationMode = X509RevocationMode.NoCheck };
        var tls = new SslClientAuthenticationOptions { TargetHost = "localhost", CertificateChainPolicy = policy };
        using var shards = new ShardSet(2, _ => ["--tls-cert", folder.Sub("tls.crt"), "--tls-key", folder.Sub("tls.key"), "--tls-ca", folder.Sub("ca.crt")], tls);
        var front = shards.Front(0);
        var value = new string('v', 3 << 20);
        Assert.Equal("+OK", front.Text("SET", "a", value));
        Assert.Equal(value, front.Call("GET", "a").Text);
        shards.Front(1).Expect("SET b 2; KEYS *", "+OK ['a', 'b']");
    }

    /// <summary>The writes keep each read waiting for a commit, so the shard often comes in between.</summary>
    [Fact]
    public async Task AReadOfSeveralSlotsGetsNoErrorWhenTheFirstShardComes()
    {
        using var first = new ShardSet(1);
        using var second = new ShardSet(1);
        first.Front(0).Until("SET x 1", "+OK");
        var isOver = false;
        Task[] readers = [.. Enumerable.Range(0, 4).Select(_ => first.Front(0)).Select(front => Task.Factory.StartNew(
            () =>
            {
                while (!Volatile.Read(ref isOver))
                {
                    front.Expect("SET x 1; MGET a b; SET x 1; MGET a b", "+OK [nil, nil] +OK [nil, nil]");
                }
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default))];
        second.Data(0).Until($"CLUSTER MEET 127.0.0.1 {first.Nodes[0].Port}", "+OK");
        Volatile.Write(ref isOver, true);
        await Task.WhenAll(readers);
    }

    /// <summary>The long election timeout keeps the link open while its node is frozen.</summary>
    [Fact]
    public void AWriteInFlightIsUnknownIfNoMemberOfItsShardAnswers()
    {
        using var shards = new ShardSet(2, static _ => ["--leader-wait", "500", "--election-timeout", "60000"]);
        var (front, admin) = (shards.Front(0), shards.Data(0));
        front.Until("CLIENT SETINFO LIB-NAME ioredis; SET a 1", "+OK +OK");
        var before = Forwarded();
        shards.Nodes[1].Freeze();
        front.Send("INCR", "a");
        front.Flush();
        RedisServers.Until(() => Forwarded() != before);
        shards.Nodes[1].Kill9();
        Assert.StartsWith("UNKNOWN the link to another shard broke", front.Read().Text, StringComparison.Ordinal);

        string Forwarded() => admin.Call("INFO", "cluster").Text.Split("\r\n").Single(static line => line.StartsWith("balancer_forwarded_requests", StringComparison.Ordinal));
    }

    [Fact]
    public void WhileAShardIsDownNoListIsPartialAndAChangeNamesThatShard()
    {
        using var shards = new ShardSet(2, static _ => ["--leader-wait", "500"]);
        var front = shards.Front(0);
        front.Until("CLIENT SETINFO LIB-NAME ioredis; SET a 1; SET b 2; CONFIG SET loose-keys *", "+OK +OK +OK +OK");
        var name = shards.Data(1).Call("CLUSTER", "MYSHARDID").Text[..16];
        shards.Nodes[1].Kill9();
        front.ExpectMatch("GET b; GET a; KEYS *; SCAN 0; DBSIZE; MGET a b; FLUSHALL; GET b", "^'2' (-SHARDDOWN .*){6} '2'$");
        front.ExpectMatch("ACL SETUSER late on >one ~* +@all", $"^-UNKNOWN .*safe to repeat: {name}$");
        shards.Restart(1);
        front.Until("ACL SETUSER late on >one ~* +@all", "+OK");
        front.Until("AUTH late one; MGET a b", "+OK ['1', '2']");
    }
}
