using KvNode.Protocol.Rdb;

namespace KvNode.Commands.Types.Streams;

/// <summary>Walks the parts of a stream's payload, for code that copies most of them as they are.</summary>
/// <remarks>Each method throws an <see cref="RdbFormatException"/> where the bytes are wrong.</remarks>
internal ref struct RdbStreamParts(ReadOnlySpan<byte> bytes)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private RdbReader _reader = new(bytes);

    public readonly int Position => _bytes.Length - _reader.BytesLeft;

    public readonly ReadOnlySpan<byte> Rest => _bytes[Position..];

    public static RdbFormatException Damaged() => new("a stream is damaged");

    public readonly ReadOnlySpan<byte> Since(int position) => _bytes[position..Position];

    public long Count() => _reader.TryReadCount(out var count) ? count : throw Damaged();

    public ulong Number() => _reader.TryReadNumber(out var number) ? number : throw Damaged();

    public ReadOnlySpan<byte> Take(long count) => count <= int.MaxValue && _reader.TryReadBytes((int)count, out var taken) ? taken : throw Damaged();

    /// <summary>A count, and so many ids.</summary>
    public ReadOnlySpan<byte> Ids() => Take(Count() * StreamId.Bytes);

    /// <summary>A string as it stands in the payload.</summary>
    public ReadOnlySpan<byte> Text()
    {
        var start = Position;
        return _reader.TrySkipString(out _) ? Since(start) : throw Damaged();
    }

    /// <summary>One pending entry of a group: its id, its time and its delivery count.</summary>
    public ReadOnlySpan<byte> Delivery()
    {
        var start = Position;
        _ = Take(StreamId.Bytes + sizeof(long));
        _ = Number();
        return Since(start);
    }

    public void SkipNumbers(int count)
    {
        for (; count > 0; count--)
        {
            _ = Number();
        }
    }
}
