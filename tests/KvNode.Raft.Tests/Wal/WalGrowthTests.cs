using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>The sizes of new segments, and the pace at which they are made.</summary>
public sealed class WalGrowthTests
{
    private static readonly WalOptions Growing = WalRig.SmallSegments with { FirstSegmentBytes = 4096, SegmentBytes = 50 << 10 };

    [Fact]
    public void SegmentsDoubleUpToTheOrdinarySizeHoweverOftenTheLogIsOpened()
    {
        var rig = new WalRig(new SimDisk(), Growing);
        while (rig.Disk.Names().Count < 6)
        {
            rig.Open();
            rig.AppendEntry(new byte[1500]);
            rig.Restart(rig.Disk.AfterKill());
        }

        Assert.Equal([4 << 10, 8 << 10, 16 << 10, 32 << 10, 50 << 10, 50 << 10], Sizes(rig.Disk));
    }

    [Theory]
    [InlineData(7000, 8192)]
    [InlineData(7700, 8704)]
    [InlineData(60_000, 61_440)]
    public void AFrameThatIsLargerThanTheNextSegmentAddsOnlyItsOwnBytes(int payloadBytes, int segmentBytes)
    {
        var rig = new WalRig(new SimDisk(), Growing);
        rig.Open();
        rig.AppendEntry([1]);
        rig.AppendEntry(new byte[payloadBytes]);
        rig.Sync();
        Assert.Equal([4 << 10, segmentBytes, 16 << 10], Sizes(rig.Disk));
        rig.Restart(rig.Disk.AfterPowerLoss(new Random(1)));
        rig.Open();
        rig.Close();
    }

    [Fact]
    public void AShrunkLogHasTwoSmallSegmentsAndGrowsAgain()
    {
        var rig = OpenGrown(new SimDisk());
        rig.Shrink();
        rig.Retire(rig.Last.Index);
        Assert.Equal([4 << 10, 8 << 10], Sizes(rig.Disk));
        Assert.Equal(12 << 10, rig.Log!.Bytes);
        rig.CheckInspection();

        Grow(rig);
        rig.Restart(rig.Disk.AfterPowerLoss(new Random(1)));
        rig.Open();
        rig.Close();
    }

    [Fact]
    public void PowerLossAtEveryOperationOfAShrinkLeavesAWholeLog()
    {
        var isDone = false;
        for (var step = 1; !isDone; step++)
        {
            var rig = OpenGrown(new SimDisk());
            var moment = rig.Disk.Operations + step;
            rig.Disk.Fault = (_, number) =>
            {
                if (number >= moment)
                {
                    throw new PowerLossException();
                }
            };
            isDone = Record.Exception(() =>
            {
                rig.Shrink();
                rig.Retire(rig.Last.Index - (ulong)(step % 2));
            }) is null;
            Assert.True(isDone || rig.Disk.Operations >= moment, "the shrink has failed by itself");
            rig.Restart(rig.Disk.AfterPowerLoss(new Random(step)));
            rig.Open();
            rig.RunRandomly(new Random(step), 5, syncAlways: true);
            rig.Close();
        }
    }

    [Fact]
    public void TheNextSegmentDoesNotWaitForAllRetiredOnes()
    {
        const ulong Retired = 16;
        var disk = new SimDisk();
        using var isAsked = new ManualResetEventSlim();
        using var pool = new SegmentPool(disk, Growing with { Background = true });
        for (var id = 1UL; id <= Retired; id++)
        {
            disk.Create(WalFormat.SegmentName(id)).Dispose();
        }

        var operations = new List<DiskOperation>();
        disk.Fault = (operation, _) =>
        {
            isAsked.Wait(CancellationToken.None);
            operations.Add(operation);
        };
        for (var id = 1UL; id <= Retired; id++)
        {
            pool.Retire(id, 0);
        }

        pool.Prepare(Retired + 1, roomBytes: 0);
        isAsked.Set();
        Assert.True(SpinWait.SpinUntil(() => disk.List().SequenceEqual([WalFormat.SegmentName(Retired + 1)], StringComparer.Ordinal), TimeSpan.FromMinutes(1)));
        pool.Dispose();
        Assert.Equal(2, operations.TakeWhile(static operation => operation != DiskOperation.Create).Count(static operation => operation == DiskOperation.Delete));
    }

    [Theory]
    [InlineData(0.1, 0.5, 0, false)]
    [InlineData(0.125, 0, 1, false)]
    [InlineData(0.29, 0, 2, false)]
    [InlineData(0.31, 0, 2, true)]
    [InlineData(0.9, 0.99, 2, true)]
    [InlineData(1, 1, 0, false)]
    public void ZerosThatLagBecomeUrgentBeforeAppendsWait(double fill, double zeroed, double urgency, bool waits)
    {
        var pace = new SegmentPace();
        pace.NoteFill(fill);
        pace.NoteZeroed(zeroed);
        Assert.Equal(urgency, pace.Urgency, precision: 6);
        Assert.Equal(waits ? SegmentPace.WaitMillisecondsMax : 0, pace.Admit(64 << 20));
        Assert.Equal(0, pace.Admit(SegmentPace.BytesPerMillisecond - 1));
        Assert.Equal(waits ? 1 : 0, pace.Admit(1));
    }

    [Fact]
    public void NoAppendWaitsForASegmentThatFoundNoRoom()
    {
        using var pool = new SegmentPool(new SimDisk { Capacity = 0 }, Growing);
        _ = Assert.Throws<DiskFullException>(() => pool.Take(1));
        Assert.Equal(0, pool.Pace.Admit(1 << 20));
    }

    private static IEnumerable<int> Sizes(SimDisk disk) => disk.Names().Select(name => disk.Raw(name).Length);

    private static WalRig OpenGrown(SimDisk disk)
    {
        var rig = new WalRig(disk, Growing);
        rig.Open();
        Grow(rig);
        return rig;
    }

    /// <summary>Afterwards the log has segments of the ordinary size, and spares.</summary>
    private static void Grow(WalRig rig)
    {
        for (var i = 0; i < 150; i++)
        {
            rig.AppendEntry(new byte[1500]);
        }

        rig.Sync();
        rig.Retire(rig.Last.Index);
        Assert.Contains(rig.Disk.Names(), static name => name.EndsWith(".spare", StringComparison.Ordinal));
    }
}
