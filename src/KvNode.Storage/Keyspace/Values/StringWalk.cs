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

    // The bytes before it have been passed.
    private int _next;

    internal StringWalk(StringValue value, int offset, int end)
    {
        (_value, _next, _end) = (value, offset, end);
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
            _next = _value.IsInChunks ? start + StringChunks.Bytes : _end;
            var end = Math.Min(_end, start + stored.Length);
            if (Offset < end)
            {
                Bytes = stored[(Offset - start)..(end - start)];
                return true;
            }
        }

        return false;
    }

    public readonly void Dispose() => _chunks?.Dispose();

    /// <param name="start">The offset of these bytes in the string.</param>
    private readonly ReadOnlySpan<byte> ReadNext(out int start)
    {
        if (!_value.IsInChunks)
        {
            start = 0;
            return _value.Join();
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
