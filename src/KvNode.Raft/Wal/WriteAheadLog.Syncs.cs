using System.Diagnostics;
using KvNode.Native;

namespace KvNode.Raft.Wal;

/// <summary>Counters of a log; each is true by itself.</summary>
internal readonly record struct WalMetrics(
    long Entries, long Syncs, long SyncMicroseconds, long SyncMicrosecondsMax, long BytesWritten);

// Syncs: one at a time, from any thread.
internal sealed partial class WriteAheadLog
{
    private readonly SyncTimes _syncs = new();

    /// <summary>
    /// Entries up to this index, as they are now, are synced. A truncation takes it back; a snapshot marker takes it to 0
    /// until it is synced.
    /// </summary>
    public ulong DurableIndex => Volatile.Read(ref _durableIndex);

    /// <summary>Entries up to this index are in the log's files, synced or not.</summary>
    public ulong WrittenIndex => Volatile.Read(ref _writtenIndex);

    public WalMetrics Metrics => new(Volatile.Read(ref _entries), _syncs.Count, _syncs.Microseconds, _syncs.MicrosecondsMax, Volatile.Read(ref _bytesWritten));

    /// <inheritdoc cref="SyncTimes.UsualMicroseconds"/>
    public long UsualSyncMicroseconds => _syncs.UsualMicroseconds;

    /// <summary>Makes all that was written durable.</summary>
    /// <exception cref="SyncFailedException">It is not, and will never be known to be.</exception>
    public void Sync()
    {
        lock (_syncGate)
        {
            SyncLocked();
        }
    }

    /// <summary>Makes the entries up to an index durable; at once when they are.</summary>
    /// <exception cref="SyncFailedException">As for <see cref="Sync"/>.</exception>
    public void EnsureDurable(ulong index)
    {
        if (Volatile.Read(ref _durableIndex) >= index)
        {
            return;
        }

        lock (_syncGate)
        {
            if (_durableIndex < index)
            {
                Invariant.Check(index <= Volatile.Read(ref _writtenIndex));
                SyncLocked();
            }
        }
    }

    private void SyncLocked()
    {
        ThrowIfFailed();
        var index = Volatile.Read(ref _writtenIndex);
        var sequence = Volatile.Read(ref _writtenSequence);
        if (sequence == _durableSequence)
        {
            return;
        }

#if PLANTED_BUGS
        if (Planted.Is(Bug.SkipsSyncs) && sequence % 16 == 0)
        {
            Volatile.Write(ref _durableSequence, sequence);
            Volatile.Write(ref _durableIndex, index);
            return;
        }
#endif

        DiskShare.BeginLogSync();
        var started = Stopwatch.GetTimestamp();
        try
        {
            _active!.SyncData();
        }
        catch (Exception e)
        {
            Volatile.Write(ref _failure, e);
            throw;
        }
        finally
        {
            DiskShare.EndLogSync();
        }

        _syncs.Add(Stopwatch.GetTimestamp() - started);
        Volatile.Write(ref _durableSequence, sequence);
        Volatile.Write(ref _durableIndex, index);
    }
}
