using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using KvNode.Commands;
using KvNode.Protocol.Resp;
using KvNode.Raft.Transport;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>A connection between two nodes, which carries the channels of many clients. Both ends have this class, and only the caller opens channels.</summary>
/// <remarks>
/// <para>All frames of a loop's pass leave in one send, which makes a forwarded request cheap. The link always receives, and each channel's credit
/// bounds what it can get. So a client that reads nothing holds up no other. ON THE WIRE, little-endian:</para>
/// <code>
/// frame = kind:u8 channel:u32 length:u32 payload
///   1 Open     the client's address, LF, the address that it has called
///   2 Data     bytes of the channel
///   3 Credit   u64: the receiver may send so many more
///   4 Signal   u64: a ChannelSignal
///   5 Close    u64: the bytes that the closing end has seen
///   6 Beat     nothing. Each end's first one has u8: the cluster level of its program. It precedes the first Open. Only release 1.6.0 reads the level, and needs it
///   7 Retire   nothing: the called node stops soon. The caller answers with the same frame
///   8 Position u64 u64: a LinkPosition. The called node sends it first, and in the place of each beat
/// </code>
/// </remarks>
/// <param name="loop">It sends the frames that come from outside of a pass.</param>
/// <param name="accept">Begins the session of a new channel. Null: this is the calling end.</param>
internal sealed class Link(PeerChannel connection, SocketLoop loop, Action<ChannelEnd, string, string>? accept)
{
    private const int HeaderBytes = 9;

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<uint, End> _ends = new();

    // The lock guards these four. Invariant: _isSending while _unsent has bytes.
    private List<End> _waitingForRoom = [];
    private ByteBuffer _unsent;
    private bool _isSending;
    private bool _isClosed;

    // The first report of the called end, under the lock, and the index of its last one.
    private LinkPosition? _firstPosition;
    private ulong _committedIndex;

    private ByteBuffer _sending;
    private uint _lastId;
    private volatile bool _isRetired;
    private volatile bool _isRetiredAtBothEnds;
    private volatile bool _hasSent;

    // False only while the link waits for bytes. A session that keeps its thread must not look like silence of the other node.
    private volatile bool _isBusy;
    private int _silentBeats;
    private int _idleBeats;

    private enum Kind : byte
    {
        Open = 1,
        Data = 2,
        Credit = 3,
        Signal = 4,
        Close = 5,
        Beat = 6,
        Retire = 7,
        Position = 8,
    }

    /// <summary>It is closed, or takes no new channel.</summary>
    public bool IsRetired => _isRetired;

    /// <summary>The caller knows that the link is retired. Until then its commands may be on their way, however quiet the link seems.</summary>
    public bool IsRetiredAtBothEnds => _isRetiredAtBothEnds;

    public int SilentBeatsMax { get; init; } = FrontLimits.SilentBeatsMin;

    /// <summary>At the called end. If it returns null, the link closes.</summary>
    public Func<LinkPosition?>? Report { get; init; }

    public bool HasGoneSilent { get; private set; }

    /// <summary>The <see cref="Environment.TickCount64"/> of the last bytes of a channel, in either direction, or of the retirement.</summary>
    public long LastDataMs { get; private set; }

    /// <summary>Receives until the link ends, and then closes its channels.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        await using var stop = stopping.UnsafeRegister(static link => ((Link)link!).Close(), this);
        await using var beats = new Timer(NodeWork.Guard(static link => ((Link)link!).Beat()), this, FrontLimits.BeatMilliseconds, FrontLimits.BeatMilliseconds);
        var buffer = BufferPool.Rent<byte>(4 * FrontLimits.FrameBytesMax);
        try
        {
            SendPosition();
            if (accept is not null)
            {
                Send(Kind.Beat, id: 0, [ClusterLevel.OfThisProgram]);
            }

            var length = 0;
            while (await connection.ReceiveAsync(buffer.AsMemory(length), CancellationToken.None) is > 0 and var received)
            {
                _isBusy = true;
                Volatile.Write(ref _silentBeats, 0);
                length += received;
                var taken = TakeFrames(buffer.AsSpan(0, length));
                buffer.AsSpan(taken..length).CopyTo(buffer);
                length -= taken;
                _isBusy = false;
            }
        }
        catch (IOException)
        {
            // The other node has gone, or this one has closed the link. Each channel's user finds out what that means.
        }
        finally
        {
            Close();
            BufferPool.Return(buffer);
        }
    }

    /// <returns>Null: the link is retired.</returns>
    public ChannelEnd? TryOpen(IChannelUser user, string remoteAddress, string localAddress)
    {
        lock (_lock)
        {
            if (_isRetired)
            {
                return null;
            }

            if (_lastId == 0)
            {
                Add(Kind.Beat, id: 0, [ClusterLevel.OfThisProgram]);
            }

            // A new link follows before an id could come again.
            _isRetired = ++_lastId == uint.MaxValue;
            var end = _ends[_lastId] = new End(this, _lastId) { User = user };
            Add(Kind.Open, _lastId, Encoding.UTF8.GetBytes($"{remoteAddress}\n{localAddress}"));
            return end;
        }
    }

    /// <summary>The front's clients move to another link with their next command, unless their channel holds something.</summary>
    public void Retire()
    {
        _isRetired = true;
        if (accept is not null)
        {
            Send(Kind.Retire, id: 0, []);
        }
    }

    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            _isRetired = true;
            _unsent.Clear();
        }

        connection.Close();
        foreach (var (id, end) in _ends)
        {
            _ = _ends.TryRemove(id, out _);
            end.NoteClosed(seenBytes: long.MaxValue);
        }
    }

    /// <returns>The bytes of the whole frames.</returns>
    private int TakeFrames(ReadOnlySpan<byte> bytes)
    {
        var taken = 0;
        while (bytes[taken..] is { Length: >= HeaderBytes } frame)
        {
            var length = BinaryPrimitives.ReadUInt32LittleEndian(frame[5..]);
            if (length > FrontLimits.FrameBytesMax)
            {
                throw new IOException("a frame of a front's link is too long");
            }

            if (frame.Length < HeaderBytes + length)
            {
                break;
            }

            SocketLoop.SendIfLate();
            Take((Kind)frame[0], BinaryPrimitives.ReadUInt32LittleEndian(frame[1..]), frame.Slice(HeaderBytes, (int)length));
            taken += HeaderBytes + (int)length;
        }

        return taken;
    }

    // A frame for a channel that this end has closed is dropped.
    private void Take(Kind kind, uint id, ReadOnlySpan<byte> payload)
    {
        _ = _ends.TryGetValue(id, out var end);
        switch (kind)
        {
            case Kind.Open when accept is not null && end is null && Encoding.UTF8.GetString(payload).Split('\n') is [var remote, var local]:
                Accept(new End(this, id), remote, local);
                break;
            case Kind.Data:
                LastDataMs = Environment.TickCount64;
                end?.Inbox.Append(payload);
                end?.User!.OnInput(mayRunHere: true);
                break;
            case Kind.Credit:
                end?.Outbox.Resume((int)Math.Clamp(NumberIn(payload), 0, FrontLimits.WindowBytes));
                break;
            case Kind.Signal:
                end?.User!.OnSignal((ChannelSignal)NumberIn(payload));
                break;
            case Kind.Close:
                end?.NoteClosed(NumberIn(payload));
                _ = _ends.TryRemove(id, out _);
                break;
            case Kind.Retire:
                TakeRetirement();
                break;
            case Kind.Position when accept is null && payload.Length == 2 * sizeof(ulong):
                TakePosition(new LinkPosition((ulong)NumberIn(payload[..sizeof(ulong)]), (ulong)NumberIn(payload[sizeof(ulong)..])));
                break;
            case Kind.Beat:
                break;
            default:
                throw new IOException($"a front's link has a frame of kind {(int)kind} that makes no sense");
        }
    }

    private void TakePosition(LinkPosition position)
    {
        lock (_lock)
        {
            _firstPosition ??= position;
        }

        Volatile.Write(ref _committedIndex, position.Index);
    }

    private LinkPosition? PositionIfBroken()
    {
        lock (_lock)
        {
            return _isClosed ? _firstPosition : null;
        }
    }

    private void SendPosition()
    {
        if (Report is null)
        {
            return;
        }

        if (Report() is not { } position)
        {
            Close();
            return;
        }

        Span<byte> payload = stackalloc byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(payload, position.Id);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[sizeof(ulong)..], position.Index);
        Send(Kind.Position, id: 0, payload);
    }

    private void TakeRetirement()
    {
        _isRetired = true;
        LastDataMs = Environment.TickCount64;
        _isRetiredAtBothEnds = true;
        if (accept is null)
        {
            Send(Kind.Retire, id: 0, []);
        }
    }

    private void Accept(End end, string remoteAddress, string localAddress)
    {
        // A Close on another thread must either find the channel, or be seen here.
        lock (_lock)
        {
            if (_isClosed)
            {
                return;
            }

            _ends[end.Id] = end;
        }

        accept!(end, remoteAddress, localAddress);
    }

    private static long NumberIn(ReadOnlySpan<byte> payload) =>
        payload.Length == sizeof(long) ? BinaryPrimitives.ReadInt64LittleEndian(payload) : throw new IOException("a frame of a front's link lacks its number");

    /// <summary>Counts beats and not time, so a node that was frozen does not blame the other one.</summary>
    private void Beat()
    {
        _idleBeats = _ends.IsEmpty ? _idleBeats + 1 : 0;
        HasGoneSilent = !_isBusy && Interlocked.Increment(ref _silentBeats) > SilentBeatsMax;
        if (HasGoneSilent || (accept is null && _isRetired && _idleBeats > 1))
        {
            Close();
            return;
        }

        if (accept is null && _idleBeats > FrontLimits.IdleBeatsMax)
        {
            // A channel that opens just now keeps the link until its next command.
            _isRetired = true;
            _idleBeats = 0;
        }

        SendPosition();
        if (!_hasSent)
        {
            Send(Kind.Beat, id: 0, []);
        }

        _hasSent = false;
    }

    private void Send(Kind kind, uint id, long number)
    {
        Span<byte> payload = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(payload, number);
        Send(kind, id, payload);
    }

    private void Send(Kind kind, uint id, ReadOnlySpan<byte> payload)
    {
        lock (_lock)
        {
            Add(kind, id, payload);
        }
    }

    private bool TrySendData(End end, ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            if (_unsent.Length >= FrontLimits.LinkBytesMax)
            {
                _waitingForRoom.Add(end);
                return false;
            }

            LastDataMs = Environment.TickCount64;
            Add(Kind.Data, end.Id, bytes);
            return true;
        }
    }

    // Under the lock.
    private void Add(Kind kind, uint id, ReadOnlySpan<byte> payload)
    {
        if (_isClosed)
        {
            return;
        }

        Span<byte> header = stackalloc byte[HeaderBytes];
        header[0] = (byte)kind;
        BinaryPrimitives.WriteUInt32LittleEndian(header[1..], id);
        BinaryPrimitives.WriteInt32LittleEndian(header[5..], payload.Length);
        _unsent.Append(header);
        _unsent.Append(payload);
        _hasSent |= kind != Kind.Beat;
        if (!_isSending)
        {
            _isSending = true;
            var send = new LoopWork(static link => _ = ((Link)link!).SendAllAsync(), this);
            if (!SocketLoop.TrySendWithPass(send))
            {
                loop.Post(send);
            }
        }
    }

    private async Task SendAllAsync()
    {
        try
        {
            while (TryTakeUnsent(out var waiting))
            {
                waiting?.ForEach(static end => end.Outbox.Resume(credit: 0));
                await connection.SendAsync(_sending.Memory, CancellationToken.None);
                _sending.Clear();
            }
        }
        catch (IOException)
        {
            _sending.Clear();
            Close();
        }
    }

    private bool TryTakeUnsent(out List<End>? waiting)
    {
        lock (_lock)
        {
            waiting = null;
            if (_waitingForRoom.Count > 0)
            {
                waiting = _waitingForRoom;
                _waitingForRoom = [];
            }

            _isSending = _unsent.Length > 0;
            if (_isSending)
            {
                (_sending, _unsent) = (_unsent, _sending);
            }

            return _isSending;
        }
    }

    private sealed class End(Link link, uint id) : ChannelEnd
    {
        public override uint Id => id;

        public override ulong CommittedIndex => Volatile.Read(ref link._committedIndex);

        public override LinkPosition? BrokenLink => link.PositionIfBroken();

        public override bool IsRetired => link.IsRetired;

        public override bool TrySend(ReadOnlySpan<byte> bytes) => link.TrySendData(this, bytes);

        /// <summary>The link sends with its loop's pass.</summary>
        public override void Deliver()
        {
        }

        public override void Signal(ChannelSignal signal) => link.Send(Kind.Signal, id, (long)signal);

        protected override void Grant(int bytes) => link.Send(Kind.Credit, id, bytes);

        protected override void SendClose(long seenBytes)
        {
            _ = link._ends.TryRemove(id, out _);
            link.Send(Kind.Close, id, seenBytes);
        }
    }
}
