using KvNode.Native;

namespace KvNode.Raft.Wal;

/// <summary>The frames of a segment that are written at one moment.</summary>
/// <param name="NextSequence">The sequence number after its last frame.</param>
/// <param name="IsClosed">The segment gets no further frame.</param>
internal readonly record struct SegmentExtent(ulong Id, ulong NextSequence, bool IsClosed);

/// <summary>Verifies the checksums of an open log, while others append and retire. One thread.</summary>
/// <param name="afterStep">Runs after each MiB or frame, whichever is larger, and may wait.</param>
internal sealed class SegmentCheck(WriteAheadLog log, Action afterStep)
{
    private const int StepBytes = 1 << 20;

    private readonly byte[] _window = new byte[StepBytes];

    /// <summary>Reads the segments that exist at the call, oldest first.</summary>
    /// <returns>The damage of each segment that has some.</returns>
    public IEnumerable<LogCorruptException> FindDamage()
    {
        var last = log.ActiveSegment;
        for (var next = log.FindSegmentFrom(0); next is { } segment && segment.Id <= last; next = log.FindSegmentFrom(segment.Id + 1))
        {
            // The pool fills a retired segment with zeros while it is still open here. A file that somebody has replaced is no damage either.
            if (Verify(segment) is { } fault && log.FindSegmentFrom(segment.Id)?.Id == segment.Id && log.FindLostSegment() is null)
            {
                var path = Path.Combine(log.Disk.Location, WalFormat.SegmentName(segment.Id));
                yield return new LogCorruptException($"the log is damaged: {path} {fault}") { Segment = segment.Id };
            }

            afterStep();
        }
    }

    /// <returns>Null: the segment is sound or gone.</returns>
    private string? Verify(SegmentExtent segment)
    {
        try
        {
            using var file = log.Disk.Open(WalFormat.SegmentName(segment.Id), readOnly: true);
            return Verify(segment, file);
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // The segment was retired, or FindLostSegment reports it.
            return null;
        }
        catch (IOException e) when (SystemError.IsDeviceError(e))
        {
            return $"cannot be read: {e.Message}";
        }
    }

    private string? Verify(SegmentExtent segment, IDiskFile file)
    {
        var sector = new byte[SegmentHeader.Bytes];
        _ = file.Read(0, sector);
        if (!SegmentHeader.TryDecode(sector, out var header, out var reason))
        {
            return $"at byte 0: {reason}";
        }

        if (header.LogId != log.LogId || header.SegmentId != segment.Id || file.Length < header.FileBytes)
        {
            return "at byte 0: the file is another segment, or was cut short";
        }

        var reader = new SegmentReader(file, header, _window);
        for (var stepEnd = (long)StepBytes; reader.NextSequence < segment.NextSequence;)
        {
            if (reader.VerifyFrame() != FrameStatus.Sound)
            {
                return $"at byte {reader.Offset}: {(reader.Reason.Length > 0 ? reader.Reason : "a frame is missing")}";
            }

            if (reader.Offset >= stepEnd)
            {
                stepEnd = reader.Offset + StepBytes;
                afterStep();
            }
        }

        if (segment.IsClosed)
        {
            // Old log must not push the store out of memory, and the next check must see the disk.
            file.LeavePageCache();
        }

        return null;
    }
}
