using KvNode.Protocol;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>Bytes in one pooled array, which it holds only while it has any. A mutable struct: keep it in a field.</summary>
internal struct ByteBuffer
{
    private const int FirstBytes = 512;

    private byte[]? _bytes;

    public int Length { get; private set; }

    /// <summary>The offset of the first byte in the <see cref="Array"/>.</summary>
    public int Start { get; private set; }

    public readonly byte[] Array => _bytes ?? [];

    /// <summary>An array beyond the pool's sizes is new, so its unused pages take no memory.</summary>
    public readonly int HeldBytes => Array.Length > ProtocolLimits.PooledBufferBytesMax ? Start + Length : Array.Length;

    public readonly ReadOnlySpan<byte> Span => _bytes.AsSpan(Start, Length);

    public readonly ReadOnlyMemory<byte> Memory => _bytes.AsMemory(Start, Length);

    public void Append(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return;
        }

        if (Array.Length - Start - Length < bytes.Length)
        {
            var needed = checked(Length + bytes.Length);
            var larger = BufferPool.Rent<byte>(Math.Max(Math.Max(FirstBytes, needed), (int)Math.Min(2L * Length, System.Array.MaxLength)));
            Span.CopyTo(larger);
            Return();
            _bytes = larger;
            Start = 0;
        }

        bytes.CopyTo(_bytes.AsSpan(Start + Length));
        Length += bytes.Length;
    }

    public void Remove(int bytes)
    {
        Start += bytes;
        Length -= bytes;
        if (Length == 0)
        {
            Clear();
        }
    }

    public void Clear()
    {
        Return();
        this = default;
    }

    private readonly void Return()
    {
        if (_bytes is not null)
        {
            BufferPool.Return(_bytes);
        }
    }
}
