using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using KvNode.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>This node's certificate and the authorities that sign those of its peers.</summary>
/// <remarks>Any thread may use it. Each connection takes what is there when it begins.</remarks>
public sealed class TlsMaterial : IDisposable
{
    /// <summary>Of a certificate that nobody answers for, in a line of the log.</summary>
    private const int SubjectCharsMax = 200;

    // Object identifiers of what a certificate may be used for.
    private const string ServerUse = "1.3.6.1.5.5.7.3.1";
    private const string AnyUse = "2.5.29.37.0";

    // Certificate, key and authorities; empty if they came from elsewhere.
    private readonly string[] _files;
    private readonly Lock _renewing = new();
    private byte[] _digest = [];
    private volatile Content _now;

    /// <param name="certificate">With its private key. Disposed with this.</param>
    /// <param name="intermediates">Sent along, between the certificate and the authority.</param>
    /// <param name="authorities">Trusted; nothing else is.</param>
    public TlsMaterial(
        X509Certificate2 certificate, X509Certificate2Collection intermediates, X509Certificate2Collection authorities)
    {
        _files = [];
        _now = new Content(certificate, intermediates, authorities);
    }

    private TlsMaterial(string[] files)
    {
        _files = files;
        var opened = Open(files);
        _digest = DigestOf(opened);
        _now = Read(opened);
    }

    /// <summary>The present certificate is valid until then, in UTC.</summary>
    public DateTime ExpiresAt => _now.Last;

    /// <summary>Grows when other files were read.</summary>
    public int Generation { get; private set; }

    /// <summary>Reads PEM files: the certificate (and what it needs on the way up), its key, the authorities.</summary>
    /// <exception cref="CryptographicException">A file is not what it should be, or key and
    /// certificate do not belong together.</exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static TlsMaterial Load(string certificateFile, string keyFile, string authorityFile) =>
        new([certificateFile, keyFile, authorityFile]);

    /// <summary>Reads the files again if they have changed. Connections that are open keep what they have.</summary>
    /// <returns>False: they are as they were.</returns>
    /// <exception cref="CryptographicException">As for <see cref="Load"/>; what was there before stays in use.</exception>
    /// <exception cref="IOException">As for <see cref="Load"/>.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read one of them.</exception>
    public bool TryRenew()
    {
        lock (_renewing)
        {
            // By what is in them: names and times tell little where a file is a link into a directory that is replaced.
            var opened = Open(_files);
            var digest = DigestOf(opened);
            if (digest.AsSpan().SequenceEqual(_digest))
            {
                return false;
            }

            // The old certificate is not disposed: a handshake may be using it.
            _now = Read(opened);
            _digest = digest;
            Generation++;
            return true;
        }
    }

    private static PemFile[] Open(string[] files) => Array.ConvertAll(files, static file => new PemFile(file));

    private static byte[] DigestOf(PemFile[] files) =>
        [.. files.SelectMany(static file => SHA256.HashData(Encoding.ASCII.GetBytes(file.Text)))];

    private static Content Read(PemFile[] files)
    {
        var (certificate, key, authorities) = (files[0], files[1], files[2].Certificates());
        var chain = certificate.Certificates();
        chain.RemoveAt(0);
        return new Content(certificate.WithKey(key), chain, authorities);
    }

    /// <summary>
    /// For accepted connections. A caller need not show a certificate, for clients may have none; one that is shown must be
    /// signed by an authority. That a peer has shown one is checked in its handshake.
    /// </summary>
    /// <param name="refused">Told what is wrong with a certificate that was shown.</param>
    /// <param name="mustShow">Callers without a certificate are refused.</param>
    public SslServerAuthenticationOptions ServerOptions(Action<string> refused, bool mustShow = false) => new()
    {
        ServerCertificateContext = _now.Context,
        ClientCertificateRequired = true,
        CertificateChainPolicy = Policy(),
        RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
        {
            var isGood = certificate is null ? !mustShow : errors == SslPolicyErrors.None;
            if (!isGood && certificate is not null)
            {
                var subject = certificate.Subject;
                subject = subject.Length > SubjectCharsMax ? subject[..SubjectCharsMax] : subject;
                refused($"the certificate of '{subject}' is not accepted: {Faults(chain, errors)}");
            }

            return isGood;
        },
    };

    /// <summary>Whether a certificate that was accepted can be a node's. Each node is called by others, so it must be good for a server
    /// too. One that names no use is good for all.</summary>
    /// <remarks>Clients may have certificates of the same authority. These must not let them in as nodes, past all passwords.</remarks>
    public static bool IsOfNode(X509Certificate? certificate) => certificate is X509Certificate2 { Extensions: var extensions }
        && extensions.OfType<X509EnhancedKeyUsageExtension>().All(
            static uses => uses.EnhancedKeyUsages.OfType<Oid>().Any(static use => use.Value is ServerUse or AnyUse));

    /// <summary>Why no peer accepts this node's certificate at a time; null when its dates are no reason.</summary>
    public string? DateFault(DateTimeOffset now)
    {
        var (first, last) = (_now.First, _now.Last);
        return now.UtcDateTime > last ? $"it expired at {last:u}"
            : now.UtcDateTime < first ? $"it is not valid before {first:u}"
            : null;
    }

    /// <summary>For connections to a peer: its certificate must be signed by an authority and name the host called.</summary>
    /// <param name="refused">Told what is wrong with the peer's certificate. Null: the exception says it, in the system's words.</param>
    public SslClientAuthenticationOptions ClientOptions(string host, Action<string>? refused = null) => new()
    {
        TargetHost = host,
        ClientCertificateContext = _now.Context,
        CertificateChainPolicy = Policy(),
        RemoteCertificateValidationCallback = refused is null ? null : (_, _, chain, errors) =>
        {
            if (errors != SslPolicyErrors.None)
            {
                refused(errors == SslPolicyErrors.RemoteCertificateNameMismatch
                    ? $"its certificate does not name '{host}': that must stand there as a subjectAltName"
                    : $"its certificate is not accepted: {Faults(chain, errors)}");
            }

            return errors == SslPolicyErrors.None;
        },
    };

    public void Dispose() => _now.Certificate.Dispose();

    // As the system names them: NotTimeValid, PartialChain, UntrustedRoot.
    private static string Faults(X509Chain? chain, SslPolicyErrors errors)
    {
        var faults = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var status in chain?.ChainStatus ?? [])
        {
            _ = faults.Add(status.Status.ToString());
        }

        return faults.Count > 0 ? string.Join(", ", faults) : errors.ToString();
    }

    private X509ChainPolicy Policy()
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(_now.Authorities);
        return policy;
    }

    private sealed class Content(
        X509Certificate2 certificate, X509Certificate2Collection intermediates, X509Certificate2Collection authorities)
    {
        public X509Certificate2 Certificate { get; } = certificate;

        public DateTime First { get; } = certificate.NotBefore.ToUniversalTime();

        public DateTime Last { get; } = certificate.NotAfter.ToUniversalTime();

        public X509Certificate2Collection Authorities { get; } = authorities;

        public SslStreamCertificateContext Context { get; } =
            SslStreamCertificateContext.Create(certificate, intermediates, offline: true);
    }
}
