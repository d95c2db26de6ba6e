using KvNode.Raft.Core;
using Xunit;

namespace KvNode.Raft.Tests.Core.Units;

/// <summary>The shortcuts of a leader and one follower among three voters.</summary>
public sealed class PairTests
{
    private static readonly Message Question = new() { Type = MessageType.ReadIndex, From = 2, Entry = new EntryId(1, 0), Context = 7 };
    private static readonly Message Heartbeat = new() { Type = MessageType.Heartbeat, From = 2, Term = 1 };

    [Fact]
    public void AFollowersReadTakesTwoMessages()
    {
        var cluster = TinyCluster.Led(3, Far);
        Assert.True(cluster[2].ReadIndex(5));
        cluster.Settle();
        Assert.Equal(new ReadState(5, 1, Ok: true), Assert.Single(cluster.Nodes[2].Reads));
        Assert.Equal([MessageType.ReadIndex, MessageType.ReadIndexResponse], cluster.Sent.Select(static message => message.Type));
    }

    [Theory]
    [InlineData(2UL, 1UL, true)]
    [InlineData(2UL, 0UL, false)]
    [InlineData(2UL, 2UL, false)]
    [InlineData(4UL, 1UL, false)]
    public void OnlyAVoterOfTheLeadersTermNeedsNoRound(ulong asker, ulong term, bool isAnswered)
    {
        var sent = Lone.Leader(Far).Step(Question with { From = asker, Entry = new EntryId(term, 0) }).Messages;
        Assert.Equal(isAnswered, sent.Exists(static message => message.Type == MessageType.ReadIndexResponse));
    }

    [Fact]
    public void AQuestionThatIsPassedOnLosesItsTerm()
    {
        var node = new Lone(Far);
        _ = node.Step(Heartbeat with { From = 3 });
        Assert.Equal(default, Lone.Only(node.Step(Question).Messages, MessageType.ReadIndex, 3).Entry);
    }

    [Theory]
    [InlineData(false, true, 1UL)]
    [InlineData(false, false, 0UL)]
    [InlineData(true, true, 0UL)]
    public void AQuestionTrustsALeaseOnlyIfItsNodeAndAllOpenReadsDo(bool waivesLease, bool firstTrusts, ulong flag)
    {
        var node = new Lone(options => Far(options) with { LeaseNanoseconds = 100, WaivesLease = waivesLease });
        _ = node.Step(Heartbeat);
        _ = node.Core.ReadIndex(1, firstTrusts);
        _ = node.Take();
        _ = node.Core.ReadIndex(2, trustsLease: true);
        Assert.Equal(flag, Lone.Only(node.Take().Messages, MessageType.ReadIndex, 2).Entry.Index);
    }

    [Theory]
    [InlineData(499_999, false)]
    [InlineData(500_000, true)]
    public void OnlyAFarLeaderOffersAndThenItSendsNoCommit(long roundTrip, bool offers)
    {
        var leader = Lone.Leader(static options => options with { LeaseNanoseconds = 1, WaivesLease = true });
        leader.Core.SetClock(0);
        for (var heartbeat = 1; heartbeat <= 10; heartbeat++)
        {
            leader.Core.Tick();
            var round = RoundOf(leader.Take());
            leader.Core.SetClock(heartbeat * roundTrip);
            _ = Tell(leader, 2, round, durable: 1);
        }

        Assert.Equal(offers, IsWriteOffered(leader));
        Assert.NotEqual(offers, leader.Ack(2, 2).Messages.Exists(static message => message.To == 2));
    }

    [Theory]
    [InlineData(false, 0, 1UL, true)]
    [InlineData(true, 0, 1UL, false)]
    [InlineData(false, 100, 1UL, false)]
    [InlineData(false, 0, 0UL, false)]
    public void AnOfferNeedsASyncedLogNoLeaseAndAFollowerThatTakesIt(bool mayLoseTail, long lease, ulong told, bool offers)
    {
        var leader = Lone.Leader(options => Far(options) with { MayLoseTail = mayLoseTail, LeaseNanoseconds = lease });
        _ = Tell(leader, 2, round: 0, told);
        Assert.Equal(offers, IsWriteOffered(leader));
    }

    [Fact]
    public void AChangeOfTheMembersStopsOffers()
    {
        var leader = WithOffer();
        var change = new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, 4, "n4")]);
        Assert.Equal(ProposeResult.Accepted, leader.Core.ProposeChange(change, out _, out _));
        Assert.False(IsWriteOffered(leader));
    }

    [Theory]
    [InlineData(false, 2UL)]
    [InlineData(true, 0UL)]
    public void AFollowerCommitsTheEntriesThatBothDisksHave(bool mayLoseTail, ulong commit)
    {
        var node = new Lone(options => Far(options) with { MayLoseTail = mayLoseTail });
        Assert.Empty(node.Step(Heartbeat with { Entry = new EntryId(0, 2) }).Messages);
        _ = node.Append(term: 1, previous: default, count: 3);
        Assert.Equal(0UL, node.Core.Commit);
        _ = node.PersistAll();
        Assert.Equal(commit, node.Core.Commit);
    }

    [Fact]
    public void AnOfferEndsWithItsTerm()
    {
        var node = new Lone(Far);
        _ = node.Step(Heartbeat with { Entry = new EntryId(0, 2) });
        _ = node.Append(term: 2, previous: default, count: 2, from: 3);
        _ = node.PersistAll();
        Assert.Equal(0UL, node.Core.Commit);
    }

    [Fact]
    public void AnOfferCountsForReadsAfterItsFollowerRestartsWithoutOffers()
    {
        var leader = WithOffer();
        leader.Core.ReportConnected(2);
        _ = leader.Core.ReadIndex(1);
        var round = RoundOf(leader.Take());
        Assert.Empty(Tell(leader, 2, round, durable: 0).Reads);
        Assert.Equal(2UL, Lone.Only(leader.Step(Question with { From = 3 }).Messages, MessageType.ReadIndexResponse, 3).Entry.Index);
        Assert.Equal(new ReadState(1, 2, Ok: true), Assert.Single(leader.Ack(3, 2).Reads));
    }

    [Fact]
    public void ReadsGoOnWhileNoFollowerCanStoreAnOfferedEntry()
    {
        var leader = WithOffer();
        _ = leader.Core.ReadIndex(1);
        var round = RoundOf(leader.Take());
        Assert.Empty(Tell(leader, 3, round, durable: 1).Reads);
        Assert.Equal(new ReadState(1, 1, Ok: true), Assert.Single(Tell(leader, 2, round, durable: 1).Reads));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ReadsGoOnWithOneFollowerDownAndTheOtherFull(bool isFullFirst)
    {
        const int ElectionTicks = 10;
        var leader = WithOffer();
        _ = leader.Ack(isFullFirst ? 2UL : 3UL, 2);
        var stored = isFullFirst ? 1UL : 2UL;
        for (var tick = 0; tick <= ElectionTicks; tick++)
        {
            _ = Tell(leader, 3, round: 0, stored);
            if (isFullFirst)
            {
                _ = Tell(leader, 2, round: 0, durable: 2);
            }

            leader.Core.Tick();
        }

        Assert.False(IsWriteOffered(leader));
        _ = leader.Core.ReadIndex(1);
        var round = RoundOf(leader.Take());
        Assert.Equal(new ReadState(1, 2, Ok: true), Assert.Single(Tell(leader, 3, round, stored).Reads));
    }

    /// <summary>Node 3 stores an entry with each tick, so its disk is not stalled.</summary>
    [Fact]
    public void NoOfferIsMadeWhileTheOtherVoterCatchesUp()
    {
        const ulong Backlog = 40;
        var leader = WithOffer();
        while (leader.Propose() < Backlog)
        {
        }

        _ = leader.PersistAll();
        for (var stored = 2UL; stored <= Backlog; stored++)
        {
            TickWithAcks(stored);
        }

        // It has stored the timed entry at last, which says nothing about the next one.
        Assert.False(IsWriteOffered(leader));
        _ = leader.Core.ReadIndex(1);
        var round = RoundOf(leader.Take());
        Assert.Equal(new ReadState(1, Backlog, Ok: true), Assert.Single(Tell(leader, 3, round, Backlog).Reads));

        TickWithAcks(Backlog + 1);
        Assert.True(IsWriteOffered(leader));

        void TickWithAcks(ulong stored)
        {
            _ = leader.Ack(2, leader.Core.Log.Last.Index);
            _ = Tell(leader, 2, round: 0, leader.Core.Log.Last.Index);
            _ = leader.Ack(3, stored);
            leader.Core.Tick();
        }
    }

    [Theory]
    [InlineData(500, true)]
    [InlineData(1500, false)]
    public void NoOfferIsMadeBehindManyBytesInFlight(int bytes, bool offers)
    {
        var leader = Lone.Leader(static options => Far(options) with { MessageBytesMax = 1000 });
        var index = leader.Propose(bytes);
        _ = leader.PersistAll();
        _ = leader.Ack(2, index);
        _ = Tell(leader, 2, round: 0, index);
        Assert.Equal(offers, IsWriteOffered(leader));
    }

    private static CoreOptions Far(CoreOptions options) => options with { FarNanoseconds = 0 };

    private static ulong RoundOf(Ready ready) => ready.Messages.Max(static message => message.ReadRound);

    /// <summary>A leader that has offered entry 2 to node 2.</summary>
    private static Lone WithOffer()
    {
        var leader = Lone.Leader(Far);
        _ = Tell(leader, 2, round: 0, durable: 1);
        Assert.True(IsWriteOffered(leader));
        return leader;
    }

    private static bool IsWriteOffered(Lone leader)
    {
        _ = leader.Propose();
        Assert.DoesNotContain(leader.Take().Messages, static message => CommitOffer.IsIn(message));
        return leader.PersistAll().Messages.Exists(static message => CommitOffer.IsIn(message));
    }

    /// <summary>Only node 2 has clients.</summary>
    private static Ready Tell(Lone leader, ulong from, ulong round, ulong durable) =>
        leader.Step(new Message { Type = MessageType.HeartbeatResponse, From = from, Term = 1, ReadRound = round, Commit = durable, IsServing = from == 2 });
}
