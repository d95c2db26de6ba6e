using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace KvNode.Sockets;

/// <summary>Reads and compares the names in a certificate. It does not check who has signed them.</summary>
public static class CertificateNames
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>The names in a value of <c>tls-expected-peer-name</c>.</summary>
    public static string[] ListOf(string setting) => setting.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    /// <summary>The first CN of the subject; null if it has none.</summary>
    public static string? CommonName(X509Certificate2 certificate) => certificate.SubjectName.EnumerateRelativeDistinguishedNames(reversed: false)
        .FirstOrDefault(static part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonNameOid)?.GetSingleElementValue();

    /// <summary>A TLS client that calls this host would accept the certificate's names.</summary>
    public static bool HasHost(X509Certificate2 certificate, string host)
    {
        try
        {
            return certificate.MatchesHostname(host);
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            // The host is no name, or the certificate's list of names is malformed.
            return false;
        }
    }

    /// <summary>The rule of Redis's <c>tls-expected-peer-name</c>: a subject alternative name matches one of the names, or else the CN of a certificate
    /// without DNS names does. A wildcard in the certificate stands for one whole label, and a name with a leading dot for all names below it.</summary>
    public static bool HasAny(X509Certificate2 certificate, IEnumerable<string> names)
    {
        try
        {
            var alternatives = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().ToList();
            var addresses = alternatives.SelectMany(static list => list.EnumerateIPAddresses()).ToList();
            var shown = alternatives.SelectMany(static list => list.EnumerateDnsNames()).DefaultIfEmpty(CommonName(certificate) ?? "").ToList();
            return names.Any(name => shown.Exists(one => Matches(one, name)) || (IPAddress.TryParse(name, out var address) && addresses.Contains(address)));
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    private static bool Matches(string shown, string expected)
    {
        if (expected.StartsWith('.'))
        {
            return shown.EndsWith(expected, StringComparison.OrdinalIgnoreCase);
        }

        // As in OpenSSL, a wildcard needs two labels after it.
        var isWildcard = shown.StartsWith("*.", StringComparison.Ordinal) && shown.LastIndexOf('.') > 1;
        var labelEnd = expected.IndexOf('.', StringComparison.Ordinal);
        return isWildcard && labelEnd > 0
            ? expected.AsSpan(labelEnd).Equals(shown.AsSpan(1), StringComparison.OrdinalIgnoreCase)
            : expected.Equals(shown, StringComparison.OrdinalIgnoreCase);
    }
}
