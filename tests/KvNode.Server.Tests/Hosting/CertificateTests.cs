using System.Security.Cryptography;
using System.Text;
using KvNode.Raft;
using KvNode.Raft.Transport;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Testing;
using Microsoft.Extensions.Logging;
using Xunit;
using static KvNode.Testing.IssuedCertificate;

namespace KvNode.Server.Tests;

/// <summary>The certificates that a node accepts of its peers, and as a renewal of its own.</summary>
public sealed class CertificateTests : IDisposable
{
    private readonly TempDirectory _folder = new("certificates");
    private readonly IssuedCertificate _root = Authority("root", days: 365);
    private readonly TextLog _log = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void TheFormsOfCertManagerWorkBetweenPeers()
    {
        var (middle, edwards) = (Authority("middle", _root), Authority("edwards", key: "ed25519"));
        var (leaf, rsa, selfSigned) = (Leaf(middle), Leaf(_root, key: "rsa:2048"), Leaf(issuer: null));
        (string Name, IssuedCertificate Leaf, string Authorities)[] forms =
        [
            ("a chain", leaf, _root.Pem),
            ("a chain with its root", leaf with { Chain = leaf.Chain + _root.Pem }, middle.Pem),
            ("an intermediate", leaf, middle.Pem),
            ("an intermediate without a chain", leaf with { Chain = leaf.Pem }, middle.Pem),
            ("a bundle", leaf with { Chain = leaf.Pem }, edwards.Pem + middle.Pem + _root.Pem),
            ("two intermediates", Leaf(Authority("lower", middle)), middle.Pem),
            ("an issuer for servers only", Leaf(Authority("public", _root, usages: "serverAuth"), "serverAuth"), _root.Pem),
            ("no usage and no subject", Leaf(_root, usages: "", subject: "/"), _root.Pem),
            ("self-signed", selfSigned, selfSigned.Pem),
            ("combined", leaf with { Chain = leaf.Key + leaf.Chain, Key = leaf.Key + leaf.Chain }, _root.Pem),
            ("RSA in PKCS #8", rsa, _root.Pem),
            ("PKCS #1", WithTraditionalKey(rsa), _root.Pem),
            ("P-384 in SEC 1", WithTraditionalKey(Leaf(_root, key: "ec -pkeyopt ec_paramgen_curve:P-384")), _root.Pem),
            ("P-521", Leaf(_root, key: "ec -pkeyopt ec_paramgen_curve:P-521"), _root.Pem),
            ("an issuer with Ed25519", Leaf(edwards), edwards.Pem),
        ];
        Assert.All(forms, form =>
        {
            using var tls = Load(form.Leaf, form.Authorities);
            Assert.Null(TrialHandshake.AsPeer(tls, tls, "localhost"));
        });

        static IssuedCertificate WithTraditionalKey(IssuedCertificate one) =>
            one with { Key = Tool.RunOk("openssl", ["pkey", "-traditional"], Encoding.ASCII.GetBytes(one.Key)).Text };
    }

    [Theory]
    [InlineData(BothUsages)]
    [InlineData("serverAuth")]
    public void AnIntermediateVouchesOnlyForTheValidCertificatesThatItHasSigned(string usages)
    {
        var (middle, expired) = (Authority("middle", _root), Authority("expired", _root, days: -1));
        var ofNamesake = Leaf(Authority("middle", Authority("root")), usages);
        using var good = Load(Leaf(middle, usages), middle.Pem + expired.Pem);
        Assert.Null(TrialHandshake.AsPeer(good, good, "localhost"));
        IssuedCertificate[] strangers =
        [
            Leaf(_root, usages), Leaf(Authority("sibling", _root), usages), ofNamesake, ofNamesake with { Chain = ofNamesake.Pem },
            Leaf(Leaf(middle, subject: "/CN=leaf"), usages), Leaf(expired, usages), Leaf(middle, usages, days: -1), Leaf(middle, "codeSigning"), Leaf(issuer: null, usages),
        ];
        Assert.All(strangers, stranger =>
        {
            using var bad = Load(stranger, middle.Pem);
            Assert.StartsWith("the certificate of 'CN=node' is not accepted", TrialHandshake.AsPeer(bad, good, "localhost"), StringComparison.Ordinal);
            Assert.StartsWith("its certificate is not accepted", TrialHandshake.AsPeer(good, bad, "localhost"), StringComparison.Ordinal);
        });

        // OpenSSL itself may end this handshake, with its own words.
        using var mixed = Load(ofNamesake with { Chain = ofNamesake.Pem + middle.Pem }, middle.Pem);
        Assert.NotNull(TrialHandshake.AsPeer(mixed, good, "localhost"));
        Assert.NotNull(TrialHandshake.AsPeer(good, mixed, "localhost"));
    }

    [Theory]
    [InlineData("serverAuth")]
    [InlineData("serverAuth,clientAuth")]
    public void AWrongSignatureBelowAnIntermediateIsRefused(string usages)
    {
        var middle = Authority("middle", _root);
        var leaf = Leaf(middle, usages);
        var bytes = Convert.FromBase64String(leaf.Pem[PemEncoding.Find(leaf.Pem).Base64Data]);
        bytes[^1] ^= 1;
        using var good = Load(leaf, middle.Pem);
        using var forged = Load(leaf with { Chain = PemEncoding.WriteString("CERTIFICATE", bytes) }, middle.Pem);
        Assert.NotNull(TrialHandshake.AsPeer(forged, good, "localhost"));
        Assert.NotNull(TrialHandshake.AsPeer(good, forged, "localhost"));
    }

    [Fact]
    public void AMemberKeepsItsCertificateUntilTheNewOneIsGood()
    {
        using var tls = Load(Leaf(_root), _root.Pem, hasSecret: false);
        var withoutChain = Leaf(Authority("middle", _root));
        (IssuedCertificate Leaf, string Reason)[] renewals =
        [
            (Leaf(_root, "serverAuth"), "unless the cluster has a secret"),
            (Leaf(_root, "clientAuth"), "lacks the usage serverAuth"),
            (Leaf(_root, names: "DNS:other.example"), "does not name '127.0.0.1'"),
            (Leaf(_root, days: -1), "it expired"),
            (Leaf(_root, key: "ed25519"), "only RSA and ECDSA"),
            (Leaf(_root, key: "rsa:512"), "key too small"),
            (Leaf(Authority("other")), "PartialChain"),
            (Leaf(Authority("root")), "NotSignatureValid"),
            (withoutChain with { Chain = withoutChain.Pem }, "lacks the intermediates"),
        ];
        Assert.All(renewals, renewal =>
        {
            Assert.False(Renew(tls, renewal.Leaf, _root.Pem));
            Assert.Matches($"^Error .*{renewal.Reason}", _log.Text);
        });
        Assert.True(Renew(tls, Leaf(_root), _root.Pem));
    }

    [Fact]
    public void TheAuthorityChangesInThreeStepsOrWithAWarningInOne()
    {
        var next = Authority("next");
        var (first, second) = (Leaf(_root), Leaf(next));
        using var tls = Load(first, _root.Pem);
        Assert.False(Renew(tls, first, next.Pem));
        foreach (var (leaf, authorities) in new[] { (first, _root.Pem + next.Pem), (second, _root.Pem + next.Pem), (second, next.Pem) })
        {
            Assert.True(Renew(tls, leaf, authorities));
            Assert.DoesNotContain("Warning", _log.Text, StringComparison.Ordinal);
        }

        Assert.True(Renew(tls, first, _root.Pem));
        Assert.Contains("Warning The certificate authority changes", _log.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void AnIntermediateAuthorityAndACertificateForServersAreTaken()
    {
        var middle = Authority("middle", _root);
        using var tls = Load(Leaf(_root), _root.Pem);

        Assert.True(Renew(tls, Leaf(middle, "serverAuth"), middle.Pem));
    }

    [Fact]
    public void ASingleNodeTakesAnyNameAndIssuerAndSoDoesAMemberWithNothingToLose()
    {
        var other = Authority("other");
        using var tls = Load(Leaf(_root), _root.Pem);
        Assert.False(Renew(tls, Leaf(_root, days: -1), _root.Pem, members: 1));
        Assert.True(Renew(tls, Leaf(other, "serverAuth", "DNS:other.example"), _root.Pem, members: 1));
        Assert.True(Renew(tls, Leaf(other), _root.Pem));
        Assert.Contains("No other node will accept", _log.Text, StringComparison.Ordinal);
        Assert.True(tls.IsRefused);
        Assert.True(Renew(tls, Leaf(_root), _root.Pem));
        Assert.False(tls.IsRefused);
    }

    [Theory]
    [InlineData(6, 4, false)]
    [InlineData(6, 5, true)]
    [InlineData(90, 75, false)]
    [InlineData(90, 77, true)]
    public void TheWarningOfExpiryWaitsUntilTheRenewalIsOverdue(int days, int ageDays, bool warns)
    {
        using var tls = Load(Leaf(_root), _root.Pem);
        Assert.True(Renew(tls, Leaf(_root, days: days), _root.Pem, ageDays: ageDays));
        Assert.Equal(warns, _log.Text.Contains("certificate expires", StringComparison.Ordinal));
    }

    [Fact]
    public void TheEarliestDateOfTheChainCountsAndItsCertificateIsNamed()
    {
        var (old, middle) = (Authority("old", days: 5), Authority("middle", _root, days: 7));
        using var tls = Load(Leaf(_root), _root.Pem);
        foreach (var (issuer, name, days) in new[] { (old, "CN=old", 5), (middle, "CN=middle", 7) })
        {
            Assert.True(Renew(tls, Leaf(issuer, days: 300), old.Pem + _root.Pem));
            Assert.InRange((tls.Expiry.At - DateTime.UtcNow).TotalDays, days - 1, days);
            Assert.Contains($"Warning The CA '{name}'", _log.Text, StringComparison.Ordinal);
        }

        // After a rotation, the old CA is only in the file.
        Assert.True(Renew(tls, Leaf(_root, days: 60), old.Pem + _root.Pem));
        Assert.InRange((tls.Expiry.At - DateTime.UtcNow).TotalDays, 59, 60);
        Assert.DoesNotContain("Warning", _log.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("DNS:a.example,DNS:b.example", "B.example", true)]
    [InlineData("DNS:a.example", "node", false)]
    [InlineData("IP:10.0.0.1", "node", true)]
    [InlineData("IP:10.0.0.1", "10.0.0.1", true)]
    [InlineData("DNS:*.kv.example", "a.kv.example", true)]
    [InlineData("DNS:*.kv.example", "a.b.kv.example", false)]
    [InlineData("DNS:a*.kv.example", "ab.kv.example", false)]
    [InlineData("DNS:*.example", "a.example", false)]
    [InlineData("DNS:a.b.example", ".example", true)]
    [InlineData("DNS:anexample", ".example", false)]
    public void AnExpectedNameIsAnAlternativeNameOrTheCommonNameOfACertificateWithoutDnsNames(string names, string expected, bool isNode)
    {
        using var tls = Load(Leaf(_root, names: names), _root.Pem, hasSecret: false);
        tls.ExpectedNames = ["other.invalid", expected];
        Assert.Equal(isNode, TrialHandshake.AsPeer(tls, tls, "unnamed.invalid") is null);
    }

    private TlsMaterial Load(IssuedCertificate leaf, string authorities, bool hasSecret = true)
    {
        leaf.WriteTo(_folder, authorities);
        return TlsMaterial.Load(_folder.Sub("tls.crt"), _folder.Sub("tls.key"), _folder.Sub("ca.crt"), hasSecret);
    }

    /// <returns>True: the node has taken the files.</returns>
    private bool Renew(TlsMaterial tls, IssuedCertificate leaf, string authorities, int members = 2, int ageDays = 0)
    {
        var status = new NodeStatus
        {
            NodeId = 1,
            ClusterId = 1,
            Members = new RaftMember[members],
            Role = RaftRole.Follower,
            Term = 1,
            LeaderAddress = null,
            CommitIndex = 0,
            AppliedIndex = 0,
            DurableIndex = 0,
            LastLog = default,
            FirstLogIndex = 0,
            LastSnapshot = default,
            LogBytes = 0,
            WriteRefusal = null,
        };
        var options = Assert.IsType<Invocation.RunNode>(new CommandLine(static _ => null).Parse([])).Options;
        var generation = tls.Generation;
        leaf.WriteTo(_folder, authorities);
        _log.Text = "";
        new CertificateWatch(tls, options, _log).Poll(DateTimeOffset.UtcNow.AddDays(ageDays), status);
        Assert.Equal(tls.Generation == generation, tls.HasFailedRenewal);
        return tls.Generation != generation;
    }

    private sealed class TextLog : ILogger
    {
        public string Text { get; set; } = "";

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Text += $"{logLevel} {formatter(state, exception)}\n";
    }
}
