using System.Runtime.InteropServices;

namespace KvNode.Raft.Wal;

/// <summary>The state of the bytes at the next frame's place.</summary>
internal enum FrameStatus
{
    /// <summary>A sound frame that continues the log.</summary>
    Sound,

    /// <summary>
    /// Not all of it is in memory: give up the payloads seen so far, then <see cref="SegmentReader.Refill()"/>.
    /// </summary>
    NeedsRefill,

    /// <summary>Nothing: a zero sector, or the end of the file.</summary>
    End,

    /// <summary>A frame of which some sectors were never written.</summary>
    Torn,

    /// <summary>Bytes that no interrupted write explains.</summary>
    Rotten,
}

/// <summary>
/// Reads one segment's frames in order and judges them. Changes nothing. One thread at a time.
/// </summary>
/// <remarks>
/// A file that is shorter than it was counts as zero from there on, a broken sector at its end included.
/// </remarks>
/// <param name="window">Memory to read into. Payloads point into it; larger frames get their own.</param>
internal sealed class SegmentReader(IDiskFile file, in SegmentHeader header, byte[] window)
{
    private readonly IDiskFile _file = file;
    private readonly long _length = file.Length & ~(long)(WalFormat.SectorBytes - 1);
    private readonly ulong _logId = header.LogId;
    private readonly ulong _segmentId = header.SegmentId;
    private byte[] _window = window;
    private bool _anyNext;
    private long _windowStart = SegmentHeader.Bytes;
    private int _windowBytes;

    /// <summary>Begins at a frame in the middle, whose sequence number and chain are then taken as they are.</summary>
    public SegmentReader(IDiskFile file, ulong logId, ulong segmentId, long offset, byte[] window)
        : this(file, new SegmentHeader(logId, segmentId, 0, default, 0), window)
    {
        _windowStart = Offset = offset;
        _anyNext = true;
    }

    /// <summary>Position of the next frame.</summary>
    public long Offset { get; private set; } = SegmentHeader.Bytes;

    /// <summary>The sequence number the next frame must have.</summary>
    public ulong NextSequence { get; private set; } = header.FirstSequence;

    /// <summary>The chain value that the next frame must have.</summary>
    public uint Chain { get; private set; } = header.Chain;

    /// <summary>The frame read last.</summary>
    public FrameHeader Header { get; private set; }

    /// <summary>Its records, without the end mark. Valid until <see cref="Refill()"/>.</summary>
    public ReadOnlyMemory<byte> Payload { get; private set; }

    /// <summary>Why the last frame was not sound, for people.</summary>
    public string Reason { get; private set; } = "";

    /// <summary>The length of the next frame if the window has its header, and else that of a sector.</summary>
    public int BytesNeeded => WindowFrom(Offset) is { Length: >= WalFormat.SectorBytes } available && FrameHeader.TryDecode(available.Span, out var next, out _)
        ? FrameLayout.For(next.PayloadBytes).Bytes
        : WalFormat.SectorBytes;

    /// <summary>Reads the frame at <see cref="Offset"/> and, when it is sound, moves on behind it.</summary>
    public FrameStatus ReadFrame()
    {
        if (Offset + WalFormat.SectorBytes > _length)
        {
            return FrameStatus.End;
        }

        var available = WindowFrom(Offset);
        if (available.Length < WalFormat.SectorBytes)
        {
            return FrameStatus.NeedsRefill;
        }

        var first = available.Span[..WalFormat.SectorBytes];
        if (WalFormat.IsZero(first))
        {
            return FrameStatus.End;
        }

        if (!FrameHeader.TryDecode(first, out var header, out var crc))
        {
            return Bad(FrameStatus.Rotten, "a frame header's checksum does not match");
        }

        if (!Belongs(header))
        {
            return FrameStatus.Rotten;
        }

        var layout = FrameLayout.For(header.PayloadBytes);
        if (Offset + layout.Bytes > _length)
        {
            // Its last sector, never zero, is not there.
            return Bad(FrameStatus.Torn, "the file ends inside a frame");
        }

        if (available.Length < layout.Bytes)
        {
            return FrameStatus.NeedsRefill;
        }

        return Accept(header, layout, available[..layout.Bytes], crc);
    }

    /// <summary>As <see cref="ReadFrame"/> for a caller that needs no payload. It refills by itself, and a large frame takes no more memory than its head.</summary>
    public FrameStatus VerifyFrame()
    {
        var status = ReadFrame();
        if (status == FrameStatus.NeedsRefill)
        {
            Fill();
            status = ReadFrame();
        }

        return status == FrameStatus.NeedsRefill ? VerifyLargeFrame() : status;
    }

    /// <summary>Brings the next frame (whole) into memory. Payloads handed out before are overwritten.</summary>
    public void Refill() => Refill(BytesNeeded is var needed && needed > _window.Length ? LargeArrays.Make(needed) : _window);

    /// <summary>The same into the caller's memory, which replaces the window. The reader does not touch the old window again.</summary>
    /// <param name="window">Of at least <see cref="BytesNeeded"/>, in whole sectors.</param>
    public void Refill(byte[] window)
    {
        _window = window;
        Fill();
    }

    private void Fill()
    {
        Payload = default;
        _windowStart = Offset;
        _windowBytes = (int)Math.Min(_window.Length, _length - Offset);
        var count = _file.Read(Offset, _window.AsSpan(0, _windowBytes));
        _window.AsSpan(count, _windowBytes - count).Clear();
    }

    /// <summary>The window begins with the frame's sound header.</summary>
    private FrameStatus VerifyLargeFrame()
    {
        Invariant.Check(FrameHeader.TryDecode(_window, out var header, out var crc));
        var layout = FrameLayout.For(header.PayloadBytes);
        var head = new byte[layout.HeadBytes];
        _ = _file.Read(Offset, head);
        _windowBytes = 0;
        var status = JudgeHead(header, layout, head);
        for (var at = layout.HeadBytes; status == FrameStatus.Sound && at < layout.Bytes; at += _window.Length)
        {
            var sectors = _window.AsSpan(0, Math.Min(_window.Length, layout.Bytes - at));
            _ = _file.Read(Offset + at, sectors);
            status = JudgeBody(TableOf(layout, head)[((at - layout.HeadBytes) / WalFormat.SectorBytes)..], sectors);
        }

        if (status == FrameStatus.Sound)
        {
            MoveAfter(header, layout, crc);
        }

        return status;
    }

    private static ReadOnlySpan<uint> TableOf(in FrameLayout layout, ReadOnlySpan<byte> head) =>
        MemoryMarshal.Cast<byte, uint>(head[FrameHeader.Bytes..layout.PayloadOffset]);

    private Memory<byte> WindowFrom(long offset)
    {
        var start = (int)(offset - _windowStart);
        return start >= _windowBytes ? default : _window.AsMemory(start, _windowBytes - start);
    }

    private bool Belongs(in FrameHeader header)
    {
        if (header.LogId != _logId || header.SegmentId != _segmentId
            || header.Place != Offset / WalFormat.SectorBytes)
        {
            _ = Bad(FrameStatus.Rotten, "a frame of another log or place stands here");
            return false;
        }

        if (!_anyNext && (header.Sequence != NextSequence || header.Chain != Chain))
        {
            _ = Bad(FrameStatus.Rotten, "a frame does not continue the one before it");
            return false;
        }

        return true;
    }

    private FrameStatus Accept(in FrameHeader header, in FrameLayout layout, Memory<byte> frame, uint crc)
    {
        var status = JudgeHead(header, layout, frame.Span);
        if (status == FrameStatus.Sound)
        {
            status = JudgeBody(TableOf(layout, frame.Span), frame.Span[layout.HeadBytes..]);
        }

        if (status != FrameStatus.Sound)
        {
            return status;
        }

        var payload = frame.Slice(layout.PayloadOffset, header.PayloadBytes);
        FrameEncoder.ApplyMask(payload.Span, header.Mask);
        Invariant.Check(MemoryMarshal.Read<uint>(payload.Span[^WalFormat.EndMarkBytes..]) == WalFormat.EndMark);
        Payload = payload[..^WalFormat.EndMarkBytes];
        MoveAfter(header, layout, crc);
        return FrameStatus.Sound;
    }

    private void MoveAfter(in FrameHeader header, in FrameLayout layout, uint crc)
    {
        Header = header;
        Offset += layout.Bytes;
        NextSequence = header.Sequence + 1;
        _anyNext = false;
        Chain = crc;
    }

    private FrameStatus JudgeHead(in FrameHeader header, in FrameLayout layout, ReadOnlySpan<byte> frame)
    {
        if (Crc32C.Of(frame[FrameHeader.Bytes..layout.HeadBytes]) != header.HeadCrc)
        {
            for (var i = 1; i < layout.HeadSectors; i++)
            {
                if (WalFormat.IsZero(frame.Slice(i * WalFormat.SectorBytes, WalFormat.SectorBytes)))
                {
                    return Bad(FrameStatus.Torn, "part of a frame's head was never written");
                }
            }

            return Bad(FrameStatus.Rotten, "a frame head's checksum does not match");
        }

        return FrameStatus.Sound;
    }

    /// <param name="table">Begins with the checksum of the first of these sectors.</param>
    private FrameStatus JudgeBody(ReadOnlySpan<uint> table, ReadOnlySpan<byte> body)
    {
        var bodySectors = body.Length / WalFormat.SectorBytes;
        var torn = false;
        Span<uint> crcs = stackalloc uint[64];
        for (var i = 0; i < bodySectors; i += crcs.Length)
        {
            var count = Math.Min(crcs.Length, bodySectors - i);
            var sectors = body.Slice(i * WalFormat.SectorBytes, count * WalFormat.SectorBytes);
            SectorChecksums.Compute(sectors, crcs[..count]);
            for (var j = 0; j < count; j++)
            {
                if (crcs[j] == table[i + j])
                {
                    continue;
                }

                if (!WalFormat.IsZero(sectors.Slice(j * WalFormat.SectorBytes, WalFormat.SectorBytes)))
                {
                    return Bad(FrameStatus.Rotten, "a sector's checksum does not match");
                }

                torn = true;
            }
        }

        return torn ? Bad(FrameStatus.Torn, "part of a frame was never written") : FrameStatus.Sound;
    }

    private FrameStatus Bad(FrameStatus status, string reason)
    {
        Reason = reason;
        return status;
    }
}
