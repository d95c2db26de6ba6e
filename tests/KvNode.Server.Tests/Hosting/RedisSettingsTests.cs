using System.Text;
using KvNode.Raft;
using KvNode.Server.Options;
using Microsoft.Extensions.Logging;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The meaning of the lines of a redis.conf.</summary>
public sealed class RedisSettingsTests : IDisposable
{
    private const string Tls = "port 0\ntls-port 7\ntls-cert-file c\ntls-key-file k\ntls-ca-cert-file a\n";

    private readonly ConfigFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void SettingsWithAMeaningHereCount()
    {
        var options = _folder.Options(
            "aclfile users.acl\ndir @DIR\ndir sub\nmaxclients 7\nloglevel verbose\nlog-format legacy\nproto-max-bulk-len 2mb\nclient-query-buffer-limit 1gb\n"
            + "cluster-enabled yes\nunixsocket /run/r.sock\nmaxmemory-policy ALLKEYS-LRU\nprimaryauth 'p é'\nslaveof ::1 6380\nrequirepass \"\"");
        Assert.Equal((_folder.Sub("sub"), _folder.Sub("sub/users.acl"), "/run/r.sock"), (options.DataDirectory, options.Security.UserFile, options.UnixSocket));
        Assert.Equal((7, LogLevel.Information, 2 << 20, 1 << 30), (options.MaxClients, options.LogLevel, options.MaxValueBytes, options.QueryBufferBytes));
        Assert.Equal(("allkeys-lru", "::1:6380"), (options.Wanted.Values["maxmemory-policy"], options.Wanted.Source!.Address));
        Assert.Equal("p é"u8.ToArray(), Encoding.Latin1.GetBytes(options.Wanted.Values["masterauth"]));
        Assert.True(options.IsClusterMode);
        Assert.Empty(options.IgnoredSettings);
    }

    [Fact]
    public void SettingsOfRedisFilesNeverLowerDurabilityAndAreListedOnce()
    {
        var options = _folder.Options("appendonly no\nappendfsync no\nsave \"\"\nsave 900 1\nenable-debug-command local\narray-slice-size 4096\nmptcp no");
        Assert.Equal((Durability.High, false), (options.Durability, options.IsDebugAllowed));
        Assert.Equal(["appendonly", "appendfsync", "save", "enable-debug-command", "array-slice-size", "mptcp"], options.IgnoredSettings);
    }

    [Theory]
    [InlineData("replica-announce-ip a\nreplica-announce-port 1", "a:1", "")]
    [InlineData("slave-announce-ip ::1\nreplica-announce-port 0", "[::1]:9", "replica-announce-port")]
    [InlineData("replica-announce-port 1", "own:1", "")]
    [InlineData("replica-announce-ip a\nreplica-announce-ip \"\"", "", "replica-announce-ip")]
    [InlineData("replica-announce-ip a\nannounce b:2", "b:2", "replica-announce-ip")]
    [InlineData("cluster-announce-ip a", "", "cluster-announce-ip")]
    [InlineData("cluster-enabled yes\nreplica-announce-ip b\ncluster-announce-ip a\ncluster-announce-port 1", "a:1", "replica-announce-ip")]
    [InlineData("cluster-enabled yes\ncluster-announce-ip a\ncluster-announce-hostname h", "a:9", "cluster-announce-hostname")]
    [InlineData("cluster-enabled yes\ncluster-announce-ip a\ncluster-announce-hostname h\ncluster-preferred-endpoint-type hostname", "h:9", "cluster-announce-ip")]
    [InlineData("cluster-enabled yes\ncluster-announce-ip a\ncluster-announce-client-ipv4 b\ncluster-announce-client-port 2", "b:2", "cluster-announce-ip")]
    [InlineData(Tls + "cluster-enabled yes\ncluster-announce-port 1\ncluster-announce-tls-port 2", "own:2", "cluster-announce-port")]
    public void RedisLinesGiveTheAnnouncedAddressWhereThatIsTheirMeaning(string text, string announced, string ignored)
    {
        var options = _folder.Options(text, "--advertise", "own:9");
        Assert.Equal((announced, "own:9", ignored), (options.Announce, options.Advertise, string.Join(' ', options.IgnoredSettings)));
    }

    [Theory]
    [InlineData("announce a:0", "has port 0")]
    [InlineData("announce :1", "has no host")]
    [InlineData("replica-announce-ip 0.0.0.0", ":1: replica-announce-ip: '0.0.0.0:4920' has no host")]
    [InlineData("replica-announce-port 70000", "replica-announce-port: '70000'")]
    public void AnAnnouncedAddressThatNobodyCanCallIsRefused(string text, string reason) => Assert.Contains(reason, _folder.Refusal(text), StringComparison.Ordinal);

    [Theory]
    [InlineData("hz 10", "127.0.0.1:4920")]
    [InlineData("bind 127.0.0.1", "127.0.0.1:6379")]
    [InlineData("port 7", ":7")]
    [InlineData("port 7\nbind * -::*", ":7")]
    [InlineData("bind ::*", "[::]:6379")]
    [InlineData("bind 127.0.0.1 ::", "127.0.0.1:6379 [::]:6379")]
    [InlineData("addr *:7", ":7")]
    [InlineData("bind *", "0.0.0.0:6379")]
    [InlineData("bind a\nbind b -127.0.0.1 0:0::1 b\nport 7", "b:7 127.0.0.1:7 [::1]:7")]
    [InlineData("addr a:1\nport 0\nbind *", "a:1")]
    [InlineData(Tls + "bind a\nport 6", "a:7")]
    public void BindAndPortGiveTheAddresses(string text, string addresses)
    {
        var options = _folder.Options(text);
        Assert.Equal(addresses, string.Join(' ', options.ListenToo.Prepend(options.Listen)));
    }

    [Fact]
    public void HarmlessSettingsOfRedis810AreListed() => Assert.Equal(
        ["hash-min-template-entries", "backupdirname", "preload-file"], _folder.Options("hash-min-template-entries 4\nbackupdirname b\npreload-file \"\"").IgnoredSettings);

    [Theory]
    [InlineData("redis-server --port 6", 6)]
    [InlineData("redis-server --port 7", 0)]
    [InlineData("redis-server", 0)]
    [InlineData("--port 6", 0)]
    public void OnlyAPortThatTheOperatorGivesToRedisServerIsPlain(string line, int plain)
    {
        // The container image names its defaults by this variable.
        _folder.Write("kvnode.conf", Tls + "port 6379");
        var parsed = new CommandLine(name => name == "KVNODE_CONFIG" ? _folder.ConfigPath : null).Parse(line.Split(' '));
        var options = Assert.IsType<Invocation.RunNode>(parsed).Options;
        Assert.Equal((7, plain, line[0] != '-'), (options.Listen.Port, options.PlainPort, options.HasOnlyDefaultsFile));
    }

    [Fact]
    public void FlagsWinOverRedisNames()
    {
        var options = _folder.Options(Tls + "dir @DIR\nbind *", "--addr", "a:1", "--data", "other", "--tls-require-client-cert", "no");
        Assert.Equal(("a:1", "other", false), ($"{options.Listen}", options.DataDirectory, options.Security.MustClientsShowCertificate));
        Assert.Equal(["port", "bind"], options.IgnoredSettings);
        _folder.Write("kvnode.conf", "dir d\nbind h\nport 7");
        Assert.Equal(new Invocation.Recover("d", "d", "h:7"), _folder.Parse("recover", "--force-new-cluster"));
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("tls-auth-clients optional\ntls-cluster yes\ntls-protocols \"TLSv1.2 TLSv1.3\"", false)]
    [InlineData("tls-auth-clients no\ntls-replication no\ntls-ciphers HIGH\ntls-ciphers \"\"", false)]
    public void WithTlsPortClientsNeedCertificatesAsInRedis(string text, bool mustShow)
    {
        var security = _folder.Options(Tls + text).Security;
        Assert.Equal(("c", "k", "a", mustShow), (security.CertificateFile, security.KeyFile, security.AuthorityFile, security.MustClientsShowCertificate));
    }

    [Fact]
    public void ACertificateOfARedisClientDoesNotProveANode()
    {
        var refusing = _folder.Options(Tls).Security with { CertificateFile = "", KeyFile = "", AuthorityFile = "" };
        Assert.NotEqual(refusing.Load().Secrets.All[0], refusing.Load().Secrets.All[0]);
        Assert.False(_folder.Options(Tls + "cluster-secret 0123456789abcdef").Security.RefusesPeers);
    }

    [Theory]
    [InlineData("unixsocket s", "700")]
    [InlineData("unixsocket s\nunixsocketperm 0660", "660")]
    [InlineData("unix-socket s", "770")]
    public void TheSocketIsNoMoreOpenThanRedisWouldMakeIt(string text, string mode) =>
        Assert.Equal(mode, Convert.ToString((int)_folder.Options(text).UnixSocketMode, 8));

    [Theory]
    [InlineData("loadmodule /lib/ldap.so", "no modules")]
    [InlineData("tls-ciphers HIGH", "other ciphers")]
    [InlineData("tls-protocols TLSv1.3", "both")]
    [InlineData("tls-key-file-pass x", "passphrase")]
    [InlineData("tls-ca-cert-dir /etc/ssl", "tls-ca-cert-file")]
    [InlineData("tls-auth-clients-user URI", "CN, off")]
    [InlineData("tls-expected-peer-name a,b", "blanks separate")]
    [InlineData("preload-file rdb:/backup/dump.rdb", "in the place of its own")]
    [InlineData("tls-cluster yes", "needs tls-port")]
    [InlineData("tls-port 7", "needs tls-cert-file")]
    [InlineData("bind-source-addr 10.0.0.1", "firewall")]
    [InlineData("unixsocketgroup wheel", "own group")]
    [InlineData("sentinel monitor m 10.0.0.1 6379 2", "Sentinel")]
    [InlineData("requirepas x", "no flag --requirepas")]
    [InlineData("apendonly yes", "no such setting")]
    [InlineData("port 0", "needs unixsocket")]
    [InlineData("port 65536", "65536")]
    [InlineData("bind 127.0.0.1,10.0.0.1", "no address")]
    [InlineData("bind 127.0.0.1 # local", "comment")]
    [InlineData("bind", "no address")]
    [InlineData("maxmemory lots", "memory value")]
    [InlineData("maxmemory-policy lru", "allkeys-lru")]
    [InlineData("masterauth \"a\\nb\"", "one line")]
    [InlineData("replicaof host:1", "host and a port")]
    [InlineData("unixsocketperm 778", "octal")]
    [InlineData("loglevel loud", "notice")]
    [InlineData("logfile \"open", "not closed")]
    public void ALineThatIsWrongOrWouldWeakenSecurityIsRefused(string line, string reason)
    {
        var refusal = _folder.Refusal("hz 10\n" + line);
        Assert.StartsWith(_folder.ConfigPath + ":2: ", refusal, StringComparison.Ordinal);
        Assert.Contains(reason, refusal, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("loadmodule /usr/lib/redis/modules/redisbloom.so", "do not exist")]
    [InlineData("loadmodule /usr/lib/redis/modules/rejson.so", "built in")]
    [InlineData("tls-cert-file c", "needs tls-port")]
    public void ALineThatDoesLessThanExpectedGetsOneWarning(string line, string warning)
    {
        var options = _folder.Options(line);
        Assert.Contains(warning, Assert.Single(options.Warnings), StringComparison.Ordinal);
        Assert.Empty(options.IgnoredSettings);
    }

    [Theory]
    [InlineData("min-replicas-to-write one", "integer")]
    [InlineData("replica-serve-stale-data nope", "'yes' or 'no'")]
    [InlineData("hz fast", "integer")]
    [InlineData("stream-idmp-duration 3600", "duplicates")]
    [InlineData("import-mode yes", "expire")]
    [InlineData("cluster-databases 4\ncluster-enabled yes", "only database 0")]
    [InlineData("aof-timestamp-enabled yes", "--backup-to")]
    public void AWrongValueOrAGuardWithoutEffectBeginsNoCluster(string line, string reason)
    {
        var options = _folder.Options(line);
        Assert.Contains(reason, options.Objection, StringComparison.Ordinal);
        Assert.Contains(reason, Assert.Single(options.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public void TheDefaultsOfTheseLinesMeetNoObjection() => Assert.Null(_folder.Options(
        "stream-idmp-duration 100\nimport-mode yes\nimport-mode no\naof-timestamp-enabled no\nreplica-serve-stale-data yes\nsave \"\"\nsave 3600 1 300 100").Objection);

    [Theory]
    [InlineData("cluster-databases 4")]
    [InlineData("cluster-enabled yes\ncluster-databases 4\ncluster-databases 1")]
    public void DatabasesOfAClusterThatChangeNothingMeetNoObjection(string lines) => Assert.Null(_folder.Options(lines).Objection);

    [Fact]
    public void ALineOfValkeysStockFileMeetsNoObjection() => Assert.Null(_folder.Options("hide-user-data-from-log yes").Objection);

    [Theory]
    [InlineData("databases 32", "32", 0)]
    [InlineData("databases 1", "16", 1)]
    [InlineData("databases 1000000", "16384", 1)]
    public void TheNumberOfDatabasesIsHeldWithinItsLimits(string line, string held, int warnings)
    {
        var options = _folder.Options(line);
        Assert.Equal((held, warnings), (options.Wanted.Values["databases"], options.Warnings.Length));
    }
}
