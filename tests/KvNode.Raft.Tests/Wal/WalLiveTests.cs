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
        _rig.Disk.AfterRead = () => Write(2);
        var image = WalRecovery.InspectLive(_rig.Disk);
        var read = 0;
        WalReplay.Run(_rig.Disk, image.LogId, image.Map, 0, image.Last.Index, batch => read += batch.Length);
        Assert.InRange(read, entries, (int)_rig.Last.Index);
    }

    [Theory]
    [InlineData(1UL)]
    [InlineData(3UL)]
    public void ALostFrameIsNotTakenForTheEnd(ulong segment)
    {
        Write(600);
        _rig.Disk.Raw(WalFormat.SegmentName(segment)).AsSpan(5120, WalFormat.SectorBytes).Clear();
        _rig.Disk.AfterRead = () => Write(2);
        var error = Assert.Throws<LogCorruptException>(() => WalRecovery.InspectLive(_rig.Disk));
        Assert.Contains($"{WalFormat.SegmentName(segment)} at byte 5120", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void ARecycledSegmentIsNotTakenForTheEnd()
    {
        Write(600);
        _rig.Disk.AfterRead = () =>
        {
            _rig.Retire(550);
            Write(2);
        };
        var image = WalRecovery.InspectLive(_rig.Disk);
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
}
