using System.Buffers.Binary;
using KvNode.Native;
using KvNode.Storage.Lmdb;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Flushes choose their free pages, and bridge the gaps between them.</summary>
public sealed class ExtentTests
{
    private const int Keys = 16_000;
    private const int FlushKeys = 200;

    private static readonly PageOptions Plain = ChurnedDisk.Slow with { UsesExtents = false, Bridges = BridgeMode.Never };
    private static readonly PageOptions Fast = ChurnedDisk.Slow with { IsShortOfRequests = false };

    public ExtentTests() => Assert.SkipUnless(NativeLibraries.IsTestedVersion && StoreLimits.NewPageBytes == 4096, "another version of LMDB, or larger pages");

    [Fact]
    public void AShortDiskGetsAQuarterOfTheRequestsAndAFastOneNoMoreBytes()
    {
        var (plain, plainFile) = Settle(Plain);
        var (fast, fastFile) = Settle(Fast);
        var (slow, slowFile) = Settle(ChurnedDisk.Slow);
        Assert.InRange(slow.Cost, 1, plain.Cost / 4);
        Assert.InRange(slowFile, 1.4, 1.9);
        Assert.InRange(fast.Bytes, 1, plain.Bytes * 1.01);
        Assert.InRange(fastFile, 1, plainFile * 1.01);

        static (StepPlan, double) Settle(PageOptions options)
        {
            using var disk = new ChurnedDisk(options, Keys, static _ => 1000);
            _ = disk.Flush(times: 50, FlushKeys);
            var work = disk.Flush(times: 10, FlushKeys);
            disk.Verify();
            return (work, disk.FileToLive);
        }
    }

    [Theory]
    [InlineData("setting")]
    [InlineData("switch")]
    [InlineData("memory")]
    [InlineData("space")]
    [InlineData("calm")]
    [InlineData("nothing")]
    public void SlackHasItsBounds(string bound)
    {
        var options = bound switch
        {
            "setting" => ChurnedDisk.Slow with { SlackPercent = 10 },
            "switch" => ChurnedDisk.Slow with { UsesExtents = false },
            "memory" => ChurnedDisk.Slow with { CacheBytes = Keys * 1000 },
            "space" => ChurnedDisk.Slow with { FileSystem = new FileSystemStatus(Linux.EXT4_SUPER_MAGIC, 4L << 30, 1L << 30) },
            _ => ChurnedDisk.Slow,
        };
        using var disk = new ChurnedDisk(options, Keys, static _ => 1000) { Urgency = bound == "calm" ? 0 : 1 };
        _ = disk.Flush(times: 15, FlushKeys);
        Assert.Equal(bound == "nothing", disk.FileToLive > 1.2);
    }

    [Theory]
    [InlineData(BridgeMode.Always, Linux.EXT4_SUPER_MAGIC, false, true)]
    [InlineData(BridgeMode.Auto, Linux.XFS_SUPER_MAGIC, true, true)]
    [InlineData(BridgeMode.Auto, Linux.EXT4_SUPER_MAGIC, false, false)]
    [InlineData(BridgeMode.Never, Linux.EXT4_SUPER_MAGIC, true, false)]
    [InlineData(BridgeMode.Always, 0x9123683EL, true, false)]
    [InlineData(BridgeMode.Auto, Linux.EXT4_SUPER_MAGIC, true, false, true)]
    [InlineData(BridgeMode.Always, Linux.EXT4_SUPER_MAGIC, true, true, true)]
    public void BridgesFollowTheSwitchTheDiskAndTheFileSystem(BridgeMode mode, long fileSystem, bool isShort, bool bridges, bool mayTear = false)
    {
        var status = new FileSystemStatus(fileSystem, 1L << 40, 1L << 40);
        var options = Plain with { Bridges = mode, IsShortOfRequests = isShort, MayTearWrites = mayTear, FileSystem = status };
        using var disk = new ChurnedDisk(options, keys: 4000, static _ => 1000);
        _ = disk.Flush(times: 3, FlushKeys);
        Assert.Equal(bridges, disk.Flush(times: 1, FlushKeys).Bytes > FlushKeys * 4096 * 1.2);
        disk.Verify();
    }

    /// <summary>Single pages must not cut up the runs that long values need.</summary>
    [Theory]
    [InlineData(1, 9000, 1.15)]
    [InlineData(50, 60_000, 1.03)]
    [InlineData(100, 200_000, 1.08)]
    public void LongValuesFindTheirRuns(int oneIn, int bytesMax, double growthMax)
    {
        Assert.InRange(Settle(Fast), 1, Settle(Plain) * growthMax);

        long Settle(PageOptions options)
        {
            using var disk = new ChurnedDisk(options, keys: 8000, version => version % oneIn == 0 ? bytesMax - (version / oneIn % (bytesMax / 2)) : 1000);
            _ = disk.Flush(times: 120, FlushKeys);
            disk.Verify();
            return disk.Disk.Statistics().UsedBytes;
        }
    }

    [Fact]
    public void LongReadersAndAbortsLoseNoPageAndNoValue()
    {
        var random = new Random(3);
        using var disk = new ChurnedDisk(ChurnedDisk.Slow, keys: 2000, static version => 5 + (version % (version % 7 == 0 ? 40_000 : 2500)));
        var readers = new Queue<(DiskReader Reader, int[] Versions)>();
        for (var round = 0; round < 80; round++)
        {
            disk.DeletedShare = round % 20 < 4 ? 0.9 : 0.1;
            _ = disk.Flush(times: 1, random.Next(600), commits: random.Next(8) != 0);
            disk.Verify();
            if (round % 16 is 5 or 8)
            {
                readers.Enqueue((disk.Disk.RentReader(), disk.Versions));
            }
            else if (round % 16 is 12 or 15)
            {
                var (reader, versions) = readers.Dequeue();
                disk.VerifyAndReturn(reader, versions);
            }
        }
    }

    [Theory]
    [InlineData("lost")]
    [InlineData("twice")]
    [InlineData("used")]
    [InlineData("beyond")]
    public void TheCheckCountsAllPages(string fault)
    {
        using var disk = new ChurnedDisk(Fast, keys: 1000, static _ => 1000);
        _ = disk.Flush(times: 4, keys: 20);
        DamageLastFreeRecord(disk.DataPath, fault);
        var findings = new Findings();
        Assert.Equal(fault == "lost", PageCheck.Run(disk.DataPath, findings, out var lostPages, CancellationToken.None));
        Assert.InRange(lostPages, 1, fault == "lost" ? 1 : 100);
        Assert.All(findings.Lines, static line => Assert.Contains("listed as free", line, StringComparison.Ordinal));
        if (fault is "twice" or "beyond")
        {
            Assert.Contains("free pages", Assert.Throws<DiskFormatException>(() => disk.Flush(times: 2, keys: 20)).Message, StringComparison.Ordinal);
        }
    }

    private static void DamageLastFreeRecord(string path, string fault)
    {
        using var file = PageFile.Open(path);
        var (root, leaf) = (PageFile.RootOf(file.FreeList), new byte[file.PageBytes]);
        Assert.True(file.TryRead(root, 0, leaf));
        var count = PageFile.DataAt(leaf, PageFile.ReadShort(leaf, PageFile.ReadShort(leaf, PageFile.OffsetsEndAt) - sizeof(ushort)));
        var first = count + sizeof(long);
        var (at, number) = fault switch
        {
            "lost" => (count, PageFile.ReadLong(leaf, count) - 1),
            "twice" => (first, PageFile.ReadLong(leaf, first + sizeof(long))),
            "used" => (first, PageFile.RootOf(file.Main)),
            _ => (first, file.Pages + 1000),
        };
        BinaryPrimitives.WriteUInt64LittleEndian(leaf.AsSpan(at), number);
        using var target = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        RandomAccess.Write(target, leaf, (long)root * file.PageBytes);
    }
}
