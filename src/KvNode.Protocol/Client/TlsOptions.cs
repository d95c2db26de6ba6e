using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvNode.Sockets;

namespace KvNode.Protocol.Client;

/// <summary>The files and the name for a TLS connection to another server: <c>cacert=FILE&amp;cert=FILE&amp;key=FILE&amp;sni=NAME</c>. Each may be empty.</summary>
internal sealed record TlsOptions
{
    public static TlsOptions None { get; } = new();

    /// <summary>The only authorities that are trusted; empty: those of the machine.</summary>
    public string AuthorityFile { get; init; } = "";

    /// <summary>The client's certificate, and what it needs on the way up.</summary>
    public string CertificateFile { get; init; } = "";

    /// <summary>Empty: the certificate's file has the key too.</summary>
    public string KeyFile { get; init; } = "";

    /// <summary>The name that the server's certificate must have; empty: the host.</summary>
    public string ServerName { get; init; } = "";

    /// <summary>The server's certificate must have one of these in place of the host. <see cref="ServerName"/> wins over them.</summary>
    public string[] ExpectedNames { get; init; } = [];

    /// <summary>The file that the server itself uses, if it is this machine's node. That certificate is trusted, and any name in another one of the authorities.</summary>
    public string OwnCertificateFile { get; init; } = "";

    /// <summary>The certificate is the one that the node serves with. It is shown only if it is for clients too.</summary>
    private bool IsNodeCertificate { get; init; }

    public TlsOptions WithNodeCertificate(string certificateFile, string keyFile) =>
        this with { CertificateFile = certificateFile, KeyFile = keyFile, IsNodeCertificate = certificateFile.Length > 0 };

    /// <param name="text">As the query of a URL, without its question mark.</param>
    /// <param name="options">All that the text names, also if a part is unknown.</param>
    /// <returns>False: a part is unknown.</returns>
    public static bool TryParse(string text, out TlsOptions options)
    {
        var isKnown = true;
        options = None;
        foreach (var part in text.Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            var changed = Array.ConvertAll(part.Split('=', 2), Uri.UnescapeDataString) switch
            {
                ["cacert", var file] => options with { AuthorityFile = file },
                ["cert", var file] => options with { CertificateFile = file },
                ["key", var file] => options with { KeyFile = file },
                ["sni", var name] => options with { ServerName = name },
                _ => null,
            };
            (options, isKnown) = (changed ?? options, isKnown && changed is not null);
        }

        return isKnown;
    }

    /// <summary>Reads the files, so each connection has the present ones.</summary>
    /// <param name="refused">Told what is wrong with the server's certificate.</param>
    /// <exception cref="IOException">A file cannot be read, or is not what it should be.</exception>
    public SslClientAuthenticationOptions Load(string host, Action<string> refused)
    {
        var name = ServerName.Length > 0 ? ServerName : host;
        try
        {
            var own = OwnCertificateFile.Length > 0 ? new PemFile(OwnCertificateFile).Certificates()[0] : null;
            var trust = new CertificateTrust(AuthorityFile.Length > 0 ? new PemFile(AuthorityFile).Certificates() : null);
            return new SslClientAuthenticationOptions
            {
                // A resumed session would show the certificate without its intermediates.
                AllowTlsResume = CertificateFile.Length == 0,
                TargetHost = name,
                CertificateChainPolicy = trust.HasOwnAuthorities ? trust.NewPolicy() : null,
                ClientCertificateContext = CertificateFile.Length > 0 ? Context() : KeyFile.Length > 0 ? throw new IOException("key needs cert") : null,
                RemoteCertificateValidationCallback = (_, shown, chain, found) =>
                {
                    var errors = trust.ErrorsOf(shown, chain, found, ServerName.Length > 0 ? [] : ExpectedNames);
                    if (own is not null && shown is X509Certificate2 certificate && IsOwnNode(own, certificate, errors))
                    {
                        return true;
                    }

                    if (errors != SslPolicyErrors.None)
                    {
                        refused(ProblemOf(name, chain, errors));
                    }

                    return errors == SslPolicyErrors.None;
                },
            };
        }
        catch (Exception e) when (e is IOException or CryptographicException or UnauthorizedAccessException or ArgumentException)
        {
            throw new IOException($"the files for TLS: {e.Message}", e);
        }
    }

    /// <summary>The node may still use an earlier certificate. The machine's authorities sign for anybody, so with them it must have the same name.</summary>
    private bool IsOwnNode(X509Certificate2 own, X509Certificate2 shown, SslPolicyErrors errors)
    {
        var isRelated = AuthorityFile.Length > 0 || own.GetNameInfo(X509NameType.DnsName, forIssuer: false) == shown.GetNameInfo(X509NameType.DnsName, forIssuer: false);
        return (isRelated && errors == SslPolicyErrors.RemoteCertificateNameMismatch) || own.RawDataMemory.Span.SequenceEqual(shown.RawDataMemory.Span);
    }

    private string ProblemOf(string name, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors == SslPolicyErrors.RemoteCertificateNameMismatch)
        {
            return ServerName.Length == 0 && ExpectedNames.Length > 0
                ? "its certificate has no name of tls-expected-peer-name"
                : $"its certificate does not name '{name}'; sni=NAME gives the name that it has";
        }

        return $"its certificate is not trusted ({CertificateTrust.Describe(chain, errors)}); "
            + (AuthorityFile.Length > 0 ? $"the authorities are those of '{AuthorityFile}'" : "if the authority is your own, cacert=FILE names its certificate");
    }

    private SslStreamCertificateContext? Context()
    {
        var file = new PemFile(CertificateFile);
        var chain = file.Certificates();
        chain.RemoveAt(0);
        var context = SslStreamCertificateContext.Create(file.WithKey(KeyFile.Length > 0 ? new PemFile(KeyFile) : file), chain, offline: true);
        return IsNodeCertificate && !CertificateTrust.IsForClients(context) ? null : context;
    }
}
