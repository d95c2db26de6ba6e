using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>What the transport tells of a peer that is gone, and of one whose port is closed.</summary>
public sealed class LinkFailureTests
{
    [Fact]
    public async Task APeerIsGoneWhenItsConnectionsEndAndACallFails()
    {
        using var one = new TestNode(1);
        using (var two = new TestNode(2))
        {
            TestNode.Join(one, two);
            await one.WhenCalledByAsync(two);
            Assert.Empty(one.Sink.Gone);
        }

        Assert.True(SpinWait.SpinUntil(() => one.Sink.Gone.ContainsKey(2), TimeSpan.FromMinutes(1)));
    }

    [Fact]
    public async Task APeerThatRefusesCallsAndIsConnectedIsNotGone()
    {
        using var one = new TestNode(1);
        using var two = new TestNode(2);
        TestNode.Join(one, two);
        await one.WhenCalledByAsync(two);
        await two.WhenCalledByAsync(one);
        var refused = 0;
        two.Wrap = channel =>
        {
            _ = Interlocked.Increment(ref refused);
            channel.Close();
            return channel;
        };
        two.BreakAccepted();
        Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref refused) > 2, TimeSpan.FromMinutes(1)));
        Assert.Empty(one.Sink.Gone);
    }

    [Fact]
    public async Task ASendOnAClosedSocketIsReportedInPlainWords()
    {
        ClosingChannel? accepted = null;
        using var one = new TestNode(1, wrap: channel => accepted ??= new ClosingChannel(channel));
        using var two = new TestNode(2);
        two.Transport.SetPeers(new Dictionary<ulong, string> { [1] = one.Address });
        await one.WhenCalledByAsync(two);
        one.StopListening();
        accepted!.IsDisposed = true;
        Assert.True(SpinWait.SpinUntil(() => one.Notices.Any(IsLoss), TestNode.Patience));
        Assert.Equal("the connection was closed", one.Notices.First(IsLoss).Detail);

        static bool IsLoss(PeerNotice notice) => notice.Kind == PeerNoticeKind.Disconnected;
    }

    [Fact]
    public async Task AConnectionThatAFirewallDropsMakesWayForTheOtherOne()
    {
        var firewall = new Firewall();
        using var one = new TestNode(1, configure: Quick, wrap: channel => new FilteredChannel(channel, firewall));
        using var two = new TestNode(2, configure: Quick);
        TestNode.Join(one, two);
        await one.WhenCalledByAsync(two);
        await two.WhenCalledByAsync(one);
        var before = one.Sink.All.Count;
        firewall.Drops = true;

        _ = await one.Sink.WaitAsync<Told.Connected>(from: before);
        one.Transport.Send(new Message { Type = MessageType.Heartbeat, To = 2, Term = 1 });
        one.Transport.Flush();
        _ = await two.Sink.WaitAsync<Told.Got>();

        static TransportOptions Quick(TransportOptions options) =>
            options with { PingInterval = TimeSpan.FromMilliseconds(20), SilentIntervalsMax = int.MaxValue };
    }

    private sealed class Firewall
    {
        public volatile bool Drops;
    }

    private sealed class FilteredChannel(PeerChannel inner, Firewall firewall) : WrappedChannel(inner)
    {
        public override int TrySend(ReadOnlySpan<byte> bytes) => firewall.Drops ? bytes.Length : base.TrySend(bytes);

        public override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) =>
            firewall.Drops ? ValueTask.CompletedTask : base.SendAsync(bytes, cancellation);

        public override async ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
        {
            int count;
            do
            {
                count = await base.ReceiveAsync(buffer, cancellation);
            }
            while (count > 0 && firewall.Drops);
            return count;
        }
    }

    private sealed class ClosingChannel(PeerChannel inner) : WrappedChannel(inner)
    {
        public volatile bool IsDisposed;

        public override int TrySend(ReadOnlySpan<byte> bytes) =>
            IsDisposed ? throw new IOException("the connection was closed", new ObjectDisposedException("socket")) : base.TrySend(bytes);
    }
}
