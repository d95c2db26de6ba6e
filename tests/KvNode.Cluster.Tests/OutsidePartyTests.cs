using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>
/// A slow S3, name server or authority holds up no client. Most nodes here have one thread in their pool, which accepts all connections.
/// So a single blocking call on it fails the test.
/// </summary>
public sealed class OutsidePartyTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _folder = new("outside");
    private readonly ManualResetEventSlim _reached = new();
    private readonly ManualResetEventSlim _released = new();

    public void Dispose()
    {
        _released.Set();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("a listing")]
    [InlineData("an error")]
    public void AnAnswerOfS3ThatStallsInItsBodyHoldsUpNoClient(string answer)
    {
        using var s3 = new S3Mock();
        s3.Intercept = _ => answer == "an error" && !_released.IsSet ? S3Mock.Error(503, "SlowDown", "Wait.") : null;
        s3.Server.BeforePiece = _ => Stall();
        var environment = s3.Environment();

        // The program must not follow this.
        environment["DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS"] = "1";
        RequireServiceDuringTheStall(environment);
    }

    [Fact]
    public void ADownloadOfAnAuthoritysCertificateHoldsUpNoClient()
    {
        byte[] intermediate = [];
        using var authority = new MockHttpServer(_ => new MockAnswer(200, intermediate)) { BeforePiece = _ => Stall() };
        using var chain = new CertificateChain(authority.Endpoint + "/intermediate.cer");
        intermediate = chain.Intermediate.RawData;
        using var s3 = new S3Mock(chain.Leaf);
        var environment = s3.Environment();

        // .NET keeps what it downloads under HOME.
        (environment["SSL_CERT_FILE"], environment["HOME"]) = (chain.RootFile, _folder.Path);
        RequireServiceDuringTheStall(environment);
    }

    [Fact]
    public void ASilentNameServerHoldsUpNoClient()
    {
        var environment = S3Server.EnvironmentFor("http://s3.silent.test");
        (environment["LD_PRELOAD"], environment["no_proxy"]) = (Shim.Resolver, ".test");
        using var node = StartWithOnePoolThread(environment);
        using var migrating = node.Connect();
        using var following = node.Connect();
        _ = node.LogWith("looking up s3.silent.test");
        Assert.Equal("+OK", migrating.Text("SET", "moved", "1"));
        migrating.Send("MIGRATE", "target.silent.test", "1", "moved", "0", "600000");
        migrating.Flush();
        _ = node.LogWith("looking up target.silent.test");
        RequireWrite(node);

        Assert.Equal("+OK", following.Text("REPLICAOF", "source.silent.test", "1"));
        _ = node.LogWith("looking up source.silent.test");
        using var client = node.Connect();
        Assert.Equal("+PONG", client.Text("PING"));
    }

    [Fact]
    public void ThreeNodesWithCertificatesWriteAndArchiveWhileEachBodyComesLate()
    {
        using var chain = new CertificateChain();
        using var s3 = new S3Mock { PageSize = 2 };
        s3.Server.BeforePiece = static _ => Thread.Sleep(5);
        int[] ports = [Ports.Free(), Ports.Free(), Ports.Free()];
        using var first = Spawn(0);
        WaitUntil(() => Ask(0, "SET", "before", "1") == "OK", first);
        using var second = Spawn(1, "--join", $"127.0.0.1:{ports[0]}");
        using var third = Spawn(2, "--join", $"127.0.0.1:{ports[0]}");
        _ = second.LogWith("is a voter");
        _ = third.LogWith("is a voter");
        Assert.All([0, 1, 2], node => WaitUntil(() => Ask(node, "SET", $"key:{node}", "1") == "OK", first));
        WaitUntil(() => Run(s3, "log", S3Mock.Location).OutputText.Contains("key:2", StringComparison.Ordinal), first);
        _ = first.LogWith("Archived a full backup");

        var restore = Run(s3, "restore", S3Mock.Location, "--data", _folder.Sub("restored"));
        Assert.Contains("restored 4 keys", restore.OutputText + restore.ErrorText);
        Assert.DoesNotContain("no answer within", first.ErrorText);

        NodeProcess Spawn(int node, params string[] more) => NodeProcess.Spawn(
            new NodeOptions
            {
                DataDirectory = _folder.Sub($"node-{node}"),
                Arguments = ["--tls-cert", chain.LeafFile, "--tls-key", chain.KeyFile, "--tls-ca", chain.AuthoritiesFile, "--backup-to", S3Mock.Location, .. more],
                Environment = s3.Environment(),
            },
            ports[node]);

        string Ask(int node, params string[] words) => Tool.Run("redis-cli", ["--tls", "--cacert", chain.AuthoritiesFile, "-p", $"{ports[node]}", .. words]).Text.Trim();
    }

    private static (string OutputText, string ErrorText) Run(S3Mock s3, params string[] arguments)
    {
        using var tool = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = arguments, Environment = s3.Environment() });
        _ = tool.WaitForExit(Patience);
        return (tool.OutputText, tool.ErrorText);
    }

    private static void WaitUntil(Func<bool> isSo, NodeProcess node)
    {
        for (var end = Environment.TickCount64 + Patience.TotalMilliseconds; !isSo(); Thread.Sleep(200))
        {
            Assert.True(Environment.TickCount64 < end, node.ErrorText);
        }
    }

    private static void RequireWrite(NodeProcess node)
    {
        using var client = node.Connect(Patience);
        Assert.Equal("+OK", client.Text("SET", "key", "value"));
    }

    private void Stall()
    {
        _reached.Set();
        _released.Wait();
    }

    private void RequireServiceDuringTheStall(Dictionary<string, string> environment)
    {
        using var node = StartWithOnePoolThread(environment);
        Assert.True(_reached.Wait(Patience), node.ErrorText);
        RequireWrite(node);
        _released.Set();
        _ = node.LogWith("Archived a full backup");
    }

    private NodeProcess StartWithOnePoolThread(Dictionary<string, string> environment)
    {
        environment["DOTNET_ThreadPool_ForceMaxWorkerThreads"] = "1";
        return NodeProcess.Start(new NodeOptions { DataDirectory = _folder.Sub("data"), Arguments = ["--backup-to", S3Mock.Location], Environment = environment });
    }
}
