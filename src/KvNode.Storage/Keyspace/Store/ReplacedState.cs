namespace KvNode.Storage;

/// <summary>The write buffers, pages and files that newer state has replaced, and that open views may still keep. Any thread.</summary>
/// <remarks>An open view keeps what it shows. A client that reads a large reply slowly holds buffers that were flushed long ago, pages that LMDB may not use
/// again, and after an install a whole file without a name. No layer of the store has these any more, so without this count they could fill the memory or
/// the disk unnoticed. The owner of a long view ends it by these numbers, and a store that closes waits for the files.</remarks>
internal sealed class ReplacedState
{
    private static readonly TimeSpan ClosingWaitMax = TimeSpan.FromSeconds(10);

    // Guards the two lists.
    private readonly Lock _lock = new();
    private readonly List<WriteBuffer> _buffers = [];
    private readonly List<Task> _disks = [];
    private long _bytes;

    /// <inheritdoc cref="Store.ReplacedBytes"/>
    public long Bytes => Interlocked.Read(ref _bytes);

    /// <inheritdoc cref="Store.KeptBufferBytes"/>
    public long KeptBufferBytes
    {
        get
        {
            lock (_lock)
            {
                ForgetFreedBuffers();
                var bytes = 0L;
                foreach (var buffer in _buffers)
                {
                    bytes += buffer.Bytes;
                }

                return bytes;
            }
        }
    }

    /// <summary>One for each environment that was replaced lately; ends when its last view has and its files are closed.</summary>
    public Task[] Disks
    {
        get
        {
            lock (_lock)
            {
                return [.. _disks];
            }
        }
    }

    public void CountOnDisk(long bytes) => Interlocked.Add(ref _bytes, bytes);

    /// <summary>Retires a buffer that has left the layers. Its memory lasts until the last view of it is closed.</summary>
    public void Retire(WriteBuffer buffer)
    {
        _ = Interlocked.Add(ref _bytes, buffer.Bytes);
        lock (_lock)
        {
            ForgetFreedBuffers();
            _buffers.Add(buffer);
        }

        buffer.Pins.Retire();
    }

    /// <inheritdoc cref="DiskKeyspace.Retire"/>
    public Task Retire(DiskKeyspace disk, Func<bool> isUrgent)
    {
        lock (_lock)
        {
            _ = _disks.RemoveAll(static closed => closed.IsCompleted);
            _disks.Add(disk.Retire(isUrgent));
            return _disks[^1];
        }
    }

    /// <exception cref="InvalidOperationException">A view keeps one of the files open.</exception>
    public void AwaitDisks()
    {
        if (!Task.WaitAll(Disks, ClosingWaitMax))
        {
            throw new InvalidOperationException("views of a state that was replaced are not disposed");
        }
    }

    private void ForgetFreedBuffers() => _buffers.RemoveAll(static buffer => buffer.Pins.IsFreed);
}
