using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Launchers and supervisors start <c>kvnode redis-server</c> as they start Redis. A test with the parameter <c>isRedis</c> shows that Redis 8.8 does the same.</summary>
public sealed class RedisStartTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void TheReadyLineIsOnStandardOutputOnceTheServerServes(bool isRedis)
    {
        using var line = new RedisLine(isRedis);
        using var server = line.Start("--save", "", "--appendonly", "no", "--unixsocket", "s", "--pidfile", "pid");
        Assert.Equal("+OK", line.Ask("SET", "k", "v"));
        Assert.Equal($"{server.Pid}\n", File.ReadAllText(line.Directory.Sub("pid")));
        server.Signal(Posix.SignalInterrupt);
        Assert.Equal(0, server.WaitForExit(RedisLine.Patience));
        Assert.False(File.Exists(line.Directory.Sub("pid")));
        var start = $@"{server.Pid}:M \d\d \w\w\w \d{{4}} \d\d:\d\d:\d\d\.\d{{3}} \* {RedisLine.Ready}";
        Assert.Matches($"(?m)^{start} tcp\n{start} unix\n", server.OutputText);
    }

    [Fact]
    public void ALinkWithRedisNameNeedsNoFirstWordAndPlainKvNodeKeepsItsLog()
    {
        using var line = new RedisLine(isRedis: false);
        var link = File.CreateSymbolicLink(line.Directory.Sub("redis-server"), line.Program).FullName;
        Assert.StartsWith("Redis server v=7.4.7 ", Tool.RunOk(link, ["--version"]).Text, StringComparison.Ordinal);
        string[] flags = ["--bind", "127.0.0.1", "--port", $"{line.Port}", "--dir", line.Directory.Sub("data")];
        RedisLine.WhenReady(new ChildProcess(new ChildStart { Program = link, Arguments = flags })).Dispose();

        using var plain = new ChildProcess(new ChildStart { Program = line.Program, Arguments = [.. flags, "--daemonize", "yes", "--logfile", "log"] });
        _ = plain.LogWith("Listening on");
        Assert.Equal("+OK", line.Ask("SET", "k", "v"));
        plain.Signal(Posix.SignalTerminate);
        Assert.Equal((0, ""), (plain.WaitForExit(RedisLine.Patience), plain.OutputText));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ADaemonLeavesItsCallerAndKeepsItsPidFileAndItsLogFile(bool isRedis)
    {
        using var line = new RedisLine(isRedis);
        var (pidFile, log) = (line.Directory.Sub("pid"), line.Directory.Sub("log"));
        var settings = $"bind 127.0.0.1\nport {line.Port}\ndir {line.Directory.Path}\ndaemonize yes\npidfile pid\nlogfile log\nrequirepass secret\n";

        // The tool returns only when nobody holds its pipes.
        var started = Tool.RunOk(line.Program, [.. line.FirstWords, "-"], System.Text.Encoding.UTF8.GetBytes(settings), RedisLine.Patience);
        RedisLine.Until(() => File.Exists(log) && File.ReadAllText(log).Contains(RedisLine.Ready, StringComparison.Ordinal), () => started.Errors);
        var pid = int.Parse(File.ReadAllText(pidFile), CultureInfo.InvariantCulture);
        try
        {
            Assert.Equal("-NOAUTH Authentication required.", line.Ask("GET", "k"));
            Assert.Equal($"{pid}", File.ReadAllText($"/proc/{pid}/stat").Split(')')[^1].Split(' ')[4]);
            File.Move(log, log + ".1");
            if (!isRedis)
            {
                var second = Tool.Run(line.Program, ["redis-server", "-"], System.Text.Encoding.UTF8.GetBytes(settings), RedisLine.Patience);
                Assert.Equal((ExitCodes.InUse, $"{pid}\n"), (second.ExitCode, File.ReadAllText(pidFile)));
                Assert.All([second.Errors, File.ReadAllText(log)], static text => Assert.Contains("already in use", text, StringComparison.Ordinal));
                File.Delete(log);
            }
        }
        finally
        {
            Posix.Signal(pid, Posix.SignalTerminate);
        }

        RedisLine.Until(() => !File.Exists(pidFile) && File.Exists(log), static () => "the daemon does not end, or logs into the rotated file");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void TlsPortAndPortBothServe(bool isRedis)
    {
        using var line = new RedisLine(isRedis);
        var authority = IssuedCertificate.Authority("ca");
        IssuedCertificate.Leaf(authority).WriteTo(line.Directory, authority.Pem);
        var tlsPort = Ports.Free();
        using var server = line.Start(
            "--tls-port", $"{tlsPort}", "--tls-cert-file", "tls.crt", "--tls-key-file", "tls.key", "--tls-ca-cert-file", "ca.crt", "--tls-auth-clients", "no");
        Assert.Equal("+OK", line.Ask("SET", "k", "v"));
        using var secure = ConnectByTls(tlsPort, authority);
        Assert.Equal("\"v\"", secure.Text("GET", "k"));
        Assert.Equal(($"{line.Port}", $"{tlsPort}"), (secure.Call("CONFIG", "GET", "port")[1].Text, secure.Call("CONFIG", "GET", "tls-port")[1].Text));

        // New connections get the new certificate, and a key that does not fit changes nothing.
        var next = IssuedCertificate.Leaf(authority, subject: "/CN=next");
        File.WriteAllText(line.Directory.Sub("next.crt"), next.Pem);
        File.WriteAllText(line.Directory.Sub("next.key"), next.Key);
        Assert.Contains("Unable to update TLS configuration", secure.Text("CONFIG", "SET", "tls-cert-file", "next.crt"), StringComparison.Ordinal);
        Assert.Equal(secure.ServerThumbprint, ThumbprintAt(tlsPort, authority));
        Assert.Equal("+OK", secure.Text("CONFIG", "SET", "tls-cert-file", "next.crt", "tls-key-file", "next.key"));
        using var certificate = X509Certificate2.CreateFromPem(next.Pem);
        Assert.Equal(certificate.GetCertHashString(), ThumbprintAt(tlsPort, authority));

        Assert.Equal("+OK", secure.Text("CONFIG", "SET", "tls-auth-clients", "yes"));
        _ = Assert.ThrowsAny<Exception>(() => ThumbprintAt(tlsPort, authority));
        Assert.Equal(("+PONG", "+PONG"), (secure.Text("PING"), line.Ask("PING")));
    }

    [Theory]
    [InlineData("--dbfilename a.rdb", "--dbfilename b.rdb", "with dbfilename a.rdb")]
    [InlineData("--appendonly yes --appenddirname a", "--appendonly yes --appenddirname b", "appenddirname a")]
    [InlineData("--save=", "--save=", "on port")]
    [InlineData("--hz 10", "--save=", "its files")]
    [InlineData("--dbfilename a.rdb", "--dbfilename a.rdb", null)]
    public void ASecondServerDoesNotGetTheKeysOfTheFirst(string first, string second, string? refusal)
    {
        using var line = new RedisLine(isRedis: false);
        using (line.Start(["--dir", ".", .. first.Split(' ')]))
        {
            Assert.Equal("+OK", line.Ask("SET", "k", "v"));
        }

        var port = Ports.Free();
        string[] flags = ["--bind", "127.0.0.1", "--port", $"{port}", "--dir", ".", .. second.Split(' ')];
        if (refusal is not null)
        {
            using var refused = line.Spawn(flags);
            Assert.Equal(ExitCodes.Usage, refused.WaitForExit(RedisLine.Patience));
            Assert.Contains(refusal, refused.ErrorText, StringComparison.Ordinal);
            using (line.Start(["--dir", ".", .. first.Split(' ')]))
            {
                Assert.Equal("\"v\"", line.Ask("GET", "k"));
            }

            // Earlier releases write no such file.
            File.Delete(line.Directory.Sub("redis-owner"));
        }

        using var server = RedisLine.WhenReady(line.Spawn(flags));
        using var client = new RespClient(port, RedisLine.Patience);
        Assert.Equal("\"v\"", client.Text("GET", "k"));
        Assert.Equal(refusal is null, File.Exists(line.Directory.Sub("redis-owner")));
    }

    [Fact]
    public void WithoutDirTheFilesOfTheWorkingDirectoryLoadAndTheNodeStaysThere()
    {
        using var line = new RedisLine(isRedis: false);
        using (var redis = RedisProcess.Start(Oracle.Redis8))
        using (var writer = redis.Connect())
        {
            Assert.Equal(("+OK", "+OK"), (writer.Text("SET", "k", "v"), writer.Text("SAVE")));
            File.Copy(Path.Combine(redis.Directory, "dump.rdb"), line.Directory.Sub("dump.rdb"));
        }

        using (line.Start())
        {
            Assert.Equal(":2", line.Ask("APPEND", "k", "w"));
        }

        File.Delete(line.Directory.Sub("dump.rdb"));
        using var again = line.Start();
        Assert.Equal("\"vw\"", line.Ask("GET", "k"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void AllIPv6AddressesIncludeNoneOfIPv4(bool isRedis)
    {
        Assert.SkipUnless(Ports.HasIPv6Loopback(), "this machine has no ::1");
        using var line = new RedisLine(isRedis);
        using var neighbour = new TcpListener(IPAddress.Parse("127.0.0.2"), line.Port);
        neighbour.Start();
        File.WriteAllText(line.Directory.Sub("redis.conf"), $"bind ::\nport {line.Port}\n");
        using var server = RedisLine.WhenReady(line.Spawn("redis.conf"));
        using var client = new RespClient(new IPEndPoint(IPAddress.IPv6Loopback, line.Port), RedisLine.Patience);
        Assert.Equal("::", client.Call("CONFIG", "GET", "bind")[1].Text);
        Assert.Equal("PONG\n", Tool.RunOk(Repository.UnconfinedNodeBinary, ["cli", "--config", line.Directory.Sub("redis.conf"), "PING"]).Text);
        using var other = new TcpClient();
        _ = Assert.ThrowsAny<SocketException>(() => other.Connect(IPAddress.Loopback, line.Port));
    }

    /// <summary>The entry point takes a name that it does not know for a file of another service.</summary>
    [Fact]
    public void TheEntryPointOfTheImageKnowsTheFilesOfANode()
    {
        const string Secret = "the-secret-of-the-nodes";
        using var line = new RedisLine(isRedis: false);
        using (var server = line.Start("--dir", ".", "--maxmemory", "1gb", "--requirepass", "secret", "--cluster-secret", Secret))
        using (var client = new RespClient(line.Port, RedisLine.Patience))
        {
            Assert.Equal(("+OK", "+OK", "+OK"), (client.Text("AUTH", "secret"), client.Text("SET", "k", "v"), client.Text("SAVE")));

            // Only a member of a larger cluster has some of the files.
            using var other = new RedisLine(isRedis: false);
            using var member = other.Spawn("--addr", $"127.0.0.1:{other.Port}", "--join", $"127.0.0.1:{line.Port}", "--cluster-secret", Secret);
            RedisLine.Until(() => File.Exists(line.Directory.Sub("held")), () => member.OutputText + member.ErrorText);
            server.Signal(Posix.SignalTerminate);
            Assert.Equal(0, server.WaitForExit(RedisLine.Patience));
        }

        const string Script = """source <(sed -n '/^is_of_server/,/^}/p' "$0"); for name in $(ls -A "$1") empty-revision files-lost.member other; do is_of_server "$name" || echo "$name"; done""";
        Assert.Equal("other\n", Tool.RunOk("bash", ["-c", Script, Path.Combine(Repository.Root, "deploy/redis-entrypoint.sh"), line.Directory.Path]).Text);
    }

    private static string? ThumbprintAt(int port, IssuedCertificate authority)
    {
        using var client = ConnectByTls(port, authority);
        Assert.Equal("+PONG", client.Text("PING"));
        return client.ServerThumbprint;
    }

    private static RespClient ConnectByTls(int port, IssuedCertificate authority)
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPem(authority.Pem);
        var client = new RespClient(port, RedisLine.Patience);
        try
        {
            client.UseTls(new SslClientAuthenticationOptions { TargetHost = "localhost", CertificateChainPolicy = policy, AllowTlsResume = false });
            return client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }
}
