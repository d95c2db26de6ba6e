namespace KvNode.Raft.Transport;

/// <summary>
/// Brings one snapshot to one peer, over as many connections as it takes; on each:
/// <code>
/// sender:    Offer                    Chunk Chunk ... Done
/// receiver:          Resume | Verdict                      Verdict
/// </code>
/// </summary>
/// <param name="livesElsewhere">Whether the peer's other connections show that it lives. Then it may take its time: it installs what
/// it has, or another transfer comes first. If not, silence ends the connection.</param>
internal sealed class SnapshotSender(
    TransportOptions options, SnapshotOffer offer, ISnapshotSource source, Func<bool> livesElsewhere)
{
    private static readonly PooledFrameMemory Memory = new();

    /// <summary>Bytes that the receiver has, as it said last.</summary>
    public long ReceivedBytes { get; private set; } = -1;

    private long EndBytes => offer.IsStreamed ? long.MaxValue : offer.SizeBytes;

    /// <summary>One connection's worth of it.</summary>
    /// <exception cref="IOException">The connection broke, or the source cannot be read.</exception>
    public async Task<SnapshotVerdict> SendAsync(PeerChannel channel, CancellationToken cancellation)
    {
        Invariant.Check(offer.Meta.Length <= TransportLimits.ControlBytesMax);
        using var watch = new SilenceWatch(options, cancellation, livesElsewhere);
        using var exchange = new FrameExchange(channel, Memory, TransportLimits.ControlBytesMax, watch);
        return await SendAsync(exchange, watch.Token);
    }

    private async Task<SnapshotVerdict> SendAsync(FrameExchange exchange, CancellationToken cancellation)
    {
        await exchange.SendAsync(FrameType.Offer, SnapshotTransfer.Flags(offer), SnapshotTransfer.Slots(offer), offer.Meta, cancellation);
        var (resume, nothing) = await exchange.ReceiveAsync(FrameType.Resume, FrameType.Verdict, cancellation);
        nothing?.Release();
        if (resume.Type == FrameType.Verdict)
        {
            return Verdict(resume);
        }

        var offset = (long)resume.Slots[0];
        if (offset < 0 || offset > EndBytes)
        {
            throw new PeerProtocolException("it has more of the snapshot than there is");
        }

        ReceivedBytes = offset;
        var size = await SendContentAsync(exchange, offset, cancellation);
        await exchange.SendAsync(FrameType.Done, flags: 0, FrameSlots.Of((ulong)size), default, cancellation);
        var (verdict, none) = await exchange.ReceiveAsync(FrameType.Verdict, FrameType.Verdict, cancellation);
        none?.Release();
        return Verdict(verdict);
    }

    private static SnapshotVerdict Verdict(in PeerFrameHeader header) =>
        (SnapshotVerdict)header.Flags is var verdict and >= SnapshotVerdict.Installed and <= SnapshotVerdict.NeedsSize
            ? verdict
            : throw new PeerProtocolException("an unknown verdict");

    /// <returns>The content's length.</returns>
    private async Task<long> SendContentAsync(FrameExchange exchange, long offset, CancellationToken cancellation)
    {
        // Not from a pool: a read may still fill it when the connection has broken.
        var frame = GC.AllocateUninitializedArray<byte>(PeerFrameHeader.Bytes + TransportLimits.ChunkBytes);
        while (offset < EndBytes)
        {
            var wanted = (int)Math.Min(TransportLimits.ChunkBytes, EndBytes - offset);
            var reading = source.ReadAsync(offset, frame.AsMemory(PeerFrameHeader.Bytes, wanted), cancellation).AsTask();
            while (offer.IsStreamed && !await EndsSoonAsync(reading))
            {
                // The state is slow to read. The receiver would take silence for a sender that hangs.
                await exchange.SendAsync(FrameType.Chunk, flags: 0, Slots(offset), default, cancellation);
            }

            var read = await reading;
            if (read <= 0)
            {
                return offer.IsStreamed ? offset : throw new IOException("the snapshot's file is shorter than it was");
            }

            await exchange.SendInPlaceAsync(FrameType.Chunk, flags: 0, Slots(offset), frame.AsMemory(0, PeerFrameHeader.Bytes + read), cancellation);
            offset += read;
        }

        return offset;
    }

    private FrameSlots Slots(long offset) => FrameSlots.Of((ulong)offset, (ulong)source.TotalBytes);

    private async Task<bool> EndsSoonAsync(Task reading)
    {
        await reading.WaitAsync(options.PingInterval, options.Time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return reading.IsCompleted;
    }
}
