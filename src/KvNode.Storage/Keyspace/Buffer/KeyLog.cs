namespace KvNode.Storage;

/// <summary>Keys in the order in which something happened to them, in chunks that never move. One thread adds, any thread
/// reads.</summary>
internal sealed unsafe class KeyLog(Arena arena)
{
    private const int ChunkKeys = 4096;

    private nint[] _chunks = new nint[16];
    private int _count;

    /// <summary>Keys so far.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The key at a position below <see cref="Count"/>.</summary>
    public BufferKey* this[int at] => ((BufferKey**)Volatile.Read(ref _chunks)[at / ChunkKeys])[at % ChunkKeys];

    public void Add(BufferKey* key)
    {
        var chunk = _count / ChunkKeys;
        if (_count % ChunkKeys == 0)
        {
            AddChunk(chunk);
        }

        ((nint*)_chunks[chunk])[_count % ChunkKeys] = (nint)key;
        Volatile.Write(ref _count, _count + 1);
    }

    /// <summary>Begins again, with the same chunks. Only for a log that no other thread reads.</summary>
    public void Clear() => _count = 0;

    /// <summary>Copies the keys from one position to another.</summary>
    public void CopyTo(Span<nint> target, int from)
    {
        var chunks = Volatile.Read(ref _chunks);
        for (var i = 0; i < target.Length; i++)
        {
            var at = from + i;
            target[i] = ((nint*)chunks[at / ChunkKeys])[at % ChunkKeys];
        }
    }

    private void AddChunk(int chunk)
    {
        if (chunk == _chunks.Length)
        {
            // Readers keep the array they have: it holds all chunks they may look into.
            var larger = new nint[chunk * 2];
            _chunks.CopyTo(larger, 0);
            Volatile.Write(ref _chunks, larger);
        }

        if (_chunks[chunk] == 0)
        {
            _chunks[chunk] = (nint)arena.Allocate(ChunkKeys * sizeof(nint));
        }
    }
}
