using System.Security.Cryptography.X509Certificates;
using KvNode.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>The certificate of a chain that expires first. From that moment nobody accepts the chain, however long the node's own certificate lasts.</summary>
/// <param name="At">In UTC.</param>
/// <param name="Lifetime">Its whole validity period, or that of the node's certificate if it is longer. Nobody renews a CA on a short-lived certificate's schedule.</param>
/// <param name="Authority">The subject of that certificate; null if it is the node's own.</param>
public sealed record ChainExpiry(DateTime At, TimeSpan Lifetime, string? Authority)
{
    /// <summary>Other CAs of the files do not count, because an old one often stays there after a rotation.</summary>
    internal static ChainExpiry Of(X509Certificate2 own, X509Certificate2Collection intermediates, X509Certificate2Collection? authorities)
    {
        using var chain = new X509Chain { ChainPolicy = new CertificateTrust(authorities).NewPolicy() };
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        _ = chain.Build(own);
        var first = own;
        foreach (var element in chain.ChainElements.Skip(1))
        {
            var issuer = LatestIssue(element.Certificate, authorities ?? []);
            if (issuer.NotAfter < first.NotAfter)
            {
                first = issuer;
            }
        }

        var lifetime = new[] { own, first }.Max(static one => one.NotAfter.ToUniversalTime() - one.NotBefore.ToUniversalTime());
        var expiry = new ChainExpiry(first.NotAfter.ToUniversalTime(), lifetime, ReferenceEquals(first, own) ? null : first.Subject);
        foreach (var element in chain.ChainElements)
        {
            element.Certificate.Dispose();
        }

        return expiry;
    }

    /// <summary>A CA that was renewed with its key may be trusted in both forms, and the later one goes on when the earlier one ends.</summary>
    private static X509Certificate2 LatestIssue(X509Certificate2 issuer, X509Certificate2Collection authorities) => authorities
        .Where(other => other.Subject == issuer.Subject && other.GetPublicKey().AsSpan().SequenceEqual(issuer.GetPublicKey()))
        .Append(issuer)
        .MaxBy(static one => one.NotAfter)!;
}
