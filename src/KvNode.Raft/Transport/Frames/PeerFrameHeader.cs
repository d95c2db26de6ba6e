using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace KvNode.Raft.Transport;

/// <summary>The type of a frame. ON THE WIRE: never reused. 1 to 63 are the numbers of
/// <see cref="Core.MessageType"/>.</summary>
internal enum FrameType : byte
{
    /// <summary>Shows that the connection lives. Flags: <see cref="PingOffers"/>.</summary>
    Ping = 64,

    /// <summary>Slots: term, incarnation, sequence, 1 if the sender keeps a copy. Payload: the proposal. Flags: 1 if that is a reference to it.</summary>
    Forward = 65,

    /// <summary>Slots: sequence. Flags: the reason. Payload: text in UTF-8.</summary>
    ForwardRefused = 66,

    /// <summary>Flags: a <see cref="PieceLane"/>. Payload: the next bytes of that lane's frames.</summary>
    Piece = 67,

    /// <summary>Slots: how many bytes of Appends, proposals and pieces have arrived on this connection.</summary>
    Confirm = 68,

    /// <summary>Slots: incarnation, number, the oldest number in use. Payload: that of a large proposal of the sender's.</summary>
    Payload = 69,

    /// <summary>Flags: the request's kind. Payload: its body.</summary>
    Ask = 70,

    /// <summary>Flags: the reply's status. Payload: its body.</summary>
    Answer = 71,

    /// <summary>Slots: owner, incarnation and number of a large payload that the sender has.</summary>
    Holds = 72,

    /// <summary>Slots: number of the question. Flags: a <see cref="NoteKind"/>. Payload: what the sender's host tells this one.</summary>
    Note = 73,

    /// <summary>As <see cref="Piece"/>, and the payload is an LZ4 block.</summary>
    CompressedPiece = 74,

    /// <summary>The sender has dropped an Append that left out bytes which it lacks. Slots: as of <see cref="Holds"/>, or 0 for a forward.</summary>
    Lacks = 75,

    /// <summary>Slots: term, position's term and index, size, id's low and high half. Payload: meta data.
    /// Flags: 1 if it is streamed. Then the size is 0, and an estimate follows the id.</summary>
    Offer = 80,

    /// <summary>Slots: how many bytes the receiver has. Flags: those of the offer, if the receiver knows them.</summary>
    Resume = 81,

    /// <summary>Slots: offset, estimated size. Payload: content; none while a streamed snapshot has nothing new.</summary>
    Chunk = 82,

    /// <summary>All has been sent. Slots: the size.</summary>
    Done = 83,

    /// <summary>Flags: a <see cref="SnapshotVerdict"/>.</summary>
    Verdict = 84,
}

/// <summary>The flags of a ping. ON THE WIRE.</summary>
[Flags]
internal enum PingOffers : byte
{
    None = 0,

    AllowsCompression = 2,

    WantsCompression = 4,
}

/// <summary>Nine numbers whose meaning the frame's type decides; unused ones are 0.</summary>
[InlineArray(Count)]
internal struct FrameSlots
{
    public const int Count = 9;

    private ulong _first;

    /// <param name="values">The first slots.</param>
    public static FrameSlots Of(params ReadOnlySpan<ulong> values)
    {
        var slots = new FrameSlots();
        values.CopyTo(slots);
        return slots;
    }
}

/// <summary>
/// The front of every frame, little-endian:
/// <code>
///  0 u32 CRC32C of bytes 4..87    4 u32 payload bytes    8 u32 CRC32C of the payload, 0 when there is none
/// 12 u8 type   13 u8 flags   14 u16 zero   16 u64[9] slots   88 payload
/// </code>
/// </summary>
/// <remarks>Two checksums, so that the length is known to be right before memory is set aside for it. The header does
/// not repeat sender and receiver: the connection's handshake has proven both.</remarks>
internal struct PeerFrameHeader
{
    public const int Bytes = 16 + (FrameSlots.Count * sizeof(ulong));

    public FrameType Type;
    public byte Flags;
    public int PayloadBytes;
    public uint PayloadCrc;
    public FrameSlots Slots;

    /// <summary>Writes the header in front of a payload that lies behind it already.</summary>
    /// <param name="frame">The whole frame.</param>
    public static void Seal(Span<byte> frame, FrameType type, byte flags, in FrameSlots slots)
    {
        var payload = frame[Bytes..];
        Write(frame, type, flags, in slots, payload.Length, payload.IsEmpty ? 0 : Crc32C.Of(payload));
    }

    /// <summary>Writes the header of a payload that lies elsewhere.</summary>
    public static void Write(
        Span<byte> frame, FrameType type, byte flags, in FrameSlots slots, int payloadBytes, uint payloadCrc)
    {
        BinaryPrimitives.WriteInt32LittleEndian(frame[4..], payloadBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[8..], payloadCrc);
        frame[12] = (byte)type;
        frame[13] = flags;
        BinaryPrimitives.WriteUInt16LittleEndian(frame[14..], 0);
        for (var i = 0; i < FrameSlots.Count; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(frame[(16 + (i * sizeof(ulong)))..], slots[i]);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(frame, Crc32C.Of(frame[4..Bytes]));
    }

    /// <exception cref="PeerProtocolException">The bytes are not the header of a frame that may be sent.</exception>
    public static PeerFrameHeader Decode(ReadOnlySpan<byte> source, int payloadBytesMax)
    {
        if (BinaryPrimitives.ReadUInt32LittleEndian(source) != Crc32C.Of(source[4..Bytes]))
        {
            throw new PeerProtocolException("a frame header with a wrong checksum");
        }

        var header = new PeerFrameHeader
        {
            PayloadBytes = BinaryPrimitives.ReadInt32LittleEndian(source[4..]),
            PayloadCrc = BinaryPrimitives.ReadUInt32LittleEndian(source[8..]),
            Type = (FrameType)source[12],
            Flags = source[13],
        };
        if (header.PayloadBytes < 0 || header.PayloadBytes > payloadBytesMax)
        {
            throw new PeerProtocolException("a frame that is too large");
        }

        if (BinaryPrimitives.ReadUInt16LittleEndian(source[14..]) != 0
            || (header.PayloadBytes == 0 && header.PayloadCrc != 0))
        {
            throw new PeerProtocolException("a frame header with unknown fields");
        }

        for (var i = 0; i < FrameSlots.Count; i++)
        {
            header.Slots[i] = BinaryPrimitives.ReadUInt64LittleEndian(source[(16 + (i * sizeof(ulong)))..]);
        }

        return header;
    }
}

/// <summary>The other end sent what no peer sends. The connection ends; nothing was changed.</summary>
internal sealed class PeerProtocolException(string message) : IOException(message);
