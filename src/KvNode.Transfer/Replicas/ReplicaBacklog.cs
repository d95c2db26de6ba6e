using System.Buffers;

namespace KvNode.Transfer.Replicas;

/// <summary>The newest part of the stream for replicas, in memory. The apply thread writes it; each replica reads at its own pace.</summary>
/// <param name="history"><see cref="ReplicationPosition.History"/>.</param>
/// <param name="first">The stream's offset when this begins.</param>
internal sealed class ReplicaBacklog(uint history, long first)
{
    private const int ChunkBytes = 64 * 1024;

    private readonly Lock _lock = new();
    private readonly List<byte[]> _chunks = [];
    private readonly List<ReplicaCursor> _cursors = [];
    private TaskCompletionSource? _news;

    // Invariant: _first <= _end <= _written. The chunks begin at _first.
    private long _first = first;
    private long _end = first;
    private long _written = first;
    private bool _isClosed;

    public uint History => history;

    /// <summary>The offset behind the last byte that replicas may see.</summary>
    public long End
    {
        get
        {
            lock (_lock)
            {
                return _end;
            }
        }
    }

    /// <summary>The offset of the oldest byte that is still here.</summary>
    public long First
    {
        get
        {
            lock (_lock)
            {
                return _first;
            }
        }
    }

    /// <summary>The bytes that wait for <see cref="Release"/>. Apply thread, which alone changes them.</summary>
    public long UnreleasedBytes => _written - _end;

    /// <summary>Adds bytes that replicas do not see before <see cref="Release"/>. Apply thread.</summary>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            while (!bytes.IsEmpty)
            {
                var at = _written - _first;
                if (at == (long)_chunks.Count * ChunkBytes)
                {
                    _chunks.Add(ArrayPool<byte>.Shared.Rent(ChunkBytes));
                }

                var room = _chunks[^1].AsSpan((int)(at % ChunkBytes)..ChunkBytes);
                var count = Math.Min(room.Length, bytes.Length);
                bytes[..count].CopyTo(room);
                bytes = bytes[count..];
                _written += count;
            }
        }
    }

    /// <summary>Shows replicas all that was written, and forgets what is too old. Apply thread.</summary>
    /// <param name="bytesMax">Keeps at least so much.</param>
    public void Release(long bytesMax)
    {
        TaskCompletionSource? news;
        lock (_lock)
        {
            if (_end == _written)
            {
                return;
            }

            _end = _written;
            Forget(bytesMax);
            news = _news;
            _news = null;
        }

        news?.SetResult();
    }

    /// <summary>The stream has ended. Its replicas need a new full sync.</summary>
    public void Close()
    {
        TaskCompletionSource? news;
        lock (_lock)
        {
            _isClosed = true;
            _chunks.Clear();
            news = _news;
            _news = null;
        }

        news?.SetResult();
    }

    /// <summary>Begins to read. Until the cursor is disposed, the backlog keeps what it has not read, within a limit.</summary>
    /// <param name="offset">It may be a little beyond <see cref="End"/>: a view of the store can be newer than that.</param>
    /// <returns>Null when the bytes behind this offset are not here.</returns>
    public ReplicaCursor? Open(long offset)
    {
        lock (_lock)
        {
            if (_isClosed || offset < _first || offset > _written)
            {
                return null;
            }

            var cursor = new ReplicaCursor(this) { Offset = offset };
            _cursors.Add(cursor);
            return cursor;
        }
    }

    public void Close(ReplicaCursor cursor)
    {
        lock (_lock)
        {
            _ = _cursors.Remove(cursor);
        }
    }

    /// <returns>The bytes that the cursor can read now; -1 when they are gone.</returns>
    public long CountBehind(ReplicaCursor cursor)
    {
        lock (_lock)
        {
            return _isClosed || cursor.Offset < _first ? -1 : Math.Max(0, _end - cursor.Offset);
        }
    }

    /// <returns>The bytes read; -1 when the next ones are gone.</returns>
    public int Read(ReplicaCursor cursor, Span<byte> target)
    {
        lock (_lock)
        {
            if (_isClosed || cursor.Offset < _first)
            {
                return -1;
            }

            if (cursor.Offset >= _end)
            {
                return 0;
            }

            var at = cursor.Offset - _first;
            var chunk = _chunks[(int)(at / ChunkBytes)].AsSpan((int)(at % ChunkBytes)..ChunkBytes);
            var count = (int)Math.Min(Math.Min(chunk.Length, target.Length), _end - cursor.Offset);
            chunk[..count].CopyTo(target);
            cursor.Offset += count;
            return count;
        }
    }

    /// <summary>Completes when there is more to read, or nothing will come any more.</summary>
    public Task WhenMoreAsync(ReplicaCursor cursor)
    {
        lock (_lock)
        {
            if (_isClosed || cursor.Offset < _end)
            {
                return Task.CompletedTask;
            }

            _news ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _news.Task;
        }
    }

    // Under the lock.
    private void Forget(long bytesMax)
    {
        var keepFrom = _end - bytesMax;
        foreach (var cursor in _cursors)
        {
            keepFrom = Math.Min(keepFrom, cursor.Offset);
        }

        keepFrom = Math.Max(keepFrom, _end - Math.Max(bytesMax, TransferLimits.ReplicaLagBytesMax));
        var chunks = (int)Math.Clamp((keepFrom - _first) / ChunkBytes, 0, _chunks.Count);
        for (var i = 0; i < chunks; i++)
        {
            ArrayPool<byte>.Shared.Return(_chunks[i]);
        }

        _chunks.RemoveRange(0, chunks);
        _first += (long)chunks * ChunkBytes;
    }
}

/// <summary>A replica's position in the stream.</summary>
internal sealed class ReplicaCursor(ReplicaBacklog backlog) : IDisposable
{
    /// <summary>Of the next byte. The backlog changes it.</summary>
    public long Offset { get; set; }

    public ReplicaBacklog Backlog => backlog;

    public void Dispose() => backlog.Close(this);
}
