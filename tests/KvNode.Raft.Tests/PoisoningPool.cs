using System.Buffers;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Tests;

/// <summary>Overwrites each array that it gets back, and counts them.</summary>
internal sealed class PoisoningPool : ArrayPool<byte>
{
    public int Returned { get; private set; }

    public override byte[] Rent(int minimumLength) => new byte[minimumLength];

    public override void Return(byte[] array, bool clearArray = false)
    {
        array.AsSpan().Fill(0xDB);
        Returned++;
    }

    /// <summary>Of node 1, with random bytes. The caller holds it.</summary>
    public LargePayload NewPayload(ulong number, int bodyBytes)
    {
        var payload = new LargePayload(Rent(LargePayload.HeadBytes + bodyBytes), bodyBytes, this) { Id = new PayloadId(1, 1, number) };
        new Random((int)number).NextBytes(payload.Body.Span);
        return LargePayload.Of(payload.Body);
    }
}
