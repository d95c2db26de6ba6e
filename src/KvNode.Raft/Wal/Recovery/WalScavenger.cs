namespace KvNode.Raft.Wal;

/// <summary>Reads every frame of a log that has sound checksums, also after damage. Changes nothing.</summary>
/// <remarks>The records may have gaps, so no node can run on them. They only tell an operator's tool who the members were, and which writes a cut loses.</remarks>
internal static class WalScavenger
{
    /// <summary>The ids of the segments, in order.</summary>
    public static List<ulong> ListSegments(IDisk disk) =>
        [.. disk.List().Select(static name => WalFormat.TryParseName(name, WalFormat.SegmentSuffix, out var id) ? id : 0).Where(static id => id != 0).Order()];

    /// <param name="take">Gets the id of the log's node with each record. The payload is valid during the call.</param>
    public static void Read(IDisk disk, Action<ulong, WalRecord> take)
    {
        byte[] window = [];
        foreach (var id in ListSegments(disk))
        {
            ReadSegment(disk, new WalPlace(id, SegmentHeader.Bytes), ref window, take);
        }
    }

    /// <summary>As <see cref="Read"/>, for the frames of one segment that begin after a place. A missing segment has none.</summary>
    public static void ReadAfter(IDisk disk, WalPlace damage, Action<ulong, WalRecord> take)
    {
        byte[] window = [];
        if (ListSegments(disk).Contains(damage.Segment))
        {
            ReadSegment(disk, damage with { Offset = (damage.Offset | (WalFormat.SectorBytes - 1)) + 1 }, ref window, take);
        }
    }

    private static void ReadSegment(IDisk disk, WalPlace first, ref byte[] window, Action<ulong, WalRecord> take)
    {
        var search = new byte[64 << 10];
        using var file = disk.Open(WalFormat.SegmentName(first.Segment), readOnly: true);
        window = WalRecovery.WindowFor(file.Length, window);
        for (var offset = first.Offset; FindFrame(file, first.Segment, ref offset, search) is { } logId;)
        {
            var reader = new SegmentReader(file, logId, first.Segment, offset, window);
            ReadSoundFrames(reader, take);
            offset = Math.Max(reader.Offset, offset + WalFormat.SectorBytes);
        }
    }

    /// <summary>Moves the offset to the next sector that begins a frame. A frame names its own place, so no value of a client passes for one.</summary>
    /// <returns>The id of that frame's log; null: the segment has no further frame.</returns>
    private static ulong? FindFrame(IDiskFile file, ulong segment, ref long offset, byte[] buffer)
    {
        while (file.Read(offset, buffer) is var count and >= WalFormat.SectorBytes)
        {
            for (var at = 0; at + WalFormat.SectorBytes <= count; at += WalFormat.SectorBytes)
            {
                if (FrameHeader.TryDecode(buffer.AsSpan(at, WalFormat.SectorBytes), out var header, out _)
                    && header.SegmentId == segment && header.Place == offset / WalFormat.SectorBytes)
                {
                    return header.LogId;
                }

                offset += WalFormat.SectorBytes;
            }
        }

        return null;
    }

    private static void ReadSoundFrames(SegmentReader reader, Action<ulong, WalRecord> take)
    {
        while (reader.ReadFrame() is var status and (FrameStatus.Sound or FrameStatus.NeedsRefill))
        {
            if (status == FrameStatus.NeedsRefill)
            {
                reader.Refill();
                continue;
            }

            var rest = reader.Payload;
            for (var i = 0; i < reader.Header.RecordCount && WalRecord.TryDecode(ref rest, out var record); i++)
            {
                take(reader.Header.LogId, record);
            }
        }
    }
}
