using System.Diagnostics.CodeAnalysis;

namespace KvNode.Storage;

/// <summary>The changes of flushes that a compaction's copy does not have yet, oldest first.</summary>
/// <remarks>The flush thread adds, and the compaction's thread takes. Once the backlog is full, a flush advances only as fast as the
/// compaction works it off. Without this back-pressure, writers that use the whole disk would never let the copy catch up.</remarks>
/// <param name="folder">For the files of <see cref="ChangedKeys"/>.</param>
/// <param name="fullBytes">The backlog is full with so many <see cref="ChangedKeys.Bytes"/>. Only a single flush may have more.</param>
internal sealed class ChangeBacklog(string folder, long fullBytes) : IDiskWatcher, IDisposable
{
    /// <summary>Each flush in the backlog has a block in memory, and perhaps an open file.</summary>
    public const int FlushesMax = 16;

    private readonly object _gate = new();
    private readonly Queue<ChangedKeys> _flushes = [];
    private long _bytes;
    private long _bytesMax;
    private bool _isBounded = true;
    private bool _disposed;

    // The changes of the transaction in progress. Only the flush thread sets it.
    private volatile ChangedKeys? _open;

    // Flushes are numbered from 1 as they begin.
    private long _begun;

    /// <summary>Bytes of committed changes that the copy does not have.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of the last flush that has begun.</summary>
    public long Begun => Volatile.Read(ref _begun);

    /// <summary>From 0 to 1, at which a flush has to wait for the compaction.</summary>
    public double Pressure => _open is { } open && Bytes > 0 ? Math.Min(1, (double)(Bytes + open.Bytes) / Volatile.Read(ref _bytesMax)) : 0;

    private bool HasRoom => Bytes == 0 || Bytes + _open!.Bytes <= _bytesMax || !Volatile.Read(ref _isBounded);

    public void Begin()
    {
        lock (_gate)
        {
            while (_isBounded && _flushes.Count >= FlushesMax)
            {
                _ = Monitor.Wait(_gate);
            }

            _bytesMax = Math.Max(fullBytes, _bytes);
            _open?.Dispose();
            _open = _disposed ? null : new ChangedKeys(folder) { Flush = ++_begun };
        }
    }

    public void Change(int table, ReadOnlySpan<byte> key, int valueBytes)
    {
        if (_open is not { } open)
        {
            return;
        }

        open.Add(table, key, valueBytes);
        if (!HasRoom)
        {
            lock (_gate)
            {
                while (!HasRoom)
                {
                    _ = Monitor.Wait(_gate);
                }
            }
        }
    }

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

    /// <summary>The flush of this number or an earlier one is in progress, or its changes are in the backlog.</summary>
    public bool HasChangesUpTo(long flush)
    {
        lock (_gate)
        {
            return (_flushes.TryPeek(out var oldest) ? oldest : _open)?.Flush <= flush;
        }
    }

    public bool TryPeek([NotNullWhen(true)] out ChangedKeys? changes)
    {
        lock (_gate)
        {
            return _flushes.TryPeek(out changes);
        }
    }

    /// <summary>The copy has another block of the changes of <see cref="TryPeek"/>.</summary>
    public void WorkOff(in ChangeBlock block)
    {
        lock (_gate)
        {
            _bytes -= block.Bytes;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>The copy has all blocks of the changes of <see cref="TryPeek"/>.</summary>
    public void RemoveOldest()
    {
        ChangedKeys changes;
        lock (_gate)
        {
            changes = _flushes.Dequeue();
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
