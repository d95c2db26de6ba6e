using System.Diagnostics.CodeAnalysis;

namespace KvNode.Storage;

/// <summary>The changes of flushes that a compaction's copy does not have yet, oldest first.</summary>
/// <remarks>The flush thread adds, and the compaction's thread takes. A flush waits while the backlog is full. Without this back-pressure,
/// writers that use the whole disk would never let the copy catch up.</remarks>
/// <param name="folder">For the files of <see cref="ChangedKeys"/>.</param>
/// <param name="bytesMax">Bound of the sum of <see cref="ChangedKeys.Bytes"/>.</param>
internal sealed class ChangeBacklog(string folder, long bytesMax) : IDiskWatcher, IDisposable
{
    /// <summary>Each flush in the backlog has a block in memory, and perhaps an open file.</summary>
    public const int FlushesMax = 16;

    private readonly object _gate = new();
    private readonly Queue<ChangedKeys> _flushes = [];
    private long _bytes;
    private bool _isBounded = true;
    private bool _disposed;

    // The changes of the transaction in progress. The flush thread's.
    private ChangedKeys? _open;

    /// <summary>The sum of <see cref="ChangedKeys.Bytes"/>.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The next flush has to wait.</summary>
    public bool IsFull
    {
        get
        {
            lock (_gate)
            {
                return _bytes > bytesMax || _flushes.Count >= FlushesMax;
            }
        }
    }

    public void Begin()
    {
        lock (_gate)
        {
            while (_isBounded && IsFull)
            {
                _ = Monitor.Wait(_gate);
            }

            _open?.Dispose();
            _open = _disposed ? null : new ChangedKeys(Path.Combine(folder, "changes"));
        }
    }

    public void Change(byte table, ReadOnlySpan<byte> key, int valueBytes) => _open?.Add(table, key, valueBytes);

    public void Committed()
    {
        lock (_gate)
        {
            if (!_disposed && _open is { } changes)
            {
                _flushes.Enqueue(changes);
                _bytes += changes.Bytes;
            }
            else
            {
                _open?.Dispose();
            }

            _open = null;
        }
    }

    public bool TryPeek([NotNullWhen(true)] out ChangedKeys? changes)
    {
        lock (_gate)
        {
            return _flushes.TryPeek(out changes);
        }
    }

    /// <summary>The copy has the changes of <see cref="TryPeek"/>.</summary>
    public void RemoveOldest()
    {
        ChangedKeys changes;
        lock (_gate)
        {
            changes = _flushes.Dequeue();
            _bytes -= changes.Bytes;
            Monitor.PulseAll(_gate);
        }

        changes.Dispose();
    }

    /// <summary>No flush waits any more. The compaction calls this before it waits for a flush itself.</summary>
    public void LiftBound()
    {
        lock (_gate)
        {
            _isBounded = false;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>A flush may still be in progress.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _disposed = true;
            LiftBound();
            while (_flushes.Count > 0)
            {
                RemoveOldest();
            }
        }
    }
}
