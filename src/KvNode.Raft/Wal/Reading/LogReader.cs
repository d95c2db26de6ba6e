using System.Buffers;
using KvNode.Raft.Core;

namespace KvNode.Raft.Wal;

/// <summary>
/// Reads entries back while others append, cut, roll and retire. Any thread, many at a time.
/// </summary>
/// <param name="gate">Covers the map and what <paramref name="firstSegment"/> looks at. Not held while files are read.</param>
/// <param name="map">The places of the entries.</param>
/// <param name="firstSegment">The oldest segment not given up; called under the gate.</param>
internal sealed class LogReader(IDisk disk, ulong logId, Lock gate, LogMap map, Func<ulong> firstSegment)
{
    /// <summary>See <see cref="WriteAheadLog.ReadEntries"/>.</summary>
    public List<LogEntry> Read(ulong first, ulong last, long bytesMax, Memory<byte> buffer = default)
    {
        List<LogPiece> pieces;
        int generation;
        lock (gate)
        {
            generation = map.Generation;
            pieces = map.Find(first, last);
        }

        var entries = new List<LogEntry>();
        if (pieces.Count == 0)
        {
            return entries;
        }

        var budget = bytesMax;
        using var window = new Window();
        foreach (var piece in pieces)
        {
            if (!TryRead(piece, first, ref budget, ref buffer, window, entries))
            {
                break;
            }
        }

        DropVoided(entries, generation);
        return entries;
    }

    /// <summary>False: enough, or the rest has been given up.</summary>
    private bool TryRead(LogPiece piece, ulong first, ref long budget, ref Memory<byte> buffer, Window window, List<LogEntry> entries)
    {
        IDiskFile file;
        try
        {
            file = disk.Open(WalFormat.SegmentName(piece.Start.Segment), readOnly: true);
        }
        catch (FileNotFoundException) when (IsGone(piece))
        {
            return false;
        }

        using (file)
        {
            var reader = new PieceReader(file, logId, piece, window.Bytes);
            var marked = piece.Start.Offset;
            while (true)
            {
                var status = reader.Next(out var record);
                if (status == PieceStatus.Entry && reader.FrameOffset - marked >= LogMap.MarkEveryBytes)
                {
                    marked = reader.FrameOffset;
                    lock (gate)
                    {
                        map.AddMark(record.Id, piece.Start.Segment, marked);
                    }
                }

                switch (status)
                {
                    case PieceStatus.NeedsRefill:
                        reader.Refill(window.Fit(reader.BytesNeeded));
                        break;
                    case PieceStatus.Done:
                        return true;
                    case PieceStatus.Entry when record.Id.Index < first:
                        break;
                    case PieceStatus.Entry:
                        budget -= record.Payload.Length + LogEntry.OverheadBytes;
                        if (budget < 0 && entries.Count > 0)
                        {
                            return false;
                        }

                        entries.Add(new LogEntry(record.Id, record.EntryKind, Copy(record.Payload.Span, ref buffer)));
                        if (budget < LogEntry.OverheadBytes)
                        {
                            // No entry fits any more, so the next frame need not be read.
                            return false;
                        }

                        break;
                    default:
                        // A segment that was given up is filled with zeros while it is still open here.
                        return IsGone(piece) ? false : throw Broken(piece, reader.Offset);
                }
            }
        }
    }

    private static Memory<byte> Copy(ReadOnlySpan<byte> payload, ref Memory<byte> buffer)
    {
        if (!payload.TryCopyTo(buffer.Span))
        {
            return payload.ToArray();
        }

        var copy = buffer[..payload.Length];
        buffer = buffer[payload.Length..];
        return copy;
    }

    private bool IsGone(LogPiece piece)
    {
        lock (gate)
        {
            return piece.Start.Segment < firstSegment();
        }
    }

    /// <summary>Drops entries that were cut off while they were read. The same index and term is the same entry.</summary>
    private void DropVoided(List<LogEntry> entries, int generation)
    {
        lock (gate)
        {
            var sound = generation == map.Generation ? entries.Count : 0;
            while (sound > 0 && entries[sound - 1].Id is var id && !IsCurrent(id))
            {
                sound--;
            }

            entries.RemoveRange(sound, entries.Count - sound);
        }
    }

    private bool IsCurrent(EntryId entry) => entry.Index <= map.BeforeFirst.Index || map.Contains(entry);

    private LogCorruptException Broken(LogPiece piece, long offset) => new(
        $"the log is damaged: {Path.Combine(disk.Location, WalFormat.SegmentName(piece.Start.Segment))} "
        + $"at byte {offset}: a frame that was sound is not any more")
    {
        Segment = piece.Start.Segment,
    };

    /// <summary>The pooled memory into which one read takes its frames. No payload may point into it after <see cref="Fit"/> or the end of the
    /// read, because another thread may then have it. So the read copies each payload before it asks for the next record.</summary>
    private sealed class Window : IDisposable
    {
        private const int BytesMin = 128 << 10;

        // The node's pool would never become idle if each read of small frames used it.
        private ArrayPool<byte> _pool = ArrayPool<byte>.Shared;

        public byte[] Bytes { get; private set; } = ArrayPool<byte>.Shared.Rent(BytesMin);

        /// <summary>Exchanges the memory if it is too short for a frame. The content is then lost.</summary>
        public byte[] Fit(int frameBytes)
        {
            if (frameBytes > Bytes.Length)
            {
                var longer = LongBufferPool.OfNode.Rent(frameBytes);
                _pool.Return(Bytes);
                (_pool, Bytes) = (LongBufferPool.OfNode, longer);
            }

            return Bytes;
        }

        public void Dispose() => _pool.Return(Bytes);
    }
}
