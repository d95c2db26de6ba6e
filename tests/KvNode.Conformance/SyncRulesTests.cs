using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The flags of <c>kvnode sync</c>, with a KvNode as the target.</summary>
public sealed class SyncRulesTests : IClassFixture<NodeFixture>, IDisposable
{
    private readonly TempDirectory _directory = new("sync");
    private readonly NodeProcess _node;
    private readonly RedisProcess _redis;
    private readonly RespClient _source;
    private readonly RespClient _target;

    public SyncRulesTests(NodeFixture fixture)
    {
        (_node, _redis) = (fixture.Node, fixture.Redis);
        _source = _redis.Connect();
        _target = fixture.ConnectEmptied();
        Do(_source, "FLUSHALL");
    }

    public void Dispose()
    {
        _source.Dispose();
        _target.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void KeysAreChosenAndRenamedInTheCopyAndInWhatFollows()
    {
        string[] rules = ["--only", "user:", "--only", "order:", "--except", "user:tmp:", "--rename", "user:=u:"];
        Do(_source, "MSET user:1 a user:tmp:1 b order:1 c other d", "RPUSH user:list 1 2 3");
        Assert.Contains("3 keys", Sync(0, rules), StringComparison.Ordinal);
        Assert.Equal("[\"order:1\", \"u:1\", \"u:list\"]", Keys());
        Do(_source, "DEL user:1 other", "MSET user:2 a other b", "RENAME user:list user:long", "SET user:tmp:2 a", "SET order:1 new");
        _ = Sync(0, rules);
        Assert.Equal("[\"order:1\", \"u:2\", \"u:long\"]", Keys());
        Assert.Equal("\"new\"", _target.Text("GET", "order:1"));

        // Nobody can repeat this with one of the keys only.
        Do(_source, "RENAME user:2 other");
        Assert.Contains("RENAME: some of its keys are copied", Sync(74, rules), StringComparison.Ordinal);
        Do(_source, "SET user:3 a");
        Assert.Contains("left out: RENAME (1)", Sync(0, [.. rules, "--skip-unknown"]), StringComparison.Ordinal);
        Assert.Equal("[\"order:1\", \"u:2\", \"u:3\", \"u:long\"]", Keys());
    }

    [Fact]
    public void DatabasesGetOtherNumbers()
    {
        Do(_source, "SELECT 1", "SET a 1");
        _ = Sync(0, "--database", "1=5");
        Do(_source, "SET b 1");
        _ = Sync(0, "--database", "1=5");
        Do(_target, "SELECT 5");
        Assert.Equal("[\"a\", \"b\"]", Keys());
    }

    [Fact]
    public void TheTargetKeepsItsOtherKeysUnlessItIsToLoseThem()
    {
        Do(_target, "SET mine 1");
        Do(_source, "SET a 1");
        _ = Sync(0);
        Assert.Equal("[\"a\", \"mine\"]", Keys());
        Do(_target, "FLUSHALL", "SET mine 1");
        _ = Sync(0, "--flush");
        Assert.Equal("[\"a\"]", Keys());
    }

    [Fact]
    public void AFileIsCopied()
    {
        Do(_source, "SET a 1", "HSET h f v", "SET t 1 PXAT 99999999999999");

        // Redis may still be busy with the copy for an earlier replica.
        Assert.True(SpinWait.SpinUntil(() => _source.Text("SAVE") == "+OK", TimeSpan.FromMinutes(1)));
        var file = _source.Call("CONFIG", "GET", "dir").Items![1].Text + "/dump.rdb";
        _ = Tool.RunOk(Repository.NodeBinary, ["sync", file, Target]);
        Assert.Equal("[\"a\", \"h\", \"t\"]", Keys());
        Assert.Equal(":99999999999999", _target.Text("PEXPIRETIME", "t"));
        Assert.Equal(":3", _target.Text("DBSIZE"));
    }

    /// <summary>The program says what somebody has to do, and ends.</summary>
    [Fact]
    public void ATargetThatRefusesIsNamed()
    {
        using var full = RedisProcess.TryStart("--maxmemory", "1", "--maxmemory-policy", "noeviction");
        using var closed = RedisProcess.TryStart("--requirepass", "secret");
        Do(_source, "SET a 1");
        Assert.Contains("OOM", SyncTo($"127.0.0.1:{full!.Port}", 74), StringComparison.Ordinal);
        Assert.Contains("NOAUTH", SyncTo($"127.0.0.1:{closed!.Port}", 74), StringComparison.Ordinal);
        _ = SyncTo($"redis://:secret@127.0.0.1:{closed.Port}", 0);
        Assert.Contains("refused", SyncTo("127.0.0.1:1", 74), StringComparison.Ordinal);
    }

    /// <summary>Keys of one database never come into another one.</summary>
    [Fact]
    public void AMissingDatabaseIsNamedBeforeItsKeysAreWritten()
    {
        using var small = RedisProcess.TryStart("--databases", "2");
        using var reader = small!.Connect();
        Do(_source, "SET a right", "SELECT 5", "SET a wrong", "SELECT 0");
        Assert.Contains("no database 5", SyncTo($"127.0.0.1:{small.Port}", 74), StringComparison.Ordinal);
        Assert.NotEqual("\"wrong\"", reader.Text("GET", "a"));
    }

    /// <summary>While nobody copies, the target deletes a key whose time the source then takes away.</summary>
    [Fact]
    public void AKeyThatHasExpiredOnlyAtTheTargetComesBack()
    {
        Do(_source, "SET a 1 EX 1000");
        _ = Sync(0);
        Do(_source, "PERSIST a", "INCR a");
        Do(_target, "DEL a");
        Assert.Contains("copied anew", Sync(0), StringComparison.Ordinal);
        Assert.Equal("\"2\"", _target.Text("GET", "a"));
    }

    /// <summary>The machine trusts a certificate because a file says so, or not at all.</summary>
    [Fact]
    public void BothServersCanHaveTls()
    {
        using var key = RSA.Create(2048);
        var request = new CertificateRequest("CN=sync", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        var (certificateFile, keyFile) = (_directory.Sub("cert.pem"), _directory.Sub("key.pem"));
        File.WriteAllText(certificateFile, certificate.ExportCertificatePem());
        File.WriteAllText(keyFile, key.ExportPkcs8PrivateKeyPem());
        var (sourcePort, targetPort) = (Ports.Free(), Ports.Free());
        using var source = Start(sourcePort);
        using var target = Start(targetPort);
        using var client = source.Connect();
        Do(client, "SET a 1");
        Assert.Equal(0, Run(certificateFile));
        using var reader = target.Connect();
        Assert.Equal("\"1\"", reader.Text("GET", "a"));
        Assert.Equal(74, Run("/dev/null"));

        RedisProcess Start(int port) => RedisProcess.TryStart(
            "--tls-port", $"{port}", "--tls-cert-file", certificateFile, "--tls-key-file", keyFile, "--tls-auth-clients", "no")!;

        int Run(string trusted)
        {
            using var sync = new ChildProcess(new ChildStart
            {
                Program = Repository.NodeBinary,
                Arguments = ["sync", $"rediss://127.0.0.1:{sourcePort}", $"rediss://127.0.0.1:{targetPort}", "--once"],
                Environment = new Dictionary<string, string>(StringComparer.Ordinal) { ["SSL_CERT_FILE"] = trusted },
            });
            return sync.WaitForExit(TimeSpan.FromSeconds(60));
        }
    }

    private static void Do(RespClient server, params string[] commands)
    {
        foreach (var command in commands)
        {
            Assert.DoesNotContain("-", server.Text([.. command.Split(' ').Select(static word => (RespArgument)word)])[..1], StringComparison.Ordinal);
        }
    }

    private string Target => $"127.0.0.1:{_node.Port}";

    private string Keys() =>
        "[" + string.Join(", ", _target.Call("KEYS", "*").Items!.Select(static key => $"\"{key.Text}\"")
            .Where(static key => !key.StartsWith("\"kvnode-sync:", StringComparison.Ordinal)).Order(StringComparer.Ordinal)) + "]";

    private string Sync(int exitCode, params string[] arguments) => SyncTo(Target, exitCode, arguments);

    private string SyncTo(string target, int exitCode, params string[] arguments)
    {
        var result = Tool.Run(Repository.NodeBinary, ["sync", $"127.0.0.1:{_redis.Port}", target, "--once", .. arguments]);
        Assert.True(exitCode == result.ExitCode, result.Text + result.Errors);
        return result.Text + result.Errors;
    }
}
