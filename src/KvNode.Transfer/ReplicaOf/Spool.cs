using KvNode.Native;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>
/// Bytes that the source has sent and that are not stored yet, in their order. Bytes that do not fit into memory wait in files. A source
/// gives up a replica that reads slowly, so everything is taken at once.
/// </summary>
/// <remarks>One thread writes and another one reads.</remarks>
internal sealed class Spool(string directory) : IDisposable
{
    private const int BlockBytes = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly ManualResetEventSlim _news = new();
    private readonly Queue<Block> _blocks = new();
    private Block? _last;
    private SpoolFile? _file;
    private long _memoryBytes;
    private Exception? _end;
    private bool _isDisposed;

    /// <summary>Bytes that wait.</summary>
    public long Waiting { get; private set; }

    /// <inheritdoc cref="NamelessFile.Create"/>
    public static FileStream CreateFile(string directory) => new(NamelessFile.Create(directory), FileAccess.ReadWrite, bufferSize: 0);

    public void Write(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            lock (_lock)
            {
                ObjectDisposedException.ThrowIf(_isDisposed, this);
                if (_last is null || _last.End == BlockBytes)
                {
                    MoveToFile();
                    _blocks.Enqueue(_last = new Block(new byte[BlockBytes]));
                    _memoryBytes += BlockBytes;
                }

                var taken = Math.Min(bytes.Length, BlockBytes - _last.End);
                bytes[..taken].CopyTo(_last.Bytes.AsSpan(_last.End));
                _last.End += taken;
                Waiting += taken;
                bytes = bytes[taken..];
                _news.Set();
            }
        }
    }

    /// <summary>Nothing more will come.</summary>
    public void End(Exception reason)
    {
        lock (_lock)
        {
            _end ??= reason;
            _news.Set();
        }
    }

    /// <summary>Takes some bytes, and waits for them if there are none.</summary>
    /// <exception cref="IOException">All is taken, and the connection has ended.</exception>
    public int Read(Span<byte> target)
    {
        while (true)
        {
            lock (_lock)
            {
                if (Take(target) is > 0 and var taken)
                {
                    return taken;
                }

                if (_end is not null)
                {
                    throw new IOException(_end.Message, _end);
                }

                _news.Reset();
            }

            _news.Wait();
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _end ??= new ObjectDisposedException(nameof(Spool));
            foreach (var block in _blocks)
            {
                block.File?.Release();
            }

            _blocks.Clear();
            _file?.Release();
            _file = null;
            _news.Set();
        }
    }

    private int Take(Span<byte> target)
    {
        if (!_blocks.TryPeek(out var block) || block.Start == block.End)
        {
            return 0;
        }

        if (block.File is { } file)
        {
            block.Bytes = file.Read(block);
            block.File = null;
            _memoryBytes += BlockBytes;
        }

        var taken = Math.Min(target.Length, block.End - block.Start);
        block.Bytes.AsSpan(block.Start, taken).CopyTo(target);
        block.Start += taken;
        Waiting -= taken;
        if (block.Start == BlockBytes)
        {
            _ = _blocks.Dequeue();
            _memoryBytes -= BlockBytes;
            _last = ReferenceEquals(_last, block) ? null : _last;
        }

        return taken;
    }

    /// <summary>Writes the newest block to a file if memory holds enough. It is full, and no other one is read later.</summary>
    private void MoveToFile()
    {
        if (_last is { File: null } block && _memoryBytes > TransferLimits.SpoolMemoryBytes && !ReferenceEquals(block, _blocks.Peek()))
        {
            if (_file is null || _file.IsFull)
            {
                _file?.Release();
                _file = new SpoolFile(directory);
            }

            _file.Write(block);
            _memoryBytes -= BlockBytes;
        }
    }

    private sealed class Block(byte[] bytes)
    {
        public byte[] Bytes { get; set; } = bytes;

        public int Start { get; set; }

        public int End { get; set; }

        /// <summary>Holds the bytes; null: they are in memory.</summary>
        public SpoolFile? File { get; set; }

        public long Offset { get; set; }
    }

    /// <summary>A file of many blocks. It has no name, so it is gone when all of them are taken, and with the process.</summary>
    private sealed class SpoolFile : IDisposable
    {
        private const long BytesMax = 256 * BlockBytes;

        private readonly FileStream _stream;
        private readonly BulkWriter _writer;

        // The blocks that are in it, and the spool while it adds some.
        private int _users = 1;

        public SpoolFile(string directory)
        {
            _stream = CreateFile(directory);

            // The writer does not rest, because the source would give up.
            _writer = new BulkWriter(_stream.SafeFileHandle) { Urgency = DiskShare.UrgencyMax };
        }

        public bool IsFull => _writer.Length >= BytesMax;

        public void Write(Block block)
        {
            _writer.Append(block.Bytes);
            (block.File, block.Offset, block.Bytes) = (this, _writer.Length - BlockBytes, []);
            _users++;
        }

        public byte[] Read(Block block)
        {
            var bytes = new byte[BlockBytes];
            for (var read = 0; read < BlockBytes;)
            {
                var count = RandomAccess.Read(_stream.SafeFileHandle, bytes.AsSpan(read), block.Offset + read);
                Invariant.Check(count > 0, "a file of the spool holds what was written to it");
                read += count;
            }

            Release();
            return bytes;
        }

        public void Release()
        {
            if (--_users == 0)
            {
                Dispose();
            }
        }

        public void Dispose() => _stream.Dispose();
    }
}
