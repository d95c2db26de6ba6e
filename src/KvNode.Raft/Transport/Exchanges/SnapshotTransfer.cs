namespace KvNode.Raft.Transport;

/// <summary>The receiving end of <see cref="SnapshotSender"/>.</summary>
internal static class SnapshotTransfer
{
    /// <summary>The flag of a streamed offer, and of the answer that takes it. ON THE WIRE.</summary>
    private const byte StreamedFlag = 1;

    private static readonly PooledFrameMemory Memory = new();

    public static byte Flags(in SnapshotOffer offer) => offer.IsStreamed ? StreamedFlag : default;

    public static FrameSlots Slots(in SnapshotOffer offer) => FrameSlots.Of(
        offer.Term,
        offer.Position.Term,
        offer.Position.Index,
        offer.IsStreamed ? 0 : (ulong)offer.SizeBytes,
        (ulong)offer.Id,
        (ulong)(offer.Id >> 64),
        offer.IsStreamed ? (ulong)offer.SizeBytes : 0);

    /// <summary>Serves one connection. Holds one chunk in memory at a time. A sender that falls silent is not waited for: what
    /// it has sent is kept for its next connection, but another's transfer may begin.</summary>
    public static async Task ReceiveAsync(
        PeerChannel channel, IPeerSink sink, ulong from, TransportOptions options, CancellationToken stopping)
    {
        using var watch = new SilenceWatch(options, stopping);
        using var exchange = new FrameExchange(channel, Memory, TransportLimits.ChunkBytes, watch);
        SnapshotOffer offer;
        using (var time = new CancellationTokenSource(options.HandshakeTimeout, options.Time))
        using (var either = CancellationTokenSource.CreateLinkedTokenSource(watch.Token, time.Token))
        {
            var (header, payload) = await exchange.ReceiveAsync(FrameType.Offer, FrameType.Offer, either.Token);
            offer = Offer(in header, payload?.Memory.ToArray() ?? []);
            payload?.Release();
        }

        var receiver = sink.OnSnapshotOffer(from, offer, out var refusal);
        if (receiver is null)
        {
            await SendVerdictAsync(exchange, refusal, watch.Token);
            return;
        }

        // Let go of before the sender hears the outcome: its next snapshot finds nothing of this one in its way.
        SnapshotVerdict verdict;
        await using (receiver)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(watch.Token, receiver.Displaced);
            await ReceiveContentAsync(exchange, receiver, offer, either.Token);
            verdict = await receiver.CompleteAsync(stopping);
        }

        await SendVerdictAsync(exchange, verdict, watch.Token);
    }

    private static SnapshotOffer Offer(in PeerFrameHeader header, byte[] meta)
    {
        var isStreamed = header.Flags == StreamedFlag;
        var size = (long)header.Slots[isStreamed ? 6 : 3];
        return size < 0
            ? throw new PeerProtocolException("a snapshot of impossible size")
            : new SnapshotOffer(new EntryId(header.Slots[1], header.Slots[2]), header.Slots[0], new UInt128(header.Slots[5], header.Slots[4]), size, meta)
            {
                IsStreamed = isStreamed,
            };
    }

    private static async Task ReceiveContentAsync(
        FrameExchange exchange, ISnapshotReceiver receiver, SnapshotOffer offer, CancellationToken stopping)
    {
        var sizeBytes = offer.IsStreamed ? long.MaxValue : offer.SizeBytes;
        var have = receiver.HaveBytes;
        Invariant.Check(have >= 0 && have <= sizeBytes);
        await exchange.SendAsync(FrameType.Resume, Flags(offer), FrameSlots.Of((ulong)have), default, stopping);
        while (true)
        {
            var (header, payload) = await exchange.ReceiveAsync(FrameType.Chunk, FrameType.Done, stopping);
            try
            {
                var bytes = payload?.Memory ?? default;
                var isDone = header.Type == FrameType.Done;
                var end = offer.IsStreamed ? (long)header.Slots[0] : sizeBytes;
                if (isDone ? have != end : header.Slots[0] != (ulong)have || bytes.Length > sizeBytes - have)
                {
                    throw new PeerProtocolException("a piece of a snapshot that does not continue it");
                }

                if (isDone)
                {
                    return;
                }

                if (offer.IsStreamed)
                {
                    receiver.Expect((long)header.Slots[1]);
                }

                await receiver.WriteAsync(have, bytes, stopping);
                have += bytes.Length;
            }
            finally
            {
                payload?.Release();
            }
        }
    }

    private static ValueTask SendVerdictAsync(FrameExchange exchange, SnapshotVerdict verdict, CancellationToken stopping) =>
        exchange.SendAsync(FrameType.Verdict, (byte)verdict, default, default, stopping);
}
