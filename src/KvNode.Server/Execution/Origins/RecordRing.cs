using System.Buffers.Binary;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>The last records of a stream, in memory. Each has a position in the log, and these never fall. The caller holds a lock.</summary>
/// <param name="bytesMax">The oldest records go beyond this.</param>
internal sealed class RecordRing(long bytesMax, TimeProvider time)
{
    private const int ChunkBytes = 64 << 10;
    private const int LengthBytes = sizeof(int);

    // An idle node gives up old records, apart from so many bytes. While it has all, it can also answer for a command that has been blocked for hours.
    private const int IdleBytesMax = 4 * ChunkBytes;

    private static readonly TimeSpan AgeMax = TimeSpan.FromMinutes(1);

    private readonly Queue<Chunk> _chunks = new();
    private Chunk? _newest;
    private long _bytes;

    /// <summary>All records with later positions are here.</summary>
    public ulong CompleteAfter { get; private set; }

    /// <summary>A longer record would push too many others out.</summary>
    public int RecordBytesMax { get; } = (int)(bytesMax / 4);

    /// <summary>Forgets all, because records up to this position are missing.</summary>
    public void BeginAfter(ulong position)
    {
        CloseNewest();
        while (_chunks.Count > 0)
        {
            DropOldest();
        }

        CompleteAfter = position;
    }

    /// <returns>The room for the record, which the caller fills.</returns>
    public Span<byte> Add(ulong position, int bytes)
    {
        var chunk = ChunkWithRoom(LengthBytes + bytes);
        var room = chunk.Bytes.AsSpan(chunk.Length, LengthBytes + bytes);
        BinaryPrimitives.WriteInt32LittleEndian(room, bytes);
        chunk.Length += room.Length;
        chunk.LastPosition = position;
        if (chunk.Length > ChunkBytes)
        {
            // Only a closed chunk grows old, and an idle node must not keep a long one.
            CloseNewest();
        }

        return room[LengthBytes..];
    }

    /// <summary>Shows the records after a position in their order, and perhaps some earlier ones.</summary>
    public void Visit(ulong after, Action<ReadOnlySpan<byte>> visit)
    {
        foreach (var chunk in _chunks)
        {
            for (var rest = chunk.Bytes.AsSpan(0, chunk.Length); !rest.IsEmpty && chunk.LastPosition > after;)
            {
                var record = rest.Slice(LengthBytes, BinaryPrimitives.ReadInt32LittleEndian(rest));
                visit(record);
                rest = rest[(LengthBytes + record.Length)..];
            }
        }
    }

    public void DropOld()
    {
        while (_bytes > IdleBytesMax && _chunks.Peek() is var oldest && oldest != _newest && time.GetElapsedTime(oldest.ClosedAt) > AgeMax)
        {
            DropOldest();
        }
    }

    private Chunk ChunkWithRoom(int bytes)
    {
        if (_newest is { } newest && newest.Bytes.Length - newest.Length >= bytes)
        {
            return newest;
        }

        CloseNewest();
        var length = Math.Max(bytes, ChunkBytes);
        Chunk? dropped = null;
        while (_chunks.Count > 0 && _bytes + length > bytesMax)
        {
            dropped = _chunks.Peek();
            DropOldest();
        }

        _newest = dropped ?? new Chunk();
        _newest.Bytes = BufferPool.Rent<byte>(length);
        _newest.Length = 0;
        _bytes += _newest.Bytes.Length;
        _chunks.Enqueue(_newest);
        return _newest;
    }

    private void CloseNewest()
    {
        _newest?.ClosedAt = time.GetTimestamp();
        _newest = null;
    }

    private void DropOldest()
    {
        var oldest = _chunks.Dequeue();
        CompleteAfter = Math.Max(CompleteAfter, oldest.LastPosition);
        _bytes -= oldest.Bytes.Length;
        BufferPool.Return(oldest.Bytes);
    }

    /// <summary>Records, each after its length.</summary>
    private sealed class Chunk
    {
        public byte[] Bytes { get; set; } = [];

        public int Length { get; set; }

        public ulong LastPosition { get; set; }

        public long ClosedAt { get; set; }
    }
}
