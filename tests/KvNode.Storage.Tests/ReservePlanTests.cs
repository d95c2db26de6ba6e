using Xunit;

namespace KvNode.Storage.Tests;

public sealed class ReservePlanTests
{
    private const long MiB = 1 << 20;
    private const long GiB = 1 << 30;

    [Theory]
    [InlineData(1000 * MiB, 10, 100 * MiB)]
    [InlineData(10 * GiB, 10, GiB)]
    [InlineData(900 * GiB, 10, GiB)]
    [InlineData(900 * GiB, 0, 0)]
    public void TheReserveIsAPartOfTheDiskUpToTenGiB(long total, int percent, long bytes) =>
        Assert.Equal(bytes, ReservePlan.Of(new VolumeSpace(total, 0, 0, 0, MiB), percent, wasInUse: false).Bytes);

    [Theory]
    [InlineData(false, 100 * MiB, 500 * MiB, false)]
    [InlineData(false, (100 * MiB) - 1, 500 * MiB, true)]
    [InlineData(true, (150 * MiB) - 1, 500 * MiB, true)]
    [InlineData(true, 150 * MiB, 500 * MiB, false)]
    [InlineData(false, 10 * MiB, 100 * MiB, true)]
    [InlineData(false, 10 * MiB, (100 * MiB) - 1, false)]
    [InlineData(true, 10 * MiB, 50 * MiB, true)]
    [InlineData(true, 10 * MiB, (50 * MiB) - 1, false)]
    public void WritesAreRefusedWhileRoomIsShortAndThereIsDataToDelete(bool wasInUse, long room, long live, bool isInUse) =>
        Assert.Equal(isInUse, ReservePlan.Of(new VolumeSpace(1000 * MiB, room - MiB, MiB, live, MiB), percent: 10, wasInUse).IsInUse);

    [Theory]
    [InlineData(10, 0, 50 * MiB, 150 * MiB)]
    [InlineData(10, 40 * MiB, 400 * MiB, 110 * MiB)]
    [InlineData(10, 200 * MiB, 400 * MiB, 0)]
    [InlineData(10, 0, (50 * MiB) - 1, 0)]
    [InlineData(0, 0, 400 * MiB, 0)]
    public void ABackupLeavesTheReserveOfAStoreThatHasData(int percent, long freePages, long live, long kept) =>
        Assert.Equal(kept, ReservePlan.Of(new VolumeSpace(1000 * MiB, 300 * MiB, freePages, live, MiB), percent, wasInUse: false).KeptFreeBytes);

    [Theory]
    [InlineData(false, 100 * MiB, 0)]
    [InlineData(false, 90 * MiB, 60 * MiB)]
    [InlineData(true, 140 * MiB, 10 * MiB)]
    [InlineData(true, 150 * MiB, 0)]
    public void ARefusalKnowsTheRoomThatEndsIt(bool wasInUse, long room, long missing) =>
        Assert.Equal(missing, ReservePlan.Of(new VolumeSpace(1000 * MiB, room - MiB, MiB, 500 * MiB, MiB), percent: 10, wasInUse).MissingBytes);

    [Theory]
    [InlineData(500 * MiB, 0, 100 * MiB)]
    [InlineData(200 * MiB, 0, 25 * MiB)]
    [InlineData(0, 0, 100 * MiB / 8)]
    [InlineData(60 * MiB, 440 * MiB, 30 * MiB)]
    public void FlushesGetSmallerNearTheReserve(long free, long freePages, long budget) =>
        Assert.Equal(budget, ReservePlan.Of(new VolumeSpace(1000 * MiB, free, freePages, 400 * MiB, 128 * MiB), percent: 10, wasInUse: false).Budget?.Bytes);

    [Theory]
    [InlineData(5 * GiB, 512 * MiB, false)]
    [InlineData(5 * GiB, (512 * MiB) + 1, true)]
    [InlineData(16 * GiB, 80 * GiB, false)]
    [InlineData((16 * GiB) - 1, 80 * GiB, true)]
    public void ADiskWithAmpleRoomLimitsNoFlush(long free, long live, bool isLimited) =>
        Assert.Equal(isLimited, ReservePlan.Of(new VolumeSpace(100 * GiB, free, 0, live, 128 * MiB), percent: 10, wasInUse: false).Budget is not null);

    [Theory]
    [InlineData(10, false, 140 * MiB, false)]
    [InlineData(10, false, (140 * MiB) - 1, true)]
    [InlineData(0, true, (55 * MiB) - 1, true)]
    [InlineData(0, true, 55 * MiB, false)]
    public void TheSpaceOfAMoveIsNoRoomForWritesEvenInAnEmptyStore(int percent, bool wasInUse, long free, bool isInUse) =>
        Assert.Equal(isInUse, ReservePlan.Of(new VolumeSpace(1000 * MiB, free, 0, 0, MiB) { LentBytes = 40 * MiB }, percent, wasInUse).IsInUse);

    [Theory]
    [InlineData(false, 10 * MiB, false)]
    [InlineData(true, (75 * MiB) - 1, true)]
    [InlineData(true, 75 * MiB, false)]
    public void WhereAnOverwriteTakesSpaceFreePagesCountOnlyAsFarAsTheFreeSpace(bool keepsBlocks, long free, bool isInUse)
    {
        var space = new VolumeSpace(1000 * MiB, free, 800 * MiB, LiveBytes: 0, MiB) { KeepsOverwrittenBlocks = keepsBlocks };
        Assert.Equal(isInUse, ReservePlan.Of(space, percent: 10, wasInUse: true).IsInUse);
    }

    [Theory]
    [InlineData(10, 300 * MiB, 240 * MiB)]
    [InlineData(10, 100 * MiB, 40 * MiB)]
    [InlineData(10, (100 * MiB) - 1, long.MaxValue)]
    [InlineData(0, 300 * MiB, long.MaxValue)]
    public void WritesInFlightMayReachHalfwayIntoAReserveThatIsStillThere(int percent, long free, long writeRoom)
    {
        var space = new VolumeSpace(1000 * MiB, free, 0, 0, MiB) { UnflushedBytes = 10 * MiB };
        Assert.Equal(writeRoom, ReservePlan.Of(space, percent, wasInUse: false).WriteRoomBytes);
    }
}
