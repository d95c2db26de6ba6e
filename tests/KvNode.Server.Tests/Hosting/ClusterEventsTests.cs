using KvNode.Server.Admin;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ClusterEventsTests
{
    private static readonly ClusterEvent Join = new(ClusterEventKind.Join, 100, Member: 7, "host:1");
    private static readonly ClusterEvent Repair = new(ClusterEventKind.Repair, 200, Member: 7, "host:1");

    [Fact]
    public void TheEarliestReportOfAJoinAndTheEndOfARepairStayInAnyOrder()
    {
        ClusterEvent[] reports = [Join, Join with { UnixMs = 900 }, Repair, Repair with { IsDone = true }];
        foreach (var order in new[] { reports, [.. reports.Reverse()] })
        {
            var events = new ClusterEvents();
            Array.ForEach(order, report => events.Add(report));
            Assert.Equal([Repair with { IsDone = true }, Join], events.NewestFirst);
        }
    }

    /// <summary>A node sends each new list to all members, so they would never come to rest.</summary>
    [Fact]
    public void KnownReportsMakeNoNewList()
    {
        var events = new ClusterEvents();
        events.Add(Join, Repair);
        var list = events.NewestFirst;
        events.Add(ClusterEvent.Decode(ClusterEvent.Encode(list)));
        Assert.Same(list, events.NewestFirst);
    }

    [Fact]
    public void TheNewestEventsStayAndFitIntoAQuestion()
    {
        var events = new ClusterEvents();
        events.Add(Enumerable.Range(1, 100).Select(static time => new ClusterEvent(ClusterEventKind.Compaction, time, Member: 7, new string('\u20ac', 1000))));
        Assert.Equal((Limits.EventsMax, 100), (events.NewestFirst.Count, events.NewestFirst[0].UnixMs));
        Assert.InRange(ClusterEvent.Encode(events.NewestFirst).Length, 1, 31 * 1024);
    }

    [Fact]
    public void AnUnknownKindAndACutEventAreLeftOut()
    {
        var bytes = ClusterEvent.Encode([Join with { Kind = (ClusterEventKind)99 }, Join, Repair]);
        Assert.Equal([Join, Repair], ClusterEvent.Decode(bytes));
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Empty(ClusterEvent.Decode(bytes.AsSpan(0, length)).Except([Join])));
    }

    [Fact]
    public void TheDiskOfAMemberHasTheTimeOfItsBackup()
    {
        var disk = new MemberDisk(1, 2, 3) { LastBackupMs = 4 };
        Assert.Equal(disk, MemberDisk.Decode(disk.Encode()));
    }
}
