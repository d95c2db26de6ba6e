using KvNode.Raft.Core;
using Xunit;

namespace KvNode.Raft.Tests.Core.Units;

public sealed class PlacementTests
{
    [Theory]
    [InlineData(100, 50, 10, "1 3")]
    [InlineData(0, 0, int.MaxValue, "1 3")]
    [InlineData(100, 0, 101, "1")]
    [InlineData(0, 0, 0, "1")]
    public void TheLeadMovesToTheBestPriority(int first, int second, int third, string leaders) =>
        AssertComesToRest(new DistantCluster(first, second, third).LedBy(1), leaders);

    [Theory]
    [InlineData(2, 70, 100, "1 2")]
    [InlineData(2, 12, 100, "1 2")]
    [InlineData(2, 10, 100, "1")]
    [InlineData(30, 60, 100, "1 2")]
    [InlineData(30, 58, 100, "1")]
    [InlineData(2, 70, 99, "1")]
    public void AFarLeaderHandsOverToAVoterThatIsTwiceAsNearAndByTenMilliseconds(int nearMs, int farMs, int priority, string leaders)
    {
        var cluster = new DistantCluster(priority, 100, 101) { DelayMs = message => (Touches(message, 1) ? farMs : nearMs) / 2 };
        AssertComesToRest(cluster.LedBy(1), leaders);
    }

    [Fact]
    public void OfFiveVotersTheSiteWithThreeLeads()
    {
        var cluster = new DistantCluster(100, 100, 101, 100, 101) { DelayMs = static message => message.From <= 2 == message.To <= 2 ? 1 : 25 };
        AssertComesToRest(cluster.LedBy(1), "1 4");
    }

    [Fact]
    public void ALongerRouteMovesTheLeadAndLoadDoesNot()
    {
        var cluster = new DistantCluster(100, 100, 101).LedBy(1);
        cluster.Run(seconds: 10);

        // Messages wait for the end of a long pass.
        var random = new SeededRandom(1);
        cluster.DelayMs = message => message.To == 1 ? 1 + random.Next(200) : 1;
        cluster.Run(seconds: 1800);

        // The leader's uplink has a standing queue.
        cluster.DelayMs = static message => message.From == 1 ? 50 : 1;
        cluster.Run(seconds: 700, () => cluster[1].Propose(EntryKind.Normal, new byte[20_000], out _));
        AssertLeaders(cluster, "1");

        // The delay stays without any traffic.
        AssertComesToRest(cluster, "1 2");
    }

    [Theory]
    [InlineData(1, 3, 2, 1, "1 3")]
    [InlineData(1, 0, 100, 1, "1 3")]
    [InlineData(100, 100, 100, 25, "1 3")]
    [InlineData(1, 0, 0, 1, "1 2")]
    public void TheBestVoterSucceedsALostLeader(int first, int second, int third, int delayOfSecond, string leaders)
    {
        var cluster = new DistantCluster(first, second, third) { DelayMs = message => Touches(message, 2) ? delayOfSecond : 1 }.LedBy(1);
        cluster.Run(seconds: 15);
        cluster.DelayMs = message => Touches(message, 1) ? null : delayOfSecond;
        cluster[2].ReportGone(1);
        cluster[3].ReportGone(1);
        cluster.Run(seconds: 1);
        AssertLeaders(cluster, leaders);
    }

    [Theory]
    [InlineData(1, 2, 0, "1")]
    [InlineData(0, 1, 2, "2")]
    [InlineData(2, 0, 1, "3")]
    public void TheBestVoterWinsAfterAllHaveStarted(int first, int second, int third, string leaders) =>
        AssertComesToRest(new DistantCluster(first, second, third), leaders);

    [Fact]
    public void ALeaderThatIsRemovedMakesWayForTheBestVoter()
    {
        var cluster = new DistantCluster(1, 2, 3).LedBy(1);
        var change = new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.Remove, 1, "")]);
        Assert.Equal(ProposeResult.Accepted, cluster[1].ProposeChange(change, out _, out _));
        AssertComesToRest(cluster, "1 2");
    }

    [Fact]
    public void ReachComesBeforePriority()
    {
        var cluster = new DistantCluster(1, 100, 0).LedBy(1);
        cluster.DelayMs = static message => Touches(message, 1) && Touches(message, 2) ? null : 1;
        AssertComesToRest(cluster, "1 3");
        cluster.DelayMs = static _ => 1;
        AssertComesToRest(cluster, "1 3 1");
    }

    [Fact]
    public void AVoterThatLagsOrDeclinesIsPassedOver()
    {
        var cluster = new DistantCluster(100, 1, 200).LedBy(1);
        cluster.DelayMs = static message => message is { Type: MessageType.Append, To: 2 } ? null : 1;
        Assert.Equal(ProposeResult.Accepted, cluster[1].Propose(EntryKind.Normal, new byte[8], out _));
        cluster.Run(seconds: 30, () => Assert.Equal(0UL, cluster[1].TransferTarget));
        Assert.True(cluster[1].IsBetterSuccessor(3, 2));

        cluster.DelayMs = static _ => 1;
        cluster[2].DeclineLead(timeouts: 60);
        cluster.Run(seconds: 59);
        Assert.True(cluster[1].IsBetterSuccessor(3, 2));
        Assert.All(cluster[1].Peers, static peer => Assert.True(peer.ShouldNotLead));
        AssertLeaders(cluster, "1");
        AssertComesToRest(cluster, "1 2");
    }

    [Fact]
    public void APreferredVoterWithASlowDiskIsTriedLessAndLessOften()
    {
        var cluster = new DistantCluster(100, 1, 100).LedBy(1);
        cluster.Run(seconds: 1200, () =>
        {
            if (cluster[2].Role == CoreRole.Leader)
            {
                cluster[2].DeclineLead(timeouts: 60);
                cluster[2].TransferLeader(1);
            }
        });
        AssertLeaders(cluster, "1 2 1 2 1 2 1 2 1");
    }

    [Fact]
    public void AClientsChoiceLastsTenMinutes()
    {
        var cluster = new DistantCluster(1, 100, 0).LedBy(1);
        cluster[1].TransferLeader(3, isChosen: true);
        cluster.Run(seconds: 590);
        AssertLeaders(cluster, "1 3");
        AssertComesToRest(cluster, "1 3 1");
    }

    private static bool Touches(Message message, ulong node) => message.From == node || message.To == node;

    private static void AssertLeaders(DistantCluster cluster, string leaders) => Assert.Equal(leaders, string.Join(' ', cluster.Leaders));

    private static void AssertComesToRest(DistantCluster cluster, string leaders)
    {
        cluster.Run(seconds: 19);
        AssertLeaders(cluster, leaders);
        cluster.Run(seconds: 60);
        AssertLeaders(cluster, leaders);
    }
}
