using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace KvNode.Raft.Transport;

/// <summary>Names a large payload in the whole cluster.</summary>
/// <param name="Owner">The node whose client sent it.</param>
/// <param name="Incarnation">Number of that node's start.</param>
/// <param name="Number">Ascending within an incarnation, from 1.</param>
internal readonly record struct PayloadId(ulong Owner, ulong Incarnation, ulong Number);

/// <summary>
/// The bytes of a large proposal. They are sent to every member before the proposal has a place in the log. A forward or an Append
/// then names them instead of repeating them.
/// </summary>
/// <remarks>The log keeps the same memory: an entry's payload is <see cref="MemoryManager{T}.Memory"/>, and by that the transport
/// recognizes it. The garbage collector takes it when the log has let go.</remarks>
internal sealed class LargePayload(int bodyBytes) : MemoryManager<byte>
{
    /// <summary>Room in front for what an entry begins with: its stamp and the header of its proposal.</summary>
    public const int HeadBytes = EntryStamp.Bytes + 28;

    private readonly byte[] _bytes = LargeArrays.Make(HeadBytes + bodyBytes);

    private readonly Lock _lock = new();
    private bool _hasHead;
    private uint _crc;

    /// <summary>Given by its owner before it is sent.</summary>
    public PayloadId Id { get; set; }

    /// <summary>Of a payload that has become an entry's.</summary>
    public ReadOnlySpan<byte> Head => _bytes.AsSpan(0, HeadBytes);

    /// <summary>The proposal's bytes. They do not change once they are filled in.</summary>
    public Memory<byte> Body => Memory[HeadBytes..];

    public static LargePayload CopyOf(ReadOnlySpan<byte> bytes)
    {
        var payload = new LargePayload(bytes.Length);
        bytes.CopyTo(payload.Body.Span);
        payload._crc = Crc32C.Of(bytes);
        return payload;
    }

    /// <summary>The payload with this head: itself, or a copy when it is another entry's already. That happens when a proposal comes
    /// into the log a second time, after a change of leader.</summary>
    public LargePayload WithHead(ReadOnlySpan<byte> head)
    {
        Invariant.Check(head.Length == HeadBytes, "an entry's head has the room that was left for it");
        lock (_lock)
        {
            if (!_hasHead)
            {
                _hasHead = true;
                head.CopyTo(_bytes);
            }

            if (Head.SequenceEqual(head))
            {
                return this;
            }
        }

        var copy = new LargePayload(Body.Length) { Id = Id, _crc = _crc, _hasHead = true };
        head.CopyTo(copy._bytes);
        Body.CopyTo(copy.Body);
        return copy;
    }

    public static bool TryGet(ReadOnlyMemory<byte> memory, [NotNullWhen(true)] out LargePayload? payload) =>
        MemoryMarshal.TryGetMemoryManager(memory, out payload);

    public override Span<byte> GetSpan() => _bytes;

    public override MemoryHandle Pin(int elementIndex = 0) => _bytes.AsMemory(elementIndex).Pin();

    public override void Unpin()
    {
        // The handle of Pin does it.
    }

    /// <summary>The front of the frame that carries the body.</summary>
    /// <param name="oldest">Number of the owner's oldest payload that is still in use.</param>
    public byte[] FrameHeader(ulong oldest)
    {
        var header = new byte[PeerFrameHeader.Bytes];
        PeerFrameHeader.Write(header, FrameType.Payload, flags: 0, FrameSlots.Of(Id.Incarnation, Id.Number, oldest), Body.Length, _crc);
        return header;
    }

    protected override void Dispose(bool disposing)
    {
    }
}

/// <summary>Receives each frame into a payload of its own.</summary>
internal sealed class LargePayloadMemory : IFrameMemory
{
    public FrameBuffer Rent(int bytes) => new Buffer(new LargePayload(bytes));

    internal sealed class Buffer(LargePayload payload) : FrameBuffer
    {
        public LargePayload Payload => payload;

        public override Memory<byte> Memory => payload.Body;

        public override void Release()
        {
        }
    }
}
