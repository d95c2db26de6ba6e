using KvNode.Native;

namespace KvNode.Storage;

/// <summary>
/// Hands out a write buffer's memory in small pieces. Nothing is given back before all of it is.
/// </summary>
/// <remarks>One thread allocates; any thread may read what it was handed. Addresses never move. Fresh memory is zero.</remarks>
internal sealed unsafe class Arena(SpillingMemory source)
{
    private const int ChunkBytes = 4 * 1024 * 1024;

    private byte* _next;
    private byte* _end;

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

    private byte* AllocateSlow(long bytes)
    {
        if (bytes > ChunkBytes / 4)
        {
            // Large values get a chunk of their own; the rest of the current chunk stays in use.
            return source.Map(bytes);
        }

        // A buffer that has filled one chunk is likely to fill more.
        var isBusy = _end != null;
        _next = source.Map(ChunkBytes);
        if (isBusy)
        {
            source.Prepare(ChunkBytes);
        }

        _end = _next + ChunkBytes;
        var memory = _next;
        _next += bytes;
        return memory;
    }
}
