using System.Globalization;
using System.Text;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>When a connection compresses, and that the same bytes arrive.</summary>
public sealed class LinkCompressionTests
{
    private readonly Random _random = new(1);

    [Theory]
    [InlineData(PeerCompression.Auto, PeerCompression.Auto, 500, false, false)]
    [InlineData(PeerCompression.Auto, PeerCompression.Auto, 501, false, true)]
    [InlineData(PeerCompression.Auto, PeerCompression.Auto, 0, true, true)]
    [InlineData(PeerCompression.Always, PeerCompression.Auto, 0, false, true)]
    [InlineData(PeerCompression.Always, PeerCompression.Never, 50_000, true, false)]
    [InlineData(PeerCompression.Never, PeerCompression.Auto, 50_000, true, false)]
    public void BothDirectionsAreCompressedIfOneEndWantsItAndBothAllowIt(PeerCompression one, PeerCompression two, int microseconds, bool isInOtherZone, bool isOn)
    {
        var pair = new ConnectionPair(new ConnectionEnd(1, one), new ConnectionEnd(2, two, microseconds) { IsInOtherZone = isInOtherZone });
        pair.Ping();
        Assert.Equal(isOn, Append(pair, Text(10_000)) < 10_000);
        Assert.Equal(isOn ? CompressionState.On : CompressionState.Off, pair.Two.Connection.Compression);
    }

    [Fact]
    public void AFrameRefersToEarlierOnes()
    {
        var pair = ConnectionPair.Greeted(PeerCompression.Always);
        var bytes = Noise(5000);
        Assert.InRange(Append(pair, bytes), 5000, 5300);
        _ = pair.One.Connection.SendForward(1, 1, 1, bytes);
        Assert.InRange(pair.Carry(), 1, 200);
        Assert.Equal(bytes, pair.Two.Sink.All.OfType<Told.Forward>().Single().Payload);
    }

    [Theory]
    [InlineData(1000)]
    [InlineData(100_000)]
    public void DataThatDoesNotShrinkPausesIt(int bytes)
    {
        var pair = ConnectionPair.Greeted(PeerCompression.Always);
        Assert.Equal(CompressionState.Paused, After(PieceCompressor.TrialBytes, Noise));
        Assert.True(Append(pair, Text(bytes)) > bytes);
        Assert.Equal(CompressionState.On, After(PieceCompressor.PauseBytes, Text));
        Assert.True(Append(pair, Text(bytes)) < bytes / 2);

        CompressionState After(int total, Func<int, byte[]> make)
        {
            for (var sent = 0; sent < total; sent += bytes)
            {
                _ = Append(pair, make(bytes));
            }

            return pair.One.Connection.Compression;
        }
    }

    [Fact]
    public void FramesOfAllSizesArriveInOrderWhileItGoesOnAndOff()
    {
        var pair = ConnectionPair.Greeted();
        var sent = new List<byte[]>();
        var states = new HashSet<CompressionState>();
        for (var i = 0; i < 1500; i++)
        {
            // Some frames end a few bytes into a piece.
            var bytes = i % 10 == 0 ? SendQueue.PieceBytes - 115 + _random.Next(20) : _random.Next(1 << _random.Next(19));
            sent.Add(_random.Next(10) == 0 ? Noise(bytes) : Text(bytes));
            Assert.Equal(SendResult.Taken, pair.One.Connection.Send(PeerTransportTests.Append(1, 2, 1, sent[^1])));
            if (_random.Next(8) == 0)
            {
                pair.Two.IsInOtherZone = _random.Next(4) > 0;
                pair.Ping();
                _ = states.Add(pair.One.Connection.Compression);
            }
        }

        _ = pair.Carry();
        Assert.Equal(3, states.Count);
        Assert.Equal(sent.Select(static bytes => Crc32C.Of(bytes)), pair.Two.Payloads.Select(static bytes => Crc32C.Of(bytes)));
    }

    /// <summary>Heartbeats wait for the connection's lock meanwhile.</summary>
    [Fact]
    public void ALargeFrameThatShrinksWellIsCompressedInSteps()
    {
        const int bytes = 32 << 20;
        var pair = ConnectionPair.Greeted(PeerCompression.Always);
        _ = pair.One.Connection.Send(PeerTransportTests.Append(1, 2, 1, new byte[bytes]));
        Assert.InRange(pair.One.Connection.QueuedBytes, bytes - (6 << 20), bytes);
        _ = pair.Carry();
        Assert.Equal(bytes, Assert.Single(pair.Two.Payloads).Length);
    }

    [Theory]
    [InlineData("")]
    [InlineData("F0")]
    [InlineData("1041FF7F504141414141")]
    public void ABrokenBlockEndsTheConnection(string block)
    {
        var pair = ConnectionPair.Greeted();
        _ = pair.One.Connection.Send(FrameType.CompressedPiece, flags: 0, default, Convert.FromHexString(block));
        Assert.Equal("a piece that cannot be decompressed", Assert.Throws<PeerProtocolException>(() => pair.Carry()).Message);
    }

    [Fact]
    public async Task APeerOnLoopbackIsNearHoweverLateItAnswers()
    {
        using var one = new TestNode(1);
        using var two = new TestNode(2, wrap: static channel => new LateChannel(channel));
        var hello = new PeerHello(one.Options.Identity, PeerPurpose.Messages, two.Id);
        var (channel, _) = await new PeerDialer(one.Options).CallAsync(two.Address, hello, TestContext.Current.CancellationToken);
        channel.Close();
        Assert.InRange(channel.RoundTrip, TimeSpan.FromTicks(1), TransportLimits.NearRoundTripMax);
    }

    private static long Append(ConnectionPair pair, byte[] payload)
    {
        _ = pair.One.Connection.Send(PeerTransportTests.Append(1, 2, 1, payload));
        var bytes = pair.Carry();
        Assert.True(payload.AsSpan().SequenceEqual(((Told.Got)pair.Two.Sink.All[^1]).Payloads[0]));
        return bytes;
    }

    private byte[] Noise(int length)
    {
        var bytes = new byte[length];
        _random.NextBytes(bytes);
        return bytes;
    }

    private byte[] Text(int length)
    {
        var text = new StringBuilder();
        while (text.Length < length)
        {
            _ = text.Append("{\"currency\":\"EUR\",\"in_stock\":true,\"amount\":").Append(CultureInfo.InvariantCulture, $"{_random.Next(10_000)}}}");
        }

        return Encoding.ASCII.GetBytes(text.ToString(0, length));
    }

    private sealed class LateChannel(PeerChannel inner) : WrappedChannel(inner)
    {
        public override async ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
        {
            await Task.Delay(20, cancellation);
            return await base.ReceiveAsync(buffer, cancellation);
        }
    }
}
