using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>The TLS files that all nodes of a cluster read.</summary>
internal sealed class ClusterCertificates : IDisposable
{
    /// <summary>The wildcard is for the hosts of <see cref="Names"/>.</summary>
    private const string Hosts = IssuedCertificate.Loopback + ",DNS:*.listed.test";

    private readonly TempDirectory _folder = new("certificates");
    private readonly IssuedCertificate _authority = Backdate(IssuedCertificate.Authority("cluster"), issuer: null);
    private readonly X509ChainPolicy _policy = new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };

    public ClusterCertificates()
    {
        _policy.CustomTrustStore.ImportFromPem(_authority.Pem);
        Backdate(IssuedCertificate.Leaf(_authority, names: Hosts), _authority).WriteTo(_folder, _authority.Pem);
    }

    public string[] Flags => ["--tls-cert", _folder.Sub("tls.crt"), "--tls-key", _folder.Sub("tls.key"), "--tls-ca", _folder.Sub("ca.crt")];

    public SslClientAuthenticationOptions ForClient() => new() { TargetHost = "127.0.0.1", CertificateChainPolicy = _policy, AllowTlsResume = false };

    /// <summary>Waits until each node shows a new certificate. Then it breaks the connections that the old one has opened.</summary>
    public void Renew(Cluster cluster)
    {
        var issued = Backdate(IssuedCertificate.Leaf(_authority, usages: "serverAuth", names: Hosts), _authority);
        issued.WriteTo(_folder, _authority.Pem);
        using var renewed = X509Certificate2.CreateFromPem(issued.Pem);
        foreach (var node in cluster.Nodes)
        {
            node.Process.Process.Signal(Posix.SignalHangUp);
            cluster.WaitUntil(() => ShownBy(node) == renewed.Thumbprint, $"{node} keeps its old certificate");
        }

        foreach (var node in cluster.Nodes)
        {
            Array.ForEach(cluster.Indices, node.Proxy.Break);
        }
    }

    public void Dispose() => _folder.Dispose();

    /// <summary>Signs a certificate anew, so that it is valid also for a clock that <see cref="ClockFaults"/> has set back. OpenSSL 3.0 has no flag for that.</summary>
    /// <param name="issuer">Null: it signs itself.</param>
    private static IssuedCertificate Backdate(IssuedCertificate issued, IssuedCertificate? issuer)
    {
        using var certificate = X509Certificate2.CreateFromPem(issued.Pem);
        using var key = ECDsa.Create();
        key.ImportFromPem((issuer ?? issued).Key);
        var request = new CertificateRequest(certificate.SubjectName, certificate.PublicKey, HashAlgorithmName.SHA256);
        foreach (var extension in certificate.Extensions)
        {
            request.CertificateExtensions.Add(extension);
        }

        var now = DateTimeOffset.UtcNow;
        using var signed = request.Create(
            certificate.IssuerName, X509SignatureGenerator.CreateForECDsa(key), now.AddDays(-90), now.AddDays(90), certificate.SerialNumberBytes.Span);
        var pem = signed.ExportCertificatePem() + "\n";
        return issued with { Pem = pem, Chain = issuer is null ? "" : pem };
    }

    private static string? ShownBy(ClusterNode node)
    {
        using var client = Cluster.Connect(node);
        return client.ServerThumbprint;
    }
}
