namespace KvNode.Raft.Wal;

/// <summary>A byte of a log's segment.</summary>
internal readonly record struct WalPlace(ulong Segment, long Offset)
{
    public bool IsBefore(WalPlace other) => Segment < other.Segment || (Segment == other.Segment && Offset < other.Offset);
}

/// <summary>Shows a log as a cut would leave it: with zeros from a place on, and without the later segments. So <see cref="WalRecovery"/> can judge
/// a cut before anything is changed.</summary>
internal sealed class WalPrefix(IDisk disk, WalPlace end) : IDisk
{
    public string Location => disk.Location;

    public long FreeBytes => 0;

    /// <summary>A file that was cut short gets the size back that its header names.</summary>
    public static long WholeLengthOf(IDiskFile file)
    {
        Span<byte> sector = stackalloc byte[WalFormat.SectorBytes];
        return file.Read(0, sector) == sector.Length && SegmentHeader.TryDecode(sector, out var header, out _) ? Math.Max(file.Length, header.FileBytes) : file.Length;
    }

    /// <summary>Moves the end back to each place that the inspection refuses, until it accepts the rest.</summary>
    /// <returns>The disk itself if the whole log is sound. Null: the refusal is not about damage.</returns>
    public static (IDisk Prefix, WalImage Image)? InspectBeginning(IDisk disk, StoredEntries stored)
    {
        var end = new WalPlace(ulong.MaxValue, 0);
        for (var prefix = disk; ; prefix = new WalPrefix(disk, end))
        {
            try
            {
                return (prefix, WalRecovery.Inspect(prefix, stored: stored));
            }
            catch (LogCorruptException e) when (e.Offset is { } offset)
            {
                var sector = new WalPlace(e.Segment, offset & ~(long)(WalFormat.SectorBytes - 1));
                end = sector.IsBefore(end) ? sector : default;
            }
            catch (LogCorruptException)
            {
                return null;
            }
        }
    }

    public string[] List() => [.. WalScavenger.ListSegments(disk).Where(id => new WalPlace(id, 0).IsBefore(end)).Select(WalFormat.SegmentName)];

    public IDiskFile Open(string name, bool readOnly = false)
    {
        Invariant.Check(readOnly);
        var file = disk.Open(name, readOnly);
        return name == WalFormat.SegmentName(end.Segment) ? new CutFile(file, end.Offset) : file;
    }

    public IDiskFile Create(string name) => throw new NotSupportedException();

    public void Rename(string source, string target) => throw new NotSupportedException();

    public void Delete(string name) => throw new NotSupportedException();

    public void SyncDirectory() => throw new NotSupportedException();

    private sealed class CutFile(IDiskFile file, long end) : IDiskFile
    {
        public long Length { get; } = WholeLengthOf(file);

        public int Read(long offset, Span<byte> buffer)
        {
            var shown = buffer[..(int)Math.Clamp(Length - offset, 0, buffer.Length)];
            var kept = file.Read(offset, shown[..(int)Math.Clamp(end - offset, 0, shown.Length)]);
            shown[kept..].Clear();
            return shown.Length;
        }

        public void Write(long offset, ReadOnlySpan<byte> data) => throw new NotSupportedException();

        public void SyncData() => throw new NotSupportedException();

        public void Dispose() => file.Dispose();
    }
}
