using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvNode.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>The proof that a caller's certificate gives. The default is that of a caller without one.</summary>
/// <param name="IsClient">It is a client certificate of the cluster's authorities.</param>
/// <param name="IsNode">It can be a node's. That caller must still prove the cluster's secret, or pass the <see cref="CallerCheck"/>.</param>
public readonly record struct CallerProof(bool IsClient, bool IsNode);

/// <summary>This node's certificate and the authorities that sign those of its peers.</summary>
/// <remarks>Any thread may use it. Each connection takes what is there when it begins.</remarks>
public sealed class TlsMaterial : IDisposable
{
    /// <summary>Of a certificate that nobody answers for, in a line of the log.</summary>
    private const int SubjectCharsMax = 200;

    // Certificate, key and perhaps authorities; empty if they came from elsewhere.
    private PemFile[] _files;
    private readonly bool _hasSecret;
    private readonly Lock _renewing = new();
    private volatile Content _now;

    /// <param name="certificate">With its private key. Disposed with this.</param>
    /// <param name="intermediates">Sent along, between the certificate and the authority.</param>
    /// <param name="authorities">Trusted; nothing else is.</param>
    public TlsMaterial(
        X509Certificate2 certificate, X509Certificate2Collection intermediates, X509Certificate2Collection authorities)
        : this([], new Content(certificate, intermediates, authorities), hasSecret: false)
    {
    }

    private TlsMaterial(PemFile[] files, Content content, bool hasSecret)
    {
        _files = files;
        _now = content;
        _hasSecret = hasSecret;
    }

    /// <summary>The end of the present certificate, or of a CA above it.</summary>
    public ChainExpiry Expiry => _now.Expiry;

    /// <summary>A node's certificate must have one of these, and then needs no name of its host. Empty: none is expected.</summary>
    public IReadOnlyList<string> ExpectedNames { get; set; } = [];

    /// <summary>The files with the content that is in use.</summary>
    public IReadOnlyList<PemFile> Files => _files;

    /// <summary>Grows when other files were read.</summary>
    public int Generation { get; private set; }

    /// <summary>The last renewal has failed: the files are not the ones in use.</summary>
    public bool HasFailedRenewal { get; private set; }

    /// <summary>The owner has found that others refuse the files in use.</summary>
    public bool IsRefused { get; set; }

    /// <summary>Reads PEM files: the certificate (and what it needs on the way up), its key, the authorities.</summary>
    /// <exception cref="CryptographicException">A file is not what it should be, or key and
    /// certificate do not belong together.</exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static TlsMaterial Load(string certificateFile, string keyFile, string authorityFile) =>
        Load(certificateFile, keyFile, authorityFile, hasSecret: false);

    /// <inheritdoc cref="Load(string, string, string)"/>
    /// <param name="authorityFile">Empty: the machine's authorities count for servers, and no caller is a certified client.</param>
    /// <param name="hasSecret">Peers prove a secret too, so their certificates need only <c>serverAuth</c>.</param>
    /// <param name="open">Gives the first content of a file; null: the disk does.</param>
    public static TlsMaterial Load(string certificateFile, string keyFile, string authorityFile, bool hasSecret, Func<string, PemFile>? open = null)
    {
        string[] files = authorityFile.Length > 0 ? [certificateFile, keyFile, authorityFile] : [certificateFile, keyFile];
        var opened = Array.ConvertAll(files, file => open?.Invoke(file) ?? new PemFile(file));
        return new TlsMaterial(opened, Read(opened), hasSecret);
    }

    /// <summary>Reads the files again if they have changed. Connections that are open keep what they have.</summary>
    /// <returns>False: they are as they were.</returns>
    /// <exception cref="CryptographicException">The files are unusable; the old ones stay in use.</exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read one of them.</exception>
    public bool TryRenew() => TryRenew(static _ => null);

    /// <inheritdoc cref="TryRenew()"/>
    /// <param name="objection">Gets the new files before they count. Returns why they are unusable, or null.</param>
    public bool TryRenew(Func<TlsMaterial, string?> objection)
    {
        lock (_renewing)
        {
            try
            {
                var isRenewed = TryReplace(objection);
                HasFailedRenewal = false;
                return isRenewed;
            }
            catch
            {
                HasFailedRenewal = true;
                throw;
            }
        }
    }

    /// <summary>Uses and watches the files of another one from now on. Connections that are open keep what they have.</summary>
    /// <param name="other">Do not dispose it afterwards.</param>
    public void Adopt(TlsMaterial other)
    {
        lock (_renewing)
        {
            (_files, _now) = (other._files, other._now);
            HasFailedRenewal = false;
            Generation++;
        }
    }

    /// <summary>
    /// For accepted connections. A caller need not show a certificate, for clients may have none; one that is shown must be
    /// a client certificate that an authority has signed. That a peer has shown one is checked in its handshake.
    /// </summary>
    /// <param name="refused">Told what is wrong with a certificate that was shown.</param>
    /// <param name="mustShow">Callers without a certificate are refused.</param>
    public SslServerAuthenticationOptions ServerOptions(Action<string> refused, bool mustShow = false) =>
        ServerOptions(refused, proof => proof.IsClient || !(mustShow || proof.IsNode));

    /// <summary>For accepted connections. A certificate that proves nothing ends the handshake.</summary>
    /// <param name="refused">Told what is wrong with such a certificate.</param>
    /// <param name="admit">Decides about all other callers.</param>
    public SslServerAuthenticationOptions ServerOptions(Action<string> refused, Func<CallerProof, bool> admit)
    {
        var now = _now;
        var policy = now.Trust.NewPolicy();

        // A resumed session brings the caller's certificate without its intermediates. Often they are this node's too.
        foreach (var intermediate in now.Context.IntermediateCertificates)
        {
            _ = policy.ExtraStore.Add(new X509Certificate2(intermediate));
        }

        return new()
        {
            ServerCertificateContext = now.Context,
            ClientCertificateRequired = now.Trust.HasOwnAuthorities || _hasSecret,
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = (_, shown, chain, errors) =>
            {
                if (shown is not X509Certificate2 certificate || chain is null)
                {
                    return admit(default);
                }

                return Judge(now.Trust, certificate, chain, errors, refused) is { } proof && admit(proof);
            },
        };
    }

    /// <summary>Whether a certificate that was accepted can be a node's. Each node is called by others, so it must be good for a server
    /// too. One that names no use is good for all.</summary>
    /// <remarks>Clients may have certificates of the same authority. These must not let them in as nodes, past all passwords.</remarks>
    public static bool IsOfNode(X509Certificate? certificate) => certificate is X509Certificate2 shown && CertificateTrust.Allows(shown, CertificateTrust.ServerAuth);

    /// <summary>Why no peer accepts this node's certificate at a time; null when its dates are no reason.</summary>
    public string? DateFault(DateTimeOffset now)
    {
        var (first, last) = (_now.First, _now.Last);
        return now.UtcDateTime > last ? $"it expired at {last:u}"
            : now.UtcDateTime < first ? $"it is not valid before {first:u}"
            : null;
    }

    /// <summary>This node's certificate names the host.</summary>
    public bool HasHost(string host) => CertificateNames.HasHost(_now.Certificate, host);

    /// <summary>For connections to a peer: its certificate must be signed by an authority, and name the host called or have one of the <see cref="ExpectedNames"/>.</summary>
    /// <param name="refused">Told what is wrong with the peer's certificate. Null: the exception says it.</param>
    public SslClientAuthenticationOptions ClientOptions(string host, Action<string>? refused = null) => ClientOptions(host, refused, ExpectedNames);

    /// <summary>For connections to a server that is no peer. They show the certificate only if it is one for clients.</summary>
    public SslClientAuthenticationOptions OutsideOptions(string host)
    {
        var options = ClientOptions(host, refused: null, expectedNames: []);
        if (!CertificateTrust.IsForClients(options.ClientCertificateContext!))
        {
            options.ClientCertificateContext = null;
        }

        return options;
    }

    public void Dispose() => _now.Certificate.Dispose();

    private SslClientAuthenticationOptions ClientOptions(string host, Action<string>? refused, IReadOnlyList<string> expectedNames)
    {
        var now = _now;
        refused ??= static reason => throw new AuthenticationException(reason);
        return new()
        {
            // Only a full handshake shows the whole chain, and the present certificates.
            AllowTlsResume = false,
            TargetHost = host,
            ClientCertificateContext = now.Context,
            CertificateChainPolicy = now.Trust.NewPolicy(),
            RemoteCertificateValidationCallback = (_, shown, chain, found) =>
            {
                var errors = now.Trust.ErrorsOf(shown, chain, found, expectedNames);
                if (errors == SslPolicyErrors.RemoteCertificateNameMismatch)
                {
                    refused(expectedNames.Count > 0
                        ? "its certificate has no name of tls-expected-peer-name"
                        : $"its certificate does not name '{host}': that must stand there as a subjectAltName");
                }
                else if (errors != SslPolicyErrors.None)
                {
                    refused($"its certificate is not accepted: {CertificateTrust.Describe(chain, errors)}");
                }

                return errors == SslPolicyErrors.None;
            },
        };
    }

    private static Content Read(PemFile[] files)
    {
        var (certificate, key, authorities) = (files[0], files[1], files.ElementAtOrDefault(2)?.Certificates());
        var chain = certificate.Certificates();
        chain.RemoveAt(0);
        try
        {
            return new Content(certificate.WithKey(key), chain, authorities);
        }
        catch (NotSupportedException e)
        {
            throw new CryptographicException("the key cannot sign a handshake: it must be RSA or ECDSA, with the usage digitalSignature", e);
        }
    }

    private bool TryReplace(Func<TlsMaterial, string?> objection)
    {
        // By what is in them: names and times tell little where a file is a link into a directory that is replaced.
        var opened = Array.ConvertAll(_files, static file => new PemFile(file.Path));
        if (opened.Zip(_files).All(static pair => pair.First.Text == pair.Second.Text))
        {
            return false;
        }

        var candidate = new TlsMaterial([], Read(opened), _hasSecret) { ExpectedNames = ExpectedNames };
        if (objection(candidate) is { } reason)
        {
            candidate.Dispose();
            throw new CryptographicException(reason);
        }

        // The old certificate is not disposed: a handshake may be using it.
        _now = candidate._now;
        _files = opened;
        Generation++;
        return true;
    }

    /// <returns>Null: the certificate proves nothing.</returns>
    private CallerProof? Judge(CertificateTrust trust, X509Certificate2 certificate, X509Chain chain, SslPolicyErrors errors, Action<string> refused)
    {
        var names = ExpectedNames;
        var isExpected = names.Count == 0 || CertificateNames.HasAny(certificate, names);
        if (trust.HasOwnAuthorities && trust.ErrorsOf(chain, errors) == SslPolicyErrors.None)
        {
            return new CallerProof(IsClient: true, isExpected && IsOfNode(certificate));
        }

        // Each web server of the same authority has such a certificate, so it is never enough by itself.
        var isOfServer = trust.AcceptsAsServer(certificate, chain);
        if (isOfServer && _hasSecret)
        {
            return new CallerProof(IsClient: false, IsNode: isExpected);
        }

        var subject = certificate.Subject[..Math.Min(certificate.Subject.Length, SubjectCharsMax)];
        var reason = isOfServer ? "it lacks the usage clientAuth, which a node needs unless the cluster has a secret" : CertificateTrust.Describe(chain, errors);
        refused($"the certificate of '{subject}' is not accepted: {reason}");
        return null;
    }

    private sealed class Content(
        X509Certificate2 certificate, X509Certificate2Collection intermediates, X509Certificate2Collection? authorities)
    {
        public X509Certificate2 Certificate { get; } = certificate;

        public DateTime First { get; } = certificate.NotBefore.ToUniversalTime();

        public DateTime Last { get; } = certificate.NotAfter.ToUniversalTime();

        public ChainExpiry Expiry { get; } = ChainExpiry.Of(certificate, intermediates, authorities);

        public CertificateTrust Trust { get; } = new(authorities);

        public SslStreamCertificateContext Context { get; } =
            SslStreamCertificateContext.Create(certificate, intermediates, offline: true);
    }
}
