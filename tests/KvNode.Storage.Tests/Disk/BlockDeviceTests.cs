using KvNode.Native;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The devices on which a flush builds no bridges by itself, in a folder with the layout of sysfs.</summary>
public sealed class BlockDeviceTests : IDisposable
{
    private const string Card = "platform/emmc2bus/fe340000.mmc/mmc_host/mmc0/mmc0:aaaa/block/mmcblk0";
    private const string Nvme = "pci0000:00/0000:00:04.0/nvme/nvme0/nvme0n1";

    private readonly TempDirectory _sysfs = new();

    public void Dispose() => _sysfs.Dispose();

    [Theory]
    [InlineData(Card, true)]
    [InlineData("pci0000:00/0000:00:14.0/usb2/2-1/2-1:1.0/host0/target0:0:0/0:0:0:0/block/sda", true)]
    [InlineData("pci0000:00/0000:00:02.0/virtio1/block/vda", false)]
    [InlineData(Nvme, false)]
    public void CardsAndUsbDrivesMayTearWrites(string disk, bool tears)
    {
        Assert.Equal(tears, BlockDevice.MayTearWrites(Link("dev/block/8:0", disk)));
        Assert.Equal(tears, BlockDevice.MayTearWrites(Link("dev/block/8:1", PartitionOf(disk))));
    }

    [Theory]
    [InlineData("raid5", "bitmap", true)]
    [InlineData("raid6", "resync", true)]
    [InlineData("raid5", "journal", false)]
    [InlineData("raid10", "bitmap", false)]
    public void ParityNeedsAJournal(string level, string policy, bool tears)
    {
        const string Array = "virtual/block/md0";
        Write($"{Array}/md/level", level);
        Write($"{Array}/md/consistency_policy", policy);
        Assert.Equal(tears, BlockDevice.MayTearWrites(Link("dev/block/259:0", PartitionOf(Array))));
    }

    [Fact]
    public void ALogicalVolumeIsAsWeakAsItsWeakestDevice()
    {
        var volume = Link("dev/block/253:0", "virtual/block/dm-0");
        _ = Link("devices/virtual/block/dm-0/slaves/nvme0n1", Nvme);
        Assert.False(BlockDevice.MayTearWrites(volume));
        _ = Link("devices/virtual/block/dm-0/slaves/mmcblk0p1", PartitionOf(Card));
        Assert.True(BlockDevice.MayTearWrites(volume));
    }

    [Fact]
    public void AnUnknownDeviceCountsAsSound() => Assert.False(BlockDevice.MayTearWrites(Path.Join(_sysfs.Path, "dev/block/0:27")));

    [Theory]
    [InlineData(8u, 17u)]
    [InlineData(259u, 70_000u)]
    public void ADeviceNumberHasItsTwoParts(uint major, uint minor) =>
        Assert.Equal((major, minor), (Linux.MajorOf(Linux.MakeDevice(major, minor)), Linux.MinorOf(Linux.MakeDevice(major, minor))));

    private string PartitionOf(string disk)
    {
        Write($"{disk}/p1/partition", "1");
        return $"{disk}/p1";
    }

    private void Write(string name, string text)
    {
        var file = new FileInfo(Path.Join(_sysfs.Path, "devices", name));
        file.Directory!.Create();
        File.WriteAllText(file.FullName, text + "\n");
    }

    private string Link(string name, string device)
    {
        var link = Path.Join(_sysfs.Path, name);
        var folder = Directory.CreateDirectory(Path.GetDirectoryName(link)!).FullName;
        var target = Directory.CreateDirectory(Path.Join(_sysfs.Path, "devices", device)).FullName;
        return Directory.CreateSymbolicLink(link, Path.GetRelativePath(folder, target)).FullName;
    }
}
