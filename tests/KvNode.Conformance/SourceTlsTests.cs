using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>A source that has TLS and wants a certificate of its clients.</summary>
public sealed class SourceTlsTests : IDisposable
{
    private readonly TempDirectory _directory = new("source-tls");
    private readonly RedisServers _servers = new();
    private readonly int _port = Ports.Free();
    private readonly RedisProcess _source;

    public SourceTlsTests()
    {
        Array.ForEach(["server", "client", "stranger"], WriteCertificate);
        _source = _servers.Start(
            Oracle.Redis8, "--tls-port", $"{_port}", "--tls-cert-file", Pem("server"), "--tls-key-file", Key("server"), "--tls-ca-cert-file", Pem("client"));
        _ = Do(_source, "SET a 1");
    }

    private string Files => $"cacert={Pem("server")}&cert={Pem("client")}&key={Key("client")}";

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void TheClusterFollowsItAndSaysWhatIsMissingUntilThen()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect(Patience);
        Assert.StartsWith("-ERR", client.Text("CONFIG", "SET", "replicaof-tls", "ca=typo"), StringComparison.Ordinal);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{_port}"));
        Expect("perhaps it expects TLS");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "tls-replication", "yes"));
        Expect("its certificate is not trusted");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "replicaof-tls", Files));
        Expect("master_link_status:up");
        _ = Do(_source, "INCR a");
        Until(() => client.Text("GET", "a") == "\"2\"");

        void Expect(string text) => Until(() => client.Call("INFO", "replication").Text.Contains(text, StringComparison.Ordinal), () => client.Text("INFO", "replication"));
    }

    [Fact]
    public void ASyncShowsItsCertificateOrSaysWhyItFails()
    {
        var target = _servers.Start();
        var address = $"rediss://127.0.0.1:{_port}";
        foreach (var (source, reason) in ((string, string)[])
        [
            ($"{address}?cacert={Pem("server")}", "wants a client certificate"),
            ($"{address}?{Files}&cert={Pem("stranger")}&key={Key("stranger")}", "does not accept the client certificate"),
            ($"{address}?{Files}&key={Key("stranger")}", "is not the key of"),
            ($"{address}?{Files}&cacert={Pem("stranger")}", "is not trusted"),
            ($"{address}?{Files}&cacert={Pem("absent")}", "absent.pem"),
            ($"{address}?{Files}&sni=other", "does not name 'other'"),
            ($"redis://127.0.0.1:{_port}?{Files}", "begins with rediss://"),
        ])
        {
            var result = Tool.Run(Repository.NodeBinary, ["sync", source, Address(target), "--once"]);
            Assert.True(result.ExitCode == 74 && result.Text.Contains(reason, StringComparison.Ordinal), $"{reason}: {result.Text}{result.Errors}");
        }

        _ = Tool.RunOk(Repository.NodeBinary, ["sync", $"{address}?{Files}&sni=server", Address(target), "--once"]);
        _ = Tool.RunOk(Repository.NodeBinary, ["compare", $"{address}?{Files}", Address(target)]);
        Assert.Equal("\"1\"", Do(target, "GET a"));
    }

    private string Pem(string name) => _directory.Sub(name + ".pem");

    private string Key(string name) => _directory.Sub(name + ".key");

    private void WriteCertificate(string name)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        names.AddDnsName(name);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        File.WriteAllText(Pem(name), certificate.ExportCertificatePem());
        File.WriteAllText(Key(name), key.ExportPkcs8PrivateKeyPem());
    }
}
