using KvNode.Raft.Core;

namespace KvNode.Raft.Wal;

// Reads, also while others write.
internal sealed partial class WriteAheadLog
{
    /// <summary>
    /// Feeds the entries after one and up to an index to a sink in large spans, none that has become void. For the start:
    /// not while segments are being retired.
    /// </summary>
    /// <exception cref="LogCorruptException">The log does not continue the entry.</exception>
    public void Replay(EntryId after, ulong through, ReplaySink sink)
    {
        LogMap map;
        lock (_gate)
        {
            map = new LogMap(_map);
        }

        WalReplay.CheckFits(map, after);
        WalReplay.Run(Disk, _logId, map, after.Index, through, sink);
    }

    /// <summary>All entries from an index on, in memory of their own. For the start.</summary>
    /// <exception cref="LogCorruptException">It cannot be read any more.</exception>
    public List<LogEntry> LoadTail(ulong firstIndex)
    {
        var entries = _reader.Read(firstIndex, ulong.MaxValue, long.MaxValue);
        Invariant.Check(firstIndex >= FirstIndex);
        Invariant.Check((ulong)entries.Count == Math.Max(Last.Index + 1, firstIndex) - firstIndex);
        return entries;
    }

    /// <summary>
    /// Entries from first to last as they are now, in memory of their own: at least one if the first one is there, and
    /// together not more than so many bytes by <see cref="LogEntry.Size"/>. Fewer, or none, when they are not there, not
    /// yet or not any more. Any thread, while others append, cut and retire. Reads from disk, at most some 64 KiB and a
    /// frame in vain; once more than that in a segment that the start did not read.
    /// </summary>
    /// <param name="buffer">Takes the payloads that fit, in the place of new memory.</param>
    /// <exception cref="LogCorruptException">The bytes on disk are not those that were written.</exception>
    public List<LogEntry> ReadEntries(ulong first, ulong last, long bytesMax, Memory<byte> buffer = default) => _reader.Read(first, last, bytesMax, buffer);

    /// <summary>The last entry that is not in the log any more: given up, or a received snapshot's. Any thread.</summary>
    public EntryId BeforeFirst
    {
        get
        {
            lock (_gate)
            {
                return _map.BeforeFirst;
            }
        }
    }

    /// <summary>The first entry of each run of equal terms that is in the log now, in order. Any thread.</summary>
    public List<EntryId> CopyTermRuns()
    {
        lock (_gate)
        {
            return [.. _map.TermRuns];
        }
    }

    /// <summary>The term of an entry that is in the log, or of the one before the first. Any thread.</summary>
    public bool TryTerm(ulong index, out ulong term)
    {
        lock (_gate)
        {
            return _map.TryTerm(index, out term);
        }
    }
}
