using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>Segments that are only allocated, while frames are large.</summary>
public sealed class WalAllocationTests
{
    private const int LargeBytes = 10_000;

    private static readonly WalOptions Options = WalRig.SmallSegments with { SegmentBytes = 128 << 10, LargeFrameBytes = 8 << 10 };

    [Theory]
    [InlineData(LargeBytes, true, 1)]
    [InlineData(LargeBytes, false, 2)]
    [InlineData(7000, true, 2)]
    public void OnlyLargeFramesAreWrittenOnce(int payloadBytes, bool allocates, int writesOfEachByte)
    {
        var rig = Open(new SimDisk { Allocates = allocates });
        Fill(rig, segments: 4, payloadBytes);
        var before = rig.Disk.BytesWritten;
        Fill(rig, segments: 10, payloadBytes);
        Assert.Equal(writesOfEachByte, Math.Round((double)(rig.Disk.BytesWritten - before) / (10 * Options.SegmentBytes)));
        Assert.DoesNotContain(rig.Disk.Names(), static name => name.EndsWith(".draft", StringComparison.Ordinal));
        rig.CheckInspection();
    }

    [Fact]
    public void ASpareIsNeverTakenWithItsOldFrames()
    {
        var rig = Open(new SimDisk());
        Fill(rig, segments: 4, payloadBytes: 100);
        for (var i = 0; i < 6; i++)
        {
            Fill(rig, segments: 1, LargeBytes);
            Assert.DoesNotContain(rig.Disk.Raw(WalFormat.SegmentName(rig.Log!.ActiveSegment + 1)), static value => value != 0);
        }

        Assert.Contains(rig.Disk.Names(), static name => name.EndsWith(".spare", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void SmallFramesAfterLargeOnesSeldomWriteNewBlocks(bool restarts)
    {
        var rig = Open(new SimDisk());
        Fill(rig, segments: 4, LargeBytes);
        if (restarts)
        {
            rig.Restart(rig.Disk.AfterKill());
            rig.Open();
        }

        var before = rig.Disk.ConvertingSyncs;
        Fill(rig, segments: 3, payloadBytes: 100);
        Assert.InRange(rig.Disk.ConvertingSyncs - before, 1, 3 * Options.SegmentBytes / Options.LargeFrameBytes);

        before = rig.Disk.ConvertingSyncs;
        Fill(rig, segments: 3, payloadBytes: 100);
        Assert.Equal(before, rig.Disk.ConvertingSyncs);
        rig.CheckInspection();
    }

    [Fact]
    public void ANearlyFullDiskGoesOnWithItsSpares()
    {
        var rig = Open(new SimDisk { Capacity = 5 * Options.SegmentBytes });
        Fill(rig, segments: 10, LargeBytes);
        Assert.Equal(0, rig.Disk.ConvertingSyncs);
    }

    [Fact]
    public void PowerLossAtEveryOperationOfAnAllocationLeavesAWholeLog()
    {
        var isWhole = false;
        for (var at = 1; !isWhole; at++)
        {
            var rig = Open(new SimDisk());
            Fill(rig, segments: 2, LargeBytes);
            var moment = rig.Disk.Operations + at;
            rig.Disk.Fault = (_, number) =>
            {
                if (number == moment)
                {
                    throw new PowerLossException();
                }
            };
            isWhole = Record.Exception(() => Fill(rig, segments: 2, LargeBytes)) switch
            {
                null => true,
                PowerLossException => false,
                var other => throw other,
            };
            rig.Restart(rig.Disk.AfterPowerLoss(new Random(at)));
            rig.Open();

            // A segment that has lost its length would be extended, or be too short for these.
            Assert.All(rig.Disk.Names(), name => Assert.Equal(Options.SegmentBytes, rig.Disk.Raw(name).Length));
            rig.Close();
        }
    }

    [Fact]
    public void ARealFileIsAllocatedWithZerosOrNotAtAll()
    {
        using var directory = new TempDirectory();
        using var file = FileDisk.OpenOrCreate(directory.Path).Create("file");
        var bytes = new byte[1 << 20];
        Assert.SkipUnless(file.TryAllocate(bytes.Length), "this file system has no fallocate");
        Assert.Equal(bytes.Length, file.Read(0, bytes));
        Assert.False(bytes.AsSpan().ContainsAnyExcept((byte)0));

        Assert.SkipUnless(file.IsUnwritten(0), "this file system does not tell its extents");
        file.Write(0, bytes.AsSpan(0, 8192));
        file.SyncData();
        Assert.False(file.IsUnwritten(0));
        Assert.True(file.IsUnwritten(bytes.Length / 2));
    }

    private static WalRig Open(SimDisk disk)
    {
        var rig = new WalRig(disk, Options);
        rig.Open();
        return rig;
    }

    private static void Fill(WalRig rig, int segments, int payloadBytes)
    {
        var payload = new byte[payloadBytes];
        payload.AsSpan().Fill(7);
        for (var last = rig.Log!.ActiveSegment + (ulong)segments; rig.Log.ActiveSegment < last;)
        {
            rig.AppendEntry(payload);
            rig.Sync();
            rig.Retire(rig.Last.Index);
        }
    }
}
