using KvNode.Raft.Identity;
using Xunit;

namespace KvNode.Raft.Tests;

public sealed class IdentityCopyTests
{
    private const ulong Node = 0x1122_3344_5566_7788;

    private static readonly IdentityRecord Member = new(Node, ClusterId: 7, Incarnation: 500, IsRemoved: false);

    private static readonly Dictionary<string, IdentityRecord> ChangesOfAnEarlierRelease = new()
    {
        ["removal"] = Member with { Incarnation = 501, IsRemoved = true },
        ["recovery"] = Member with { Incarnation = 501, ClusterId = 6 },
        ["new node"] = Member with { Incarnation = 501, NodeId = Node + 1 },
        ["start"] = Member with { Incarnation = 501 },
    };

    /// <summary>A power loss may take the draft, which is never synced.</summary>
    [Fact]
    public void EachFlippedBitIsRestoredEvenWithoutTheDraft()
    {
        for (var bit = 0; bit < IdentityRecord.Bytes * 8; bit++)
        {
            var disk = DiskOfMember();
            disk.Delete(NodeIdentity.DraftName);
            Flip(disk, bit);
            AssertRestored(disk, Member);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(IdentityRecord.Bytes)]
    [InlineData(4096)]
    public void AFileOfWhichNothingIsLeftIsRestoredIfTheDraftAgrees(int bytes)
    {
        var disk = DiskOfMember();
        disk.SetRaw(NodeIdentity.FileName, new byte[bytes]);
        var withoutDraft = disk.Clone();
        AssertRestored(disk, Member);
        withoutDraft.Delete(NodeIdentity.DraftName);
        AssertRefused(withoutDraft, "may be out of date");
    }

    [Theory]
    [InlineData("removal")]
    [InlineData("recovery")]
    [InlineData("new node")]
    [InlineData("start")]
    public void AStaleCopyNeverBringsBackThePast(string change)
    {
        var present = ChangesOfAnEarlierRelease[change];
        for (var bit = 0; bit < IdentityRecord.Bytes * 8; bit++)
        {
            var disk = DiskAfterEarlierRelease(present);
            Flip(disk, bit);
            var withoutDraft = disk.Clone();
            withoutDraft.Delete(NodeIdentity.DraftName);
            AssertRefused(withoutDraft, "may be out of date");
            if (change == "start")
            {
                AssertRestored(disk, present);
            }
            else
            {
                AssertRefused(disk, "may be out of date");
            }
        }
    }

    [Fact]
    public void ASoundFileBeatsItsCopyAndRenewsIt()
    {
        var present = ChangesOfAnEarlierRelease["recovery"];
        var disk = DiskAfterEarlierRelease(present);
        Assert.Null(NodeIdentity.TryRead(disk)!.Damage);
        Assert.Equal(present.ClusterId, Open(disk).ClusterId);
        Assert.Equal(disk.Raw(NodeIdentity.FileName), disk.Raw(IdentityCopy.FileName));
    }

    [Fact]
    public void ADamagedCopyRestoresNothing()
    {
        var disk = DiskOfMember();
        disk.Raw(IdentityCopy.FileName)[20] ^= 1;
        Flip(disk, bit: 0);
        AssertRefused(disk, "is damaged too");
    }

    /// <summary>Release 1.4.0 leaves the copy when it forgets a member.</summary>
    [Fact]
    public void TheCopyDoesNotBringBackADeletedIdentity()
    {
        var disk = DiskOfMember();
        disk.Delete(NodeIdentity.FileName);
        Assert.Null(NodeIdentity.TryRead(disk));
        Assert.Equal(9UL, NodeIdentity.OpenOrCreate(disk, newId: 9, nowMs: 0).NodeId);
        NodeIdentity.Delete(disk);
        Assert.Empty(disk.List());
    }

    [Fact]
    public void ACrashDuringTheRestoreLosesNothing()
    {
        for (var (at, isDone) = (1, false); !isDone; at++)
        {
            var disk = DiskOfMember();
            disk.SetRaw(NodeIdentity.FileName, new byte[IdentityRecord.Bytes]);
            var last = disk.Operations + at;
            disk.Fault = (_, number) =>
            {
                if (number >= last)
                {
                    throw new PowerLossException();
                }
            };
            isDone = Record.Exception(() => Open(disk)) is null;
            var again = Open(disk.AfterKill());
            Assert.Equal((Node, Member.ClusterId), (again.NodeId, again.ClusterId));
            Assert.True(again.Incarnation > Member.Incarnation);
        }
    }

    [Fact]
    public void ADiskWithoutRoomForTheCopyDoesNotStopAStart()
    {
        var disk = DiskOfMember();
        var writes = 0;
        disk.Fault = (operation, _) =>
        {
            if (operation == DiskOperation.Write && ++writes > 2)
            {
                throw SimDisk.Error(SimDisk.Enospc);
            }
        };
        Assert.Equal(Member.Incarnation + 1, Open(disk).Incarnation);
        Assert.Equal(3, writes);
    }

    private static NodeIdentity Open(SimDisk disk) => NodeIdentity.OpenOrCreate(disk, newId: 9, nowMs: 0);

    private static SimDisk DiskOfMember()
    {
        var disk = new SimDisk();
        NodeIdentity.OpenOrCreate(disk, Node, Member.Incarnation).SetCluster(Member.ClusterId);
        return disk;
    }

    private static SimDisk DiskAfterEarlierRelease(IdentityRecord present)
    {
        var disk = DiskOfMember();
        present.Encode(disk.Raw(NodeIdentity.FileName));
        present.Encode(disk.Raw(NodeIdentity.DraftName));
        return disk;
    }

    private static void Flip(SimDisk disk, int bit) => disk.Raw(NodeIdentity.FileName)[bit / 8] ^= (byte)(1 << (bit % 8));

    private static void AssertRestored(SimDisk disk, IdentityRecord expected)
    {
        Assert.StartsWith("sim/identity: ", NodeIdentity.TryRead(disk)!.Damage, StringComparison.Ordinal);
        _ = Open(disk);
        Assert.True(IdentityRecord.TryDecode(disk.Raw(NodeIdentity.FileName), out var written, out _));
        Assert.Equal(expected with { Incarnation = expected.Incarnation + 1 }, written);
    }

    private static void AssertRefused(SimDisk disk, string reason) =>
        Assert.Contains($"'identity.copy' {reason}", Assert.Throws<InvalidDataException>(() => Open(disk)).Message, StringComparison.Ordinal);
}
