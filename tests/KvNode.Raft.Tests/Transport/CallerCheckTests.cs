using System.Net;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>Callers whose only proof is a certificate for 127.0.0.1.</summary>
public sealed class CallerCheckTests : IDisposable
{
    private const string Member = "127.0.0.1:1";
    private const string MemberElsewhere = "other.example:1";
    private const string Stranger = "127.0.0.1:2";

    private readonly TestAuthority _authority = new("cluster");
    private readonly Rules _rules = new();
    private readonly TlsMaterial _tls;
    private readonly TestNode _called;

    public CallerCheckTests()
    {
        _tls = _authority.Issue();
        _called = new TestNode(1, security: new TransportSecurity { Tls = _tls }, wrap: static channel => new Named(channel), rules: _rules);
    }

    public void Dispose()
    {
        _called.Dispose();
        _tls.Dispose();
        _authority.Dispose();
    }

    [Fact]
    public async Task EachPurposeNeedsTheHostAndAKnownAddressOrAPassword()
    {
        (string Address, byte[][] Passwords, PeerRefusal Refusal)[] callers =
        [
            (Member, [], PeerRefusal.None),
            (Stranger, [], PeerRefusal.Stranger),
            (Stranger, [[1]], PeerRefusal.Stranger),
            (Stranger, [[1], [2], [3], [7]], PeerRefusal.None),
            (MemberElsewhere, [], PeerRefusal.Name),
            (MemberElsewhere, [[7]], PeerRefusal.Name),
        ];
        foreach (var purpose in Enum.GetValues<PeerPurpose>())
        {
            foreach (var (address, passwords, refusal) in callers)
            {
                var failure = await Record.ExceptionAsync(async () => (await CallAsync(purpose, address, passwords)).Close());
                Assert.Equal((purpose, address, refusal), (purpose, address, failure is null ? PeerRefusal.None : Assert.IsType<PeerRefusedException>(failure).Refusal));
            }
        }
    }

    [Theory]
    [InlineData(Stranger)]
    [InlineData(MemberElsewhere)]
    public async Task AConnectionFromBeforeTheCheckEndsWithItsBeginning(string address)
    {
        _rules.IsInForce = false;
        var channel = await CallAsync(PeerPurpose.Messages, address, passwords: []);
        _ = await _called.Sink.WaitAsync<Told.Connected>();
        _rules.IsInForce = true;
        _ = await _called.Sink.WaitAsync<Told.Unreachable>();
        channel.Close();
    }

    private async Task<PeerChannel> CallAsync(PeerPurpose purpose, string address, byte[][] passwords)
    {
        var hello = new PeerHello(_called.Options.Identity with { NodeId = 2, Address = address }, purpose, _called.Id);
        return (await new PeerDialer(_called.Options, passwords: _ => passwords).CallAsync(_called.Address, hello, TestContext.Current.CancellationToken)).Channel;
    }

    private sealed class Rules : ICallerRules, IPeerAccess
    {
        public bool IsInForce { get; set; } = true;

        public IPeerAccess Access => this;

        public bool IsOpen => false;

        public IEnumerable<byte[]> AcceptedPasswords => [[6], [7]];

        public IEnumerable<byte[]> OwnPasswords => [];

        public bool Knows(string address) => address is Member or MemberElsewhere;

        public Task<bool> IsVouchedForAsync(string address) => Task.FromResult(false);

        public IEnumerable<string[]> OtherShards => [];
    }

    private sealed class Named(PeerChannel inner) : PeerChannel
    {
        public override EndPoint? Remote => inner.Remote;

        public override bool IsCertified => inner.IsCertified;

        public override bool HasHost(string host) => host == "127.0.0.1";

        public override int TrySend(ReadOnlySpan<byte> bytes) => inner.TrySend(bytes);

        public override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => inner.SendAsync(bytes, cancellation);

        public override ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation) => inner.ReceiveAsync(buffer, cancellation);

        public override void Close() => inner.Close();
    }
}
