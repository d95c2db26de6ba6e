using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvNode.Sockets;

/// <summary>Judges the certificate of a connection's other end. Each of the authorities is a trust anchor, whether it is a root or not.</summary>
/// <param name="authorities">Null: the roots of the machine.</param>
public sealed class CertificateTrust(X509Certificate2Collection? authorities)
{
    // Extended key usages.
    public const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    public const string ClientAuth = "1.3.6.1.5.5.7.3.2";
    private const string AnyUsage = "2.5.29.37.0";

    private const X509ChainStatusFlags NoRoot = X509ChainStatusFlags.PartialChain | X509ChainStatusFlags.UntrustedRoot;

    public bool HasOwnAuthorities => authorities is not null;

    /// <summary>A certificate that names no usage allows all.</summary>
    public static bool Allows(X509Certificate2 certificate, string usage) => certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>()
        .All(usages => usages.EnhancedKeyUsages.OfType<Oid>().Any(one => one.Value == usage || one.Value == AnyUsage));

    /// <summary>A server ends the handshake at a certificate without <c>clientAuth</c>, even if it serves clients that have none.</summary>
    public static bool IsForClients(SslStreamCertificateContext own) =>
        own.IntermediateCertificates.Append(own.TargetCertificate).All(static certificate => Allows(certificate, ClientAuth));

    /// <summary>A handshake changes its policy, so each needs a new one.</summary>
    public X509ChainPolicy NewPolicy()
    {
        var policy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };
        if (authorities is not null)
        {
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            policy.CustomTrustStore.AddRange(authorities);
        }

        return policy;
    }

    /// <summary>The errors of a handshake, without the lack of a root above one of the authorities.</summary>
    public SslPolicyErrors ErrorsOf(X509Chain? chain, SslPolicyErrors errors) =>
        IsAnchored(chain) ? errors & ~SslPolicyErrors.RemoteCertificateChainErrors : errors;

    /// <summary>The same for a server that must have one of the expected names in place of the host that was called, if there are any.</summary>
    public SslPolicyErrors ErrorsOf(X509Certificate? shown, X509Chain? chain, SslPolicyErrors errors, IReadOnlyList<string> expectedNames)
    {
        errors = ErrorsOf(chain, errors);
        if (expectedNames.Count == 0)
        {
            return errors;
        }

        return shown is X509Certificate2 certificate && CertificateNames.HasAny(certificate, expectedNames)
            ? errors & ~SslPolicyErrors.RemoteCertificateNameMismatch
            : errors | SslPolicyErrors.RemoteCertificateNameMismatch;
    }

    /// <summary>As the system names them: NotTimeValid, PartialChain, UntrustedRoot.</summary>
    public static string Describe(X509Chain? chain, SslPolicyErrors errors)
    {
        var faults = FaultsOf(chain);
        if (faults.HasFlag(X509ChainStatusFlags.PartialChain))
        {
            return $"{faults & ~X509ChainStatusFlags.NotValidForUsage} (its CA is not trusted, or its file lacks the intermediates of a fullchain.pem)";
        }

        return faults == X509ChainStatusFlags.NoError ? errors.ToString() : faults.ToString();
    }

    /// <summary>Judges a caller's chain again, as that of a server of any name.</summary>
    public bool AcceptsAsServer(X509Certificate2 certificate, X509Chain shown)
    {
        using var chain = new X509Chain { ChainPolicy = NewPolicy() };
        _ = chain.ChainPolicy.ApplicationPolicy.Add(new Oid(ServerAuth));
        chain.ChainPolicy.ExtraStore.AddRange(shown.ChainPolicy.ExtraStore);
        var isAccepted = chain.Build(certificate) || IsAnchored(chain);
        foreach (var element in chain.ChainElements)
        {
            element.Certificate.Dispose();
        }

        return isAccepted;
    }

    private static X509ChainStatusFlags FaultsOf(X509Chain? chain) =>
        (chain?.ChainStatus ?? []).Aggregate(X509ChainStatusFlags.NoError, static (all, one) => all | one.Status);

    // .NET trusts only roots. It still checks each signature and constraint of a chain without one, but not the dates of its last certificate.
    private bool IsAnchored(X509Chain? chain)
    {
        var faults = FaultsOf(chain);
        var lacksOnlyRoot = faults != X509ChainStatusFlags.NoError && NoRoot.HasFlag(faults);
        return lacksOnlyRoot && chain!.ChainElements.Any(element => IsValidAuthority(element.Certificate));
    }

    private bool IsValidAuthority(X509Certificate2 certificate)
    {
        var now = DateTime.UtcNow;
        var isInTime = certificate.NotBefore.ToUniversalTime() <= now && now <= certificate.NotAfter.ToUniversalTime();

        // Equals would compare only the issuer's name and the serial number.
        return isInTime && authorities is not null && authorities.Any(one => one.RawDataMemory.Span.SequenceEqual(certificate.RawDataMemory.Span));
    }
}
