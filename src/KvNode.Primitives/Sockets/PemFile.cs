using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace KvNode.Sockets;

/// <summary>A file with certificates or a key, as people save and join them.</summary>
/// <remarks>.NET skips a block that it cannot read, and says nothing. This type mends the harmless cases and refuses the others.</remarks>
public sealed class PemFile
{
    private const int BytesMax = 16 << 20;
    private const string Begin = "-----BEGIN ";
    private const string Ed25519 = "1.3.101.112";
    private const string Ed448 = "1.3.101.113";

    /// <summary>Reads the file.</summary>
    /// <exception cref="CryptographicException">The file is too large.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public PemFile(string path)
        : this(path, Read(path))
    {
    }

    public PemFile(string path, byte[] bytes)
    {
        Path = path;

        // PEM is ASCII, so UTF-16 and UTF-32 only add zero bytes and a byte order mark. `cat` leaves a mark at the start of each part,
        // and joins two lines where a part has no last line end.
        Text = Encoding.ASCII.GetString([.. bytes.Where(static letter => letter is > 0 and < 0x80)])
            .Replace("-----" + Begin, "----- " + Begin, StringComparison.Ordinal)
            .ReplaceLineEndings("\n");
    }

    public string Path { get; }

    /// <summary>The content, mended.</summary>
    public string Text { get; }

    /// <summary>All certificates in their order; at least one.</summary>
    /// <exception cref="CryptographicException">There is none, or one is damaged.</exception>
    public X509Certificate2Collection Certificates()
    {
        const string Start = Begin + "CERTIFICATE-----";
        var certificates = new X509Certificate2Collection();
        for (var at = Text.IndexOf(Start, StringComparison.Ordinal); at >= 0; at = Text.IndexOf(Start, at + 1, StringComparison.Ordinal))
        {
            if (PemEncoding.TryFind(Text.AsSpan(at), out var fields) && fields.Location.Start.Value == 0 && (at == 0 || char.IsWhiteSpace(Text[at - 1])))
            {
                certificates.ImportFromPem(Text.AsSpan(at)[fields.Location]);
            }
            else if (Text.AsSpan(0, at).TrimEnd(" \t") is [] or [.., '\n' or '-'])
            {
                // Other text before the start makes the block a comment.
                throw new CryptographicException($"{Path}:{Text.AsSpan(0, at).Count('\n') + 1}: the certificate that begins here is damaged or cut off");
            }
        }

        return certificates.Count > 0 ? certificates
            : throw new CryptographicException($"'{Path}' holds no certificate in PEM form, which begins with {Start}");
    }

    /// <summary>The first certificate, with its key from another file or the same one.</summary>
    /// <exception cref="CryptographicException">The key is missing or encrypted, or belongs to another certificate.</exception>
    public X509Certificate2 WithKey(PemFile key)
    {
        try
        {
            return ForTls(X509Certificate2.CreateFromPem(Text, key.Text));
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            if (Certificates()[0].GetKeyAlgorithm() is Ed25519 or Ed448)
            {
                throw new CryptographicException($"'{Path}' has an Ed25519 or Ed448 key, and only RSA and ECDSA are supported", e);
            }

            throw new CryptographicException(
                key.Text.Contains("ENCRYPTED", StringComparison.Ordinal) ? $"'{key.Path}' has a passphrase. This writes the key without it: openssl pkey -in FILE"
                : !key.Text.Contains("PRIVATE KEY-----", StringComparison.Ordinal) ? $"'{key.Path}' holds no private key in PEM form"
                : $"'{key.Path}' is not the key of '{Path}', or it is damaged. The key's own certificate must be the first in its file",
                e);
        }
    }

    private static byte[] Read(string path)
    {
        using var file = File.OpenRead(path);
        using var bytes = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (file.Read(buffer) is > 0 and var count)
        {
            bytes.Write(buffer, 0, bytes.Length + count <= BytesMax ? count : throw new CryptographicException($"'{path}' is larger than {BytesMax} bytes"));
        }

        return bytes.ToArray();
    }

    /// <summary>The TLS of Windows works in another process, which cannot use a key that lives only in this one's memory.</summary>
    private static X509Certificate2 ForTls(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows())
        {
            return certificate;
        }

        using (certificate)
        {
            return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);
        }
    }
}
