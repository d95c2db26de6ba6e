using System.Security.Cryptography;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Users;
using KvNode.Raft.Transport;
using KvNode.Sockets;

namespace KvNode.Server.Options;

/// <summary>How nodes prove to each other that they belong, and whether the port serves TLS. Everything empty unless set.</summary>
internal sealed record SecurityOptions
{
    public static SecurityOptions None { get; } = new();

    /// <summary><c>--cluster-secret</c>.</summary>
    public string Secret { get; init; } = "";

    /// <summary>The node has no secret and accepts no other node, whatever certificate that one shows.</summary>
    public bool RefusesPeers { get; init; }

    /// <summary><c>--cluster-secret-file</c>.</summary>
    public string SecretFile { get; init; } = "";

    /// <summary><c>--tls-cert</c>.</summary>
    public string CertificateFile { get; init; } = "";

    /// <summary><c>--tls-key</c>.</summary>
    public string KeyFile { get; init; } = "";

    /// <summary><c>--tls-ca</c>.</summary>
    public string AuthorityFile { get; init; } = "";

    /// <summary><c>--tls-require-client-cert</c>.</summary>
    public bool MustClientsShowCertificate { get; init; }

    /// <summary><c>--tls-expected-peer-name</c>, with blanks between the names.</summary>
    public string ExpectedPeerNames { get; init; } = "";

    /// <summary><c>--tls-auth-clients-user CN</c>.</summary>
    public bool LogsInByCertificate { get; init; }

    /// <summary><c>--requirepass</c>.</summary>
    public string Password { get; init; } = "";

    /// <summary><c>--acl-file</c>.</summary>
    public string UserFile { get; init; } = "";

    /// <summary>The <c>user</c> lines of <c>--config</c>.</summary>
    public IReadOnlyList<UserLine> UserLines { get; init; } = [];

    /// <summary>The operator's configuration file has settings, so a line that it lacks was removed.</summary>
    public bool HasConfigLines { get; init; }

    /// <summary><c>acl-pubsub-default allchannels</c>, for the first users.</summary>
    public bool GrantsAllChannels { get; init; }

    /// <summary><c>--protected-mode</c>.</summary>
    public bool IsProtected { get; init; } = true;

    /// <summary>The files as the node uses them. Unless it is set, each use reads them anew.</summary>
    public SettingFiles Files { get => field ?? new SettingFiles(); init; }

    public bool HasTls => CertificateFile.Length > 0;

    public bool HasSecret => Secret.Length > 0 || SecretFile.Length > 0;

    /// <summary>The node has a certificate, and nothing by which it could know a peer.</summary>
    public bool HasTlsForClientsOnly => HasTls && AuthorityFile.Length == 0 && !HasSecret;

    /// <summary>The contradiction between settings, in words for people; null when all is well. Reads no file.</summary>
    public string? Problem()
    {
        if (Secret.Length > 0 && SecretFile.Length > 0)
        {
            return "--cluster-secret and --cluster-secret-file: only one of them";
        }

        if (Secret.Length > 0 && ClusterSecret.TooShort(Encoding.UTF8.GetByteCount(Secret)) is { } problem)
        {
            return "--cluster-secret " + problem;
        }

        if (UserLines.Count > 0 && UserFile.Length > 0)
        {
            return $"{UserLines[0].Source}: user lines and --acl-file: only one of them; move the lines into that file";
        }

        if (MustClientsShowCertificate && AuthorityFile.Length == 0)
        {
            return "--tls-require-client-cert needs --tls-cert, --tls-key and --tls-ca";
        }

        if (LogsInByCertificate && HasTls && AuthorityFile.Length == 0)
        {
            return "--tls-auth-clients-user CN needs --tls-ca, which signs the certificates of clients";
        }

        if (AuthorityFile.Length > 0 && !HasTls)
        {
            return "--tls-ca needs --tls-cert and --tls-key";
        }

        return HasTls == KeyFile.Length > 0 ? null : "--tls-cert and --tls-key need each other";
    }

    /// <summary>Reads the files that <see cref="Files"/> lacks.</summary>
    /// <exception cref="SecurityFileException">One of them is not what it should be.</exception>
    /// <exception cref="IOException">One of them cannot be read; the message names its flag.</exception>
    /// <exception cref="UnauthorizedAccessException">This user may not read one of them; the message names its flag.</exception>
    public TransportSecurity Load()
    {
        (string Flag, string Path)[] named =
            [("--cluster-secret-file", SecretFile), ("--tls-cert", CertificateFile), ("--tls-key", KeyFile), ("--tls-ca", AuthorityFile), ("--acl-file", UserFile)];
        foreach (var (flag, path) in named.Where(file => !Files.Has(file.Path)))
        {
            CheckReadable(flag, path);
        }

        var secrets = SecretFile.Length > 0 ? ClusterSecret.OfFile(SecretFile, Files).Forms
            : RefusesPeers || HasTlsForClientsOnly ? [RandomNumberGenerator.GetBytes(SecretRing.SecretBytesMin)]
            : ClusterSecret.OfText(Secret).Forms;
        return new TransportSecurity { Secrets = new SecretRing(secrets), Tls = HasTls ? LoadTls(Files) : null };
    }

    /// <summary>Reads only the certificate, its key and the authorities.</summary>
    /// <inheritdoc cref="Load" path="/exception"/>
    public TlsMaterial LoadTls(SettingFiles files)
    {
        try
        {
            var tls = TlsMaterial.Load(CertificateFile, KeyFile, AuthorityFile, HasSecret, path => new PemFile(path, files.ReadBytes(path)));
            tls.ExpectedNames = CertificateNames.ListOf(ExpectedPeerNames);
            return tls;
        }
        catch (Exception e) when (e is CryptographicException or TextFileException)
        {
            throw new SecurityFileException(
                $"--tls-cert '{CertificateFile}', --tls-key '{KeyFile}', --tls-ca '{AuthorityFile}': {e.Message}", e);
        }
    }

    /// <summary>Reads the file of the secret again, if there is one. A file that cannot be used changes nothing.</summary>
    public void RenewSecrets(SecretRing ring, ILogger log)
    {
        if (SecretFile.Length == 0)
        {
            return;
        }

        try
        {
            CheckReadable("--cluster-secret-file", SecretFile);
            var secret = Files.Renew(present => ClusterSecret.OfFile(SecretFile, present));
            ring.Replace(secret.Forms);
            Log.SecretsRenewed(log, secret.Count);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SecurityFileException or TextFileException)
        {
            Log.SecretsNotRenewed(log, e.Message);
        }
    }

    /// <summary>Sentences for the log. A password is never trimmed, because clients may send it from the same variable.</summary>
    public string[] Warnings() => Password.AsSpan().Trim().Length < Password.Length
        ? ["The password of --requirepass begins or ends with a blank or a line end. Clients must send that too"]
        : [];

    private static void CheckReadable(string flag, string file)
    {
        if (file.Length == 0)
        {
            return;
        }

        try
        {
            File.OpenRead(file).Dispose();
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new FileNotFoundException($"{flag}: there is no file '{file}'", file, e);
        }
        catch (UnauthorizedAccessException e)
        {
            throw new UnauthorizedAccessException($"{flag}: {e.Message}", e);
        }
        catch (IOException e)
        {
            throw new IOException($"{flag}: {e.Message}", e);
        }
    }
}

/// <summary>A file with a secret, a certificate or a key is not what it should be.</summary>
internal sealed class SecurityFileException(string message, Exception? cause = null) : Exception(message, cause);
