using System.Buffers;

namespace KvNode.Storage;

/// <summary>Walks the stored parts of a range of a string, in ascending order. All bytes between them are zeros.</summary>
/// <remarks>Each node has other parts, so no result and no charge may depend on where they begin and end.</remarks>
public ref struct StringWalk : IDisposable
{
    // So few chunks are looked up one by one. A cursor costs more to open, and reads ahead.
    private const int LookupsMax = 4;

    private readonly StringValue _value;
    private readonly int _end;
    private readonly MergedCursor? _chunks;

    // The decoded block of a compressed string.
    private readonly byte[]? _block;

    // The bytes before it have been passed.
    private int _next;

    internal StringWalk(StringValue value, int offset, int end)
    {
        (_value, _next, _end) = (value, offset, end);
        _block = value.IsCompressed ? ArrayPool<byte>.Shared.Rent(CompressedText.BlockBytes) : null;
        if (value.IsInChunks && end - offset > LookupsMax * StringChunks.Bytes)
        {
            _chunks = value.Layers!.ScanItems(value.Id, new KeyRange
            {
                Start = StringChunks.Name(stackalloc byte[StringChunks.NameBytes], value.Id, offset / StringChunks.Bytes),
                End = StringChunks.Name(stackalloc byte[StringChunks.NameBytes], value.Id, ((end - 1) / StringChunks.Bytes) + 1),
                HasEnd = true,
            });
        }
    }

    /// <summary>Of the part in the string.</summary>
    public int Offset { get; private set; }

    /// <summary>Never empty. Valid until the next call.</summary>
    public ReadOnlySpan<byte> Bytes { get; private set; }

    /// <summary>Goes to the next part; false at the end. The first call goes to the first.</summary>
    public bool MoveNext()
    {
        while (_next < _end)
        {
            var stored = ReadNext(out var start);
            Offset = Math.Max(_next, start);
            _next = _value.IsWhole ? _end : start + StringChunks.Bytes;
            var end = Math.Min(_end, start + stored.Length);
            if (Offset < end)
            {
                Bytes = stored[(Offset - start)..(end - start)];
                return true;
            }
        }

        return false;
    }

    public readonly void Dispose()
    {
        _chunks?.Dispose();
        if (_block is not null)
        {
            ArrayPool<byte>.Shared.Return(_block);
        }
    }

    /// <param name="start">The offset of these bytes in the string.</param>
    private readonly ReadOnlySpan<byte> ReadNext(out int start)
    {
        if (_value.IsWhole)
        {
            start = 0;
            return _value.Join();
        }

        if (_block is not null)
        {
            start = _next - (_next % CompressedText.BlockBytes);
            var block = _block.AsSpan(0, Math.Min(CompressedText.BlockBytes, _end - start));
            _value.CopyTo(start, block);
            return block;
        }

        if (_chunks is null)
        {
            var index = _next / StringChunks.Bytes;
            start = index * StringChunks.Bytes;
            return _value.TryGetChunk(index, out var chunk) ? chunk : default;
        }

        var isFound = _chunks.MoveNext();
        start = isFound ? StringChunks.IndexOf(_chunks.Key) * StringChunks.Bytes : _end;
        return isFound ? _chunks.Stored : default;
    }
}
