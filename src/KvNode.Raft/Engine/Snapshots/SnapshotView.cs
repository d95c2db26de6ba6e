namespace KvNode.Raft.Engine;

/// <summary>Reads an open snapshot at any offset, for any thread. Reading on is cheap; going back reads all again up to there.</summary>
/// <param name="reader">Owned.</param>
internal sealed class SnapshotView(ISnapshotReader reader) : IDisposable
{
    private readonly Lock _gate = new();
    private volatile bool _isClosing;
    private bool _isClosed;
    private long _offset;
    private long _estimatedBytes;

    /// <summary>The end of what was read last.</summary>
    public long Offset => Volatile.Read(ref _offset);

    /// <summary>The size as the last read has shown it; exact at the end.</summary>
    public long EstimatedBytes => Volatile.Read(ref _estimatedBytes);

    public SnapshotMeta Meta => reader.Meta;

    /// <summary>Fills the buffer; fewer bytes only at the end.</summary>
    /// <exception cref="OperationCanceledException">The view is closed.</exception>
    public int Read(long offset, Span<byte> buffer)
    {
        lock (_gate)
        {
            ThrowIfClosing();
            if (offset < _offset)
            {
                reader.Rewind();
                Volatile.Write(ref _offset, 0);
            }

            while (_offset < offset && Fill(buffer[..(int)Math.Min(buffer.Length, offset - _offset)]) > 0)
            {
                ThrowIfClosing();
            }

            var count = Fill(buffer);
            Volatile.Write(ref _estimatedBytes, count < buffer.Length ? _offset : Math.Max(_offset, reader.EstimatedBytes));
            return count;
        }
    }

    public void Dispose()
    {
        _isClosing = true;
        lock (_gate)
        {
            if (!_isClosed)
            {
                _isClosed = true;
                reader.Dispose();
            }
        }
    }

    private void ThrowIfClosing()
    {
        if (_isClosing)
        {
            throw new OperationCanceledException("the snapshot is closed");
        }
    }

    private int Fill(Span<byte> buffer)
    {
        var total = 0;
        int count;
        while (total < buffer.Length && (count = reader.Read(buffer[total..])) > 0)
        {
            total += count;
        }

        Volatile.Write(ref _offset, _offset + total);
        return total;
    }
}
