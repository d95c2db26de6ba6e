using KvNode.Native;

namespace KvNode.Storage;

/// <summary>
/// Hands out a write buffer's memory in small pieces. Nothing is given back before all of it is.
/// </summary>
/// <remarks>One thread allocates; any thread may read what it was handed. Addresses never move. Fresh memory is zero.</remarks>
internal sealed unsafe class Arena(SpillingMemory source)
{
    private const int ChunkBytes = 4 * 1024 * 1024;

    // Clearing a chunk for such values would cost almost as much as filling it.
    private const int LongBytesMin = 64 * 1024;

    // It includes values of 1 MiB. A longer value gets a fresh mapping, because it would leave too much of a chunk unused.
    private const int LongBytesMax = ChunkBytes / 3;

    private byte* _next;
    private byte* _end;

    // The same of the chunk for long values.
    private byte* _nextLong;
    private byte* _endLong;

    private long _used;

    /// <summary>Bytes handed out. Any thread.</summary>
    public long Used => Volatile.Read(ref _used);

    /// <summary>Memory for <paramref name="bytes"/>, aligned to 8.</summary>
    public byte* Allocate(long bytes)
    {
        bytes = (bytes + 7) & ~7L;
        Volatile.Write(ref _used, _used + bytes);
        if (_end - _next >= bytes)
        {
            var memory = _next;
            _next += bytes;
            return memory;
        }

        return AllocateSlow(bytes);
    }

    /// <summary>As <see cref="Allocate"/>, but the memory need not be zero.</summary>
    public byte* AllocateValue(long bytes)
    {
        // A busy buffer can afford the second chunk for shorter values too.
        var isBusy = _used >= ChunkBytes;
        if (bytes > LongBytesMax || (bytes < LongBytesMin && !isBusy))
        {
            return Allocate(bytes);
        }

        bytes = (bytes + 7) & ~7L;
        if (_endLong - _nextLong < bytes)
        {
            _nextLong = MapChunk(isBusy: _endLong != null, isCleared: false);
            _endLong = _nextLong + ChunkBytes;
        }

        Volatile.Write(ref _used, _used + bytes);
        _nextLong += bytes;
        return _nextLong - bytes;
    }

    private byte* AllocateSlow(long bytes)
    {
        if (bytes > ChunkBytes / 4)
        {
            // Large values get a chunk of their own; the rest of the current chunk stays in use.
            return source.Map(bytes);
        }

        _next = MapChunk(isBusy: _end != null, isCleared: true);
        _end = _next + ChunkBytes;
        var memory = _next;
        _next += bytes;
        return memory;
    }

    /// <param name="isBusy">The buffer has filled a chunk, so it is likely to fill more.</param>
    private byte* MapChunk(bool isBusy, bool isCleared)
    {
        var chunk = source.Map(ChunkBytes, isCleared);
        if (isBusy)
        {
            source.Prepare(ChunkBytes);
        }

        return chunk;
    }
}
