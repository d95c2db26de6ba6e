using System.Text;
using KvNode.Raft.Transport;
using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ClusterSecretTests : IDisposable
{
    private const string Secret = "0123456789abcdef";

    private readonly ConfigFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("utf-8", Secret + " \n")]
    [InlineData("utf-8", " " + Secret + "\t\r\n\r\n")]
    [InlineData("utf-8", "\uFEFF" + Secret)]
    [InlineData("utf-8", Secret + "\u00A0")]
    [InlineData("utf-16", "\uFEFF" + Secret + "\r\n")]
    public void EachFormOfTheTextIsTheSameSecret(string encoding, string text)
    {
        var bytes = Encoding.GetEncoding(encoding).GetBytes(text);
        var security = Load(bytes);
        Assert.Equal(Secret, Encoding.UTF8.GetString(Assert.Single(security.Secrets.All)));
    }

    [Fact]
    public void LineEndsInsideASecretDoNotMatter()
    {
        var plain = Load("01234567\n89abcdef\n"u8.ToArray());
        Assert.Equal(Assert.Single(plain.Secrets.All), Load("01234567\r\n89abcdef\r\n"u8.ToArray()).Secrets.All[0]);
    }

    [Theory]
    [InlineData("utf-8", Secret + "\nanother secret of 26 bytes\n")]
    [InlineData("utf-16", "\uFEFF" + Secret + " \r\n\r\nanother secret of 26 bytes")]
    public void TwoLinesAreTwoSecrets(string encoding, string text)
    {
        var bytes = Encoding.GetEncoding(encoding).GetBytes(text);
        var all = Load(bytes).Secrets.All;
        Assert.Equal([Secret, "another secret of 26 bytes"], all.Take(2).Select(Encoding.UTF8.GetString));
    }

    [Theory]
    [InlineData("# the secret of our cluster\n" + Secret)]
    [InlineData("short\n" + Secret)]
    [InlineData(Secret + "1\n" + Secret + "2\n" + Secret + "3")]
    public void NoLineOfAnotherFileIsASecretByItself(string text) =>
        Assert.Equal(text, Encoding.UTF8.GetString(Assert.Single(Load(Encoding.UTF8.GetBytes(text)).Secrets.All)));

    [Theory]
    [InlineData("\u00ff\u0001\0random bytes end in a blank ")]
    [InlineData("fifteen letters ")]
    public void ASecretThatIsNoTextOrTooShortWithoutItsBlankKeepsEachByte(string text)
    {
        var security = Load(Encoding.Latin1.GetBytes(text));
        Assert.Equal(text, Encoding.Latin1.GetString(Assert.Single(security.Secrets.All)));
    }

    [Fact]
    public void TheFlagAndTheLineOfAFileGetTheSameCare()
    {
        Assert.Equal(Secret, SecretOf(_folder.Options("", "--cluster-secret", Secret + "\n")));
        Assert.Equal(Secret, SecretOf(_folder.Options($"cluster-secret '{Secret}'")));
        Assert.Equal("'" + Secret, SecretOf(_folder.Options($"cluster-secret '{Secret}")));
        Assert.Equal(Secret + "2", SecretOf(_folder.Options($"cluster-secret '{Secret}'", "--cluster-secret", Secret + "2")));
    }

    [Fact]
    public void APasswordKeepsItsLineEndAndTheLogSaysSo()
    {
        var options = _folder.Options("timeout 1", "--requirepass", "s3cret\r");
        Assert.Equal("s3cret\r", options.Security.Password);
        Assert.Contains("line end", Assert.Single(options.Warnings), StringComparison.Ordinal);
    }

    private static string SecretOf(NodeOptions options) => Encoding.UTF8.GetString(Assert.Single(options.Security.Load().Secrets.All));

    private TransportSecurity Load(byte[] bytes)
    {
        File.WriteAllBytes(_folder.Sub("secret"), bytes);
        return new SecurityOptions { SecretFile = _folder.Sub("secret") }.Load();
    }
}
