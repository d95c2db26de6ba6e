namespace KvNode.Raft.Transport;

/// <summary>
/// The frames that wait for one peer's socket, in three lanes. Small messages leave at once. Appends and forwarded proposals leave
/// in their order, as the <see cref="SendWindow"/> allows, and a large one in pieces. The bytes of large proposals that are sent
/// ahead (<see cref="LargePayload"/>) take what is left. Compression works on the pieces of both lanes.
/// </summary>
/// <remarks>One thread at a time: under the connection's lock.</remarks>
internal sealed class SendQueue(TimeProvider time) : IDisposable
{
    /// <summary>The most that a small message waits for once it is behind a piece; also the largest frame that leaves whole.</summary>
    public const int PieceBytes = PieceCompressor.BlockBytes;

    /// <summary>Compression of a smaller frame would not repay the header of its piece.</summary>
    public const int CompressedBytesMin = 256;

    /// <summary>The window counts compressed bytes, so it does not bound the work of one refill. The next confirmation brings another.</summary>
    private const int CompressedPiecesMax = 32;

    /// <summary>Uncompressed pieces are made ready in steps of this size. A whole window would outgrow its buffer and the CPU's cache before the socket takes it.</summary>
    private const int StepBytes = 256 << 10;

    private readonly SendWindow _window = new(time);
    private readonly SendBuffer _ordered = new();

    // The queue holds each of these payloads, and the one whose pieces are leaving.
    private readonly Queue<LargePayload> _ahead = new();
    private LargePayload? _leaving;
    private int _leftBytes;
    private ulong _oldestAhead;
    private SendBuffer _ready = new();
    private PieceCompressor? _compressor;

    /// <summary>Both ends have agreed on compression. It may change between any two pieces.</summary>
    public bool MayCompress { get; set; }

    public CompressionState Compression => MayCompress switch
    {
        false => CompressionState.Off,
        true when _compressor is { IsPaused: true } => CompressionState.Paused,
        true => CompressionState.On,
    };

    /// <summary>Bytes that take memory here.</summary>
    public long Bytes => (long)_ready.Length + _ordered.Length;

    /// <summary>Of these, what may go to the socket now.</summary>
    public int ReadyBytes => _ready.Length;

    public bool IsReady => _ready.Length > 0;

    /// <summary>The last <see cref="Refill"/> has stopped after a step. The next one is due when the socket has taken that step.</summary>
    public bool HasNextStep { get; private set; }

    /// <summary>Appends or proposals wait for the window.</summary>
    public bool HasOrdered => _ordered.Length > 0;

    /// <summary>Room for a frame that waits for nothing.</summary>
    public Span<byte> AddSmall(int bytes) => _ready.Add(bytes);

    /// <summary>Room for a frame that keeps its place among those of its kind. Call <see cref="Refill"/> once it is filled.</summary>
    public Span<byte> AddOrdered(int bytes)
    {
        if (bytes > PieceBytes || _ordered.Length > 0 || !_window.IsOpen || (bytes >= CompressedBytesMin && Compression == CompressionState.On))
        {
            return _ordered.Add(bytes);
        }

        _compressor?.Skip(bytes);
        return AddCounted(bytes);
    }

    /// <summary>Room for a frame that waits for nothing, and whose bytes the peer confirms.</summary>
    public Span<byte> AddCounted(int bytes)
    {
        _window.Sent(bytes);
        return _ready.Add(bytes);
    }

    /// <summary>Whether an ordered frame of this size can be held.</summary>
    public bool HasRoomFor(int bytes) => (long)_ordered.Length + bytes <= Array.MaxLength;

    /// <summary>Bytes that leave when nothing else does. They are not copied and must not change.</summary>
    /// <param name="oldest">Number of the oldest payload in use. A slow link does not carry earlier ones: the Appends do.</param>
    public void AddAhead(LargePayload payload, ulong oldest)
    {
        _oldestAhead = oldest;
        while (_ahead.TryPeek(out var first) && first.Id.Number < oldest)
        {
            _ahead.Dequeue().Release();
        }

        payload.Hold();
        _ahead.Enqueue(payload);
    }

    /// <inheritdoc cref="SendWindow.Confirm"/>
    public void Confirm(ulong total) => _window.Confirm(total);

    /// <summary>Brings on what the window allows.</summary>
    public void Refill()
    {
        HasNextStep = false;
        for (var pieces = 0; _window.IsOpen; pieces++)
        {
            if (_ready.Length >= StepBytes && Compression != CompressionState.On)
            {
                HasNextStep = true;
                return;
            }

            if (pieces >= CompressedPiecesMax && Compression == CompressionState.On && _window.IsConfirmationDue)
            {
                return;
            }

            if (_ordered.Length > 0)
            {
                _ordered.Skip(AddPiece(PieceLane.Ordered, _ordered.Span));
            }
            else if (_leaving is not null)
            {
                AddPieceOf(_leaving);
            }
            else if (_ahead.TryDequeue(out _leaving))
            {
                _ = AddPiece(PieceLane.Ahead, _leaving.FrameHeader(_oldestAhead));
                _leftBytes = _leaving.BodyBytes;
            }
            else
            {
                return;
            }
        }
    }

    /// <summary>Exchanges what is ready for an empty buffer.</summary>
    public void Take(ref SendBuffer empty) => (_ready, empty) = (empty, _ready);

    public void Dispose()
    {
        _compressor?.Dispose();
        _compressor = null;
        _ready.Free();
        _ordered.Free();
        _leaving?.Release();
        _leaving = null;
        while (_ahead.TryDequeue(out var payload))
        {
            payload.Release();
        }
    }

    private void AddPieceOf(LargePayload payload)
    {
        _leftBytes -= AddPiece(PieceLane.Ahead, payload.Body.Span[^_leftBytes..]);
        if (_leftBytes == 0)
        {
            payload.Release();
            _leaving = null;
        }
    }

    /// <returns>How many of the bytes the piece holds.</returns>
    private int AddPiece(PieceLane lane, ReadOnlySpan<byte> bytes)
    {
        bytes = bytes[..Math.Min(PieceBytes, bytes.Length)];
        if (Compression == CompressionState.On)
        {
            _compressor ??= new PieceCompressor();
            AddFrame(FrameType.CompressedPiece, lane, _compressor.Compress(bytes));
        }
        else
        {
            _compressor?.Skip(bytes.Length);
            AddFrame(FrameType.Piece, lane, bytes);
        }

        return bytes.Length;
    }

    private void AddFrame(FrameType type, PieceLane lane, ReadOnlySpan<byte> payload)
    {
        var frame = _ready.Add(PeerFrameHeader.Bytes + payload.Length);
        payload.CopyTo(frame[PeerFrameHeader.Bytes..]);
        PeerFrameHeader.Seal(frame, type, (byte)lane, default);
        _window.Sent(frame.Length);
    }
}

/// <summary>The lane of a piece: the pieces of each lane follow on one another. ON THE WIRE.</summary>
internal enum PieceLane : byte
{
    Ordered = 0,
    Ahead = 1,
}
