using KvNode.Raft;
using KvNode.Raft.Core;
using KvNode.Raft.Engine;

namespace KvNode.Simulation.Bootstrap;

/// <summary>Members that are not on an empty node's list call it.</summary>
public sealed class StrayCallerTests
{
    private static readonly SeedStatus Empty = new(Node: 9, "own:1", Level: 1, "alias:1");
    private static readonly SeedReport Stray = Caller(cluster: 7, sought: "other:1");

    [Fact]
    public void ACallerThatSeeksAnotherNameHoldsUpNoBootstrap() => Assert.IsType<BootstrapStep.Store>(Decide(Stray));

    [Theory]
    [InlineData("own:1")]
    [InlineData("alias:1")]
    public void ItDoesNotHideACallerThatSeeksThisNode(string sought)
    {
        var member = Caller(cluster: 8, sought);
        Assert.Equal(member.Address, Assert.Single(Assert.IsType<BootstrapStep.Join>(Decide(member, Stray)).Members));
    }

    private static BootstrapStep Decide(params SeedReport[] callers) => BootstrapRules.Decide(Empty, [new(Empty.List, Empty)], callers, isFirstVoter: false, newCluster: 1);

    private static SeedReport Caller(ulong cluster, string sought)
    {
        var members = Membership.Empty.TryApply(new ConfigurationChange(ChangeTransition.Auto, [new NodeChange(MembershipChangeKind.AddVoter, 2, sought)]), out _)!;
        var status = new SeedStatus(Node: 1, $"caller:{cluster}", Level: 1, "") { Cluster = cluster, HasBegun = true, HasLeader = true, Members = members };
        return new SeedReport(status.Address, status);
    }
}
