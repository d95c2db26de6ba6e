using KvNode.Commands;
using KvNode.Protocol.Client;
using KvNode.Raft;
using KvNode.Server.Hosting;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Transfer.Sync.Tools;
using Microsoft.Extensions.Logging;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class CommandLineTests
{
    private static Invocation Parse(string arguments, params (string Name, string Value)[] environment) =>
        Application.Parse(
            new CommandLine(name => Array.Find(environment, pair => pair.Name == name).Value),
            [.. arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(static word => word.Replace("''", "", StringComparison.Ordinal))]);

    private static NodeOptions Options(string arguments, params (string Name, string Value)[] environment) =>
        Assert.IsType<Invocation.RunNode>(Parse(arguments, environment)).Options;

    private static string Refusal(string arguments, params (string Name, string Value)[] environment) =>
        Assert.IsType<Invocation.Refuse>(Parse(arguments, environment)).Reason;

    [Fact]
    public void WithoutArgumentsTheDefaultsAreTheOriginals()
    {
        var options = Options("");
        Assert.Equal("127.0.0.1:4920", options.Listen.ToString());
        Assert.Equal("data", options.DataDirectory);
        Assert.Equal("data", options.LogDirectory);
        Assert.Equal(ReadLevel.Linearizable, options.Consistency);
        Assert.Equal(Durability.High, options.Durability);
        Assert.Equal(64 << 20, options.MaxValueBytes);
        Assert.Equal(10_000, options.MaxClients);
        Assert.Equal(0, options.IdleSeconds);
        Assert.Equal(300, options.KeepAliveSeconds);
        Assert.Equal(3, options.SnapshotsKeep);
        Assert.Equal(LogLevel.Information, options.LogLevel);
        Assert.Equal(LogFormat.Text, options.LogFormat);
    }

    [Fact]
    public void AnAddressMayBeGivenMoreThanOnce()
    {
        var options = Options("--addr a:1 --addr :2 --unix-socket s");
        Assert.Equal(("a:1", "s"), (options.Listen.ToString(), options.UnixSocket));
        Assert.Equal(":2", Assert.Single(options.ListenToo).ToString());
        Assert.Equal("a:1", options.Advertise);
        Assert.Equal(2, Options("", ("KVNODE_ADDR", "a:1,b:2,c:3")).ListenToo.Count);
    }

    [Fact]
    public void AFileHasOneFlagAndItsValueALine()
    {
        using var directory = new KvNode.Testing.TempDirectory("config");
        var file = directory.Sub("kvnode.conf");
        File.WriteAllText(file, "# a comment\n\nmax-clients 7\n--addr=a:1\naddr b:2\ncluster-mode\ntimeout  5\ndata a b\nunix-socket \"c d\"\n");
        var options = Options($"--config {file} --timeout 9", ("KVNODE_MAX_CLIENTS", "8"));
        Assert.Equal(("a:1", 1), (options.Listen.ToString(), options.ListenToo.Count));
        Assert.Equal((8, 9, true, "a b"), (options.MaxClients, options.IdleSeconds, options.IsClusterMode, options.DataDirectory));
        Assert.Equal(7, Options("", ("KVNODE_CONFIG", file)).MaxClients);
        Assert.Equal("c d", options.UnixSocket);
    }

    [Theory]
    [InlineData("foo 1", ":1: there is no flag --foo")]
    [InlineData("\ntimeout x", ":2: 'x' is not a whole number")]
    public void AWrongLineIsNamed(string text, string problem)
    {
        using var directory = new KvNode.Testing.TempDirectory("config");
        var file = directory.Sub("kvnode.conf");
        File.WriteAllText(file, text);
        Assert.Contains(file + problem, Refusal($"--config {file}"), StringComparison.Ordinal);
        Assert.Contains("--config: ", Refusal($"--config {file}x"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--addr 0.0.0.0:1 --data d")]
    [InlineData("-addr 0.0.0.0:1 -data d")]
    [InlineData("--addr=0.0.0.0:1 --data=d")]
    [InlineData("-addr=0.0.0.0:1 -data=d")]
    public void OneAndTwoDashesSpaceAndEqualsAreTheSame(string arguments)
    {
        var options = Options(arguments);
        Assert.Equal(new ListenAddress("0.0.0.0", 1), options.Listen);
        Assert.Equal("d", options.DataDirectory);
        Assert.Equal("d", options.LogDirectory);
    }

    [Theory]
    [InlineData("--cluster-secret ''", "--cluster-secret: it is empty; leave the flag out to go without")]
    [InlineData("--tls-ca ''", "--tls-ca: it is empty; leave the flag out to go without")]
    [InlineData("--cluster-secret short", "--cluster-secret needs at least 16 bytes")]
    [InlineData("--cluster-secret 0123456789abcdef --cluster-secret-file f", "only one of them")]
    [InlineData("--tls-cert c", "need each other")]
    [InlineData("--tls-cert c --tls-key k --join a:1", "need --tls-ca or a cluster secret")]
    [InlineData("--tls-cert c --tls-key k --tls-require-client-cert", "and --tls-ca")]
    [InlineData("--tls-ca a", "needs --tls-cert and --tls-key")]
    public void SecuritySettingsThatCannotBeMeantAreRefused(string arguments, string reason) =>
        Assert.Contains(reason, Refusal(arguments), StringComparison.Ordinal);

    [Theory]
    [InlineData("--addr 127.0.0.1:7 --join 127.0.0.1:7", "127.0.0.1:7")]
    [InlineData("--addr :7 --advertise Kv.test:7 --join kv.test:7", "Kv.test:7")]
    [InlineData("--addr 127.0.0.1:7 --advertise kv.test:7 --join 127.0.0.1:7", "kv.test:7")]
    [InlineData("--addr :7 --join 127.0.0.2:7", "127.0.0.2:7")]
    [InlineData("--addr :7 --join 127.0.0.1:8,localhost:7,127.0.0.1:9", "localhost:7")]
    [InlineData("--addr :7 --advertise kv.test:7 --join 127.0.0.1:8,localhost:7", "kv.test:7")]
    public async Task ANodeFindsItselfInItsList(string arguments, string advertised)
    {
        var options = await OwnEntry.ApplyAsync(Options(arguments), Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance);
        Assert.Equal((null, arguments.Split(' ')[^1], advertised), (options.Join, string.Join(',', options.JoinList), options.Advertise));
    }

    [Theory]
    [InlineData("--join a:1,,b:1", "an empty entry")]
    [InlineData("--join a:1,b", "'b' has no port")]
    [InlineData("--join a:1,wait", "'wait' has no port")]
    [InlineData("--join a:1,:2", "has no host")]
    [InlineData("--join a:1,b:1,A:1", "on the list twice")]
    [InlineData("--rejoin", "--rejoin needs --join")]
    public void AWrongListIsRefused(string arguments, string reason) => Assert.Contains(reason, Refusal(arguments), StringComparison.Ordinal);

    [Fact]
    public void AnotherPortOfTheSameHostMayBeJoined() =>
        Assert.Equal("127.0.0.1:8", Options("--addr 127.0.0.1:7 --join 127.0.0.1:8").Join);

    [Fact]
    public void AMissingFileOfTheSecuritySettingsIsNamedWithItsFlag()
    {
        using var directory = new KvNode.Testing.TempDirectory("security");
        var there = directory.Sub("there");
        File.WriteAllText(there, "");
        var whole = new SecurityOptions { CertificateFile = there, KeyFile = there, AuthorityFile = there };
        (string Flag, SecurityOptions Security)[] cases =
        [
            ("--cluster-secret-file", new SecurityOptions { SecretFile = "/nope" }),
            ("--tls-cert", whole with { CertificateFile = "/nope" }),
            ("--tls-key", whole with { KeyFile = "/nope" }),
            ("--tls-ca", whole with { AuthorityFile = "/nope/at/all" }),
        ];
        foreach (var (flag, security) in cases)
        {
            var failure = Failure.Of(Assert.ThrowsAny<IOException>(() => security.Load()));
            Assert.Equal(ExitCodes.NoInput, failure.ExitCode);
            Assert.StartsWith($"{flag}: there is no file '/nope", failure.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void SecuritySettingsComeFromFlagsAndVariables()
    {
        Assert.Equal(SecurityOptions.None, Options("").Security);
        Assert.True(Options("").Security.Load().LoopbackOnly);
        var options = Options("--tls-cert c --tls-key k --tls-ca a", ("KVNODE_CLUSTER_SECRET", "0123456789abcdef")).Security;
        Assert.Equal(("0123456789abcdef", "c", "k", "a"), (options.Secret, options.CertificateFile, options.KeyFile, options.AuthorityFile));
        _ = Assert.Throws<FileNotFoundException>(options.Load);
    }

    [Fact]
    public void SecretFileEndsWithOrWithoutALineEnd()
    {
        using var directory = new KvNode.Testing.TempDirectory("secret");
        var file = directory.Sub("secret");
        File.WriteAllText(file, "0123456789abcdef\r\n");
        var security = new SecurityOptions { SecretFile = file };
        Assert.Null(security.Problem());
        Assert.Equal("0123456789abcdef"u8, security.Load().Secrets.All[0]);
        File.WriteAllText(file, "0123456789abcde\n");
        Assert.Contains("at least 16 bytes", Assert.Throws<SecurityFileException>(security.Load).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void LogDirectoryOfItsOwnIsKept() => Assert.Equal("logs", Options("--data d --log-dir logs").LogDirectory);

    [Fact]
    public void EmptyVariablesAndEmptyOptionalFlagsCountAsAbsent()
    {
        Assert.Equal("127.0.0.1:4920", Options("", ("KVNODE_ADDR", "")).Listen.ToString());
        var line = new CommandLine(static _ => null);
        var options = Assert.IsType<Invocation.RunNode>(line.Parse(["--join", "", "--log-dir", ""])).Options;
        Assert.Equal("data", options.LogDirectory);
    }

    [Fact]
    public void FlagWinsOverVariableAndVariableOverDefault()
    {
        (string, string)[] environment = [("KVNODE_ADDR", ":1"), ("KVNODE_DURABILITY", "low"), ("KVNODE_MAX_VALUE", "1mb")];
        var options = Options("--addr :2", environment);
        Assert.Equal(":2", options.Listen.ToString());
        Assert.Equal(Durability.Low, options.Durability);
        Assert.Equal(1 << 20, options.MaxValueBytes);
    }

    [Fact]
    public void WrongVariableIsAnErrorThatNamesItUnlessTheFlagOverridesIt()
    {
        Assert.Contains("KVNODE_DURABILITY", Refusal("", ("KVNODE_DURABILITY", "hgh")), StringComparison.Ordinal);
        Assert.Equal(Durability.High, Options("--durability high", ("KVNODE_DURABILITY", "hgh")).Durability);
    }

    [Fact]
    public void EverySettingIsReadFromItsVariable()
    {
        using var directory = new KvNode.Testing.TempDirectory("settings");
        var settings = directory.Sub("webdis.json");
        File.WriteAllText(settings, """{"database":1}""");

        // One value per setting that is not its default; a setting without a row here fails.
        var others =
            "--addr :1 --data other --log-dir other --join a:1 --meet wait --rejoin true --consistency low --durability low --max-value 1mb " +
            "--max-clients 7 --timeout 7 --tcp-keepalive 7 --query-buffer 100mb --client-output-buffer 100mb " +
            "--snapshots-keep 7 --memory 7gb --write-buffer 7mb --wal-segment-size 7mb --skip-entry 7@7 --log-level debug --log-format json " +
            "--announce b:4 --balancer-addr :5 --sentinel-addr :3 --sentinel-advertise a:3 --sentinel-name n --replica-priority 7 --availability-zone z " +
            "--hold-cluster-level 7 --threads 63 --backup-to there --backup-every 7 --backup-keep-days 0 --backup-key-file f --backup-addressing path " +
            "--parse-snapshot - --snapshot-format bitraft --slots 7 --advertise a:1 --follower try --leader-wait 7 --election-timeout 70 " +
            "--log-keep 7mb --cluster-secret 0123456789abcdef --cluster-secret-file f --tls-cert f --tls-key f --tls-ca f " +
            "--tls-auth-clients-user CN --tls-expected-peer-name kv.example " +
            "--peer-compression never --auto-compact false --disk-reserve 7 --scrub-interval 7 --scrub-share 7 " +
            "--cluster-mode true --hang-up true --compression false --flush-bridges never --flush-extents false --store-slack 7% --config f --unix-socket s --enable-debug-command true "
            + "--requirepass x --acl-file f --protected-mode false --http :1 --sync-http :2 --tls-require-client-cert true --http-config " + settings;
        var values = others.Split(' ').Chunk(2).ToDictionary(static pair => pair[0], static pair => pair[1], StringComparer.Ordinal);
        foreach (var setting in new CommandLine(static _ => null).Settings)
        {
            // These say something only beside --parse-snapshot.
            var other = setting.Flag is "--snapshot-format" or "--slots" ? "--parse-snapshot x" : "";
            Assert.NotEqual(Parse(other), Parse(other, (setting.Variable, values[setting.Flag])));
            if (!RedisSettings.ReadsFlag(setting.Flag))
            {
                Assert.Equal(Parse($"{other} {setting.Flag} {values[setting.Flag]}"), Parse(other, (setting.Variable, values[setting.Flag])));
            }
        }
    }

    [Theory]
    [InlineData("", 5, "v")]
    [InlineData("--replica-priority 0 --availability-zone=a", 0, "a")]
    [InlineData("--slave-priority 7", 7, "v")]
    [InlineData("--replica-priority 1 --replica-priority 2 --log-format legacy", 2, "v")]
    public void PriorityAndZoneAreReadByRedissRules(string line, int priority, string zone)
    {
        var options = Assert.IsType<Invocation.RunNode>(Parse(line, ("KVNODE_REPLICA_PRIORITY", "5"), ("KVNODE_AVAILABILITY_ZONE", "v"))).Options;
        Assert.Equal((priority, zone), (options.ReplicaPriority, options.Zone));
    }

    [Theory]
    [InlineData("--addr x", "x")]
    [InlineData("--addr 1.2.3.4:65536", "65536")]
    [InlineData("--addr ::1:4920", "::1")]
    [InlineData("--addr [1.2.3.4]:1", "1.2.3.4")]
    [InlineData("--addr 1.2.3.4:+1", "+1")]
    [InlineData("--consistency hi", "low, medium, high")]
    [InlineData("--durability 1", "low, medium, high")]
    [InlineData("--peer-compression off", "--peer-compression")]
    [InlineData("--compression off", "--compression takes true or false")]
    [InlineData("--flush-extents=0", "--flush-extents takes true or false")]
    [InlineData("--store-slack 401%", "400")]
    [InlineData("--replica-priority -1", "-1")]
    [InlineData("--replica-priority 2147483648", "2147483647")]
    [InlineData("--availability-zone a\u0001b", "control characters")]
    [InlineData("--max-value 513mb", "--max-value")]
    [InlineData("--max-value 0", "--max-value")]
    [InlineData("--max-value 1tb", "1tb")]
    [InlineData("--max-value mb", "mb")]
    [InlineData("--max-value -1", "-1")]
    [InlineData("--max-value 99999999999999999999", "--max-value")]
    [InlineData("--max-value 9223372036854775807gb", "--max-value")]
    [InlineData("--max-clients 0", "--max-clients")]
    [InlineData("--max-clients 1e3", "1e3")]
    [InlineData("--snapshots-keep 0", "--snapshots-keep")]
    [InlineData("--backup-to s3://", "name of a bucket")]
    [InlineData("--backup-to s3://key:secret@bucket", "'s3://***@bucket' has a login")]
    [InlineData("--backup-to s3:/bucket", "a directory or s3://")]
    [InlineData("--backup-to gs://bucket", "a directory or s3://")]
    [InlineData("--backup-every 0", "--backup-every")]
    [InlineData("--log-level loud", "--log-level")]
    [InlineData("--log-format xml", "--log-format")]
    [InlineData("--query-buffer 2mb", "--query-buffer")]
    [InlineData("--client-output-buffer 64mb", "--client-output-buffer")]
    [InlineData("--max-value 512mb --query-buffer 512mb", "--query-buffer")]
    [InlineData("--parse-snapshot x --snapshot-format zip", "zip")]
    [InlineData("--fastlog", "--fastlog")]
    [InlineData("-a", "-a")]
    [InlineData("stray", "stray")]
    [InlineData("@file", "@file")]
    [InlineData("--data", "--data")]
    [InlineData("--data a --data b", "--data")]
    [InlineData("check", "DIR")]
    [InlineData("check a b", "b")]
    [InlineData("--join :4920", ":4920")]
    [InlineData("--join waiting", "waiting")]
    [InlineData("--advertise :4920", ":4920")]
    [InlineData("--advertise 0.0.0.0:4920", "has no host")]
    [InlineData("--join [::]:4920", "has no host")]
    [InlineData("--follower leader", "forward, try, moved")]
    [InlineData("--balancer-addr :1 --follower try", "needs --follower forward")]
    [InlineData("--leader-wait -1", "--leader-wait")]
    [InlineData("--election-timeout 1", "--election-timeout")]
    [InlineData("--log-keep 1mb", "--log-keep")]
    [InlineData("--skip-entry 7", "7")]
    [InlineData("--hold-cluster-level 6", "cannot hold a cluster at level 6")]
    [InlineData("--hold-cluster-level 120", "'120' is not a cluster level")]
    [InlineData("--hold-cluster-level 1.2.0", "'1.2.0' is not a cluster level")]
    public void WrongArgumentsAreRefusedAndNamed(string arguments, string named) =>
        Assert.Contains(named, Refusal(arguments), StringComparison.Ordinal);

    [Theory]
    [InlineData("--balancer-addr :1 --cluster-mode")]
    [InlineData("--balancer-addr :1 --meet wait")]
    public void AShardMayHaveABalancerPort(string arguments) => Assert.NotNull(Options(arguments).Balancer);

    [Fact]
    public void EmptyDataDirectoryIsRefused()
    {
        var refusal = Assert.IsType<Invocation.Refuse>(new CommandLine(static _ => null).Parse(["--data", ""]));
        Assert.Contains("--data", refusal.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", null)]
    [InlineData("--join 127.0.0.1:4921", "127.0.0.1:4921")]
    [InlineData("--join node-1.example:1", "node-1.example:1")]
    [InlineData("--join wait", "wait")]
    public void JoinIsAMemberOrToWaitToBeAdded(string arguments, string? join) => Assert.Equal(join, Options(arguments).Join);

    [Theory]
    [InlineData("--addr 10.0.0.1:1", "10.0.0.1:1")]
    [InlineData("--addr 10.0.0.1:1 --advertise node:2", "node:2")]
    [InlineData("--addr :1 --advertise node:2", "node:2")]
    public void OthersAreToldTheAdvertisedAddress(string arguments, string advertised) =>
        Assert.Equal(advertised, Options(arguments).Advertise);

    [Fact]
    public void MistypedVariablesAreFound() => Assert.Equal(
        ["KVNODE_PASSWORD", "KVNODE_REQUIRE_PASS"],
        new CommandLine(static _ => null).UnknownVariables(
            ["PATH", "KVNODE_REQUIRE_PASS", "KVNODE_REQUIREPASS", "KVNODE_PORT_4920_TCP", "KVNODE_CLIENTS_SERVICE_HOST", "KVNODE_SOURCE_USER", "KVNODE_PASSWORD"]));

    [Theory]
    [InlineData(":1")]
    [InlineData("0.0.0.0:1")]
    [InlineData("[::]:1")]
    public void EveryAddressIsToldAsTheMachinesName(string address) =>
        Assert.Equal($"{System.Net.Dns.GetHostName()}:1", Options($"--addr {address}").Advertise);

    [Theory]
    [InlineData("forward", FollowerReply.Forward)]
    [InlineData("TRY", FollowerReply.Try)]
    [InlineData("moved", FollowerReply.Moved)]
    public void FollowersForwardOrSayWhoLeads(string word, object reply) =>
        Assert.Equal(reply, Options($"--follower {word}").Follower);

    [Theory]
    [InlineData("", false)]
    [InlineData("--cluster-mode", true)]
    [InlineData("-cluster-mode --addr :1", true)]
    [InlineData("--cluster-mode false", false)]
    [InlineData("--follower moved", false)]
    public void ClusterModeIsForThoseWhoAskForIt(string arguments, bool isClusterMode) =>
        Assert.Equal(isClusterMode, Options(arguments).IsClusterMode);

    [Theory]
    [InlineData("--cluster-mode", FollowerReply.Forward)]
    [InlineData("--cluster-mode --follower moved", FollowerReply.Moved)]
    [InlineData("--cluster-mode --follower try", FollowerReply.Try)]
    public void ClusterModeDoesNotChangeWhatFollowersReply(string arguments, object reply) =>
        Assert.Equal(reply, Options(arguments).Follower);

    [Fact]
    public void ClusterModeIsYesOrNo() =>
        Assert.Contains("'maybe'", Refusal("", ("KVNODE_CLUSTER_MODE", "maybe")), StringComparison.Ordinal);

    [Fact]
    public void RecoveryMustBeForcedInWords()
    {
        Assert.Contains("--force-new-cluster", Refusal("recover"), StringComparison.Ordinal);
        Assert.Equal(new Invocation.Recover("data", "data", "127.0.0.1:4920"), Parse("recover --force-new-cluster"));
        Assert.Equal(
            new Invocation.Recover("d", "l", "h:1"),
            Parse("recover --force-new-cluster --data d --log-dir l --advertise h:1"));
        Assert.Contains("stray", Refusal("recover --force-new-cluster stray"), StringComparison.Ordinal);
    }

    [Fact]
    public void RestoreTakesItsEndAndTheFlagsOfANode()
    {
        var plain = new RestoreOptions("a", "d", "l", "h:1") { WriteBufferBytes = 8 << 20 };
        Invocation With(string flags) => Parse($"restore a --data d --log-dir l --advertise h:1 --write-buffer 8mb {flags}");
        Assert.Equal(new Invocation.Restore(plain with { ToTimeMs = 1_798_192_800_500 }), With("--to-time 2026-12-25T10:00:00.5Z"));
        Assert.Equal(new Invocation.Restore(plain with { ToTimeMs = 1_798_192_800_000 }), With("--to-time 2026-12-25T11:00:00+01:00"));
        Assert.Equal(new Invocation.Restore(plain with { BeforeEntry = 7, SkippedEntry = new(2, 5) }), With("--before-entry 7 --skip-entry 5@2"));
        Assert.Equal(new Invocation.Restore(plain with { SkippedEntry = new(2, 5), IsSkippedByNodes = true }), With("--skip-entry 5@2 --skipped-by-nodes"));
        _ = Assert.IsType<Invocation.Refuse>(With("--skipped-by-nodes"));
        Assert.Contains("no time with a zone", Refusal("restore a --to-time 2026-12-25T10:00:00"), StringComparison.Ordinal);
        Assert.Equal(new Invocation.Restore(plain with { KeyFile = "k", AllowsUnencrypted = true }), With("--backup-key-file k --allow-unencrypted"));
        Assert.Contains("needs --backup-to", Refusal("--backup-key-file k"), StringComparison.Ordinal);
        Assert.Contains("--backup-key-file", Refusal("backup h:1 f --backup-key-file k"), StringComparison.Ordinal);
        Assert.Equal("There is no flag -a", Refusal("backup -a secret h:1 f"));
        Assert.Contains("no index", Refusal("restore a --before-entry 0"), StringComparison.Ordinal);
        Assert.Contains("give one of them", Refusal("restore a --before-entry 1 --to-time 2026-12-25T10:00:00Z"), StringComparison.Ordinal);
    }

    [Fact]
    public void CopiesHaveRulesAndLogins()
    {
        var words = "redis://u:p@a:1 b --only x --except=xy --rename x=y --database 1=2 --flush --once";
        Assert.IsType<Invocation.Tool>(Parse($"sync {words}"));
        var options = new SyncCommand(static name => name == "KVNODE_TARGET_PASSWORD" ? "secret" : null).Read(words.Split(' ')).Options!;
        Assert.Equal((new ServerAddress("a", 1, "u", "p"), new ServerAddress("b", 6379, "", "secret")), (options.Source, options.Target));
        Assert.Equal((true, true, false), (options.Pair.Flushes, options.Pair.IsOnce, options.Pair.SkipsUnknown));
        Assert.StartsWith("a:1/", options.Name, StringComparison.Ordinal);
        Assert.Equal("yz", System.Text.Encoding.ASCII.GetString(options.Rules.Keys.NameOf("xz"u8)));
        Assert.Equal((true, false, false), (options.Rules.Keys.Has("xz"u8), options.Rules.Keys.Has("xyz"u8), options.Rules.Keys.Has("z"u8)));
        Assert.Contains("needs a source and a target", Refusal("sync a:1"), StringComparison.Ordinal);
        Assert.Contains("'1'", Refusal("sync a b --database 1"), StringComparison.Ordinal);
        Assert.Contains("--boo", Refusal("sync a b --boo"), StringComparison.Ordinal);
        Assert.Contains("no such file", Refusal("sync /a/b c"), StringComparison.Ordinal);
    }

    [Fact]
    public void SlotsMoveBetweenTwoAddresses()
    {
        Assert.Equal(
            new Invocation.MoveSlots(new ListenAddress("a", 1), new ListenAddress("b", 2), "pw"), Parse("move-slots a:1 b:2", ("REDISCLI_AUTH", "pw")));
        Assert.Contains("has no host", Refusal("move-slots a:1 :2"), StringComparison.Ordinal);
        Assert.Contains("has no port", Refusal("move-slots a b:2"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("med", ReadLevel.LeaderLease)]
    [InlineData("MEDIUM", ReadLevel.LeaderLease)]
    [InlineData("Low", ReadLevel.Local)]
    [InlineData("high", ReadLevel.Linearizable)]
    public void LevelsAreReadAsInTheOriginal(string word, ReadLevel level) =>
        Assert.Equal(level, Options($"--consistency {word}").Consistency);

    [Theory]
    [InlineData("1048576", 1_048_576)]
    [InlineData("1mb", 1_048_576)]
    [InlineData("1MiB", 1_048_576)]
    [InlineData("1m", 1_000_000)]
    [InlineData("2kb", 2_048)]
    [InlineData("2k", 2_000)]
    [InlineData("512MB", 536_870_912)]
    public void SizesAreReadAsRedisReadsThem(string text, int bytes) =>
        Assert.Equal(bytes, Options($"--max-value {text}").MaxValueBytes);

    [Fact]
    public void BuffersNobodySetGrowWithTheLargestValue()
    {
        var options = Options("--max-value 512mb");
        Assert.Equal(513 << 20, options.QueryBufferBytes);
        Assert.Equal(513 << 20, options.OutputBufferBytes);
        Assert.Equal(Limits.QueryBufferBytes.Default, Options("--max-value 1mb").QueryBufferBytes);
    }

    [Fact]
    public void SnapshotFileMayBeStandardInput()
    {
        var parse = Assert.IsType<Invocation.ParseSnapshot>(Parse("--parse-snapshot - --snapshot-format bitraft"));
        Assert.Equal("-", parse.File);
        Assert.Equal(SnapshotDialect.Bitraft, parse.Dialect);
    }

    [Fact]
    public void CheckTakesADirectoryAndMayTakeALogDirectory()
    {
        Assert.Equal(new Invocation.Check("d", "d"), Parse("check d"));
        Assert.Equal(new Invocation.Check("d", "l"), Parse("check d --log-dir l"));
        Assert.Equal(new Invocation.Check("d", "l"), Parse("check -log-dir=l d"));
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("-help")]
    [InlineData("-h")]
    [InlineData("--help --nonsense")]
    [InlineData("help")]
    public void HelpNamesEverySettingItsVariableItsDefaultAndEveryExitCode(string arguments)
    {
        var help = Assert.IsType<Invocation.Say>(Parse(arguments)).Text;
        foreach (var setting in new CommandLine(static _ => null).Settings)
        {
            Assert.Contains($"  {setting.Flag} {setting.Value}", help, StringComparison.Ordinal);
            Assert.Contains($"[{setting.Variable}]", help, StringComparison.Ordinal);
            Assert.Contains(setting.Default, help, StringComparison.Ordinal);
        }

        foreach (var (code, meaning) in ExitCodes.Table)
        {
            Assert.Contains($"{code}", help, StringComparison.Ordinal);
            Assert.Contains(meaning, string.Join(' ', help.Split('\n', StringSplitOptions.TrimEntries)), StringComparison.Ordinal);
        }

        Assert.DoesNotContain(help.Split('\n'), static line => line.Length > 120);
    }

    [Fact]
    public void VersionIsOneLine()
    {
        var text = Assert.IsType<Invocation.Say>(Parse("--version")).Text;
        Assert.Matches(@"^kvnode \d+\.\d+\.\d+\n$", text);
    }

    [Theory]
    [InlineData(":4920", "", 4920)]
    [InlineData("[::1]:0", "::1", 0)]
    [InlineData("[::]:4920", "::", 4920)]
    [InlineData("node-1.example:65535", "node-1.example", 65535)]
    public void AddressesKeepTheirForm(string text, string host, int port)
    {
        Assert.Null(ListenAddress.TryParse(text, out var address));
        Assert.Equal(new ListenAddress(host, port), address);
        Assert.Equal(text, address.ToString());
    }

    [Fact]
    public async Task EveryAddressAndLocalhostResolve()
    {
        Assert.Equal(7, (await new ListenAddress("", 7).ResolveAsync()).Port);
        Assert.Equal("127.0.0.1:7", (await new ListenAddress("localhost", 7).ResolveAsync()).ToString());
        Assert.Equal("[::1]:7", (await new ListenAddress("::1", 7).ResolveAsync()).ToString());
    }

    [Fact]
    public void LimitsHoldAmongThemselves() => Limits.Check();
}
