using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>What a large message does to the small ones beside it, and payloads that travel ahead of the messages that need them.</summary>
public sealed class LargePayloadTests
{
    private const int LargeBytes = 64 << 20;

    [Fact]
    public async Task HeartbeatsPassALargeAppendAndAppendsKeepTheirOrder()
    {
        var gate = new SlowGate();
        using var one = new TestNode(1);
        using var two = new TestNode(2, wrap: channel => new SlowChannel(channel, gate));
        one.Transport.SetPeers(new Dictionary<ulong, string> { [2] = two.Address });
        _ = await one.Sink.WaitAsync<Told.Connected>();

        one.Transport.Send(PeerTransportTests.Append(1, 2, 1, new byte[LargeBytes]));
        one.Transport.Send(PeerTransportTests.Append(1, 2, 2, new byte[10]));
        one.Transport.Flush();
        for (var i = 0; i < 10; i++)
        {
            one.Transport.Send(new Message { Type = MessageType.Heartbeat, To = 2, Term = 1, ReadRound = (ulong)i });
            one.Transport.Flush();
            _ = await two.Sink.WaitAsync<Told.Got>(got => got.Message.Type == MessageType.Heartbeat && got.Message.ReadRound == (ulong)i);
        }

        Assert.DoesNotContain(two.Sink.All, static told => told is Told.Got { Message.Type: MessageType.Append });
        gate.Open();
        _ = await two.Sink.WaitAsync<Told.Got>(static got => got.Payloads is [{ Length: 10 }]);
        var appends = two.Sink.All.OfType<Told.Got>().Where(static got => got.Message.Type == MessageType.Append);
        Assert.Equal([LargeBytes, 10], appends.Select(static got => got.Payloads[0].Length));
    }

    [Fact]
    public async Task APayloadThatWasSentAheadIsNotSentAgain()
    {
        var bytes = 0L;
        using var one = new TestNode(1, wrap: channel => new CountedChannel(channel, count => Interlocked.Add(ref bytes, count)));
        using var two = new TestNode(2);
        using var three = new TestNode(3);
        TestNode.Join(one, two, three);
        await one.WhenCalledByAsync(two);
        await three.WhenCalledByAsync(two);
        await three.WhenCalledByAsync(one);
        await two.WhenCalledByAsync(one);
        await two.WhenCalledByAsync(three);
        await one.WhenCalledByAsync(three);

        // One sends it to both. Two, which leads, hears from three that it has it.
        var payload = Payload(1);
        await SendAheadAsync(one, payload, () =>
            one.Transport.IsHeldBy(2, payload) && one.Transport.IsHeldBy(3, payload) && two.Transport.IsHeldBy(3, payload));

        _ = Interlocked.Exchange(ref bytes, 0);
        Assert.True(one.Transport.SendForward(2, 1, 1, 1, payload.Body));
        one.Transport.Flush();
        var forward = await two.Sink.WaitAsync<Told.Forward>();
        Assert.True(payload.Body.Span.SequenceEqual(forward.Payload));

        payload = payload.WithHead(new byte[LargePayload.HeadBytes]);
        one.Transport.Send(PeerTransportTests.Append(1, 2, 1, payload.Memory));
        one.Transport.Flush();
        var got = await two.Sink.WaitAsync<Told.Got>(static got => got.Message.Type == MessageType.Append);
        Assert.True(payload.Memory.Span.SequenceEqual(got.Payloads[0]));
        Assert.Equal(EntryKind.Normal, got.Message.Entries.Span[0].Kind);
        Assert.InRange(Volatile.Read(ref bytes), 1, 100_000);
    }

    [Fact]
    public async Task APeerThatLostThePayloadGetsTheBytes()
    {
        using var one = new TestNode(1);
        var two = new TestNode(2);
        TestNode.Join(one, two);
        await one.WhenCalledByAsync(two);
        var payload = Payload(1);
        await SendAheadAsync(one, payload, () => one.Transport.IsHeldBy(2, payload));
        two.Dispose();

        using var again = new TestNode(2, incarnation: 2);
        TestNode.Join(one, again);
        await again.WhenCalledByAsync(one);
        while (!again.Sink.All.Any(static told => told is Told.Forward))
        {
            _ = one.Transport.SendForward(2, 1, 1, 1, payload.Body);
            one.Transport.Flush();
            await Task.Delay(20);
        }

        var forward = await again.Sink.WaitAsync<Told.Forward>();
        Assert.True(payload.Body.Span.SequenceEqual(forward.Payload));
    }

    /// <summary>One's own way out does not change when the connection breaks on which the answer was, so it sends nothing again.</summary>
    [Fact]
    public async Task AnAnswerThatWasLostWithAConnectionIsGivenAgain()
    {
        var isLost = false;
        using var one = new TestNode(1);
        using var two = new TestNode(2, wrap: channel => new LosingChannel(channel, () => Volatile.Read(ref isLost)));
        TestNode.Join(one, two);
        await one.WhenCalledByAsync(two);
        await two.WhenCalledByAsync(one);

        Volatile.Write(ref isLost, true);
        var payload = Payload(1);
        one.Transport.SendAhead(2, payload, oldest: 1);
        one.Transport.Flush();
        while (!two.Transport.IsHeldBy(1, payload))
        {
            await Task.Delay(5);
        }

        Assert.False(one.Transport.IsHeldBy(2, payload));
        Volatile.Write(ref isLost, false);
        two.BreakAccepted();
        _ = await one.Sink.WaitAsync<Told.Holds>();
        Assert.True(one.Transport.IsHeldBy(2, payload));
    }

    [Fact]
    public void APayloadOutlastsItsOwnersUseAndTheReferencesToIt()
    {
        var shelf = new PayloadShelf();
        var first = Payload(1, 100);
        shelf.Add(first, oldest: 1);
        var reference = PayloadShelf.ReferenceTo(first);
        Assert.Same(first, shelf.Find(reference).Payload);

        shelf.NoteHolder(3, first.Id);
        shelf.Add(Payload(2, PayloadShelf.GraceBytes / 2), oldest: 2);
        Assert.True(shelf.IsHeldBy(3, first.Id));
        shelf.Add(Payload(3, PayloadShelf.GraceBytes / 2), oldest: 3);
        Assert.False(shelf.IsHeldBy(3, first.Id));
        Assert.Same(first, shelf.Find(reference).Payload);
        shelf.Add(Payload(4, 100), oldest: 4);
        _ = Assert.Throws<PeerProtocolException>(() => shelf.Find(reference));
        _ = Assert.Throws<PeerProtocolException>(() => shelf.Find("short"u8));
    }

    [Fact]
    public void AReferenceThatMissesIsFollowedByTheBytesOnTheSameConnection()
    {
        var pair = ConnectionPair.Greeted();
        var payload = Payload(1).WithHead(new byte[LargePayload.HeadBytes]);
        var append = PeerTransportTests.Append(1, 2, 1, payload.Memory);
        pair.One.Shelf.NoteHolder(2, payload.Id);
        var shortened = pair.One.Shelf.Shorten(in append);
        _ = pair.One.Connection.Send(in shortened);
        _ = pair.Carry();
        Assert.Equal(new Told.Unreachable(2), Assert.Single(pair.One.Sink.All));

        _ = pair.One.Connection.Send(pair.One.Shelf.Shorten(in append));
        _ = pair.Carry();
        Assert.True(payload.Memory.Span.SequenceEqual(Assert.Single(pair.Two.Payloads)));
    }

    /// <summary>The queue would take all memory when a client writes faster than a member's link carries.</summary>
    [Fact]
    public void ASlowLinkDoesNotCarryPayloadsThatAreOver()
    {
        const int bytes = 1 << 20;
        using var queue = new SendQueue(TimeProvider.System);
        for (var number = 1ul; number <= 20; number++)
        {
            queue.AddAhead(Payload(number, bytes), oldest: Math.Max(2, number) - 1);
            queue.Refill();
        }

        // The first was on its way already, and the last two are in use.
        var sent = 0ul;
        var buffer = new SendBuffer();
        while (queue.IsReady)
        {
            queue.Take(ref buffer);
            sent += (ulong)buffer.Length;
            buffer.Clear();
            queue.Confirm(sent);
            queue.Refill();
        }

        Assert.InRange(sent, 3ul * bytes, 4ul * bytes);
    }

    /// <summary>As the driver does: again, when a connection was lost meanwhile.</summary>
    private static async Task SendAheadAsync(TestNode from, LargePayload payload, Func<bool> isHeld)
    {
        for (var i = 0; !isHeld(); i++)
        {
            if (i % 500 == 0)
            {
                from.Transport.SendAhead(2, payload, oldest: 1);
                from.Transport.SendAhead(3, payload, oldest: 1);
                from.Transport.Flush();
            }

            await Task.Delay(5);
        }
    }

    /// <summary>A new leader may take a proposal into the log again, while the first entry is still there with its own stamp.</summary>
    [Fact]
    public void ASecondEntryOfAPayloadLeavesTheFirstAsItIs()
    {
        var payload = Payload(1, 100);
        var first = payload.WithHead(new byte[LargePayload.HeadBytes]);
        var before = first.Memory.ToArray();
        var second = payload.WithHead([.. Enumerable.Repeat((byte)1, LargePayload.HeadBytes)]);
        Assert.Equal(before, first.Memory.ToArray());
        Assert.Equal(first.Body.ToArray(), second.Body.ToArray());
        Assert.Equal(1, second.Head[0]);
        Assert.Same(first, payload.WithHead(before.AsSpan(0, LargePayload.HeadBytes)));
    }

    private static LargePayload Payload(ulong number, int bytes = 1 << 20)
    {
        var body = new byte[bytes];
        new Random(5).NextBytes(body);
        var payload = LargePayload.Of(body);
        payload.Id = new PayloadId(1, 1, number);
        return payload;
    }

    /// <summary>Lets little through at a time until it is opened.</summary>
    private sealed class SlowGate
    {
        private volatile bool _isOpen;

        public bool IsOpen => _isOpen;

        public void Open() => _isOpen = true;
    }

    private sealed class SlowChannel(PeerChannel inner, SlowGate gate) : WrappedChannel(inner)
    {
        public override async ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation)
        {
            if (!gate.IsOpen)
            {
                await Task.Delay(1, cancellation);
                buffer = buffer[..Math.Min(buffer.Length, 16 * 1024)];
            }

            return await base.ReceiveAsync(buffer, cancellation);
        }
    }

    /// <summary>What it is given to send does not arrive.</summary>
    private sealed class LosingChannel(PeerChannel inner, Func<bool> isLost) : WrappedChannel(inner)
    {
        public override int TrySend(ReadOnlySpan<byte> bytes) => isLost() ? bytes.Length : base.TrySend(bytes);
    }

    private sealed class CountedChannel(PeerChannel inner, Action<int> count) : WrappedChannel(inner)
    {
        public override int TrySend(ReadOnlySpan<byte> bytes)
        {
            var sent = base.TrySend(bytes);
            count(sent);
            return sent;
        }

        public override ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
        {
            count(bytes.Length);
            return base.SendAsync(bytes, cancellation);
        }
    }
}
