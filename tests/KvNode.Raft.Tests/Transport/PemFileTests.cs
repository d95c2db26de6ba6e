using System.Security.Cryptography;
using System.Text;
using KvNode.Sockets;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

public sealed class PemFileTests : IDisposable
{
    private readonly KvNode.Testing.TempDirectory _directory = new("pem");
    private readonly TestAuthority _first = new("first");
    private readonly TestAuthority _second = new("second");

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("utf-8", "", "\n")]
    [InlineData("utf-8", "\uFEFF", "\r\n")]
    [InlineData("utf-8", "\n# für alle\n", "\r")]
    [InlineData("utf-16", "\uFEFF", "\r\n")]
    public void EachOfTwoJoinedFilesCounts(string encoding, string start, string lineEnd)
    {
        var text = (start + _first.Pem + start + _second.Pem).ReplaceLineEndings(lineEnd);
        var file = Write("ca", text, Encoding.GetEncoding(encoding));
        Assert.Equal(["CN=first", "CN=second"], file.Certificates().Select(static certificate => certificate.Subject), StringComparer.Ordinal);
    }

    [Fact]
    public void ADamagedCertificateIsRefusedWithItsLineAndOneInACommentIsLeftOut()
    {
        var line = _first.Pem.Split('\n').Length + 1;
        var cut = Write("ca", $"{_first.Pem}\n{_second.Pem[..200]}\n{_first.Pem}");
        Assert.Contains($"ca:{line}: ", Assert.Throws<CryptographicException>(cut.Certificates).Message, StringComparison.Ordinal);
        _ = Assert.Single(Write("ca", $"{_first.Pem}\n# {_second.Pem.ReplaceLineEndings("\n# ")}").Certificates());
    }

    [Fact]
    public void AKeyThatCannotBeUsedIsRefusedWithTheReason()
    {
        var (certificate, key) = _first.IssuePem();
        var both = Write("both", certificate + key);
        using var whole = both.WithKey(both);
        Assert.True(whole.HasPrivateKey);

        using var plain = ECDsa.Create();
        plain.ImportFromPem(key);
        var encrypted = plain.ExportEncryptedPkcs8PrivateKeyPem("x", new PbeParameters(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1));
        foreach (var (text, reason) in ((string, string)[])[(encrypted, "passphrase"), (certificate, "no private key"), (_first.IssuePem().Key, "not the key")])
        {
            Assert.Contains(reason, Assert.Throws<CryptographicException>(() => both.WithKey(Write("key", text))).Message, StringComparison.Ordinal);
        }
    }

    private PemFile Write(string name, string text, Encoding? encoding = null)
    {
        File.WriteAllBytes(_directory.Sub(name), (encoding ?? Encoding.UTF8).GetBytes(text));
        return new PemFile(_directory.Sub(name));
    }
}
