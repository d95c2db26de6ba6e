namespace KvNode.Storage;

// An open view keeps what it shows: write buffers that were flushed since, and pages that LMDB may not use again. The store
// counts both, so that the owner of a long view can end it in time.
public sealed partial class Store
{
    // Buffers that left the layers and may still be held by a view. Under _gate.
    private readonly List<WriteBuffer> _replacedBuffers = [];

    private long _replacedBytes;

    /// <summary>
    /// Memory and disk that newer state has replaced since the store was opened. It only grows. All views together keep at
    /// most its growth since the oldest of them was opened, and the buffers that this one began with.
    /// </summary>
    public long ReplacedBytes => Interlocked.Read(ref _replacedBytes);

    /// <summary>Memory of write buffers that only open views still hold.</summary>
    public long KeptBufferBytes
    {
        get
        {
            lock (_gate)
            {
                return CountKeptBuffers();
            }
        }
    }

    /// <summary>Disk that the flushed keys and values take, without the free pages between them.</summary>
    public long LiveBytes => DiskStatistics().LiveBytes;

    /// <summary>Retires a buffer that has left the layers. Its memory lasts until the last view of it is closed.</summary>
    private void LetGo(WriteBuffer buffer)
    {
        _ = Interlocked.Add(ref _replacedBytes, buffer.Bytes);
        lock (_gate)
        {
            _ = CountKeptBuffers();
            _replacedBuffers.Add(buffer);
        }

        buffer.Pins.Retire();
    }

    private void CountReplacedOnDisk(long bytes) => Interlocked.Add(ref _replacedBytes, bytes);

    // Under _gate. Forgets the buffers whose memory is gone.
    private long CountKeptBuffers()
    {
        _ = _replacedBuffers.RemoveAll(static buffer => buffer.Pins.IsFreed);
        var bytes = 0L;
        foreach (var buffer in _replacedBuffers)
        {
            bytes += buffer.Bytes;
        }

        return bytes;
    }
}
