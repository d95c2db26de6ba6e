using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Inspections of a log whose writer goes on after each read.</summary>
public sealed class WalLiveTests
{
    private readonly WalRig _rig = new(new SimDisk(), WalRig.SmallSegments with { SegmentBytes = 256 * WalFormat.SectorBytes });

    public WalLiveTests() => _rig.Open();

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    [InlineData(250)]
    [InlineData(255)]
    [InlineData(600)]
    public void AllEarlierEntriesAreRead(int entries)
    {
        Write(entries);
        var disk = new WatchedDisk(_rig.Disk, () => Write(2));
        var image = WalRecovery.InspectLive(disk);
        var read = 0;
        WalReplay.Run(disk, image.LogId, image.Map, 0, image.Last.Index, batch => read += batch.Length);
        Assert.InRange(read, entries, (int)_rig.Last.Index);
    }

    [Theory]
    [InlineData(1UL)]
    [InlineData(3UL)]
    public void ALostFrameIsNotTakenForTheEnd(ulong segment)
    {
        Write(600);
        _rig.Disk.Raw(WalFormat.SegmentName(segment)).AsSpan(5120, WalFormat.SectorBytes).Clear();
        var error = Assert.Throws<LogCorruptException>(() => WalRecovery.InspectLive(new WatchedDisk(_rig.Disk, () => Write(2))));
        Assert.Contains($"{WalFormat.SegmentName(segment)} at byte 5120", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void ARecycledSegmentIsNotTakenForTheEnd()
    {
        Write(600);
        var image = WalRecovery.InspectLive(new WatchedDisk(_rig.Disk, () =>
        {
            _rig.Retire(550);
            Write(2);
        }));
        Assert.InRange(image.Last.Index, 600UL, _rig.Last.Index);
    }

    private void Write(int entries)
    {
        for (var i = 0; i < entries; i++)
        {
            _rig.AppendEntry(new byte[10]);
            _rig.Sync();
        }
    }

    private sealed class WatchedDisk(IDisk disk, Action afterRead) : IDisk
    {
        public string Location => disk.Location;

        public long FreeBytes => disk.FreeBytes;

        public string[] List() => disk.List();

        public IDiskFile Open(string name, bool readOnly = false) =>
            List().Contains(name) ? new WatchedFile(disk.Open(name, readOnly), afterRead) : throw new FileNotFoundException(name);

        public IDiskFile Create(string name) => throw new NotSupportedException();

        public void Rename(string source, string target) => throw new NotSupportedException();

        public void Delete(string name) => throw new NotSupportedException();

        public void SyncDirectory() => throw new NotSupportedException();
    }

    private sealed class WatchedFile(IDiskFile file, Action afterRead) : IDiskFile
    {
        public long Length => file.Length;

        public int Read(long offset, Span<byte> buffer)
        {
            var count = file.Read(offset, buffer);
            afterRead();
            return count;
        }

        public void Write(long offset, ReadOnlySpan<byte> data) => throw new NotSupportedException();

        public void SyncData() => throw new NotSupportedException();

        public void Dispose() => file.Dispose();
    }
}
