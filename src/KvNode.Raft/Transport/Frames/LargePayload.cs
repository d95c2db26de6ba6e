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
/// <remarks>
/// <para>The log keeps the same memory: an entry's payload is <see cref="MemoryManager{T}.Memory"/>, and by that the transport recognizes it.</para>
/// <para>A pooled array goes back when its last holder has released it. The holders are the proposal or the received frame, the
/// <see cref="PayloadShelf"/>, each link's <see cref="SendQueue"/>, the leader's next entry, and the log in memory, which outlasts the write to
/// disk and the apply. A client may have its reply while a slow link still sends the bytes, for example. Without that link's hold, the
/// follower would get the bytes of a later write. A forgotten release only leaves the array to the garbage collector. Any thread.</para>
/// </remarks>
public sealed class LargePayload : MemoryManager<byte>
{
    /// <summary>Room in front for what an entry begins with: its stamp and the header of its proposal.</summary>
    public const int HeadBytes = EntryStamp.Bytes + 28;

    private readonly byte[] _bytes;
    private readonly ArrayPool<byte>? _pool;
    private readonly Lock _lock = new();
    private bool _hasHead;
    private uint _crc;

    // Changed under the lock. Invariant: it never rises from 0, and without a pool it stays 1.
    private volatile int _holders = 1;

    /// <summary>Takes over an array whose body begins after <see cref="HeadBytes"/>. The caller is the first holder.</summary>
    /// <param name="pool">Gets the array at the last release. Null: the payload is valid for as long as anybody refers to it.</param>
    public LargePayload(byte[] bytes, int bodyBytes, ArrayPool<byte>? pool)
    {
        Invariant.Check(HeadBytes + bodyBytes <= bytes.Length);
        _bytes = bytes;
        _pool = pool;
        BodyBytes = bodyBytes;
    }

    /// <summary>The proposal's bytes. They do not change once they are filled in.</summary>
    public Memory<byte> Body => CreateMemory(HeadBytes, BodyBytes);

    internal int BodyBytes { get; }

    internal bool IsPooled => _pool is not null;

    /// <summary>Given by its owner before it is sent.</summary>
    internal PayloadId Id { get; set; }

    /// <summary>Of a payload that has become an entry's.</summary>
    internal ReadOnlySpan<byte> Head => GetSpan()[..HeadBytes];

    /// <summary>As the constructor, for an array that <see cref="LongBufferPool"/> may take.</summary>
    public static LargePayload Adopt(byte[] bytes, int bodyBytes) => new(bytes, bodyBytes, LongBufferPool.Keeps(bytes.Length) ? LongBufferPool.OfNode : null);

    /// <summary>Ends one hold.</summary>
    public void Release()
    {
        if (_pool is null)
        {
            return;
        }

        lock (_lock)
        {
            Invariant.Check(_holders > 0, "each hold of a payload is released once");
            if (--_holders > 0)
            {
                return;
            }
        }

        _pool.Return(_bytes);
    }

    public override Span<byte> GetSpan()
    {
        Invariant.Check(_holders > 0, "a payload is not used after its last release");
        return _bytes.AsSpan(0, HeadBytes + BodyBytes);
    }

    public override MemoryHandle Pin(int elementIndex = 0) => _bytes.AsMemory(elementIndex).Pin();

    public override void Unpin()
    {
        // The handle of Pin does it.
    }

    /// <summary>A payload that is not pooled.</summary>
    internal static LargePayload CopyOf(ReadOnlySpan<byte> body)
    {
        var payload = new LargePayload(LargeArrays.Make(HeadBytes + body.Length), body.Length, pool: null);
        body.CopyTo(payload.Body.Span);
        return payload;
    }

    /// <summary>The payload of a sealed proposal, ready to be sent. It is a copy unless the bytes are the <see cref="Body"/> of one.</summary>
    internal static LargePayload Of(ReadOnlyMemory<byte> body)
    {
        if (!TryGet(body, out var payload))
        {
            payload = CopyOf(body.Span);
        }

        Invariant.Check(body.Length == payload.BodyBytes);
        payload._crc = Crc32C.Of(body.Span);
        return payload;
    }

    internal static bool TryGet(ReadOnlyMemory<byte> memory, [NotNullWhen(true)] out LargePayload? payload) =>
        MemoryMarshal.TryGetMemoryManager(memory, out payload);

    /// <summary>Adds a holder. The caller knows that there is one.</summary>
    internal void Hold() => Invariant.Check(TryHold(), "a payload is not held after its last release");

    /// <returns>False: its array has gone back to the pool.</returns>
    internal bool TryHold()
    {
        lock (_lock)
        {
            if (_holders > 0 && IsPooled)
            {
                _holders++;
            }

            return _holders > 0;
        }
    }

    /// <summary>The payload with this head: itself, or a copy when it is another entry's already. That happens when a proposal comes
    /// into the log a second time, after a change of leader. The copy is not pooled, so it needs no release.</summary>
    internal LargePayload WithHead(ReadOnlySpan<byte> head)
    {
        Invariant.Check(head.Length == HeadBytes, "an entry's head has the room that was left for it");
        lock (_lock)
        {
            if (!_hasHead)
            {
                _hasHead = true;
                head.CopyTo(GetSpan());
            }

            if (Head.SequenceEqual(head))
            {
                return this;
            }
        }

        var copy = CopyOf(Body.Span);
        (copy.Id, copy._crc, copy._hasHead) = (Id, _crc, true);
        head.CopyTo(copy._bytes);
        return copy;
    }

    /// <summary>The front of the frame that carries the body.</summary>
    /// <param name="oldest">Number of the owner's oldest payload that is still in use.</param>
    internal byte[] FrameHeader(ulong oldest)
    {
        var header = new byte[PeerFrameHeader.Bytes];
        PeerFrameHeader.Write(header, FrameType.Payload, flags: 0, FrameSlots.Of(Id.Incarnation, Id.Number, oldest), BodyBytes, _crc);
        return header;
    }

    protected override void Dispose(bool disposing)
    {
    }
}

/// <summary>One hold of a payload, which goes with a received frame and ends with it.</summary>
/// <param name="next">The frame's other memory, which is released too.</param>
internal sealed class PayloadBuffer(LargePayload payload, FrameBuffer? next = null) : FrameBuffer
{
    public LargePayload Payload => payload;

    public override Memory<byte> Memory => payload.Body;

    public override void Release()
    {
        payload.Release();
        next?.Release();
    }
}

/// <summary>Receives each frame into a payload of its own.</summary>
internal sealed class LargePayloadMemory : IFrameMemory
{
    public FrameBuffer Rent(int bytes) => new PayloadBuffer(LargePayload.Adopt(LongBufferPool.OfNode.Rent(LargePayload.HeadBytes + bytes), bytes));
}
