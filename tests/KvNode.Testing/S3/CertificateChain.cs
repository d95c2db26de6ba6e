using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvNode.Testing;

/// <summary>A root, an intermediate authority, and a certificate for 127.0.0.1 that names the place of the intermediate one.</summary>
public sealed class CertificateChain : IDisposable
{
    private readonly TempDirectory _folder = new("chain");
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    /// <param name="issuerUrl">Where a client can download <see cref="Intermediate"/>. Null: nowhere.</param>
    public CertificateChain(string? issuerUrl = null)
    {
        using var root = Issue("root", issuer: null, Authority());
        Intermediate = Issue("intermediate", root, Authority());
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        Leaf = Issue("leaf", Intermediate, issuerUrl is null ? [names.Build()] : [names.Build(), new X509AuthorityInformationAccessExtension(ocspUris: null, [issuerUrl])]);
        File.WriteAllText(RootFile, root.ExportCertificatePem());
        File.WriteAllLines(AuthoritiesFile, [root.ExportCertificatePem(), Intermediate.ExportCertificatePem()]);
        File.WriteAllLines(LeafFile, [Leaf.ExportCertificatePem(), Intermediate.ExportCertificatePem()]);
        using var key = Leaf.GetECDsaPrivateKey()!;
        File.WriteAllText(KeyFile, key.ExportPkcs8PrivateKeyPem());
    }

    public X509Certificate2 Intermediate { get; }

    /// <summary>With its key.</summary>
    public X509Certificate2 Leaf { get; }

    public string RootFile => _folder.Sub("root.pem");

    /// <summary>The root and the intermediate authority.</summary>
    public string AuthoritiesFile => _folder.Sub("authorities.pem");

    public string LeafFile => _folder.Sub("leaf.pem");

    public string KeyFile => _folder.Sub("key.pem");

    public void Dispose()
    {
        Leaf.Dispose();
        Intermediate.Dispose();
        _folder.Dispose();
    }

    private static X509Extension[] Authority() =>
        [X509BasicConstraintsExtension.CreateForCertificateAuthority(), new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true)];

    private X509Certificate2 Issue(string name, X509Certificate2? issuer, X509Extension[] extensions)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}-{Guid.NewGuid():N}", key, HashAlgorithmName.SHA256);
        Array.ForEach(extensions, request.CertificateExtensions.Add);
        var (first, last) = (_now.AddDays(-1), _now.AddYears(1));
        if (issuer is null)
        {
            return request.CreateSelfSigned(first, last);
        }

        using var issued = request.Create(issuer, first, last, [1, .. RandomNumberGenerator.GetBytes(8)]);
        return issued.CopyWithPrivateKey(key);
    }
}
