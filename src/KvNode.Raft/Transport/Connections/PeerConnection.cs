using System.Buffers;
using System.Text;
using KvNode.Raft.Core;

namespace KvNode.Raft.Transport;

/// <summary>The result of a send.</summary>
internal enum SendResult
{
    /// <summary>It waits for the next <see cref="PeerConnection.Flush"/>.</summary>
    Taken,

    /// <summary>Too much waits already.</summary>
    Full,

    /// <summary>The connection is over.</summary>
    Closed,
}

/// <summary>
/// One connection that has passed its handshake and carries messages, both ways. Sending: any thread. Receiving: one loop,
/// which never waits for the sending side, so two nodes that both have full socket buffers still drain each other.
/// </summary>
#pragma warning disable CA1001 // Close frees the sending side, and the receiving loop frees its own
internal sealed class PeerConnection(PeerChannel channel, PeerIdentity peer, bool isAccepted, TransportOptions options, PayloadShelf payloads)
#pragma warning restore CA1001
{
    /// <summary>Votes, heartbeats, responses that may wait beside what the window lets through. They are few and small.</summary>
    private const int SmallBytesMax = 1 << 20;

    private readonly Lock _lock = new();

    // Under the lock, but for _sending, which belongs to whoever has set _isSending.
    private readonly SendQueue _waiting = new(options.Time);
    private SendBuffer _sending = new();
    private bool _isSending;
    private long _oversized;
    private bool _isClosed;

    private int _sent;
    private bool _hasWaiting;
    private int _silentIntervals;

    // Pings that have come, and how many the link's other connection had when this one fell silent.
    private int _pings;
    private int _pingsBeside;
    private LogEntry[] _entries = new LogEntry[16];

    // The receiving loop's.
    private readonly FrameReader?[] _pieces = new FrameReader?[2];
    private PieceDecompressor? _decompressor;
    private ulong _received;
    private ulong _confirmed;

    /// <summary>Of <see cref="FrameType.Forward"/>.</summary>
    private const byte ReferenceFlag = 1;

    public PeerIdentity Peer { get; } = peer;

    /// <summary>Told of each large payload that has arrived whole. Set before anything is received.</summary>
    public Action<PayloadId> PayloadArrived { get; init; } = static _ => { };

    /// <summary>The link's: a forward leaves on one connection, and its Append comes on the other.</summary>
    public KeptForwards Kept { get; init; } = new();

    /// <inheritdoc cref="Kept"/>
    public ForwardGaps Gaps { get; init; } = new(peer.NodeId);

    /// <inheritdoc cref="PeerChannel.RoundTrip"/>
    public TimeSpan RoundTrip { get; init; }

    /// <summary>Of the sending side. It is read without the lock.</summary>
    public CompressionState Compression => _waiting.Compression;

    /// <summary>The peer called this node, and not this node the peer.</summary>
    public bool IsAccepted { get; } = isAccepted;

    /// <summary>The last greeting was taken, so messages may follow. Only within a turn.</summary>
    public bool IsGreeted { get; set; }

    /// <summary>Why it ended; null while it has not or when the other end just finished.</summary>
    public string? EndReason { get; private set; }

    /// <summary>Something has come within the last few ping intervals.</summary>
    public bool IsHeard => Volatile.Read(ref _silentIntervals) <= TransportLimits.LatePingsMax;

    public long QueuedBytes
    {
        get
        {
            lock (_lock)
            {
                return Queued;
            }
        }
    }

    // Under the lock. A buffer under way counts in full until the socket has taken all of it.
    private long Queued => _waiting.Bytes + _sending.Length - Volatile.Read(ref _sent);

    private PingOffers Offers => options.Compression switch
    {
        PeerCompression.Never => PingOffers.None,
        PeerCompression.Auto when RoundTrip <= TransportLimits.NearRoundTripMax && !options.IsInOtherZone(Peer.NodeId) => PingOffers.AllowsCompression,
        _ => PingOffers.AllowsCompression | PingOffers.WantsCompression,
    };

    public SendResult Send(in Message message)
    {
        var bytes = Gaps.IsEmpty || message.Type != MessageType.Append ? 0 : MessageCodec.PayloadBytes(in message);
        if (bytes is 0 or > ForwardGaps.AppendBytesMax)
        {
            return Encode(in message);
        }

        var room = ArrayPool<byte>.Shared.Rent((int)bytes);
        var rented = ArrayPool<LogEntry>.Shared.Rent(message.Entries.Length);
        var entries = rented.AsMemory(0, message.Entries.Length);
        message.Entries.CopyTo(entries);
        Gaps.Shorten(entries.Span, Peer.Incarnation, room);
        var result = Encode(message with { Entries = entries });
        entries.Span.Clear();
        ArrayPool<LogEntry>.Shared.Return(rented);
        ArrayPool<byte>.Shared.Return(room);
        return result;
    }

    public SendResult SendForward(ulong term, ulong incarnation, ulong sequence, ReadOnlyMemory<byte> proposal)
    {
        if (LargePayload.TryGet(proposal, out var large) && payloads.IsHeldBy(Peer.NodeId, large.Id))
        {
            return Send(FrameType.Forward, ReferenceFlag, FrameSlots.Of(term, incarnation, sequence), PayloadShelf.ReferenceTo(large));
        }

        var isKept = Kept.TryKeep(sequence, proposal.Span);
        return Send(FrameType.Forward, flags: 0, FrameSlots.Of(term, incarnation, sequence, isKept ? 1UL : 0), proposal.Span);
    }

    private SendResult Encode(in Message message)
    {
        var payloadBytes = MessageCodec.PayloadBytes(in message);
        Invariant.Check(payloadBytes <= options.PayloadBytesMax);
        var bytes = PeerFrameHeader.Bytes + (int)payloadBytes;
        var isOrdered = message.Type == MessageType.Append;
        lock (_lock)
        {
            var result = Admit(bytes, isOrdered);
            if (result == SendResult.Taken)
            {
                MessageCodec.Encode(in message, isOrdered ? _waiting.AddOrdered(bytes) : _waiting.AddSmall(bytes));
                Refill();
            }

            return result;
        }
    }

    public SendResult Send(FrameType type, byte flags, in FrameSlots slots, ReadOnlySpan<byte> payload)
    {
        Invariant.Check(payload.Length <= options.PayloadBytesMax);
        var bytes = PeerFrameHeader.Bytes + payload.Length;
        var isOrdered = type is FrameType.Forward or FrameType.Note;
        lock (_lock)
        {
            var result = Admit(bytes, isOrdered);
            if (result == SendResult.Taken)
            {
                var frame = isOrdered ? _waiting.AddOrdered(bytes) : _waiting.AddSmall(bytes);
                payload.CopyTo(frame[PeerFrameHeader.Bytes..]);
                PeerFrameHeader.Seal(frame, type, flags, in slots);
                Refill();
            }

            return result;
        }
    }

    /// <summary>A greeting does not wait for the window as other notes do, because a vote would overtake it there.</summary>
    public SendResult SendGreeting(ReadOnlySpan<byte> greeting)
    {
        var bytes = PeerFrameHeader.Bytes + greeting.Length;
        lock (_lock)
        {
            var result = Admit(bytes, isOrdered: false);
            if (result == SendResult.Taken)
            {
                var frame = _waiting.AddCounted(bytes);
                greeting.CopyTo(frame[PeerFrameHeader.Bytes..]);
                PeerFrameHeader.Seal(frame, FrameType.Note, (byte)NoteKind.Greeting, default);
                Refill();
            }

            return result;
        }
    }

    /// <summary>Says that this node has a large payload.</summary>
    public SendResult SendHolds(PayloadId id) =>
        Send(FrameType.Holds, flags: 0, FrameSlots.Of(id.Owner, id.Incarnation, id.Number), payload: []);

    /// <summary>Sends a payload when nothing else wants to leave.</summary>
    public void SendAhead(LargePayload payload, ulong oldest)
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                _waiting.AddAhead(payload, oldest);
                Refill();
            }
        }
    }

    /// <summary>Sends what waits, as far as the socket takes it at once; the rest follows when it can.</summary>
    public void Flush()
    {
        if (!Volatile.Read(ref _hasWaiting) || !TryBegin())
        {
            return;
        }

        try
        {
            do
            {
                _sent = channel.TrySend(_sending.Span);
                if (_sent < _sending.Length)
                {
                    _ = SendRestAsync();
                    return;
                }
            }
            while (GoOn());
        }
        catch (IOException failure)
        {
            EndSending(failure);
        }
    }

    /// <summary>Delivers what arrives until the connection ends.</summary>
    /// <exception cref="PeerProtocolException">The other end sent what no peer sends.</exception>
    /// <exception cref="IOException">The connection broke.</exception>
    public async Task DeliverAllAsync(IPeerSink sink)
    {
        using var reader = new FrameReader(options.Memory, options.PayloadBytesMax);
        try
        {
            await DeliverFramesAsync(sink, reader);
        }
        finally
        {
            Array.ForEach(_pieces, static pieces => pieces?.Dispose());
            _decompressor?.Dispose();
        }
    }

    private async Task DeliverFramesAsync(IPeerSink sink, FrameReader reader)
    {
        while (true)
        {
            while (reader.TryTake(out var header, out var payload))
            {
                Count(in header);
                Deliver(sink, in header, payload);
            }

            Confirm();
            sink.OnDelivered();

            var received = await channel.ReceiveAsync(reader.Room, CancellationToken.None);
            if (received == 0)
            {
                return;
            }

            Volatile.Write(ref _silentIntervals, 0);
            reader.Received(received);
        }
    }

    /// <summary>Once in each ping interval: shows that this end lives, and looks whether the other does.</summary>
    /// <remarks>Silence is counted in intervals and not by the clock: a node that was stopped for a while must not take its
    /// own sleep for its peers' silence.</remarks>
    public void Tick()
    {
        if (Interlocked.Increment(ref _silentIntervals) > options.SilentIntervalsMax)
        {
            Close($"nothing came for {options.SilentIntervalsMax} times {options.PingInterval.TotalMilliseconds} ms");
            return;
        }

        Ping();

        // Also sends what somebody forgot to flush.
        Flush();
    }

    /// <summary>The first frame of a connection, and one in each interval.</summary>
    public void Ping() => _ = Send(FrameType.Ping, (byte)Offers, default, payload: []);

    /// <summary>After each <see cref="Tick"/>. The peer pings on both connections at once. If only the other one brings them, a firewall drops this
    /// one's packets, as it does when a port is closed.</summary>
    public void CloseIfMuteBeside(PeerConnection other)
    {
        var (silent, pings) = (Volatile.Read(ref _silentIntervals), Volatile.Read(ref other._pings));
        _pingsBeside = silent <= 1 ? pings : _pingsBeside;
        if (silent > TransportLimits.MissedPingsMax && pings - _pingsBeside >= TransportLimits.MissedPingsMax)
        {
            Close("pings came only on the other connection");
        }
    }

    /// <summary>Ends the connection; <see cref="DeliverAllAsync"/> comes back.</summary>
    public void Close(string? reason)
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                _isClosed = true;
                EndReason = reason;
                FreeBuffers();
            }
        }

        channel.Close();
    }

    // Under the lock. One frame may be larger than the limit. It does not count for those behind it: were they dropped, the core
    // would send it again.
    private SendResult Admit(int bytes, bool isOrdered)
    {
        if (_isClosed)
        {
            return SendResult.Closed;
        }

        if (!isOrdered)
        {
            return _waiting.ReadyBytes + bytes <= SendWindow.BytesMax + SmallBytesMax ? SendResult.Taken : SendResult.Full;
        }

        _oversized = _waiting.HasOrdered ? _oversized : 0;
        var isOversized = bytes > options.QueuedBytesMax / 2;
        if (Queued - _oversized + (isOversized ? _oversized : bytes) > options.QueuedBytesMax || !_waiting.HasRoomFor(bytes))
        {
            return SendResult.Full;
        }

        _oversized += isOversized ? bytes : 0;
        return SendResult.Taken;
    }

    // Under the lock.
    private void Refill()
    {
        _waiting.Refill();
        Volatile.Write(ref _hasWaiting, _waiting.IsReady);
    }

    private bool TryBegin()
    {
        lock (_lock)
        {
            return !_isSending && !_isClosed && TakeWaiting();
        }
    }

    // Under the lock.
    private bool TakeWaiting()
    {
        _sending.Clear();
        Volatile.Write(ref _sent, 0);
        if (_waiting.HasNextStep)
        {
            _waiting.Refill();
        }

        _hasWaiting = false;
        _isSending = _waiting.IsReady;
        if (_isSending)
        {
            _waiting.Take(ref _sending);
        }

        return _isSending;
    }

    // All of _sending is sent. Threads that found the send under way have left their frames to this one.
    private bool GoOn()
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                return TakeWaiting();
            }

            _isSending = false;
            FreeBuffers();
            return false;
        }
    }

    private async Task SendRestAsync()
    {
        try
        {
            do
            {
                await channel.SendAsync(_sending.Memory[_sent..], CancellationToken.None);
                Volatile.Write(ref _sent, _sending.Length);
            }
            while (GoOn());
        }
        catch (Exception failure) when (failure is IOException or OperationCanceledException)
        {
            EndSending(failure);
        }
    }

    private void EndSending(Exception failure)
    {
        lock (_lock)
        {
            _isSending = false;
            if (_isClosed)
            {
                FreeBuffers();
                return;
            }
        }

        // The log shows the reason, and .NET's words for a closed socket read like a defect.
        var cause = failure.GetBaseException();
        Close(cause is ObjectDisposedException ? failure.Message : cause.Message);
    }

    // Under the lock, closed. The socket may still read from a buffer that is under way.
    private void FreeBuffers()
    {
        _waiting.Dispose();
        if (!_isSending)
        {
            _sending.Free();
            Volatile.Write(ref _sent, 0);
        }
    }

    /// <summary>Frames of the kinds that the sender's window is about.</summary>
    private void Count(in PeerFrameHeader header)
    {
        if (header.Type is (FrameType)MessageType.Append or FrameType.Forward or FrameType.Note or FrameType.Piece or FrameType.CompressedPiece)
        {
            _received += (ulong)(PeerFrameHeader.Bytes + header.PayloadBytes);
        }
    }

    /// <summary>Tells the sender what has arrived, now and then.</summary>
    private void Confirm()
    {
        if (_received - _confirmed >= SendWindow.ConfirmBytes)
        {
            var result = Send(FrameType.Confirm, flags: 0, FrameSlots.Of(_received), payload: []);
            _confirmed = result == SendResult.Taken ? _received : _confirmed;
            Flush();
        }
    }

    private void OnConfirmed(ulong total)
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                _waiting.Confirm(total);
                Refill();
            }
        }

        Flush();
    }

    private void OnPing(PingOffers offers)
    {
        _ = Interlocked.Increment(ref _pings);
        var own = Offers;
        lock (_lock)
        {
            _waiting.MayCompress = (own & offers).HasFlag(PingOffers.AllowsCompression) && (own | offers).HasFlag(PingOffers.WantsCompression);
        }
    }

    /// <summary>The next bytes of a lane's frames, and the frames that are whole with them.</summary>
    private void DeliverPiece(IPeerSink sink, byte lane, ReadOnlySpan<byte> bytes)
    {
        if (lane >= _pieces.Length)
        {
            throw new PeerProtocolException("a piece of an unknown lane");
        }

        var reader = _pieces[lane] ??= new FrameReader(
            lane == (byte)PieceLane.Ahead ? new LargePayloadMemory() : options.Memory, options.PayloadBytesMax);
        while (!bytes.IsEmpty)
        {
            var room = reader.Room;
            var count = Math.Min(room.Length, bytes.Length);
            bytes[..count].CopyTo(room.Span);
            bytes = bytes[count..];
            reader.Received(count);
            while (reader.TryTake(out var header, out var payload))
            {
                if (header.Type is FrameType.Piece or FrameType.CompressedPiece)
                {
                    payload?.Release();
                    throw new PeerProtocolException("a piece within a piece");
                }

                Deliver(sink, in header, payload);
            }
        }
    }

    private PayloadBuffer FindPayload(FrameBuffer? reference)
    {
        try
        {
            return payloads.Find(reference is null ? default : reference.Memory.Span);
        }
        finally
        {
            reference?.Release();
        }
    }

    private void DeliverMessage(IPeerSink sink, in PeerFrameHeader header, FrameBuffer? payload)
    {
        Message message;
        bool isWhole;
        var missing = default(PayloadId);
        try
        {
            message = MessageCodec.Decode(in header, payload?.Memory ?? default, Peer.NodeId, options.Identity.NodeId, ref _entries);
            var entries = _entries.AsSpan(0, message.Entries.Length);
            isWhole = entries.IsEmpty || (Kept.TryRestore(entries, options.Memory, ref payload) && payloads.TryRestore(entries, ref payload, out missing));
        }
        catch (PeerProtocolException)
        {
            payload?.Release();
            throw;
        }

        if (isWhole)
        {
            sink.OnMessage(in message, payload);
            return;
        }

        payload?.Release();
        _ = Send(FrameType.Lacks, flags: 0, FrameSlots.Of(missing.Owner, missing.Incarnation, missing.Number), payload: []);
        Flush();
    }

    private void Deliver(IPeerSink sink, in PeerFrameHeader header, FrameBuffer? payload)
    {
        if (MessageCodec.IsMessage(header.Type))
        {
            DeliverMessage(sink, in header, payload);
            return;
        }

        var bytes = payload?.Memory ?? default;
        switch (header.Type)
        {
            case FrameType.Forward when header.Flags == ReferenceFlag:
                var proposal = FindPayload(payload);
                sink.OnForward(Peer.NodeId, header.Slots[0], header.Slots[1], header.Slots[2], proposal.Memory, proposal);
                return;
            case FrameType.Forward:
                if (header.Slots[3] != 0)
                {
                    Gaps.NoteKept(header.Slots[1], header.Slots[2], bytes.Length);
                }

                sink.OnForward(Peer.NodeId, header.Slots[0], header.Slots[1], header.Slots[2], bytes, payload);
                return;
            case FrameType.Payload when payload is PayloadBuffer large:
                large.Payload.Id = new PayloadId(Peer.NodeId, header.Slots[0], header.Slots[1]);
                payloads.Add(large.Payload, header.Slots[2]);
                payloads.NoteHolder(Peer.NodeId, large.Payload.Id);
                PayloadArrived(large.Payload.Id);
                large.Release();
                return;
            default:
                try
                {
                    DeliverBorrowed(sink, in header, bytes.Span);
                }
                finally
                {
                    payload?.Release();
                }

                return;
        }
    }

    /// <summary>The frames whose payload nobody keeps.</summary>
    private void DeliverBorrowed(IPeerSink sink, in PeerFrameHeader header, ReadOnlySpan<byte> bytes)
    {
        switch (header.Type)
        {
            case FrameType.Holds:
                payloads.NoteHolder(Peer.NodeId, new PayloadId(header.Slots[0], header.Slots[1], header.Slots[2]));
                sink.OnPayloadHeld(Peer.NodeId);
                return;
            case FrameType.Lacks:
                payloads.ForgetHolder(Peer.NodeId, new PayloadId(header.Slots[0], header.Slots[1], header.Slots[2]));
                sink.OnUnreachable(Peer.NodeId);
                return;
            case FrameType.ForwardRefused:
                sink.OnForwardRefused(Peer.NodeId, header.Slots[1], header.Slots[0], header.Flags, Encoding.UTF8.GetString(bytes));
                return;
            case FrameType.Piece:
                DeliverPiece(sink, header.Flags, bytes);
                return;
            case FrameType.CompressedPiece:
                _decompressor ??= new PieceDecompressor();
                DeliverPiece(sink, header.Flags, _decompressor.Decompress(bytes));
                return;
            case FrameType.Confirm:
                OnConfirmed(header.Slots[0]);
                return;
            case FrameType.Ping:
                OnPing((PingOffers)header.Flags);
                return;
            case FrameType.Note:
                sink.OnNote(Peer.NodeId, new NoteTag((NoteKind)header.Flags, header.Slots[0]), bytes);
                return;
            default:
                throw new PeerProtocolException($"a frame of an unknown type, {(byte)header.Type}");
        }
    }
}
